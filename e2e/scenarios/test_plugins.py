"""The plugin of `berth plugin new` decides on real nodes, and changes without a restart, unless it is broken."""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from e2e.helm import CHART
from e2e.scenarios.cluster import get, helm, kubectl, load_image, name_of, node_of, workers
from e2e.scenarios.installations import RELEASE, WAIT, Chart
from e2e.scenarios.logs_and_events import Warnings
from e2e.scenarios.workloads import Workloads

DISK = "berth-e2e/disk"  # the nodes may have a label "disk" of their own
CHECK = f"{RELEASE}-check-config"


@pytest.fixture
def upgrade(chart: Chart, tmp_path: Path) -> Iterator[Callable[[str, str], None]]:
    """Replaces a text in the generated plugin, and passes the plugin to the chart."""
    subprocess.run([sys.executable, "-m", "berth", "plugin", "new", "FastDisk"], cwd=tmp_path, check=True)
    command = ("upgrade", RELEASE, str(CHART), *chart.values(), *WAIT)
    file = tmp_path / "fast_disk.py"

    def with_change(old: str, new: str) -> None:
        file.write_text(file.read_text("utf-8").replace(old, new), "utf-8")
        values = (
            f"--values={tmp_path / 'values.yaml'}",
            f"--set=config.profiles[0].schedulerName={chart.scheduler_name}",
        )
        helm(*command, *values, rf"--set-file=plugins.files.fast_disk\.py={file}")
        chart.settle()

    yield with_change
    kubectl("label", "nodes", f"--selector={DISK}", f"{DISK}-")
    helm(*command)
    chart.settle()


@pytest.mark.only_with("second")
@pytest.mark.expects("had no fast disk", "configuration refused: .*FastDisk")  # by old replicas, which lack the flag
def test_a_generated_plugin_decides_and_is_reloaded(
    chart: Chart,
    work: Workloads,
    warnings: Warnings,
    upgrade: Callable[[str, str], None],
    capfd: pytest.CaptureFixture[str],
) -> None:
    upgrade('"disk"', f'"{DISK}"')
    chart.leader()
    warnings.follow()
    holder = chart.holder()
    node = name_of(workers()[-1])
    kubectl("label", "node", node, f"{DISK}=nvme")
    work.pod("db", schedulingGates=[{"name": DISK}])
    released = '{"metadata": {"annotations": {"example.com/disk": "fast"}}, "spec": {"schedulingGates": null}}'
    work.kubectl("patch", "pod", "db", "--type=merge", f"--patch={released}")
    assert f"{len(workers())} node(s) had no fast disk" in work.event("db", "FailedScheduling")["message"]

    (files,) = get("configmap", RELEASE)
    with pytest.raises(subprocess.CalledProcessError):
        upgrade('"ssd"', '"ssd" +* "nvme"')
    assert get("configmap", RELEASE) == [files]
    reason = kubectl("logs", f"job/{CHECK}")
    assert "fast_disk.py" in reason
    assert "SyntaxError" in reason
    assert reason.splitlines()[0] in capfd.readouterr().err  # Helm prints it too

    upgrade(" +*", ",")
    assert not get("job,configmap", CHECK)
    kubectl("annotate", "pods", chart.selector, "berth-e2e/sync=now")  # else a kubelet updates files once a minute
    assert node_of(work.running("db")[0]) == node
    assert chart.holder() == holder


@pytest.mark.only_with("second")
@pytest.mark.skipif("MODEL_ARCHIVE" not in os.environ, reason="needs the image that make model-example builds")
@pytest.mark.expects("configuration refused: .*Slowdown")  # by old replicas, whose image lacks it
def test_the_models_example_runs_from_its_image_with_96_threads(chart: Chart, work: Workloads) -> None:
    load_image(Path(os.environ["MODEL_ARCHIVE"]))
    values = CHART.parents[1] / "examples/plugins/slowdown/values.yaml"
    threads = '--set-json=extraEnv=[{"name": "OMP_NUM_THREADS", "value": "96"}]'
    name = f"--set=config.profiles[0].schedulerName={chart.scheduler_name}"
    plain_image = chart.image
    chart.image = "berth-slowdown:1"
    try:
        helm("upgrade", RELEASE, str(CHART), f"--values={values}", *chart.values(), name, threads, *WAIT)
        chart.settle()
        leader = chart.leader()
        work.pod("train")
        work.running("train")
        status = kubectl("exec", name_of(leader), "--", "python3", "-c", "print(open('/proc/1/status').read())")
        assert int(status.partition("Threads:")[2].split()[0]) > 96
        assert chart.leader()["status"]["containerStatuses"][0]["restartCount"] == 0
    finally:
        chart.image = plain_image
        helm("upgrade", RELEASE, str(CHART), *chart.values(), *WAIT)
        chart.settle()
