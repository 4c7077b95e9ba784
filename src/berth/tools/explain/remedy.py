"""`Remedy`: a verified remedy for a pending pod, as listed in an `Explanation`."""

from typing import Any, Final, NamedTuple, cast

import msgspec

from berth.tools.explain.kinds import RemedyKind

SEARCH_TIME_S: Final = 10.0  # the default timeout of the search; a user waits at a terminal meanwhile
# These kinds stay ahead of any usual fix.
HARMLESS: Final[tuple[RemedyKind, ...]] = ("wait", "typo", "renew", "mend", "rollout", "uncordon")
RESTORING: Final[tuple[RemedyKind, ...]] = ("mend", "uncordon")


class SearchSummary(NamedTuple):
    """Sentences on a search for remedies. *routine* describes a search of the usual extent, and *caveats* the rest."""

    routine: str = ""
    caveats: str = ""

    @property
    def text(self) -> str:
        return f"{self.routine} {self.caveats}".strip()


class FileEdit(msgspec.Struct, frozen=True, omit_defaults=True, rename="camel"):
    """The change of one field in a manifest that is not applied yet.

    Attributes:
        file: the manifest's file and line.
        object: the manifest's kind and name, such as ``Deployment default/web``.
        field: the field for a reader, such as ``spec.containers[name=web].resources.requests.cpu``.
        path: the keys and list indexes that lead to the field.
        old: the value in the file, or None if the field must be added. The JSON field is ``from``.
        new: the value to write, or None if the field must be removed. The JSON field is ``to``.
    """

    file: str
    object: str
    field: str
    path: tuple[str | int, ...]
    old: Any = msgspec.field(default=None, name="from")
    new: Any = msgspec.field(default=None, name="to")


class Remedy(msgspec.Struct, frozen=True, omit_defaults=True, rename="camel"):
    """A verified remedy: a set of changes after which the pod was scheduled in a simulation.

    Only the kind ``wait``, which relies on an autoscaler's announcement, is not simulated.

    Attributes:
        kind: the kinds of the changes, joined by ``+``.
        price: a cost without a unit, by which remedies are sorted.
        text: lowercase and without a final period, such as ``lower the CPU request from 2 to 1750m``.
        who: the role that can make the changes.
        node: the node that the pod got in the simulation.
        fits: the number of feasible nodes in the simulation.
        fails: the amount closest to the suggested one with which the pod still does not fit.
        displaced: the pods that are evicted, and then find other nodes.
        reclaimed: the borrowing pods of other queues that are preempted. They may have to wait.
        commands: shell commands that make the changes. For an unapplied file, they work once it is applied unchanged.
        of: the number of pending pods in the workload or group, or 0 if they were not counted.
        places: *of*, minus the pods that are still pending once the simulated workload has settled.
        cuts_deeply: the remedy removes devices, lowers the pending pod's memory limit, or removes most of a request
            without a usage measurement. It is recommended only if the pod is larger than every node.
        restarts: the number of running pods that are replaced because their template changes.
        members: the node that each group member got in the simulation.
        is_unchecked: the remedy lowers the memory of running pods whose usage is unknown. It is never recommended.
        file_edits: the changes as edits of unapplied files. With *other_commands*, they are an alternative to
            *commands*.
        other_commands: the shell commands for the changes that are not among *file_edits*.
        is_imitation: the commands only imitate hardware, for a test cluster.
    """

    kind: str
    price: float
    text: str
    who: str
    changes: tuple[dict[str, Any], ...] = ()
    node: str = ""
    fits: int = 0
    fails: int | None = None
    displaced: tuple[str, ...] = ()
    commands: tuple[str, ...] = ()
    places: int = 0
    of: int = 0
    reclaimed: tuple[str, ...] = ()
    cuts_deeply: bool = False
    restarts: int = 0
    members: dict[str, str] = {}
    is_unchecked: bool = False
    file_edits: tuple[FileEdit, ...] = ()
    other_commands: tuple[str, ...] = ()
    is_imitation: bool = False

    @property
    def shown_commands(self) -> tuple[str, ...]:
        """The commands for a reader, who edits an unapplied file instead of patching its objects."""
        return self.other_commands if self.file_edits else self.commands

    @property
    def kinds(self) -> set[RemedyKind]:
        """The kinds of the changes. A newer leader's answer may have further kinds, which equal no known one."""
        return cast("set[RemedyKind]", set(self.kind.split("+")))

    def is_single(self, *kinds: RemedyKind) -> bool:
        """Return True if the remedy is a single change, of one of *kinds*."""
        return self.kind in kinds

    @property
    def adds_resources(self) -> bool:
        """True if the remedy only adds or restores nodes, or raises quota.

        Only such a remedy helps a job that is next in line. Changing the job itself would cost it that position.
        """
        return self.kinds <= {*RESTORING, "node", "limit", "guarantee"}

    @property
    def may_be_remedy(self) -> bool:
        return not (self.cuts_deeply or self.is_unchecked)
