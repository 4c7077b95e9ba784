"""When a container is said to keep restarting."""

from datetime import UTC, datetime

import pytest

from berth.api.pod import Pod
from berth.simulated.worlds.core_link import decoded
from berth.tools.explain.messages.restart_loops import restarting_container

NOW_S = 1_800_000_000
DAY_S = 86_400
BACKOFF = {"waiting": {"reason": "CrashLoopBackOff"}}
NEVER_STARTED = {
    "terminated": {"exitCode": 128, "startedAt": "1970-01-01T00:00:00Z", "finishedAt": "2027-01-15T07:55:00Z"}
}


def ago(seconds):
    return datetime.fromtimestamp(NOW_S - seconds, UTC).isoformat()


def running(for_s):
    return {"running": {"startedAt": ago(for_s)}}


def ended(after_s, ago_s=0, code=1):
    return {"terminated": {"exitCode": code, "startedAt": ago(ago_s + after_s), "finishedAt": ago(ago_s)}}


def found(restarts, state, last, *, field="containerStatuses", policy="OnFailure", init=None, metadata=None, **status):
    is_init = field == "initContainerStatuses"
    container = {"name": "init" if is_init else "main", "restartCount": restarts, "state": state, "lastState": last}
    spec = {"containers": [{"name": "main"}], "initContainers": [{"name": "init", **(init or {})}]}
    manifest = {
        "metadata": {"name": "p", **(metadata or {})},
        "spec": {"nodeName": "n", "restartPolicy": policy, **spec},
        "status": {"phase": "Running", field: [container], **status},
    }
    return restarting_container(decoded(manifest, Pod), manifest, NOW_S)


@pytest.mark.parametrize("field", ["containerStatuses", "initContainerStatuses"])
@pytest.mark.parametrize(
    ("restarts", "state", "last", "is_loop"),
    [
        pytest.param(2, BACKOFF, ended(5), True, id="it is in CrashLoopBackOff"),
        pytest.param(40, running(200), ended(240, 500), True, id="it runs between two failures"),
        pytest.param(40, ended(5), ended(5, 300), True, id="it has just failed again"),
        pytest.param(40, running(1), NEVER_STARTED, True, id="its last run could not start"),
        pytest.param(1, BACKOFF, ended(5), False, id="it has restarted once, just now"),
        pytest.param(3, running(20), ended(5, 60), False, id="it has restarted until its peers were up"),
        pytest.param(40, running(DAY_S), ended(5, DAY_S), False, id="it restarted long ago"),
        pytest.param(40, running(5), ended(DAY_S, 5), False, id="it restarted long ago, and once just now"),
        pytest.param(40, ended(DAY_S), ended(5, DAY_S), False, id="it has just failed after a long run"),
        pytest.param(40, ended(5, code=0), ended(5, 300), False, id="it has succeeded at last"),
        pytest.param(40, {"waiting": {"reason": "ImagePullBackOff"}}, ended(5), False, id="it waits for its image"),
        pytest.param(40, running(-DAY_S), ended(5, -DAY_S), False, id="the time of a file is unknown"),
        pytest.param("many", BACKOFF, ended(5), False, id="a file has a malformed status"),
    ],
)
def test_a_restart_loop(field, restarts, state, last, is_loop):
    container = found(restarts, state, last, field=field)
    assert (container is not None) == is_loop
    assert container is None or container.is_init == (field == "initContainerStatuses")


def test_success_ends_no_loop_if_the_container_is_always_restarted():
    runs = 40, ended(5, code=0), ended(5, 300, code=0)
    assert found(*runs, policy="Always").exit_code == 0
    assert found(*runs, field="initContainerStatuses", init={"restartPolicy": "Always"})
    assert not found(*runs, field="initContainerStatuses", policy="Always")


def test_a_pod_that_has_ended_or_is_terminating_restarts_no_more():
    assert not found(40, BACKOFF, ended(5), phase="Failed")
    assert not found(40, BACKOFF, ended(5), metadata={"deletionTimestamp": ago(0)})


def test_a_pod_that_has_just_become_ready_may_be_in_a_loop():
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": ago(4)}
    assert found(40, running(5), ended(20, 300), conditions=[ready])
