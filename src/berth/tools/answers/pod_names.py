"""Parses the name of a pod or of its owner: ``indexer``, ``pod/indexer`` or ``deploy/web``."""

from typing import Final, NamedTuple

from berth.api.json_objects import without
from berth.simulated.worlds.snapshot import InputError
from berth.tools.explain.workloads.owner_state import WORKLOADS
from berth.tools.remedies.set_flag import SHORT_NAMES, kind_of

MANIFEST_KINDS: Final = {**without(SHORT_NAMES, "Node", "CronJob"), "PodGroup": "pg"}
# This Workload is Kueue's; one in a manifest is of scheduling.k8s.io.
NAMED_KINDS: Final = {**MANIFEST_KINDS, "CronJob": "cj", "Workload": "wl"}


class Named(NamedTuple):
    """A pod, or an object that has pods."""

    kind: str
    namespace: str
    name: str


def is_kind(word: str) -> bool:
    return word.isalpha() and kind_of(word, NAMED_KINDS) is not None


def parse_name(text: str, namespace: str) -> Named:
    """Parse ``NAME`` or ``KIND/NAME``. A custom kind stays in lower case until it is `resolved`."""
    word, slash, name = text.rpartition("/")
    kind = kind_of(word, NAMED_KINDS) if slash else "Pod"
    if not name or (slash and not word) or "/" in word:
        raise InputError(f"want NAME or KIND/NAME, got {text!r}; -n gives the namespace")
    is_namesake = kind in (*WORKLOADS, "CronJob") and "." in word.replace(".v1.", ".").partition(".")[2]
    return Named(kind if kind and not is_namesake else word.lower(), namespace, name)
