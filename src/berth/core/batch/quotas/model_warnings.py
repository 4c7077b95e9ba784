"""Words the ways in which quotas by GPU model do not match the nodes."""

from collections.abc import Iterator

from berth.api.quotas import model_in, of_other_models, plain_resource
from berth.core.batch.quotas.models import UNLABELLED
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.cluster.cache import Cluster
from berth.core.queueing.rooms.room_texts import some_names


def model_warnings(cluster: Cluster) -> Iterator[str]:
    quotas = quotas_of(cluster)
    models = quotas.models
    table = cluster.table
    if not models.label:
        names = (name for queue in quotas for name in (*queue.spec.limit, *queue.guarantee) if model_in(name))
        if idle := [name for name in names if name not in table.resources()]:
            yield f"The quotas for {some_names(idle)} count only with a modelLabel, and this configuration has none."
    for resource in sorted(models.resources):
        by_model = models.split(models.offering({resource: 1}))
        unlabelled = by_model.pop(UNLABELLED, None)
        named = {model_in(name) for name in models.named if plain_resource(name) == resource}
        if absent := named - by_model.keys():
            present = f" The nodes have {some_names(by_model)}." if by_model else ""
            yield f"Quotas name {some_names(absent)}, but no node with {resource} has that {models.label}.{present}"
        if unlabelled is not None and not cluster.device_classes.class_for(resource):
            nodes = some_names(map(table.name, unlabelled.tolist()))
            yield f"The label {models.label} is missing on {nodes}. Queues with a limit per model keep off."
        rest = of_other_models(resource)
        if by_model and quotas.root.guarantee.get(rest) and not models.sums(table.allocatable)[rest]:
            yield f"A plain guarantee of {resource} covers nothing, because each model is guaranteed by its name."
