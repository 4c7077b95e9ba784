"""The tables of configuration, chart, versions and metrics."""

import ast
import inspect
import re
from collections.abc import Iterator, Mapping
from functools import cache
from itertools import pairwise
from types import UnionType
from typing import Annotated, Any, Union, get_args, get_origin, get_type_hints

import msgspec
import yaml
from hack.pages.parts.markdown import CHART, DOCS, SOURCE, table
from msgspec.structs import fields

from berth.api.durations import Duration
from berth.core.config import plugin_args, types
from berth.core.config.bounds import BOUNDS
from berth.core.config.encode import encode_config
from berth.core.config.gates import LACKING_GATES, resolve_gates
from berth.core.config.load import default_config
from berth.core.config.versions import DEFAULT, ROWS, VersionRow
from berth.process.metrics.auth_metrics import AuthMetrics
from berth.process.metrics.client_metrics import ClientMetrics
from berth.process.metrics.config_metrics import ConfigMetrics
from berth.process.metrics.gpu_metrics import GpuMetrics
from berth.process.metrics.instruments import Family, MetricRegistry
from berth.process.metrics.process_metrics import register_build, register_registrations, register_tasks
from berth.process.metrics.recording_metrics import RecordingMetrics
from berth.process.metrics.scheduler_metrics import SchedulerMetrics

NAMES: dict[Any, str] = {bool: "boolean", int: "integer", float: "number", str: "string", Duration: "duration"}
OWN_PLUGINS = ("CapacityScheduling", "Coscheduling", "NetworkTopology")

Struct = type[msgspec.Struct]


# -- the configuration file --------------------------------------------------------------------------------------------


def configuration() -> str:
    """The top of the file, and the object in it that kube-scheduler treats otherwise."""
    in_use = _in_use()
    defaults: dict[Struct, list[dict[str, Any]]] = {
        types.KubeSchedulerConfiguration: in_use,
        types.ClientConnection: [each["clientConnection"] for each in in_use],
    }
    return "\n\n".join(_section(kind, each) for kind, each in defaults.items())


def arguments() -> str:
    """The arguments of the plugins that kube-scheduler lacks."""
    return "\n\n".join(_section(plugin_args.ARGS_BY_PLUGIN[name], [{}] * len(ROWS)) for name in OWN_PLUGINS)


def _in_use() -> list[dict[str, Any]]:
    """The configuration that each served version uses by default."""
    return [encode_config(default_config(row, resolve_gates(row, {})[0])) for row in ROWS]


def _section(kind: Struct, defaults: list[dict[str, Any]]) -> str:
    """A heading and a table with a row per field. *defaults* has the object as each served version fills it in."""
    hints = get_type_hints(kind, include_extras=True)
    said = _said(kind)
    limits = {bounds.attribute: (bounds.least, bounds.most) for bounds in BOUNDS.get(kind, ())}
    rows = []
    for field in fields(kind):
        default = _default([each.get(field.encode_name, field.default) for each in defaults])
        meaning = f"{said[field.name]} {_limits(*limits.get(field.name, (None, None)))}".strip()
        rows.append((f"`{field.encode_name}`", f"{meaning}<br>{_kind(hints[field.name], default)}"))
    return f"### {kind.__name__}\n\n{table(('field', 'meaning'), *rows)}"


@cache
def _said(kind: Struct) -> Mapping[str, str]:
    """The text below each field in the source."""
    [body] = [node.body for node in ast.parse(inspect.getsource(kind)).body if isinstance(node, ast.ClassDef)]
    return {
        field.target.id: " ".join(ast.literal_eval(text.value).split())
        for field, text in pairwise(body)
        if isinstance(field, ast.AnnAssign) and isinstance(field.target, ast.Name) and isinstance(text, ast.Expr)
    }


def _kind(hint: Any, default: str) -> str:
    """The default of a field, which shows its type too. Without one, the type."""
    words = _type(hint)
    return f"Default {default}" if default else words[0].upper() + words[1:]


def _type(hint: Any) -> str:
    """A type in words."""
    origin = get_origin(hint)
    inner = get_args(hint)
    if origin in (Annotated, Union, UnionType):
        return _type(inner[0])
    if origin in (tuple, dict):
        return f"list of {_type(inner[0])}" if origin is tuple else f"{_type(inner[1])} by name"
    return NAMES.get(hint) or hint.__name__


def _default(values: list[Any]) -> str:
    """The default, or that of each version if they differ. Nothing for objects."""
    texts = ["" if isinstance(value, dict) else _value(value) for value in values]
    return _changes(texts) if any(texts) else ""


def _changes(texts: list[str]) -> str:
    """A value of each served version in short: that of the oldest, then each change with its version."""
    later = zip(ROWS[1:], pairwise(texts), strict=True)
    changes = [f"{text or 'none'} from {row.minor}" for row, (before, text) in later if text != before]
    return ", ".join([*filter(None, texts[:1]), *changes])


def _value(value: Any) -> str:
    if value in (None, msgspec.NODEFAULT, "", [], ()) or (isinstance(value, list) and "schedulerName" in value[0]):
        return ""
    value = str(value) if isinstance(value, Duration) else value
    text = yaml.safe_dump(value, default_flow_style=True, width=1000, sort_keys=False)
    return f"`{text.removesuffix('...' + chr(10)).strip()}`"


def _limits(least: int | None, most: int | None) -> str:
    if most is not None:
        return f"From {least} to {most}."
    return "" if least is None else f"At least {least}."


# -- the chart ---------------------------------------------------------------------------------------------------------


def rights() -> str:
    """The rights that the chart gives Berth with its default values, by their purpose."""
    granted: dict[str, dict[str, list[str]]] = {}
    purpose = ""
    resources = ""
    texts = [(CHART / "templates" / name).read_text("utf-8") for name in ("rbac.yaml", "placeholders.yaml")]
    for line in "".join(texts).splitlines():
        key, _, value = line.strip(" -").partition(" ")
        if key == "#":
            purpose = value
        elif key == "resources:":
            resources = value.strip("[]")
        elif key == "resourceNames:":
            resources += " (only its own)"
        elif key == "verbs:":
            granted.setdefault(purpose, {}).setdefault(value.strip("[]"), []).append(resources)
    rows = [
        (purpose, "<br>".join(f"**{verbs}** {', '.join(on)}" for verbs, on in by_verbs.items()))
        for purpose, by_verbs in granted.items()
        if not purpose.startswith("Only with")
    ]
    return table(("purpose", "permissions"), *rows)


# -- versions ----------------------------------------------------------------------------------------------------------


def versions() -> str:
    """The served versions of Kubernetes, their newest known releases, and those that the tests run against."""
    rows = ((row.minor, row.reference.removeprefix("v"), _tested_with(row.minor)) for row in ROWS)
    return table(("Kubernetes", "newest release that Berth knows", "tested with"), *rows)


def _tested_with(minor: str) -> str:
    """The release of the control plane that the tests build."""
    pins = (DOCS.parent / "e2e" / "controlplane" / f"go-{minor}.mod").read_text("utf-8")
    return str(re.findall(r"k8s\.io/kubernetes v(\S+)", pins)[0])


def gates() -> str:
    """The feature gates that Berth's code asks for."""
    asked = set(re.findall(r'"([A-Z]\w+)"', "".join(_sources())))
    names = sorted({name for row in ROWS for name in row.gates if name in asked} - set(LACKING_GATES))
    return ", ".join(f"`{name}`" for name in names)


def _sources() -> Iterator[str]:
    for path in SOURCE.rglob("*.py"):
        folders = set(path.relative_to(SOURCE).parts)
        if not {"sandbox", "apiserver", "shadow"} & folders and path.name not in ("gate_table.py", "gates.py"):
            yield path.read_text("utf-8")


# -- metrics -----------------------------------------------------------------------------------------------------------


def metrics() -> str:
    """The families at ``/metrics``: a table of Berth's own, and the names of the others."""
    known: dict[str, dict[str, Family[Any]]] = {}
    for row in (*ROWS, DEFAULT):  # the last one gives labels and stability
        for title, registry in _registries(row).items():
            known.setdefault(title, {}).update(registry.families)
    own = []
    others: dict[str, list[str]] = {}
    for title, families in known.items():
        for name, family in sorted(families.items()):
            series, meaning = _series(name, family)
            if name.startswith("berth_"):
                own.append((series, meaning))
            else:
                others.setdefault(title, []).append(series)
    return "\n\n".join(
        (
            f"### Berth metrics\n\n{table(('series', 'meaning'), *own)}",
            "### kube-scheduler metrics",
            "\n".join(f"- **{title}:** {', '.join(names)}" for title, names in others.items()),
        )
    )


def _series(name: str, family: Family[Any]) -> tuple[str, str]:
    """The name of a family with its labels, and its text with its type."""
    text = family.about.help.split("] ", 1)[1]
    kind = family[("",) * len(family.about.labels)].kind.capitalize()
    labels = "{" + ",".join(family.about.labels) + "}" if family.about.labels else ""
    return f"`{name}{labels}`", f"{text}<br>{kind}"


def _registries(row: VersionRow) -> dict[str, MetricRegistry]:
    gates = resolve_gates(row, {"GenericWorkload": True, "TopologyAwareWorkloadScheduling": True})[0]
    scheduling, client, config, access, process = (MetricRegistry() for _ in range(5))
    SchedulerMetrics(row, gates, scheduling)
    GpuMetrics(scheduling, lambda: None)
    ClientMetrics(client)
    ConfigMetrics(config, "")
    RecordingMetrics(process)
    AuthMetrics(access)
    register_build(process, row, gates)
    register_tasks(process)
    register_registrations(process)
    return {
        "Scheduling": scheduling,
        "API server and leader election": client,
        "Configuration": config,
        "HTTPS port": access,
        "Process": process,
    }


# -- alerts ------------------------------------------------------------------------------------------------------------


PARTS = (configuration, arguments, rights, versions, gates, metrics)
