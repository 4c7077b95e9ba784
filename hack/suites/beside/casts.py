"""Who schedules the pods on Berth's side of a scene: a version of Berth, or kube-scheduler as a reference."""

from pathlib import Path
from typing import NamedTuple

from e2e import released
from e2e.image import ROOT
from testkit.live.shared_nodes import OURS, THEIRS
from testkit.servers.scheduler import COMMAND


class Cast(NamedTuple):
    """The scheduler of Berth's side. A Berth without a *commit* is the checkout."""

    name: str
    title: str
    is_berth: bool = False
    scheduler_name: str = OURS
    commit: str = ""

    def source_tree(self) -> Path:
        """Return the folder with the cast's chart. A commit is installed on first use."""
        return released.install(self.commit) if self.commit else ROOT

    def command(self) -> Path:
        return self.source_tree() / ".venv" / "bin" / "berth" if self.commit else COMMAND


ALONE = Cast("alone", "kube-scheduler alone", scheduler_name=THEIRS)
BASELINE = Cast("baseline", "a second kube-scheduler")
CHECKOUT = Cast("checkout", "with Berth", is_berth=True)
RELEASED = Cast("released", "with the last release", is_berth=True, commit=released.LAST)
NAMED = {each.name: each for each in (ALONE, BASELINE, CHECKOUT, RELEASED)}


def cast_of(name: str) -> Cast | None:
    """Return the cast with this name, or the Berth of this commit or tag. None if there is neither."""
    if name in NAMED:
        return NAMED[name]
    commit = released.find(name)
    return Cast(name, f"with Berth of {name}", is_berth=True, commit=commit) if commit else None
