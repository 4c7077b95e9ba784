"""Explains the pods of the recorded decisions, and compares the documents with kube-scheduler's results.

Run: ``python -m hack.suites.conformance.explanations``
"""

import sys
from collections import Counter
from collections.abc import Iterator
from itertools import islice

from hack.suites.conformance.records import VECTORS, Outcome, Scenario, read_vectors
from hack.suites.conformance.scenario import POD, ScenarioCluster
from hack.suites.conformance.settings import NOW_S, recorded_configuration, recorded_features
from testkit.twins.event_twin import added_up

from berth.core.config.releases import MINORS
from berth.core.messages.core_events import Tick
from berth.core.scheduler import Scheduler
from berth.tools.explain.document import Explanation
from berth.tools.explain.explanation import explain


def explained(every: int = 1) -> Iterator[tuple[str, Outcome, Explanation]]:
    """Explain the pods of every n-th scenario of the newest version, where n is *every*, with the scenario's name."""
    for path in sorted((VECTORS / MINORS[-1]).glob("*.jsonl.gz")):
        for scenario in islice(read_vectors(path), 0, None, every):
            assert isinstance(scenario, Scenario)
            version = scenario.version
            own = recorded_features(scenario)
            world = ScenarioCluster(scenario.objects, own)
            scheduler = Scheduler(recorded_configuration(scenario), own, cluster=world.cluster)
            scheduler.handle(Tick(), NOW_S)
            for raw, recorded in zip(scenario.pods, scenario.expect, strict=True):
                info = world.arrive(POD.decode(raw))
                if not info.pod.spec.node_name:  # a pod that waits for a resize has its node, and is not asked about
                    yield f"{version} {scenario.name}", recorded, explain(scheduler.dry_runs(), info.pod)
                world.follow(info, recorded)


def differences(recorded: Outcome, found: Explanation) -> Iterator[str]:
    """Describe how an explanation differs from the recorded result.

    The recordings skip PreEnqueue, so a gated pod has verdicts to compare, but no event and no scores.
    """
    if recorded.error is not None:
        yield from [f"no error: {found.summary}"] * (found.state != "waiting")
        return
    first = {name: kind.no[0] for kind in found.nodes if kind.no for name in kind.names}
    for name, status in recorded.nodes.items():
        own = first.get(name)
        if not own or (own.plugin, own.code, set(own.reasons)) != (status.plugin, status.code, set(status.reasons)):
            yield f"{name}: {own} instead of {status}"
    is_gated = not found.message and found.because.kind in ("gate", "claim", "plugin")
    if not is_gated and found.message != recorded.message:
        yield f"{found.message!r} instead of {recorded.message!r}"
    after = ", ".join(recorded.post_filter.reasons) if recorded.post_filter else ""
    if recorded.message and found.nodes and f"{added_up(found)} {after}".strip() != recorded.message:
        yield f"the verdicts add up to {added_up(found)!r} instead of {recorded.message!r}"
    scores = {name: each.weighted for each in found.scores for name in each.names}
    if not is_gated and len(recorded.scores) > 1 and scores != recorded.scores:
        yield f"scores {scores} instead of {recorded.scores}"


def main() -> int:
    counts = Counter({"pods": 0, "events": 0, "differences": 0})
    for name, recorded, found in explained():
        counts.update(pods=1, events=bool(recorded.message))
        for difference in differences(recorded, found):
            counts["differences"] += 1
            print(f"{name} {recorded.pod}: {difference}")
    print(", ".join(f"{count} {name}" for name, count in counts.items()))
    return int(counts["differences"] > 0)


if __name__ == "__main__":
    sys.exit(main())
