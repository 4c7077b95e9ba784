"""Watches and delayed calls lose neither an event nor a fault."""

import queue
import threading

import pytest
from testkit.live.background import DelayedCalls, Watch, unless_gone
from testkit.live.manifests import a_node
from testkit.servers.client import NODES, ApiError
from testkit.servers.clusters import EmbeddedCluster


@pytest.fixture
def api(tmp_path):
    with EmbeddedCluster(tmp_path) as cluster:
        yield cluster.api


def test_a_watch_passes_existing_objects_and_then_each_change(api):
    seen = queue.Queue()
    api.create(a_node("old"))
    with Watch(api, NODES, lambda node, is_gone: seen.put((node["metadata"]["name"], is_gone))):
        api.create(a_node("new"))
        api.delete(f"{NODES}/old")
        assert [seen.get(timeout=30) for _ in range(3)] == [("old", False), ("new", False), ("old", True)]


def test_faults_in_the_background_are_raised_at_the_end(api):
    called = threading.Semaphore(0)

    def fail(*_):
        called.release()
        raise KeyError("broken")

    with pytest.raises(KeyError, match="broken"), Watch(api, NODES, fail):  # noqa: PT012 - the block's end raises
        api.create(a_node("node"))
        assert called.acquire(timeout=30)
    with pytest.raises(KeyError, match="broken"), DelayedCalls() as calls:  # noqa: PT012 - the same
        calls.after(0, fail)
        assert called.acquire(timeout=30)


def test_a_call_that_is_not_due_at_the_end_is_dropped():
    made = []
    with DelayedCalls() as calls:
        calls.after(3600, made.append, "late")
    assert made == []


def test_only_a_missing_object_is_excused(api):
    unless_gone(api.delete, f"{NODES}/missing")
    api.create(a_node("node"))
    with pytest.raises(ApiError, match="AlreadyExists"):
        unless_gone(api.create, a_node("node"))
