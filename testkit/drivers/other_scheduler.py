"""Berth in virtual time, beside a model of a scheduler that decides at once and writes at a limited rate.

The model shares no code with Berth. It knows CPUs, node selectors and placeholders. Each pool of nodes has the label
`pool`, and a pod without a selector may use the pool `shared`.
"""

from collections import Counter, deque

from msgspec.structs import replace
from testkit.drivers.shared_nodes import NAMESPACE, SharedNodes, theirs

from berth.api.meta import Condition
from berth.api.quantity import parse_quantity
from berth.testing.builders import a_node, a_pod

STEP_S = 0.1
_UNSCHEDULABLE = Condition(type="PodScheduled", status="False", reason="Unschedulable")


def _cpu_of(pod):
    return parse_quantity(pod.spec.containers[0].resources.requests["cpu"])


class TwoSchedulers(SharedNodes):
    """*pools* has the number of nodes and the CPUs of each node, by the pool's name.

    Attributes:
        is_stalled: a switch. While it is True, the API server applies no write of either scheduler.
        waits_s: by name, how long each of Berth's pods has been pending.
    """

    def __init__(self, *, qps=50, burst=100, packs=False, name="other", **pools):
        super().__init__()
        self.is_stalled = False
        self.holds = lambda _request: self.is_stalled
        self.waits_s = {}
        self._qps = qps
        self._burst = burst
        self._tokens = burst
        self._packs = packs
        self._name = name
        self._line = deque()  # the pods whose results are not written yet, each with its node or ""
        self._pools = {}
        self._size = {}
        for pool, (count, cpus) in pools.items():
            self.add_nodes(pool, count, cpus)
        self.set_node(a_node("warm-up", cpu="0"))
        self.add(self._their_pod("warm-up", "0")).they_bind("warm-up", "warm-up").run(60)

    def add_nodes(self, pool, count, cpus):
        names = self._pools.setdefault(pool, [])
        for name in [f"{pool}-{len(names) + number}" for number in range(count)]:
            self.set_node(a_node(name, cpu=str(cpus), labels={"pool": pool}))
            self._size[name] = parse_quantity(str(cpus))
            names.append(name)
        return self

    def _their_pod(self, name, cpu, pool="shared", **fields):
        fields = {"is_tried": False, "labels": {"task": name}, "node_selector": {"pool": pool}} | fields
        return theirs(name, cpu, spec={"scheduler_name": self._name}, **fields)

    def burst(self, cpus, pool="shared", **fields):
        """Create a foreign pod for each of the *cpus*, and let the other scheduler decide."""
        pods = [self._their_pod(f"theirs-{self.versions}-{i}", cpu, pool, **fields) for i, cpu in enumerate(cpus)]
        return self.add(*pods).decide(pods)

    def queue_up(self, cpus, pool="shared", *, is_tried=True):
        """Create foreign pods that wait in the other scheduler's queue until the test calls `decide`."""
        pods = [self._their_pod(f"queued-{i}", cpu, pool, is_tried=is_tried) for i, cpu in enumerate(cpus)]
        self.add(*pods)
        return pods

    def decide(self, pods):
        used = self._used()
        for placeholder in self.placeholders():
            used[placeholder.status.nominated_node_name] += _cpu_of(placeholder)
        for pod, node in self._line:
            used[node] += _cpu_of(pod)
        for pod in pods:
            cpu = _cpu_of(pod)
            fitting = [it for it in self._pools[pod.spec.node_selector["pool"]] if used[it] + cpu <= self._size[it]]
            node = (max if self._packs else min)(fitting, key=lambda it: used[it] / self._size[it], default="")
            used[node] += cpu
            self._line.append((pod, node))
        return self

    def ours(self, cpu="1", pool="shared", **fields):
        name = f"own-{len(self.waits_s)}"
        self.waits_s[name] = 0.0
        return self.add(a_pod(name, cpu=cpu, node_selector={"pool": pool}, **fields)).run()

    def go(self, seconds):
        """Let time pass. After each step, the metrics must show all of Berth's pods that the API server has pending."""
        for _ in range(round(seconds / STEP_S)):
            for name in self.pending():
                self.waits_s[name] += STEP_S
            self._write()
            self.run(STEP_S)
            counts = self.scheduler.counts()
            assert sum(counts.queue.values()) + sum(counts.held_back.values()) == len(self.pending())
        return self

    def drain(self):
        while self._line:
            self.go(1)
        return self.go(3)

    def _write(self):
        self._tokens = min(self._burst, self._tokens + self._qps * STEP_S)
        while self._line and self._tokens > 0.999 and not self.is_stalled:
            self._tokens -= 1
            pod, node = self._line.popleft()
            pod = self.pod(pod.metadata.name)
            if node:
                self.bind(pod, node)
            else:
                self.update(replace(pod, status=replace(pod.status, conditions=(_UNSCHEDULABLE,))))

    def _used(self):
        used = Counter()
        for pod in self.listed.values():
            if pod.spec.node_name and pod.metadata.namespace != NAMESPACE:
                used[pod.spec.node_name] += _cpu_of(pod)
        return used

    def pending(self):
        return [name for name in self.waits_s if not self.node_of(name)]

    @property
    def longest_wait_s(self):
        return round(max(self.waits_s.values()), 1)

    def overcommitted(self):
        return [name for name, used in self._used().items() if used > self._size.get(name, 0)]
