"""Runs the controllers of `berth.simulated.controllers` on the registry of an embedded API server.

The registry reports every change as it is written, so the controllers' data is never stale.
"""

import asyncio
import logging
from contextlib import suppress
from datetime import timedelta
from typing import Final

from berth.simulated.apiserver.kinds.errors import StatusError
from berth.simulated.apiserver.kinds.served_resources import ServedResource
from berth.simulated.apiserver.storage.controller_writes import write_step
from berth.simulated.apiserver.storage.object_registry import ObjectRegistry
from berth.simulated.apiserver.storage.store import Change
from berth.simulated.controllers.controllers import Controllers, ReconcileError
from berth.simulated.controllers.plan import API_VERSIONS, Plan, Step, event
from berth.simulated.controllers.state import id_of

_REST: Final = 5  # sleep this many times as long as a reconciliation took
_RETRY: Final = timedelta(seconds=5)  # after a rejected write: soon enough for a demo, and no busy loop
_LOG = logging.getLogger(__name__)


class ControllerManager:
    """Runs the controllers over one registry. It notes changes of objects as soon as it is made."""

    def __init__(self, registry: ObjectRegistry) -> None:
        self._registry = registry
        self._controllers = Controllers()
        self._changed = asyncio.Event()
        self._resources: dict[str, ServedResource] = {}
        for resource in registry.table:
            for entry in registry.store.collection(resource).entries():
                self._controllers.observe(self._name(resource), entry.obj)
        registry.store.observe(self._see)

    async def run(self) -> None:
        """Reconcile objects until cancelled."""
        time = asyncio.get_running_loop().time
        while True:
            self._changed.clear()
            began_s = time()
            while plan := self._next():
                # Reconciling a workload takes longer the more pods it has, and each pod causes several changes. So
                # rest, and handle the changes of that time together.
                rest_s = _REST * (time() - began_s)
                self._carry_out(plan)
                await asyncio.sleep(rest_s)
                began_s = time()
            await asyncio.sleep(_REST * (time() - began_s))
            at = self._controllers.next_at
            wait_s = None if at is None else max((at - self._registry.clock()).total_seconds(), 0.0)
            with suppress(TimeoutError):
                await asyncio.wait_for(self._changed.wait(), wait_s)

    def _next(self) -> Plan | None:
        while True:
            try:
                return self._controllers.next(self._registry.clock())
            except ReconcileError as error:
                _LOG.warning("a controller failed on %s, and skips it until it changes: %r", error, error.__cause__)

    def _name(self, resource: ServedResource) -> str:
        """Return the name by which the controllers know a kind.

        A custom resource gets a name that no built-in kind has.
        """
        name = resource.built_in_kind or resource.qualified
        self._resources.setdefault(name, resource)
        return name

    def _see(self, resource: ServedResource, change: Change) -> None:
        self._controllers.observe(self._name(resource), change.entry.obj, gone=change.kind == "DELETED")
        self._changed.set()

    def _carry_out(self, plan: Plan) -> None:
        for step in plan.steps:
            try:
                self._do(step)
            except StatusError as error:
                if step.kind == "Event" or error.reason == "NotFound":
                    continue  # the namespace is being deleted, or the object was deleted meanwhile
                self._controllers.requeue(plan, plan.now + _RETRY)
                self._report(plan, step, error)
                return
            except Exception:  # noqa: BLE001 - one object must not end all controllers
                _LOG.exception("a controller's write failed: %s %s", step.verb, id_of(step.kind, step.obj))
                return

    def _report(self, plan: Plan, step: Step, error: StatusError) -> None:
        _LOG.info("a controller's write was refused: %s %s: %s", step.verb, id_of(step.kind, step.obj), error)
        if plan.kind in API_VERSIONS:
            words = f"Error creating: {error}" if step.verb == "create" else f"Error: {error}"
            told = event(plan.kind, plan.obj, plan.now, "FailedCreate", words, warning=True)
            with suppress(StatusError):
                self._do(Step("create", "Event", told))

    def _do(self, step: Step) -> None:
        registry = self._registry
        if step.kind == "Event":
            write_step(registry, registry.table.served("", "v1", "events"), step)
            return
        resource = self._resources.get(step.kind) or next(
            each for each in registry.table if self._name(each) == step.kind
        )
        write_step(registry, resource, step)
