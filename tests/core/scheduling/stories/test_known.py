"""Stories that still break a rule of safety. The first line of each file has the rule and the symptom.

Once a story passes, its test fails. Then move the file to `found/`.
"""

from pathlib import Path

import pytest
from testkit.stories.player import played
from testkit.stories.story import read_story


class KnownFaultError(Exception):
    """The story has broken the rule that its file names. Any other failure is not expected."""


def a_case(path):
    rule, _, symptom = path.read_text("utf-8").splitlines()[0].removeprefix("# ").partition(": ")
    return pytest.param(path, rule, id=path.stem, marks=pytest.mark.xfail(reason=symptom, raises=KnownFaultError))


@pytest.mark.slow
@pytest.mark.parametrize(("path", "rule"), [*map(a_case, sorted(Path(__file__).with_name("known").glob("*.yaml")))])
def test_a_story_breaks_no_rule(path, rule):
    violations = played(read_story(path)).judge.violations
    if violations and violations[0].rule == rule:
        raise KnownFaultError(violations[0])
    assert violations == []
