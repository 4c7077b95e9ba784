"""Generates candidate remedies that edit a pending pod, for each filter that rejects it. They are verified later."""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Final

import msgspec

from berth.api.json_objects import JsonObject, items, merge_patch, section, without
from berth.api.node import Taint
from berth.api.pod import Pod
from berth.api.requests import MEMORY, is_extended, quantity_text
from berth.api.selectors import IN
from berth.core.dry_runs import DryRunScheduler
from berth.core.plugins.node_ports import WantedPorts
from berth.core.plugins.pod_topology_spread.constraints import HARD
from berth.tools.explain.facts.scheduler_name_policy import reachable_profiles
from berth.tools.explain.formatting import (
    HOSTNAME,
    ON_HOST_NETWORK,
    amount_like,
    domain_noun,
    platform_condition,
    plural,
    quantity_like,
    resource_text,
    taint_text,
    workload_of,
)
from berth.tools.explain.messages.kueue_rejections import has_kueue_gate
from berth.tools.explain.nodes.daemon_causes import service_of
from berth.tools.explain.nodes.spread_wait import soft_spread_name
from berth.tools.explain.remedy import Remedy
from berth.tools.explain.spelling import difference, is_typo
from berth.tools.remedies.changes import (
    YOU,
    Candidate,
    Change,
    costs_of_lower_request,
    is_system_critical,
    lowered,
    pod_candidate,
    units_in,
)
from berth.tools.remedies.closest_nodes import Rejection
from berth.tools.remedies.edits import (
    CONTAINER_LISTS,
    Edit,
    amount_in,
    as_written,
    pod_spec,
    with_node_selector,
    with_request_at_most,
    with_spec,
    with_toleration,
)
from berth.tools.remedies.node_roles import ARCHITECTURE, POOL_LABELS, is_meant_for_others, lasting_taints
from berth.tools.remedies.typos import (
    node_label_typos,
    pod_affinity_typos,
    resource_typos,
    toleration_typos,
    topology_key_typos,
)

_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
_SPREAD: Final = "topologySpreadConstraints"
_PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"
_HONOR: Final = "Honor"
_SOFT: Final = "ScheduleAnyway"
_AUTOSCALER_AT_RISK: Final = ", but then the autoscaler may remove the node that it runs on"
_PORTS: Final = 2**16
_MOST_SKEW_STEPS: Final = 16  # added to maxSkew; with more, the constraint might as well be dropped


def candidates_before_filters(dry_runs: DryRunScheduler, pod: Pod) -> Iterator[Candidate]:
    """Yield candidate remedies for a pod that never reaches the filters: remove its gates, or fix its schedulerName.

    No gate is removed if the pod has Kueue's gate, because the pod would then evade Kueue's quota.
    """
    gates = [each.name for each in pod.spec.scheduling_gates]
    if gates and not has_kueue_gate(pod):  # without that gate, the pod would evade Kueue's quota
        text = f"remove the {plural(len(gates), 'gate')} {', '.join(gates)}"
        edit = partial(with_spec, patch={"schedulingGates": None})
        change = Change(text, "owner of the gate", {"gate": 1}, {"gates": gates}, edit)
        yield Candidate("gate", "gate", lambda _: change)
    if pod.spec.scheduler_name in dry_runs.profiles:
        return
    for name in reachable_profiles(dry_runs, pod):
        old = pod.spec.scheduler_name
        edit = partial(with_spec, patch={"schedulerName": name})
        text = f"set schedulerName to {name}"
        yield pod_candidate("scheduler", "scheduler", text, edit, {"from": old, "to": name}, difference(old, name))


def _foreign(*keys: str) -> str:
    """Return ``foreign`` if one of the label *keys* selects a node pool or platform, and otherwise "".

    ``foreign`` is the name of the price penalty for a remedy that lets a pod leave its pool or platform.
    """
    return "foreign" if any(key.startswith(POOL_LABELS) for key in keys) else ""


def _requests(rejection: Rejection) -> Iterator[Candidate]:
    for resource in rejection.short:
        yield from request_candidate(rejection.pod.pod, resource, rejection.largest[resource], rejection.is_group)


def request_candidate(pod: Pod, resource: str, largest: int, is_group: bool) -> Iterator[Candidate]:
    """Yield a candidate remedy that lowers the pod's request for *resource*, at most down to 1m, 1Mi or one device.

    The request is never removed, because that would only disable the check. *largest* is the current request, or with
    *is_group* the largest among the gang's members. A system-critical pod gets no candidate.
    """
    if is_system_critical(pod):
        return
    asked = largest - amount_in(pod.spec.overhead, resource)
    if (most := units_in(resource, asked) - 1) > 0:
        lowers_limit = lowers_memory_limit(pod, resource)
        yield Candidate("request", resource, partial(_lower_request, resource, asked, is_group, lowers_limit), most)


def lowers_memory_limit(pod: Pod, resource: str) -> bool:
    """Return True if *resource* is memory, and a container's memory limit equals its request.

    A remedy that lowers such a request lowers the limit too, which may get the program OOM-killed.
    """
    amounts = (each.resources for each in pod.spec.containers if resource == MEMORY)
    return any(0 < amount_in(each.limits, MEMORY) <= amount_in(each.requests, MEMORY) for each in amounts)


def _lower_request(resource: str, asked: int, is_group: bool, lowers_limit: bool, size: int) -> Change:
    wanted = lowered(resource, asked, size)
    fails = lowered(resource, asked, size - 1)
    what = "request and limit" if lowers_limit else "request"
    amounts = (
        f"from {quantity_text(resource, asked)} to {'at most ' * lowers_limit}{quantity_like(resource, wanted, asked)}"
    )
    each = " in each member" * is_group
    costs = costs_of_lower_request(asked, wanted, of_devices=is_extended(resource))
    return Change(
        f"lower the {resource_text(resource)} {what} {amounts}{each}",
        YOU,
        {**costs, "drastic": costs["drastic"] or lowers_limit},
        {"resource": resource, "from": asked, "to": wanted},
        partial(with_request_at_most, resource=resource, most=wanted),
        fails=fails,
        new_request="" if is_group or lowers_limit else amount_like(resource, wanted, asked),
    )


def _tolerations(rejection: Rejection) -> Iterator[Candidate]:
    operators = rejection.dry_runs.features.enabled("TaintTolerationComparisonOperators")
    for taint in lasting_taints(rejection):
        if rejection.pod.tolerations.cover(taint, comparison_operators=operators):
            continue
        text = f"tolerate the taint {taint_text(taint)}"
        edit = partial(with_toleration, taint=taint)
        data = {"taint": msgspec.to_builtins(taint)}
        surcharge = "foreign" if is_meant_for_others(rejection, taint) else ""
        yield pod_candidate("toleration", str(taint), text, edit, data, surcharge=surcharge)
        yield from toleration_typos(rejection, taint)


def _is_corrected(rejection: Rejection, key: str, old: str) -> bool:
    """Return True if the pod's node selector ``key=old`` is probably a typo, which another remedy corrects.

    That is the case if no node has the value *old*, and it resembles the value on the node in *rejection*.
    """
    is_used = (each.metadata.labels.get(key) == old for each in rejection.all_nodes())
    return is_typo(old, rejection.node.metadata.labels[key]) and not any(is_used)


def _node_selectors(rejection: Rejection) -> Iterator[Candidate]:
    labels = rejection.node.metadata.labels
    selector = rejection.pod.required_node_affinity.selector
    if any(each.kind == "DaemonSet" for each in rejection.pod.pod.metadata.owner_references):
        return
    warning = _AUTOSCALER_AT_RISK * _guards_autoscaler(rejection)
    for key, old in rejection.unmet_labels():
        subject = f"nodeSelector {key}"
        data = {"rule": "nodeSelector", "key": key, "from": old}
        if (new := labels.get(key)) is not None and not _is_corrected(rejection, key, old):
            text = f"change the node selector {key} from {old} to {new}{warning}"
            text += f", if its image is built for {new}" if key == ARCHITECTURE else ""
            edit = partial(with_node_selector, key=key, value=new)
            yield pod_candidate(
                "selector", subject, text, edit, {**data, "to": new}, difference(old, new), surcharge=_foreign(key)
            )
        edit = partial(with_node_selector, key=key, value=None)
        text = f"drop the node selector {key}={old}{warning}{platform_condition([key])}"
        yield pod_candidate("drop", subject, text, edit, data, surcharge=_foreign(key))
    for unmet in rejection.unmet_requirements():
        if unmet.operator == IN and (new := labels.get(unmet.key)) is not None:
            text = f"allow {unmet.key}={new} in the node affinity{warning}"
            text += f", if its image is built for {new}" if unmet.key == ARCHITECTURE else ""
            edit = partial(_allowing, unmet.key, new)
            rank = min(difference(each, new) for each in unmet.values)
            data = {"rule": "nodeAffinity", "key": unmet.key, "to": new}
            yield pod_candidate("selector", text, text, edit, data, rank, surcharge=_foreign(unmet.key))
    if selector and not selector.matches(rejection.node):
        keys = [each.key for each in rejection.unmet_requirements()]
        text = f"drop the required node affinity{warning}{platform_condition(keys)}"
        surcharge = _foreign(*keys)
        yield pod_candidate(
            "drop", "nodeAffinity", text, _without_node_affinity, {"rule": "nodeAffinity"}, surcharge=surcharge
        )


def _without_node_affinity(obj: JsonObject) -> JsonObject:
    return with_spec(obj, {"affinity": {"nodeAffinity": {_REQUIRED: None}}})


def _guards_autoscaler(rejection: Rejection) -> bool:
    """Return True if the pod is a node autoscaler, going by its name or the node affinity of Karpenter's chart."""
    rules = rejection.unmet_requirements()
    avoids_karpenter = any(each.key.startswith("karpenter.sh/") and each.operator == "DoesNotExist" for each in rules)
    return avoids_karpenter or workload_of(rejection.pod.pod).endswith(("karpenter", "cluster-autoscaler"))


def _allowing(key: str, value: str, obj: JsonObject) -> JsonObject:
    def widened(expression: JsonObject) -> JsonObject:
        is_meant = (expression["key"], expression["operator"]) == (key, IN) and value not in expression["values"]
        return {**expression, "values": [*expression["values"], value]} if is_meant else expression

    required = section(section(section(pod_spec(obj), "affinity"), "nodeAffinity"), _REQUIRED)
    terms = [_mapped(term, "matchExpressions", widened) for term in items(required, "nodeSelectorTerms")]
    return with_spec(obj, {"affinity": {"nodeAffinity": {_REQUIRED: {"nodeSelectorTerms": terms}}}}) if terms else obj


def _mapped(obj: JsonObject, field: str, edit: Callable[[JsonObject], JsonObject]) -> JsonObject:
    return {**obj, field: list(map(edit, obj[field]))} if obj.get(field) else obj


def _ports(rejection: Rejection) -> Iterator[Candidate]:
    table = rejection.dry_runs.cluster.table
    own = rejection.pod.host_ports
    if not own or service_of(rejection.pod.pod):  # k3s would restore the ports of the Service
        return
    used = {each.port for ports in (own, *table.rows_with_ports().values()) for each in ports}
    conflicts = WantedPorts(own).conflicts(table.ports(rejection.row)) or own
    for old in sorted({each.port for each in own}):
        new = next((each for each in range(old, _PORTS) if each not in used), 0)
        used.add(new)
        if all(each.port != old for each in conflicts):
            continue
        subject = f"host port {old}"
        data = {"rule": "hostPort", "from": old}
        if new:
            text = f"change the host port from {old} to {new}"
            text += ON_HOST_NETWORK * rejection.pod.pod.spec.host_network
            yield pod_candidate(
                "port", subject, text, partial(_with_port, old, new), {**data, "to": new}, surcharge="drastic"
            )
        if not rejection.pod.pod.spec.host_network:
            yield pod_candidate(
                "drop", subject, f"drop the {subject}", partial(_with_port, old, 0), data, surcharge="drastic"
            )


def _with_port(old: int, new: int, obj: JsonObject) -> JsonObject:
    spec = pod_spec(obj)
    fields = ("containerPort", "hostPort") if spec.get("hostNetwork") else ("hostPort",)

    def moved(port: JsonObject) -> JsonObject:
        if port.get(fields[0]) != old:
            return port
        return port | dict.fromkeys(fields, new) if new else without(port, "hostPort")

    lists = (name for name in CONTAINER_LISTS if spec.get(name))
    return with_spec(obj, {name: [_mapped(each, "ports", moved) for each in spec[name]] for name in lists})


def _spread_text(key: str) -> str:
    return f"spread over {'nodes' if key == HOSTNAME else key}"


def _spread(rejection: Rejection) -> Iterator[Candidate]:
    for constraint in rejection.pod.pod.spec.topology_spread_constraints:
        if constraint.when_unsatisfiable == HARD:
            key = constraint.topology_key
            skew = constraint.max_skew
            subject = _spread_text(key)
            data = {"rule": _SPREAD, "key": key, "from": skew}
            yield Candidate("spread", subject, partial(_more_skew, key, skew), _MOST_SKEW_STEPS)
            text = f"make the {subject} a preference ({soft_spread_name(rejection.dry_runs, rejection.pod.pod)})"
            yield pod_candidate("drop", subject, text, partial(_with_soft_spread, key), data)
            if constraint.node_taints_policy != _HONOR and any(each.spec.taints for each in rejection.all_nodes()):
                text = f"let the {subject} leave out tainted nodes (nodeTaintsPolicy: Honor)"
                edit = partial(_with_constraint, key, {"nodeTaintsPolicy": _HONOR})
                yield pod_candidate("policy", subject, text, edit, {"rule": _SPREAD, "key": key, "to": _HONOR})
            yield from _fewer_domains(rejection, key, constraint.min_domains or 1)


def _fewer_domains(rejection: Rejection, key: str, least: int) -> Iterator[Candidate]:
    if least <= 1:
        return
    nodes = filter(rejection.pod.required_node_affinity.matches, rejection.all_nodes())
    count = len({each.metadata.labels[key] for each in nodes if key in each.metadata.labels})
    if 0 < count < least:
        text = f"lower minDomains of the {_spread_text(key)} from {least} to {count}"
        edit = partial(_with_constraint, key, {"minDomains": count})
        data = {"rule": "minDomains", "key": key, "from": least, "to": count}
        yield pod_candidate("policy", _spread_text(key), text, edit, data)


def _more_skew(key: str, skew: int, size: int) -> Change:
    new = skew + size
    return Change(
        f"raise maxSkew of the {_spread_text(key)} from {skew} to {new}",
        YOU,
        {"spread": size},
        {"rule": _SPREAD, "key": key, "from": skew, "to": new},
        partial(_with_constraint, key, {"maxSkew": new}),
        fails=new - 1,
    )


def _with_constraint(key: str, patch: JsonObject, obj: JsonObject) -> JsonObject:
    constraints = [
        merge_patch(each, patch) if (each["topologyKey"], each["whenUnsatisfiable"]) == (key, HARD) else each
        for each in items(pod_spec(obj), _SPREAD)
    ]
    return with_spec(obj, {_SPREAD: constraints or None})


def _with_soft_spread(key: str, obj: JsonObject) -> JsonObject:
    """Make the hard spread constraint for *key* soft. It replaces any soft one, because the API allows only one."""
    others = [
        constraint
        for constraint in items(pod_spec(obj), _SPREAD)
        if (constraint["topologyKey"], constraint["whenUnsatisfiable"]) != (key, _SOFT)
    ]
    return _with_constraint(key, {"whenUnsatisfiable": _SOFT, "minDomains": None}, with_spec(obj, {_SPREAD: others}))


def _pod_affinity(rejection: Rejection) -> Iterator[Candidate]:
    affinity = msgspec.json.decode(msgspec.json.encode(rejection.pod.pod.spec.affinity)) or {}
    for field, words in (("podAffinity", "affinity"), ("podAntiAffinity", "anti-affinity")):
        for term in items(section(affinity, field), _REQUIRED):
            selector = section(term, "labelSelector")
            labels = [f"{key}={value}" for key, value in section(selector, "matchLabels").items()]
            labels += [
                " ".join([each["key"], each["operator"], *items(each, "values")])
                for each in items(selector, "matchExpressions")
            ]
            scope = "" if term["topologyKey"] == HOSTNAME else f" in the same {domain_noun(term['topologyKey'])}"
            text = f"make the {words} to {', '.join(labels) or 'pods'}{scope} a preference"
            edit = partial(_with_preferred_term, field, term)
            yield pod_candidate("drop", f"{field} {term}", text, edit, {"rule": field, "from": term})


def _with_preferred_term(field: str, term: JsonObject, obj: JsonObject) -> JsonObject:
    rules = section(section(pod_spec(obj), "affinity"), field)
    meant = [each for each in items(rules, _REQUIRED) if as_written(each) == as_written(term)]
    required = [each for each in items(rules, _REQUIRED) if each not in meant]
    preferred = [*items(rules, _PREFERRED), *({"weight": 100, "podAffinityTerm": each} for each in meant)]
    return with_spec(obj, {"affinity": {field: {_REQUIRED: required or None, _PREFERRED: preferred}}}) if meant else obj


_BY_FILTER: Final[Mapping[str, tuple[Callable[[Rejection], Iterator[Candidate]], ...]]] = {
    "InterPodAffinity": (pod_affinity_typos, topology_key_typos, _pod_affinity),
    "NodeAffinity": (node_label_typos, _node_selectors),
    "NodePorts": (_ports,),
    "NodeResourcesFit": (resource_typos, _requests),
    "PodTopologySpread": (topology_key_typos, _spread),
    "TaintToleration": (_tolerations,),
}


def described_edit(remedy: Remedy) -> Edit | None:
    """Rebuild the edit of a *remedy* from its JSON fields. Returns None for a change that the leader never suggests."""
    edit: Edit | None = None
    match remedy.kind, remedy.changes:
        case "request", [{"resource": resource, "to": most}]:
            edit = partial(with_request_at_most, resource=resource, most=most)
        case "toleration", [{"taint": taint}]:
            edit = partial(with_toleration, taint=msgspec.convert(taint, Taint))
        case "gate", _:
            edit = partial(with_spec, patch={"schedulingGates": None})
        case "drop", [{"rule": "nodeSelector", "key": key}]:
            edit = partial(with_node_selector, key=key, value=None)
        case "drop", [{"rule": "nodeAffinity"}]:
            edit = _without_node_affinity
        case "drop", [{"rule": "hostPort", "from": port}]:
            edit = partial(_with_port, port, 0)
        case "drop", [{"rule": "topologySpreadConstraints", "key": key}]:
            edit = partial(_with_soft_spread, key)
        case "drop", [{"rule": "podAffinity" | "podAntiAffinity" as field, "from": term}]:
            edit = partial(_with_preferred_term, field, term)
    return edit


def candidates_of_pod(rejection: Rejection) -> list[Candidate]:
    return [
        candidate
        for plugin in rejection.plugins
        for candidates in _BY_FILTER.get(plugin, ())
        for candidate in candidates(rejection)
    ]
