"""The permissions that a configuration needs, and the RBAC roles that grant exactly these."""

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from berth.api.groups import PodGroup
from berth.core.batch.quotas.queue_readers import READERS
from berth.core.cluster.jobs.group_kinds import SUCCEEDED_POD
from berth.core.cluster.stores.objects import Kind
from berth.core.config.options import RunOptions
from berth.core.config.types import LeaderElection
from berth.core.extending.permissions import declared_rules
from berth.core.extending.plugin_warnings import adapters_of
from berth.core.framework.interface import Lookups
from berth.core.scheduler import Scheduler
from berth.kube.caller_tokens import CallerAccount
from berth.kube.namespace_list import list_name
from berth.kube.usage_history_configmap import map_name


class Right(NamedTuple):
    """Verbs on a resource such as ``pods/status``. An empty namespace or name stands for all."""

    verbs: tuple[str, ...]
    group: str
    resource: str
    purpose: str
    namespace: str = ""
    name: str = ""
    is_optional: bool = False


def readers_by_kind(scheduler: Scheduler) -> dict[Kind[Any], list[str]]:
    """Map each watched kind to the names of the plugins that read it, or else of the feature gate that needs it."""
    readers: dict[Kind[Any], set[str]] = {}
    for profile in scheduler.profiles.values():
        for name, plugin in profile.plugins.items():
            for kind in plugin.kinds() if isinstance(plugin, Lookups) else ():
                readers.setdefault(kind, set()).add(name)
    return {kind: sorted(readers.get(kind, ["GenericWorkload"])) for kind in scheduler.kinds}


def permissions_to_schedule(scheduler: Scheduler, kinds: Iterable[Kind[Any]]) -> Iterator[Right]:
    """Yield the permissions to watch *kinds* and to write what the profiles write, and those that plugins declare."""
    yield Right(("get", "list", "watch"), "", "pods", "scheduling")
    yield Right(("list", "watch"), "", "nodes", "scheduling")
    yield Right(("create",), "", "pods/binding", "scheduling")
    yield Right(("patch",), "", "pods/status", "the conditions of waiting pods")
    yield Right(("create", "patch"), "events.k8s.io", "events", "events about pods")
    readers = readers_by_kind(scheduler)
    profiles = scheduler.profiles.values()
    for kind in kinds:
        group = kind.group_version.rpartition("/")[0]
        if kind is not SUCCEEDED_POD:
            read = Right(("list", "watch"), group, kind.plural, ", ".join(readers[kind]))
            yield read._replace(namespace=kind.namespace, name=kind.object_name, is_optional=bool(kind.if_forbidden))
        if purpose := _purpose_of_status(kind):
            yield Right(("patch",), group, f"{kind.plural}/status", purpose)
    if SUCCEEDED_POD in readers:  # some form of groups is on
        yield Right(("create",), "", "pods/eviction", "groups with berth.dev/partly-bound: Evict", is_optional=True)
    if any(plugin.name != "DynamicResources" for profile in profiles for plugin in profile.post_filter):
        yield Right(("delete",), "", "pods", "preemption")
    if any("VolumeBinding" in profile.plugins for profile in profiles):
        for resource in ("persistentvolumes", "persistentvolumeclaims"):
            yield Right(("patch",), "", resource, "VolumeBinding")
    if any("DynamicResources" in profile.plugins for profile in profiles):
        yield Right(("create", "patch", "delete"), "resource.k8s.io", "resourceclaims", "DynamicResources")
        for resource in ("resourceclaims/status", "resourceclaims/binding"):
            yield Right(("patch",), "resource.k8s.io", resource, "DynamicResources")
    yield from _rights_of_plugins(scheduler)
    yield from _rights_to_lead(scheduler.config.leader_election)
    yield from _rights_to_remember(scheduler)
    yield from _rights_to_protect_namespaces(scheduler)


def _rights_to_protect_namespaces(scheduler: Scheduler) -> Iterator[Right]:
    if scheduler.dry_runs().quotas.reader is not None:
        election = scheduler.config.leader_election
        purpose = "protecting the namespaces of queues"
        place = election.resource_namespace, list_name(election.resource_name)
        yield Right(("get", "list", "watch", "patch"), "", "serviceaccounts", purpose, *place, is_optional=True)


def _rights_to_remember(scheduler: Scheduler) -> Iterator[Right]:
    if scheduler.dry_runs().quotas.history.half_life_s:
        election = scheduler.config.leader_election
        place = election.resource_namespace, map_name(election.resource_name)
        yield Right(
            ("get", "update"), "", "configmaps", "saving the historical usage of teams", *place, is_optional=True
        )


def _purpose_of_status(kind: Kind[Any]) -> str:
    """Return the reason why the scheduler writes the status of a kind, or an empty string."""
    if issubclass(kind.type, PodGroup):
        return "the conditions of groups"
    return "the use of queues" if any(kind == reader.kind for reader in READERS.values()) else ""


def _rights_of_plugins(scheduler: Scheduler) -> Iterator[Right]:
    """Yield each `Permission` that the enabled plugins declare, once for all profiles and plugins."""
    names: dict[Right, set[str]] = {}
    for adapter in adapters_of(scheduler.profiles.values()):
        for group, resource, verbs, namespace, name in declared_rules(adapter.plugin):
            names.setdefault(Right(verbs, group, resource, "", namespace, name), set()).add(adapter.name)
    for right, plugins in names.items():
        yield right._replace(purpose=", ".join(sorted(plugins)))


def _rights_to_lead(election: LeaderElection) -> Iterator[Right]:
    yield Right(("create",), "", "events", "events about the leader and reloads", election.resource_namespace)
    if election.leader_elect:
        create = Right(("create",), "coordination.k8s.io", "leases", "leader election", election.resource_namespace)
        yield create
        yield create._replace(verbs=("get", "update"), name=election.resource_name)


def caller_account(options: RunOptions, election: LeaderElection) -> CallerAccount | None:
    """Return the account whose tokens commands send to the leader, or None if commands cannot reach a leader."""
    if options.secure_port and election.leader_elect:
        return CallerAccount.of_lease(election.resource_namespace, election.resource_name)
    return None


def permissions_to_serve(options: RunOptions, election: LeaderElection) -> Iterator[Right]:
    if not options.secure_port:
        return
    purpose = "the HTTPS port"
    yield Right(("create",), "authentication.k8s.io", "tokenreviews", purpose)
    yield Right(("create",), "authorization.k8s.io", "subjectaccessreviews", purpose)
    if account := caller_account(options, election):
        answers = "answering commands of users who log in with a token"
        yield Right(("create",), "", "serviceaccounts/token", answers, *account, is_optional=True)
    if not options.authentication_skip_lookup:
        name = "extension-apiserver-authentication"
        yield Right(("get", "list", "watch"), "", "configmaps", purpose, "kube-system", name)


def permissions_for_holds(options: RunOptions) -> Iterator[Right]:
    """Yield the permissions for placeholders, beyond those to watch pods and to patch their status."""
    if options.placeholder_namespace:
        yield Right(("create", "delete"), "", "pods", "placeholders", options.placeholder_namespace, is_optional=True)


def roles(rights: Iterable[Right]) -> list[dict[str, Any]]:
    """A ClusterRole, and a Role for each namespace that *rights* name."""
    rules: dict[str, dict[object, dict[str, list[str]]]] = {}
    for right in rights:
        names = {"resourceNames": [right.name]} if right.name else {}
        empty = {"apiGroups": [right.group], "resources": [], **names, "verbs": list(right.verbs)}
        rule = rules.setdefault(right.namespace, {}).setdefault((right.group, right.verbs, right.name), empty)
        if right.resource not in rule["resources"]:
            rule["resources"].append(right.resource)
    return [
        {
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "Role" if namespace else "ClusterRole",
            "metadata": {"name": "berth", **({"namespace": namespace} if namespace else {})},
            "rules": list(found.values()),
        }
        for namespace, found in rules.items()
    ]
