"""Worlds for tests."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from berth.sources.files import read_files
from berth.testing.world_api import AnyObject, manifest_of
from berth.testing.world_config import world_config
from berth.worlds.snapshot import Snapshot
from berth.worlds.world import ClusterWorld

SIX_NODES = Path(__file__).parent.parent / "examples" / "six-nodes"


def world_of(
    *objects: AnyObject,
    config: Mapping[str, Any] | Path | None = None,
    gates: Mapping[str, bool] | None = None,
    plugins: Any = (),
    **options: Any,
) -> ClusterWorld:
    """Objects with a uid exist, and the others are applied. *options* are those of `ClusterWorld`."""
    snapshot = Snapshot([manifest_of(each) for each in objects])
    return ClusterWorld(snapshot, world_config(plugins, {}, config, None, gates or {}), **options)


def six_nodes(*more: AnyObject, **options: Any) -> ClusterWorld:
    """The example, with the pod `indexer`."""
    return world_of(*read_files([SIX_NODES / "now.yaml", SIX_NODES / "indexer.yaml"]).objects, *more, **options)
