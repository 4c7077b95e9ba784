"""`berth move` on the sandbox, with faults between its requests. `hack.suites.moves` has a real control plane."""

import io
import json
import signal
from collections.abc import Callable, Iterator
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.live.pod_groups import BuiltInGroups
from testkit.live.quotas import a_quota, install_quota_crd
from testkit.live.scattered_pods import ScatteredPods, serves
from testkit.servers.client import NODES, ApiClient, object_path
from testkit.servers.scheduler import SchedulerProcess

from berth.api.move_taints import MOVE_TAINT_KEY
from berth.cli.main import main
from berth.kube.errors import ForbiddenError, ServerError, TooManyRequestsError, TransportError
from berth.kube.session import ApiSession
from berth.simulated.sandbox.api_server import ServerOptions
from berth.simulated.sandbox.nodes.hollow import Pace
from berth.simulated.sandbox.sandbox import SandboxOptions, SandboxProcess
from berth.tools.mover import plan_run

_NUMBERS = count()
Hooks = dict[str, Callable[[], object]]


class Mover(ScatteredPods):
    """A gang of four on two nodes, which can spare one member, and a plan that empties the first node.

    Attributes:
        before, after: each is called once, at the first request of that name.
        writes: the names of the requests that have changed something.
    """

    def __init__(self, api: ApiClient, kubeconfig: Path, capsys: pytest.CaptureFixture[str]) -> None:
        super().__init__(api, f"test-{next(_NUMBERS)}", 2)
        self.before = Hooks()
        self.after = Hooks()
        self.writes = list[str]()
        self._capsys = capsys
        self._flags = (f"--kubeconfig={kubeconfig}", "--no-leader", "-n", self.name)
        self._file = kubeconfig.with_name("plan.json")
        self.until_schedulable(1)
        self.create(BuiltInGroups().group("db", 3))
        self.start(("StatefulSet", "db", 4, 900), schedulingGroup={"podGroupName": "db"})
        self.create(self.too_large("big", 1000))
        self.make_plan("--make-room=big")

    def make_plan(self, goal: str) -> None:
        self.berth(0, "simulate", "live", goal, "-o", str(self._file))
        self.plan = json.loads(self._file.read_text())

    def berth(self, code: int, *words: str) -> str:
        found = main([*words, *self._flags])
        text = "".join(self._capsys.readouterr())
        assert found == code, text
        return text

    def move(self, code: int, flags: str = "--yes") -> str:
        self._file.write_text(json.dumps(self.plan))
        return self.berth(code, "move", str(self._file), "--timeout=1m", *flags.split())

    def patch_node(self, number: int, **spec: object) -> None:
        self.api.patch(f"{NODES}/{self.name}-{number}", {"spec": spec})


def _name(method: str, path: str, body: bytes | None) -> str:
    if method == "GET":
        return "read " + path.partition("?")[0].rpartition("/")[2] + " by field" * ("fieldSelector" in path)
    of_node = "hold" if b"held-for" in (body or b"") else "release"
    return "try " * ("dryRun" in path) + ("evict" if method == "POST" else of_node if NODES in path else "tolerate")


def _failing(error: Exception) -> Callable[[], None]:
    def fail() -> None:
        raise error

    return fail


@pytest.fixture(scope="module")
def sandbox(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[ApiClient, Path]]:
    kubeconfig = tmp_path_factory.mktemp("move") / "kubeconfig"
    flags = f"--kubeconfig={kubeconfig}", "--secure-port=0", "--leader-elect=false", BuiltInGroups().gates_flag()
    server = ServerOptions(pod_groups=True)
    pace = Pace(start_s=0.01, stop_s=0.01)
    with (
        SandboxProcess(SandboxOptions(kubeconfig=kubeconfig, server=server, pace=pace)) as process,
        SchedulerProcess(kubeconfig.parent, *flags) as scheduler,
    ):
        scheduler.wait_synced()
        yield ApiClient(process.endpoint.url, process.endpoint.token), kubeconfig


@pytest.fixture
def mover(
    sandbox: tuple[ApiClient, Path], capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> Iterator[Mover]:
    mover = Mover(*sandbox, capsys)
    request = ApiSession.request

    async def hooked(session: ApiSession, method: str, path: str, body: bytes | None = None, **options: Any) -> bytes:
        name = _name(method, path, body)
        mover.before.pop(name, lambda: None)()
        answer = await request(session, method, path, body, **options)
        mover.writes += [] if " " in name else [name]
        mover.after.pop(name, lambda: None)()
        return answer

    monkeypatch.setattr(ApiSession, "request", hooked)
    yield mover
    held = mover.held()
    mover.remove()
    assert (held, mover.before, mover.after) == ([], {}, {})


@pytest.mark.slow
def test_a_plan_is_carried_out_despite_lost_answers_conflicts_and_a_429(mover: Mover) -> None:
    taint = a_taint("theirs", "x", "PreferNoSchedule")
    lost = _failing(TransportError("reset", may_be_applied=True))
    mover.before = {"hold": lambda: mover.patch_node(0, taints=[taint]), "evict": _failing(TooManyRequestsError(429))}
    mover.after = dict.fromkeys(("tolerate", "hold", "evict", "release"), lost)
    mover.move(0)
    assert mover.api.get(f"{NODES}/{mover.node_of('big')}")["spec"]["taints"] == [taint]
    assert "No move is needed" in mover.move(0)
    assert mover.writes == ["tolerate", "hold", "evict", "evict", "release"]


@pytest.mark.slow
def test_only_a_yes_changes_anything(mover: Mover, monkeypatch: pytest.MonkeyPatch) -> None:
    def answer(text: str) -> None:
        monkeypatch.setattr("sys.stdin", io.StringIO(text))
        monkeypatch.setattr("sys.stdin.isatty", lambda: True)

    requests = [each.split()[0] for each in mover.move(0, "--dry-run --yes").splitlines()[-5:]]
    assert requests == ["PATCH", "PATCH", "POST", "POST", "PATCH"]
    assert "give --yes" in mover.move(1, "")
    answer("\n")
    assert "the answer was not yes" in mover.move(1, "")
    assert mover.writes == []
    answer("y\n")
    assert "big is bound" in mover.move(0, "")


@pytest.mark.slow
def test_a_note_that_hides_no_object_stops_no_move(mover: Mover) -> None:
    install_quota_crd(mover.api)
    quota = mover.api.create(a_quota(mover.name))
    node = mover.api.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "without-a-status"}})
    mover.before["read configmaps"] = _failing(ForbiddenError(403, message="You may not"))
    try:
        text = mover.move(0, "--dry-run")
    finally:
        for each in (quota, node):
            mover.api.delete(object_path(each))
    assert "The historical usage of teams counts as zero" in text
    assert "without-a-status" in text
    assert "/eviction" in text


@pytest.mark.slow
def test_a_missing_right_or_a_wrong_plan_changes_nothing(mover: Mover) -> None:
    for name in ("try evict", "try hold", "read podgroups"):
        mover.before[name] = _failing(ForbiddenError(403, message="You may not"))
        assert "You may not" in mover.move(1)
    first, second = mover.plan["moves"]
    mover.plan["moves"] = [first]
    assert "big would still wait" in mover.move(1)
    mover.plan["moves"] = [first, second | {"uid": "old"}]
    assert "is another pod now" in mover.move(1)
    mover.plan["moves"] = [first, second]
    mover.api.patch(
        f"{mover.pods_path}/{second['name']}", {"metadata": {"labels": {"kueue.x-k8s.io/pod-group-name": "g"}}}
    )
    assert "must not be moved: it is in a group" in mover.move(1)
    assert mover.writes == []


@pytest.mark.slow
def test_an_exhausted_budget_is_waited_for_without_a_hold(mover: Mover) -> None:
    mover.api.patch(mover.budget_path, {"spec": {"maxUnavailable": 0}})
    assert "disruption budget" in mover.move(1, "--yes --timeout=0")
    assert mover.writes == []


@pytest.mark.slow
def test_a_signal_or_a_crash_takes_the_hold_off(mover: Mover) -> None:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        before = signal.signal(number, lambda *_: None)  # the tests may have inherited an ignored signal
        mover.before = dict.fromkeys(("hold", "release"), partial(signal.raise_signal, number))
        assert "interrupted" in mover.move(1)
        signal.signal(number, before)
    mover.after["hold"] = _failing(MemoryError())
    assert "out of memory" in mover.move(1)
    mover.after["hold"] = _failing(ZeroDivisionError())
    with pytest.raises(ZeroDivisionError):
        mover.move(1)
    assert mover.writes == ["tolerate", *["hold", "release"] * 5]


@pytest.mark.slow
def test_a_hold_that_was_left_blocks_other_runs_until_it_is_released(mover: Mover) -> None:
    mover.before = dict.fromkeys(("evict", "release"), _failing(ForbiddenError(403)))
    assert "may still be held" in mover.move(1)
    assert "is held for big; if that run was killed" in mover.move(1)
    mover.move(0, "--release --dry-run")
    mover.plan["pods"][0]["name"] = "other"
    assert "No node is held for this plan" in mover.move(0, "--release --yes")
    assert mover.held()
    mover.berth(0, "move", "--release", "--yes")


@pytest.mark.sampled(all_slow=True)
def test_the_hold_of_a_faster_run_stays(mover: Mover) -> None:
    mover.before["hold"] = lambda: mover.patch_node(0, taints=[a_taint(MOVE_TAINT_KEY, "big")])
    mover.move(1)
    assert mover.writes == ["tolerate"]
    mover.move(0, "--release --yes")


@pytest.mark.slow
def test_a_surprise_ends_the_run_before_an_eviction(mover: Mover) -> None:
    mover.after["hold"] = lambda: mover.patch_node(0, taints=[])
    assert "has lost its hold" in mover.move(1)
    mover.after["hold"] = lambda: mover.patch_node(1, unschedulable=True)
    assert "would find no other node" in mover.move(1)
    assert "evict" not in mover.writes


@pytest.mark.slow
def test_a_gang_that_loses_its_spare_member_during_the_proof_stays(mover: Mover) -> None:
    other = next(it for it in filter(serves, mover.pods()) if it["spec"]["nodeName"] not in mover.plan["nodes"])
    path = f"{mover.pods_path}/{other['metadata']['name']}/status"
    mover.api.patch(mover.budget_path, {"spec": {"maxUnavailable": 4}})
    fail = partial(mover.api.patch, path, {"status": {"conditions": [{"type": "Ready", "status": "False"}]}})
    mover.after["hold"] = lambda: mover.after.update({"read pods": fail})
    text = mover.move(1)
    assert ("has changed" in text, "is needed by its gang" in text, "evict" in mover.writes) == (True, True, False)


@pytest.mark.slow
def test_a_replacement_without_a_node_gets_its_old_one_back(mover: Mover, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(plan_run, "_MAX_UNPLACED_S", 0)
    selector = {"nodeSelector": {"kubernetes.io/hostname": mover.plan["nodes"][0]}}
    pinned = {"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": None}, "template": {"spec": selector}}}
    mover.before["evict"] = lambda: mover.api.patch(f"/apis/apps/v1/namespaces/{mover.name}/statefulsets/db", pinned)
    assert "no replacement" in mover.move(1)
    mover.wait(lambda pods: sum(map(serves, pods)) == mover.size)
    assert mover.writes.count("evict") == 1


@pytest.mark.slow
def test_a_move_that_is_not_needed_is_left_out(mover: Mover) -> None:
    mover.after["evict"] = lambda: mover.api.create(a_node(f"{mover.name}-2", cpu="8", labels={"pool": mover.name}))
    assert "its move is not needed" in mover.move(0)
    assert mover.writes.count("evict") == 1


@pytest.mark.slow
def test_a_new_pod_of_the_same_name_is_not_evicted(mover: Mover) -> None:
    path = f"{mover.pods_path}/{mover.plan['moves'][1]['name']}"
    uids = []

    def replace_pod() -> None:
        mover.api.patch(mover.budget_path, {"spec": {"maxUnavailable": 4}})
        mover.api.delete(path)
        uids.append(mover.api.wait_for(path, serves)["metadata"]["uid"])

    mover.after["evict"] = lambda: mover.before.update(evict=replace_pod)
    mover.move(0)
    assert (mover.writes.count("evict"), [mover.api.get(path)["metadata"]["uid"]]) == (1, uids)


@pytest.mark.slow
def test_local_data_that_a_dump_does_not_show_stays(
    sandbox: tuple[ApiClient, Path], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    scene = ScatteredPods(sandbox[0], "scratch", 2)
    dump = str(tmp_path / "dump")
    plan = tmp_path / "plan"
    flags = f"--kubeconfig={sandbox[1]}", "--no-leader", "-n", scene.name
    try:
        scene.start(("StatefulSet", "db", 4, 900), volumes=[{"name": "scratch", "emptyDir": {}}])
        scene.create(scene.too_large("big", 100))
        assert main(["dump", "-o", dump, *flags]) == 0
        assert main(["simulate", dump, "--make-room=big", "-o", "json", *flags]) == 0
        plan.write_text(capsys.readouterr().out)
        assert main(["move", str(plan), "--yes", *flags]) == 1
        assert "must not be moved: it has local data" in capsys.readouterr().err
        assert (scene.held(), scene.node_of("big")) == ([], "")
    finally:
        scene.remove()


@pytest.mark.slow
def test_a_node_is_emptied_and_a_second_run_finds_nothing(mover: Mover) -> None:
    mover.make_plan("--empty-nodes")
    (name,) = mover.plan["emptied"]
    assert f"{name} is empty" in mover.move(0)
    assert [it for it in mover.pods() if it["metadata"]["name"] != "big" and it["spec"]["nodeName"] == name] == []
    assert "No move is needed" in mover.move(0)
    assert mover.writes == ["hold", "evict", "evict", "release"]


@pytest.mark.slow
def test_room_is_made_for_a_size(mover: Mover) -> None:
    mover.api.delete(f"{mover.pods_path}/big")
    mover.make_plan("--room-for=cpu=3")
    assert "for 1 pod with cpu=3" in mover.move(0)
    assert "No move is needed: there is room for 1 pod with cpu=3" in mover.move(0)
    assert mover.writes == ["hold", "evict", "release"]


@pytest.mark.slow
def test_a_node_that_gets_another_pod_is_given_up(mover: Mover) -> None:
    mover.make_plan("--empty-nodes")
    (name,) = mover.plan["emptied"]
    mover.after["hold"] = lambda: mover.create(a_pod("late", nodeName=name))
    text = mover.move(1)
    assert f"{name} stays in use, and its taint is removed: {mover.name}/late is not in the plan" in text
    assert mover.writes == ["hold", "release"]


@pytest.mark.slow
def test_a_release_removes_no_other_taint(mover: Mover) -> None:
    theirs = a_taint("status-taint.cluster-autoscaler.kubernetes.io/theirs", "big")
    mover.patch_node(0, taints=[a_taint(MOVE_TAINT_KEY, "big"), theirs])
    mover.berth(0, "move", "--release", "--yes")
    assert mover.api.get(f"{NODES}/{mover.name}-0")["spec"]["taints"] == [theirs]


@pytest.mark.slow
def test_a_pod_that_tolerates_the_earlier_key_gets_the_new_one_too(mover: Mover) -> None:
    path = f"{mover.pods_path}/big"
    tolerations = [*mover.api.get(path)["spec"].get("tolerations", ()), a_taint("berth/held-for", "big")]
    mover.api.patch(path, {"spec": {"tolerations": tolerations}})
    taints = []
    node = f"{NODES}/{mover.plan['nodes'][0]}"
    mover.after["hold"] = lambda: taints.extend(mover.api.get(node)["spec"]["taints"])
    assert "big is bound" in mover.move(0)
    assert taints == [a_taint("status-taint.cluster-autoscaler.kubernetes.io/berth-held-for", "big")]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["try evict", "hold", "read deployments", "read pods", "evict"])
def test_the_timeout_ends_retries_but_not_those_of_the_release(mover: Mover, name: str) -> None:
    attempts = []

    def fail_always() -> None:
        attempts.append(name)
        mover.before[name] = fail_always
        raise ServerError(500, message="two budgets")

    mover.after["tolerate"] = lambda: mover.before.update({name: fail_always})
    if name != "hold":
        mover.before["release"] = _failing(ServerError(500))
    text = mover.move(1, "--yes --timeout=0")
    del mover.before[name]
    assert ("(--timeout)" in text, "two budgets" in text, "removed the taint from" in text) == (True, True, True)
    assert attempts == [name]


@pytest.mark.slow
def test_a_release_can_be_limited_to_the_holds_of_packing(mover: Mover) -> None:
    for number, value in enumerate(("berth-packing", "big")):
        mover.patch_node(number, taints=[a_taint(MOVE_TAINT_KEY, value)])
    mover.berth(0, "move", "--release", "--held-for=berth-packing", "--yes")
    assert mover.held() == [f"{mover.name}-1"]
    mover.berth(0, "move", "--release", "--yes")
