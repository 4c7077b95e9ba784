"""Builds warnings about per-GPU-model quotas that do not match the cluster, such as a model that no node has."""

from collections.abc import Iterator
from typing import Final

from berth.api.quotas import CLASS_RESOURCE_SUFFIX, model_in, model_resource, of_other_models, plain_resource
from berth.core.batch.quotas.gpu_models import UNLABELLED
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.cluster.cluster_view import ClusterView
from berth.core.cluster.reservations.message_formatting import some_names
from berth.core.cluster.stores.kinds import DEVICE_CLASS

_VARIANTS: Final = ("-SHARED", "-MIG-")  # NVIDIA appends these to the label of a sliced GPU
_SHARED: Final = ".shared"  # or it appends this to the resource


def model_warnings(cluster: ClusterView) -> Iterator[str]:
    quotas = quotas_of(cluster)
    models = quotas.models
    table = cluster.table
    if not models.label:
        names = (name for queue in quotas for name in (*queue.spec.limit, *queue.guarantee) if model_in(name))
        if inert := [name for name in names if name not in table.resources()]:
            yield f"The quotas for {some_names(inert)} count only with a modelLabel, and this configuration has none."
    yield from _of_classes(cluster)
    for resource in sorted(models.resources):
        yield from _of_slices(cluster, resource)
        by_model = models.split(models.offering({resource: 1}))
        unlabelled = by_model.pop(UNLABELLED, None)
        named = {model_in(name) for name in models.named if plain_resource(name) == resource}
        if absent := named - by_model.keys():
            present = f" The nodes have {some_names(by_model)}." if by_model else ""
            yield f"Quotas name {some_names(absent)}, but no node with {resource} has that {models.label}.{present}"
        if unlabelled is not None and not cluster.device_classes.class_for(resource):
            nodes = some_names(map(table.name, unlabelled.tolist()))
            yield f"The label {models.label} is missing on {nodes}. Queues with a limit per model keep off."
        other_models = of_other_models(resource)
        if by_model and quotas.root.guarantee.get(other_models) and not models.sums(table.allocatable)[other_models]:
            yield f"A plain guarantee of {resource} covers nothing, because each model is guaranteed by its name."


def _of_classes(cluster: ClusterView) -> Iterator[str]:
    """Yield a warning if a quota names a GPU model of a DeviceClass, as in ``deviceclass/CLASS.model.VALUE``.

    Berth reads ``CLASS.model.VALUE`` as the name of a DeviceClass. If no such class exists, the quota has no effect.
    """
    names = {name for queue in quotas_of(cluster) for name in (*queue.spec.limit, *queue.guarantee)}
    classes = (name.removesuffix(CLASS_RESOURCE_SUFFIX) for name in names if name.endswith(CLASS_RESOURCE_SUFFIX))
    if absent := [name for name in classes if model_in(f"/{name}") and not cluster.objects.get(DEVICE_CLASS, name)]:
        yield f"Quotas name the DeviceClass {some_names(absent)}, which does not exist. Make a class for each model."


def _of_slices(cluster: ClusterView, resource: str) -> Iterator[str]:
    """Warn if MIG or time-sliced GPUs, which have their own label or resource name, escape a per-model limit."""
    quotas = quotas_of(cluster)
    models = quotas.models
    variants = {}  # maps the quota name of each sliced variant to that of the whole GPU
    for offered in (resource, resource + _SHARED):
        for value in filter(None, models.split(models.offering({offered: 1}))):
            model = min((value.partition(mark)[0] for mark in _VARIANTS), key=len)
            if (offered, value) != (resource, model):
                variants[model_resource(offered, value)] = model_resource(resource, model)
    unlimited = set[str]()
    for queue in quotas:
        limited = {name for level in queue.path for name in level.spec.limit}
        bounding = limited - {resource}  # a limit of the renamed resource bounds all its models
        escaping = (name for name, whole in variants.items() if whole in limited)
        unlimited.update(name for name in escaping if bounding.isdisjoint((name, plain_resource(name))))
    if unlimited:
        yield f"Sliced GPUs escape the limit of their model. Also limit {some_names(unlimited)}."
