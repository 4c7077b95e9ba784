import pytest
from e2e.volcano.containers import Exit, pod_exit


def shell(script):
    return {"image": "nginx", "command": ["/bin/sh"], "args": ["-c", script]}


CASES = {
    "a server keeps running": ({"image": "nginx"}, "Never", None),
    "busybox without a command succeeds": ({"image": "busybox"}, "OnFailure", Exit(0, 0)),
    "a command needs no shell": ({"image": "busybox", "command": ["sleep", "5"]}, "Never", Exit(5, 0)),
    "exit sets the code": (shell("sleep 10s && exit 3"), "Never", Exit(10, 3)),
    "an unknown command ends the script": (shell("sleep 1 && unknown && sleep 1"), "Never", Exit(1, 127)),
    "OnFailure restarts a failed container": (shell("exit 1"), "OnFailure", None),
    "Always restarts a successful container": (shell("sleep 1"), "Always", None),
}


@pytest.mark.parametrize(("container", "policy", "expected"), CASES.values(), ids=CASES)
def test_pod_exit(container, policy, expected):
    assert pod_exit({"containers": [container], "restartPolicy": policy}) == expected
