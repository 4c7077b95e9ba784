"""Lists the plugins that come with Berth or with an installed package, without importing any."""

from collections import defaultdict
from importlib.metadata import EntryPoint, entry_points
from typing import Final

from berth.contrib import PLUGINS

ENTRY_POINT_GROUP: Final = "berth.plugins"


def installed() -> dict[str, list[EntryPoint]]:
    """The entry points by name, with Berth's bundled plugins last. These have no `dist`."""
    by_name = defaultdict(list)
    bundled = (EntryPoint(name, f"{module}:{name}", ENTRY_POINT_GROUP) for name, module in PLUGINS.items())
    for each in (*entry_points(group=ENTRY_POINT_GROUP), *bundled):
        by_name[each.name].append(each)
    return dict(by_name)
