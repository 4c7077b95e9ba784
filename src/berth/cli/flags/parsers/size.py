"""The flags of `berth size`."""

from argparse import ArgumentParser, ArgumentTypeError
from typing import Final

from berth.api.quantity import QuantityError, nano_value
from berth.api.requests import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, amount, is_scalar
from berth.api.selectors import label_key_fault, label_value_fault
from berth.api.storage import OLD_ZONE, ZONE
from berth.cli.flags.flag_parser import FlagParser
from berth.cli.flags.shared_flags import SOURCES_HELP, add_world_options
from berth.cli.flags.table_options import add_table_options
from berth.cli.terminal.command_name import called
from berth.simulated.controllers.state import Id
from berth.tools.explain.formatting import HOSTNAME
from berth.tools.remedies.set_flag import kind_of

NO_NUMBER: Final = 3  # exit code; 1 is for bad input, and 2 for bad flags
_MAX_NODES: Final = 5000  # the largest cluster that Kubernetes supports
_MAX_ZONES: Final = 26  # they are named by letters
_LEAST_MEMORY: Final = 1 << 20  # below this, the unit was forgotten
_MAX_AMOUNT: Final = 1 << 50  # the sum of all nodes must fit into 64 bits
SCHEDULER: Final = "Scheduler"
_ASSUMED: Final = {
    "StorageClass": "sc",
    "PriorityClass": "pc",
    "RuntimeClass": "",
    "PersistentVolumeClaim": "pvc",
    SCHEDULER: "",
}
EXAMPLE_NODE: Final = "cpu=4,memory=16Gi"


def size_parser() -> ArgumentParser:
    description = (
        "Count the identical nodes that workloads need, also if a node or a zone fails. No cluster is needed. "
        f"Exits with {NO_NUMBER} if no number of nodes is enough."
    )
    parser = FlagParser(
        prog=called("size"),
        example="app.yaml --node cpu=8,memory=32Gi",
        usage="%(prog)s SOURCE... --node SIZE [flags]",
        description=description,
    )
    parser.add_argument("sources", nargs="*", metavar="SOURCE", help=f"{SOURCES_HELP}; their nodes are left out")
    add = parser.add_argument_group("the nodes").add_argument
    node = f"allocatable resources, such as {EXAMPLE_NODE}; default: pods=110,ephemeral-storage=100Gi"
    add("--node", action="extend", default=[], type=_amounts, metavar="SIZE", help=node)
    reserved = "system-reserved resources, if --node is a machine's capacity"
    add("--reserved", action="extend", default=[], type=_amounts, metavar="SIZE", help=reserved)
    add(
        "--label",
        action="append",
        default=[],
        type=_label,
        metavar="KEY=VALUE",
        help="an additional label for all nodes",
    )
    add(
        "--zones",
        type=_zones,
        default="3",
        metavar="COUNT|NAMES",
        help="number or names of the zones to spread the nodes over; default: 3",
    )
    add(
        "--max-nodes",
        type=_node_count,
        default=1000,
        metavar="COUNT",
        help="maximum number of nodes to try; default: 1000",
    )
    add = parser.add_argument_group("changes; each may be repeated").add_argument
    assume = "what the cluster will have: a storageclass, priorityclass, runtimeclass, scheduler or pvc"
    add("--assume", action="append", default=[], type=_assumed, metavar="KIND/NAME", help=assume)
    changed = "change workloads, as in 'deploy/web:replicas=20'"
    add("--set", action="append", default=[], metavar="KIND/NAME:FIELD=VALUE", help=changed)
    add("--remove", action="append", default=[], metavar="KIND/NAME", help="leave a workload out")
    strict = f"exit with {NO_NUMBER} if a pod needs a missing PVC or class that --assume does not name"
    parser.add_argument("--strict-references", action="store_true", help=strict)
    parser.add_argument(
        "--peak", action="store_true", help="count only the jobs that run at a job table's busiest moment"
    )
    parser.add_argument(
        "-o", "--output", choices=("text", "json", "yaml"), default="text", help="output format; default: text"
    )
    add_table_options(parser)
    add_world_options(parser)
    return parser


def _amounts(text: str) -> list[tuple[str, int]]:
    amounts = []
    for part in text.split(","):
        name, _, quantity = map(str.strip, part.partition("="))
        if not (quantity and (name in (CPU, MEMORY, EPHEMERAL_STORAGE, PODS) or is_scalar(name))):
            raise ArgumentTypeError(f"want RESOURCE=AMOUNT, as in {EXAMPLE_NODE},nvidia.com/gpu=1, got {part!r}")
        try:
            nano = nano_value(quantity)
        except QuantityError:
            raise ArgumentTypeError(f"{name}: want a quantity such as 4, 500m or 16Gi, got {quantity!r}") from None
        if not 0 < nano <= _MAX_AMOUNT * 10**9 or amount(name, nano) > _MAX_AMOUNT:
            raise ArgumentTypeError(f"{name}: want more than 0, and at most 1Pi, got {quantity!r}")
        if name in (MEMORY, EPHEMERAL_STORAGE) and amount(name, nano) < _LEAST_MEMORY:
            raise ArgumentTypeError(f"{name}: want at least 1Mi, with a unit such as Gi, got {quantity!r}")
        amounts.append((name, amount(name, nano)))
    return amounts


def _label(text: str) -> tuple[str, str]:
    key, has_value, value = text.partition("=")
    if fault := (not has_value and "want KEY=VALUE") or label_key_fault(key) or label_value_fault(value):
        raise ArgumentTypeError(f"{fault}, got {text!r}")
    if key in (HOSTNAME, ZONE, OLD_ZONE):
        raise ArgumentTypeError(f"want a label that all nodes share, got {key!r}; --zones names the zones")
    return key, value


def _zones(text: str) -> list[str]:
    if text.isdecimal():
        names = [f"zone-{chr(ord('a') + index)}" for index in range(int(text))] if int(text) <= _MAX_ZONES else []
    else:
        names = list(dict.fromkeys(text.split(",")))
    if not names or not all(names) or any(map(label_value_fault, names)):
        raise ArgumentTypeError(f"want a number from 1 to {_MAX_ZONES}, or names such as eu-1a,eu-1b, got {text!r}")
    return names


def _node_count(text: str) -> int:
    if not (text.isdecimal() and 1 <= int(text) <= _MAX_NODES):
        raise ArgumentTypeError(f"want a number from 1 to {_MAX_NODES}, got {text!r}")
    return int(text)


def _assumed(text: str) -> Id:
    word, *names = text.split("/")
    kind = kind_of(word, _ASSUMED) if word else None
    if kind is None or not all(names) or len(names) != (2 if kind == "PersistentVolumeClaim" else 1):
        forms = "storageclass/NAME, priorityclass/NAME, runtimeclass/NAME, scheduler/NAME or pvc/NAMESPACE/NAME"
        raise ArgumentTypeError(f"want {forms}, got {text!r}")
    return Id(kind, "".join(names[:-1]), names[-1])
