"""Loads the copy of the cluster that answers a question, with the rules of each pod's scheduler."""

from msgspec.structs import replace

from berth.api.json_objects import items
from berth.core.config.types import DEFAULT_SCHEDULER_NAME
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import AssumedScheduler, Snapshot
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.copies.assumed_config import assumed_scheduler, with_assumed_plugins, with_default_rules
from berth.tools.copies.copy_configs import check_one_config, config_of_copy
from berth.tools.copies.options import Rules
from berth.tools.copies.signs_of_berth import schedulers_with_quotas
from berth.tools.explain.document import ShowCause
from berth.tools.explain.messages import last_attempt
from berth.tools.explain.messages.last_attempt import last_message
from berth.tools.remedies.search import SearchOptions
from berth.tools.remedies.unapplied_files import UnappliedFiles


def answers_on(
    rules: Rules,
    snapshot: Snapshot,
    search: SearchOptions,
    show_cause: ShowCause | None = None,
    files: Snapshot | None = None,
) -> CopyAnswers:
    """Load a copy of the cluster. *files* are the manifests in *snapshot* that the user has not applied yet."""
    check_one_config(rules)
    assumed = "" if rules.config_files else assumed_scheduler(snapshot)
    if assumed:
        snapshot = with_assumed_plugins(replace(snapshot, assumed_scheduler=assumed), schedulers_with_quotas(snapshot))
    if assumed == "kube-scheduler":
        snapshot = _without_default_profile(snapshot)
    effective = config_of_copy(rules, snapshot)
    if assumed == "kube-scheduler":
        effective = replace(
            effective,
            assumed_profiles=frozenset(each.scheduler_name for each in effective.config.profiles),
            profiles_of_kube_scheduler=effective.profiles_of_kube_scheduler | {DEFAULT_SCHEDULER_NAME},
        )
    world = SimulatedCluster(snapshot, effective)
    world = _with_lookalike_schedulers(world, snapshot)
    if files:
        search = replace(search, files=UnappliedFiles(snapshot, files, world.effective))
    source = f"{snapshot.origin}; rules of {world.effective.row.minor}, {_config_text(rules, assumed)}"
    source = snapshot.origin if "nodes" in snapshot.refused else source
    answers = CopyAnswers(world, source, search, snapshot.decisions, show_cause)
    if snapshot.decisions and snapshot.decisions[-1].at_s == snapshot.now_s and not rules.are_given:
        answers.procedure.just_bound = snapshot.decisions[-1].pod
    return answers


def _without_default_profile(snapshot: Snapshot) -> Snapshot:
    """Drop the profile ``default-scheduler`` that a dump has guessed, with plugins for simulations of Berth."""
    if snapshot.config is None:
        return snapshot
    others = [each for each in items(snapshot.config, "profiles") if each["schedulerName"] != DEFAULT_SCHEDULER_NAME]
    return replace(snapshot, config={**snapshot.config, "profiles": others})


def _config_text(rules: Rules, assumed: AssumedScheduler) -> str:
    if assumed:
        return f"default configuration, assuming that {DEFAULT_SCHEDULER_NAME} is {assumed}"
    return f"{rules.last_file or 'its own'} configuration"


def _with_lookalike_schedulers(world: SimulatedCluster, snapshot: Snapshot) -> SimulatedCluster:
    """Give the default rules to each unknown scheduler whose last rejection message these rules reproduce."""
    dry_runs = world.scheduler.dry_runs()
    default = DEFAULT_SCHEDULER_NAME
    others = (pod for pod in world.waiting() if pod.spec.scheduler_name not in dry_runs.profiles)
    newest = {pod.spec.scheduler_name: pod for pod in others if last_attempt.counts_nodes(last_message(pod))}
    names = []
    for name, pod in newest.items():
        tried = dry_runs.attempt(replace(pod, spec=replace(pod.spec, scheduler_name=default)), preempt=False)
        if last_attempt.without_preemption(tried.status.message) == last_attempt.without_preemption(last_message(pod)):
            names.append(name)
    return SimulatedCluster(snapshot, with_default_rules(world.effective, names, snapshot)) if names else world
