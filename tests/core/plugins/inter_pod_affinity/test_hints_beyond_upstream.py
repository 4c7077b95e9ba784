"""The hints of InterPodAffinity for events that upstream ignores."""

from typing import Any

import pytest
from testkit.builders.objects import a_cluster, a_handle
from testkit.drivers.single_plugin import hinted

from berth.api.affinity import Affinity, PodAffinity, PodAffinityTerm
from berth.api.meta import ObjectMeta
from berth.api.pod import Pod
from berth.api.selectors import LabelSelector
from berth.api.workloads import Namespace
from berth.core.cluster.stores.kinds import NAMESPACE
from berth.core.config.releases import MINORS
from berth.core.framework.events import Action, ClusterEvent, Hint, Resource
from berth.core.plugins.inter_pod_affinity.plugin import InterPodAffinity
from berth.testing.builders import a_node, a_pod

ADD, RELABEL, DELETE = (
    ClusterEvent(Resource.ASSIGNED_POD, action) for action in (Action.ADD, Action.UPDATE_POD_LABEL, Action.DELETE)
)
NODE_ADD, NODE_RELABEL = (ClusterEvent(Resource.NODE, action) for action in (Action.ADD, Action.UPDATE_NODE_LABEL))


def term(app: str, *, team: str = "") -> PodAffinityTerm:
    return PodAffinityTerm(
        topology_key="zone",
        label_selector=LabelSelector(match_labels={"app": app}),
        namespace_selector=LabelSelector(match_labels={"team": team}) if team else None,
    )


def near(app: str, **more: str) -> dict[str, Any]:
    required = (term(app, **more),)
    return {
        "affinity": Affinity(pod_affinity=PodAffinity(required_during_scheduling_ignored_during_execution=required))
    }


def far_from(app: str, **more: str) -> dict[str, Any]:
    required = (term(app, **more),)
    anti = PodAffinity(required_during_scheduling_ignored_during_execution=required)
    return {"affinity": Affinity(pod_anti_affinity=anti)}


def far_from_many() -> dict[str, Any]:
    """Terms that select no pod of these tests, but are too many to look at."""
    required = tuple(term(f"other-{number}") for number in range(501))
    anti = PodAffinity(required_during_scheduling_ignored_during_execution=required)
    return {"affinity": Affinity(pod_anti_affinity=anti)}


def there(app: str, namespace: str = "default", **spec: Any) -> Pod:
    return a_pod("there", namespace=namespace, labels={"app": app}, on="n1", spec=spec)


WEB = a_pod("web", labels={"app": "web"})
NEAR_THEM = a_pod(spec=near("db", team="theirs"))
NEAR_ITSELF = a_pod(labels={"app": "db"}, spec=near("db"))
FAR_FROM_THEM = a_pod(spec=far_from("db", team="theirs"))
IN_ZONE_A = a_node("n2", labels={"zone": "a"})
IN_ZONE_B = a_node("n2", labels={"zone": "b"})
LABELLED = a_node("n2", labels={"zone": "a", "disk": "ssd"})

# the pod that waits, who is on a node, the event with the object before and after; whether it wakes the pod
CASES: dict[str, tuple[Pod, Pod, ClusterEvent, Any, Any, bool]] = {
    "a node, for one that others keep away": (WEB, there("db", **far_from("web")), NODE_ADD, None, IN_ZONE_A, True),
    "a node, for one that no pod keeps away": (WEB, there("db", **far_from("x")), NODE_ADD, None, IN_ZONE_A, False),
    "a node that moves": (WEB, there("db", **far_from("web")), NODE_RELABEL, IN_ZONE_A, IN_ZONE_B, True),
    "a node that stays": (WEB, there("db", **far_from("web")), NODE_RELABEL, IN_ZONE_A, LABELLED, False),
    "one of the namespaces that are wanted": (NEAR_THEM, there("x"), ADD, None, there("db", "other"), True),
    "one of another namespace": (NEAR_THEM, there("x"), ADD, None, there("db"), False),
    "one that becomes what is wanted": (
        NEAR_THEM,
        there("x"),
        RELABEL,
        there("x", "other"),
        there("db", "other"),
        True,
    ),
    "the end of its last peer": (NEAR_ITSELF, there("x"), DELETE, there("db"), None, True),
    "a new label of its last peer": (NEAR_ITSELF, there("x"), RELABEL, there("db"), there("x"), True),
    "the end of one of two peers": (NEAR_ITSELF, there("db"), DELETE, there("db"), None, False),
    "the end of one that is no peer": (NEAR_ITSELF, there("db"), DELETE, there("x"), None, False),
    "the end of one that is wanted": (NEAR_THEM, there("x"), DELETE, there("db", "other"), None, False),
    "the end of one in the way": (FAR_FROM_THEM, there("x"), DELETE, there("db", "other"), None, True),
    "the end of one elsewhere": (FAR_FROM_THEM, there("x"), DELETE, there("db"), None, False),
    "the end of one that kept it away": (
        *(WEB, there("x"), DELETE, there("db", "other", **far_from("web", team="ours")), None, True),
    ),
    "the end of one with hundreds of terms": (WEB, there("x"), DELETE, there("db", **far_from_many()), None, True),
}


@pytest.mark.parametrize(("waiting", "other", "event", "old", "new", "wakes"), CASES.values(), ids=CASES)
def test_it_is_woken_by(waiting: Pod, other: Pod, event: ClusterEvent, old: Any, new: Any, wakes: bool) -> None:
    cluster = a_cluster([a_node("n1", labels={"zone": "a"})], [other])
    for name, team in (("default", "ours"), ("other", "theirs")):
        cluster.objects.put(NAMESPACE, Namespace(metadata=ObjectMeta(name=name, labels={"team": team})))
    plugin = InterPodAffinity(None, a_handle(cluster))
    hints = [each.hint for each in plugin.further_events() if each.event.matches(event) and each.hint is not None]
    answers = [hint(cluster.info(waiting), old, new) for hint in hints]
    assert answers == [Hint.QUEUE if wakes else Hint.SKIP]


NEAR_DB = a_pod(spec=near("db"))
NOMINATED = a_pod("there", labels={"app": "db"}, nominated="n1")

# the pod that waits, the event with the object before and after; the first version whose own hint wakes the pod
SINCE: dict[str, tuple[Pod, ClusterEvent, Any, Any, str]] = {
    "a nominated pod": (NEAR_DB, ADD, None, NOMINATED, "1.36"),
    "its own labels": (WEB, RELABEL, a_pod("web"), WEB, "1.36"),
    "the end of one that kept it away": (WEB, DELETE, there("db", **far_from("web")), None, "1.36"),
    "one of a wanted namespace": (NEAR_THEM, ADD, None, there("db", "other"), "1.38"),
    "one of an unknown namespace": (NEAR_THEM, ADD, None, there("db", "unknown"), "1.38"),
    "the end of one in a namespace to avoid": (FAR_FROM_THEM, DELETE, there("db", "other"), None, "1.38"),
    "one that leaves the way": (FAR_FROM_THEM, RELABEL, there("db", "other"), there("x", "other"), "1.38"),
}


@pytest.mark.parametrize("minor", MINORS)
@pytest.mark.parametrize(("waiting", "event", "old", "new", "since"), SINCE.values(), ids=SINCE)
def test_events_that_upstream_learnt_to_see(
    waiting: Pod, event: ClusterEvent, old: Any, new: Any, since: str, minor: str
) -> None:
    cluster = a_cluster([a_node("n1", labels={"zone": "a"})])
    cluster.objects.put(NAMESPACE, Namespace(metadata=ObjectMeta(name="other", labels={"team": "theirs"})))
    plugin = InterPodAffinity(None, a_handle(cluster, minor=minor))
    want = Hint.QUEUE if MINORS.index(minor) >= MINORS.index(since) else Hint.SKIP
    assert hinted(plugin, event, cluster, waiting, old, new) == want
