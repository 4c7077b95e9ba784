"""`LoadPlugin`: the base of plugins that score by measured load. It polls beside the scheduling cycles.

A node without a measurement gets the mean score of the other nodes. Unlike the plugins of scheduler-plugins, these
plugins do not serve the load on port 2020.
"""

import asyncio
import logging
import math
from abc import ABC, abstractmethod
from typing import Final

import numpy as np

from berth.contrib import load_sources
from berth.contrib.load_sources import RESOURCES, UNMEASURED, LoadArgs, LoadError, Measurement
from berth.contrib.score_math import Floats
from berth.v1 import ApiError, Nodes, Permission, Plugin, Pod, Scores

_LOG = logging.getLogger(__name__)

_MAX_AGE_S: Final = 300.0  # then all nodes score 0, so that the other plugins decide
_PERIOD_S: Final = 60.0  # between two measurements
_RETRY_S: Final = 15.0  # after a failure; several tries fit in before the last measurement is too old
_TIMEOUT_S: Final = 45.0  # less than the period


class LoadPlugin(Plugin, ABC):
    """A score plugin that polls the nodes' load. Without a recent measurement, it gives all nodes 0."""

    ignorable = True  # in a huge cluster, the first pass over all pods may exceed the time limit
    args: LoadArgs
    rated_resources: tuple[str, ...] = RESOURCES
    measurement = Measurement(-math.inf)

    def __init__(self) -> None:
        if self.args.uses_metrics_api:
            self.reads_metrics = Permission("metrics.k8s.io/v1beta1", "nodes", "list")

    @abstractmethod
    def rate(self, pod: Pod, nodes: Nodes) -> Floats:
        """Return each node's score from 0 to 100, or NaN if the node is not measured."""

    def score_nodes(self, pod: Pod, nodes: Nodes) -> Scores:
        if not self._is_recent(self.measurement):
            return np.zeros(len(nodes))
        scores = self.rate(pod, nodes)
        unknown = np.isnan(scores)
        if unknown.any():  # a new node should neither be avoided nor attract all pods
            scores[unknown] = 0 if unknown.all() else scores[~unknown].mean()
        return np.floor(scores + 0.5)

    def load(self, nodes: Nodes) -> tuple[Floats, Floats]:
        """Return the means and the deviations of the load, as fractions of the capacity, each of shape (2, nodes).

        This is slow, so cache the result.
        """
        by_node = self.measurement.by_node
        mean, deviation = np.array([by_node.get(name, UNMEASURED) for name in nodes.names]).T.reshape(2, 2, -1)
        if self.measurement.is_absolute:
            mean /= nodes.cached(capacities)
        return mean, deviation

    async def run(self) -> None:
        reported: str | None = None
        while True:
            before = self.measurement
            problem = await self._poll()
            if problem and not self._is_recent(self.measurement):
                problem += "; all nodes get the score 0"
            if problem != reported:
                self._report(problem)
            reported = problem
            await asyncio.sleep(_RETRY_S if self.measurement is before else _PERIOD_S)

    def _report(self, problem: str) -> None:
        if problem:
            _LOG.warning("%s cannot read the load: %s", self.name, problem)
        else:
            _LOG.info("%s has the load of %d nodes", self.name, len(self.measurement.by_node))

    async def _poll(self) -> str:
        """Fetch a new measurement. Return a description of the failure or of missing values, or an empty string."""
        try:
            async with asyncio.timeout(_TIMEOUT_S):
                return self._accept(await self._measure())
        except TimeoutError:
            return f"no answer within {_TIMEOUT_S:g}s"
        except ApiError as error:
            return f"GET {load_sources.METRICS_PATH}: {error}"
        except LoadError as error:
            return str(error)
        except (ValueError, LookupError, TypeError, AttributeError) as error:
            return f"malformed answer: {type(error).__name__}: {error}"

    def _accept(self, measurement: Measurement) -> str:
        if not self._is_recent(measurement):
            raise LoadError(f"the measurement is older than {_MAX_AGE_S:g}s")
        if measurement.by_node and measurement.by_node.keys().isdisjoint(self.nodes.names):
            raise LoadError(f"the answer names no node of the cluster, but {sorted(measurement.by_node)[:3]}")
        missing = [each for each in self.rated_resources if not measurement.has(each, self.nodes.names)]
        lack = "; ".join(f"no node has a value for {each} in {self.args.origin_of(each)}" for each in missing)
        if len(missing) == len(self.rated_resources):
            raise LoadError(lack)
        self.measurement = measurement
        return lack and f"{lack}; the scores leave it out"

    async def _measure(self) -> Measurement:
        if self.args.uses_metrics_api:
            return await load_sources.from_node_metrics(await self.api.get(load_sources.METRICS_PATH), self.now())
        if self.args.watcher_address:
            return await load_sources.ask_watcher(self.args.watcher_address, self.now())
        return await load_sources.ask_prometheus(self.args.metric_provider, self.now())

    def _is_recent(self, measurement: Measurement) -> bool:
        return self.now() - measurement.end_s <= _MAX_AGE_S


def capacities(nodes: Nodes) -> Floats:
    """Return the CPU and memory capacity, in shape (2, nodes). A missing one is NaN, and counts as not measured."""
    each_node = [node.capacity for node in nodes]
    return np.array([[each.get(name) or math.nan for each in each_node] for name in RESOURCES], dtype=np.float64)


def allocatable(nodes: Nodes) -> Floats:
    """Return the allocatable CPU and memory, in shape (2, nodes). Each is at least 1, to be a safe divisor."""
    return np.maximum([nodes.allocatable(name) for name in RESOURCES], 1.0)
