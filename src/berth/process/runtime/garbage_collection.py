"""Keeps the pauses of Python's garbage collector short. A collection takes about half a microsecond per object.

It skips frozen objects. They are still freed with their last reference, unless they are in a reference cycle.
"""

import gc
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

COLLECT_AFTER: Final = (100_000, 50, 100)  # the collector's thresholds
_FREEZE_AFTER: Final = 20_000  # new objects; collecting them takes about 10 ms
_MOST_TO_COLLECT: Final = 40_000  # objects; collecting them stops scheduling for about 20 ms


def collect_rarely() -> None:
    """Raise the collector's thresholds. With Python's own, it would visit each object of the first lists many times."""
    gc.collect()  # cheap before the lists, and what is garbage by now must not be frozen with them
    gc.set_threshold(*COLLECT_AFTER)


def freeze_first_lists() -> None:
    gc.collect(0)  # the older generations have survived a collection, and hold next to no garbage
    gc.freeze()


@contextmanager
def paused_collector() -> Iterator[Callable[[], None]]:
    """Pause the collector while a command loads what it keeps to its end. Yield a function that ends the pause early.

    That function freezes all objects, or the next collection would visit them after all.
    """

    def resume() -> None:
        gc.freeze()
        gc.enable()

    gc.disable()
    try:
        yield resume
    finally:
        gc.enable()


def collect_all() -> None:
    """Free a scheduler that has ended, although its objects are frozen."""
    gc.unfreeze()
    gc.collect()


def freeze_if_grown() -> None:
    """Hide new objects from the garbage collector if there are many.

    Call it often while new plugins build their indexes, which may have millions of objects and no cycles.
    """
    if gc.get_count()[0] > _FREEZE_AFTER:
        gc.collect(0)
        gc.freeze()


def collect_if_cheap() -> None:
    """Run the garbage collector, unless that would take long.

    It frees the classes of replaced plugins, which are always in reference cycles.
    """
    has_grown_much = any(gc.get_count()[1:])  # then even counting the objects may take long
    if has_grown_much or (count := len(gc.get_objects())) > _MOST_TO_COLLECT:
        return
    if count - gc.collect() > _FREEZE_AFTER:  # so that the next collection is cheap too
        gc.freeze()
