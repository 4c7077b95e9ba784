import json
import re
from functools import partial
from xml.etree import ElementTree as ET

import pytest
from rich.console import Console
from testkit.operators.stage import GUIDE
from testkit.simulations import printed, run_of
from testkit.worlds import a_workload

from berth.api.json_objects import replaced
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.testing import a_node, a_pod_group, an_object

GPU = "nvidia.com/gpu"
DRA = "resource.k8s.io/v1"
HOUR_S = 3600


def node(name="n", gpus=4):
    room = {"cpu": "8", "pods": "110", GPU: str(gpus)}
    return an_object("v1", "Node", name, status={"allocatable": room})


def timed(obj, at=None, runs=None, waits=None):
    times = {"berth.dev/arrives-after": at, "berth.dev/runs-for": runs, "berth.dev/waits-at-most": waits}
    return replaced(obj, ("metadata", "annotations"), {key: it for key, it in times.items() if it is not None})


def pod(name, gpus, at=None, runs=None, waits=None, namespace="default", **spec):
    container = {"name": "main", "image": "main:1", "resources": {"limits": {GPU: str(gpus)} if gpus else {}}}
    manifest = an_object("v1", "Pod", name, namespace=namespace, spec={"containers": [container], **spec})
    return timed(manifest, at, runs, waits)


def starts(run):
    return {each.pod.partition("/")[2]: round(each.at_s) for each in run.bound}


def sizes(run):
    by_size = run.over_time.total_waits_by_size
    return {each.amount: (each.jobs, each.started, each.dropped, round(each.longest_wait_s)) for each in by_size}


QUEUE = node(), pod("a", 3, runs="2h"), pod("b", 2, at="1h", runs="2h")


def test_use_waits_the_first_rejection_and_stranded_devices():
    run = run_of("", *QUEUE)
    assert (starts(run), run.elapsed_s) == ({"a": 0, "b": 2 * HOUR_S}, 4 * HOUR_S)
    gpus = run.over_time.resources[-1]
    assert (gpus.resource, gpus.capacity, gpus.mean_used, gpus.peak_used, gpus.mean_stranded) == (GPU, 4, 2.5, 3, 0.25)
    first = run.over_time.first_refusal
    assert (first.pod, first.at_s, first.used[GPU]) == ("default/b", HOUR_S, 3)
    assert sizes(run) == {2: (1, 1, 0, HOUR_S), 4: (1, 1, 0, 0)}
    text = printed("-o wide", *QUEUE)
    assert "b after 1h, with 75.0% of nvidia.com/gpu in use" in text
    assert "Note" not in text


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("limit", "dropped_s"), [("0", [HOUR_S]), ("10m", [HOUR_S + 600]), ("1h", []), ("9d", [])])
def test_a_pod_is_dropped_after_its_limit(limit, dropped_s):
    run = run_of(f"--wait-at-most {limit}", *QUEUE)
    assert [round(each.at_s) for each in run.dropped] == dropped_s
    assert run.elapsed_s == (2 if dropped_s else 4) * HOUR_S
    assert run.over_time.resources[-1].mean_stranded == (0.5 if dropped_s else 0.25)
    printed(f"--wait-at-most {limit} --fail-if-waiting", *QUEUE, code=3 if dropped_s else 0)


def test_a_preemptor_is_not_dropped_while_its_victims_end():
    run = run_of("--wait-at-most 0", node(), pod("low", 4), pod("high", 4, at="1m", priority=9))
    assert (starts(run), run.dropped) == ({"low": 0, "high": 90}, [])


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("runs", [None, "9h"])
@pytest.mark.parametrize(("delay", "delay_s"), [("3m", 180), ("2h", 2 * HOUR_S)])
def test_a_simulation_outlasts_the_delay_before_evictions(runs, delay, delay_s):
    pods = pod("low", 4, runs=runs), pod("high", 4, at="1m", priority=9)
    run = run_of(f"--cluster-grows --eviction-delay {delay}", node(), *pods)
    assert starts(run)["high"] == 90 + delay_s


@pytest.mark.parametrize(("flags", "next_s"), [("", None), ("--until 2h", 1800)])
def test_unused_min_resources_run_out_only_if_time_is_simulated(flags, next_s):
    objects = [node()]
    for name in ("idle", "next"):
        spec = {"minMember": 1, "minResources": {GPU: "3"}}
        driver = pod(name, 1, schedulerName="volcano")
        objects.append(an_object("scheduling.volcano.sh/v1beta1", "PodGroup", name, namespace="default", spec=spec))
        objects.append(replaced(driver, ("metadata", "annotations"), {"scheduling.k8s.io/group-name": name}))
    assert starts(run_of(f"--config '{GUIDE}' {flags}", *objects)).get("next") == next_s


def test_the_run_of_an_evicted_pod_is_destroyed_work():
    high = an_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=10)
    low = pod("low", 4, runs="5h", terminationGracePeriodSeconds=0)
    objects = node(), high, low, pod("urgent", 2, at="2h", runs="2h", priorityClassName="high")
    gpus = run_of("", *objects).over_time.resources[-1]
    assert (gpus.mean_used, gpus.mean_useful, gpus.destroyed_hours) == (3, 1, 8)
    assert "mean 25.0%; evictions wasted 8 GPU hours" in printed("-o wide", *objects)


def test_workloads_arrive_end_and_are_dropped():
    job = timed(a_workload("Job", "job", cpu="4", parallelism=2, completions=4), at="1h", runs="1h")
    late = timed(a_workload("Job", "late", parallelism=2), at="90m", waits="0s")
    web = timed(a_workload("Deployment", "web", replicas=2), at="1d", runs="1d")
    run = run_of("", node(), job, late, web)
    assert sorted(starts(run).values()) == [hours * HOUR_S for hours in (1, 1, 2, 2, 24, 24)]
    assert sizes(run) == {1000: (2, 2, 0, 0), 2000: (1, 0, 1, 0), 8000: (1, 1, 0, 0)}
    assert (len(run.dropped), run.after.nodes[0].pods, run.elapsed_s) == (2, [], 48 * HOUR_S + 30)


@pytest.mark.slow
def test_flags_change_what_arrives_later():
    assert starts(run_of(f"--set pod/b:{GPU}=1", *QUEUE))["b"] == HOUR_S
    assert starts(run_of("--remove pod/b", *QUEUE)) == {"a": 0}
    assert "before the arrival of 1 object" in printed("--until 30m", *QUEUE)


def gang(size, **times):
    group = {"podGroupName": "job"}
    return a_pod_group(min_count=size), *(pod(f"g{i}", 1, **times, schedulingGroup=group) for i in range(size))


@pytest.mark.slow
def test_a_gang_gets_a_starvation_reservation_in_time():
    small = [pod(f"s{i}", 2, at=f"{10 * i}m", runs="15m") for i in range(9)]
    run = run_of("", node(), *small, *gang(4, at="1m", runs="10m"))
    assert starts(run)["g0"] == 15 * 60
    assert sizes(run)[4] == (1, 1, 0, 14 * 60)
    assert starts(run)["s1"] == 25 * 60


def test_a_gang_is_dropped_as_one_job():
    run = run_of("--wait-at-most 0", node(), pod("a", 2, runs="1h"), *gang(3, at="1m", runs="1h"))
    assert (len(run.dropped), sizes(run)[4], run.over_time.samples[-1].waiting) == (3, (1, 0, 1, 0), 0)


@pytest.mark.slow
def test_a_node_arrives_too():
    run = run_of("", timed(node(), at="1h"), pod("a", 4, runs="1h"))
    assert (starts(run), run.over_time.resources[-1].capacity) == ({"a": HOUR_S}, 2)


def test_pods_that_are_put_in_order_count_once():
    run = run_of("--order largest-first", node(), pod("a", 1, runs="1h"), pod("b", 4, runs="1h"))
    assert sizes(run) == {1: (1, 1, 0, HOUR_S), 4: (1, 1, 0, 0)}
    assert (run.over_time.first_refusal.pod, run.over_time.samples[0].waiting) == ("default/a", 1)


def test_an_invalid_object_that_arrives_later_is_named(capsys):
    printed("--set pod/a:cpu=1", node(), replaced(pod("a", 1, at="1h"), ("spec", "containers"), "main"), code=1)
    assert "Pod default/a: " in capsys.readouterr().err


@pytest.mark.slow
def test_a_starvation_reservation_expires_between_two_distant_events():
    run = run_of("", node(), pod("long", 2, runs="30d"), *gang(4, at="1m", runs="1h"), pod("s", 1, at="10m", runs="1m"))
    assert 10 * 60 < starts(run)["s"] < 24 * HOUR_S
    assert starts(run)["g0"] == 30 * 24 * HOUR_S


@pytest.fixture
def with_quotas(tmp_path):
    plugin = "CapacityScheduling"
    profile = {
        "plugins": {"multiPoint": {"enabled": [{"name": plugin}]}},
        "pluginConfig": [{"name": plugin, "args": {"queuesFrom": "Volcano"}}],
    }
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    (tmp_path / "quotas.json").write_text(json.dumps({**head, "profiles": [profile]}))
    return f"--config {tmp_path}/quotas.json"


def queue(name, annotations=None, **spec):
    metadata = {"annotations": annotations or {}}
    return an_object("scheduling.volcano.sh/v1beta1", "Queue", name, metadata=metadata, spec=spec)


def in_queue(name, obj):
    return replaced(obj, ("metadata", "annotations", "scheduling.volcano.sh/queue-name"), name)


def test_a_limit_delays_a_pod_until_another_ends(with_quotas):
    pods = (in_queue("a", each) for each in (pod("one", 2, runs="1h"), pod("two", 2, at="1m", runs="1h")))
    run = run_of(with_quotas, node(), queue("a", capability={GPU: 2}), *pods)
    assert starts(run) == {"one": 0, "two": HOUR_S}


@pytest.mark.parametrize(("min_run_time", "reclaimed_s"), [("0s", 60), ("3h", 3 * HOUR_S)])
def test_borrowed_quota_is_reclaimed_after_the_minimum_run_time(with_quotas, min_run_time, reclaimed_s):
    queues = queue("a", {"berth.dev/min-run-time": min_run_time}), queue("b", deserved={GPU: 4})
    pods = in_queue("a", pod("borrower", 4, runs="9d")), in_queue("b", pod("owner", 4, at="1m", runs="1h"))
    run = run_of(with_quotas, node(), *queues, *pods)
    assert [round(each.at_s) for each in run.preempted] == [reclaimed_s]
    assert starts(run)["owner"] == reclaimed_s + 30


@pytest.mark.sampled
@pytest.mark.parametrize("waiting", [(), (pod("huge", 9),), gang(5), gang(3)], ids=["none", "pod", "huge gang", "gang"])
def test_idle_days_cost_few_steps(monkeypatch, with_quotas, waiting):
    steps = []
    step = SimulatedCluster.step
    monkeypatch.setattr(SimulatedCluster, "step", lambda *arguments: steps.append(0) or step(*arguments))
    run_of(with_quotas, node(), pod("a", 2, runs="1d"), *(timed(each, at="1s") for each in waiting))
    for_one_day = len(steps)
    steps.clear()
    run_of(with_quotas, node(), pod("a", 2, runs="30d"), *(timed(each, at="1s") for each in waiting))
    assert len(steps) < for_one_day + 10


def test_shares_of_devices_count_as_fractions():
    device = {"name": "gpu", "allowMultipleAllocations": True, "capacity": {"memory": {"value": "80Gi"}}}
    pool = {"name": "n", "generation": 1, "resourceSliceCount": 1}
    offer = {"driver": "gpu.example.com", "nodeName": "n", "pool": pool, "devices": [device]}
    request = {"name": "gpu", "exactly": {"deviceClassName": "gpu", "capacity": {"requests": {"memory": "60Gi"}}}}
    claim = {"spec": {"devices": {"requests": [request]}}}
    claims = [{"name": "gpu", "resourceClaimTemplateName": "most"}]
    run = run_of(
        "",
        a_node("n"),
        an_object(DRA, "DeviceClass", "gpu", spec={}),
        an_object(DRA, "ResourceSlice", "n", spec=offer),
        an_object(DRA, "ResourceClaimTemplate", "most", namespace="default", spec=claim),
        *(pod(name, 0, runs="1h", resourceClaims=claims) for name in "ab"),
    )
    use = run.over_time.resources[-1]
    assert (use.resource, use.capacity, use.mean_used, use.mean_stranded) == ("gpu.example.com", 1, 0.75, 0.125)
    assert sizes(run) == {1: (2, 2, 0, HOUR_S)}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("value", ["soon", "-1h", "", "1,5h", "2d-1h", "1767225600", "NaN", 90])
def test_a_bad_duration_is_named_with_its_place(capsys, value):
    printed("", node(), pod("a", 1, runs=value), code=1)
    place, _, rule = capsys.readouterr().err.partition(": Pod default/a: annotation berth.dev/runs-for: ")
    assert "/" in place
    assert rule.startswith("want a duration")
    assert rule.endswith(f"got {value!r}\n")


def test_annotations_without_effect_are_named():
    keys = {"berth.dev/run-for": "1h", "berth.dev/gang": "false", "berth.dev/min-run-time": "1h"}
    text = printed("", timed(node(), runs="1h"), replaced(pod("a", 1), ("metadata", "annotations"), keys))
    assert text.count("Note:") == 2
    assert "berth.dev/run-for has no effect on Pod default/a. Did you mean berth.dev/runs-for?" in text
    assert "not on Node n." in text


def exported(obj, created, **status):
    meta = {**obj["metadata"], "uid": obj["metadata"]["name"], "creationTimestamp": f"2026-03-01T{created}:00Z"}
    return {**obj, "metadata": meta, "status": status}


def finished(name, gpus, created, start, end):
    containers = [{"name": "main", "state": {"terminated": {"finishedAt": f"2026-03-01T{end}:00Z"}}}]
    status = {"phase": "Succeeded", "startTime": f"2026-03-01T{start}:00Z", "containerStatuses": containers}
    return exported(pod(name, gpus, nodeName="gone"), created, **status)


def test_a_history_is_replayed_by_its_timestamps():
    times = {"startTime": "2026-03-01T12:00:00Z", "completionTime": "2026-03-01T14:00:00Z"}
    job = exported(a_workload("Job", "job", completions=2, parallelism=1), "12:00", **times)
    running = exported(pod("running", 1, nodeName="n"), "13:30", phase="Running")
    past = finished("a", 3, "08:00", "08:30", "10:30"), finished("b", 2, "09:00", "09:00", "10:00")
    run = run_of("--history", node(), job, running, *past)
    assert sorted(starts(run).values()) == [hours * HOUR_S for hours in (0, 2, 4, 5, 5.5)]
    assert (run.elapsed_s, [each.pod for each in run.after.nodes[0].pods]) == (6 * HOUR_S, ["default/running"])


def test_the_pods_of_a_job_stand_for_it_in_a_history():
    job = exported(a_workload("Job", "job"), "08:00", startTime="2026-03-01T08:00:00Z")
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": "job", "uid": "job", "controller": True}
    pods = [finished(name, 4, "08:00", "08:00", "09:00") for name in "ab"]
    run = run_of("--history", node(), job, *(replaced(it, ("metadata", "ownerReferences"), [owner]) for it in pods))
    assert (starts(run), sizes(run)) == ({"a": 0, "b": HOUR_S}, {8: (1, 1, 0, HOUR_S)})


def test_a_history_needs_finished_pods_with_good_timestamps(capsys):
    printed("--history", *QUEUE, code=1)
    assert "want finished pods or Jobs" in capsys.readouterr().err
    printed("--history", finished("a", 1, "08:00", "8h", "09:00"), code=1)
    assert "Pod default/a: want a timestamp" in capsys.readouterr().err


def test_the_plot_has_a_line_for_each_configuration_and_keeps_names_as_text(tmp_path):
    config = tmp_path / "<script>&.yaml"
    config.write_text("apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration")
    image = ET.fromstring(printed(f"-o svg --config default --config {config}", *QUEUE))  # noqa: S314 - our own output
    assert {each.tag.partition("}")[2] for each in image.iter()} == {"svg", "title", "rect", "g", "path", "text"}
    assert f"B: {config}" in [each.text for each in image.iter()]
    assert [sum(it.get("fill") == "none" for it in chart) for chart in image.findall("{*}g")] == [2, 2, 2, 0]
    assert len(image.findall("{*}g")[-1].findall("{*}rect")) == 2 * 2 * 2  # sizes, configurations, percentiles


def test_only_a_terminal_shows_progress(monkeypatch, capsys):
    text = printed("", *QUEUE)
    assert capsys.readouterr().err == ""
    monkeypatch.setattr("sys.stderr.isatty", lambda: True)
    monkeypatch.setattr("berth.cli.terminal.status_line._QUIET_S", 0)
    monkeypatch.setattr("berth.cli.terminal.status_line.Console", partial(Console, force_terminal=True, _environ={}))
    assert printed("", *QUEUE) == text
    assert re.search(r"default: 4h simulated, 0 waiting \(\d+ s, 100 %\)", capsys.readouterr().err)
