"""Finds settings that are valid but probably not meant."""

from collections.abc import Iterator, Mapping
from typing import Final

from berth.core.config.effective import ConfigLoader
from berth.core.config.field_errors import ConfigError, Fault, FaultKind, closest
from berth.core.config.types import (
    DEFAULT_SCHEDULER_NAME,
    MULTI_POINT,
    KubeSchedulerConfiguration,
    KubeSchedulerProfile,
    LeaderElection,
)
from berth.core.framework.profile import ALL, Profile

_WITHOUT_FILTER: Final = {
    "NodeResourcesFit": "that have no room for them",
    "NodeUnschedulable": "that are cordoned",
    "TaintToleration": "whose taints they do not tolerate",
    "NodeAffinity": "that they do not select",
    "NodePorts": "whose host ports are taken",
    "VolumeBinding": "that cannot reach their volumes",
}
_SHARED_LEASE: Final = (
    f"kube-system/kube-scheduler is kube-scheduler's lease, but no profile is named {DEFAULT_SCHEDULER_NAME}: "
    f"Berth schedules nothing while kube-scheduler leads, and the pods of {DEFAULT_SCHEDULER_NAME} wait while Berth "
    "leads; give the lease another name, such as berth"
)


def config_warnings(
    loader: ConfigLoader, config: KubeSchedulerConfiguration, profiles: Mapping[str, Profile]
) -> list[str]:
    """Return a warning for each setting that is valid but probably not meant, with its place in the file.

    *profiles* were built from *config*.
    """
    paths = {f"profiles[{index}]": spec for index, spec in enumerate(config.profiles)}
    found = [each for path, spec in paths.items() for each in _warnings(path, spec, profiles[spec.scheduler_name])]
    if is_lease_of_kube_scheduler(config.leader_election) and DEFAULT_SCHEDULER_NAME not in profiles:
        found.append(_warning("leaderElection.resourceName", _SHARED_LEASE))
    unused = []
    if loader.user_plugins:
        from berth.core.extending import plugin_warnings  # noqa: PLC0415 - only users' plugins need that package

        for path, spec in paths.items():
            late = plugin_warnings.late_post_filters(spec, profiles[spec.scheduler_name])
            found += (_warning(f"{path}.plugins", text) for text in late)
        unused = [f"warning: {text}" for text in plugin_warnings.not_enabled(loader.user_plugins, [config])]
    return [*map(str, loader.locate(ConfigError(found)).faults), *unused]


def is_lease_of_kube_scheduler(election: LeaderElection) -> bool:
    """Return whether Berth uses kube-scheduler's Lease, so that only one of the two leads at a time."""
    lease = election.resource_namespace, election.resource_name
    return bool(election.leader_elect) and lease == ("kube-system", "kube-scheduler")


def _warnings(path: str, spec: KubeSchedulerProfile, profile: Profile) -> Iterator[Fault]:
    filters = {plugin.name for plugin in profile.filter}
    for name, nodes in _WITHOUT_FILTER.items():
        if name not in filters:
            yield _warning(f"{path}.plugins{_disabled_at(spec, name)}", f"without {name}, pods go to nodes {nodes}")
    for index, entry in enumerate(spec.plugin_config):
        if entry.name not in spec.enabled_names():
            text = f"{entry.name} is not enabled, so its arguments have no effect"
            yield _warning(f"{path}.pluginConfig[{index}].name", text, closest(entry.name, profile.plugins))


def _disabled_at(spec: KubeSchedulerProfile, name: str) -> str:
    for point in ("filter", MULTI_POINT):
        for index, entry in enumerate(spec.plugins[point].disabled):
            if entry.name in (name, ALL):
                return f".{point}.disabled[{index}]"
    return ""


def _warning(path: str, text: str, meant: str = "") -> Fault:
    return Fault(path, FaultKind.OTHER, detail=f"warning: {text}", meant=meant)
