"""The features, the profiles and the time under which a vector is evaluated."""

from collections.abc import Mapping
from typing import Final

from hack.suites.conformance.records import Vector
from hack.suites.conformance.scenario import ScenarioCluster
from testkit.builders.config import features_of, row_of
from testkit.builders.versioned import configuration, features

from berth.core.config.features import Features
from berth.core.config.types import KubeSchedulerConfiguration
from berth.core.framework.handle import Handle
from berth.core.framework.profile import Profile
from berth.core.registry import IN_TREE
from berth.core.scheduling.profiles import Subscriptions, build_profiles

NOW_S: Final = 1_782_864_000.0  # 2026-07-01, later than all timestamps in the vectors


def recorded_features(vector: Vector) -> Features:
    """The features of the vector's version, with its gates. A version without a patch release means the newest."""
    return features_of(row_of(vector.version), vector.gates) if vector.gates else features(vector.version)


def recorded_configuration(vector: Vector) -> KubeSchedulerConfiguration:
    """The vector's configuration, with the defaults of its version and gates.

    Raises:
        ConfigError: it is refused.
    """
    return configuration(vector.version, vector.config, vector.gates)


def profiles(vector: Vector, world: ScenarioCluster) -> Mapping[str, Profile]:
    """Build the vector's profiles on its cluster, by scheduler name.

    Raises:
        ConfigError: one cannot be built.
    """
    own = recorded_features(vector)
    handle = Handle(cluster=world.cluster, gates=own.gates, behaviours=own.behaviours, clock=lambda: NOW_S)
    built = build_profiles(recorded_configuration(vector), handle, IN_TREE)
    Subscriptions(world.cluster).update(plugin for each in built.values() for plugin in each.plugins.values())
    return built
