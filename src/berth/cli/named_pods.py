"""Finds the pods that a command line names: ``indexer``, ``pod/indexer``, ``deploy/web``, a selector or manifests."""

from collections.abc import Callable, Sequence
from difflib import get_close_matches
from typing import Final, NamedTuple

from berth.api.json_objects import JsonObject, items, section, without
from berth.api.meta import Labels, PodKey
from berth.api.pod import Pod
from berth.core.cluster.group_forms import CUSTOM_FORMS
from berth.simulated.apiserver.kinds.errors import StatusError
from berth.simulated.sandbox.serving.query_selectors import label_tests
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, Snapshot, title_of
from berth.tools.explain.kept_room import placeholder_text
from berth.tools.explain.words import listed
from berth.tools.repairs.settings import SHORT_NAMES, kind_of

_SHORT_NAMES: Final = {**without(SHORT_NAMES, "Node", "CronJob"), "PodGroup": "pg"}
_NAMED_KINDS: Final = {**_SHORT_NAMES, "Workload": "wl"}  # Kueue's; one in a manifest is of scheduling.k8s.io


class Named(NamedTuple):
    """A pod, or an object that has pods."""

    kind: str
    namespace: str
    name: str


def is_kind(word: str) -> bool:
    return word.isalpha() and kind_of(word, _NAMED_KINDS) is not None


def parse_name(text: str, namespace: str) -> Named:
    word, slash, name = text.rpartition("/")
    kind = kind_of(word, _NAMED_KINDS) if slash else "Pod"
    if kind is None or not name:
        kinds = ", ".join(_NAMED_KINDS.values())
        raise InputError(f"want NAME or KIND/NAME, got {text!r}; the kinds are {kinds}, and -n gives the namespace")
    return Named(kind, namespace, name)


def names_in(manifests: Snapshot, namespace: str) -> list[Named]:
    """Return the pods and workloads of the manifests. One that has only ``generateName`` is given a name."""
    names = []
    for number, each in enumerate((*manifests.objects, *manifests.placeholders)):
        if each["kind"] in _SHORT_NAMES:
            meta = each["metadata"]
            meta["name"] = meta.get("name") or f"{meta.get('generateName')}{number}"
            names.append(Named(each["kind"], meta.get("namespace") or namespace, meta["name"]))
    if not names:
        got = listed(dict.fromkeys(each["kind"] for each in manifests.objects)) or "none"
        error = f"{manifests.origin}: want an object of the kinds {', '.join(_SHORT_NAMES)}, got {got}"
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
    workloads = [f"{short}/{named.name}" for kind, short in _SHORT_NAMES.items() if world.get(kind, *named[1:])]
    waiting = [each.metadata.name for each in world.waiting() if each.metadata.namespace == named.namespace]
    hint = listed(elsewhere or workloads or get_close_matches(named.name, waiting), "or")
    raise InputError(no_such_pod(named.namespace, named.name) + (f"; try {hint}" if hint else ""))


def no_such_pod(namespace: str, name: str) -> str:
    return f'no pod "{name}" in the namespace "{namespace}"'


def waiting_pods_of(world: SimulatedCluster, names: Sequence[Named]) -> list[Pod]:
    """Return the waiting pods of the named objects. Raises `InputError` if they have no pod at all."""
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
    why = "\n".join(refusals_of(world, [named])) or "If it should have pods, its events say why it has none."
    hint = f"\n{why}" if world.get(*named) else ""
    return InputError(f'no pod belongs to a {named.kind} "{named.name}" in the namespace "{named.namespace}"{hint}')


def pod_keys_of(world: SimulatedCluster, names: Sequence[Named]) -> set[str]:
    wanted = set(names)
    keys = set[str]()
    for each in world.all("Pod"):
        if not wanted.isdisjoint(_names_of(each)):
            keys.add("{namespace}/{name}".format_map(each["metadata"]))
    return keys


def _names_of(pod: JsonObject) -> list[Named]:
    """Return all names that select this pod: its own, and those of its owners, its Deployment and its groups."""
    meta = pod["metadata"]
    owners = [(each.get("kind", ""), each.get("name", "")) for each in items(meta, "ownerReferences")]
    suffix = f"-{section(meta, 'labels').get('pod-template-hash')}"
    owners += [("Deployment", name.removesuffix(suffix)) for _, name in owners if name.endswith(suffix)]
    for row in CUSTOM_FORMS.values():  # also if the configuration ignores this form
        names = map(section(meta, row.section).get, row.keys)
        owners += [(row.kind.name.partition(".")[0], name) for name in names if name]
    if group := section(section(pod, "spec"), "schedulingGroup").get("podGroupName"):
        owners.append(("PodGroup", group))
    return [Named(kind, meta["namespace"], name) for kind, name in (("Pod", meta["name"]), *owners)]
