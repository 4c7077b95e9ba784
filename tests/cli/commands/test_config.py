"""`berth config check|show|diff`."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml
from testkit.builders.config import a_document, decoded, names, with_args, with_profile

from berth.cli.commands.config import config

Run = Callable[..., tuple[int, list[str]]]


@pytest.fixture
def run(tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Run:
    """Runs a command on files with these documents, and returns exit code and output."""
    monkeypatch.chdir(tmp_path)

    def running(command: str, *documents: Any) -> tuple[int, list[str]]:
        files = dict(zip(("a.yaml", "b.yaml"), documents, strict=False))
        for name, document in files.items():
            Path(name).write_text(yaml.safe_dump(document, sort_keys=False), encoding="utf-8")
        return config([*command.split(), *files]), "".join(capsys.readouterr()).splitlines()

    return running


def test_check_lists_every_fault_with_line_path_rule_and_value(run: Run) -> None:
    code, lines = run("check", a_document(percentageOfNodesToScore=120, profile=[]))
    assert (code, lines[2:]) == (1, ["2 errors"])
    assert lines[0].startswith("a.yaml:3: percentageOfNodesToScore: Invalid value: 120: not in valid range")
    assert lines[1] == 'a.yaml:4: strict decoding error: unknown field "profile"; did you mean "profiles"?'


def test_check_names_each_profile_that_cannot_be_built(run: Run) -> None:
    profiles = [{"schedulerName": name, "plugins": {"bind": {"disabled": names("*")}}} for name in "ab"]
    _, lines = run("check", a_document(profiles=profiles))
    assert [line[:21] for line in lines] == ["a.yaml:4: profiles[0]", "a.yaml:9: profiles[1]", "2 errors"]


def test_warnings_do_not_fail_the_check(run: Run) -> None:
    assert run("check", a_document()) == (0, ["0 errors, 0 warnings"])
    plugins = {"multiPoint": {"disabled": names("ImageLocality", "NodePorts")}}
    code, lines = run("check", with_profile(plugins=plugins, pluginConfig=names("NodeResourceFit")))
    assert (code, lines[2:]) == (0, ["0 errors, 2 warnings"])
    assert lines[0].startswith("a.yaml:8: profiles[0].plugins.multiPoint.disabled[1]: warning: without NodePorts")
    assert lines[1].endswith('its arguments have no effect; did you mean "NodeResourcesFit"?')


SECOND = {"profiles": [{"schedulerName": "berth"}]}
OWN_LEASE = {**SECOND, "leaderElection": {"resourceName": "berth"}}
LEASES = {
    "a second scheduler with the default lease is warned": ("", SECOND, "a.yaml"),
    "the warning has the line of the name": (
        "",
        {"leaderElection": {"resourceName": "kube-scheduler"}, **SECOND},
        "a.yaml:4",
    ),
    "a flag that names the lease is blamed": (
        "--leader-elect-resource-name=kube-scheduler",
        OWN_LEASE,
        "--leader-elect-resource-name",
    ),
    "one profile default-scheduler suffices": (
        "",
        {"profiles": [*SECOND["profiles"], {"schedulerName": "default-scheduler"}]},
        "",
    ),
    "the file names another lease": ("", OWN_LEASE, ""),
    "the file turns the election off": ("", {**SECOND, "leaderElection": {"leaderElect": False}}, ""),
    "a flag names another lease": ("--leader-elect-resource-name=berth", SECOND, ""),
    "a flag names another namespace": ("--leader-elect-resource-namespace=berth", SECOND, ""),
    "a flag turns the election off": ("--leader-elect=false", SECOND, ""),
}


@pytest.mark.parametrize(("flags", "fields", "place"), LEASES.values(), ids=LEASES)
def test_check_warns_of_kube_schedulers_lease_without_its_profile(flags, fields, place, run):
    code, lines = run(f"check {flags}", a_document(**fields))
    warning = ": leaderElection.resourceName: warning: kube-system/kube-scheduler is kube-scheduler's lease"
    assert (code, [line.partition(warning)[0] for line in lines[:-1]]) == (0, [place] if place else [])


def test_no_example_competes_for_kube_schedulers_lease():
    files = sorted((Path(__file__).parents[3] / "examples").rglob("scheduler.yaml"))
    assert files
    for file in files:
        document = yaml.safe_load(file.read_text("utf-8"))
        schedulers = {each.get("schedulerName", "default-scheduler") for each in document["profiles"]}
        assert "default-scheduler" in schedulers or "leaderElection" in document, file


LACKED = {
    "DRAPreemption=true --emulated-version=1.38": ["DRAPreemption"],
    "DRANodeAllocatableResources=true --emulated-version=1.36": ["DRANodeAllocatableResources"],
    "DRANodeAllocatableResources=true --emulated-version=1.38": [],
    "DRAPreemption=false --emulated-version=1.38": [],
    "GenericWorkload=true --emulated-version=1.35": ["GenericWorkload"],
}


@pytest.mark.parametrize(("flags", "gates"), LACKED.items())
def test_check_warns_of_each_gate_that_is_on_for_a_lacking_feature(flags: str, gates: list[str], run: Run) -> None:
    code, lines = run(f"check --feature-gates={flags}", a_document())
    named = [line.split()[3] for line in lines if "is on, but Berth lacks this feature" in line]
    assert (code, named) == (0, gates)


@pytest.mark.parametrize(
    ("flags", "gates"),
    [
        ("CoordinatedLeaderElection=true", ["CoordinatedLeaderElection"]),
        ("SchedulerAsyncAPICalls=true", ["SchedulerAsyncAPICalls"]),
        ("SchedulerAsyncAPICalls=false", []),
        ("SchedulerPreQueueingHints=true --emulated-version=1.38", []),  # the default there
    ],
)
def test_check_warns_of_a_gate_that_was_turned_on_and_is_ignored(flags, gates, run):
    code, lines = run(f"check --feature-gates={flags}", a_document())
    assert (code, [line.split()[3] for line in lines if "but Berth ignores it" in line]) == (0, gates)


@pytest.mark.slow
def test_show_prints_a_file_with_the_same_effect(run: Run) -> None:
    document = with_args("DefaultPreemption", {"minCandidateNodesAbsolute": 7})
    shown = yaml.safe_load("\n".join(run("show", document)[1]))
    assert decoded(shown).pod_max_backoff_seconds == shown["podMaxBackoffSeconds"]
    assert run("diff", document, shown) == (0, [])


def test_show_lists_mounted_plugins_at_their_points(run: Run) -> None:
    Path("mine.py").write_text("from berth.v1 import Plugin\nclass Mine(Plugin):\n def score(self, pod, node): ...")
    document = with_profile(plugins={"score": {"disabled": names("*"), "enabled": [{"name": "Mine", "weight": 2}]}})
    assert "  score       Mine 2" in run("show --points --plugin-dir .", document)[1]
    assert run("show", document)[0] == 1


def test_show_lists_the_points_for_groups_only_if_groups_are_on(run: Run) -> None:
    gates = "--feature-gates=GenericWorkload=true,TopologyAwareWorkloadScheduling=true"
    assert (
        "  placementScore NodeResourcesFit 1, PodGroupPodsCount 1" in run(f"show --points {gates}", with_profile())[1]
    )
    assert "placementScore" not in str(run("show --points", with_profile())[1])


DIFFERENCES = [
    (with_profile(schedulerName="new"), ["- profile default-scheduler", "+ profile new"]),
    (
        with_args("DefaultPreemption", {"minCandidateNodesAbsolute": 10}),
        ["default-scheduler: DefaultPreemption.minCandidateNodesAbsolute: 100 -> 10"],
    ),
    (
        with_profile(plugins={"score": {"enabled": [{"name": "ImageLocality", "weight": 5}]}}),
        ["default-scheduler: - ImageLocality (score 1)", "default-scheduler: + ImageLocality (score 5)"],
    ),
    (
        with_profile(plugins={"reserve": {"enabled": names("DynamicResources")}}),
        ["default-scheduler: new order at reserve: DynamicResources, VolumeBinding"],
    ),
    (
        a_document(leaderElection={"leaseDuration": "30s"}, clientConnection={"qps": 9}),
        ['leaderElection.leaseDuration: "15s" -> "30s" (needs a restart)', "clientConnection.qps: 50 -> 9"],
    ),
]


@pytest.mark.parametrize(("new", "lines"), DIFFERENCES)
def test_diff_names_each_change(new: Any, lines: list[str], run: Run) -> None:
    assert run("diff", a_document(), new) == (1, lines)


def test_diff_has_its_own_exit_code_for_faults(run: Run) -> None:
    assert run("diff", a_document(), {})[0] == 2


def test_a_changed_secret_is_a_difference_but_is_never_printed(run: Run) -> None:
    old, new = (a_document(extenders=[{"urlPrefix": f"http://me:hidden{each}@127.0.0.1"}]) for each in "12")
    results = [run("diff", old, new), run("diff", a_document(), new), run("show", new)]
    assert [code for code, _ in results] == [1, 1, 0]
    assert "hidden" not in str(results)


def test_check_names_what_kube_scheduler_would_refuse_and_still_passes(run: Run) -> None:
    plugins = {"multiPoint": {"enabled": names("NodePorts", "CapacityScheduling")}, "score": None}
    arguments = [{"name": "CapacityScheduling", "args": {"halfLife": "1h"}}, {"name": "NodeAffinity"}]
    document = a_document(profiles=[{"plugins": plugins, "pluginConfig": arguments}], heldRoom={})
    note = "note: kube-scheduler 1.36 would"
    lacked = "CapacityScheduling, which it does not have"
    assert run("check --emulated-version=1.36", document) == (
        0,
        [
            f"a.yaml:8: profiles[0].plugins.multiPoint.enabled[1]: {note} refuse the plugin {lacked}",
            f"a.yaml:11: profiles[0].pluginConfig[0]: {note} ignore the arguments of {lacked}",
            f"a.yaml:15: heldRoom: {note} refuse this field; Berth also takes it as the flag --held-room",
            "0 errors, 0 warnings",
        ],
    )


def test_the_flag_for_held_room_is_no_obstacle_for_kube_scheduler(run: Run) -> None:
    assert run("check --held-room=forGangsAfter=0s", a_document(profiles=[None])) == (0, ["0 errors, 0 warnings"])
    assert "  forGangsAfter: 0s" in run("show --held-room=forGangsAfter=0s", a_document())[1]


@pytest.mark.parametrize("line", ["a.yaml --leader-elect", "--leader-elect a.yaml"])
def test_a_boolean_flag_needs_no_value(line: str, run: Run) -> None:
    without_election = a_document(**SECOND, leaderElection={"leaderElect": False})
    with_value = run("check --leader-elect=true", without_election)
    assert run(f"check {line}") == with_value != run("check a.yaml")
