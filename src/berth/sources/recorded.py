"""Dumps and recordings as sources."""

from typing import Final

from msgspec.structs import replace

from berth.records.lines import Header
from berth.records.moments import Moment, time_text
from berth.worlds.snapshot import Snapshot

_NO_LOCAL_DATA: Final = "Dumps and recordings do not show which pods have emptyDir or hostPath volumes."


def snapshot_of(moment: Moment, place: str) -> Snapshot:
    origin = f"{place} at {time_text(moment.now_s)}"
    facts = scheduler_facts(moment.header, origin)
    return replace(facts, objects=moment.manifests, now_s=moment.now_s, notes=(_NO_LOCAL_DATA,))


def scheduler_facts(header: Header, origin: str) -> Snapshot:
    """A snapshot without objects."""
    return Snapshot((), header.t, header.minor, header.config, header.gates, header.seed, origin)
