"""The files of the guide ``docs/start/gpus.md``, adapted to nodes whose GPUs are not real."""

import json
import os

import yaml
from e2e.helm import CHART
from e2e.scenarios.cluster import Object, get, kubectl, until

FILES = CHART.parents[1] / "examples" / "gpus"
TEAMS = ("vision", "speech")
GPU = "nvidia.com/gpu"
# It fails when it is stopped, as torchrun does. The image pause would succeed, and so complete the Job.
WAITS = "import signal, sys; signal.signal(signal.SIGTERM, lambda *_: sys.exit(1)); signal.pause()"


def set_gpus(node: str, count: str | None) -> None:
    status = {"status": {"capacity": {GPU: count}, "allocatable": {GPU: count}}}
    kubectl("patch", "node", node, "--subresource=status", f"--patch={json.dumps(status)}")


def apply(team: str, objects: list[Object]) -> None:
    until("the namespace has its account", lambda: get("serviceaccount", "default", namespace=team))
    kubectl("apply", "--filename=-", namespace=team, stdin=yaml.safe_dump_all(objects))


def waiting(template: Object) -> Object:
    """The same pod template, with containers that only wait."""
    program = {"image": os.environ["IMAGE"], "command": ["python3", "-c", WAITS]}
    containers = [
        {"name": it["name"], "resources": it["resources"], **program} for it in template["spec"]["containers"]
    ]
    return template | {"spec": template["spec"] | {"containers": containers, "dnsPolicy": "Default"}}


def pytorch_job() -> list[Object]:
    *others, job = yaml.safe_load_all((FILES / "pytorch.yaml").read_text("utf-8"))
    job["spec"]["template"] = waiting(job["spec"]["template"])
    return [*others, job]
