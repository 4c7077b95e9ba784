"""`berth queues`, and quotas in `berth simulate`, on files. tests/docs/test_quotas.py has a running scheduler."""

import json
from pathlib import Path

import pytest
import yaml
from testkit.live.quotas import GPU, a_gpu_node, a_quota, quota_profile, team_pods

from berth.api.json_objects import merge_patch
from berth.cli.main import main

EXAMPLE = Path(__file__).parents[3] / "examples" / "quotas"
TEAMS = [EXAMPLE / f"{name}.yaml" for name in ("nodes", "teams", "train", "tune")]
CONFIG = f"--config={EXAMPLE / 'scheduler.yaml'}"


@pytest.fixture
def berth(capsys, tmp_path):
    """Runs a command on paths and objects, and returns its output. It must succeed without a word on stderr."""

    def run(command, *words):
        (tmp_path / "objects.yaml").write_text(yaml.safe_dump_all(each for each in words if isinstance(each, dict)))
        arguments = [str(each) for each in words if not isinstance(each, dict)]
        arguments += [str(tmp_path / "objects.yaml")] * (len(arguments) < len(words))
        code = main([command, *arguments, "--namespace=default"])
        output, errors = capsys.readouterr()
        assert (code, errors) == (0, "")
        return output

    return run


def a_queue(name, **spec):
    return {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "metadata": {"name": name}, "spec": spec}


def in_queue(name, pods):
    annotations = {"scheduling.volcano.sh/queue-name": name}
    return [merge_patch(each, {"metadata": {"annotations": annotations}}) for each in pods]


def test_the_queue_within_its_guarantee_has_the_turn(berth):
    pods = *team_pods("a", 3, 2, nodeName="n"), *team_pods("a", 1, prefix="late"), *team_pods("b", 2)
    found = json.loads(berth("queues", "-ojson", a_gpu_node("n"), a_quota("a", 4, 7), a_quota("b", 4), *pods))
    a, b = found["queues"]
    assert a["resources"] == [{"resource": GPU, "used": 6, "borrowed": 2, "guaranteed": 4, "limit": 7}]
    assert (a["share"], a["running"], a["waiting"], a["turn"], a["next"]) == (0.25, 3, 1, 2, "a/late-0")
    assert (b["object"], b["waiting"], b["turn"], b["next"]) == ("ElasticQuota b/quota", 2, 1, "b/b-0")


def test_a_tree_is_indented_and_sums_up(berth):
    queues = a_queue("top", capability={GPU: 6}), a_queue("leaf", parent="top", weight=2, deserved={GPU: 2, "cpu": 1})
    text = berth("queues", "-owide", a_gpu_node("n"), *queues, *in_queue("leaf", team_pods("a", 4, nodeName="n")))
    assert text.splitlines()[:5] == [
        (
            "queue   resource        guaranteed  used  borrowed  limit  borrowed share  historical usage  "
            "running pods  waiting pods  next in line  weight  object"
        ),
        (
            "top     nvidia.com/gpu           2     4         2      6           25.0%              0.0%  "
            "           4             0  -             1       Queue top"
        ),
        "        CPU                      1     0         0      -",
        (
            "  leaf  nvidia.com/gpu           2     4         2      -           12.5%              0.0%  "
            "           4             0  -             2       Queue leaf"
        ),
        "        CPU                      1     0         0      -",
    ]


@pytest.mark.parametrize("command", ["queues", "simulate"])
def test_bad_values_and_guarantees_above_the_cluster_are_named(berth, command):
    text = berth(command, CONFIG, a_gpu_node("n"), a_quota("a", {GPU: "9", "cpu": "\x1b[2J"}))
    assert r"ElasticQuota a/quota: spec.min[cpu]: '\x1b[2J' must be a quantity" in text
    assert "The guarantees add up to 9 nvidia.com/gpu, but the nodes have 8 nvidia.com/gpu." in text


@pytest.mark.parametrize(
    ("words", "note"),
    [
        ([a_gpu_node("n")], "No source has an ElasticQuota"),
        ([CONFIG, a_gpu_node("n")], "No ElasticQuota.scheduling.x-k8s.io exists."),
        (["--config=default", a_quota("a", 1)], "No profile enables CapacityScheduling."),
    ],
)
def test_without_queues_it_says_why(berth, words, note):
    text = berth("queues", *words)
    assert text.startswith("There are no queues.")
    assert note in text


@pytest.mark.slow
def test_a_dump_has_the_queues_of_its_sources(berth, capsys, tmp_path):
    assert main(["dump", *map(str, TEAMS), CONFIG, "-ndefault", f"-o{tmp_path / 'dump'}"]) == 0
    capsys.readouterr()
    from_files, from_dump = (yaml.safe_load(berth("queues", "-oyaml", *each)) for each in (TEAMS, [tmp_path / "dump"]))
    assert from_dump["queues"] == from_files["queues"]
    assert "No configuration is known" not in str(from_dump)


def test_a_simulation_names_quotas_that_have_no_effect(berth):
    text = berth("simulate", *TEAMS[:3])
    assert text.startswith("No pod waits.")
    assert "The ElasticQuotas of scheduling.x-k8s.io have no effect: no profile enables CapacityScheduling" in text


def test_a_simulation_waits_for_the_end_of_a_minimum_run_time(berth, tmp_path):
    config = {
        **yaml.safe_load((EXAMPLE / "scheduler.yaml").read_text()),
        "profiles": [quota_profile(queuesFrom="Volcano")],
    }
    (tmp_path / "config.yaml").write_text(json.dumps(config))
    low = merge_patch(a_queue("low"), {"metadata": {"annotations": {"berth.dev/min-run-time": "10m"}}})
    pods = *in_queue("low", team_pods("a", 1, 8)), *in_queue("high", team_pods("b", 1))
    objects = a_gpu_node("n"), low, a_queue("high", deserved={GPU: 1}), *pods
    (run,) = json.loads(
        berth("simulate", f"--config={tmp_path / 'config.yaml'}", "--order=largest-first", "-ojson", *objects)
    )["runs"]
    assert (run["preempted"], run["waiting"]) == ([{"atS": 600, "pod": "a/a-0", "node": "n"}], [])


@pytest.mark.slow
def test_a_simulation_applies_limits_and_reclaim(berth):
    pods = *team_pods("a", 4, 2, nodeName="n"), *team_pods("b", 3, 2)
    objects = a_gpu_node("n"), a_quota("a", 4), a_quota("b", 4, 4), *pods
    (run,) = json.loads(berth("simulate", CONFIG, "-ojson", *objects))["runs"]
    assert [each["pod"][0] for each in run["preempted"]] == ["a", "a"]
    assert [each["sentence"] for each in run["waiting"]] == [
        "Its queue b would exceed its limit of 4 nvidia.com/gpu: 4 in use, and it needs 2 more."
    ]
    assert [(each["name"], each["running"], each["waiting"]) for each in run["queues"]] == [("a", 2, 0), ("b", 2, 1)]
    assert "  b      nvidia.com/gpu       4           4      4" in berth("simulate", CONFIG, *objects)
