"""Scenes in which kube-scheduler has a backlog of five minutes, or none but a pod that it will never place.

At its default rate, such a backlog takes 15,000 pods. A low rate limit gives the same line of writes with 630.
"""

import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, nullcontext

from testkit.live.background import repeated
from testkit.live.device_claims import a_device_claim, a_pod_with, a_slice
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import Scene, condition_of
from testkit.live.shared_devices import Contest
from testkit.live.shared_nodes import OURS, SLOTS, THEIRS, Kubelets, give_time

SLOW = {"qps": 2, "burst": 30}
_BACKLOG_S = 300
_ARRIVAL_S = 2.0  # between plain pods; each further write of a pod then queues for a quarter as long as the last
_LIMIT_S = 3 * _BACKLOG_S
_STUCK_LIMIT_S = 120.0
_STREAMS = {"an idle scheduler": None, "plain pods": {}, "higher priorities": {"priorityClassName": "test-high"}}
_numbers = itertools.count()


def _a_plain_pod(**spec):
    return a_pod(f"plain-{next(_numbers)}", **spec)


def _arrivals(scene: Scene, every_s: float, **spec: str) -> AbstractContextManager[None]:
    """Keep creating plain pods for kube-scheduler."""
    return repeated(lambda: scene.create(_a_plain_pod(**spec)), every_s)


def _build_backlog(scene: Scene) -> None:
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(scene.api.create, [_a_plain_pod() for _ in range(SLOW["burst"] + SLOW["qps"] * _BACKLOG_S)]))


def _delete_plain_pods(scene: Scene) -> None:
    """On a busy machine, one request for all of them would time out."""
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(scene.delete_pod, [name for name in scene.placements() if name.startswith("plain-")]))


def _node_of(scene: Scene, name: str) -> str:
    time.sleep(0.5)  # a poll of many minutes should not load the machine
    return scene.pod(name)["spec"].get("nodeName", "")


def _message_of(scene: Scene, name: str) -> str:
    return (condition_of(scene.pod(name), "PodScheduled") or {}).get("message", "")


def device(contest: Contest, rounds: int) -> str:
    """Behind the backlog, a foreign pod gets the only device. A second later, a pod of Berth wants the device too."""
    scene = contest.scene
    for _ in range(rounds):
        with contest.a_round():
            scene.create(a_slice("node-0", "only"))
            _build_backlog(scene)
            start_s = time.monotonic()
            rival = contest.add(THEIRS)
            with _arrivals(scene, _ARRIVAL_S):
                time.sleep(1)
                own = contest.add(contest.ours)
                time.sleep(60)
                message = _message_of(scene, own)
                scene.until("the rival is bound", lambda rival=rival: _node_of(scene, rival), _LIMIT_S)
            waited_s = time.monotonic() - start_s
            _delete_plain_pods(scene)
    return f"the rival was bound after {waited_s:.0f} s; Berth's pod said {message!r}"


def stuck_rival(contest: Contest, rounds: int) -> str:
    """A device appears for a pod of Berth, and for a foreign pod whose affinity no pod satisfies."""
    scene = contest.scene
    term = {"labelSelector": {"matchLabels": {"app": "missing"}}, "topologyKey": "kubernetes.io/hostname"}
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    waits = []
    for title, spec in itertools.islice(itertools.cycle(_STREAMS.items()), rounds):
        with contest.a_round(), nullcontext() if spec is None else _arrivals(scene, 0.5, **spec):
            scene.create(a_device_claim("stuck"), a_pod_with("stuck", "stuck", affinity=affinity))
            contest.tried("stuck", own := contest.add(contest.ours))
            start_s = time.monotonic()
            scene.create(a_slice("node-0", "only"))
            scene.until("Berth's pod is bound", lambda own=own: _node_of(scene, own), _STUCK_LIMIT_S)
            waits.append(f"{time.monotonic() - start_s:.0f} s beside {title}")
    return f"Berth's pod waited {', '.join(waits)}"


def cpu(scene: Scene, kubelets: Kubelets) -> str:
    """Behind the backlog, a foreign pod gets the CPUs of one of two nodes. A pod of Berth then wants each node."""
    wanted = ["contested-0", "contested-1"]
    scene.create(*(a_node(f"node-{i}", cpu="0") for i in range(16)))
    scene.create(*(a_node(name, cpu=str(SLOTS), labels={"pool": "contested"}) for name in wanted))
    _build_backlog(scene)
    scene.create(a_pod("rival", cpu=str(SLOTS), nodeSelector={"pool": "contested"}))
    with _arrivals(scene, _ARRIVAL_S):
        time.sleep(1)
        start_s = time.monotonic()
        for name in wanted:
            scene.create(a_pod(name, cpu=str(SLOTS), schedulerName=OURS, nodeSelector={"kubernetes.io/hostname": name}))
        scene.until("the rival is bound", lambda: _node_of(scene, "rival"), _LIMIT_S)
        rival_s = time.monotonic() - start_s
        give_time(scene, lambda: kubelets.admitted_s.keys() & wanted, _STUCK_LIMIT_S)
    _delete_plain_pods(scene)
    waits = [f"{kubelets.admitted_s[name] - start_s:.1f} s" for name in wanted if name in kubelets.admitted_s]
    return f"the rival was bound after {rival_s:.0f} s, and {len(waits)} of Berth's pods after {' and '.join(waits)}"
