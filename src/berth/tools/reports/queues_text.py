"""Formats tenant queues, with their quotas and usage, as a table."""

import math
from collections.abc import Iterator, Sequence
from typing import Final

from berth.api.requests import quantity_text
from berth.tools.explain.batch.queues import QueueResource, Queues, TeamQueue
from berth.tools.explain.formatting import resource_text, unit_text
from berth.tools.reports.terminal import safe, table

_AMOUNTS: Final = ("resource", "guaranteed", "used", "borrowed", "limit")
_SHARES: Final = ("borrowed share", "historical usage")
_HEAD: Final = ("queue", *_AMOUNTS, *_SHARES, "running pods", "waiting pods", "next in line")
_NUMBERS: Final = range(2, 10)
_WITHOUT_TURN: Final = {"": "-", "limit": "none: job would exceed the limit"}  # by `TeamQueue.blocked_by`


def queues_text(found: Queues, *, wide: bool = False, width: float = math.inf) -> str:
    """Format the hierarchy of tenant queues as a table, followed by a legend, invalid queue objects and notes.

    *wide* adds each queue's API object, and its weight even if all weights are 1. A table wider than *width* characters
    is split in two: the resource amounts, and the other columns.
    """
    facts = [
        *(("Bad object", f"{each.object}: {each.text}") for each in found.faults),
        *(("Note", f"{queue.name} {note}.") for queue in found.queues for note in queue.notes),
        *(("Note", _namespaces_text(queue)) for queue in found.queues if queue.namespaces),
        *(("Note", note) for note in found.notes),
        ("Source", found.source),
    ]
    lines = queue_table(found.queues, wide=wide) if found.queues else ["There are no queues."]
    if found.queues and max(map(len, lines)) > width:
        rows = _all_rows(found.queues, wide=wide)
        end = 1 + len(_AMOUNTS)
        head, *body = [(row[0], *row[end:]) for row in rows if row[0]]
        upper = [title.rpartition(" ")[0] for title in head]  # headings on two lines let the table fit 80 columns
        lower = [title.rpartition(" ")[2] for title in head]
        rest = table([upper, lower, *body], range(1, 5))
        lines = [*table([row[:end] for row in rows], _NUMBERS), "", *rest]
    if found.queues:
        lines += ["", *_legend(with_weight=wide or _has_weights(found.queues))]
    return "\n".join((*lines, "", *(safe(f"{label:12}{text}") for label, text in facts if text))).rstrip()


def queue_table(queues: Sequence[TeamQueue], *, wide: bool = False) -> list[str]:
    """Format a row for each queue and resource. A queue is indented below its parent."""
    return table(_all_rows(queues, wide=wide), _NUMBERS)


def _legend(*, with_weight: bool) -> list[str]:
    """Explain the columns, in lines that fit 80 characters."""
    rows = (
        ("borrowed", "how much of the resource the queue uses above its guarantee"),
        ("borrowed share", "that amount in percent of the cluster" + ", divided by the weight" * with_weight),
        ("historical usage", "the recent average of that share; lower usage is served first"),
        ("next in line", "the queue's turn for free resources, and what it starts next"),
    )
    return table(rows)


def _has_weights(queues: Sequence[TeamQueue]) -> bool:
    return any(each.weight != 1 for each in queues)


def _all_rows(queues: Sequence[TeamQueue], *, wide: bool) -> list[tuple[str, ...]]:
    head = (*_HEAD, "weight", "object") if wide else (*_HEAD, *["weight"] * _has_weights(queues))
    return [head, *(row[: len(head)] for queue in queues for row in _rows(queue))]


def _rows(queue: TeamQueue) -> Iterator[tuple[str, ...]]:
    first, *others = list(map(_amounts, queue.resources)) or [("-",) * 5]
    pods = str(queue.running), str(queue.waiting)
    without_turn = _WITHOUT_TURN.get(queue.blocked_by, "none: berth jobs shows why")
    position = f"{_ordinal(queue.turn)}: {_next_job(queue)}" if queue.turn else without_turn
    shares = f"{queue.share:.1%}", "-" if queue.past is None else f"{queue.past:.1%}"
    yield "  " * queue.depth + queue.name, *first, *shares, *pods, position, str(queue.weight), queue.object
    yield from (("", *each) for each in others)


def _next_job(queue: TeamQueue) -> str:
    is_group = ":" in queue.next
    unit = unit_text(queue.next) if is_group else f"pod {queue.next}"
    return queue.next_job.removesuffix(f" in {queue.name}") or unit


def _ordinal(number: int) -> str:
    is_teen = number % 100 in range(10, 20)
    return f"{number}{'th' if is_teen else {1: 'st', 2: 'nd', 3: 'rd'}.get(number % 10, 'th')}"


def _namespaces_text(queue: TeamQueue) -> str:
    shares = ", ".join(f"{each.namespace} {each.past:.1%}" for each in queue.namespaces)
    return f"Historical usage in {queue.name}: {shares}"


def _amounts(each: QueueResource) -> tuple[str, ...]:
    amounts = each.guaranteed, each.used, each.borrowed, each.limit
    return resource_text(each.resource), *(
        "-" if amount is None else quantity_text(each.resource, amount) for amount in amounts
    )
