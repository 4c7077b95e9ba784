"""Users' plugins in a real process."""

import ssl
import urllib.request
from functools import partial
from pathlib import Path

import pytest
from testkit.drivers.scrapes import Scraped
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import ALONE, Scene
from testkit.servers.controlplane import free_ports
from testkit.servers.scheduler import SchedulerProcess

pytestmark = [pytest.mark.any_version, pytest.mark.timeout(300)]

MAPS = "/api/v1/namespaces/default/configmaps"

FAULTY = """
import asyncio, re, sys, time
from berth.v1 import SKIP, Plugin

def spin():
    while True:
        pass

def swallow():
    while True:
        try:
            time.sleep(100)
        except:
            pass

def misbehave(point, pod):
    fault = pod.metadata.labels.get(point)
    return fault and {
        "raise": lambda: {}["gone"],
        "exit": sys.exit,
        "spin": spin,
        "sleep": lambda: time.sleep(100),
        "swallow": swallow,
        "backtrack": lambda: re.match("(a+)+b", "a" * 99),
        "nan": lambda: float("nan"),
        "allocate": lambda: bytearray(2 << 30),
        "write": lambda: setattr(pod.spec, "priority", 1),
    }[fault]()

class Faulty(Plugin):
    looks_at = "node"

    def pre_enqueue(self, pod):
        return misbehave("enqueue", pod)

    def filter(self, pod, node):
        return misbehave("filter", pod)

    def score(self, pod, node):
        return misbehave("score", pod) or 0

    async def pre_bind(self, pod, node_name):
        if "waits" in pod.metadata.labels:
            await asyncio.Event().wait()
        return misbehave("task", pod)

    def bind(self, pod, node_name):
        return misbehave("thread", pod) or SKIP
"""
LATE = "gave no answer within"
FAULTS = {
    ("enqueue", "raise"): "KeyError: 'gone'",
    ("filter", "raise"): "KeyError: 'gone' (plugin.py:19)",
    ("filter", "exit"): "SystemExit",
    ("filter", "spin"): LATE,
    ("filter", "swallow"): LATE,
    ("filter", "backtrack"): LATE,
    ("filter", "allocate"): "MemoryError (--plugin-memory allows 512Mi)",
    ("filter", "write"): "priority cannot be set",
    ("score", "nan"): "score answered nan: want a finite number",
    ("task", "sleep"): LATE,
    ("task", "exit"): "SystemExit",
    ("thread", "spin"): "kept the processor busy",
}

SEATS = """
import asyncio
from berth.v1 import ApiError, Args, Plugin, Watch

class SeatArgs(Args):
    maps_path: str

class Seats(Plugin):
    looks_at, whole = "node", True
    args: SeatArgs
    maps = Watch("v1", "configmaps")
    is_open = False

    async def run(self):
        while not self.is_open:
            try:
                self.is_open = bool(await self.api.get(f"{self.args.maps_path}/seats-open"))
            except ApiError as error:
                assert error.code == 404
                await asyncio.sleep(0.05)
        self.changed()

    def filter(self, pod, node):
        plan = self.maps.get("seats-plan", "default")
        if plan is None:
            return "no plan"
        if not self.is_open:
            return "closed"
        if plan.whole["data"][pod.whole["spec"]["hostname"]] != node.whole["metadata"]["name"]:
            return "another node"

    def pre_bind(self, pod, node_name):
        self.api.create(self.args.maps_path, {"metadata": {"name": "seats-taken", "labels": pod.metadata.labels}})
        self.api.delete(f"{self.args.maps_path}/seats-plan")

    async def post_bind(self, pod, node_name):
        await self.api.patch(f"{self.args.maps_path}/seats-taken", {"data": {"node": node_name}})
"""


def start(scene: Scene, name: str, code: str, *flags: str, args: object = None) -> SchedulerProcess:
    Path(scene.folder, "plugin.py").write_text(code)
    points = ["multiPoint", "bind"] if "def bind" in code else ["multiPoint"]  # else DefaultBinder would come first
    plugins = {point: {"enabled": [{"name": name}]} for point in points}
    profile = {"plugins": plugins, "pluginConfig": [{"name": name, "args": args}]}
    scene.create(a_node("n1"), a_node("n2"))
    config = {**ALONE, "profiles": [profile]}
    return scene.start_scheduler(f"--plugin-dir={scene.folder}", *flags, config=config).wait_synced()


@pytest.mark.real
def test_faults_of_a_plugin_harm_no_other_pod(real_scene: Scene) -> None:
    scene = real_scene
    (port,) = free_ports(1)
    flags = f"--secure-port={port}", "--bind-address=127.0.0.1", "--authorization-always-allow-paths=/metrics"
    scheduler = start(scene, "Faulty", FAULTY, *flags)
    good = []
    for point, fault in FAULTS:
        name = f"{point}-{fault}"
        scene.create(a_pod(name, labels={point: fault}))
        scene.create(*(a_pod(f"waits-{name}-{i}", labels={"waits": ""}) for i in range(3)))
        good += scene.create(*(a_pod(f"good-{name}-{i}") for i in range(5)))
    scene.create(*(a_pod(f"replica-{i}", labels={"filter": "spin"}) for i in range(10)))
    assert "plugin Faulty is suspended" in scene.unschedulable("replica-9", "running ")["message"]
    good += scene.create(a_pod("good-after-the-suspension"))

    scene.assert_each_scheduled_once(good)
    for (point, fault), text in FAULTS.items():
        name = f"{point}-{fault}"
        if point == "score":  # the score is left out in the end, and the binding replaces the condition
            told = scene.until(name, partial(scene.events, "FailedScheduling", scene.pod(name)))[0]["note"]
        else:
            told = scene.unschedulable(name, "running ")["message"]
        assert '"Faulty"' in told
        assert text in told
    assert not [each for each in scene.events("FailedScheduling") if each["regarding"]["name"].startswith("good")]
    assert "plugin Faulty failed in Filter for pod default/filter-raise" in scheduler.log_text()

    def scrape() -> Scraped:
        context = ssl._create_unverified_context()  # noqa: S323 - the scheduler has made its own certificate
        with urllib.request.urlopen(f"https://127.0.0.1:{port}/metrics", context=context) as page:
            return Scraped(page.read().decode())

    assert scrape().values("berth_plugin_faults_total", "kind").keys() == {"exception", "timeout", "memory", "usage"}
    scene.until("the gauge shows the suspension", lambda: scrape().value("berth_plugin_suspended", plugin="Faulty"))


@pytest.mark.real
def test_a_plugin_watches_polls_and_writes(real_scene: Scene) -> None:
    scene = real_scene
    scheduler = start(scene, "Seats", SEATS, args={"mapsPath": MAPS})
    scene.create(a_pod("guest", labels={"team": "a"}, hostname="alice"))
    scene.unschedulable("guest", "0/2 nodes are available: 2 no plan.")
    scene.api.post(MAPS, {"metadata": {"name": "seats-plan"}, "data": {"alice": "n2"}})
    scene.unschedulable("guest", "0/2 nodes are available: 2 closed.")
    scene.api.post(MAPS, {"metadata": {"name": "seats-open"}})
    assert scene.bound("guest") == {"guest": "n2"}
    assert scene.until("post_bind writes", lambda: scene.api.get(f"{MAPS}/seats-taken").get("data")) == {"node": "n2"}
    assert scene.api.get(f"{MAPS}/seats-taken")["metadata"]["labels"] == {"team": "a"}
    scheduler.terminate()
    assert "Traceback" not in scheduler.log_text()
