"""Goes from a checkout to a scheduled pod: ``make kind``. Needs no package but Python itself.

If IMAGE_ARCHIVE names a file, the image is not built. NODE_IMAGE chooses the image of the nodes.
"""

import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from e2e import image

CLUSTER = "berth"
TOOLS = ("docker", "kind", "kubectl", "helm")
# Each command names the context, so that none can reach another cluster of the user.
KUBECTL = f"kubectl --context kind-{CLUSTER}"
HELM = f"helm --kube-context kind-{CLUSTER}"
REMOVE = f"kind delete cluster --name {CLUSTER}"
HINTS = f"""
Berth has scheduled the pod hello. kubectl's current context is kind-{CLUSTER}.

Look around:  kubectl events --for pod/hello
              kubectl --namespace kube-system logs deployment/berth
After a change of the code:  make kind
Clean up:     {REMOVE}"""


def run(command: str, *more: str) -> None:
    words = [*shlex.split(command), *more]
    print("$", shlex.join(words), flush=True)
    subprocess.run(words, check=True, cwd=image.ROOT)


def check_tools() -> None:
    if missing := [tool for tool in TOOLS if not shutil.which(tool)]:
        sys.exit(f"make kind needs these programs on PATH: {', '.join(missing)}. See docs/start/kind.md.")
    if not image.works("docker"):
        sys.exit("make kind needs a running Docker engine, but `docker info` fails.")


def image_archive() -> Path:
    if given := os.environ.get("IMAGE_ARCHIVE"):
        return Path(given)
    archive = image.ROOT / "build" / "berth.tar"
    image.build(f"berth:{image.version()}", "", "", archive)
    return archive


def start_cluster() -> None:
    if CLUSTER in image.run("kind", "get", "clusters").split():
        run(f"kind export kubeconfig --name {CLUSTER}")
    else:
        node_image = ["--image", name] if (name := os.environ.get("NODE_IMAGE")) else []
        run(f"kind create cluster --name {CLUSTER} --config deploy/kind.yaml", *node_image)
    run(f"{KUBECTL} wait nodes --all --for condition=Ready --timeout 5m")


def install(archive: Path) -> None:
    """Install the chart, or upgrade it with the values that the user has set."""
    run(f"kind load image-archive --name {CLUSTER}", str(archive))
    ours = "deployments --namespace kube-system --selector app.kubernetes.io/instance=berth"
    if image.run(*shlex.split(f"{KUBECTL} get {ours} --output name")):
        run(f"{KUBECTL} rollout restart {ours}")  # the new image has the tag of the old one
    run(f"{HELM} upgrade --install berth charts/berth --namespace kube-system --reset-then-reuse-values --wait")


def schedule_pod() -> None:
    overrides = '{"spec": {"schedulerName": "berth"}}'
    run(f"{KUBECTL} delete pod hello --ignore-not-found")
    run(f"{KUBECTL} run hello --image registry.k8s.io/pause:3.10 --overrides", overrides)
    run(f"{KUBECTL} wait pod/hello --for condition=PodScheduled --timeout 2m")
    run(f"{KUBECTL} get pod hello --output wide")


def main() -> None:
    check_tools()
    try:
        archive = image_archive()
        start_cluster()
        install(archive)
        schedule_pod()
    except subprocess.CalledProcessError as fault:
        sys.exit(
            f"This failed: {shlex.join(fault.cmd)}\nYou can repeat make kind. To start afresh, first run: {REMOVE}"
        )
    print(HINTS)


if __name__ == "__main__":
    main()
