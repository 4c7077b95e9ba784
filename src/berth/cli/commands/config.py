"""`berth config check|show|diff`: configuration files, without a cluster."""

import argparse
import re
import sys
from collections.abc import Iterator, Sequence
from typing import Any, Final

from berth.cli.flags.flag_table import FLAGS
from berth.cli.flags.parsers.config import RUN_FLAGS, config_parser
from berth.cli.flags.scheduler_flags import EarlyExit, parse_flags
from berth.core.config.comparison import ChangedValue, changed_values, needing_restart
from berth.core.config.effective import ConfigLoader
from berth.core.config.encode import encode_config, to_yaml
from berth.core.config.field_errors import ConfigError, show
from berth.core.config.redaction import redacted
from berth.core.framework.profile import GROUP_POINTS, Profile
from berth.tools.configs.checked_config import check_config
from berth.tools.configs.config_loading import load_config
from berth.tools.configs.kube_scheduler_compat import refused_by_kube_scheduler
from berth.tools.explain.formatting import counted

_POINTS_IN_ORDER: Final = (
    *("preEnqueue", "queueSort", "preFilter", "filter", "postFilter", "preScore", "score"),
    *("reserve", "permit", "preBind", "bind", "postBind"),
    *GROUP_POINTS,
)
_TROUBLE: Final = 2  # as diff(1), whose 1 means "they differ"
# As in `berth run`, a boolean flag needs no value. With an optional value, argparse would take the file's name for it.
_BARE_FLAGS: Final = {f"--{name}": f"--{name}={bare}" for name in RUN_FLAGS if (bare := FLAGS[name].kind.bare)}


def config(arguments: Sequence[str]) -> int:
    """Run `berth config`, and return the exit code."""
    options = config_parser().parse_args([_BARE_FLAGS.get(word, word) for word in arguments])
    try:
        return {"check": _check, "show": _show, "diff": _diff}[options.command](options)
    except (ConfigError, EarlyExit) as error:
        print(str(error).rstrip(), file=sys.stderr)
        return _TROUBLE if options.command == "diff" else 1


def _loader(file: str, options: argparse.Namespace) -> ConfigLoader:
    flags = [f"--{name}={value}" for name in RUN_FLAGS for value in getattr(options, FLAGS[name].field)]
    return load_config(parse_flags([f"--config={file}", *flags], f"berth config {options.command}"))


def _check(options: argparse.Namespace) -> int:
    try:
        loader = _loader(options.file, options)
        effective, _, warnings = check_config(loader)
    except ConfigError as error:
        print(error, counted(len(error.faults), "error"), sep="\n")
        return 1
    notes = refused_by_kube_scheduler(loader.file, effective.row) if loader.file else []
    print(*warnings, *notes, f"0 errors, {counted(len(warnings), 'warning')}", sep="\n")
    return 0


def _show(options: argparse.Namespace) -> int:
    scheduler = check_config(_loader(options.file, options)).scheduler
    if not options.points:
        print(to_yaml(scheduler.config), end="")
        return 0
    for name, profile in scheduler.profiles.items():
        print(name)
        for point in _POINTS_IN_ORDER:
            if plugins := [plugin + _weight(profile, point, plugin) for plugin in _plugins_at(profile, point)]:
                print(f"  {point:11} {', '.join(plugins)}")
    return 0


def _diff(options: argparse.Namespace) -> int:
    old, new = (check_config(_loader(file, options)).scheduler for file in (options.old, options.new))
    old_fields = encode_config(old.config)
    new_fields = encode_config(new.config)
    old_values = _profile_values(old_fields.pop("profiles"))
    new_values = _profile_values(new_fields.pop("profiles"))
    lines = [f"- profile {name}" for name in old.profiles if name not in new.profiles]
    for name, profile in new.profiles.items():
        if name not in old.profiles:
            lines.append(f"+ profile {name}")
            continue
        removed = old.profiles[name].plugins.keys() - profile.plugins.keys()
        values = [each for each in changed_values(old_values[name], new_values[name]) if each.path not in removed]
        lines += [f"{name}: {line}" for line in (*_plugin_changes(old.profiles[name], profile), *map(_line, values))]
    restart = needing_restart(old.config, new.config)
    for change in changed_values(old_fields, new_fields):
        lines.append(_line(change) + (" (needs a restart)" if change.path in restart else ""))
    for line in lines:
        print(line)
    return 1 if lines else 0


def _profile_values(profiles: list[dict[str, Any]]) -> dict[str, dict[str, Any]]:
    """Return each profile's ``percentageOfNodesToScore`` and plugin arguments, by scheduler name."""
    return {
        profile["schedulerName"]: {
            "percentageOfNodesToScore": profile.get("percentageOfNodesToScore"),
            **{entry["name"]: entry["args"] for entry in profile["pluginConfig"]},
        }
        for profile in profiles
    }


def _plugin_changes(old: Profile, new: Profile) -> Iterator[str]:
    for plugin in {**old.plugins, **new.plugins}:
        before = _points_of(old, plugin)
        after = _points_of(new, plugin)
        for sign, these, others in (("-", before, after), ("+", after, before)):
            if only := [point for point in these if point not in others]:
                yield f"{sign} {plugin} ({'; '.join(only)})"
    for point in _POINTS_IN_ORDER:
        before = _plugins_at(old, point)
        after = _plugins_at(new, point)
        is_reordered = [each for each in before if each in after] != [each for each in after if each in before]
        if is_reordered and point not in ("score", "placementScore"):  # scores are added up
            yield f"new order at {point}: {', '.join(after)}"


def _points_of(profile: Profile, plugin: str) -> list[str]:
    points = (point for point in _POINTS_IN_ORDER if plugin in _plugins_at(profile, point))
    return [point + _weight(profile, point, plugin) for point in points]


def _plugins_at(profile: Profile, point: str) -> list[str]:
    if point in GROUP_POINTS and not (profile.placement_feasible or profile.placement_generate):  # no groups
        return []
    plugins = getattr(profile, re.sub("(?=[A-Z])", "_", point).lower())
    return [plugins.name] if point == "queueSort" else [plugin.name for plugin in plugins]


def _weight(profile: Profile, point: str, plugin: str) -> str:
    weights = {"score": profile.weights, "placementScore": profile.placement_weights}.get(point)
    return f" {weights[plugin]}" if weights else ""


def _line(change: ChangedValue) -> str:
    path, old, new = change
    return f"{path}: {show(redacted(old, path))} -> {show(redacted(new, path))}"
