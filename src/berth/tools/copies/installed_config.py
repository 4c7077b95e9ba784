"""Derives the configuration that the leader would report from the chart's Deployment and ConfigMap.

Both are only data. No plugin is imported because they name it, apart from those that come with Berth, and no file that
they name is read. The result has no credentials, like the header of a dump.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from berth.api.json_objects import JsonObject
from berth.core.config.field_errors import ConfigError, refuse
from berth.core.config.load import ConfigFile, decode_config
from berth.core.config.options import RunOptions
from berth.core.config.types import DEFAULT_SCHEDULER_NAME, KubeSchedulerConfiguration
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.tools.configs.config_warnings import is_lease_of_kube_scheduler
from berth.tools.copies.assumed_config import server_of
from berth.tools.copies.copy_configs import config_for, first_loadable, idle_scheduler
from berth.tools.copies.missing_plugins import plugins_not_at_hand, without_plugins
from berth.tools.copies.options import CopyOptions, Rules
from berth.tools.explain.formatting import listed
from berth.tools.records.capture import header_of
from berth.tools.sources.installations import Installation, installations_in, kube_scheduler_leads
from berth.tools.sources.recorded import scheduler_facts

# The flags that change decisions, or choose the Lease. All others are ignored, such as --plugin and --kubeconfig.
_FLAGS_IN_USE: Final = frozenset(
    {
        *("autoscaler-patience", "cluster-grows", "eviction-delay", "held-room"),
        *("emulated-version", "feature-gates", "min-compatibility-version"),
        *("leader-elect", "leader-elect-resource-name", "leader-elect-resource-namespace"),
    }
)


class _Loaded(NamedTuple):
    facts: Snapshot
    config: KubeSchedulerConfiguration


def installed_facts(options: CopyOptions, objects: Sequence[JsonObject], version: str | None) -> Snapshot:
    """Return the configuration of the Berth that the *objects* install, as a snapshot without objects.

    *version* is that of the API server, if known. If no release applies, the snapshot has no configuration. Its notes
    then say why a release that exists was not used.
    """
    loaded = list[_Loaded]()
    notes = list[str]()
    for each in installations_in(objects, options.leader.namespace):
        try:
            loaded.append(_loaded(options, each, version))
        except (ConfigError, InputError) as error:
            reason = " ".join(str(error).split())
            notes.append(f"The configuration of the Deployment {each.name} is not used: {reason}")
    if loaded and kube_scheduler_leads(objects):
        loaded = [each for each in loaded if not is_lease_of_kube_scheduler(each.config.leader_election)]
    chosen = _chosen(loaded, options.leader.scheduler_name)
    if len(chosen) == 1:
        return replace(chosen[0].facts, notes=(*chosen[0].facts.notes, *notes))
    if chosen:
        names = listed(sorted(name for each in chosen for name in _profile_names(each)), "or")
        start = f"{len(chosen)} schedulers are installed in {options.leader.namespace}"
        notes.append(f"{start}. To use the configuration of one, pass --scheduler-name with {names}.")
    return Snapshot(notes=tuple(notes))


def _chosen(loaded: Sequence[_Loaded], scheduler_name: str) -> Sequence[_Loaded]:
    """Choose among releases as `LeaderChoice.find_for_copy` chooses among leaders."""
    serving = [each for each in loaded if scheduler_name in ("", *_profile_names(each))]
    return serving or (loaded if scheduler_name == DEFAULT_SCHEDULER_NAME else [])


def _profile_names(loaded: _Loaded) -> list[str]:
    return [each.scheduler_name for each in loaded.config.profiles]


def _loaded(options: CopyOptions, installation: Installation, version: str | None) -> _Loaded:
    """Raises `ConfigError`, and `InputError` for an invalid flag."""
    flags = options.parse_flags(list(_arguments_in_use(installation.arguments)))
    own = options.rules.flags
    rules = Rules((), replace(flags, plugin=own.plugin, plugin_dir=own.plugin_dir))
    file = _well_formed_file(installation, flags, version)
    source = Snapshot(config=file.document, version=version, origin=f"the Deployment {installation.name}")
    missing = plugins_not_at_hand(file, own)
    source = first_loadable(rules, without_plugins(source, missing) if missing else [source])
    effective = config_for(rules, source)
    server = server_of(source, flags.emulated_version)
    header = header_of(idle_scheduler(effective), effective.row.minor, source.now_s, server=server)
    facts = scheduler_facts(replace(header, seed=source.seed), source.origin)
    facts = replace(facts, notes=(*source.notes, *installation.notes), deployment=installation.name)
    return _Loaded(facts, effective.config)


def _well_formed_file(installation: Installation, flags: RunOptions, version: str | None) -> ConfigFile:
    """Parse the ConfigMap's file, and check its fields but not its plugins. Raises `ConfigError` with lines."""
    file = ConfigFile(installation.config_place, installation.config_text.encode(errors="replace"))
    defaults = config_for(Rules((), flags), Snapshot(version=version))
    faults = list(file.faults)
    try:
        decode_config(file.document, defaults.row, defaults.features.gates, faults)
        refuse(faults)
    except ConfigError as error:
        raise file.locate(error) from error
    return file


def _arguments_in_use(arguments: Sequence[str]) -> Iterator[str]:
    """Yield the flags of `_FLAGS_IN_USE`, each with its value, which may be the next argument."""
    is_in_use = False
    for word in arguments:
        if word.startswith("-"):
            is_in_use = word.removeprefix("--").partition("=")[0].replace("_", "-") in _FLAGS_IN_USE
        if is_in_use:
            yield word
