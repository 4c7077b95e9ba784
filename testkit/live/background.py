"""Work beside a scenario: a watch of the API server, delayed and repeated calls. All raise their faults at the end."""

import http.client
import json
import socket
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http import HTTPStatus
from typing import Any, Self

from testkit.servers.client import ApiClient, ApiError

from berth.api.json_objects import JsonObject


class Watch:
    """Passes each version of a collection's objects to *follow*, in the API server's order; a context manager.

    Args:
        api: of the cluster.
        path: of the collection.
        follow: gets the object, and whether it was deleted. It is called for the existing objects first.
    """

    def __init__(self, api: ApiClient, path: str, follow: Callable[[JsonObject, bool], object]) -> None:
        self._api = api
        self._path = path
        self._follow = follow
        self._thread = threading.Thread(target=self._run, name=f"watch of {path}")
        self._lock = threading.Lock()  # so that no connection is opened after the end
        self._is_ending = False
        self._fault: Exception | None = None

    def __enter__(self) -> Self:
        listed = self._api.get(self._path)
        for each in listed["items"] or []:
            self._follow(each, False)
        self._version = listed["metadata"]["resourceVersion"]
        self._connect()
        self._thread.start()
        return self

    def __exit__(self, *exc_info: object) -> None:
        with self._lock:
            self._is_ending = True
            if self._fault is None:
                socket.socket.shutdown(self._connection.sock, socket.SHUT_RDWR)
        self._thread.join()
        self._changes.close()
        self._connection.close()
        if self._fault is not None:
            raise self._fault

    def _connect(self) -> None:
        self._connection = self._api._connection()
        self._connection.timeout = None  # a quiet cluster sends nothing
        path = f"{self._path}?watch=1&resourceVersion={self._version}"
        self._connection.request("GET", path, headers={"Authorization": f"Bearer {self._api.token}"})
        self._changes = self._connection.getresponse()
        if self._changes.status != HTTPStatus.OK:
            raise ApiError("GET", path, self._changes.status, self._changes.read().decode())

    def _run(self) -> None:
        try:
            while True:
                while change := self._next_change():
                    self._version = change["object"]["metadata"]["resourceVersion"]
                    self._follow(change["object"], change["type"] == "DELETED")
                with self._lock:  # the server ends the watch of a slow reader
                    if self._is_ending:
                        return
                    self._connection.close()
                    self._connect()
        except Exception as fault:  # noqa: BLE001 - raised at the end, in the scenario's thread
            self._fault = fault

    def _next_change(self) -> JsonObject | None:
        try:
            line = self._changes.readline()
        except OSError, ValueError, http.client.HTTPException:
            if self._is_ending:
                return None
            raise
        if not line.endswith(b"\n"):
            return None
        change: JsonObject = json.loads(line)
        if change["type"] == "ERROR":
            raise ApiError("GET", self._path, change["object"]["code"], json.dumps(change["object"]))
        return change


class DelayedCalls:
    """Makes each call on a thread of its own; a context manager that drops the calls that are not due at its end."""

    def __init__(self) -> None:
        self._threads: list[threading.Thread] = []
        self._faults: list[Exception] = []
        self._ended = threading.Event()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._ended.set()
        for thread in self._threads:
            thread.join()
        if self._faults:
            raise self._faults[0]

    def after(self, delay_s: float, call: Callable[..., object], *arguments: Any) -> None:
        def run() -> None:
            try:
                if not self._ended.wait(delay_s):
                    call(*arguments)
            except Exception as fault:  # noqa: BLE001 - raised at the end, in the scenario's thread
                self._faults.append(fault)

        thread = threading.Thread(target=run, name="delayed call")
        thread.start()
        self._threads.append(thread)


@contextmanager
def repeated(call: Callable[[], object], every_s: float) -> Iterator[None]:
    """Make a call on another thread every *every_s*, or without a pause if the call takes longer."""
    has_ended = threading.Event()

    def repeat() -> None:
        started_s = time.monotonic()
        while not has_ended.wait(started_s + every_s - time.monotonic()):
            started_s = time.monotonic()
            call()

    with ThreadPoolExecutor(1) as pool:
        calls = pool.submit(repeat)
        try:
            yield
        finally:
            has_ended.set()
        calls.result()


def unless_gone(request: Callable[..., object], *arguments: Any) -> None:
    """Make a request about an object that somebody else may have deleted meanwhile."""
    try:
        request(*arguments)
    except ApiError as error:
        if error.status != HTTPStatus.NOT_FOUND:
            raise
