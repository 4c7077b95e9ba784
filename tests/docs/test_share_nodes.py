"""The example of docs/operate/share-nodes.md has the result that the page describes."""

import shlex

from hack.pages.parts.markdown import DOCS
from testkit.simulations import run_of

EXAMPLE = shlex.quote(str(DOCS.parent / "examples" / "concepts" / "multiple-schedulers"))
ARGUMENTS = f"{EXAMPLE}/cluster.yaml --config {EXAMPLE}/scheduler.yaml"


def test_berth_preempts_the_pod_of_the_other_scheduler():
    run = run_of(ARGUMENTS)
    assert [(each.pod, each.at_s) for each in run.preempted] == [("default/web", 0)]
    assert [each.at_s for each in run.bound if each.pod == "default/train"] == [30]
    assert [(each.allocatable["cpu"], each.free["cpu"]) for each in run.after.nodes] == [(8000, 4000)]
