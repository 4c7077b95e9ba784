"""Finds the pods that a command line names: ``indexer``, ``pod/indexer``, ``deploy/web``, a selector or manifests."""

from collections.abc import Callable, Sequence
from difflib import get_close_matches
from typing import Final

from berth.api.job_operators import OPERATORS
from berth.api.json_objects import JsonObject, items, section
from berth.api.meta import Labels, PodKey
from berth.api.pod import Pod
from berth.core.cluster.jobs.custom_group_apis import CUSTOM_FORMS
from berth.simulated.apiserver.kinds.errors import StatusError
from berth.simulated.controllers.state import full_kind
from berth.simulated.sandbox.serving.query_selectors import label_tests
from berth.simulated.worlds.simulated_api_server import plural_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, Snapshot, title_of
from berth.tools.answers.jobs_without_pods import warning_lines
from berth.tools.answers.pod_names import MANIFEST_KINDS, NAMED_KINDS, Named
from berth.tools.explain.formatting import listed
from berth.tools.explain.nodes.placeholder_causes import placeholder_text
from berth.tools.explain.workloads.owner_state import WORKLOADS, state_of
from berth.tools.explain.workloads.owner_tree import implied_part, key_of
from berth.tools.remedies.set_flag import kind_of
from berth.tools.remedies.templates import controllers_above
from berth.tools.sources.operator_kinds import has_pod_template, job_reference

_ALIASES: Final = {  # files do not tell short names
    **{
        short_name: f"job.{operator.group}" if kind.name == "Job" else kind.name.lower()  # "job" is the built-in kind
        for operator in OPERATORS
        for kind in operator.kinds
        for short_name in kind.short_names
    },
    "rc": "replicationcontroller",
    "wf": "workflow",
}


def resolved(world: SimulatedCluster, named: Named) -> Named:
    """Resolve the kind that the user typed to that of a known workload. Built-in kinds take precedence."""
    if named.kind in ("Pod", "PodGroup", "Workload") or world.get(*named):
        return named
    word, _, group = _ALIASES.get(named.kind, named.kind.lower()).partition(".")
    built_in = (kind_of(word, NAMED_KINDS) or "").lower()  # a namesake has its short name too: sts.apps.kruise.io
    for each in sorted(known_owners(world, named.namespace), key=lambda it: (it.name != named.name, it.kind)):
        kind, _, own_group = each.kind.lower().partition(".")
        is_meant = each.name == named.name or named.kind not in NAMED_KINDS
        is_in_group = own_group.startswith(group) or group.partition(".")[2] == own_group  # after a version
        if is_meant and is_in_group and (kind == built_in or word in (kind, plural_of({"kind": kind}))):
            return named._replace(kind=each.kind)
    job = _custom_object(world, named)  # a TrainJob has no pod template, so only its parts make it a known owner
    return named._replace(kind=full_kind(job)) if job else named


def known_owners(world: SimulatedCluster, namespace: str) -> dict[Named, list[Named]]:
    """Return the workloads of a namespace that exist or are referred to, each with itself and its controllers."""
    owners = dict[Named, list[Named]]()
    custom = filter(has_pod_template, world.custom_objects())
    for obj in (*custom, *(each for kind in ("CronJob", *WORKLOADS, "Pod") for each in world.all(kind))):
        if obj["metadata"].get("namespace") == namespace:
            chain = [Named(full_kind(obj), namespace, obj["metadata"].get("name", "")), *_above(world, obj)]
            owners |= {each: chain[level:] for level, each in enumerate(chain) if each.kind != "Pod"}
    return owners


def _above(world: SimulatedCluster, obj: JsonObject) -> list[Named]:
    return [Named(full_kind(it), obj["metadata"]["namespace"], it["name"]) for it in controllers_above(obj, world.get)]


def names_in(manifests: Snapshot, namespace: str) -> list[Named]:
    """Return the pods and workloads of the manifests. One that has only ``generateName`` is given a name."""
    names = []
    for number, each in enumerate((*manifests.objects, *manifests.placeholders)):
        if each["kind"] in MANIFEST_KINDS:
            meta = each["metadata"]
            meta["name"] = meta.get("name") or f"{meta.get('generateName')}{number}"
            names.append(Named(each["kind"], meta.get("namespace") or namespace, meta["name"]))
    if not names:
        got = listed(dict.fromkeys(each["kind"] for each in manifests.objects)) or "none"
        error = f"{manifests.origin}: want an object of the kinds {', '.join(MANIFEST_KINDS)}, got {got}"
        raise InputError("\n".join((error, *manifests.notes)))
    return names


def parse_selector(text: str) -> Callable[[Labels], bool]:
    try:
        tests = label_tests(text)
    except StatusError as error:
        raise InputError(f"--selector {text!r}: {error.message}") from error
    return lambda labels: all(test({"metadata": {"labels": labels}}) for test in tests)


def one_pod(world: SimulatedCluster, named: Named) -> Pod:
    key = PodKey(f"{named.namespace}/{named.name}")
    if placeholder := world.cluster.placeholders.get(key):
        raise InputError(f"{named.name} {placeholder_text(placeholder)}")
    if pod := world.pod(key):
        return pod
    known = [each["metadata"] for each in world.all("Pod")]
    elsewhere = [f"-n {each['namespace']}" for each in known if each["name"] == named.name]
    workloads = [f"{short}/{named.name}" for kind, short in MANIFEST_KINDS.items() if world.get(kind, *named[1:])]
    waiting = [each.metadata.name for each in world.waiting() if each.metadata.namespace == named.namespace]
    hint = listed(elsewhere or workloads or get_close_matches(named.name, waiting), "or")
    raise InputError(no_such_pod(named.namespace, named.name) + (f"; try {hint}" if hint else ""))


def no_such_pod(namespace: str, name: str) -> str:
    return f'no pod "{name}" in the namespace "{namespace}"'


def waiting_pods_of(world: SimulatedCluster, names: Sequence[Named]) -> list[Pod]:
    """Return the waiting pods of the named objects. Raises `InputError` if they have no pod at all."""
    names = [resolved(world, each) for each in names]
    keys = pod_keys_of(world, names)
    if not keys:
        raise no_pods_error(world, names[0])
    return [pod for pod in world.waiting() if pod.key in keys]


def refusals_of(world: SimulatedCluster, names: Sequence[Named]) -> list[str]:
    """The notes on pods that the copy could not create for the named workloads, or for their ReplicaSets and Jobs."""
    wanted = set(names)
    named = filter(None, (world.get(*each) for each in names))
    parts = (each for kind in ("ReplicaSet", "Job") for each in world.all(kind) if wanted.intersection(_names_of(each)))
    titles = tuple(f"{title_of(each)} " for each in (*named, *parts))
    return [note for note in world.not_created if note.startswith(titles)]


def no_pods_error(world: SimulatedCluster, named: Named) -> InputError:
    if owner := _custom_object(world, named):
        return InputError(
            "\n".join((f"{title_of(owner)} has no pods. {state_of(owner)}", *warning_lines(world, owner)))
        )
    why = "\n".join(refusals_of(world, [named])) or "If it should have pods, its events say why it has none."
    hint = f"\n{why}" if world.get(*named) else ""
    if not hint and named.kind not in NAMED_KINDS:
        alike = (each for each in known_owners(world, named.namespace) if each.name.startswith(named.name))
        others = listed((f"{each.kind.partition('.')[0].lower()}/{each.name}" for each in alike), "or")
        hint = f"; try {others}" if others else "; want NAME or KIND/NAME, and -n gives the namespace"
    return InputError(f'no pod belongs to a {named.kind} "{named.name}" in the namespace "{named.namespace}"{hint}')


def _custom_object(world: SimulatedCluster, named: Named) -> JsonObject | None:
    reference = job_reference(named.kind.lower(), named.name)
    kind = full_kind(reference) if reference else named.kind
    return world.get(kind, named.namespace, named.name) if "." in kind else None


def pod_keys_of(world: SimulatedCluster, names: Sequence[Named]) -> set[str]:
    wanted = {*names, *_unread_parts(world, names)}
    keys = set[str]()
    namespaces = {each.namespace for each in names}
    for each in world.all("Pod"):
        if each["metadata"]["namespace"] in namespaces and wanted & {*_names_of(each), *_above(world, each)}:
            keys.add("{namespace}/{name}".format_map(each["metadata"]))
    return keys


def _unread_parts(world: SimulatedCluster, names: Sequence[Named]) -> list[Named]:
    """Return the parts of the named jobs that no source has, such as a JobSet, which still link them to pods."""
    jobs = filter(None, (_custom_object(world, each) for each in names))
    parts = (key_of(each) for each in map(implied_part, jobs) if each)
    return [Named(*each) for each in parts if world.get(*each) is None]


def _names_of(pod: JsonObject) -> list[Named]:
    """Return all names that select this pod: its own, and those of its owners, its Deployment and its groups."""
    meta = pod["metadata"]
    owners = [(full_kind(each), each.get("name", "")) for each in items(meta, "ownerReferences")]
    owners += [(kind.partition(".")[0], name) for kind, name in owners if kind.startswith(("PodGroup.", "Workload."))]
    suffix = f"-{section(meta, 'labels').get('pod-template-hash')}"
    owners += [("Deployment", name.removesuffix(suffix)) for _, name in owners if name.endswith(suffix)]
    for row in CUSTOM_FORMS.values():  # also if the configuration ignores this form
        names = map(section(meta, row.section).get, row.keys)
        owners += [(row.kind.name.partition(".")[0], name) for name in names if name]
    if group := section(section(pod, "spec"), "schedulingGroup").get("podGroupName"):
        owners.append(("PodGroup", group))
    return [Named(kind, meta["namespace"], name) for kind, name in (("Pod", meta["name"]), *owners)]
