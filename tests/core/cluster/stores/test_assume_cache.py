"""An assumed object lasts until the API server sends another version, or until it is restored."""

import msgspec
import pytest
from testkit.builders.storage import a_claim, a_volume

from berth.api.storage import PersistentVolume
from berth.core.cluster.stores.assume_cache import AssumeCache, AssumeError
from berth.core.cluster.stores.kinds import PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM
from berth.core.cluster.stores.objects import Objects


def changed(volume: PersistentVolume, *, version: str | None = None) -> PersistentVolume:
    """The volume with the scheduler's change, or a version from another writer."""
    meta = msgspec.structs.replace(volume.metadata, annotations={"mark": "ours" if version is None else "theirs"})
    if version is not None:
        meta = msgspec.structs.replace(meta, resource_version=version)
    return msgspec.structs.replace(volume, metadata=meta)


def a_cache(volume: PersistentVolume) -> tuple[Objects, AssumeCache[PersistentVolume]]:
    objects = Objects()
    cache = AssumeCache(objects, PERSISTENT_VOLUME)
    objects.put(PERSISTENT_VOLUME, volume)
    return objects, cache


def test_an_assumed_object_is_returned() -> None:
    volume = a_volume("pv")
    objects, cache = a_cache(volume)
    other = a_volume("other")
    objects.put(PERSISTENT_VOLUME, other)
    ours = changed(volume)
    cache.assume(ours)
    assert cache.get("pv") is ours
    assert list(cache.list()) == [ours, other]
    assert objects.get(PERSISTENT_VOLUME, "pv") is volume


def test_restoring_returns_the_original() -> None:
    volume = a_volume("pv")
    _, cache = a_cache(volume)
    ours = changed(volume)
    cache.assume(ours)
    cache.restore(ours)
    cache.restore(ours)
    assert cache.get("pv") is volume


def test_only_the_last_assumption_can_be_undone() -> None:
    volume = a_volume("pv")
    _, cache = a_cache(volume)
    first = changed(volume)
    second = changed(volume)
    cache.assume(first)
    cache.assume(second)
    cache.restore(first)
    assert cache.get("pv") is second


def test_another_version_replaces_the_assumed_one() -> None:
    volume = a_volume("pv")
    objects, cache = a_cache(volume)
    ours = changed(volume)
    theirs = changed(volume, version="2")
    cache.assume(ours)
    objects.put(PERSISTENT_VOLUME, theirs)
    assert cache.get("pv") is theirs
    cache.restore(ours)
    assert cache.get("pv") is theirs


def test_the_same_version_shown_again_changes_nothing() -> None:
    volume = a_volume("pv")
    objects, cache = a_cache(volume)
    ours = changed(volume)
    cache.assume(ours)
    objects.put(PERSISTENT_VOLUME, a_volume("pv"))
    assert cache.get("pv") is ours


def test_a_deletion_removes_the_assumed_object() -> None:
    volume = a_volume("pv")
    objects, cache = a_cache(volume)
    cache.assume(changed(volume))
    objects.remove(PERSISTENT_VOLUME, "pv")
    assert cache.get("pv") is None
    assert list(cache.list()) == []


def test_an_older_version_or_a_missing_object_cannot_be_assumed() -> None:
    volume = changed(a_volume("pv"), version="2")
    _, cache = a_cache(volume)
    with pytest.raises(AssumeError, match=r'"pv" is out of sync \(stored: 2, assume: 1\)'):
        cache.assume(changed(volume, version="1"))
    with pytest.raises(AssumeError, match='could not find object "gone"'):
        cache.assume(a_volume("gone"))
    assert cache.get("pv") is volume


def test_versions_that_cannot_be_compared_must_be_the_same() -> None:
    volume = changed(a_volume("pv"), version="a")
    _, cache = a_cache(volume)
    with pytest.raises(AssumeError, match=r'"pv" is out of sync \(stored: a, assume: b\)'):
        cache.assume(changed(volume, version="b"))


def test_a_written_version_wins_over_older_watch_events() -> None:
    volume = a_volume("pv")
    objects, cache = a_cache(volume)
    written = changed(volume, version="10")
    cache.assume(written)
    objects.put(PERSISTENT_VOLUME, changed(volume, version="9"))
    assert cache.get("pv") is written
    objects.put(PERSISTENT_VOLUME, later := changed(volume, version="11"))
    assert cache.get("pv") is later


def test_namespaces_separate_objects_of_one_name() -> None:
    objects = Objects()
    cache = AssumeCache(objects, PERSISTENT_VOLUME_CLAIM)
    here = a_claim("data", namespace="here")
    there = a_claim("data", namespace="there")
    objects.put(PERSISTENT_VOLUME_CLAIM, here)
    objects.put(PERSISTENT_VOLUME_CLAIM, there)
    ours = a_claim("data", namespace="here", selected_node="n1")
    cache.assume(ours)
    assert (cache.get("data", "here"), cache.get("data", "there")) == (ours, there)


def test_listeners_get_the_old_and_the_new_object() -> None:
    volume = a_volume("pv")
    objects, cache = a_cache(volume)
    heard: list[tuple[PersistentVolume | None, PersistentVolume | None]] = []
    cache.feed.follow(lambda old, new: heard.append((old, new)))
    ours = changed(volume)
    theirs = changed(volume, version="2")
    cache.assume(ours)
    objects.put(PERSISTENT_VOLUME, volume)
    cache.restore(ours)
    cache.assume(ours)
    objects.put(PERSISTENT_VOLUME, theirs)
    objects.remove(PERSISTENT_VOLUME, "pv")
    assert heard == [(None, volume), (volume, ours), (ours, volume), (volume, ours), (ours, theirs), (theirs, None)]


def test_a_restore_of_etcd_ends_the_assumption() -> None:
    objects, cache = a_cache(changed(a_volume("pv"), version="8"))
    written = changed(a_volume("pv"), version="9")
    cache.assume(written)
    objects.put(PERSISTENT_VOLUME, written)
    restored = changed(a_volume("pv"), version="5")
    objects.put(PERSISTENT_VOLUME, restored)
    assert cache.get("pv") is restored
