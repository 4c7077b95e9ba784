"""A whole `Process` with an API server in memory."""

import asyncio
from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

from testkit.builders.config import a_document, decoded, features_of, row_of
from testkit.fakes.cluster_api import ClusterApi
from testkit.fakes.virtual_time import loop_clock

from berth.core.config.effective import EffectiveConfig
from berth.core.config.options import RunOptions
from berth.kube.clock import Clock
from berth.process.metrics.client_metrics import ClientMetrics
from berth.process.metrics.instruments import MetricRegistry
from berth.process.runtime.process import Process
from berth.tools.configs.config_files import ConfigFiles

ALONE = {"leaderElect": False}


@dataclass
class RunningProcess:
    """A running scheduler process, with its API server."""

    api: ClusterApi
    process: Process
    registry: MetricRegistry
    stop: asyncio.Event = field(default_factory=asyncio.Event)
    task: asyncio.Task[None] | None = None

    def start(self, *others: Coroutine[Any, Any, None]) -> RunningProcess:
        self.task = asyncio.create_task(self.process.run(self.stop, [asyncio.create_task(each) for each in others]))
        return self

    async def ended(self) -> float:
        """Wait for the end of the process, and raise the exception that ended it, if any."""
        assert self.task is not None
        await self.task
        return asyncio.get_running_loop().time()

    @property
    def is_running(self) -> bool:
        return self.task is not None and not self.task.done()

    def leading(self) -> float | None:
        """The value of the leadership metric; None if it is absent."""
        return self.value("leader_election_master_status")

    def value(self, name: str) -> float | None:
        """The value of a metric with one series; None if it has none."""
        for family in self.registry.collect():
            for sample in family.samples:
                if sample.name == name:
                    return sample.value
        return None


def a_process(
    api: ClusterApi, *, clock: Clock | None = None, election: Any = ALONE, user_plugins: Any = (), **config: Any
) -> RunningProcess:
    row = row_of("1.37")
    registry = MetricRegistry()
    document = decoded(a_document(leaderElection=election, **config))
    process = Process(
        RunOptions(),
        EffectiveConfig(row, features_of(row), document, (), dict(user_plugins)),
        registry,
        ClientMetrics(registry),
        api,
        clock or loop_clock(),
        files=ConfigFiles(RunOptions()),
    )
    return RunningProcess(api, process, registry)


@asynccontextmanager
async def running(
    api: ClusterApi | None = None, *, clock: Clock | None = None, **options: Any
) -> AsyncIterator[RunningProcess]:
    """A process that runs until the end of the block, and leaves nothing behind."""
    api = api or ClusterApi()
    it = a_process(api, clock=clock, **options).start()
    assert it.task is not None
    try:
        yield it
    finally:
        it.task.cancel()
        await asyncio.gather(it.task, return_exceptions=True)
    assert asyncio.all_tasks() == {asyncio.current_task()}
