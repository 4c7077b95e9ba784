"""Checks for a component that waits for itself, because it does not tolerate the start-up taint that it removes."""

from collections.abc import Iterator, Sequence
from functools import partial, reduce

import msgspec

from berth.api.json_objects import JsonObject
from berth.api.node import Taint
from berth.tools.explain.messages.startup_components import clause_and_advice, own_taints
from berth.tools.remedies.changes import pod_candidate
from berth.tools.remedies.edits import with_toleration
from berth.tools.remedies.mistakes.check_types import Case, Mistake


def waits_for_itself(case: Case) -> Iterator[Mistake]:
    """Detect a pod that taints keep off all the nodes that it selects, if its own component removes one of these."""
    table = case.world.cluster.table
    if not (taints := own_taints(case.pod, map(table.node, table.live_rows().tolist()))):
        return
    clause, advice = clause_and_advice(taints)
    data = {"taint": msgspec.to_builtins(taints[0])}
    candidate = pod_candidate("toleration", str(taints[0]), advice, partial(_tolerating, taints), data)
    yield Mistake(clause, advice, (candidate,), is_prior=True)


def _tolerating(taints: Sequence[Taint], obj: JsonObject) -> JsonObject:
    return reduce(with_toleration, taints, obj)
