"""`berth plugin new|list`: writes the files of a new plugin, or lists the available plugins."""

import argparse
import keyword
import re
import shlex
import shutil
import sys
from collections.abc import Iterator, Sequence
from importlib.resources import files
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from berth import v1
from berth.cli.flags.flag_table import FLAGS
from berth.cli.flags.parsers.plugin import RUN_FLAGS, plugin_parser
from berth.cli.flags.scheduler_flags import EarlyExit, parse_flags
from berth.cli.terminal.command_name import typed
from berth.core.config.field_errors import ConfigError
from berth.core.extending.plugin_class import PluginClass
from berth.core.registry import IN_TREE
from berth.tools.configs.config_loading import load_config
from berth.tools.configs.installed_plugins import installed
from berth.tools.configs.plugin_sources import find_plugins, is_test_file

_TEMPLATES: Final = {
    "fast_disk.py": "the plugin: a filter and a score",
    "test_fast_disk.py": "its tests",
    "scheduler.yaml": "enables it in the sandbox",
    "values.yaml": "enables it in the Helm chart",
    "pytest.ini": "keeps pytest from using the settings of a folder above",
}
# If the folder has one of these, pytest may have its settings there, and a new pytest.ini would hide them.
_PYTEST_SETTINGS: Final = (
    *("pytest.ini", ".pytest.ini", "pytest.toml", ".pytest.toml"),
    *("pyproject.toml", "tox.ini", "setup.cfg"),
)


def plugin(arguments: Sequence[str]) -> int:
    """Run `berth plugin`, and return the exit code."""
    options = plugin_parser(lambda name: name in (*IN_TREE, *installed(), *v1.__all__)).parse_args(arguments)
    try:
        return _new(options.name) if options.command == "new" else _list(options)
    except (ConfigError, OSError) as error:
        print(f"Error: {error}", file=sys.stderr)
    except EarlyExit as early:
        sys.stderr.write(early.stderr)
    return 1


def _module_name(name: str) -> str:
    """Return the module's name for a plugin's class, such as ``gpu_packing`` for ``GPUPacking``.

    A name that would hide another module, or look like a test, gets a prefix.
    """
    module = re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", "_", name).lower()
    is_taken = not Path(f"{module}.py").exists() and (spec := find_spec(module)) is not None and spec.origin
    return f"plugin_{module}" if is_taken or keyword.iskeyword(module) or is_test_file(f"{module}.py") else module


def _new(name: str) -> int:
    module = _module_name(name)
    paths = {template: Path(template.replace("fast_disk", module)) for template in _TEMPLATES}
    if any(Path(each).exists() for each in _PYTEST_SETTINGS):
        del paths["pytest.ini"]
    if existing := [str(path) for path in paths.values() if path.exists()]:
        raise FileExistsError(f"this folder already has {', '.join(existing)}; nothing was written")
    for template, path in paths.items():
        text = (files("berth.cli.commands") / "plugin_templates" / f"{template}.txt").read_text("utf-8")
        path.write_text(text.replace("FastDisk", name).replace("fast_disk", module), "utf-8")
    _print_table([(str(path), _TEMPLATES[template]) for template, path in paths.items()])
    run = typed("run", "--config", "scheduler.yaml", "--plugin-dir", ".", "--secure-port", "0")
    print("\nTest it:", *map(shlex.join, _test_commands()), sep="\n  ")
    print("Run it, in two terminals:", typed("sandbox"), run, sep="\n  ")
    return 0


def _test_commands() -> Iterator[list[str]]:
    """Yield the commands that test a new plugin with Berth's own Python, and install pytest there if needed."""
    python = sys.executable
    if find_spec("pytest") is None:
        if find_spec("pip") is not None:
            yield [python, "-m", "pip", "install", "pytest"]
        elif shutil.which("uv") is not None:
            yield ["uv", "pip", "install", "--python", python, "pytest"]
        else:
            yield [python, "-m", "ensurepip"]
            yield [python, "-m", "pip", "install", "pytest"]
    yield [python, "-m", "pytest"]


def _list(options: argparse.Namespace) -> int:
    flags = [f"--{name}={value}" for name in RUN_FLAGS for value in getattr(options, FLAGS[name].field)]
    effective = load_config(parse_flags(flags, "berth plugin list")).provisional()
    found: dict[str, PluginClass] = dict(effective.user_plugins)
    errors = []
    for name in sorted(installed().keys() - found.keys()):
        try:
            found |= find_plugins(parse_flags([]), [name])
        except ConfigError as error:  # one broken package must not hide the other plugins
            errors.append(f"Error: {name}: {error}\n")
    rows = [("NAME", "SOURCE", "POINTS", "PROFILES")]
    for name, each in found.items():
        profiles = [profile.scheduler_name for profile in effective.config.profiles if name in profile.enabled_names()]
        rows.append((name, each.source, ",".join(each.points), ",".join(profiles) or "<none>"))
    _print_table(rows)
    sys.stderr.writelines([*(f"Warning: {text}\n" for text in effective.warnings), *errors])
    return 1 if errors else 0


def _print_table(rows: Sequence[Sequence[str]]) -> None:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        print("   ".join(map(str.ljust, row, widths, strict=False)).rstrip())
