"""A kind that cannot be read holds only the pods that need it, from the start or later; in virtual time."""

import asyncio
from contextlib import asynccontextmanager

import msgspec
import pytest
from testkit.builders.devices import a_pod_with
from testkit.drivers.running_process import a_process, running
from testkit.fakes.all_kinds_api import AllKindsApi
from testkit.fakes.cluster_api import LEASES
from testkit.fakes.virtual_time import in_virtual_time

from berth.api.meta import OwnerReference
from berth.api.volcano import GROUP_ANNOTATIONS, MIN_MEMBER_ANNOTATION, NAMESPACES_ANNOTATION, QUEUE_ANNOTATION
from berth.core.cluster.jobs.group_kinds import JOB, PRIORITY_CLASS, VOLCANO_POD_GROUP
from berth.core.cluster.reservations.preemptions import SYSTEM_CRITICAL
from berth.core.cluster.stores.kinds import POD_DISRUPTION_BUDGET, REPLICA_SET, RESOURCE_CLAIM, SERVICE, STATEFUL_SET
from berth.core.cluster.stores.quota_kinds import VOLCANO_QUEUE
from berth.core.extending.plugin_class import describe
from berth.core.extending.watches import watch_kind
from berth.kube.errors import ForbiddenError, NotFoundError, ServerError
from berth.kube.namespace_list import lists_path
from berth.testing.builders import a_node, a_pod
from berth.v1 import Plugin, Watch, timer

BROKEN = ServerError(500, "InternalError", "conversion webhook failed")
FORBIDDEN = ForbiddenError(403, "Forbidden")
GPU = "example.com/gpu"
LICENCES = watch_kind("example.com/v1", "licences")
ELECTION = {"leaderElect": True}


def profile(*plugins, **args):
    config = [{"name": name, "args": each} for name, each in args.items()]
    enabled = [{"name": name} for name in plugins]
    return {"profiles": [{"plugins": {"multiPoint": {"enabled": enabled}}, "pluginConfig": config}]}


TEAMS = profile("CapacityScheduling", "VolcanoGangs", CapacityScheduling={"queuesFrom": "Volcano"})
HARD_SPREAD = profile(
    PodTopologySpread={
        "defaultingType": "List",
        "defaultConstraints": [{"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}],
    }
)


def owned(name, kind, owner="owner", **fields):
    reference = {"apiVersion": kind.group_version, "kind": kind.name, "name": owner, "uid": owner, "controller": True}
    metadata = {"owner_references": (msgspec.convert(reference, OwnerReference),)}
    return a_pod(name, labels={"app": name}, metadata=metadata, **fields)


def an_api(**config):
    api = AllKindsApi()
    api.serve(a_process(api, **config).process.scheduler.kinds)
    api.add(a_node(cpu="8", labels={"zone": "a"}, resources={GPU: "8"}))
    return api


@asynccontextmanager
async def unreadable(kind, api=None, *, at_start=True, error=BROKEN, **config):
    api = api or an_api(**config)
    if at_start:
        api.break_kind(kind, error)
    async with running(api, **config) as it:
        await asyncio.sleep(6)
        api.break_kind(kind, error)
        await asyncio.sleep(1)
        yield it


def series(it, name):
    it.registry.refresh()
    samples = (sample for family in it.registry.collect() for sample in family.samples if sample.name == name)
    return {sample.labels["resource"]: sample.value for sample in samples if sample.value}


def put_team(api, limit):
    metadata = {"annotations": {NAMESPACES_ANNOTATION: "default"}}
    api.put(VOLCANO_QUEUE, "team", metadata=metadata, spec={"capability": limit, "weight": 1})


AT_START_AND_LATER = pytest.mark.parametrize("at_start", [True, False], ids=["never listed", "listed before"])
PODS = [
    a_pod("plain"),
    a_pod("labelled", labels={"app": "web"}),
    a_pod("gpu", requests={GPU: "1"}),
    a_pod("important", priority=10),
    a_pod("critical", priority=SYSTEM_CRITICAL),
    a_pod("critical-gpu", priority=SYSTEM_CRITICAL, requests={GPU: "1"}),
    a_pod("queued", annotations={QUEUE_ANNOTATION: "other"}),
    owned("replica", REPLICA_SET),
    owned("task", JOB),
]
HELD = {
    "Services only feed a score": (SERVICE, {}, set()),
    "ReplicaSets only feed a score": (REPLICA_SET, {}, set()),
    "Services with a hard default spread": (SERVICE, HARD_SPREAD, {"labelled", "replica", "task"}),
    "ReplicaSets with a hard default spread": (REPLICA_SET, HARD_SPREAD, {"replica"}),
    "Volcano may make a gang of an unseen ReplicaSet": (REPLICA_SET, TEAMS, {"replica"}),
    "Berth's operator makes none": (REPLICA_SET, TEAMS | {"groupsForOwners": True}, set()),
    "an unseen Job may ask for a gang": (JOB, TEAMS, {"task"}),
    "Queues": (VOLCANO_QUEUE, TEAMS, {"gpu", "important", "critical-gpu", "queued"}),
    "PodGroups": (VOLCANO_POD_GROUP, TEAMS, {"queued"}),
    "PriorityClasses": (PRIORITY_CLASS, TEAMS, set()),
    "disruption budgets": (POD_DISRUPTION_BUDGET, {}, set()),
}


@pytest.mark.sampled(all_in_ci=True)
@AT_START_AND_LATER
@pytest.mark.parametrize(("kind", "config", "held"), HELD.values(), ids=HELD)
@in_virtual_time
async def test_only_the_pods_that_need_the_kind_wait_and_the_metrics_count_them(kind, config, held, at_start):
    async with unreadable(kind, at_start=at_start, **config) as it:
        it.api.add(*PODS)
        await asyncio.sleep(1)
        assert {pod.metadata.name for pod in PODS} - it.api.placements().keys() == held
        assert series(it, "berth_watch_held_pods") == ({kind.plural: len(held)} if held else {})
        assert series(it, "berth_watch_failing_seconds").keys() == {kind.plural}
        if kind in (VOLCANO_QUEUE, VOLCANO_POD_GROUP):
            it.api.put(VOLCANO_QUEUE, "other", spec={"weight": 1})
        it.api.repair()
        await asyncio.sleep(25)
        assert len(it.api.placements()) == len(PODS)
        assert series(it, "berth_watch_held_pods") == series(it, "berth_watch_failing_seconds") == {}


@in_virtual_time
async def test_the_default_priority_is_that_of_the_clusters_default_class():
    api = an_api(**TEAMS)
    api.put(PRIORITY_CLASS, "usual", value=1000, globalDefault=True)
    async with unreadable(VOLCANO_QUEUE, api, **TEAMS):
        api.add(a_pod("usual", priority=1000), a_pod("important", priority=1001))
        await asyncio.sleep(1)
        assert api.placements().keys() == {"usual"}


@in_virtual_time
async def test_a_pod_in_a_known_queue_waits():
    api = an_api(**TEAMS)
    put_team(api, {"cpu": "4"})
    async with unreadable(VOLCANO_QUEUE, api, at_start=False, **TEAMS):
        api.add(a_pod("ours", cpu="1"), a_pod("other", namespace="web", cpu="1"))
        await asyncio.sleep(1)
        assert api.placements().keys() == {"other"}


@pytest.mark.parametrize("kind", [STATEFUL_SET, VOLCANO_POD_GROUP], ids=lambda kind: kind.plural)
@in_virtual_time
async def test_a_database_whose_owner_asks_for_no_gang_restarts(kind):
    config = TEAMS | {"groupsForOwners": True}
    api = an_api(**config)
    api.put(STATEFUL_SET, "db", "default")
    api.put(STATEFUL_SET, "gang", "default", metadata={"annotations": {MIN_MEMBER_ANNOTATION: "2"}})
    async with unreadable(kind, api, at_start=False, **config):
        api.add(owned("db-0", STATEFUL_SET, "db"), owned("gang-0", STATEFUL_SET, "gang"))
        await asyncio.sleep(10)
        assert api.placements().keys() == {"db-0"}


READINESS = {
    "a required kind fails": (SERVICE, BROKEN, False),
    "a required kind is forbidden": (SERVICE, FORBIDDEN, False),
    "an optional kind fails": (JOB, BROKEN, True),
    "an optional kind is forbidden": (JOB, FORBIDDEN, True),
}


@pytest.mark.parametrize(("kind", "error", "is_ready"), READINESS.values(), ids=READINESS)
@in_virtual_time
async def test_only_a_missing_required_kind_makes_a_replica_unready_and_delays_its_takeover(kind, error, is_ready):
    config = TEAMS | {"election": ELECTION}
    api = an_api(**config)
    api.break_kind(kind, error)
    api.add(a_pod())
    async with running(api, **config) as it:
        await asyncio.sleep(4)
        assert bool(api.writes_to(LEASES)) == is_ready
        await asyncio.sleep(3)
        assert (it.leading(), it.process.is_ready, api.placements()) == (1, is_ready, {"web": "n1"})
        api.repair()
        await asyncio.sleep(25)
        assert it.process.is_ready


@in_virtual_time
async def test_a_kind_that_was_removed_after_the_discovery_counts_as_unserved_after_ten_seconds():
    async with unreadable(VOLCANO_QUEUE, error=NotFoundError(404, "NotFound"), **TEAMS) as it:
        it.api.add(a_pod(requests={GPU: "1"}))
        await asyncio.sleep(1)
        assert (it.process.is_ready, it.api.placements()) == (False, {})
        await asyncio.sleep(5)
        assert (it.process.is_ready, it.api.placements()) == (True, {"web": "n1"})


@in_virtual_time
async def test_a_queue_keeps_its_limit_while_the_groups_of_its_running_members_are_unlisted():
    api = an_api(**TEAMS)
    api.put(VOLCANO_QUEUE, "team", spec={"capability": {GPU: "4"}, "weight": 1})
    api.put(VOLCANO_POD_GROUP, "g", "default", spec={"queue": "team", "minMember": 1})
    api.add(a_pod("member", on="n1", requests={GPU: "4"}, annotations={GROUP_ANNOTATIONS[0]: "g"}))
    api.add(a_pod("new", requests={GPU: "4"}, annotations={QUEUE_ANNOTATION: "team"}))
    async with unreadable(VOLCANO_POD_GROUP, api, **TEAMS):
        assert api.placements().keys() == {"member"}


@in_virtual_time
async def test_a_gang_is_not_evicted_while_its_class_is_forbidden():
    api = an_api(**TEAMS)
    api.put(PRIORITY_CLASS, "high", value=1000)
    api.put(VOLCANO_POD_GROUP, "g", "default", spec={"minMember": 1, "priorityClassName": "high"})
    api.add(a_pod("member", on="n1", cpu="8", annotations={GROUP_ANNOTATIONS[0]: "g"}))
    api.add(a_pod("preemptor", cpu="1", priority=10))
    async with unreadable(PRIORITY_CLASS, api, error=FORBIDDEN, **TEAMS):
        assert api.placements().keys() == {"member"}


@in_virtual_time
async def test_a_pod_that_is_gated_for_an_unseen_claim_is_counted_and_gets_no_condition():
    async with unreadable(RESOURCE_CLAIM) as it:
        it.api.add(a_pod_with("absent"))
        await asyncio.sleep(45)
        assert series(it, "berth_watch_held_pods") == {"resourceclaims": 1}
        assert not it.api.writes_to("/pods/web/status")


@in_virtual_time
async def test_a_list_that_hangs_delays_the_start_by_five_seconds():
    api = an_api(**TEAMS)
    api.hangs = lambda _method, path: 3600 * (path == VOLCANO_QUEUE.path)
    api.add(a_pod())
    async with running(api, **TEAMS):
        await asyncio.sleep(6)
        assert api.placements() == {"web": "n1"}


@in_virtual_time
async def test_a_group_version_whose_discovery_fails_holds_only_its_pods():
    api = an_api(**TEAMS)
    api.fault = lambda _method, path: BROKEN if VOLCANO_QUEUE.group_version in path else None
    api.add(a_pod(), a_pod("gpu", requests={GPU: "1"}))
    async with running(api, **TEAMS):
        await asyncio.sleep(6)
        assert api.placements().keys() == {"web"}


@pytest.mark.parametrize("election", [ELECTION, {"leaderElect": False}], ids=["elected", "alone"])
@in_virtual_time
async def test_a_healthy_start_waits_for_queues_that_come_after_the_pods(election):
    api = an_api(**TEAMS)
    put_team(api, {"cpu": "1"})
    api.hangs = lambda _method, path: 3 * (path == VOLCANO_QUEUE.path)
    api.add(a_pod("first", cpu="1"), a_pod("second", cpu="1"))
    async with running(api, election=election, **TEAMS):
        await asyncio.sleep(20)
        assert len(api.placements()) == 1


@pytest.mark.parametrize("kind", [POD_DISRUPTION_BUDGET, VOLCANO_QUEUE, VOLCANO_POD_GROUP], ids=lambda it: it.plural)
@in_virtual_time
async def test_no_pod_is_evicted_that_an_unlisted_kind_could_protect(kind):
    async with unreadable(kind, **TEAMS) as it:
        it.api.add(a_pod("victim", cpu="8", on="n1", priority=-5, annotations={GROUP_ANNOTATIONS[0]: "g"}))
        it.api.add(a_pod("preemptor", cpu="1"))
        await asyncio.sleep(60)
        assert not it.api.was_asked("DELETE", "/api/v1/namespaces/default/pods/victim")
        assert series(it, "berth_watch_held_pods") == {kind.plural: 1}
        it.api.repair()
        await asyncio.sleep(40)
        assert it.api.placements().keys() == {"preemptor"}


@in_virtual_time
async def test_a_member_learns_that_pod_groups_are_unreadable_and_not_that_its_group_is_absent():
    async with unreadable(VOLCANO_POD_GROUP, **TEAMS) as it:
        it.api.add(a_pod(annotations={GROUP_ANNOTATIONS[0]: "g"}))
        await asyncio.sleep(45)
        (note,) = it.api.notes("FailedScheduling")
        assert f"{VOLCANO_POD_GROUP.name} objects may be outdated" in note
        assert series(it, "berth_watch_held_pods") == {"podgroups": 1}
        it.api.repair()
        await asyncio.sleep(25)
        reasons = [patch["status"]["conditions"][0]["reason"] for patch in it.api.writes_to("/pods/web/status")]
        assert reasons == ["WaitingForWatch", "WaitingForPodGroup"]


DERIVED = {
    "the list of namespaces needs the Queues": (VOLCANO_QUEUE, "/serviceaccounts/"),
    "the list of namespaces needs the default priority": (PRIORITY_CLASS, "/serviceaccounts/"),
    "the past use needs the Queues": (VOLCANO_QUEUE, "/configmaps"),
    "the past use needs the PodGroups": (VOLCANO_POD_GROUP, "/configmaps"),
    "a Queue's status needs the PodGroups": (VOLCANO_POD_GROUP, "/queues/team/status"),
}


@pytest.mark.parametrize(("kind", "path"), DERIVED.values(), ids=DERIVED)
@in_virtual_time
async def test_nothing_is_written_that_derives_from_an_unlisted_kind(kind, path):
    api = an_api(**TEAMS)
    lists = msgspec.structs.replace(LICENCES, group_version="v1", plural=lists_path("kube-system").partition("v1/")[2])
    api.serve([lists])
    api.put(lists, "kube-scheduler-queue-namespaces", "kube-system")
    put_team(api, {"cpu": "4"})
    api.add(a_pod(cpu="1", on="n1"))
    async with unreadable(kind, api, **TEAMS):
        await asyncio.sleep(130)
        assert not api.writes_to(path)
        api.repair()
        await asyncio.sleep(70 if path == "/configmaps" else 25)
        assert api.writes_to(path)


class Filters(Plugin):
    licences = Watch("example.com/v1", "licences")

    def filter(self, _pod, _node):
        return None


class Scores(Plugin):
    licences = Watch("example.com/v1", "licences")
    seen = None

    def score(self, _pod, _node):
        return 0

    @timer(60)
    def publish(self):
        self.seen.append(len(self.licences.list()))


class Protects(Plugin):
    licences = Watch("example.com/v1", "licences")

    def protect(self, _preemptor, _priority_class):
        return None


def with_plugin(plugin):
    config = profile(plugin.__name__)
    if plugin is Protects:
        config["profiles"][0]["plugins"]["multiPoint"]["disabled"] = [{"name": "DefaultPreemption"}]
    return config | {"user_plugins": {plugin.__name__: describe(plugin)}}


@pytest.mark.parametrize(("plugin", "bound"), [(Filters, set()), (Scores, {"web"}), (Protects, {"web"})])
@in_virtual_time
async def test_a_users_watch_holds_pods_only_if_the_plugin_can_reject_them(plugin, bound):
    async with unreadable(LICENCES, **with_plugin(plugin)) as it:
        it.api.add(a_pod())
        await asyncio.sleep(1)
        assert it.api.placements().keys() == bound


@in_virtual_time
async def test_a_watch_that_protects_victims_holds_evictions():
    async with unreadable(LICENCES, **with_plugin(Protects)) as it:
        it.api.add(a_pod("victim", cpu="8", on="n1"), a_pod("preemptor", cpu="1", priority=5))
        await asyncio.sleep(60)
        assert it.api.placements().keys() == {"victim"}
        it.api.repair()
        await asyncio.sleep(25)
        assert it.api.placements().keys() == {"preemptor"}


@in_virtual_time
async def test_a_timer_never_sees_a_watch_before_its_first_list(monkeypatch):
    monkeypatch.setattr(Scores, "seen", [])
    api = an_api(**with_plugin(Scores))
    api.put(LICENCES, "cad")
    async with unreadable(LICENCES, api, **with_plugin(Scores)):
        await asyncio.sleep(60)
        api.repair()
        await asyncio.sleep(25)
        assert Scores.seen == [1]
