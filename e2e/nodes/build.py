"""Builds the root file system of a node from Go modules and Debian's packages, once per version of Kubernetes.

It has kubelet, kubeadm, containerd and all images that kubeadm starts, so a cluster needs no image registry.
``node.sh`` starts it in namespaces, and ``docker.sh`` turns it into a node image for kind.
"""

import json
import shutil
import subprocess
import tempfile
from pathlib import Path

from e2e import gobuild
from e2e.controlplane import build as controlplane
from e2e.nodes import images

HERE = Path(__file__).resolve().parent
KIND = "sigs.k8s.io/kind"
OF_KUBERNETES = tuple(f"k8s.io/kubernetes/cmd/{name}" for name in ("kubeadm", "kubelet", "kube-proxy"))
DEBIAN_PACKAGES = (
    "conntrack,containerd,containernetworking-plugins,curl,dbus,iproute2,iptables,jq,kmod,procps,runc,systemd-sysv"
)


def programs(minor: str) -> gobuild.Programs:
    packages = (*OF_KUBERNETES, KIND, "./cmd/pause")
    return gobuild.Programs(
        name="the node's programs",
        home=HERE,
        minor=minor,
        command=("go", "build"),
        packages=packages,
        binaries=tuple(Path(package).name for package in packages),
    )


def ensure(minor: str) -> Path:
    """The folder with the root file system, built first if it is missing or out of date. Needs root.

    Raises:
        AssetsError: *minor* is not pinned, there is no Go, or a Go build failed.
    """
    folders = [controlplane.ensure(minor), gobuild.ensure(programs(minor))]
    binaries = {path.name: path for folder in folders for path in folder.iterdir()}
    recipe = [*HERE.glob("*.py"), *(path for path in HERE.glob("files/**/*") if path.is_file())]
    wanted = json.dumps([gobuild.sources_hash(HERE, sorted(recipe)), *(each.stat().st_mtime for each in folders)])
    root = gobuild.cache_folder("node-root") / folders[1].name
    stamp = root / gobuild.STAMP
    with gobuild.locked(root):
        if not stamp.exists() or stamp.read_text("utf-8") != wanted:
            gobuild.say(f"building a node's file system: once, for about two minutes; it stays in {root}")
            if root.exists():
                shutil.rmtree(root)
            with tempfile.TemporaryDirectory(dir=root.parent) as scratch:
                _build(Path(scratch) / "root", programs(minor), binaries)
                (Path(scratch) / "root").rename(root)
            stamp.write_text(wanted, "utf-8")
    return root


def _build(root: Path, pinned: gobuild.Programs, binaries: dict[str, Path]) -> None:
    images.debian(root, "--variant=minbase", f"--include={DEBIAN_PACKAGES}")
    query = ["go", "mod", "download", "-json", f"-modfile={pinned.pins.name}", KIND]
    kind = Path(json.loads(subprocess.check_output(query, cwd=HERE))["Dir"])
    for files in (kind / "images/base/files", HERE / "files"):
        subprocess.run(["cp", "--recursive", "--no-preserve=mode", f"{files}/.", root], check=True)
    for script in (*root.glob("usr/local/bin/*"), *root.glob("kind/bin/*")):
        script.chmod(0o755)
    for name in ("kubeadm", "kubelet", "kubectl"):
        shutil.copy(binaries[name], root / "usr/bin")
    (root / "usr/local/bin/containerd").symlink_to("/usr/bin/containerd")
    (root / "etc/kubernetes/manifests").mkdir(parents=True)
    (root / "etc/resolv.conf").write_text("", "utf-8")
    (root / "kind/version").write_text(f"v{pinned.kubernetes}", "utf-8")
    images.write_all(root / "images", pinned.kubernetes, binaries)

    systemctl = ["chroot", str(root), "systemctl", "--quiet"]
    subprocess.run([*systemctl, "reenable", "kubelet", "containerd"], check=True)
    # These units would change the kernel's settings, or use the machine's consoles and disks.
    masked = ["systemd-sysctl", "systemd-binfmt", "systemd-modules-load", "getty.target", "timers.target"]
    subprocess.run([*systemctl, "mask", *masked], check=True)
