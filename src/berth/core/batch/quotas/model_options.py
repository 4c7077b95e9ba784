"""`ModelOptions`: lists the GPU models that waiting pods can run on, whatever the use of their queue.

A pod *names* a model if its node selector and its required affinity leave it only nodes of one. For example, a gang has
trainers that select an H100 pool, and workers that select nothing. It has two options: in both, the trainers get H100,
and all workers get either H100 or L4. Once a worker runs or is promised a node, only its model is left.
"""

from collections import Counter
from collections.abc import Hashable, Sequence
from contextlib import suppress
from itertools import chain
from typing import NamedTuple
from weakref import WeakKeyDictionary

from berth.api.quotas import model_in, plain_resource
from berth.api.selectors import SelectorError
from berth.core.batch.quotas.demand import Loads
from berth.core.batch.quotas.models import UNLABELLED, Models
from berth.core.batch.quotas.tally import Demand, demand_of
from berth.core.batch.quotas.tree import QuotaQueue
from berth.core.cluster.cache import Cluster
from berth.core.cluster.columns import Rows
from berth.core.cluster.groups import Group
from berth.core.cluster.pods import PodInfo, PodSpecFacts
from berth.core.cluster.tried_models import ModelsOfPods
from berth.core.plugins.helpers.node_selection import allowed_rows, preferred_weights
from berth.core.plugins.taint_toleration import has_untolerated_taint


class _Usable(NamedTuple):
    """The *models* that suit a pod, the preferred ones first. There are none if it asks for no GPU."""

    models: Sequence[str] = ()
    names_none: bool = False


class ModelOptions:
    """Keeps the models of each spec until a node changes."""

    def __init__(self, cache: Cluster, models: Models, loads: Loads) -> None:
        self._cache = cache
        self._models = models
        self._loads = loads
        self._known = WeakKeyDictionary[PodSpecFacts, tuple[object, _Usable]]()

    def asked(self, pod: PodInfo) -> Demand:
        """Return a pod's amounts of the resources that count by model."""
        demand = demand_of([self._loads.of(pod)])
        return {name: demand[name] for name in self._models.resources if name in demand}

    def needs_label(self, queue: QuotaQueue, pod: PodInfo) -> bool:
        """Say whether a node without the label could take a pod's queue over the limit of a model."""
        asked = self.asked(pod)
        return any(
            model_in(name) and plain_resource(name) in asked for level in queue.path for name in level.spec.limit
        )

    def of(self, queue: QuotaQueue, pods: Sequence[PodInfo]) -> dict[str, ModelsOfPods]:
        """Return the options for pods that are tried together. Each has the model of each pod."""
        gangs = [self._gang_of(pod) for pod in pods]
        of_gangs = {gang: self._model_of_gang(gang, pods) for gang in set(gangs) if gang}
        lists = []
        together = []
        for pod, gang in zip(pods, gangs, strict=True):
            models, names_none = self._usable(pod)
            given = self._models.by_node(pod) if models else None
            if gang and names_none and given is None:
                given = of_gangs[gang]
            if given is not None:
                models = (given,)
            elif len(models) > 1 and UNLABELLED in models and self.needs_label(queue, pod):
                models = [model for model in models if model]
            lists.append(models)
            if gang and names_none:
                together.append(models)
        every = list(dict.fromkeys(chain.from_iterable(lists))) or self._for_later_members(pods[0])
        options: dict[str, ModelsOfPods] = {}
        for model in [model for model in every if all(model in models for models in together)] or every:
            option = {
                pod.uid: model if model in models or not models else models[0]
                for pod, models in zip(pods, lists, strict=True)
            }
            if option not in options.values():
                options[model] = option
        return options

    def key_of(self, pods: Sequence[PodInfo]) -> Hashable:
        """Return a key that is equal for units without a promise that will always have the same options."""
        if not self._models:
            return None
        gang = self._gang_of(pods[0])
        return frozenset(Counter(pod.spec_template for pod in pods).items()), gang if gang and gang.placed else None

    def _for_later_members(self, pod: PodInfo) -> list[str]:
        """A driver without a GPU starts only if those in its group's `minResources` fit the quota of some model."""
        group = self._cache.group_of(pod.pod)
        wanted = self._models.resources.intersection(group.spec.min_resources if group and group.missing else ())
        return list(self._models.split(self._models.offering(dict.fromkeys(wanted, 1)))) if wanted else []

    def _gang_of(self, pod: PodInfo) -> Group | None:
        """Return the largest gang of a pod. A minimum of 1 makes none, since Volcano gives that to each Deployment."""
        group = self._cache.group_of(pod.pod)
        ancestors = reversed(self._cache.groups.ancestry(group)) if group else ()
        return next((above for above in ancestors if above.spec.is_gang and above.spec.min_count > 1), None)

    def _model_of_gang(self, gang: Group, waiting: Sequence[PodInfo]) -> str | None:
        running = (member for leaf in self._cache.groups.leaves(gang) for member in leaf.scheduled_members())
        for member in chain(running, (pod for pod in waiting if self._gang_of(pod) is gang)):
            if self._usable(member).names_none and (model := self._models.by_node(member)) is not None:
                return model
        return None

    # -- one spec -----------------------------------------------------------------------------------------------------

    def _usable(self, pod: PodInfo) -> _Usable:
        if not (asked := self.asked(pod)):
            return _Usable()
        key = self._models.version, asked
        known = self._known.get(pod.facts)
        if known is None or known[0] != key:
            known = self._known[pod.facts] = key, self._find_usable(pod, asked)
        return known[1]

    def _find_usable(self, pod: PodInfo, asked: Demand) -> _Usable:
        table = self._cache.table
        rows = self._models.offering(dict.fromkeys(asked, 1))
        selected = self._models.split(rows[allowed_rows(table, pod, rows)])
        if not selected:
            return _Usable(self._of_future_nodes(pod, asked))
        rows = self._models.offering(asked)
        is_tainted = table.taints.mask(lambda taints: has_untolerated_taint(pod.tolerations, taints, True), rows)
        usable = self._models.split(rows[allowed_rows(table, pod, rows) & ~is_tainted]) or selected
        order = sorted(
            usable, key=lambda model: (-self._preference(pod, usable[model]), not model, -len(usable[model]))
        )
        return _Usable(order, len(selected.keys() - {UNLABELLED}) > 1)

    def _preference(self, pod: PodInfo, rows: Rows) -> int:
        with suppress(SelectorError):  # the pod's attempt reports that
            return int(preferred_weights(self._cache.table, pod.preferred_node_affinity, rows).max())
        return 0

    def _of_future_nodes(self, pod: PodInfo, asked: Demand) -> list[str]:
        """Return the models that a pod without nodes selects by their label. Their limits bound a scale-up."""
        label = self._models.label
        required = pod.required_node_affinity
        if model := dict(required.labels).get(label):
            return [model]
        terms = required.selector.terms if required.selector else ()
        rules = (rule for term in terms for rule in term.labels if rule.key == label and rule.operator == "In")
        listed = {value for rule in rules for value in rule.values}
        named = {model_in(name) for name in self._models.named if plain_resource(name) in asked}
        return sorted(listed) if listed and listed <= named else [UNLABELLED]
