"""The manual's Deployment with `berth.dev/relax-spread-after` runs completely while one zone takes no pods."""

import pytest
from e2e.scenarios.cluster import ZONE, kubectl, name_of, until, workers
from e2e.scenarios.workloads import Workloads
from testkit.relaxed_spread import example_of_manual

from berth.api.spread_wait import RELAX_SPREAD_ANNOTATION

pytestmark = pytest.mark.repeated

WAIT = "20s"  # the manual's five minutes would only slow the suite


@pytest.mark.expects("^web-.*: FailedScheduling")
def test_replicas_leave_a_closed_zone_after_the_wait(work: Workloads) -> None:
    zone_of = {name_of(node): zone for node in workers() if (zone := node["metadata"]["labels"].get(ZONE))}
    if len(set(zone_of.values())) < 2:
        pytest.skip(f"needs workers with two values of {ZONE}")
    closed = [name for name, zone in zone_of.items() if zone == min(zone_of.values())]
    spec = example_of_manual()["spec"]
    template = spec["template"]
    assert template["metadata"]["annotations"] == {RELAX_SPREAD_ANNOTATION: "5m"}
    template["metadata"]["annotations"][RELAX_SPREAD_ANNOTATION] = WAIT
    template["spec"] |= work.template("web")["spec"]

    kubectl("cordon", *closed)
    try:
        work.create("apps/v1", "Deployment", "web", spec=spec)
        until("a replica waits", lambda: work.get("events", "--field-selector=reason=FailedScheduling"))
        work.running("web", spec["replicas"])
        until("a spread is relaxed", lambda: work.get("events", "--field-selector=reason=SpreadRelaxed"))
    finally:
        kubectl("uncordon", *closed)
