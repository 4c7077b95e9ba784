"""Each simulation of the manual shows what its text says. Those with printed output are tested with their page."""

import re
import shlex

import pytest
import yaml
from hack.pages.parts.markdown import DOCS
from testkit.simulations import printed

from berth.cli.main import main
from berth.cli.terminal.terminal_output import WIDEST
from berth.testing import a_pod
from berth.testing.world_api import manifest_of

EXAMPLES = DOCS.parent / "examples"
COMMANDS = {
    command.strip()
    for page in DOCS.rglob("*.md")
    for command in re.findall(r"^berth simulate ([^>#\n]*)", page.read_text("utf-8"), re.MULTILINE)
}
# By command: its folder, the words that stand for the reader's own cluster and files, its exit code, and its point.
POINTS = {
    "example --add-nodes 1 --set 'node/new-*:cpu=2200m'": ("", {}, 0, "^No pod waits"),
    "example --drain node-03 -o html": ("", {}, 0, "3 pods evicted from node-03"),
    "busy/cluster.yaml busy/jobs.csv --config gpus/scheduler.yaml --until 5h -o html": (
        ".",
        {},
        0,
        '"held":[1-9]',
    ),
    "live --make-room indexer -o plan.yaml": ("", {"live": "example"}, 0, "indexer is bound to node-01"),
    "live --empty-nodes --max-moves 50 -o plan.yaml": ("", {"live": "example"}, 0, "6 now, 4 after"),
    "live --room-for cpu=32,nvidia.com/gpu=8 --take 2 -o plan.yaml": (
        "",
        {"live": "example", "cpu=32,nvidia.com/gpu=8": "cpu=2"},
        0,
        "there is room for 2 pods",
    ),
    "live manifests/ --fail-if-waiting": (
        "quotas",
        {"live": "nodes.yaml", "manifests/": "../gang.yaml"},
        3,
        r"and \d+ wait\.",
    ),
    "live teams.yaml --config scheduler.yaml": (
        "gpus",
        {"live": "--namespace=vision nodes.yaml pytorch.yaml inference.yaml"},
        0,
        "Preempted .*: vision/train",
    ),
    "live jobs.csv --config default --config scheduler.yaml -o report": (
        "gpus",
        {"live": "nodes.yaml teams.yaml"},
        0,
        "speech gains, and vision loses",
    ),
    "live jobs.csv --column priority=Priority --column checkpoint='save every'": (
        "gpus",
        {"live": "nodes.yaml", "jobs.csv": "../../tests/docs/jobs_with_priorities.csv"},
        0,
        "work lost to evictions +8 GPU hours",
    ),
    "cluster.yaml --plugin-dir . --play-timers --config scheduler.yaml --config default": (
        "plugins/cheap_hours",
        {},
        0,
        "placed last +report after 2h +report after 0s",
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("command", sorted(COMMANDS | POINTS.keys()))
def test_a_command_makes_its_point(command, capsys, monkeypatch, tmp_path):
    folder, own, code, point = POINTS[command]
    monkeypatch.chdir(EXAMPLES / folder if folder else tmp_path)
    words = [part for word in shlex.split(command) for part in (own[word].split() if word in own else [word])]
    assert main(["simulate", "--namespace=default", *words]) == code
    assert re.search(point, "".join(capsys.readouterr()))
    assert command in COMMANDS


def in_guide(arguments, *objects):
    return printed(re.sub(r"\S+\.(yaml|csv)", lambda file: f"'{EXAMPLES}/gpus/{file[0]}'", arguments), *objects)


@pytest.mark.slow
def test_a_comparison_fits_a_terminal_and_its_notes_name_their_column(capsys, monkeypatch):
    monkeypatch.chdir(EXAMPLES / "gpus")
    assert main(shlex.split("simulate nodes.yaml teams.yaml jobs.csv --config default --config scheduler.yaml")) == 0
    text = capsys.readouterr().out
    assert max(map(len, text.splitlines())) <= WIDEST
    assert "Note: With default: The Queues" in text
    assert "Note: jobs.csv has 9 jobs" in text


def test_the_job_of_the_guide_has_one_name():
    text = in_guide("nodes.yaml teams.yaml pytorch.yaml inference.yaml -n vision --config scheduler.yaml")
    assert set(re.findall(r"\w+/train\b|podgroup-", text)) == {"vision/train"}


@pytest.mark.slow
@pytest.mark.parametrize("file", ["jobs/job.yaml", "gpus/pytorch.yaml"])
def test_a_recipe_with_eight_pods_outlasts_an_eviction(file):
    *others, train = yaml.safe_load_all((EXAMPLES / file).read_text("utf-8"))
    priority, serve, _ = yaml.safe_load_all((EXAMPLES / "gpus/inference.yaml").read_text("utf-8"))
    train["metadata"]["annotations"] |= {"scheduling.volcano.sh/group-min-member": "8", "berth.dev/runs-for": "2h"}
    train["spec"] |= {"parallelism": 8, "completions": 8}
    train["spec"]["template"]["spec"]["containers"][0]["resources"] = {"limits": {"nvidia.com/gpu": 2}}
    serve["metadata"]["annotations"]["berth.dev/runs-for"] = "10m"
    text = in_guide("nodes.yaml teams.yaml -n vision --config scheduler.yaml", *others, priority, train, serve)
    assert "After 2h21m" in text
    assert "3 submitted, 3 started, 3 finished" in text


def test_the_note_admits_that_a_pod_of_kube_scheduler_reclaims():
    pod = manifest_of(a_pod("plain", namespace="speech"))
    pod["metadata"]["annotations"] = {"berth.dev/arrives-after": "10m"}
    pod["spec"]["containers"][0]["resources"] = {"limits": {"nvidia.com/gpu": 8}}
    text = in_guide("nodes.yaml teams.yaml pytorch.yaml -n vision --config scheduler.yaml", pod)
    assert re.search("Preempted .*: vision/train", text)
    assert "Here their new pods also follow the quotas" in text
