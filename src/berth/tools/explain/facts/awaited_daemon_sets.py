"""Names the DaemonSets for which the plugin DaemonSetRoom keeps room, which its public message does not."""

from berth.contrib.daemon_set_room.plugin import DaemonSetRoom
from berth.core.cluster.columns import Rows
from berth.core.scheduling.dry_run_verdicts import Verdicts
from berth.tools.explain.formatting import Viewer, listed, plural
from berth.v1 import Pod


def awaited_daemon_sets(verdicts: Verdicts, plugin_name: str, rows: Rows, viewer: Viewer) -> str:
    """Return a text such as ``the pod of the DaemonSet logging/agent`` for the nodes with the table indexes *rows*.

    Return "" if they were rejected by another plugin. Call this inside ``with dry_runs.asking()``.
    """
    plugin = getattr(verdicts.profile.plugins.get(plugin_name), "plugin", None)
    if not isinstance(plugin, DaemonSetRoom):
        return ""
    daemons = plugin.daemons_in_the_way(Pod(verdicts.pod), frozenset(map(verdicts.table.name, rows.tolist())))
    names = [f"{each.namespace}/{each.name}" for each in daemons if viewer.sees_daemon_sets(each.namespace)]
    if not names:
        return "the pod of a DaemonSet"
    others = " and of others" if len(names) < len(daemons) else ""
    if len(daemons) == 1:
        return f"the pod of the DaemonSet {names[0]}"
    return f"the pods of the {plural(len(names), 'DaemonSet')} {listed(names)}{others}"
