"""Loads the configuration of a copy of a cluster: the one that the user names, that of the source, or the default."""

from collections.abc import Iterable, Sequence
from itertools import chain
from typing import Any

from msgspec.structs import replace

from berth.api.json_objects import items
from berth.core.cluster.stores.objects import Kind
from berth.core.config.effective import EffectiveConfig
from berth.core.config.field_errors import ConfigError
from berth.core.config.load import ConfigFile, default_config
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.core.config.versions import resolve_version
from berth.core.scheduler import Scheduler
from berth.simulated.worlds.loading import gates_in_use
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.tools.configs.config_loading import load_config, registry_of
from berth.tools.copies.assumed_config import (
    for_sources,
    quota_caveat,
    schedulers_with_gangs,
    with_assumed_plugins,
)
from berth.tools.copies.missing_plugins import without_missing_plugins
from berth.tools.copies.options import DEFAULT_CONFIG, Rules
from berth.tools.copies.signs_of_berth import schedulers_with_quotas, shows_disabled_preemption
from berth.tools.simulate.table_jobs import is_from_table


def loadable_facts(rules: Rules, leader: Snapshot) -> tuple[Snapshot, Sequence[Kind[Any]]]:
    """Return *leader* without the plugins that this command cannot load, and the kinds that the other plugins watch.

    Raises:
        ConfigError: the configuration is invalid for another reason.
    """
    facts = first_loadable(rules, chain([leader], without_missing_plugins(leader, rules.run_options())))
    return facts, idle_scheduler(config_of_copy(rules, facts)).kinds


def first_loadable(rules: Rules, variants: Iterable[Snapshot]) -> Snapshot:
    """Return the first of the *variants* whose configuration is valid. Else raise the first one's `ConfigError`."""
    errors = []
    for each in variants:
        try:
            config_for(rules, each)
        except ConfigError as error:
            errors.append(error)
        else:
            return each
    raise errors[0]


def watched_by_plugins(rules: Rules) -> list[Kind[Any]]:
    configs = (load_config(rules.run_options(file)).provisional() for file in rules.config_files)
    return [kind for each in configs for kind in idle_scheduler(each).kinds]


def config_for(rules: Rules, snapshot: Snapshot, file: str | None = None) -> EffectiveConfig:
    """Load the configuration in *file*, or else that of the last ``--config``, of the source, or the default."""
    file = file or rules.last_file
    options = rules.run_options(file)
    row, _ = resolve_version(options.emulated_version, snapshot.version)
    gates = snapshot.gates if snapshot.config is not None else {**gates_in_use(snapshot), **snapshot.gates}
    known = {name: is_on for name, is_on in gates.items() if name in row.gates}
    recorded = (
        None
        if file or snapshot.config is None
        else ConfigFile(f"the configuration of {snapshot.origin}", snapshot.config)
    )
    loader = load_config(replace(options, feature_gates={**known, **options.feature_gates}), recorded)
    effective = loader.for_server(snapshot.version)
    try:
        idle_scheduler(effective)
    except ConfigError as error:
        raise loader.locate(error) from error
    return effective


def config_of_copy(rules: Rules, snapshot: Snapshot, file: str | None = None) -> EffectiveConfig:
    """Load the configuration as `config_for` does, and add a profile for kube-scheduler if Berth runs beside it.

    Without that profile, moved pods and the pods of DaemonSets would never get a node on the copy. It is added after
    the validation, which wants the same QueueSort plugin in all profiles.
    """
    file = file or rules.last_file
    assumed = snapshot if file else with_assumed_plugins(snapshot)
    effective = config_for(rules, assumed, file)
    names = {DEFAULT_SCHEDULER_NAME}
    if file == DEFAULT_CONFIG:  # it must place the same pods as the configurations that it is compared with
        names.update(it.get("schedulerName", DEFAULT_SCHEDULER_NAME) for it in items(snapshot.config or {}, "profiles"))
        others = (config_for(rules, snapshot, each).config for each in rules.config_files if each != file)
        names.update(profile.scheduler_name for each in others for profile in each.profiles)
    own = effective.config.profiles
    (default,) = default_config(effective.row, effective.features.gates).profiles
    added = [replace(default, scheduler_name=name) for name in sorted(names - {it.scheduler_name for it in own})]
    note = f"{file} has no profile {DEFAULT_SCHEDULER_NAME}, so the pods of that scheduler get the default plugins."
    note += quota_caveat(effective)
    if own and any(map(is_from_table, snapshot.objects)):
        note += f" This does not affect the jobs of a CSV file, which use the profile {own[0].scheduler_name}."
    notes = (note,) if added and file not in ("", DEFAULT_CONFIG) else assumed.notes[len(snapshot.notes) :]
    config = replace(effective.config, profiles=(*own, *added))
    if not file and shows_disabled_preemption(snapshot):  # the user may be unable to read the real configuration
        config = replace(config, preemption=False)
    is_known = file != DEFAULT_CONFIG and bool(file or snapshot.config is not None)
    effective = replace(
        effective,
        config=config,
        notes=notes,
        is_second=bool(added),
        assumed_profiles=frozenset(each.scheduler_name for each in (added if is_known else config.profiles)),
        profiles_of_kube_scheduler=frozenset(each.scheduler_name for each in added) & {DEFAULT_SCHEDULER_NAME},
    )
    return for_sources(effective, snapshot, rules.flags.emulated_version)


def idle_scheduler(effective: EffectiveConfig) -> Scheduler:
    return Scheduler(effective.config, effective.features, registry=registry_of(effective))


def check_one_config(rules: Rules) -> None:
    """Raise `InputError` if the user has named several configurations."""
    if len(rules.config_files) > 1:
        raise InputError(f"--config: want one, got {len(rules.config_files)}; berth simulate compares configurations")


def world_with_quotas(rules: Rules, snapshot: Snapshot) -> SimulatedCluster:
    """Make a copy of a cluster. If no configuration is known, it gets the one that its queues call for."""
    check_one_config(rules)
    if not rules.config_files:
        names = {DEFAULT_SCHEDULER_NAME, *schedulers_with_quotas(snapshot), *schedulers_with_gangs(snapshot)}
        snapshot = with_assumed_plugins(snapshot, names)
    return SimulatedCluster(snapshot, config_of_copy(rules, snapshot))
