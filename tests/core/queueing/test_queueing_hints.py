"""The choice of queueing hints for an event, and their combined result."""

from collections.abc import Sequence
from typing import Any

import pytest
from testkit.builders.queueing import (
    BOTH,
    NEWEST,
    NODE_ADD,
    POD_ADD,
    Ledger,
    ScriptedHint,
    make_entry,
    make_pod,
    registration,
    waiter,
)

from berth.core.cluster.pods import PodInfo
from berth.core.framework.events import (
    FORCE_ACTIVATE,
    UNSCHEDULABLE_TIMEOUT,
    Action,
    ClusterEvent,
    Hint,
    HintError,
    Registration,
    Resource,
)
from berth.core.framework.status import SUCCESS, Status
from berth.core.queueing.queueing_hints import QueueingHints, Strategy, collect_hints

Q = Hint.QUEUE
S = Hint.SKIP
ERR = HintError("?")
LABEL = ClusterEvent(Resource.NODE, Action.UPDATE_NODE_LABEL)
NODE_UPDATE = ClusterEvent(Resource.NODE, Action.UPDATE)
LABEL_AND_TAINT = ClusterEvent(Resource.NODE, Action.UPDATE_NODE_LABEL | Action.UPDATE_NODE_TAINT)
ANY_ADD = ClusterEvent(Resource.WILDCARD, Action.ADD)
ANYTHING = ClusterEvent(Resource.WILDCARD, Action.ALL)

ME = make_pod("me")
Script = tuple[str, ClusterEvent, Hint | Exception]

VERDICTS: dict[str, tuple[tuple[Script, ...], set[str], set[str], ClusterEvent, Any, Strategy, int]] = {
    "no plugin registered for it": ((("1", POD_ADD, Q),), {"1"}, set(), NODE_ADD, None, Strategy.SKIP, 0),
    "a hint that fails counts as content": (
        (("1", NODE_ADD, ERR),), {"1"}, set(), NODE_ADD, None, Strategy.AFTER_BACKOFF, 1,
    ),
    "no plugin rejected the pod": ((("1", NODE_ADD, S),), set(), set(), NODE_ADD, None, Strategy.AFTER_BACKOFF, 0),
    "the flush of long waits calls no hint": (
        (("1", NODE_ADD, S),), {"1"}, set(), UNSCHEDULABLE_TIMEOUT, None, Strategy.AFTER_BACKOFF, 0,
    ),
    "an activation is meant for the pod": (
        (("1", NODE_ADD, S),), {"1"}, set(), FORCE_ACTIVATE, ME, Strategy.AFTER_BACKOFF, 0,
    ),
    "an activation is meant for another": (
        (("1", NODE_ADD, Q),), {"1"}, set(), FORCE_ACTIVATE, make_pod("you"), Strategy.SKIP, 0,
    ),
    "an event of everything about something else than a pod": (
        (("1", NODE_ADD, Q),), {"1"}, set(), FORCE_ACTIVATE, object(), Strategy.SKIP, 0,
    ),
    "a pending plugin says Queue and the others need not be asked": (
        (("1", NODE_ADD, Q), ("2", NODE_ADD, Q), ("3", NODE_ADD, Q)),
        {"1", "3"}, {"2"}, NODE_ADD, None, Strategy.IMMEDIATELY, 2,
    ),
    "a rejecting plugin says Queue and the pending one is not": (
        (("1", NODE_ADD, Q), ("2", NODE_ADD, S)), {"1"}, {"2"}, NODE_ADD, None, Strategy.AFTER_BACKOFF, 2,
    ),
    "the second of two rejecting plugins says Queue": (
        (("1", NODE_ADD, S), ("2", NODE_ADD, Q)), {"1", "2"}, set(), NODE_ADD, None, Strategy.AFTER_BACKOFF, 2,
    ),
    "only a stranger says Queue": (
        (("1", NODE_ADD, S), ("2", NODE_ADD, S), ("3", NODE_ADD, Q)),
        {"1", "2"}, set(), NODE_ADD, None, Strategy.SKIP, 2,
    ),
    "the first of several matching registrations is enough": (
        (("1", LABEL, Q), ("1", NODE_UPDATE, Q), ("1", NODE_ADD, Q)),
        {"1"}, set(), LABEL, None, Strategy.AFTER_BACKOFF, 1,
    ),
    "a registration for any addition": ((("1", ANY_ADD, S),), {"1"}, set(), NODE_ADD, None, Strategy.SKIP, 1),
    "a registration for anything": ((("1", ANYTHING, S),), {"1"}, set(), LABEL_AND_TAINT, None, Strategy.SKIP, 1),
    "a general update does not concern who waits for a special one": (
        (("1", LABEL, Q),), {"1"}, set(), NODE_UPDATE, None, Strategy.SKIP, 0,
    ),
}  # fmt: skip


@pytest.mark.parametrize(
    ("scripts", "unschedulable", "pending", "event", "new", "expected", "calls"), VERDICTS.values(), ids=VERDICTS
)
def test_the_combined_result_of_hints(
    scripts: tuple[Script, ...],
    unschedulable: set[str],
    pending: set[str],
    event: ClusterEvent,
    new: Any,
    expected: Strategy,
    calls: int,
) -> None:
    hints = [ScriptedHint(answer) for _, _, answer in scripts]
    waiters = [waiter(plugin, awaited, hint) for (plugin, awaited, _), hint in zip(scripts, hints, strict=True)]
    book = QueueingHints({"default-scheduler": waiters}, Ledger())
    entry = make_entry(ME, unschedulable_plugins=unschedulable, pending_plugins=pending)
    assert book.strategy(entry, book.matching(event), None, new) is expected
    assert sum(hint.calls for hint in hints) == calls


def test_a_pod_of_an_unknown_profile_returns(caplog: pytest.LogCaptureFixture) -> None:
    book = QueueingHints({}, Ledger())
    entry = make_entry(ME, unschedulable_plugins={"1"})
    assert book.strategy(entry, book.matching(NODE_ADD), None, None) is Strategy.AFTER_BACKOFF
    assert "No queueing hints are known for profile default-scheduler of pod default/me" in caplog.text


class Filter:
    """A filter without `events_to_register`."""

    name = "Filter"
    scope = None

    def filter(self, _state: Any, _pod: PodInfo, _rows: Any) -> Any:
        raise NotImplementedError

    def rejection(self, _code: int) -> Status:
        raise NotImplementedError


class Waiting(Filter):
    """A filter with `events_to_register`."""

    name = "Waiting"

    def __init__(self, *registrations: Registration) -> None:
        self._registrations = registrations

    def events_to_register(self) -> Sequence[Registration]:
        return self._registrations


class Binder:
    """A plugin that cannot reject pods, so its registrations do not matter."""

    name = "Binder"

    async def bind(self, *_: Any) -> Status:
        return SUCCESS

    def events_to_register(self) -> Sequence[Registration]:
        return [registration(NODE_ADD)]


DEFAULT_RESOURCES = [
    "Pod",
    "Node",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "storage.k8s.io/CSINode",
    "storage.k8s.io/CSIDriver",
    "storage.k8s.io/CSIStorageCapacity",
    "storage.k8s.io/StorageClass",
    "resource.k8s.io/ResourceClaim",
    "resource.k8s.io/DeviceClass",
]


@pytest.mark.parametrize("pod_groups", [False, True])
def test_a_plugin_without_registrations_is_woken_by_almost_every_event(pod_groups: bool) -> None:
    hint_map = collect_hints([Filter()], NEWEST, pod_groups=pod_groups)
    resources = DEFAULT_RESOURCES + ["scheduling.k8s.io/PodGroup"] * pod_groups
    assert hint_map == [waiter("Filter", ClusterEvent(Resource(r), Action.ALL)) for r in resources]


def test_a_plugin_that_waits_for_nothing_is_asked_about_nothing() -> None:
    assert collect_hints([Waiting()], NEWEST) == []


def test_a_plugin_that_cannot_reject_is_not_asked() -> None:
    assert collect_hints([Binder()], NEWEST) == []


TAINT = ClusterEvent(Resource.NODE, Action.UPDATE_NODE_TAINT)
ADD_AND_LABEL = ClusterEvent(Resource.NODE, Action.ADD | Action.UPDATE_NODE_LABEL)
IMPLIED = {
    "1.36, additions without taints": ("1.36", (ADD_AND_LABEL,), [None]),
    "1.36, additions and taints": ("1.36", (NODE_ADD, TAINT), [Q]),
    "1.36, no additions": ("1.36", (LABEL,), []),
    "1.37, additions without taints": ("1.37", (ADD_AND_LABEL,), []),
}


@pytest.mark.parametrize(("version", "events", "expected"), IMPLIED.values(), ids=IMPLIED)
def test_a_registration_for_new_nodes_may_imply_taint_updates(
    version: str, events: tuple[ClusterEvent, ...], expected: list[Hint | None]
) -> None:
    hint = ScriptedHint()
    plugin = Waiting(*(registration(event, hint) for event in events))
    asked = [each for _, each in collect_hints([plugin], BOTH[version]) if each.event.matches(TAINT)]
    assert [w.hint(make_entry().info, None, None) if w.hint else None for w in asked] == expected
