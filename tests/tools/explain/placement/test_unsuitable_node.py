import pytest
from testkit.bound_pods import answer, node, running

from berth.testing import an_object

OS = "kubernetes.io/os"
ARCH = "kubernetes.io/arch"
INTEL = {OS: "linux", ARCH: "amd64"}
SYSTEMS = [node("a", {**INTEL, OS: "windows"}), node("b", INTEL)]
PROCESSORS = [node("a", {**INTEL, ARCH: "arm64"}), node("b", INTEL)]
POOLS = [node("a", {**INTEL, "pool": "old"}), node("b", {**INTEL, "pool": "new"})]
DRIVER = an_object(
    "storage.k8s.io/v1", "CSINode", "b", spec={"drivers": [{"name": "disks.example.com", "nodeID": "b"}]}
)


def waits(reason, message):
    container = {"name": "main", "state": {"waiting": {"reason": reason, "message": message}}}
    return {"phase": "Pending", "containerStatuses": [container]}


def crashes(exit_code, message="", **more):
    state = {"waiting": {"reason": "CrashLoopBackOff"}}
    last = {"terminated": {"exitCode": exit_code, "message": message, **more}}
    return {
        "phase": "Running",
        "containerStatuses": [{"name": "main", "restartCount": 7, "state": state, "lastState": last}],
    }


NO_MANIFEST = waits("ErrImagePull", 'failed to pull image "main:1": no match for platform in manifest')
AT_ONCE = crashes(255, startedAt="2026-01-01T00:00:00Z", finishedAt="2026-01-01T00:00:00Z")
OF_WINDOWS = waits("RunContainerError", "hcs::System::CreateProcess: the system cannot find the file")
CASES = {
    "no image for Windows": (SYSTEMS, "a", NO_MANIFEST, "the operating system windows", f"{OS}=linux, if the image"),
    "an unknown error of Windows": (SYSTEMS, "a", OF_WINDOWS, "is probably not built", f"{OS}=linux, if the image"),
    "no image for ARM": (PROCESSORS, "ab", NO_MANIFEST, "the architecture arm64", f"{ARCH}=amd64;"),
    "a program for another processor": (PROCESSORS, "a", crashes(1, "exec /app: exec format error"), "arm64", ARCH),
    "a crash on one architecture": (PROCESSORS, "ab", crashes(255), "is probably not built", f"{ARCH}=amd64"),
    "a crash in the first second": (PROCESSORS, "a", AT_ONCE, "is probably not built", f"{ARCH}=amd64, if"),
    "no runtime": (
        POOLS,
        "ab",
        waits("CreateContainerError", 'no runtime for "kata" is configured'),
        "kata is available on b",
        "pool=new",
    ),
    "no driver": (
        [*POOLS, DRIVER],
        "a",
        waits("CreateContainerError", "driver name disks.example.com not found"),
        "disks.example.com is available on b",
        "pool=new",
    ),
}


@pytest.mark.sampled
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
@pytest.mark.parametrize(("nodes", "places", "status", "cause", "selector"), CASES.values(), ids=CASES)
def test_the_property_is_named_and_a_selector_is_verified(nodes, places, status, cause, selector, kind):
    found = answer(running(nodes, places, status=status, kind=kind))
    assert found.state == "bound"
    assert cause in found.cause
    assert found.remedies[0].text.startswith(f"add the node selector {selector}")
    assert found.remedies[0].node == "b"


def test_the_spec_names_the_operating_system():
    found = answer(
        running(SYSTEMS, "a", {"os": {"name": "linux"}}, status={"phase": "Failed", "reason": "PodOSNotSupported"})
    )
    assert "its node has the operating system windows, but its spec.os is linux" in found.cause
    assert found.remedies[0].node == "b"


def test_a_daemon_set_leaves_the_unsuitable_node():
    (remedy,) = answer(running(PROCESSORS, "ab", status=NO_MANIFEST, kind="DaemonSet")).remedies
    assert (remedy.node, remedy.restarts) == ("b", 1)


@pytest.mark.parametrize(
    ("nodes", "places", "status"),
    [
        (POOLS, "ab", NO_MANIFEST),
        (PROCESSORS, "ab", crashes(137)),
        (PROCESSORS, "a", crashes(255)),
        (PROCESSORS, "aab", crashes(255)),
        (PROCESSORS, "b", AT_ONCE),
        (PROCESSORS, "ab", crashes(255, startedAt="2025-12-28T00:00:00Z", finishedAt="2026-01-01T00:00:00Z")),
        (PROCESSORS, "ab", crashes(255, reason="Unknown")),
    ],
    ids=[
        "all nodes are alike",
        "out of memory",
        "nothing to compare",
        "a replica runs on the same architecture",
        "a crash on the usual platform",
        "it has run for days",
        "its node has rebooted",
    ],
)
def test_the_node_is_not_blamed_without_evidence(nodes, places, status):
    found = answer(running(nodes, places, status=status))
    assert "its node has" not in found.summary
    assert found.remedies == ()


@pytest.mark.parametrize("last_state", ["gone", {"terminated": [1]}])
def test_a_malformed_status_is_not_read(last_state):
    status = {"phase": "Running", "containerStatuses": [{"name": "main", "lastState": last_state}]}
    assert answer(running(PROCESSORS, "ab", status=status)).finding is None
