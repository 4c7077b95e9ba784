"""Formats amounts, counts and names for sentences. `Viewer` hides the names that a caller may not see."""

import re
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

import msgspec

from berth.api.node import Taint
from berth.api.pod import Pod
from berth.api.requests import CPU, quantity_text
from berth.api.selectors import Requirement, Selector
from berth.api.short_lists import short_list
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.stores.objects import Kind

ITS_GANG: Final = "its gang"
OTHER_TEAM: Final = "another team's pod"
HOSTNAME: Final = "kubernetes.io/hostname"
_PLATFORM_LABELS: Final = {"kubernetes.io/arch": "architecture", "kubernetes.io/os": "operating system"}
# A pod on the host network has no port mapping, so its declared port only informs the scheduler.
ON_HOST_NETWORK: Final = "; on the host network, also change the port on which the program listens"

_MOST_LISTED: Final = 4  # words of a list; more make a sentence hard to read
_MOST_QUOTED: Final = 500  # characters; an autoscaler may name each node group
_MOST_REQUIREMENTS: Final = 32  # of a selector; there may be thousands
_CORE: Final = 1000  # milli-cores
_NUMBER: Final = re.compile(r"(\d+)")


def resource_text(resource: str) -> str:
    return "CPU" if resource == CPU else resource


def amount_text(resource: str, amount: int) -> str:
    """An amount with its resource, such as ``1750m CPU``."""
    return f"{quantity_text(resource, amount)} {resource_text(resource)}"


def short_amount_text(resource: str, amount: int) -> str:
    """Like `amount_text`, but ``8 nvidia.com/gpu`` becomes ``8 GPUs``."""
    return counted(amount, "GPU") if resource.endswith("/gpu") else amount_text(resource, amount)


def quantity_like(resource: str, amount: int, model: int) -> str:
    """Format *amount* so that it is easy to compare with *model*, another amount in the same sentence.

    CPU gets the unit of *model*: 1500 millicores print as ``1.5`` next to 2 cores, and as ``1500m`` next to 1750m.
    Other resources are formatted as usual.
    """
    if resource != CPU or not amount:
        return quantity_text(resource, amount)
    return f"{amount}m" if model % _CORE else f"{amount / _CORE:.15g}"


def amount_like(resource: str, amount: int, model: int) -> str:
    """An amount with its resource, in the unit of *model*: ``1.5 CPU`` next to a request of 2 CPU."""
    return f"{quantity_like(resource, amount, model)} {resource_text(resource)}"


def group_text(group: Group) -> str:
    """Return a pod group's display name. A group named after its owner's UID is shown as the owner: ``job/train``."""
    owners = group.object.metadata.owner_references if group.object and group.takes_owned_pods else ()
    return next(
        (f"{owner.kind.lower()}/{owner.name}" for owner in owners if group.name.endswith(owner.uid)), group.name
    )


def its_group(group: Group) -> str:
    """Refer to a pod's group, as in ``its gang job/train``."""
    return f"{ITS_GANG if group.spec.is_gang else 'its group'} {group_text(group)}"


def counted(count: int, noun: str) -> str:
    return f"{count} {plural(count, noun)}"


def plural(count: int, noun: str) -> str:
    """Return the form of a regular *noun* for *count* things, without the number."""
    return noun if count == 1 else f"{noun}s"


def listed(words: Iterable[str], joint: str = "and") -> str:
    """Join words to a list such as ``a, b and c``. A long list is cut short, and ends like ``and 7 more``."""
    words = list(words)
    if len(words) > _MOST_LISTED + 1:
        return short_list(words, _MOST_LISTED, joint)
    return f"{', '.join(words[:-1])} {joint} {words[-1]}" if len(words) > 1 else "".join(words)


def existing_text(names: Sequence[str]) -> str:
    """List the objects of a kind, as in ``there are a and b``. Return "" if there are none."""
    return f"there {'is only' if len(names) == 1 else 'are'} {listed(sorted(names))}" if names else ""


def last_listed[T](items: Sequence[T]) -> T | None:
    """Return the item with which `listed` ends, or None if the list is empty or cut short."""
    return items[-1] if 0 < len(items) <= _MOST_LISTED + 1 else None


def sentence(clause: str) -> str:
    return f"{clause[:1].upper()}{clause[1:].removesuffix('.')}."


def quoted(message: str) -> str:
    """Return another program's message in single quotes and on one line, shortened to about 500 characters."""
    return f"'{shortened(' '.join(message.split()), _MOST_QUOTED)}'"


def shortened(message: str, most: int) -> str:
    """Shorten a message to *most* characters plus an ellipsis, by leaving out its middle.

    The end is kept because programs wrap each other's errors, so the root cause often comes last.
    """
    return message if len(message) <= most else f"{message[: most // 2]}…{message[-most // 2 :]}"


def duration_text(seconds: float) -> str:
    for unit, size in (("d", 86400), ("h", 3600), ("min", 60)):
        if seconds >= 2 * size:
            return f"{seconds // size:.0f} {unit}"
    return f"{max(0, seconds):.0f} s"


def natural(name: str) -> str:
    """A sort key that puts ``node-2`` before ``node-10``."""
    return _NUMBER.sub(lambda digits: digits[0].zfill(20), name)


def requirement_text(rule: Requirement) -> str:
    """Format a label requirement in the syntax of ``kubectl --selector``."""
    if not rule.values:
        return rule.key if rule.operator == "Exists" else f"!{rule.key}"
    if len(rule.values) > 1:
        return f"{rule.key} {rule.operator.lower()} ({listed(sorted(rule.values), 'or')})"
    return rule.key + {"In": "=", "NotIn": "!=", "Gt": ">", "Lt": "<"}[rule.operator] + min(rule.values)


def selector_text(selector: Selector) -> str:
    """Format a label selector so that it can follow "a pod with"."""
    if selector.requirements is None:
        return "a missing labelSelector"
    return ",".join(map(requirement_text, selector.requirements[:_MOST_REQUIREMENTS])) or "any labels"


def taint_text(taint: Taint) -> str:
    return f"{taint.key}={taint.value}" if taint.value else taint.key


def names_one_node(key: str) -> bool:
    """Guess from its name whether a label key identifies a single node, like ``kubernetes.io/hostname``."""
    return bool(re.fullmatch(r"(node|host)[-_]?(name|id)?", key.rpartition("/")[2], re.IGNORECASE))


def domain_noun(topology_key: str) -> str:
    """Return the noun for a topology label key: ``zone`` for topology.kubernetes.io/zone, ``node`` for the hostname."""
    return "node" if topology_key == HOSTNAME else topology_key.rpartition("/")[2]


def unit_text(key: str) -> str:
    """Return the display name for a key in the scheduling queue: ``volcano:team/job`` becomes ``group team/job``."""
    kind, _, name = key.rpartition(":")
    return f"group {name}" if kind else name


def workload_of(pod: Pod) -> str:
    """The name of the pod's Deployment, of another controller, or of the pod itself."""
    meta = pod.metadata
    name = next((each.name for each in meta.owner_references if each.controller and each.kind != "Node"), meta.name)
    return name.removesuffix(f"-{meta.labels.get('pod-template-hash')}")


class NodeWords(msgspec.Struct, frozen=True):
    """How a cause and its advice refer to nodes. The defaults suit a pod that may run anywhere in the cluster.

    Attributes:
        only_node: names the node if just one is considered.
        none_has: says that all considered nodes lack something, which follows these words.
        add_node: the advice to provide another node.
        add_qualified_node: the same advice, if a phrase such as "with more CPU" or "in zone a" follows.
        compares_nodes: the details say which node has the most free resources.
    """

    only_node: str = "the only node"
    none_has: str = "no node has"
    add_node: str = "add a node"
    add_qualified_node: str = "add a node"
    compares_nodes: bool = True

    def add_domain(self, noun: str) -> str:
        """Return the advice to provide another topology domain, such as a zone."""
        return self.add_node if noun == "node" else f"add a {noun}"


WHOLE_CLUSTER: Final = NodeWords()


class Share(msgspec.Struct, frozen=True):
    """A number of nodes out of *total*, which prints as "3 nodes", "both nodes" or "all 5 nodes"."""

    count: int
    total: int
    words: NodeWords = WHOLE_CLUSTER

    def __str__(self) -> str:
        if self.count < self.total:
            return counted(self.count, "node")
        return {1: self.words.only_node, 2: "both nodes"}.get(self.count, f"all {self.count} nodes")

    def verb(self, singular: str, plural: str) -> str:
        return singular if self.count == 1 else plural


class Viewer(msgspec.Struct, frozen=True):
    """Formats names for a user, and redacts those that the user lacks permission to see.

    Pods are named only in namespaces for which *sees_namespace* is true, and in that of the pod being explained.
    Without *sees_nodes*, the names, labels and taints of nodes are hidden. A DaemonSet that has no pod to show is
    named only in namespaces for which *sees_daemon_sets* is true. Objects that the pod does not refer to are named
    only if *sees_kind* is true for their kind and namespace; its default is *sees_nodes*.

    The other fields hide what a simulation has made up. A cause names only the volumes for which *sees_volume* is true,
    and calls nodes with the taint *outage_taint* out of service, without naming the taint.
    """

    sees_namespace: Callable[[str], bool] = lambda _: True
    sees_nodes: bool = True
    sees_volume: Callable[[str], bool] = lambda _: True
    outage_taint: str | None = None
    sees_daemon_sets: Callable[[str], bool] = lambda _: True
    sees_kind: Callable[[Kind[Any], str], bool] | None = None

    def may_list(self, kind: Kind[Any], namespace: str) -> bool:
        return self.sees_kind(kind, namespace) if self.sees_kind else self.sees_nodes

    def pod(self, pod: Pod, own_namespace: str = "") -> str:
        namespace = pod.metadata.namespace
        if namespace == own_namespace:
            return pod.metadata.name
        return pod.key if self.sees_namespace(namespace) else OTHER_TEAM

    def workload(self, pod: Pod, own_namespace: str) -> str:
        """Name a pod by its workload, such as ``pods of web``. The name is redacted if the user may not see the pod."""
        name = self.workload_name(pod, own_namespace)
        return name if name == self.pod(pod, own_namespace) else f"pods of {name}"

    def workload_name(self, pod: Pod, own_namespace: str) -> str:
        """Return the name of a pod's workload, such as ``web``, or ``team-b/web`` in another namespace."""
        namespace = pod.metadata.namespace
        if namespace == own_namespace:
            return workload_of(pod)
        return f"{namespace}/{workload_of(pod)}" if self.sees_namespace(namespace) else OTHER_TEAM

    def nodes(self, names: Sequence[str]) -> str:
        return listed(sorted(names)) if self.sees_nodes else counted(len(names), "node")

    def last_node(self, names: Sequence[str]) -> str:
        """Return the name with which the text of `nodes` ends, or "" if that text ends with a count."""
        return (last_listed(sorted(names)) or "") if self.sees_nodes else ""

    def domains(self, topology_key: str, values: Sequence[str]) -> str:
        """Format topology domains, as in ``zones a and b``, or as ``2 zones`` if the user may not see nodes."""
        noun = domain_noun(topology_key)
        if names_one_node(topology_key):
            return self.nodes(values)
        if not self.sees_nodes:
            return counted(len(values), noun)
        return f"{noun}{'s' * (len(values) > 1)} {listed(sorted(values))}"


SEES_ALL: Final = Viewer()


def platform_condition(keys: Iterable[str]) -> str:
    """Return the condition on which a pod can do without its rules for these node label *keys*, or "" if none."""
    names = (key.removeprefix("beta.") for key in keys)
    platform = listed(sorted({_PLATFORM_LABELS[name] for name in names if name in _PLATFORM_LABELS}))
    return platform and f", if its image supports the nodes' {platform}"
