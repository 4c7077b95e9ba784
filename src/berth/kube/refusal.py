"""Distinguishes a missing permission or an absent API from the brief 403 or 404 of a starting API server."""

import logging
import math
from collections.abc import Callable
from http import HTTPStatus
from typing import Final

from berth.kube.clock import Clock
from berth.kube.discovery import is_starting
from berth.kube.errors import ApiError, ForbiddenError, KubeError, NotFoundError
from berth.kube.session import Api

_LOG = logging.getLogger(__name__)

_LASTING_S: Final = 10.0  # a starting server loads its RBAC roles within this time; until then, even /readyz may be 403
_STARTING_S: Final = 60.0  # as for discovery; a server that is unready for longer has another fault


class Refusal:
    """Judges the errors of one kind's lists and watches. *changed* is called whenever `is_final` changes.

    Attributes:
        is_final: True if a ready server keeps answering 403, 404 or 405, so that waiting cannot help.
    """

    def __init__(self, session: Api, clock: Clock, changed: Callable[[], None]) -> None:
        self.is_final = False
        self._session = session
        self._clock = clock
        self._changed = changed
        self._since_s = math.inf
        self._unready_s = -math.inf  # when the server was last seen unready

    async def note_error(self, error: KubeError, *, was_served: bool) -> None:
        """Judge *error*. If the kind *was_served* before, a refusal is final only after it has lasted 10 s."""
        cannot_watch = isinstance(error, ApiError) and error.status == HTTPStatus.METHOD_NOT_ALLOWED
        if not (cannot_watch or isinstance(error, ForbiddenError | NotFoundError)):
            self._since_s = math.inf
            return
        now_s = self._clock.monotonic()
        self._since_s = min(self._since_s, now_s)
        if self.is_final or (was_served and now_s < self._since_s + _LASTING_S):
            return
        if now_s < self._since_s + _STARTING_S:
            if not await self._is_server_ready():
                self._unready_s = now_s
                return
            if was_served and now_s < self._unready_s + _LASTING_S:
                return
        self.is_final = True
        self._changed()

    def note_success(self) -> None:
        self._since_s = math.inf
        self.doubt()

    def doubt(self) -> None:
        """Reset `is_final`, so that the next answer decides again."""
        if self.is_final:
            self.is_final = False
            self._changed()

    async def _is_server_ready(self) -> bool:
        try:
            return not await is_starting(self._session)
        except KubeError as error:
            _LOG.info("the API server's readiness is unknown: %s", error)
            return False
