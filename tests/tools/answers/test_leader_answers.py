from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from berth.api.pod import Pod
from berth.cli.flags.copy_options import copy_options
from berth.cli.flags.parsers.explain import explain_parser
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.tools.answers import leader_answers
from berth.tools.answers.leader_answers import agrees
from berth.tools.answers.leader_query import LeaderReply
from berth.tools.answers.pod_names import Named
from berth.tools.explain.diagnosis import Diagnosis
from berth.tools.explain.document import (
    Because,
    Explanation,
    Fact,
    NodeKind,
    Overview,
    QuotaPlace,
    SharedCause,
    Verdict,
)
from berth.tools.reports.job_details import without_job_details
from berth.tools.sources.leader import NoLeaderError

TOLD = Explanation(1, "default/p", "waiting", "", "", Because("group", subject="g"), message="one")


def options():
    return copy_options(explain_parser().parse_args([]))


@pytest.mark.parametrize("group", ["", "g: 4 pods"])
def test_only_a_member_may_have_another_message_in_the_copy(group: str) -> None:
    told = replace(TOLD, group=group)
    assert agrees(told, told)
    assert agrees(replace(told, message="other"), told) == bool(group)
    assert not agrees(replace(told, message="other", because=Because("gate")), told)


@pytest.mark.parametrize("state", ["waiting", "bound"])
def test_the_copy_explains_a_pod_that_the_leader_has_not_tried(state: str, monkeypatch: pytest.MonkeyPatch) -> None:
    told = replace(TOLD, state=state, message="", is_untried=True)
    reply = LeaderReply(told, Pod())
    monkeypatch.setattr(leader_answers, "read_sources", Mock())
    copied = Diagnosis("default/p", "fits", Because("fits"), "fits.")
    found = leader_answers.explain_live(options(), Named("Pod", "default", "p"), reply, lambda _: copied)
    assert found.summary == "p fits."


def test_a_remedy_may_give_a_member_another_cause_among_equal_verdicts() -> None:
    nodes = tuple(NodeKind(1, (), (Verdict(each, "Unschedulable", (each,)),)) for each in ("taint", "devices"))
    told = replace(TOLD, group=Fact("g", "4 pods"), because=Because("devices"), nodes=nodes)
    assert agrees(replace(told, because=Because("taint")), told)
    assert not agrees(replace(told, because=Because("taint"), nodes=nodes[:1]), told)
    assert not agrees(replace(told, because=Because("group-quorum")), told)


def test_the_leader_corrects_a_copys_answer_about_an_owner(monkeypatch):
    held = replace(TOLD, because=Because("held-room"), source="the leader x; its rules")
    fits = replace(TOLD, state="fits", because=Because("fits"))
    found = Overview(1, (SharedCause(("default/p",), fits), SharedCause(("default/q",), TOLD)), source="copy")
    monkeypatch.setattr(leader_answers, "ask_leader", ask := Mock(return_value=LeaderReply(held, Pod(), "x")))
    corrected, kept = (
        each.example for each in leader_answers.with_leaders_causes(options(), found, "the API server").causes
    )
    assert (corrected.because, corrected.limits) == (held.because, ("This cause is from the leader x.",))
    assert (kept, ask.call_count) == (TOLD, 1)
    ask.return_value = LeaderReply(NoLeaderError("it is busy"), Pod())
    assert leader_answers.with_leaders_causes(options(), found, "the API server") == replace(
        found,
        source="copy (without the leader: it is busy)",
        notable_source="the API server (without the leader: it is busy)",
    )


@pytest.mark.parametrize(("kind", "is_shown"), [("full", False), ("taint", True)])
def test_the_extent_of_the_search_is_omitted_if_the_job_only_waits_for_resources(kind, is_shown, monkeypatch):
    told = replace(TOLD, because=Because(kind), quota=QuotaPlace("team", is_due=True, use=()))
    monkeypatch.setattr(leader_answers, "read_sources", Mock(side_effect=InputError("the nodes are not readable")))
    monkeypatch.setattr(leader_answers, "ask_leader", Mock(return_value=LeaderReply(told, Pod())))
    monkeypatch.setattr(leader_answers, "read_own_namespace", Mock(return_value=Snapshot()))
    found = leader_answers.explain_live(options(), Named("Pod", "default", "p"), LeaderReply(told, Pod()), pytest.fail)
    assert found.limits == ("Changes to the cluster were not tested: the nodes are not readable.",)
    assert without_job_details(found).limits == found.limits * is_shown
