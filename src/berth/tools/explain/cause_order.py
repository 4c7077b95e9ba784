"""Chooses which cause to report first when a job is pending for several reasons.

1. A mistake in the job's spec, which waiting cannot fix.
2. The job's own reservation, or its position behind an older job. The job then only has to wait, and changing it would
   lose that position.
3. A reservation of nodes or quota for another job. Its advice overrides that of 2.
4. The rejections by Filter plugins.

For example, a gang needs 10 nodes in one rack, and all racks have 8 busy nodes. The user should first read that no rack
is large enough, not that the nodes are full.
"""

import math

from msgspec.structs import replace

from berth.core.cluster.reservations.message_formatting import time_text
from berth.tools.explain.cause_kinds import may_pass
from berth.tools.explain.diagnosis import (
    Diagnosis,
    with_finding,
)
from berth.tools.explain.document import Finding
from berth.tools.explain.nodes.filter_rejections import Obstacle


def ranked(
    found: Diagnosis,
    *,
    mistake: Obstacle | None = None,
    leader_cause: Obstacle | None = None,
    place: Obstacle | None = None,
) -> Diagnosis:
    """Merge further causes into the diagnosis *found*, and put the most useful cause first.

    If the cause in *found* is already a mistake in the job's spec, *found* is returned unchanged.

    Args:
        found: the diagnosis so far, usually based on the Filter results.
        mistake: an error in the job's spec that would block the job even on empty nodes. It becomes the main cause, and
            the previous cause becomes a detail.
        leader_cause: a cause that only the running scheduler knows, such as a reservation for another job. It replaces
            the cause in *found*.
        place: where the job stands in line, such as "behind job/train". This text is put before the main cause, unless
            there is a *mistake*.

    *mistake* and *place* are ignored unless the main cause is temporary, such as full nodes.
    """
    finding = found.finding
    if finding and finding.is_lasting:
        return found
    if leader_cause:
        finding = finding_of(leader_cause)
        found = with_finding(replace(found, state="waiting"), finding, leader_cause.because)
    if finding is None or not may_pass(found.because):
        return found
    if mistake:
        evidence = *mistake.more, finding.clause, *finding.evidence
        return with_finding(found, replace(finding_of(mistake), evidence=evidence, is_lasting=True), mistake.because)
    if place is None or place.clause in finding.clause:
        return found
    advice = finding.advice if leader_cause else place.advice
    prefixed = replace(finding, clause=f"{place.clause}; {finding.clause}", advice=advice, is_settled=place.is_settled)
    return with_finding(found, prefixed if leader_cause else replace(prefixed, wait_until=""))


def finding_of(obstacle: Obstacle) -> Finding:
    wait_until = time_text(obstacle.wait_until_s) if obstacle.wait_until_s < math.inf else ""
    return Finding(
        obstacle.clause,
        obstacle.advice,
        evidence=obstacle.more,
        node=obstacle.node,
        is_settled=obstacle.is_settled or bool(wait_until),
        wait_until=wait_until,
        blames=obstacle.blames,
    )
