"""Runs the scenarios on a cluster with real kubelets: ``make e2e``. Other arguments go to pytest."""

import argparse
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from e2e import earlier, gobuild, helm, image
from e2e.controlplane import build as controlplane
from e2e.nodes import build as nodes
from testkit.programs import require

MODEL_EXAMPLE = "examples/plugins/slowdown"
MODEL_IMAGE = "berth-slowdown:1"  # as in its values


def scripts_for(cluster: str, shell: bool) -> list[str]:
    """The scripts of ``nodes/`` that provide the cluster. Each one calls the next."""
    if cluster == "current":
        return []
    if cluster == "nodes":
        return ["isolate.sh", "cluster.sh"]
    if shell:
        return ["isolate.sh", "docker.sh"]
    return ["kind.sh"] if image.works("docker") else ["isolate.sh", "docker.sh", "kind.sh"]


def build_nodes(minor: str) -> dict[str, str]:
    """Build the nodes' file system, kind and kubectl. Returns the environment in which the scripts find them."""
    if os.geteuid() != 0:
        sys.exit("These nodes run in Linux namespaces, which needs root. With Docker, use: make e2e CLUSTER=kind")
    root = nodes.ensure(minor)
    folders = [nodes.programs(minor).folder, controlplane.ensure(minor), helm.find().parent, os.environ["PATH"]]
    return {"NODE_ROOT": str(root), "PATH": os.pathsep.join(map(str, folders))}


def run(options: argparse.Namespace, for_pytest: list[str], state: Path) -> int:
    """Build all that needs the network, then run the scenarios or a shell. Returns the exit code."""
    scripts = scripts_for(options.cluster, options.shell)
    isolated = "isolate.sh" in scripts
    needed = ["mmdebstrap", "buildah", "ip", "pgrep"] if isolated else ["kubectl", *(["kind"] if scripts else [])]
    needed += ["dockerd"] if "docker.sh" in scripts else []
    require(*needed, *([] if options.shell or options.manual else ["prometheus"]))

    logs = image.ROOT / "build/e2e" / options.cluster
    archive = image.ROOT / "build/berth.tar"
    if logs.exists():
        shutil.rmtree(logs)
    logs.mkdir(parents=True)
    environment = build_nodes(options.k8s) if isolated else {}
    environment |= {"STATE": str(state), "LOGS": str(logs), "IMAGE": options.image}
    base = image.DEBIAN if isolated else ""
    if scripts:
        image.build(options.image, "", base, archive, ["--quiet"])
        environment["IMAGE_ARCHIVE"] = str(archive)  # also tells the scenarios that the cluster is not the user's
    if scripts and not (options.shell or options.manual) and earlier.is_in_history():
        earlier_archive = archive.with_stem("berth-earlier")
        earlier.build_image(base, earlier_archive)
        environment["EARLIER_ARCHIVE"] = str(earlier_archive)
    if options.with_model:
        environment["MODEL_ARCHIVE"] = str(archive.with_stem("berth-slowdown"))
        more = ["--quiet", f"--build-arg=BERTH={options.image}"]
        image.build(MODEL_IMAGE, "", base, Path(environment["MODEL_ARCHIVE"]), more, image.ROOT / MODEL_EXAMPLE)

    tests = "e2e/scenarios/test_manual.py" if options.manual else "e2e/scenarios"
    scenarios = [sys.executable, "-m", "pytest", tests, "--verbose", "--timeout=900", *for_pytest]
    command = [*(str(nodes.HERE / script) for script in scripts), *(["bash"] if options.shell else scenarios)]
    signal.signal(signal.SIGINT, lambda *_: None)  # Ctrl-C reaches the command too, which cleans up
    return subprocess.run(command, cwd=image.ROOT, env=os.environ | environment, check=False).returncode


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--cluster", choices=("nodes", "kind", "current"), default="nodes")
    parser.add_argument("--k8s", default=controlplane.DEFAULT_MINOR, help="the version of nodes that are built here")
    parser.add_argument("--image", default=f"berth:{image.version()}", help="the name and tag of Berth's image")
    parser.add_argument("--shell", action="store_true", help="open a shell instead; with kind, you create the cluster")
    parser.add_argument("--manual", action="store_true", help="run only the scenarios that follow the manual")
    parser.add_argument("--with-model", action="store_true", help=f"also build the image of {MODEL_EXAMPLE}")
    options, for_pytest = parser.parse_known_args()
    try:
        with tempfile.TemporaryDirectory(prefix="berth-e2e-") as state:
            return run(options, for_pytest, Path(state))
    except gobuild.AssetsError as error:
        gobuild.say(str(error))
        return error.exit_code


if __name__ == "__main__":
    sys.exit(main())
