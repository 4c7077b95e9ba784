"""Bundled plugins in a running scheduler, enabled by name alone."""

import json
import threading
from collections.abc import Iterator
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import pytest
from testkit.drivers.bundled_plugins import config_for, example
from testkit.live.manifests import a_node, a_pod
from testkit.live.priorities import CLASSES
from testkit.live.scene import ALONE, Scene

pytestmark = pytest.mark.any_version


@pytest.fixture
def watcher_port(tmp_path: Path) -> Iterator[int]:
    percent = {"idle": 0, "warm": 10, "hot": 60}
    nodes = {name: {"metrics": [{"type": "CPU", "operator": "AVG", "value": percent[name]}]} for name in percent}
    (tmp_path / "watcher").write_text(json.dumps({"data": {"NodeMetricsMap": nodes}}))
    with HTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever).start()
        yield server.server_port
        server.shutdown()


@pytest.mark.real
def test_load_and_protection_decide_and_the_log_has_no_secret(real_scene: Scene, watcher_port: int) -> None:
    scene = real_scene
    toleration = config_for("PreemptionToleration")
    batch = example("priority class")
    address = f"http://me:hush@127.0.0.1:{watcher_port}"
    config = config_for("TargetLoadPacking", watcherAddress=address, metricProvider={"token": "hush"})
    config["profiles"][0]["plugins"] |= toleration["profiles"][0]["plugins"]
    classes = [batch, *({**batch, "metadata": {"name": f"p{value}"}, "value": value} for value in (999, 1000))]
    scene.create(*classes, *(a_node(name, pods=1) for name in ("idle", "warm", "hot")))
    try:
        log = scene.start_scheduler("-v=2", config={**ALONE, **config}).log
        scene.until("the load is read", lambda: "TargetLoadPacking has the load of 3 nodes" in log.read_text())
        scene.create(a_pod("job", priorityClassName="batch", terminationGracePeriodSeconds=0))
        assert scene.bound("job") == {"job": "warm"}
        scene.create(a_pod("weak", priorityClassName="p999", nodeSelector={"kubernetes.io/hostname": "warm"}))
        assert "1 No preemption victims found" in scene.unschedulable("weak", "0/3")["message"]
        scene.create(a_pod("strong", priorityClassName="p1000", nodeSelector={"kubernetes.io/hostname": "warm"}))
        assert scene.bound("strong") == {"strong": "warm"}
    finally:
        for each in classes:
            scene.api.delete(f"{CLASSES}/{each['metadata']['name']}")
    assert "token: REDACTED" in log.read_text()
    assert "hush" not in log.read_text()
