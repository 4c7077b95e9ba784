from argparse import Namespace
from unittest.mock import AsyncMock, Mock

import pytest
from msgspec.structs import replace

from berth.cli import leader_answers
from berth.cli.leader_answers import agrees
from berth.cli.named_pods import Named
from berth.tools.explain.document import NOT_TRIED, Because, Explanation, Fact, NodeKind, Verdict

TOLD = Explanation(1, "default/p", "waiting", "", "", Because("group", subject="g"), message="one")


@pytest.mark.parametrize("group", ["", "g: 4 pods"])
def test_only_a_member_may_have_another_message_in_the_copy(group: str) -> None:
    told = replace(TOLD, group=group)
    assert agrees(told, told)
    assert agrees(replace(told, message="other"), told) == bool(group)
    assert not agrees(replace(told, message="other", because=Because("gate")), told)


@pytest.mark.parametrize("state", ["waiting", "bound"])
def test_the_copy_explains_a_pod_that_the_leader_has_not_tried(state: str, monkeypatch: pytest.MonkeyPatch) -> None:
    told = replace(TOLD, state=state, message="", limits=(NOT_TRIED,))
    monkeypatch.setattr(leader_answers, "_ask", AsyncMock(return_value=told))
    monkeypatch.setattr(leader_answers, "read_sources", Mock())
    assert leader_answers.explain_live(Namespace(), Named("Pod", "default", "p"), lambda _: TOLD) == TOLD


def test_a_repair_may_give_a_member_another_cause_among_equal_verdicts() -> None:
    nodes = tuple(NodeKind(1, (), (Verdict(each, "Unschedulable", (each,)),)) for each in ("taint", "devices"))
    told = replace(TOLD, group=Fact("g", "4 pods"), because=Because("devices"), nodes=nodes)
    assert agrees(replace(told, because=Because("taint")), told)
    assert not agrees(replace(told, because=Because("taint"), nodes=nodes[:1]), told)
    assert not agrees(replace(told, because=Because("group-quorum")), told)
