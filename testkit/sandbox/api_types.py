"""Reads the published Go types of the Kubernetes API and prints them as the sandbox's table of fields.

Run it to update the table for a new Kubernetes version:

    python -m testkit.sandbox.api_types > src/berth/simulated/apiserver/kinds/fields.txt

It needs the modules in `PACKAGES` of each served version in the Go module cache. It extracts only names, numbers, types
and merge keys. `berth.simulated.apiserver.kinds.fields` describes the format.
"""

import os
import re
import sys
from dataclasses import dataclass
from pathlib import Path

from berth.core.config.versions import ROWS, VersionRow

GROUPS = (
    "core",
    "apps",
    "batch",
    "policy",
    "scheduling",
    "storage",
    "coordination",
    "events",
    "resource",
    "rbac",
    "authentication",
    "authorization",
    "node",
)
# Module, and folder in it. A version need not have all.
PACKAGES = (
    ("k8s.io/apimachinery", "pkg/apis/meta/v1"),
    *(("k8s.io/api", f"{group}/v1") for group in GROUPS),
    *(("k8s.io/api", f"scheduling/{version}") for version in ("v1alpha2", "v1alpha3", "v1beta1")),
    ("k8s.io/apiextensions-apiserver", "pkg/apis/apiextensions/v1"),
)
# Types with a form of their own, by import path and name.
SPECIAL = {
    "Quantity": "q",
    "Time": "t",
    "MicroTime": "u",
    "Duration": "n",
    "IntOrString": "x",
    "RawExtension": "r",
    "FieldsV1": "r",
    "JSON": "r",
    "JSONSchemaProps": "r",
    "UID": "s",
}
BASIC = {"string": "s", "bool": "b", "int32": "i", "int64": "l", "uint32": "i", "float64": "d", "byte": "c"}
OPTIONS = ("DeleteOptions", "CreateOptions", "UpdateOptions", "PatchOptions")

_TYPE = re.compile(r"^type (\w+) (?:= )?(.+)$")
_FIELD = re.compile(r"^\s+(?:(\w+)\s+)?(\S+)\s+`(.+)`")
_IMPORT = re.compile(r'^\s+(?:(\w+) )?"([^"]+)"$')


@dataclass(frozen=True)
class Source:
    """One Go package: its structs as (field lines), its other types as text, its imports."""

    name: str
    structs: dict[str, list[str]]
    others: dict[str, str]
    imports: dict[str, str]


def module_cache() -> Path:
    """The folder of the Go module cache."""
    return Path(os.environ.get("GOMODCACHE") or Path(os.environ.get("GOPATH") or Path.home() / "go", "pkg", "mod"))


def folder_of(cache: Path, module: str, row: VersionRow) -> Path:
    return cache / f"{module}@v0{row.reference.removeprefix('v1')}"


def missing(cache: Path) -> list[str]:
    """The modules that the cache lacks."""
    folders = {folder_of(cache, module, row) for row in ROWS for module, _ in PACKAGES}
    return sorted(folder.name for folder in folders if not folder.is_dir())


def rows(cache: Path) -> list[str]:
    """The lines of the table: one for each message, and one more for each version that changes it."""
    latest: dict[str, str] = {}
    lines = []
    for row in ROWS:
        for line in Table(cache, row).lines():
            name, _, fields = line.partition(" ")
            if latest.get(name) != fields:
                latest[name] = fields
                lines.append(f"{name} {row.minor} {fields}".rstrip())
    return sorted(lines)


def short_name(path: str) -> str:
    """The prefix of a package's messages, such as `core` or `scheduling.v1beta1`."""
    *_, group, version = path.split("/")
    return group if version == "v1" else f"{group}.{version}"


def read(path: str, folder: Path) -> Source:
    structs: dict[str, list[str]] = {}
    others: dict[str, str] = {}
    imports: dict[str, str] = {}
    for file in sorted(folder.glob("*.go")):
        if file.name.startswith(("types", "micro_time", "time", "duration")) and "_test" not in file.name:
            _read_file(file, structs, others, imports)
    return Source(short_name(path), structs, others, imports)


def _read_file(file: Path, structs: dict[str, list[str]], others: dict[str, str], imports: dict[str, str]) -> None:
    current: list[str] | None = None
    for line in file.read_text(encoding="utf-8").splitlines():
        if line.startswith("}"):
            current = None
        elif current is not None:
            current.append(line)
        elif found := _TYPE.match(line):
            name, text = found.groups()
            if text.startswith("struct"):
                current = structs.setdefault(name, [])
                if text.endswith("}"):
                    current = None
            else:
                others[name] = text
        elif found := _IMPORT.match(line):
            alias, path = found.groups()
            imports[alias or path.rpartition("/")[2]] = path


class Table:
    """The messages that can be reached from the kinds of all packages."""

    def __init__(self, cache: Path, row: VersionRow) -> None:
        paths = {f"{module}/{inner}": folder_of(cache, module, row) / inner for module, inner in PACKAGES}
        self._sources = {path: read(path, folder) for path, folder in paths.items()}
        self._lines: dict[str, str] = {}

    def lines(self) -> list[str]:
        for path, source in self._sources.items():
            for name in source.structs:
                if self._is_kind(source, name):
                    self._visit(path, name)
        return [self._lines[name] for name in sorted(self._lines)]

    def _is_kind(self, source: Source, name: str) -> bool:
        if source.name == "meta":
            return name in OPTIONS
        text = "\n".join(source.structs[name])
        return "TypeMeta" in text and "ObjectMeta" in text and not name.endswith("List")

    def _visit(self, path: str, name: str) -> None:
        source = self._sources[path]
        full = f"{source.name}.{name}"
        if full in self._lines:
            return
        self._lines[full] = ""  # a type may contain itself
        fields = [self._field(path, line) for line in source.structs[name]]
        self._lines[full] = " ".join([full, *filter(None, fields)])

    def _field(self, path: str, line: str) -> str:
        found = _FIELD.match(line)
        if found is None or line.lstrip().startswith("//"):
            return ""
        _, go_type, tags = found.groups()
        json_name, _, options = _tag(tags, "json").partition(",")
        number = _tag(tags, "protobuf").split(",")[1] if "protobuf:" in tags else "0"
        if json_name == "-" or go_type.endswith("TypeMeta"):
            return ""
        pointer = "*" if go_type.startswith("*") else ""
        kind = self._type(path, go_type.removeprefix("*"))
        if not json_name:
            return f"~={number}:{kind}"
        # Go's `omitempty` never omits a struct.
        is_struct = not pointer and (kind in "tu" or "." in kind) and not kind.startswith(("[]", "{}"))
        omitted = "omitzero" in options or ("omitempty" in options and not is_struct)
        always = "" if omitted else "!"
        merge = ""
        if "patchStrategy:" in tags:
            strategies = _tag(tags, "patchStrategy").split(",")
            merge = (
                f"@{_tag(tags, 'patchMergeKey')}" if "merge" in strategies else "@!" if "replace" in strategies else ""
            )
        return f"{json_name}={number}:{pointer}{always}{kind}{merge}"

    def _type(self, path: str, text: str) -> str:
        if text == "[]byte":
            return "y"
        if text.startswith("[]"):
            return "[]" + self._type(path, text[2:].removeprefix("*"))
        if text.startswith("map["):
            return "{}" + self._type(path, text.partition("]")[2])
        alias, _, name = text.rpartition(".")
        if name in BASIC or name in SPECIAL:
            return BASIC.get(name) or SPECIAL[name]
        return self._named(self._sources[path].imports[alias] if alias else path, name)

    def _named(self, path: str, name: str) -> str:
        source = self._sources.get(path)
        if source is None:
            return "s"  # the few named types of other packages are strings
        if name in source.structs:
            self._visit(path, name)
            return f"{source.name}.{name}"
        return self._type(path, source.others[name])


def _tag(tags: str, name: str) -> str:
    found = re.search(rf'{name}:"([^"]*)"', tags)
    return found.group(1) if found else ""


def main() -> None:
    cache = module_cache()
    if absent := missing(cache):
        sys.exit(f"the sources of {', '.join(absent)} are not in {cache}")
    sys.stdout.write("\n".join(rows(cache)) + "\n")


if __name__ == "__main__":
    main()
