"""`berth explain` on a real API server whose only scheduler is kube-scheduler."""

import sys
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import msgspec
import pytest
from testkit.live.manifests import a_pod
from testkit.live.pending_causes import CAUSES, PendingCause
from testkit.live.scene import Scene
from testkit.servers.client import object_path
from testkit.servers.clusters import RealCluster
from testkit.servers.scheduler import SchedulerProcess
from testkit.twins.event_twin import added_up

from berth.cli.commands.explain import explain
from berth.cli.kubectl_completion import complete_why
from berth.tools.explain.document import Explanation

pytestmark = pytest.mark.real


@pytest.fixture(scope="module")
def upstream(
    real_cluster: RealCluster, envtest_assets: Path, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[SchedulerProcess]:
    flags = f"--kubeconfig={real_cluster.kubeconfig}", "--leader-elect=false", "--secure-port=0"
    command = [str(envtest_assets / "kube-scheduler")]
    with SchedulerProcess(tmp_path_factory.mktemp("upstream"), *flags, command=command) as process:
        yield process


@pytest.mark.parametrize("cause", CAUSES.values(), ids=CAUSES)
def test_the_first_sentence_names_cause_and_remedy_and_the_verdicts_add_up_to_the_event(
    cause: PendingCause,
    real_scene: Scene,
    upstream: SchedulerProcess,
    capsys: pytest.CaptureFixture[str],
    request: pytest.FixtureRequest,
) -> None:
    real_scene.watch_over(upstream)
    for each in real_scene.create(*cause.objects):
        if each["kind"] == "StorageClass":
            request.addfinalizer(partial(real_scene.api.delete, object_path(each)))
    is_tried = cause.kind not in ("gate", "no-scheduler")
    for pause_s in (0, 0.5, 2, 8):  # kube-scheduler may see the pod before the other objects
        time.sleep(pause_s)
        (pod,) = real_scene.create(cause.pod)
        event = real_scene.until("an event", partial(real_scene.events, pod=pod))[0]["note"] if is_tried else ""
        assert (
            explain(["stuck", f"--kubeconfig={real_scene.cluster.kubeconfig}", "-o", "json", "--all", "--time=60"]) == 0
        )
        found = msgspec.json.decode(capsys.readouterr().out, type=Explanation)
        if found.message == event:
            break
        real_scene.delete_pod("stuck")

    assert found.message == event
    assert not is_tried or event.startswith(f"{added_up(found)} ")
    assert (found.because.kind, found.cause) == (cause.kind, cause.sentence)
    first, _, more = cause.sentence.partition(". ")
    assert found.summary.lower() == f"stuck waits: {first.removesuffix('.')}; {found.remedy} {more}".lower().strip()
    usual = {"pod-limit": "raise maxPods", "port": "keep host port"}.get(cause.kind)
    assert found.remedy.startswith(f"Next step: {usual}" if usual else f"What helps: {found.remedies[0].text}.")
    assert any(cause.remedy in each.text for each in found.remedies)


def test_kubectl_completes_pending_pods_and_namespaces(
    real_scene: Scene, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    real_scene.create(a_pod("stuck", schedulerName="none"), a_pod("other", schedulerName="none"))
    monkeypatch.setenv("KUBECONFIG", str(real_scene.cluster.kubeconfig))
    for words in (["st"], ["-n", "kube-sy"]):
        monkeypatch.setattr(sys, "argv", ["kubectl_complete-why", *words])
        complete_why()

    assert capsys.readouterr().out.split() == ["stuck", ":4", "kube-system", ":4"]
