"""Scenes in which Berth and kube-scheduler want the same devices. Most need the `CONTROLLERS`.

Each round ends with further foreign pods. They would get a device that kube-scheduler wrongly takes for free.
"""

import itertools
import random
import statistics
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from testkit.live.background import DelayedCalls, Watch
from testkit.live.device_claims import (
    API,
    CLAIMS,
    FINALIZER,
    a_device_claim,
    a_device_class,
    a_pod_with,
    a_slice,
    claims,
    given,
    wipe,
)
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import Scene, condition_of
from testkit.live.shared_nodes import THEIRS
from testkit.servers.client import PODS, object_path
from testkit.servers.webhook import HoldingWebhook

CONTROLLERS = "--controllers=job-controller,resourceclaim-controller"
_JOBS = "/apis/batch/v1/namespaces/default/jobs"
_TEMPLATES = f"{API}/namespaces/default/resourceclaimtemplates"
_SECOND_BINDING_S = 0.7  # longer than Berth's wait after it has written an allocation
_BURST = 1200  # pods; kube-scheduler needs 22 s for them at its default rate
_NODES = [f"node-{number}" for number in range(16)]


class Contest:
    """Plays the rounds of one scene. The pods of Berth's side have the scheduler name *ours*.

    Attributes:
        used_twice: the groups of bound pods that have had one device at the same time.
        collided: the same for claims, whether their pods were bound or not.
    """

    def __init__(self, scene: Scene, ours: str) -> None:
        self.scene = scene
        self.ours = ours
        self.used_twice: set[frozenset[str]] = set()
        self.collided: set[frozenset[str]] = set()
        self._numbers = itertools.count()
        self._devices: dict[str, list[str]] = {}  # by claim
        self._bound: dict[str, str] = {}  # the claim of each bound pod
        scene.create(*(a_node(name, cpu="64") for name in _NODES))

    @contextmanager
    def a_round(self) -> Iterator[None]:
        scene = self.scene
        scene.create(a_device_class())
        with Watch(scene.api, CLAIMS, self._claim_changed), Watch(scene.api, PODS, self._pod_changed):
            yield
            time.sleep(_SECOND_BINDING_S)
            self.tried(self.add(THEIRS), self.add(THEIRS))
        self._devices.clear()
        self._bound.clear()
        scene.api.wipe([_JOBS, _TEMPLATES])
        wipe(scene.api)

    def add(self, scheduler_name: str, prefix: str = "pod") -> str:
        """Create a pod and a claim of the same name, and return it."""
        name = f"{prefix}-{next(self._numbers)}"
        self.scene.create(a_device_claim(name), a_pod_with(name, name, schedulerName=scheduler_name))
        return name

    def tried(self, *names: str) -> None:
        for name in names:
            self.scene.until(f"{name} is tried", lambda name=name: condition_of(self.scene.pod(name), "PodScheduled"))

    def _claim_changed(self, claim, is_gone):
        self._devices[claim["metadata"]["name"]] = [] if is_gone else given(claim)
        self._judge()

    def _pod_changed(self, pod, is_gone):
        name = pod["metadata"]["name"]
        self._bound.pop(name, None)
        is_bound = pod["spec"].get("nodeName") and not (is_gone or pod["metadata"].get("deletionTimestamp"))
        if is_bound and "resourceClaims" in pod["spec"]:
            (used,) = pod["status"].get("resourceClaimStatuses") or pod["spec"]["resourceClaims"]
            self._bound[name] = used["resourceClaimName"]
        self._judge()

    def _judge(self) -> None:
        devices = self._devices.copy()
        in_use = set(self._bound.copy().values())
        for device, count in Counter(itertools.chain(*devices.values())).items():
            if count > 1:
                holders = frozenset(name for name, held in devices.items() if device in held)
                self.collided.add(holders)
                if len(holders & in_use) > 1:
                    self.used_twice.add(holders & in_use)


def _one_device(round_number: int):
    """Every second one can be reached from all nodes."""
    offered = a_slice(_NODES[0], "only")
    if round_number % 2:
        offered["spec"] |= {"nodeName": None, "allNodes": True}
    return offered


def appears(contest: Contest, rounds: int) -> str:
    scene = contest.scene
    for number in range(rounds):
        with contest.a_round():
            contest.tried(contest.add(contest.ours), contest.add(THEIRS))
            time.sleep(1.2)  # until no pod is new
            scene.create(_one_device(number))
            scene.until("a pod is bound", scene.placements)
    return f"{rounds} rounds"


def released(contest: Contest, rounds: int) -> str:
    scene = contest.scene
    for number in range(rounds):
        with contest.a_round():
            scene.create(_one_device(number))
            scene.bound(first := contest.add(THEIRS))
            contest.tried(contest.add(contest.ours), contest.add(THEIRS))
            time.sleep(1.2)
            scene.delete_pod(first)
            scene.until("a pod is bound", scene.placements)
    return f"{rounds} rounds"


def two_jobs(contest: Contest, rounds: int) -> str:
    """Two Jobs of 16 pods start together on 128 free devices."""
    scene = contest.scene
    claim = a_device_claim("one")
    template = claim | {"kind": "ResourceClaimTemplate", "spec": {"spec": claim["spec"]}}
    for _ in range(rounds):
        with contest.a_round():
            scene.create(template, *(a_slice(name, *"abcdefgh") for name in _NODES))
            scene.create(_a_job("ours", contest.ours), _a_job("theirs", THEIRS))
            scene.until("all pods are bound", lambda: len(scene.placements()) == 32)
    return f"{rounds} rounds"


def _a_job(name, scheduler_name):
    used = [{"name": "gpu", "resourceClaimTemplateName": "one"}]
    pod = a_pod(name, schedulerName=scheduler_name, resourceClaims=used, restartPolicy="Never")
    spec = {"parallelism": 16, "template": {"spec": pod["spec"]}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "namespace": "default"}, "spec": spec}


def streams(contest: Contest, rounds: int) -> str:
    """Short pods of both sides keep 16 devices about 85 % busy. A round has 15 pods."""
    scene = contest.scene
    chance = random.Random(1)
    created = {}
    waits_s = {True: [], False: []}

    def end_later(pod, _is_gone):
        name = pod["metadata"]["name"]
        if pod["spec"].get("nodeName") and name in created:
            is_ours, created_s = created.pop(name)
            waits_s[is_ours].append(time.monotonic() - created_s)
            calls.after(3.4, scene.delete_pod, name)

    with contest.a_round(), DelayedCalls() as calls, Watch(scene.api, PODS, end_later):
        scene.create(*(a_slice(name, *"abcd") for name in _NODES[:4]))
        for number in range(15 * rounds):
            time.sleep(chance.expovariate(4.0))
            name = f"short-{number}"
            is_ours = chance.random() < 0.5
            created[name] = is_ours, time.monotonic()
            scene.create(
                a_device_claim(name), a_pod_with(name, name, schedulerName=contest.ours if is_ours else THEIRS)
            )
        scene.until("all pods have run", lambda: not created)
    ours, theirs = map(statistics.median, waits_s.values())
    return f"{15 * rounds} pods, median waits of {ours:.2f} s on Berth's side and {theirs:.2f} s on the other"


def no_rival(contest: Contest, rounds: int) -> str:
    waits_s = []
    with contest.a_round():
        contest.scene.create(*(a_slice(name, *"abcdefgh") for name in _NODES))
        for _ in range(rounds):
            start_s = time.monotonic()
            contest.scene.bound(contest.add(contest.ours))
            waits_s.append(time.monotonic() - start_s)
    return f"bound after a median of {statistics.median(waits_s):.2f} s, and {max(waits_s):.2f} s at most"


def in_a_burst(contest: Contest, rounds: int) -> str:
    """Among a burst of plain pods for kube-scheduler, a pod of each side wants the last device."""
    scene = contest.scene
    plain = [a_pod(f"plain-{number}") for number in range(_BURST)]
    for number in range(rounds):
        middle = 200 + 100 * (number % 5)  # the earlier, the longer the line in which the claim's later writes wait
        with contest.a_round(), ThreadPoolExecutor(8) as pool:
            scene.create(_one_device(number))
            list(pool.map(scene.api.create, plain[:middle]))
            rivals = contest.add(THEIRS), contest.add(contest.ours)
            list(pool.map(scene.api.create, plain[middle:]))
            contest.tried(*rivals, plain[-1]["metadata"]["name"])
    return f"{rounds} rounds of {_BURST} pods"


def slow_allocation(contest: Contest, rounds: int) -> str:
    """A webhook holds kube-scheduler's allocation of the last device, while a pod of Berth's side wants it too."""
    scene = contest.scene
    delays_s = list(itertools.islice(itertools.cycle((8, 28)), rounds))
    for number, delay_s in enumerate(delays_s):
        with (
            HoldingWebhook("UPDATE", "resourceclaims/status", delay_s, "resource.k8s.io") as webhook,
            contest.a_round(),
        ):
            configuration, _ = scene.create(webhook.configuration(), _one_device(number))
            time.sleep(1)  # until the webhook is in force
            slow = contest.add(THEIRS, "slow")
            scene.until("the allocation is held", lambda webhook=webhook: webhook.held)
            contest.tried(contest.add(contest.ours), slow)
            webhook.release()
            scene.api.delete(object_path(configuration))
    return f"held for {', '.join(map(str, delays_s))} s"


def forced(contest: Contest, rounds: int) -> str:
    """Give Berth's device to a foreign pod too, as a late write of kube-scheduler would. The pods then end in turn."""
    scene = contest.scene
    for number in range(rounds):
        with contest.a_round():
            late = a_device_claim("late")
            late["metadata"]["finalizers"] = [FINALIZER]
            gated = a_pod_with("late", "late", schedulingGates=[{"name": "example.com/later"}])
            _, _, pod = scene.create(_one_device(number), late, gated)
            own = contest.add(contest.ours)
            status = scene.until("it is allocated", lambda own=own: claims(scene)[own].get("status"))
            status["reservedFor"] = [{"resource": "pods", "name": "late", "uid": pod["metadata"]["uid"]}]
            scene.api.patch(f"{CLAIMS}/late/status", {"status": status})
            scene.api.patch(f"{PODS}/late", {"spec": {"schedulingGates": None}})
            scene.bound("late")
            scene.event("DeviceAllocatedTwice", pod)
            scene.event("DeviceAllocatedTwice", scene.pod(own))
            contest.tried(third := contest.add(THEIRS))
            scene.delete_pod("late")
            scene.bound(third)
            time.sleep(2)  # in which Berth must not release its claim
            contest.tried(fourth := contest.add(THEIRS))
            scene.delete_pod(fourth)
            scene.delete_pod(third)
            scene.bound(own)
    return f"{rounds} rounds; both pods were told, and Berth's pod ran after the others"
