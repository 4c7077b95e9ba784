"""Runs the plugins of a profile at each extension point.

If a plugin raises, or returns a code that its point does not allow, its answer is `Code.ERROR`. Filter and Score run
in `berth.core.search.nodes`, which caches their results.

Source: k8s pkg/scheduler/framework/runtime/framework.go.
"""

import logging
from collections.abc import Callable
from typing import Final

import msgspec

from berth.api.quantity import QuantityError
from berth.core.cluster.columns import Rows
from berth.core.cluster.pods import PodInfo
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import Eviction, NodeStatuses, PostFilterResult, PreFilterResult
from berth.core.framework.profile import Profile
from berth.core.framework.status import (
    SUCCESS,
    Code,
    NodeChangedStatus,
    PluginError,
    Status,
    error,
    unresolvable,
    unschedulable,
)
from berth.core.framework.timing import timed, timed_wait

_LOG = logging.getLogger(__name__)

MAX_PERMIT_WAIT_S: Final = 15 * 60.0  # upstream's limit

EXPECTED_FAULTS: Final = (PluginError, QuantityError)
"""Exceptions that are no bugs, and get no traceback in the log."""

FAULTS: Final = (Exception,)
"""Any exception of a plugin is caught, because its bug must not stop other pods."""


class PreFilterOutcome(msgspec.Struct, frozen=True):
    """The combined result of PreFilter.

    Attributes:
        status: success, or the reason why no node is filtered.
        node_names: the only nodes to filter; None for all.
        rejecting_plugins: the plugins that narrowed the nodes or rejected the pod.
    """

    status: Status = SUCCESS
    node_names: frozenset[str] | None = None
    rejecting_plugins: frozenset[str] = frozenset()


def guarded[**A](method: Callable[A, Status], *args: A.args, **kwargs: A.kwargs) -> Status:
    """Call a plugin's method. An exception becomes an error status."""
    try:
        return method(*args, **kwargs)
    except FAULTS as fault:
        return error(fault_text(fault))


def fault_text(fault: Exception) -> str:
    """Return the message for a plugin's exception. An unexpected exception is also logged with its traceback."""
    if not isinstance(fault, EXPECTED_FAULTS):
        _LOG.error("a plugin raised an unexpected exception", exc_info=fault)
        return f"{type(fault).__name__}: {fault}"
    return str(fault.args[0]) if fault.args else type(fault).__name__  # str() would put KeyErrors in quotes


def run_pre_filter(profile: Profile, state: CycleState, pod: PodInfo) -> PreFilterOutcome:
    """Run the PreFilter plugins. If several of them name nodes, only the nodes that all name remain."""
    names: frozenset[str] | None = None
    narrowing: list[str] = []
    rejection: Status | None = None
    timer = state.timer
    for plugin in profile.pre_filter:
        call = plugin.pre_filter if timer is None else timed(timer, "PreFilter", plugin.name, plugin.pre_filter)
        try:
            result = call(state, pod)
        except FAULTS as fault:
            result = PreFilterResult(error(fault_text(fault)))
        status = result.status
        if status.skipped:
            state.skip_filter.add(plugin.name)
            continue
        if not status.ok:
            if status.code is Code.UNSCHEDULABLE_AND_UNRESOLVABLE:
                return PreFilterOutcome(status.by(plugin.name), rejecting_plugins=frozenset((plugin.name,)))
            if status.code is not Code.UNSCHEDULABLE:
                return PreFilterOutcome(error(f'running PreFilter plugin "{plugin.name}": {status.message}'))
            rejection = status.by(plugin.name)
        elif result.node_names is not None:
            narrowing.append(plugin.name)
            names = result.node_names if names is None else names & result.node_names
            if not names:
                return PreFilterOutcome(_no_common_node(narrowing), frozenset(), frozenset(narrowing))
    if rejection is not None:
        return PreFilterOutcome(rejection, rejecting_plugins=frozenset((*narrowing, rejection.plugin)))
    return PreFilterOutcome(SUCCESS, names, frozenset(narrowing))


def _no_common_node(narrowing: list[str]) -> Status:
    if len(narrowing) == 1:
        return unresolvable(f"node(s) didn't satisfy plugin {narrowing[0]}")
    together = " ".join(sorted(narrowing))
    return unresolvable(f"node(s) didn't satisfy plugin(s) [{together}] simultaneously")


def run_pre_score(profile: Profile, state: CycleState, pod: PodInfo, rows: Rows) -> Status:
    timer = state.timer
    for plugin in profile.pre_score:
        call = plugin.pre_score if timer is None else timed(timer, "PreScore", plugin.name, plugin.pre_score)
        try:
            status = call(state, pod, rows)
        except FAULTS as fault:
            status = error(fault_text(fault))
        if status.skipped:
            state.skip_score.add(plugin.name)
        elif not status.ok:
            return error(f'running PreScore plugin "{plugin.name}": {status.message}')
    return SUCCESS


def run_post_filter(profile: Profile, state: CycleState, pod: PodInfo, statuses: NodeStatuses) -> PostFilterResult:
    """Run the PostFilter plugins until one succeeds, fails, or finds the pod unresolvable."""
    reasons: list[str] = []
    rejecting_plugin = ""
    nominated: str | None = None
    awaited: Eviction | None = None
    timer = state.timer
    for plugin in profile.post_filter:
        call = plugin.post_filter if timer is None else timed(timer, "PostFilter", plugin.name, plugin.post_filter)
        try:
            result = call(state, pod, statuses)
        except FAULTS as fault:
            result = PostFilterResult(error(fault_text(fault)))
        status = result.status
        if status.ok:
            return result
        if status.code is Code.UNSCHEDULABLE_AND_UNRESOLVABLE:
            return PostFilterResult(status.by(plugin.name), result.nominated_node_name)
        if not status.rejected:
            return PostFilterResult(error(status.message).by(plugin.name))
        reasons.extend(status.reasons)
        rejecting_plugin = rejecting_plugin or plugin.name
        nominated = result.nominated_node_name if result.nominated_node_name is not None else nominated
        awaited = result.awaited or awaited
    return PostFilterResult(unschedulable(*reasons).by(rejecting_plugin), nominated, awaited=awaited)


def run_reserve(profile: Profile, state: CycleState, pod: PodInfo, node_name: str) -> Status:
    """Run the Reserve plugins until one does not succeed."""
    timer = state.timer
    for plugin in profile.reserve:
        call = plugin.reserve if timer is None else timed(timer, "Reserve", plugin.name, plugin.reserve)
        status = guarded(call, state, pod, node_name)
        if status.rejected:
            return status.by(plugin.name)
        if not status.ok:
            return error(f'running Reserve plugin "{plugin.name}": {status.message}')
    return SUCCESS


def run_unreserve(profile: Profile, state: CycleState, pod: PodInfo, node_name: str) -> None:
    """Run Unreserve of all Reserve plugins in reverse order, even if they have not reserved."""
    timer = state.timer
    for plugin in reversed(profile.reserve):
        call = plugin.unreserve if timer is None else timed(timer, "Unreserve", plugin.name, plugin.unreserve)
        try:
            call(state, pod, node_name)
        except FAULTS:
            _LOG.exception("pod %s on node %s: Unreserve of plugin %s failed", pod.key, node_name, plugin.name)


class PermitOutcome(msgspec.Struct, frozen=True):
    """The combined result of Permit. *waits* has the timeout in seconds of each plugin that answered Wait."""

    status: Status
    waits: dict[str, float]


def run_permit(profile: Profile, state: CycleState, pod: PodInfo, node_name: str) -> PermitOutcome:
    """Run the Permit plugins until one rejects the pod or fails."""
    waits: dict[str, float] = {}
    reasons: tuple[str, ...] = ()
    timer = state.timer
    for plugin in profile.permit:
        call = plugin.permit if timer is None else timed(timer, "Permit", plugin.name, plugin.permit)
        timeout_s = 0.0
        try:
            status, timeout_s = call(state, pod, node_name)
        except FAULTS as fault:
            status = error(fault_text(fault))
        if status.rejected:
            return PermitOutcome(status.by(plugin.name), {})
        if status.code is Code.WAIT:
            waits[plugin.name] = min(timeout_s, MAX_PERMIT_WAIT_S)
            reasons = status.reasons
        elif not status.ok:
            return PermitOutcome(error(f'running Permit plugin "{plugin.name}": {status.message}'), {})
    if waits:
        return PermitOutcome(
            Status(Code.WAIT, (*reasons, "one or more plugins asked to wait and no plugin rejected pod")), waits
        )
    return PermitOutcome(SUCCESS, {})


def run_pre_bind_pre_flight(profile: Profile, state: CycleState, pod: PodInfo, node_name: str) -> Status:
    """Return success if any PreBind plugin has work to do for the pod, else skip."""
    has_work = False
    timer = state.timer
    for plugin in profile.pre_bind:
        pre_flight = plugin.pre_bind_pre_flight
        call = pre_flight if timer is None else timed(timer, "PreBindPreFlight", plugin.name, pre_flight)
        status = guarded(call, state, pod, node_name)
        if status.skipped:
            state.skip_pre_bind.add(plugin.name)
        elif status.ok:
            has_work = True
        elif status.code is Code.ERROR:
            return error(f'running PreBindPreFlight "{plugin.name}": {status.message}')
        else:
            return error(
                f'PreBindPreFlight {plugin.name} returned "{status.code.label}", which is unsupported. '
                "It is supposed to return Success, Skip, or Error status"
            )
    return SUCCESS if has_work else Status(Code.SKIP)


async def run_pre_bind(profile: Profile, state: CycleState, pod: PodInfo, node_name: str) -> Status:
    timer = state.timer
    for plugin in profile.pre_bind:
        if plugin.name in state.skip_pre_bind:
            continue
        call = plugin.pre_bind if timer is None else timed_wait(timer, "PreBind", plugin.name, plugin.pre_bind)
        try:
            status = await call(state, pod, node_name)
        except FAULTS as fault:
            status = error(fault_text(fault))
        if status.rejected:
            return status.by(plugin.name)
        if not status.ok:
            return error(f'running PreBind plugin "{plugin.name}": {status.message}')
    return SUCCESS


async def run_bind(profile: Profile, state: CycleState, pod: PodInfo, node_name: str) -> Status:
    """Run the Bind plugins until one does not skip the pod."""
    timer = state.timer
    for plugin in profile.bind:
        call = plugin.bind if timer is None else timed_wait(timer, "Bind", plugin.name, plugin.bind)
        try:
            status = await call(state, pod, node_name)
        except FAULTS as fault:
            status = error(fault_text(fault))
        if status.skipped:
            continue
        if status.rejected:
            return status.by(plugin.name)
        if not status.ok:
            message = f'running Bind plugin "{plugin.name}": {status.message}'
            return NodeChangedStatus(Code.ERROR, (message,)) if status.has_node_changed else error(message)
        return SUCCESS
    return Status(Code.SKIP)


def run_post_bind(profile: Profile, state: CycleState, pod: PodInfo, node_name: str) -> None:
    timer = state.timer
    for plugin in profile.post_bind:
        call = plugin.post_bind if timer is None else timed(timer, "PostBind", plugin.name, plugin.post_bind)
        try:
            call(state, pod, node_name)
        except FAULTS:
            _LOG.exception("pod %s on node %s: PostBind of plugin %s failed", pod.key, node_name, plugin.name)
