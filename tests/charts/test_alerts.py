"""The chart's alerts for evictions, held pods and the operator, evaluated by promtool with one sample a minute."""

import subprocess
from itertools import accumulate

import pytest
import yaml
from e2e import helm
from e2e.helm import CHART

pytestmark = pytest.mark.slow  # the quick tests must not require promtool

MINUTES = 30
EVICTED = 'berth_preempted_pods_total{job="berth",instance="a"}'
SCHEDULED = 'scheduler_schedule_attempts_total{job="berth",instance="a",result="scheduled"}'
OPERATOR = 'kube_deployment_status_replicas_available{namespace="kube-system",deployment="berth-operator"}'


@pytest.fixture(scope="module")
def manifests():
    values = "--set=metrics.prometheusRule.enabled=true,podGroups.volcano=true"
    return list(yaml.load_all(helm.render(CHART, "berth", "kube-system", values), yaml.CSafeLoader))


@pytest.fixture
def check(manifests, tmp_path):
    """Asserts that the alert fires in exactly the given minutes, among the checked ones."""
    (rules,) = [each["spec"] for each in manifests if each and each["kind"] == "PrometheusRule"]
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(rules), "utf-8")

    def checking(alert, series, firing, checked=range(MINUTES)):
        query = f'count(ALERTS{{alertname="{alert}",alertstate="firing"}}) or vector(0)'
        test = {
            "interval": "1m",
            "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [
                {
                    "expr": query,
                    "eval_time": f"{minute}m",
                    "exp_samples": [{"labels": "{}", "value": int(minute in firing)}],
                }
                for minute in checked
            ],
        }
        (tmp_path / "test.yaml").write_text(yaml.safe_dump({"rule_files": ["rules.yaml"], "tests": [test]}), "utf-8")
        command = ["promtool", "test", "rules", "test.yaml"]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    return checking


EVICTIONS = {
    "30 evictions for 100 scheduled pods": ({EVICTED: "0+6x30", SCHEDULED: "0+20x30"}, range(11, MINUTES)),
    "30 evictions for 200 scheduled pods": ({EVICTED: "0+6x30", SCHEDULED: "0+40x30"}, ()),
    "evictions while no pod is scheduled": ({EVICTED: "0+6x30"}, range(11, MINUTES)),
    "a loop of two jobs in a quiet cluster": ({EVICTED: "0+3x30", SCHEDULED: "0+3x30"}, range(12, MINUTES)),
    "a few evictions in a quiet cluster": ({EVICTED: "0+0.5x30", SCHEDULED: "0+0.5x30"}, ()),
    "one eviction of a large gang": ({EVICTED: "0x4 512x25", SCHEDULED: "0x5 1x24"}, ()),
    "the evictions are stopped": ({EVICTED: "0+6x15 90x14", SCHEDULED: "0+6x15 90x14"}, range(11, 20)),
    "another release evicts": ({EVICTED.replace('"berth"', '"other"'): "0+6x30"}, ()),
}


@pytest.mark.parametrize(("series", "firing"), EVICTIONS.values(), ids=EVICTIONS)
def test_many_evictions(series, firing, check):
    check("BerthManyEvictions", series, firing)


LOOP_MINUTES = 150


def evictions(pods_by_minute, scheduled_per_victim=1, others_per_minute=0):
    """The counters of a cluster that schedules pods a minute after each eviction, and other pods all the time."""
    evicted = list(accumulate(pods_by_minute.get(minute, 0) for minute in range(LOOP_MINUTES)))
    scheduled = [scheduled_per_victim * pods + others_per_minute * minute for minute, pods in enumerate([0, *evicted])]
    return {EVICTED: " ".join(map(str, evicted)), SCHEDULED: " ".join(map(str, scheduled))}


def every(period_minutes, pods, until_minute=LOOP_MINUTES):
    return dict.fromkeys(range(5, until_minute, period_minutes), pods)


AFTER_AN_HOUR = range(65, LOOP_MINUTES)
LOOPS = {
    "64 pods every 6 minutes": (evictions(every(6, 64)), AFTER_AN_HOUR),
    "512 pods every 8 minutes": (evictions(every(8, 512)), AFTER_AN_HOUR),
    "a backoff doubles up to 10 minutes": (evictions(every(10, 64) | dict.fromkeys((6, 8), 64)), AFTER_AN_HOUR),
    "2 pods every 2 minutes": (evictions(every(2, 2)), range(95, LOOP_MINUTES)),
    "the preemptor crashes, and its victims return": (evictions(every(8, 512), 2), AFTER_AN_HOUR),
    "the evictions are stopped": (evictions(every(6, 64, until_minute=90)), range(65, 104)),
    "a large cluster evicts three pods for every ten that it schedules": (evictions(every(1, 30), 0, 100), ()),
    "a team reclaims its guarantee within 40 minutes": (evictions(every(5, 64, until_minute=45)), ()),
    "a large gang is evicted every half hour": (evictions(every(30, 512)), ()),
    "a single pod is evicted every 5 minutes": (evictions(every(5, 1)), ()),
    "single evictions follow a large one": (evictions(every(5, 1) | {5: 512}), ()),
}


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize(("series", "firing"), LOOPS.values(), ids=LOOPS)
def test_repeated_evictions(series, firing, check):
    # Versions of Prometheus differ by a minute in the edges of a window, so the checks avoid these edges.
    check("BerthRepeatedEvictions", series, firing, checked=range(8, LOOP_MINUTES, 10))


def held(reason, values, leads="1x40"):
    return {
        f'berth_pods_held_back{{job="berth",instance="a",reason="{reason}"}}': values,
        'leader_election_master_status{job="berth",instance="a"}': leads,
    }


HELD = {
    "pods wait for a backlog": (held("other_scheduler", "0x4 6x5 0x20"), range(7, 11)),
    "pods wait for a watch": (held("stale_watch", "1x30"), range(2, MINUTES)),
    "a backlog ends within two minutes": (held("other_scheduler", "0x4 6 6 0x24"), ()),
    "some pod always waits for a moment": (held("contested", "3x30"), ()),
    "the replica has lost its lease": (held("other_scheduler", "6x30", leads="0x30"), ()),
}


@pytest.mark.parametrize(("series", "firing"), HELD.values(), ids=HELD)
def test_pods_held_back(series, firing, check):
    check("BerthPodsHeldBack", series, firing)


def failing(resource, held_pods, leads="1x40"):
    labels = f'job="berth",instance="a",resource="{resource}"'
    return {
        f"berth_watch_failing_seconds{{{labels}}}": "0+60x30",
        f"berth_watch_held_pods{{{labels}}}": held_pods,
        'leader_election_master_status{job="berth",instance="a"}': leads,
    }


FAILING = {
    "nodes, although no pod waits": (failing("nodes", "0x30"), range(3, MINUTES)),
    "Queues, while they hold pods": (failing("queues", "0x9 2x4 0x15"), range(11, 15)),
    "Services, which hold no pod": (failing("services", "0x30"), ()),
    "the watch of a standby": (failing("queues", "2x30", leads="0x30"), ()),
}


@pytest.mark.parametrize(("series", "firing"), FAILING.values(), ids=FAILING)
def test_watch_failing(series, firing, check):
    check("BerthWatchFailing", series, firing)


def test_a_pod_that_waits_for_its_volume_for_half_an_hour_is_reported(check):
    check("BerthPodsWait", held("pre_bind", "1x40"), firing=[35], checked=[25, 35])


OPERATORS = {
    "it runs": ({OPERATOR: "1x30"}, ()),
    "it is down after ten minutes": ({OPERATOR: "1x9 0x20"}, range(18, MINUTES)),
    "it restarts once": ({OPERATOR: "1x9 0 0 1x20"}, ()),
    "its first image takes two minutes to pull": ({OPERATOR: "0 0 1x30"}, ()),
    "it crashes again and again": ({OPERATOR: " ".join(["0 0 0 0 1"] * 6)}, range(5, MINUTES)),
    "there is no kube-state-metrics": ({}, ()),
    "there is no operator, and another Deployment is down": ({OPERATOR.replace("berth-operator", "web"): "0x30"}, ()),
}


@pytest.mark.parametrize(("series", "firing"), OPERATORS.values(), ids=OPERATORS)
def test_the_operator_is_down(series, firing, check):
    check("BerthOperatorDown", series, firing)


def test_the_alert_names_the_deployment_of_the_operator(manifests):
    deployments = [each["metadata"] for each in manifests if each and each["kind"] == "Deployment"]
    assert any(f'namespace="{each["namespace"]}",deployment="{each["name"]}"' in OPERATOR for each in deployments)


@pytest.mark.parametrize(("api", "stops_jobs"), [("volcano", True), ("forOwners", True), ("coscheduling", False)])
def test_the_alert_mentions_jobs_without_pods_only_for_volcanos_pod_groups(api, stops_jobs):
    values = f"--set=metrics.prometheusRule.enabled=true,podGroups.{api}=true"
    manifests = yaml.load_all(helm.render(CHART, "berth", "kube-system", values), yaml.CSafeLoader)
    (groups,) = [each["spec"]["groups"] for each in manifests if each and each["kind"] == "PrometheusRule"]
    (alert,) = [rule for group in groups for rule in group["rules"] if rule.get("alert") == "BerthOperatorDown"]
    assert ("get no pods" in " ".join(alert["annotations"].values())) == stops_jobs
