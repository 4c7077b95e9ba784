"""Replays a file of watch events through the comparison of `berth shadow`.

`hack/suites/shadow/event_file.py` writes such files, and describes their format.
"""

import gzip
import json
from pathlib import Path

import msgspec

from berth.cli.flags.copy_options import rules_of
from berth.cli.flags.parsers.shadow import shadow_parser
from berth.core.config.effective import EffectiveConfig
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.copies.copy_configs import config_for
from berth.tools.shadow.results import ShadowReport
from berth.tools.shadow.shadow import Shadow

DELAY_S = 60.0  # the command's default


class _Event(msgspec.Struct, rename="camel"):
    at_s: float
    kind: str
    type: str
    object: msgspec.Raw


def config(file: Path | str = "default", version: str = "v1.37.3") -> EffectiveConfig:
    return config_for(rules_of(shadow_parser().parse_args([])), Snapshot(version=version), str(file))


def replay(events_file: Path, *config_files: Path | str) -> ShadowReport:
    """Return the report of the command with these values of ``--config``."""
    header, *lines = gzip.decompress(events_file.read_bytes()).splitlines()
    configs = [config(each, json.loads(header)["version"]) for each in config_files or ["default"]]
    shadow = Shadow(*configs, delay_s=DELAY_S)
    kinds = {kind.name: kind for kind in shadow.kinds}
    events = [msgspec.json.decode(line, type=_Event) for line in lines]
    first_watched = next(each for each in events if each.type != "LISTED")
    for event in events:
        if event is first_watched:
            shadow.start(event.at_s)
        while shadow.compare_next(event.at_s):
            pass
        if kind := kinds.get(event.kind):
            obj = msgspec.json.decode(event.object, type=kind.type)
            shadow.take(kind, obj, event.at_s, is_deleted=event.type == "DELETED")
    return finished(shadow, events[-1].at_s)


def finished(shadow: Shadow, now_s: float) -> ShadowReport:
    shadow.stop(now_s)
    while shadow.compare_next(now_s):
        pass
    return shadow.report()
