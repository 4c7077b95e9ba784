"""The API server's CPU time for a new pod, with the admission policies of quotas and without them. Takes a minute.

    python -m hack.bench admission --queues 200

Two API servers have the chart, one of them with the GPU guide's values and the queues. They get their pods in turn, so
that other work on the machine slows both. No scheduler runs meanwhile. The figures are the medians of the rounds.
"""

import argparse
import statistics
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from e2e.admin_shell import AdminShell
from e2e.controlplane import build
from hack.bench.run import built_assets
from testkit.gpu_teams import queue
from testkit.live.quotas import a_team_pod
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane
from testkit.servers.usage import usage_of

from berth.api.json_objects import JsonObject, merge_patch, section
from berth.api.volcano import NAMESPACES_ANNOTATION
from berth.kube.namespace_list import NAMESPACES_ANNOTATION as LISTED

INSTALL = "helm install berth charts/berth --namespace kube-system --disable-openapi-validation"
LIST = "/api/v1/namespaces/kube-system/serviceaccounts/berth-queue-namespaces"
UNSENT = a_team_pod("team-0", "", 1)
PODS = {
    "in a namespace without a queue": a_team_pod("default", "", {"cpu": "1"}),
    "without devices": a_team_pod("team-0", "", {"cpu": "1"}),
    "with a GPU, for Berth": a_team_pod("team-0", "", 1, schedulerName="berth"),
    "with a GPU, without schedulerName": UNSENT,
}


@contextmanager
def installation(assets: Path, queue_count: int) -> Iterator[AdminShell]:
    """A control plane with the chart. With queues, the leader has listed their namespaces, and has stopped."""
    with ControlPlane(assets) as plane, TemporaryDirectory() as folder:
        shell = AdminShell(RealCluster(plane), Path(folder))
        shell.run(f"{INSTALL} --values examples/gpus/values.yaml" if queue_count else INSTALL)
        shell.run("kubectl create namespace team-0")
        if queue_count:
            shell.api.wait_for("/apis/scheduling.volcano.sh/v1beta1/queues", bool, deadline_s=60)
            names = [f"team-{number}" for number in range(queue_count)]
            shell.create(*(queue(name, deserved=8, annotations={NAMESPACES_ANNOTATION: name}) for name in names))
            shell.start_berth()
            shell.until("the leader has written the list", lambda: _listed(shell) == set(names))
            shell.close()
        yield shell


def _listed(shell: AdminShell) -> set[str]:
    return set(section(shell.api.get(LIST)["metadata"], "annotations").get(LISTED, "").split())


def cpu_ms_per_pod(shell: AdminShell, pod: JsonObject, count: int) -> float:
    pid = shell.cluster.plane.pids["kube-apiserver"]
    pod = merge_patch(pod, {"metadata": {"name": None, "generateName": "pod-"}})
    before_s = usage_of(pid).cpu_s
    for _ in range(count):
        shell.api.post(f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods", pod)
    return (usage_of(pid).cpu_s - before_s) * 1000 / count


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m hack.bench admission", description=__doc__.partition("\n")[0])
    parser.add_argument("--queues", type=int, default=200)
    parser.add_argument("--pods", type=int, default=200, help="of each kind, in each round")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, help="the servers' minor")
    options = parser.parse_args()
    assets = built_assets(options.kubernetes)
    with installation(assets, 0) as plain, installation(assets, options.queues) as protected:
        print(f"| A pod | CPU ms without quotas | with {options.queues} queues |\n|---|--:|--:|")
        sends_pods = protected.attempt("kubectl get mutatingadmissionpolicies").returncode == 0
        for title, pod in PODS.items():
            if pod is UNSENT and not sends_pods:
                print(f"| {title} | | rejected by this version |")
                continue
            rounds = [
                [cpu_ms_per_pod(shell, pod, options.pods) for shell in (plain, protected)]
                for _ in range(options.rounds)
            ]
            without, with_queues = map(statistics.median, zip(*rounds, strict=True))
            print(f"| {title} | {without:.1f} | {with_queues:.1f} |", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
