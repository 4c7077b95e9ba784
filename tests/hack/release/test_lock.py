"""Checks that requirements.lock fits pyproject.toml. If it does not, run ``make lock``."""

import re
import tomllib
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[3]
NOT_IN_THE_IMAGE = ("kubernetes",)
DIRECT = re.compile(r"^([^\s=]+)==(\S+)[^#]*# via [^\n]*kube-berth \(pyproject\.toml\)", re.MULTILINE)


def test_the_lock_has_an_admissible_version_of_each_dependency_and_no_other_ones() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    wanted = [each for each in map(Requirement, project["dependencies"]) if each.name not in NOT_IN_THE_IMAGE]
    locked = dict(DIRECT.findall((ROOT / "requirements.lock").read_text("utf-8")))
    assert set(locked) == {canonicalize_name(each.name) for each in wanted}
    assert [str(each) for each in wanted if not each.specifier.contains(locked[canonicalize_name(each.name)])] == []
