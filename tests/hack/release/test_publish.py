"""`make publish`, with programs that only note their arguments."""

import pytest
from hack.release.publish import publish

from berth import __version__


def a_release(folder, registry):
    for processor in ("amd64", "arm64"):
        (folder / f"berth-{__version__}-image-{processor}.tar.gz").touch()
    (folder / "images.txt").write_text(f"{registry}/berth:{__version__}\n".removeprefix("/"))
    return folder


@pytest.mark.parametrize(("registry", "needs_tls"), [("localhost.example.com/team", True), ("localhost:5000", False)])
def test_both_images_go_before_the_chart(registry, needs_tls, tmp_path, monkeypatch, capfd):
    program = tmp_path / "buildah"
    program.write_text(
        '#!/bin/sh\necho "$*"\nfor it; do case $it in --digestfile=*) echo sha256:1 >"${it#*=}"; esac; done'
    )
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("HELM", str(program))
    publish(a_release(tmp_path, registry))
    output, calls = capfd.readouterr()
    _, first, second, push, chart = calls.splitlines()
    assert first.endswith("amd64.tar")
    assert second.endswith("arm64.tar")
    assert f"--tls-verify={needs_tls}" in push
    assert chart.endswith(f"oci://{registry}/charts --plain-http={not needs_tls}")
    assert output == f"image={registry}/berth\ndigest=sha256:1\n"


def test_a_release_without_a_registry_is_refused(tmp_path):
    with pytest.raises(SystemExit, match="make release REGISTRY="):
        publish(a_release(tmp_path, ""))
