"""Reads the CSV files of Alibaba's GPU trace of 2023."""

import csv
import io
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from testkit.generators.gpu_mix import WHOLE, GpuNode, GpuPod

SOURCE = "the folder data/csv of github.com/hkust-adsl/kubernetes-scheduler-simulator"
NODE_FILE = "openb_node_list_gpu_node.csv"
POD_PREFIX = "openb_pod_list_"
MOST_GPUS = 128  # of a node or a pod; a ResourceSlice holds no more


class TraceError(Exception):
    """The trace cannot be read. The message has the place and the cause."""


class _Row(NamedTuple):
    place: str
    cells: dict[str, str]

    def number(self, column: str, least: int = 0, most: int = 10**9) -> int:
        text = self.cells[column]
        if not (text.isdecimal() and least <= float(text) <= most):
            raise TraceError(f"{self.place}: {column}: want a whole number from {least} to {most}, got {text!r}")
        return int(text)


def read_nodes(folder: Path) -> list[GpuNode]:
    """The nodes that have GPUs."""
    path = folder / NODE_FILE
    if not path.is_file():
        raise TraceError(f"{folder}: want a folder with {NODE_FILE}, such as {SOURCE}")
    nodes: dict[str, GpuNode] = {}
    for row in _rows(path, "sn", "cpu_milli", "memory_mib", "gpu", "model"):
        name = row.cells["sn"]
        if not name or name in nodes:
            raise TraceError(f"{row.place}: sn: want a name that no other node has, got {name!r}")
        gpus = row.number("gpu", 1, MOST_GPUS)
        nodes[name] = GpuNode(name, row.number("cpu_milli"), row.number("memory_mib"), gpus, row.cells["model"])
    return list(nodes.values())


def read_pods(folder: Path, variant: str) -> list[GpuPod]:
    """The pods of one variant of the trace. Some variants lack the column of GPU models."""
    paths = {path.stem.removeprefix(POD_PREFIX): path for path in sorted(folder.glob(f"{POD_PREFIX}*.csv"))}
    if variant not in paths:
        raise TraceError(f"{folder}: no {POD_PREFIX}{variant}.csv; its variants are: {', '.join(paths) or 'none'}")
    pods = []
    for row in _rows(paths[variant], "cpu_milli", "memory_mib", "num_gpu", "gpu_milli"):
        gpus = row.number("num_gpu", 0, MOST_GPUS)
        share_milli = row.number("gpu_milli", 1, WHOLE) if gpus else 0
        models = {model.strip() for model in row.cells.get("gpu_spec", "").split("|")} - {""}
        pods.append(GpuPod(row.number("cpu_milli"), row.number("memory_mib"), gpus, share_milli, tuple(sorted(models))))
    if not any(pod.gpus for pod in pods):
        raise TraceError(f"{paths[variant]}: num_gpu: want a pod that asks for a GPU, got none")
    return pods


def _rows(path: Path, *columns: str) -> Iterator[_Row]:
    lines = _lines(path)
    if len(lines) < 2:
        raise TraceError(f"{path}: want a header and at least one row")
    (place, names), *rows = lines
    header = [name.lower() for name in names]
    for column in columns:
        if header.count(column) != 1:
            raise TraceError(f"{place}: want one column {column!r} in a header with commas, got {','.join(names)!r}")
    for place, cells in rows:
        if len(cells) != len(header):
            raise TraceError(f"{place}: want {len(header)} cells as in the header, got {len(cells)}")
        yield _Row(place, dict(zip(header, cells, strict=True)))


def _lines(path: Path) -> list[tuple[str, list[str]]]:
    """The place and the cells of each line that is not empty."""
    try:
        reader = csv.reader(io.StringIO(path.read_text(encoding="utf-8-sig")), skipinitialspace=True)
        lines = [(f"{path}:{reader.line_num}", [cell.strip() for cell in cells]) for cells in reader]
    except (OSError, UnicodeError, csv.Error) as error:
        raise TraceError(f"{path}: want a CSV file in UTF-8: {error}") from error
    return [(place, cells) for place, cells in lines if any(cells)]
