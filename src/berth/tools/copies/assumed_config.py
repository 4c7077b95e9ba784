"""Adapts the configuration of a copy to its sources: to what they lack, and to the schedulers that their pods name."""

import re
from collections.abc import Collection, Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, items, section
from berth.api.owner_groups import NAME_PREFIX, is_made_by_berth
from berth.api.volcano import GROUP_ANNOTATIONS
from berth.core.batch.quotas.queue_readers import READERS
from berth.core.config.effective import EffectiveConfig
from berth.core.config.load import default_config
from berth.core.config.releases import MINORS, numbers_of
from berth.core.config.types import DEFAULT_SCHEDULER_NAME, KubeSchedulerProfile
from berth.core.config.versions import is_served, notes_on_version, unserved_version
from berth.simulated.worlds.loading import gates_in_use
from berth.simulated.worlds.snapshot import AssumedScheduler, Snapshot
from berth.tools.copies.assumed_network import PLUGIN, assumed_network
from berth.tools.copies.signs_of_berth import schedulers_of_berth
from berth.tools.explain.facts.provider_schedulers import WITH_DEFAULT_FILTERS
from berth.tools.explain.formatting import listed

_CLAIMS: Final = "persistentvolumeclaims"
_VOLUMES: Final = "persistentvolumes"
_CAPACITIES: Final = "csistoragecapacities"
_VOLUME_READERS: Final = {  # the filters that would take an unknown object for a missing one
    _CLAIMS: ("VolumeBinding", "VolumeZone", "NodeVolumeLimits", "VolumeRestrictions"),
    _VOLUMES: ("VolumeBinding", "VolumeZone", "NodeVolumeLimits"),
    "storageclasses": ("VolumeBinding", "VolumeZone"),
    "csinodes": ("NodeVolumeLimits",),
    _CAPACITIES: ("VolumeBinding",),
}
_DEVICE_READERS: Final = dict.fromkeys(("resourceclaims", "resourceslices", "deviceclasses"), ("DynamicResources",))
_RELEASE: Final = re.compile(r"v?(\d{1,4}\.\d{1,4}\.\d{1,4})")
_CONFIG_HEAD: Final = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}


def for_sources(effective: EffectiveConfig, snapshot: Snapshot, emulated_version: str | None) -> EffectiveConfig:
    """Adapt the configuration to what the *snapshot* has and lacks, with a note for each change."""
    named = {str(_pod_spec(each).get("schedulerName")) for each in snapshot.objects}
    effective = with_default_rules(effective, [name for name in WITH_DEFAULT_FILTERS if name in named], snapshot)
    notes = *effective.notes, *version_notes(effective, snapshot, emulated_version)
    pending = (each for each in snapshot.objects if each["kind"] == "Pod" and not _pod_spec(each).get("nodeName"))
    admitted = frozenset(filter(None, (each["metadata"].get("uid") for each in pending)))
    effective = replace(effective, notes=notes, admitted_pods=admitted)
    return _without_blind_filters(effective, snapshot)


def assumed_scheduler(snapshot: Snapshot) -> AssumedScheduler:
    """Return the program that presumably serves ``default-scheduler``, or "" if the configuration is known.

    That is kube-scheduler, unless its reports show Berth. Manifests that come from no cluster, and ask for a network
    topology, are a question about Berth too.
    """
    if snapshot.config is not None:
        return snapshot.assumed_scheduler
    has_exported_pods = any(each["kind"] == "Pod" and each["metadata"].get("uid") for each in snapshot.objects)
    is_plan = not (snapshot.version or snapshot.running or has_exported_pods)
    is_berth = DEFAULT_SCHEDULER_NAME in schedulers_of_berth(snapshot) or (is_plan and assumed_network(snapshot))
    return "Berth" if is_berth else "kube-scheduler"


def with_assumed_plugins(snapshot: Snapshot, with_quotas: Collection[str] = ()) -> Snapshot:
    """Give a snapshot without a configuration one with the plugins that its objects call for, and a note that says so.

    These are the plugins for the network, and those for quotas in the profiles *with_quotas*. If the snapshot assumes
    kube-scheduler, the profile ``default-scheduler`` gets none of them.
    """
    if snapshot.config is not None:
        return snapshot
    kinds = {f"{each['kind']}.{each['apiVersion'].partition('/')[0]}" for each in snapshot.objects}
    api = next((name for name, reader in READERS.items() if with_quotas and reader.kind.name in kinds), None)
    is_default_berth = snapshot.assumed_scheduler != "kube-scheduler"
    network = assumed_network(snapshot) if is_default_berth or api else None
    if api is None and network is None:
        return snapshot
    of_quotas = ["CapacityScheduling", *["VolcanoGangs"] * (api == "Volcano")] if api else []  # as the chart does
    of_network = network.plugins if network else []
    args = {"CapacityScheduling": {"queuesFrom": api}, PLUGIN: {"levels": network.levels if network else []}}
    plugins = {DEFAULT_SCHEDULER_NAME: of_network} if network and is_default_berth else {}
    plugins |= dict.fromkeys(with_quotas if api else (), enabled := list(dict.fromkeys((*of_quotas, *of_network))))
    config: JsonObject = {**_CONFIG_HEAD, "profiles": [_profile(name, plugins[name], args) for name in sorted(plugins)]}
    groups = (each for each in snapshot.objects if each["kind"] == "PodGroup")
    if any(is_made_by_berth(section(group["metadata"], "labels")) for group in groups):
        config["groupsForOwners"] = True
    start = f"No configuration is known, so the scheduler's defaults are assumed, plus {listed(enabled)}."
    note = " ".join(filter(None, (start, network and network.note, "Pass yours with --config.")))
    gates = {**gates_in_use(snapshot), **snapshot.gates}
    return replace(snapshot, config=config, gates=gates, notes=(*snapshot.notes, note))


def _profile(scheduler_name: str, enabled: Collection[str], args: Mapping[str, object]) -> JsonObject:
    sorters = {"queueSort": {"disabled": [{"name": "Coscheduling"}]}} if "Coscheduling" in enabled else {}
    return {
        "schedulerName": scheduler_name,
        "plugins": {"multiPoint": {"enabled": [{"name": name} for name in enabled]}, **sorters},
        "pluginConfig": [{"name": name, "args": args[name]} for name in enabled if name in args],
    }


def schedulers_with_gangs(snapshot: Snapshot) -> set[str]:
    """Return the schedulers whose pods name a PodGroup of Volcano, or belong to an owner for which one was made."""
    names = {each["metadata"].get("name") for each in snapshot.objects if each["kind"] == "PodGroup"}

    def is_member(meta: JsonObject) -> bool:
        of_owners = (f"{NAME_PREFIX}{owner.get('uid')}" for owner in items(meta, "ownerReferences"))
        return not names.isdisjoint(of_owners) or any(key in _field(meta, "annotations") for key in GROUP_ANNOTATIONS)

    members = (each for each in snapshot.objects if each["kind"] == "Pod" and is_member(each["metadata"]))
    schedulers = {str(_pod_spec(each).get("schedulerName") or DEFAULT_SCHEDULER_NAME) for each in members}
    for pod, *_ in snapshot.running:
        if any(f"{NAME_PREFIX}{owner.uid}" in names for owner in pod.metadata.owner_references):
            schedulers.add(pod.spec.scheduler_name)
    return schedulers


def server_of(snapshot: Snapshot, emulated_version: str | None) -> str:
    """Return the API server's version if it is unsupported and not overridden, or else an empty string."""
    return unserved_version(emulated_version, snapshot.server or snapshot.version)


def version_notes(effective: EffectiveConfig, snapshot: Snapshot, emulated_version: str | None) -> tuple[str, ...]:
    """Say which rules apply if the sources' version is unsupported. Files show only the versions of their kubelets."""
    minor = effective.row.minor
    if snapshot.version is not None or emulated_version:
        server = server_of(snapshot, emulated_version)
        return notes_on_version(server, minor)
    nodes = (each for each in snapshot.objects if each["kind"] == "Node")
    reported = {str(_field(_field(each, "status"), "nodeInfo").get("kubeletVersion")) for each in nodes}
    versions = [found[1] for each in reported if (found := _RELEASE.match(each))]
    newest = max(versions, key=numbers_of, default="")
    if not newest or is_served(newest):
        return ()
    served = f"Berth supports {MINORS[0]} to {MINORS[-1]}"
    return (f"The newest kubelet is version {newest}, and {served}; acting as {minor}. See --emulated-version.",)


def with_default_rules(effective: EffectiveConfig, names: Collection[str], snapshot: Snapshot) -> EffectiveConfig:
    """Add a default profile for each of the scheduler *names* that has none."""
    own = effective.config.profiles
    names = sorted(set(names) - {each.scheduler_name for each in own})
    if not names:
        return effective
    (default,) = default_config(effective.row, effective.features.gates).profiles
    config = replace(effective.config, profiles=(*own, *(replace(default, scheduler_name=name) for name in names)))
    note = f"The pods of {listed(names)} get the default rules here. That scheduler may prefer other nodes."
    of_kube_scheduler = set(names) & set(WITH_DEFAULT_FILTERS)
    note += quota_caveat(effective)
    effective = replace(
        effective,
        config=config,
        notes=(*effective.notes, note),
        assumed_profiles=effective.assumed_profiles.union(names),
        profiles_of_kube_scheduler=effective.profiles_of_kube_scheduler | of_kube_scheduler,
    )
    return _without_blind_filters(effective, snapshot)


def quota_caveat(effective: EffectiveConfig) -> str:
    """Return the sentence that a note on an added default profile needs if quotas are on, or else an empty string.

    All profiles of one scheduler share its preemption policy, so the pods of the added profile reclaim quota too.
    """
    if not any("CapacityScheduling" in each.enabled_names() for each in effective.config.profiles):
        return ""
    return (
        " Here their new pods also follow the quotas and can reclaim, which holds only for pods that are sent to Berth."
    )


def _without_blind_filters(effective: EffectiveConfig, snapshot: Snapshot) -> EffectiveConfig:
    unknown = dict(_unknown_kinds(snapshot))
    enabled = {name for each in effective.config.profiles for name in each.enabled_names()}
    plugins = enabled & {name for readers in unknown.values() for name in readers}
    if not plugins:
        return effective
    config = replace(effective.config, profiles=tuple(_without(each, plugins) for each in effective.config.profiles))
    note = f"Not checked, because the {listed(unknown)} are unknown: {listed(sorted(plugins))}."
    return replace(effective, config=config, notes=(*effective.notes, note))


def _without(profile: KubeSchedulerProfile, names: Collection[str]) -> KubeSchedulerProfile:
    plugins = {
        point: replace(each, enabled=tuple(it for it in each.enabled if it.name not in names))
        for point, each in profile.plugins.items()
    }
    return replace(profile, plugins=plugins)


def _unknown_kinds(snapshot: Snapshot) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield the kinds that pods need and the sources lack, each with the filters that read it."""
    refused = {**_left_out_of_files(snapshot), **snapshot.refused}
    if snapshot.has_unread_devices:
        refused |= dict.fromkeys(_DEVICE_READERS, ())
    if not refused:
        return
    if not any(section(it, "spec").get("storageCapacity") for it in snapshot.objects if it["kind"] == "CSIDriver"):
        refused.pop(_CAPACITIES, None)
    users = [it for it in snapshot.objects if it["kind"] == "Pod" or not it["metadata"].get("uid")]
    with_volumes = {it["metadata"].get("namespace") for it in users if _has_claims(it)}
    with_devices = {it["metadata"].get("namespace") for it in users if _pod_spec(it).get("resourceClaims")}
    for readers, namespaces in ((_VOLUME_READERS, with_volumes), (_DEVICE_READERS, with_devices)):
        yield from (it for it in readers.items() if it[0] in refused and not namespaces.issubset(refused[it[0]]))


def _left_out_of_files(snapshot: Snapshot) -> dict[str, tuple[str, ...]]:
    """Return the storage kinds that the files omit, although a scheduled pod or a bound claim shows they exist."""
    if snapshot.version is not None:
        return {}
    kinds = {each["kind"] for each in snapshot.objects}
    existing = [each for each in snapshot.objects if each["metadata"].get("uid")]
    if "PersistentVolumeClaim" not in kinds:
        return {_CLAIMS: ()} if any(it["kind"] == "Pod" and _proves_claims(it) for it in existing) else {}
    claims = (each for each in existing if each["kind"] == "PersistentVolumeClaim")
    is_bound = any(_field(each, "status").get("phase") == "Bound" for each in claims)
    return {_VOLUMES: ()} if is_bound and "PersistentVolume" not in kinds else {}


def _proves_claims(pod: JsonObject) -> bool:
    """Return True if the pod's PodScheduled condition shows that its claims exist: the scheduler checks that first."""
    conditions = _field(pod, "status").get("conditions")
    if not _has_claims(pod) or not isinstance(conditions, list):
        return False
    verdicts = [it for it in conditions if isinstance(it, dict) and it.get("type") == "PodScheduled"]
    return any(it.get("reason") != "SchedulingGated" and "not found" not in str(it.get("message")) for it in verdicts)


def _has_claims(obj: JsonObject) -> bool:
    volumes = _pod_spec(obj).get("volumes")
    sources = (each for each in volumes if isinstance(each, dict)) if isinstance(volumes, list) else ()
    is_named = any("persistentVolumeClaim" in each or "ephemeral" in each for each in sources)
    return is_named or bool(items(_field(obj, "spec"), "volumeClaimTemplates"))


def _pod_spec(obj: JsonObject) -> JsonObject:
    spec = _field(obj, "spec")
    return spec if obj["kind"] == "Pod" else _field(_field(spec, "template"), "spec")


def _field(obj: JsonObject, name: str) -> JsonObject:
    """Return the mapping in the field *name*, or an empty one if the unchecked object has something else there."""
    found = obj.get(name)
    return found if isinstance(found, dict) else {}
