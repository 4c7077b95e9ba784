"""A guaranteed job waits beside idle GPUs, because of another team's pods that borrow nothing."""

import re

import pytest
from hack.pages.parts.markdown import DOCS
from testkit.gpu_teams import job, played, queue
from testkit.quota_gaps import avoiding_all_pods, requesting, two_nodes
from testkit.views import Views

from berth.api.json_objects import merge_patch
from berth.tools.explain.explanation import explain
from berth.tools.explain.formatting import Viewer
from berth.tools.explain.messages.last_attempt import counts_nodes, last_message

PAGE = (DOCS / "troubleshooting" / "below-guarantee.md").read_text("utf-8")
ROWS = re.findall(r"^\| (`.*?) \| (.*)", PAGE, re.MULTILINE)
EXCLUSIVE = avoiding_all_pods(namespaceSelector={})

pod_or_gang = pytest.mark.parametrize("size", [1, pytest.param(2, marks=pytest.mark.slow)], ids=["pod", "gang"])


def a_job(team, name, size, spec):
    made = job(team, name, size, **spec)
    return made if size > 1 else merge_patch(made, {"metadata": {"annotations": None}})


def answers(blocking, size):
    """Return the waiting pod's message, and its explanation in each view."""
    teams = queue("vision", deserved=8), queue("speech", deserved=8)
    blockers = (a_job("vision", name, 1, blocking) for name in ("first", "second"))
    world = played(*two_nodes(), *teams, *blockers, a_job("speech", "mine", size, requesting(cpu="8", memory="64Gi")))
    pod = next(each for each in world.waiting() if counts_nodes(last_message(each)))  # the member that found no node
    developer = explain(world.scheduler.dry_runs(), pod, viewer=Viewer("speech".__eq__, sees_nodes=False))
    return last_message(pod), Views(world).about(pod) | {"developer": developer}


def first_row_for(output):
    return next(rest for quotes, rest in ROWS if any(each in output for each in re.findall("`(.*?)`", quotes)))


@pod_or_gang
@pytest.mark.parametrize(
    ("blocking", "cause", "section"),
    [
        (EXCLUSIVE, "does not override anti-affinity", "#anti-affinity-across-namespaces"),
        (requesting(cpu="60"), "does not cover CPU", "#oversized-cpu-requests"),
        (requesting(memory="480Gi"), "does not cover memory", "#oversized-cpu-requests"),
    ],
    ids=["anti-affinity", "CPU", "memory"],
)
def test_each_answer_leads_to_the_gap(size, blocking, cause, section):
    message, found = answers(blocking, size)
    assert section in first_row_for(message)
    for view, each in found.items():
        assert section in first_row_for(each.summary), view
        assert view == "tenant" or cause in each.cause
        assert "another job" not in each.summary
        assert view in ("leader", "copy", "dump") or "vision" not in repr(each)


def test_the_page_tells_a_jobs_own_reservation_from_that_of_another_job():
    assert "for your job" in first_row_for("Resources are reserved for it.")


def test_a_tenant_is_not_sent_to_its_own_affinity():
    _, found = answers(EXCLUSIVE, 1)
    assert found["tenant"].finding.advice == "ask a cluster admin which running pod's anti-affinity rejects it"
