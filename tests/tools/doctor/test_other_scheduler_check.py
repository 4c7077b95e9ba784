"""Which events show that another scheduler binds the pods of one of Berth's profiles."""

import asyncio
import json
from datetime import datetime
from urllib.parse import parse_qs, urlsplit

import pytest

from berth.simulated.worlds.snapshot import InputError
from berth.tools.doctor.other_scheduler_check import Leader, other_binders

LEADER = Leader(host="leader", since_s=datetime.fromisoformat("2026-01-01T12:00:00Z").timestamp())


class Events:
    """An API server that gives one event on each page."""

    def __init__(self, events):
        self._events = events

    async def request(self, method, path):
        assert method == "GET"
        number = int(parse_qs(urlsplit(path).query).get("continue", ["0"])[0])
        metadata = {"continue": str(number + 1)} if number + 1 < len(self._events) else {}
        return json.dumps({"metadata": metadata, "items": [self._events[number]]}).encode()


def an_event(program, host, hour=13, profile="berth", pod="web"):
    return {
        "metadata": {"managedFields": [{"manager": program}] if program else []},
        "involvedObject": {"namespace": "default", "name": pod},
        "reportingComponent": profile,
        "reportingInstance": f"{profile}-{host}",
        "eventTime": f"2026-01-01T{hour}:00:00.000000Z",
    }


def found(*events, leader=LEADER, shares_lease=False):
    return asyncio.run(other_binders(Events(events), ["berth"], leader, shares_lease=shares_lease))


CASES = {
    "the leader": (an_event("berth", "leader"), {}, False),
    "an earlier leader": (an_event("berth", "other", hour=11), {}, False),
    "a Berth that has stopped": (an_event("berth", "other"), {"leader": None}, False),
    "another Berth beside the leader": (an_event("berth", "other"), {}, True),
    "kube-scheduler with its own profile": (an_event("kube-scheduler", "other", profile="packing"), {}, False),
    "kube-scheduler on the leader's host": (an_event("kube-scheduler", "leader"), {}, True),
    "kube-scheduler before Berth starts": (an_event("kube-scheduler", "other"), {"leader": None}, True),
    "kube-scheduler as the leader": (an_event("kube-scheduler", "leader"), {"shares_lease": True}, False),
    "kube-scheduler before it was replaced": (an_event("kube-scheduler", "other", 11), {"shares_lease": True}, False),
    "kube-scheduler without an election": (an_event("kube-scheduler", "other"), {"shares_lease": True}, True),
    "an unknown program as the leader": (an_event("", "leader"), {}, False),
    "an unknown program beside the leader": (an_event("", "other"), {}, True),
    "an event of the older form": (an_event("other", "other") | {"eventTime": None}, {}, False),
}


@pytest.mark.parametrize(("event", "setting", "is_other"), CASES.values(), ids=CASES)
def test_only_a_scheduler_that_does_not_take_turns_with_berth_is_named(event, setting, is_other):
    assert bool(found(event, **setting)) == is_other


def test_each_scheduler_is_named_once_with_its_last_pod():
    events = [an_event("kube-scheduler", "a", hour, pod=f"web-{hour}") for hour in (13, 15, 14)]
    binders = found(*events, an_event("berth", "b"))
    assert [(each.program, each.host, each.pod) for each in binders] == [
        ("berth", "b", "default/web"),
        ("kube-scheduler", "a", "default/web-15"),
    ]


def test_a_malformed_list_is_an_error():
    with pytest.raises(InputError, match="want a list in JSON"):
        found({"eventTime": 7})
