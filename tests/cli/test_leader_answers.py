import pytest
from msgspec.structs import replace

from berth.cli.leader_answers import agrees
from berth.explain.document import Because, Explanation

TOLD = Explanation(1, "default/p", "waiting", "", "", Because("group", subject="g"), message="one")


@pytest.mark.parametrize("group", ["", "g: 4 pods"])
def test_only_a_member_may_have_another_message_in_the_copy(group: str) -> None:
    told = replace(TOLD, group=group)
    assert agrees(told, told)
    assert agrees(replace(told, message="other"), told) == bool(group)
    assert not agrees(replace(told, message="other", because=Because("gate")), told)
