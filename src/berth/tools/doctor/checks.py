"""Runs the checks of `berth doctor` in their order. A check that fails becomes a finding, and the others still run."""

import asyncio
import os
import time
from collections.abc import AsyncIterator, Sequence
from datetime import datetime
from typing import Any, Final
from urllib.parse import urlsplit

import msgspec

from berth.api.json_objects import rfc3339
from berth.core.cluster.jobs.custom_group_apis import CUSTOM_FORMS
from berth.core.config.field_errors import ConfigError
from berth.core.config.options import RunOptions, ignored_flags
from berth.core.config.redaction import redacted
from berth.core.config.types import ClientConnection, Extender, KubeSchedulerConfiguration, LeaderElection
from berth.core.plugins.gang_plugins import GANG_PLUGINS
from berth.core.registry import IN_TREE
from berth.core.scheduler import Scheduler
from berth.kube.credentials import CredentialKeeper, InCluster, Kubeconfig, choose_source
from berth.kube.discovery import discover, server_version
from berth.kube.errors import ApiError, KubeError, NotFoundError
from berth.kube.leases import SLOWED_ANNOTATION, Lease, Slowed
from berth.kube.proxy import proxy_for
from berth.kube.session import Api, ApiSession
from berth.simulated.worlds.snapshot import InputError
from berth.tools.configs.checked_config import CheckedConfig, check_config
from berth.tools.configs.config_loading import load_config
from berth.tools.configs.config_warnings import is_lease_of_kube_scheduler
from berth.tools.configs.extender_tls import tls_context
from berth.tools.doctor.admission_check import admission_findings
from berth.tools.doctor.autoscaler_check import running_autoscaler, warnings
from berth.tools.doctor.doctor_report import Finding, Level, failure_clause, not_checked
from berth.tools.doctor.double_allocation_check import devices_allocated_twice
from berth.tools.doctor.flow_schema_check import is_lease_protected
from berth.tools.doctor.foreign_pods_check import queues_with_foreign_pods
from berth.tools.doctor.namespace_label_check import label_warnings
from berth.tools.doctor.other_scheduler_check import Leader, other_binders
from berth.tools.doctor.placeholder_check import LARGE, fault_of_placeholder
from berth.tools.doctor.placeholders_and_taints import described, placeholders
from berth.tools.doctor.queue_check import queue_findings
from berth.tools.doctor.rbac import (
    Right,
    permissions_to_schedule,
    permissions_to_serve,
    readers_by_kind,
)
from berth.tools.explain.formatting import counted
from berth.tools.sources.connection import usual_kubeconfigs

_MOST_SKEW_S: Final = 5.0  # well above the second to which the API server's time is cut
_WORKLOADS: Final = "scheduling.k8s.io/v1alpha1"  # the first form of gangs, in Kubernetes 1.35
_PORTS: Final = {"http": 80, "https": 443}
_TIMEOUT_S: Final = 10.0  # a user waits for the result

Findings = AsyncIterator[Finding]


async def all_findings(options: RunOptions) -> list[Finding]:
    return [each async for each in _guarded("API server", _examine(options))]


async def _guarded(subject: str, findings: Findings) -> Findings:
    try:
        async for finding in findings:
            yield finding
    except ConfigError as error:
        for fault in error.faults:
            yield Level.WRONG, str(fault)
    except (KubeError, InputError) as error:
        yield Level.WRONG, f"{subject}: {failure_clause(error) if isinstance(error, ApiError) else error}"


async def _examine(options: RunOptions) -> Findings:
    for line in ignored_flags(options):
        yield Level.NOTE, line
    loader = load_config(options)
    source = choose_source(loader.provisional().config.client_connection.kubeconfig, master=options.master)
    if isinstance(source, InCluster) and not os.environ.get("KUBERNETES_SERVICE_HOST"):
        advice = f"set clientConnection.kubeconfig in {options.config}" if options.config else "give --kubeconfig"
        paths = [options.kubeconfig] if options.kubeconfig else usual_kubeconfigs()
        if not paths:
            yield (
                Level.WRONG,
                f"no cluster: this is not a pod, and no kubeconfig was found; {advice}, or set KUBECONFIG",
            )
            return
        source = Kubeconfig(paths[0], tuple(paths[1:]))
        fact = f"the checks use {os.pathsep.join(paths)}, which berth run would not read"
        yield Level.NOTE, f"{fact}; to let berth run use this cluster, {advice}"
    keeper = await CredentialKeeper.open(source)
    async with ApiSession(keeper, server=options.master, timeout_s=_TIMEOUT_S, retries_reads=True) as session:
        version = await server_version(session)
        yield Level.OK, f"API server {session.server} is version {version.git_version}"
        checked = check_config(loader, version.release)
        checks = {
            "configuration": _configuration(checked),
            "account and clock": _account_and_clock(session),
            "API groups and rights": _groups_and_rights(session, options, checked.scheduler),
            "pod groups": _ignored_groups(session, checked.scheduler),
            "placeholders": _new_placeholders(session, options, checked.scheduler),
            "existing placeholders": _existing_placeholders(session),
            "extenders": _extenders(checked.effective.config.extenders),
            "lease": _lease(session, checked.effective.config.leader_election),
            "FlowSchema": _flow_schema(session, checked.effective.config.leader_election),
            "namespaces": _namespace_labels(session, checked.scheduler),
            "admission policies": _admission_policies(session, checked.scheduler),
            "quotas": _quotas(session, checked.scheduler),
            "queues": _foreign_pods(session, checked.scheduler),
            "devices": _devices(session, checked.scheduler),
            "other schedulers": _other_binders(session, checked.effective.config.leader_election, checked.scheduler),
            "autoscaler": _autoscaler(session, checked.scheduler),
            "rate limit": _rate_limit(session, checked.effective.config),
        }
        for subject, findings in checks.items():
            async for finding in _guarded(subject, findings):
                yield finding


async def _configuration(checked: CheckedConfig) -> Findings:
    profiles = checked.scheduler.profiles
    plugins = {name for profile in profiles.values() for name in profile.plugins}
    sizes = f"{counted(len(profiles), 'profile')}, {counted(len(plugins), 'plugin')}"
    yield Level.OK, f"{sizes}, deciding as Kubernetes {checked.effective.row.minor}"
    for name, plugin in checked.effective.user_plugins.items():
        subject = f"plugin {name} ({plugin.source})"
        if name in plugins:
            yield Level.OK, f"{subject} is enabled"
        else:
            yield Level.NOTE, f"{subject} is not enabled, so it has no effect; to use it, enable it in a profile"
    for line in checked.warnings:
        yield Level.NOTE, line


async def _account_and_clock(session: Api) -> Findings:
    """Find out which account Berth uses, and whether its clock agrees with the API server's.

    The server stamps a review with its time, cut to whole seconds.
    """
    before_s = time.time()
    review = await _review(session, "authentication.k8s.io/v1", "SelfSubjectReview")
    after_s = time.time()
    yield Level.OK, f"the account is {review['status']['userInfo']['username']}"
    if not (stamp := review["metadata"].get("creationTimestamp")):
        yield Level.UNCHECKED, "doctor could not check the clock, because the API server does not tell its time"
        return
    server_s = datetime.fromisoformat(stamp).timestamp()
    skew_s = max(before_s - server_s - 1, server_s - after_s)
    if skew_s < _MOST_SKEW_S:
        yield Level.OK, f"the clock is within {_MOST_SKEW_S:g}s of the API server's"
    else:
        side = "ahead of" if before_s > server_s else "behind"
        yield Level.WRONG, f"the clock is {skew_s:.0f}s {side} the API server's; events and conditions get wrong times"


async def _groups_and_rights(session: Api, options: RunOptions, scheduler: Scheduler) -> Findings:
    readers = readers_by_kind(scheduler)
    discovery = await discover(session, {version for kind in readers for version in kind.group_versions})
    served = [kind for kind in readers if kind.as_served(discovery.serves)]
    for kind, names in readers.items():
        if kind not in served:
            level = (
                Level.NOTE
                if IN_TREE.keys() - {*GANG_PLUGINS.values(), "CapacityScheduling"} >= set(names)
                else Level.WRONG
            )
            fact = f"{kind.group_version} has no resource {kind.plural}, so {', '.join(names)} cannot watch it"
            yield level, f"{fact}; if you need that resource, install its CRD or enable its API"
    is_complete = True
    to_serve = permissions_to_serve(options, scheduler.config.leader_election)
    for right in (*permissions_to_schedule(scheduler, served), *to_serve):
        if denied := [verb for verb in right.verbs if not await _may(session, verb, right)]:
            is_complete = False
            level = Level.NOTE if right.is_optional else Level.WRONG
            lack = f"the account may not {' or '.join(denied)} {_target(right)}"
            yield level, f"{lack}; Berth needs that permission for {right.purpose}"
    if is_complete:
        yield Level.OK, "the account has all rights"


async def _ignored_groups(session: Api, scheduler: Scheduler) -> Findings:
    """The forms of PodGroups that the cluster has, and that Berth would not treat as gangs."""
    features = scheduler.features
    built_in = features.behaviours.pod_group_version
    custom = [(row.kind.group_version, GANG_PLUGINS[form], row.chart_value) for form, row in CUSTOM_FORMS.items()]
    forms = [(built_in, "GangScheduling", "podGroups.builtIn"), *custom]
    discovery = await discover(session, {_WORKLOADS, *(version for version, _, _ in forms)})
    if discovery.serves(_WORKLOADS, "workloads"):
        fact = f"Berth does not support the Workloads of {_WORKLOADS}"
        harm = "pods with spec.workloadRef are placed one by one"
        yield Level.NOTE, f"{fact}, so {harm}; to start pods together, use a PodGroup"
    for version, plugin, value in forms:
        names = [name for name, profile in scheduler.profiles.items() if plugin not in profile.plugins]
        if version == built_in and not features.enabled("GenericWorkload"):
            lack = "the feature gate GenericWorkload is off"
        elif names:
            lack = f"{plugin} is not enabled for {', '.join(names)}"
        else:
            continue
        if (version != built_in or features.behaviours.has_pod_group_api) and discovery.serves(version, "podgroups"):
            fact = f"the cluster supports the PodGroups of {version}, but {lack}"
            harm = "some pods of such a group may start without the others"
            yield Level.NOTE, f"{fact}, so {harm}; if your jobs use these PodGroups, set the chart's {value}"


async def _new_placeholders(session: Api, options: RunOptions, scheduler: Scheduler) -> Findings:
    off = (
        "placeholders are off, so another scheduler can take the resources that Berth frees for a pod by preemption; "
        "if two schedulers share nodes, set --placeholder-namespace"
    )
    namespace = options.placeholder_namespace
    if not namespace:
        yield Level.NOTE, f"{off}, which is empty"
        return
    profiles = list(scheduler.profiles)
    if fault := await fault_of_placeholder(session, namespace, profiles):
        yield Level.NOTE, f"{off} to a namespace that accepts placeholder pods; {namespace} does not, because {fault}"
        return
    for verb, resource in (("patch", "pods/status"), ("delete", "pods")):
        right = Right((verb,), "", resource, "placeholders", namespace)
        if not await _may(session, verb, right):
            yield Level.WRONG, f"placeholders are off: the account may create them, but may not {verb} {_target(right)}"
            return
    yield Level.OK, f"placeholders are on: beside another scheduler, they keep room for Berth's pods, in {namespace}"
    if fault := await fault_of_placeholder(session, namespace, profiles, requests=LARGE):
        fact = f"large pods get no placeholder, because {fault}"
        harm = "another scheduler can take the resources that Berth frees for these pods"
        yield Level.NOTE, f"{fact}; {harm}; to prevent that, remove the LimitRanges and ResourceQuotas of {namespace}"
    if fault := await fault_of_placeholder(session, namespace, profiles, has_port=True):
        fact = f"placeholders keep no host ports, because {fault}"
        harm = "another scheduler can take a host port that Berth frees for a pod"
        yield Level.NOTE, f"{fact}; {harm}; to prevent that, set the chart's placeholders.hostPorts"
    else:
        yield Level.OK, "placeholders keep host ports too"


async def _existing_placeholders(session: Api) -> Findings:
    for pod in await placeholders(session):
        yield Level.NOTE, f"{described(pod)} reserves resources; if Berth has stopped, run berth release-holds"


async def _may(session: Api, verb: str, right: Right) -> bool:
    resource, _, subresource = right.resource.partition("/")
    attributes = {"verb": verb, "group": right.group, "resource": resource, "subresource": subresource}
    spec = {"resourceAttributes": {**attributes, "namespace": right.namespace, "name": right.name}}
    review = await _review(session, "authorization.k8s.io/v1", "SelfSubjectAccessReview", spec=spec)
    return bool(review["status"].get("allowed"))


def _target(right: Right) -> str:
    resource, slash, subresource = right.resource.partition("/")
    qualified = ".".join(filter(None, (resource, right.group))) + slash + subresource
    return " ".join(filter(None, (qualified, right.name, right.namespace and f"in {right.namespace}")))


async def _review(session: Api, group_version: str, kind: str, **fields: Any) -> Any:
    body = msgspec.json.encode({"apiVersion": group_version, "kind": kind, **fields})
    return msgspec.json.decode(await session.request("POST", f"/apis/{group_version}/{kind.lower()}s", body))


async def _extenders(extenders: Sequence[Extender]) -> Findings:
    for extender in extenders:
        name = f"extender {redacted(extender.url_prefix)}"
        if proxy_for(extender.url_prefix, os.environ):
            yield Level.UNCHECKED, f"doctor could not check the {name}, because it is behind a proxy"
        elif not (fault := await _connection_fault(extender)):
            yield Level.OK, f"{name} accepts connections"
        elif extender.ignorable:
            harm = "Berth schedules pods without that extender"
            yield Level.NOTE, f"the ignorable {name} cannot be reached: {fault}; {harm} until you repair it or its URL"
        else:
            resources = " or ".join(each.name for each in extender.managed_resources)
            yield (
                Level.WRONG,
                f"{name}: {fault}; needed for {f'pods that ask for {resources}' if resources else 'all pods'}",
            )


async def _connection_fault(extender: Extender) -> str:
    """Connect to an extender, and return the error or an empty string.

    No verb is called, because a call may reserve a device.
    """
    try:
        url = urlsplit(extender.url_prefix)
        if url.scheme not in _PORTS or not url.hostname:
            return "want a URL that begins with http:// or https://"
        tls = (tls_context(extender) or True) if url.scheme == "https" else None
        name = extender.tls_config.server_name if tls and extender.tls_config else ""
        async with asyncio.timeout(_TIMEOUT_S):
            port = url.port or _PORTS[url.scheme]
            _, writer = await asyncio.open_connection(url.hostname, port, ssl=tls, server_hostname=name or None)
    except ConnectionRefusedError:
        return "connection refused"
    except (OSError, ValueError) as error:
        return str(error) or f"no connection within {_TIMEOUT_S:g}s"
    writer.transport.abort()
    return ""


async def _lease(session: Api, election: LeaderElection) -> Findings:
    if not election.leader_elect:
        yield Level.NOTE, "leader election is off, so two replicas could overfill a node; run only one replica"
        return
    name = f"the lease {election.resource_namespace}/{election.resource_name}"
    lease = await _read_lease(session, election)
    if lease is None:
        yield Level.OK, f"{name} does not exist yet"
    elif _is_held(lease):
        fact = f"{name} is held by the running leader {lease.spec.holder_identity}"
        yield Level.NOTE, f"{fact}, so a new replica would wait as a standby; this is normal"
    else:
        harm = "Berth is stopped or down, and its pods stay Pending"
        yield Level.PROTECTION_OFF, f"no replica holds {name}, so {harm}; check the replicas of Berth's Deployment"


async def _read_lease(session: Api, election: LeaderElection) -> Lease | None:
    path = f"/apis/coordination.k8s.io/v1/namespaces/{election.resource_namespace}/leases/{election.resource_name}"
    try:
        return msgspec.json.decode(await session.request("GET", path), type=Lease)
    except NotFoundError:
        return None


def _is_held(lease: Lease) -> bool:
    spec = lease.spec
    renewed_s = datetime.fromisoformat(spec.renew_time).timestamp() if spec.renew_time else 0.0
    return bool(spec.holder_identity) and time.time() < renewed_s + (spec.lease_duration_seconds or 0)


async def _flow_schema(session: Api, election: LeaderElection) -> Findings:
    if not election.leader_elect:
        return
    harm = "a busy API server can delay the lease's renewal until the leader exits"
    advice = "if Berth runs outside kube-system, set the chart's flowSchema.enabled"
    try:
        user = (await _review(session, "authentication.k8s.io/v1", "SelfSubjectReview"))["status"]["userInfo"]
        if not await is_lease_protected(session, user["username"], election.resource_namespace):
            yield Level.NOTE, f"no FlowSchema for the lease was found, so {harm}; {advice}"
    except (KubeError, InputError) as error:  # the scheduler needs no permission to list FlowSchemas
        yield not_checked("whether the lease has a FlowSchema", error, advice)


async def _namespace_labels(session: Api, scheduler: Scheduler) -> Findings:
    try:
        async for warning in label_warnings(session, scheduler.profiles):
            yield Level.NOTE, warning
    except (KubeError, InputError) as error:
        yield not_checked("the labels of namespaces", error)


async def _admission_policies(session: Api, scheduler: Scheduler) -> Findings:
    try:
        async for finding in admission_findings(session, scheduler.profiles):
            yield finding
    except (KubeError, InputError) as error:  # the scheduler needs no permission to list admission policies
        question = "whether an emergency stop is in force, or whether labelled namespaces have their policies"
        yield not_checked(question, error, "run berth doctor as a cluster administrator; see docs/operate/doctor.md")


def _source_of_queues(scheduler: Scheduler) -> str:
    """Return the plugin argument ``queuesFrom``, which all profiles share, or an empty string if quotas are off."""
    given = (traits.quotas for profile in scheduler.profiles.values() for traits in profile.traits.values())
    return next((args.queues_from for args in given if args), "")


async def _quotas(session: Api, scheduler: Scheduler) -> Findings:
    if not (queues_from := _source_of_queues(scheduler)):
        return
    try:
        async for finding in queue_findings(session, queues_from, scheduler.config.leader_election):
            yield finding
    except (KubeError, InputError) as error:
        yield not_checked("whether the queues allow reclaim, and name all allocated DeviceClasses", error)


async def _foreign_pods(session: Api, scheduler: Scheduler) -> Findings:
    if not (queues_from := _source_of_queues(scheduler)):
        return
    try:
        lines = await queues_with_foreign_pods(session, scheduler.config, queues_from)
    except (KubeError, InputError) as error:
        yield not_checked("whether a queue has pods of another scheduler", error)
        return
    for line in lines:
        yield Level.NOTE, line
    if lines:
        harm = "another scheduler ignores the queues' limits, and can evict guaranteed jobs"
        advice = "recreate these pods; for limits of CPU or memory, first set the chart's namespaceLabel.enforce"
        yield Level.NOTE, f"{harm}; {advice}; see docs/operate/namespaces.md"
    else:
        yield Level.OK, "no queue has running pods of another scheduler that escape its quota"


async def _devices(session: Api, scheduler: Scheduler) -> Findings:
    shares_hold_counters = scheduler.features.behaviours.dra_shares_hold_counters
    try:
        lines = [line async for line in devices_allocated_twice(session, shares_hold_counters=shares_hold_counters)]
    except (KubeError, InputError) as error:
        yield not_checked("whether a device is allocated twice", error)
        return
    for line in lines:
        yield Level.NOTE, line
    if not lines:
        yield Level.OK, "no device is allocated twice"


async def _other_binders(session: Api, election: LeaderElection, scheduler: Scheduler) -> Findings:
    """The schedulers that race Berth for its pods. They are notes, because an event outlasts the race that it shows."""
    shares_lease = is_lease_of_kube_scheduler(election)
    advice = "to prevent that, rename the profile, or let both schedulers use one lease"
    may_race = "default-scheduler" in scheduler.profiles and not shares_lease
    if may_race:
        race = "if kube-scheduler runs, it binds the pods of the profile default-scheduler too"
        yield Level.NOTE, f"{race}, so the two schedulers can overfill a node; {advice}"
    try:
        leader = await _leader(session, election)
        found = await other_binders(session, scheduler.profiles, leader, shares_lease=shares_lease)
    except (KubeError, InputError) as error:  # the scheduler needs no permission to list events
        yield not_checked("whether another scheduler binds the pods of Berth's profiles", error)
        return
    for each in found:
        binding = f"{each.program} on {each.host} has bound {each.pod} at {rfc3339(each.time)}"
        fact = f"another scheduler binds pods of the profile {each.profile}: {binding}"
        yield Level.NOTE, f"{fact}; the two schedulers can overfill a node; {advice}"
    if not (found or may_race):  # events expire, so their absence does not refute the note on kube-scheduler
        yield Level.OK, "no event shows that another scheduler binds the pods of Berth's profiles"


async def _autoscaler(session: Api, scheduler: Scheduler) -> Findings:
    """Check the configuration against the node autoscaler, if one is detected or ``--cluster-grows`` declares one."""
    settings = scheduler.config.autoscaler
    is_declared = settings is not None and settings.cluster_grows
    try:
        name = await running_autoscaler(session)
    except (KubeError, InputError) as error:  # the scheduler needs no permission for Cluster Autoscaler's objects
        name = ""
        if not is_declared:
            yield not_checked("whether Cluster Autoscaler runs", error, "if it does, set --cluster-grows")
            return
    if not (name or is_declared):
        yield Level.OK, "no node autoscaler was found"
        return
    found = list(warnings(name or "the autoscaler", scheduler.config, scheduler.profiles))
    for each in found:
        yield Level.NOTE, each
    if not found:
        yield Level.OK, f"the configuration suits {name or 'a node autoscaler'}"


async def _leader(session: Api, election: LeaderElection) -> Leader | None:
    lease = await _read_lease(session, election) if election.leader_elect else None
    if lease is None or not (_is_held(lease) and lease.spec.holder_identity and lease.spec.acquire_time):
        return None
    since_s = datetime.fromisoformat(lease.spec.acquire_time).timestamp() + _MOST_SKEW_S
    return Leader(host=lease.spec.holder_identity.rpartition("_")[0], since_s=since_s)


async def _rate_limit(session: Api, config: KubeSchedulerConfiguration) -> Findings:
    """The limit of the configuration, and the leader's own report that its limit has slowed it."""
    qps = config.client_connection.qps
    limit = f"clientConnection.qps limits Berth to {qps:g} bindings a second"
    if qps < 0:
        yield Level.OK, "clientConnection.qps sets no limit"
    elif qps <= ClientConnection().qps:
        yield Level.NOTE, f"{limit}, so many new pods at once start slowly; to bind faster, raise qps and burst"
    else:
        yield Level.OK, limit
    lease = await _read_lease(session, config.leader_election) if config.leader_election.leader_elect else None
    if lease is None or not (text := lease.metadata.get("annotations", {}).get(SLOWED_ANNOTATION)):
        return
    try:
        slowed = msgspec.json.decode(text, type=Slowed)
    except msgspec.DecodeError as error:
        fact = f"the annotation {SLOWED_ANNOTATION} of the lease cannot be read ({error})"
        yield (
            Level.NOTE,
            f"{fact}, so doctor cannot tell whether the rate limit slows the leader; remove the annotation",
        )
        return
    if slowed.holder == lease.spec.holder_identity:
        report = f"the rate limit of {slowed.qps:g} writes a second last slowed the leader at {slowed.at}"
        yield Level.NOTE, f"{report}; raise clientConnection.qps and burst if the API server can take more"
