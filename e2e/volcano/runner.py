"""Distributes specs over several clusters. The specs mostly wait, but each needs a whole cluster."""

import dataclasses
import queue
import threading
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from e2e.volcano.cleanup import Baseline
from e2e.volcano.cluster import VolcanoCluster
from e2e.volcano.expectations import expectation
from e2e.volcano.specs import FAILED, Result, Spec
from e2e.volcano.suite import EXTRA_TIMEOUT_S, run_spec
from testkit.servers.client import ApiError
from testkit.servers.controlplane import ControlPlaneError

TOPOLOGY_SUITE = "hypernode"  # this suite needs additional nodes, and therefore its own clusters
CLEANUP_ATTEMPTS = 3  # the specs' cleanup races with controllers, but rarely loses twice in a row


@dataclasses.dataclass(kw_only=True)
class Runner:
    """Collects the results of specs in ``results``, and the failures of whole clusters in ``errors``."""

    assets: Path
    programs: Mapping[str, Path]  # the test binary of each suite
    scheduler: str
    folder: Path
    timeout_s: int
    results: list[Result] = dataclasses.field(default_factory=list)
    errors: list[str] = dataclasses.field(default_factory=list)
    _stopping: threading.Event = dataclasses.field(default_factory=threading.Event)

    def run(self, specs: Sequence[Spec], clusters: int) -> None:
        """Run the specs on at most *clusters* clusters at a time, starting with the slowest specs."""
        ordered = sorted(specs, key=lambda spec: (spec.text not in EXTRA_TIMEOUT_S, expectation(spec).state != FAILED))
        pending: dict[bool, queue.SimpleQueue[Spec]] = {}
        for spec in ordered:
            pending.setdefault(spec.suite == TOPOLOGY_SUITE, queue.SimpleQueue()).put(spec)
        clusters = min(clusters, len(specs))
        shares = {topology: max(1, round(clusters * each.qsize() / len(specs))) for topology, each in pending.items()}
        kinds = [topology for topology, count in shares.items() for _ in range(count)]
        with ThreadPoolExecutor(clusters) as pool:
            workers = [pool.submit(self._work, index, pending[kind], kind) for index, kind in enumerate(kinds)]
            try:
                for worker in workers:
                    worker.result()
            finally:
                self._stopping.set()

    def _work(self, index: int, pending: queue.SimpleQueue[Spec], topology: bool) -> None:
        logs = self.folder / f"cluster-{index}"
        logs.mkdir()
        try:
            with VolcanoCluster(self.assets, self.scheduler, logs, topology=topology) as cluster:
                baseline = Baseline(cluster.api)
                for spec in self._take(pending):
                    self.results.append(self._run_spec(cluster, baseline, spec, logs))
        except (ControlPlaneError, ApiError, OSError) as error:
            self.errors.append(f"{logs.name}: {error}")
            print(f"{logs.name} has stopped: {error}", flush=True)

    def _run_spec(self, cluster: VolcanoCluster, baseline: Baseline, spec: Spec, logs: Path) -> Result:
        for _ in range(CLEANUP_ATTEMPTS):
            baseline.restore()
            result = run_spec(cluster, self.programs[spec.suite], spec, logs, self.timeout_s)
            state = "failed in cleanup" if result.failed_in_cleanup else result.state
            print(f"{state} {result.duration_s:4.0f} s  {logs.name}  {spec.name}", flush=True)
            if not result.failed_in_cleanup:
                break
        return result

    def _take(self, pending: queue.SimpleQueue[Spec]) -> Iterator[Spec]:
        while not self._stopping.is_set():
            try:
                yield pending.get_nowait()
            except queue.Empty:
                return
