"""Writes the images that kubeadm starts as archives for ``ctr images import``, under the names that it asks for."""

import hashlib
import io
import json
import subprocess
import tarfile
import tempfile
from pathlib import Path

from e2e import gobuild

PAUSE = "registry.k8s.io/pause:3.10"
"""The image in the documentation's examples, and the sandbox image of the nodes."""
CONTROL_PLANE = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")


def debian(target: Path, *options: str) -> None:
    """Write a Debian system into the folder *target*. Later releases of its systemd refuse cgroup v1."""
    subprocess.run(["mmdebstrap", "--quiet", *options, "bookworm", target], check=True)


def write_all(folder: Path, kubernetes: str, binaries: dict[str, Path]) -> None:
    """Write the images of each node to ``folder/node``, and the others to ``folder/control-plane``."""
    listed = [str(binaries["kubeadm"]), "config", "images", "list", f"--kubernetes-version={kubernetes}"]
    names = {Path(each).name.partition(":")[0]: each for each in subprocess.check_output(listed, text=True).split()}
    for program in CONTROL_PLANE:
        _write(folder / "control-plane", names[program], binaries[program])
    _write(folder / "node", PAUSE, binaries["pause"])
    with tempfile.TemporaryDirectory() as scratch:
        base = Path(scratch) / "root"
        debian(base, "--variant=extract", "--include=iptables,nftables")
        for table in ("iptables", "ip6tables"):
            for name in (table, f"{table}-save", f"{table}-restore"):
                (base / "usr/sbin" / name).symlink_to("xtables-nft-multi")
        _write(folder / "node", names["kube-proxy"], binaries["kube-proxy"], base)


def _write(folder: Path, name: str, program: Path, base: Path | None = None) -> None:
    """Write an image of one layer, which has *program* and the files of *base*."""
    layer = io.BytesIO()
    entrypoint = f"/usr/local/bin/{program.name}"
    with tarfile.open(fileobj=layer, mode="w") as files:
        if base:
            files.add(base, ".")
        files.add(program, entrypoint)
    config = {
        "os": "linux",
        "architecture": gobuild.this_platform().removeprefix("linux-"),
        "config": {"Entrypoint": [entrypoint], "Env": ["PATH=/usr/local/bin:/usr/sbin"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer.getvalue()).hexdigest()}"]},
    }
    members = {
        "layer.tar": layer.getvalue(),
        "config.json": json.dumps(config).encode(),
        "manifest.json": json.dumps([{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]).encode(),
    }
    folder.mkdir(parents=True, exist_ok=True)
    with tarfile.open(folder / f"{program.name}.tar", "w") as archive:
        for path, content in members.items():
            header = tarfile.TarInfo(path)
            header.size = len(content)
            archive.addfile(header, io.BytesIO(content))
