"""Finds users' plugins: by ``--plugin``, in ``--plugin-dir``, and by entry points.

None of these sources has precedence. A bundled plugin yields to a user's plugin of the same name, because a release
that adds a bundled plugin must not stop a scheduler whose user has chosen that name before.
"""

import importlib
import linecache
import logging
import signal
import sys
import threading
from collections.abc import Callable, Collection, Iterator
from functools import cache, lru_cache, partial
from importlib.metadata import EntryPoint
from pathlib import Path
from types import ModuleType
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from berth.api.quantity import nano_value
from berth.core.config.field_errors import Fault, invalid, other, refuse
from berth.core.config.options import RunOptions
from berth.core.config.versions import ROWS
from berth.core.extending.guard import fault_message
from berth.core.extending.plugin_class import PluginClass, describe, has_extension_point, is_plugin
from berth.core.framework.user_plugin_messages import Limits
from berth.core.registry import IN_TREE
from berth.tools.configs.config_files import plugin_files
from berth.tools.configs.installed_plugins import installed
from berth.tools.configs.plugin_metrics import PLUGIN_METRICS

_LOG = logging.getLogger(__name__)

SLOW_IMPORT_S: Final = 10.0  # a start has no time limit, so the log must say what it waits for
_TAKEN: Final = frozenset(IN_TREE).union(plugin.name for row in ROWS for plugin in row.multi_point)
_REMEMBERED_VERSIONS: Final = 4  # of a file; so a plugin keeps its state if a rejected change is taken back

_Files = tuple[tuple[Path, bytes], ...]


class _Source(NamedTuple):
    place: str
    module: str
    load: Callable[[], list[PluginClass]]
    is_bundled: bool = False


class _InvalidClassError(Exception):
    """The module was imported, but `describe` rejected a class."""


def find_plugins(options: RunOptions, wanted: Collection[str]) -> dict[str, PluginClass]:
    """Return all plugins that the flags name, and the installed plugins with the *wanted* names.

    Raises:
        ConfigError: an import failed, a class is invalid or passed over, or a name is taken.
    """
    PLUGIN_METRICS.take_over()
    found: dict[str, PluginClass] = {}
    faults: list[Fault] = []
    sources = []
    for source in _sources(options, wanted, faults):
        sources.append(source)
        for each in _load(source, faults):
            first = found.setdefault(each.name, each)
            if each.name in _TAKEN or not (first.cls is each.cls or source.is_bundled):
                where = "" if each.name in _TAKEN else f": {first.source}"
                faults.append(other(source.place, f"a plugin named {each.name} already exists{where}"))
    refuse(faults)
    refuse([fault for source in sources for fault in _passed_over(source, set(wanted) - found.keys() - _TAKEN)])
    limits = options.plugin_timeout.seconds, nano_value(options.plugin_memory) // 10**9
    return {name: replace(each, limits=_limits(name, *limits)) for name, each in found.items()}


@cache
def _limits(_plugin: str, timeout_s: float, memory_bytes: int) -> Limits:
    if not hasattr(signal, "SIGALRM"):  # as on Windows, where no scheduler runs, and the user can end a command
        return Limits()
    from berth.tools.configs.plugin_limits import ProcessLimits  # noqa: PLC0415 - Windows lacks the module `resource`

    return ProcessLimits(timeout_s, memory_bytes)


def _sources(options: RunOptions, wanted: Collection[str], faults: list[Fault]) -> Iterator[_Source]:
    for text in options.plugin:
        module, _, name = text.partition(":")
        if name.isidentifier() and all(map(str.isidentifier, module.split("."))) and not module.endswith(".py"):
            yield _Source(f"--plugin {text}", module, partial(_from_flag, module, name))
        else:
            faults.append(invalid("--plugin", text, "must be module:Class, such as fast_disk:FastDisk"))
    try:
        files = [(path, path.read_bytes()) for path in plugin_files(options.plugin_dir)] if options.plugin_dir else []
    except OSError as error:
        faults.append(other("--plugin-dir", f"cannot read {error.filename}: {error.strerror}"))
        files = []
    helpers = tuple(each for each in files if each[0].name.startswith("_"))
    for path, code in files:
        if not (path.name.startswith("_") or is_test_file(path.name)):
            yield _Source(str(path), _module_name(path), partial(_file_loader(path), code, helpers))
    for name, points in installed().items() if wanted else ():
        for point in points if name in wanted else ():
            place = f"{point.dist.name} {point.dist.version}" if point.dist else point.value
            yield _Source(place, point.module, partial(_from_entry_point, point, place), is_bundled=not point.dist)


def is_test_file(name: str) -> bool:
    """Return whether a file in ``--plugin-dir`` holds tests, and so is not loaded."""
    return name.startswith("test_") or name == "conftest.py"


def _passed_over(source: _Source, missing: Collection[str]) -> Iterator[Fault]:
    """Explain why a class in a loaded module was not taken, although the configuration enables its name."""
    module = sys.modules.get(source.module)
    for cls in vars(module).values() if module else ():
        if not isinstance(cls, type) or (cls.__name__ not in missing and str(vars(cls).get("name")) not in missing):
            continue
        if not is_plugin(cls):
            reason = "is no subclass of berth.v1.Plugin"
        elif (name := vars(cls).get("name")) and name not in missing:
            reason = f'has name = "{name}": enable it by that name'
        elif _is_only_a_base(cls):
            reason = "counts only as a base class: want an extension point, and a name without a leading underscore"
        else:
            reason = f"is not loaded: give --plugin {cls.__module__}:{cls.__name__}, or define it in --plugin-dir"
        yield other(source.place, f"the class {cls.__name__} {reason}")


def _load(source: _Source, faults: list[Fault]) -> list[PluginClass]:
    reminder = threading.Timer(SLOW_IMPORT_S, _LOG.warning, ("%s: its import has not ended yet", source.place))
    reminder.daemon = True
    reminder.start()
    try:
        return source.load()
    except _InvalidClassError as error:
        faults.append(other(source.place, str(error)))
    except SyntaxError as error:
        faults.append(other(f"{error.filename or source.place}:{error.lineno or 1}", f"SyntaxError: {error.msg}"))
    except (Exception, SystemExit) as error:  # noqa: BLE001 - a module may raise anything
        faults.append(other(source.place, fault_message(error, source.module)))
    finally:
        reminder.cancel()
    return []


def _described(classes: list[Any], source: str, name: str = "") -> list[PluginClass]:
    try:
        return [describe(cls, source, name) for cls in classes]
    except ValueError as error:
        raise _InvalidClassError(error) from error


def _from_flag(module: str, name: str) -> list[PluginClass]:
    _make_importable(Path.cwd())
    return _described([getattr(importlib.import_module(module), name)], f"{module}:{name}")


def _from_entry_point(point: EntryPoint, place: str) -> list[PluginClass]:
    return _described([point.load()], place, point.name)


def _make_importable(folder: Path) -> None:
    """Append the folder to `sys.path`. It comes last, so that it cannot hide modules of Berth or Python."""
    if str(folder) not in sys.path:
        sys.path.append(str(folder))
    importlib.invalidate_caches()


def _module_name(path: Path) -> str:
    return f"berth_plugin_{path.stem}"


@cache
def _file_loader(path: Path) -> Callable[[bytes, _Files], list[PluginClass]]:
    return lru_cache(_REMEMBERED_VERSIONS)(partial(_from_file, path))


def _from_file(path: Path, code: bytes, helpers: _Files) -> list[PluginClass]:
    """Run *code* as a new module. Plugins in use keep their old module."""
    _renew_helpers(helpers)
    linecache.checkcache(str(path))
    module = sys.modules[_module_name(path)] = ModuleType(_module_name(path))
    module.__file__ = str(path)
    exec(compile(code, path, "exec"), vars(module))  # noqa: S102 - the operator has pointed to this folder
    classes = [each for each in vars(module).values() if is_plugin(each) and each.__module__ == module.__name__]
    return _described([cls for cls in classes if not _is_only_a_base(cls)], str(path))


def _is_only_a_base(cls: type) -> bool:
    return cls.__name__.startswith("_") or (bool(cls.__subclasses__()) and not has_extension_point(cls))


@lru_cache(1)
def _renew_helpers(helpers: _Files) -> None:
    """Let the next import read the helper modules again."""
    for path, _ in helpers:
        sys.dont_write_bytecode = True  # cached bytecode misses a change of the same size within one second
        _make_importable(path.parent.absolute())
        if getattr(sys.modules.get(path.stem), "__file__", None) == str(path.absolute()):
            del sys.modules[path.stem]
