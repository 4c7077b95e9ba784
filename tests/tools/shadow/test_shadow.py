"""The verdicts of `Shadow`, for scripted events and for events that were captured from the real kube-scheduler.

The files in ``captured/`` come from ``python -m hack.suites.shadow``; their names give the fault. Those that begin with
``controllers`` have the real controller manager's events, reduced to the fields that Berth reads.
The one with the disabled filter is cut off soon after the first binding to a tainted node.
"""

import gc
import re
from pathlib import Path

import msgspec
import pytest
from testkit.shadow.replay import DELAY_S, config, replay
from testkit.shadow.script import QUIET_S, Script, bound, causes, config_with, rejected

from berth.api.affinity import Affinity
from berth.api.node import Taint
from berth.testing import a_node, a_pod
from berth.testing.builders import a_container
from berth.tools.shadow.report_text import report_text, summary
from berth.tools.shadow.results import Effect, Reason, Verdict, VerdictCounts
from berth.tools.shadow.shadow import MAX_BACKLOG_S
from berth.tools.shadow.tolerance import excesses

CAPTURED = Path(__file__).with_name("captured")


def replayed(name, *config_files):
    return replay(CAPTURED / f"{name}.jsonl.gz", *config_files)


@pytest.mark.parametrize("name", ["ordinary", "controllers"])
def test_berth_agrees_with_captured_ordinary_traffic(name):
    report = replayed(name)
    assert report.total.agreeing == report.total.conclusive > 50
    assert (report.causes, report.scoring, report.unsupported) == ((), None, ())
    assert not excesses(report, 0)


def test_a_captured_difference_in_the_scores_is_found_among_the_events_of_controllers():
    report = replayed("controllers-no-default-spreading")
    assert [each[:3] for each in causes(report)] == [(Verdict.DIFFERS, Reason.SCORE, "PodTopologySpread")]
    assert excesses(report, 10)


def test_an_example_has_the_signed_difference_of_each_plugin_that_tells_the_nodes_apart():
    taint = Taint(key="spot", effect="PreferNoSchedule")
    script = Script(a_node("small", cpu="2"), a_node("large", cpu="64", taints=[taint]))
    script.bind(a_pod("web", cpu="1"), "large")
    (example,) = script.report().causes[0].examples
    theirs, ours, *leads = map(int, re.findall(r"[+-]?\d+", example))
    assert "(TaintToleration +300, " in example
    assert "NodeResourcesFit -" in example
    assert (sum(leads), all(leads)) == (ours - theirs, True)


def test_a_captured_disabled_filter_is_named():
    report = replayed("disabled-filter")
    assert causes(report)[0][:3] == (Verdict.DIFFERS, Reason.INFEASIBLE, "TaintToleration")
    assert excesses(report, 100)


@pytest.mark.slow
def test_captured_most_allocated_is_named_with_a_configuration_that_removes_the_differences(tmp_path):
    report = replayed("most-allocated")
    assert excesses(report, 1)
    assert "kube-scheduler seems to score with MostAllocated." in "\n".join(report_text(report))
    (tmp_path / "hint.yaml").write_text(report.scoring.config)
    corrected = replayed("most-allocated", tmp_path / "hint.yaml")
    assert (corrected.total.differs, corrected.scoring) == (0, None)


@pytest.mark.slow
def test_an_equal_second_configuration_changes_nothing():
    report = replayed("ordinary", "default", "default")
    assert (report.candidate.compared, report.candidate.changes) == (report.total.conclusive, ())


def test_most_allocated_is_named_although_kube_scheduler_samples():
    script = Script(*(a_node(f"n{number}") for number in range(200)))
    for number in range(15):
        script.bind(a_pod(f"web-{number}", cpu="2", memory="8Gi"), "n0")
    report = script.report()
    assert (report.total.differs, report.scoring.strategy, report.scoring.best_with_strategy) == (
        14,
        "MostAllocated",
        15,
    )


def test_a_second_configuration_can_leave_pods_pending_or_schedule_them(tmp_path):
    term = {"matchExpressions": [{"key": "pool", "operator": "Exists"}]}
    affinity = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    strict = config_with(
        tmp_path, profiles=[{"pluginConfig": [{"name": "NodeAffinity", "args": {"addedAffinity": affinity}}]}]
    )
    for configs, effect in ([config(), strict], Effect.PENDING), ([strict, config()], Effect.SCHEDULED):
        script = Script(a_node("n1"), configs=configs)
        script.bind(a_pod(), "n1")
        assert [(each.effect, each.count) for each in script.report().candidate.changes] == [(effect, 1)]


def test_bindings_that_arrive_out_of_order_are_compared_in_the_order_of_the_queue():
    script = Script(a_node("large", cpu="4"), a_node("small", cpu="3"))
    first, second = a_pod("first", cpu="3"), a_pod("second", cpu="2")
    script.take(first, second, bound(second, "small"), bound(first, "large"))
    assert script.report().total.same == 2


@pytest.mark.parametrize(("age_s", "differs"), [(10, 0), (QUIET_S, 1)], ids=["fresh", "old"])
def test_kube_scheduler_may_miss_only_a_fresh_cordon(age_s, differs):
    script = Script(a_node("n1"))
    script.take(a_node("n1", unschedulable=True))
    script.wait(age_s)
    script.bind(a_pod(), "n1")
    report = script.report()
    assert (report.total.same, report.total.differs, bool(excesses(report, 100))) == (
        1 - differs,
        differs,
        bool(differs),
    )


def test_a_node_that_is_feasible_only_without_several_concurrent_pods_is_not_infeasible():
    script = Script(a_node("n1", cpu="4"))
    others = [a_pod(f"other-{number}", cpu="2", priority=10) for number in range(2)]
    pod = a_pod(cpu="4")
    script.take(pod, *others, *(bound(each, "n1") for each in others), bound(pod, "n1"))
    assert not excesses(script.report(), 100)


def test_an_infeasible_node_is_reported_also_for_a_pod_that_has_waited_for_an_hour():
    pod = a_pod(cpu="8")
    script = Script(a_node("n1", cpu="4"), pod)
    script.wait(3600)
    script.take(bound(pod, "n1"))
    assert causes(script.report()) == [(Verdict.DIFFERS, Reason.INFEASIBLE, "NodeResourcesFit", 1)]


def test_an_unknown_reason_for_a_rejection_hints_at_a_missing_plugin():
    script = Script(a_node("n1", cpu="4"))
    pod = a_pod(cpu="8")
    script.take(pod, rejected(pod, "0/1 nodes are available: 1 node(s) had no licence."))
    assert script.report().unsupported == (
        "Possibly a filter plugin that rejects nodes with 'node(s) had no licence'.",
    )


@pytest.mark.parametrize(
    ("node_name", "victim", "wanted"),
    [
        pytest.param("n1", "low", [], id="the smallest loss"),
        pytest.param("n2", "high", [Reason.PREEMPTION_NODE], id="a larger loss"),
        pytest.param("n1", "high", [Reason.VICTIMS], id="another victim"),
        pytest.param("n3", "low", [Reason.DOES_NOT_PREEMPT], id="no candidate"),
    ],
)
def test_preemption(node_name, victim, wanted):
    running = {"low": a_pod("low", cpu="4", on="n1", priority=1), "high": a_pod("high", cpu="4", on="n2", priority=2)}
    script = Script(a_node("n1", cpu="4"), a_node("n2", cpu="4"), a_node("n3", cpu="1"), *running.values())
    pod = a_pod(cpu="4", priority=9)
    script.take(pod, rejected(pod, "0/3 nodes are available: 3 Insufficient cpu.", node_name))
    script.take(running[victim], is_deleted=True)
    report = script.report()
    assert ([each.reason for each in report.causes], report.decisions["preemption"].conclusive) == (wanted, 1)


@pytest.mark.parametrize(("rank", "verdict"), [(0, "same"), (20, "sampled"), (21, "differs")])
def test_a_sample_of_100_in_120_nodes_can_omit_20_better_nodes(rank, verdict):
    script = Script(*(a_node(f"n{it}", cpu="2" if it >= rank else "64") for it in range(120)))
    script.bind(a_pod(cpu="1"), "n119")
    assert getattr(script.report().total, verdict) == 1


def test_a_loss_that_depends_on_the_order_of_equally_old_pods_is_no_difference():
    def running(name, cpu, node_name):
        return a_pod(name, cpu=cpu, on=node_name, priority=1)

    victims = [running("half-1", "2", "n2"), running("half-2", "2", "n2")]
    for other_cpu, wanted in ("1", []), ("4", [Reason.PREEMPTION_NODE]):
        nodes = a_node("n1", cpu=str(4 + int(other_cpu))), a_node("n2", cpu="4")
        script = Script(*nodes, running("other", other_cpu, "n1"), running("large", "4", "n1"), *victims)
        pod = a_pod(cpu="4", priority=9)
        script.take(pod, rejected(pod, "0/2 nodes are available: 2 Insufficient cpu.", "n2"))
        script.take(*victims, is_deleted=True)
        assert [each.reason for each in script.report().causes] == wanted


def test_a_reason_that_berth_never_gives_is_named_however_much_changes():
    script = Script(a_node("n1"), a_node("n2", unschedulable=True))
    script.take(*(a_node("n2", unschedulable=True, labels={"tick": str(number)}) for number in range(70)))
    pod = a_pod()
    reason = "node(s) didn't match scheduler-enforced node affinity"
    script.take(pod, rejected(pod, f"0/2 nodes are available: 1 {reason}, 1 node(s) were unschedulable."))
    assert causes(script.report()) == [(Verdict.DIFFERS, Reason.UNKNOWN_REJECTION, f"'{reason}'", 1)]


def test_the_filter_of_a_nominated_node_in_the_message_on_a_daemon_pod_is_harmless():
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n1"]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}
    pod = rejected(a_pod(cpu="8", spec={"affinity": msgspec.convert(affinity, Affinity)}), "earlier", "n1")
    script = Script(a_node("n1", cpu="4"), a_node("n2"), pod)
    message = (
        "0/2 nodes are available: 1 Insufficient cpu, "
        "1 node(s) didn't satisfy plugin(s) [NodeAffinity NodeResourcesFit]. "
        "preemption: 0/2 nodes are available: 2 Preemption is not helpful for scheduling."
    )
    script.take(rejected(pod, message, "n1"))
    assert causes(script.report()) == [(Verdict.HARMLESS, Reason.PLUGIN_NAMES, "", 1)]


def test_a_rejection_may_follow_a_late_binding_to_a_node_that_has_just_joined():
    def message(count):
        reasons = f"0/{count} nodes are available: {count}"
        return f"{reasons} Insufficient cpu. preemption: {reasons} No preemption victims found for incoming pod."

    script = Script(a_node("n1", cpu="4"), a_pod("running", cpu="4", on="n1"))
    winner, loser = a_pod("winner", cpu="4"), a_pod("loser", cpu="4")
    script.take(winner, rejected(winner, message(1)), loser, rejected(loser, message(1)))
    script.take(a_node("n2", cpu="4"), rejected(loser, message(2)), bound(winner, "n2"))
    total = script.report().total
    assert (total.race, total.agreeing, total.compared) == (1, 4, 4)


@pytest.mark.parametrize(("is_older", "verdict"), [(True, "undecided"), (False, "differs")], ids=["older", "newer"])
def test_only_an_older_pod_that_was_deleted_while_pending_can_hide_a_difference(is_older, verdict):
    script = Script(a_node("large"), a_node("small", cpu="2"))
    pod, deleted = a_pod("web", cpu="1"), a_pod("deleted", cpu="1")
    script.take(*((deleted, pod) if is_older else (pod, deleted)), bound(pod, "small"))
    script.take(deleted, is_deleted=True)
    assert getattr(script.report().total, verdict) == 1


def test_an_example_quotes_only_the_reasons_that_differ():
    script = Script(a_node("n1", cpu="1"), a_node("n2", cpu="1"), a_node("n3", unschedulable=True))
    pod = a_pod("web", cpu="2")
    script.take(pod, rejected(pod, "0/2 nodes are available: 1 Insufficient cpu, 1 node(s) were unschedulable."))
    assert script.report().causes[0].examples == (
        "default/web: the numbers of nodes differ between kube-scheduler and Berth: 'Insufficient cpu' for 1 against 2",
    )


@pytest.mark.parametrize("is_equal", [True, False], ids=["an equal pod", "another pod"])
@pytest.mark.parametrize("spreads", [True, False], ids=["default spreading", "no default spreading"])
def test_only_a_pod_that_kube_scheduler_can_batch_may_reuse_scores(tmp_path, spreads, is_equal):
    args = {} if spreads else {"defaultingType": "List"}
    profile = config_with(tmp_path, profiles=[{"pluginConfig": [{"name": "PodTopologySpread", "args": args}]}])
    script = Script(a_node("large", cpu="64"), a_node("small", cpu="2"), configs=[profile])
    script.bind(a_pod("first", cpu="1" if is_equal else "2"), "large")
    script.bind(a_pod("second", cpu="1"), "small")
    script.wait(10)
    script.bind(a_pod("much-later", cpu="1"), "small")
    total = script.report().total
    assert (total.harmless, total.differs) == ((1, 1) if is_equal and not spreads else (0, 2))


def test_the_pods_of_gke_are_compared_and_get_a_configuration(tmp_path):
    def report_with(*configs):
        script = Script(*(a_node(f"n{number}", cpu="16", memory="16Gi") for number in range(3)), configs=configs)
        for number in range(12):
            script.bind(a_pod(f"web-{number}", cpu="1", memory="1Gi", spec={"scheduler_name": name}), "n0")
        script.bind(a_pod("system"), "n1")
        return script.report()

    name = "gke.io/optimize-utilization-scheduler"
    report = report_with()
    assert report.notes == (f"The pods of {name} were compared with the default profile.",)
    (tmp_path / "hint.yaml").write_text(report.scoring.config)
    corrected = report_with(config(tmp_path / "hint.yaml"))
    assert (corrected.total.same, corrected.notes) == (13, ())


def test_a_strategy_that_explains_only_some_bindings_is_not_called_most_allocated():
    nodes = (a_node(name, cpu="32", memory="32Gi") for name in ("empty", "also-empty", "used", "full"))
    script = Script(*nodes, a_pod("old", cpu="24", memory="24Gi", on="full"))
    for number in range(14):
        script.bind(a_pod(f"web-{number}", cpu="1", memory="1Gi"), "used")
    lines = list(report_text(script.report()))
    assert lines[2].startswith("kube-scheduler's scoring is closer to MostAllocated, but differs from that too.")


@pytest.mark.parametrize(
    ("agreeing", "undecided", "is_inconclusive"), [(0, 9, False), (89, 10, True), (90, 10, False), (5, 164, True)]
)
def test_over_a_tenth_and_at_least_ten_undecided_decisions_are_many(agreeing, undecided, is_inconclusive):
    assert VerdictCounts(agreeing, 0, 0, 0, undecided, 0, 1000).has_many_undecided == is_inconclusive


def test_an_agreement_in_an_outage_counts():
    script = Script(a_node("n1"))
    script.shadow.outages.begin(script.now_s)
    script.bind(a_pod(), "n1")
    assert script.report().total.same == 1


def test_a_stale_count_cannot_explain_a_missing_image_score():
    images = [(["app:1"], 900 * 2**20)]
    script = Script(a_node("empty"), *(a_node(f"n{number}") for number in range(4)))
    script.take(*(a_node(f"n{number}", images=images) for number in range(4)))
    script.wait(10)
    script.bind(a_pod(containers=[a_container(image="app:1")]), "empty")
    assert causes(script.report()) == [(Verdict.DIFFERS, Reason.SCORE, "ImageLocality", 1)]


def with_stale_image_count():
    """The node `pulled` beats `empty` for the image `app:1`, unless its count of that image is stale."""
    images = [(["app:1"], 900 * 2**20)]
    size = {"cpu": "10", "memory": "10Gi"}
    load = a_pod("load", cpu="4", memory="4Gi", on="pulled")  # costs more than half of the image's points
    nodes = (
        a_node("pulled", images=images, labels={"pulled": "yes"}, **size),
        a_node("empty", **size),
        a_node("cordoned", unschedulable=True),
    )
    script = Script(*nodes, load)
    script.take(a_node("cordoned", unschedulable=True, images=images))
    script.wait(QUIET_S)
    return script


@pytest.mark.parametrize("is_refreshed", [False, True], ids=["stale", "refreshed by a binding"])
def test_image_locality_is_harmless_only_while_the_counts_can_be_stale(is_refreshed):
    script = with_stale_image_count()
    if is_refreshed:
        script.bind(a_pod("other", node_selector={"pulled": "yes"}), "pulled")
    script.bind(a_pod(containers=[a_container(image="app:1")]), "empty")
    harmless = Verdict.HARMLESS, Reason.IMAGE_COUNTS, "", 1
    assert causes(script.report()) == [
        (Verdict.DIFFERS, Reason.SCORE, "ImageLocality", 1) if is_refreshed else harmless
    ]


@pytest.mark.parametrize(
    ("excused", "agreeing", "has_note"),
    [
        (9, 0, False),
        (10, 489, True),
        (10, 490, False),
        pytest.param(17, 364, True, id="a disabled NodeResourcesBalancedAllocation that changed 7% of the decisions"),
    ],
)
def test_many_stale_image_counts_get_a_note_and_do_not_fail_the_run(excused, agreeing, has_note):
    script = with_stale_image_count()
    for number in range(excused + agreeing):
        pod = a_pod(f"p{number}", containers=[a_container(image="app:1" if number < excused else "other:1")])
        script.bind(pod, "empty")
        script.take(bound(pod, "empty"), is_deleted=True)
    report = script.report()
    assert (report.total.harmless, report.total.agreeing) == (excused, agreeing)
    assert any("outdated image counts" in each for each in report.notes) == has_note
    assert not report.inconclusive


@pytest.mark.parametrize(
    ("bound_at_s", "verdict"),
    [(-QUIET_S, "differs"), (-10, "undecided"), (10, "undecided"), (50, "undecided"), (20 + QUIET_S, "differs")],
)
def test_a_difference_in_or_near_an_outage_is_undecided(bound_at_s, verdict):
    script = Script(a_node("n1", unschedulable=True))
    steps = {
        0: lambda: script.shadow.outages.begin(script.now_s),
        20: lambda: script.shadow.outages.end(script.now_s),
        bound_at_s: lambda: script.bind(a_pod(), "n1"),
    }
    before_s = min(steps)
    for at_s, step in sorted(steps.items()):
        script.wait(at_s - before_s)
        before_s = at_s
        step()
    report = script.report()
    assert getattr(report.total, verdict) == 1
    assert report.notes == ("The watches were interrupted 1 time.",)


def test_a_decision_that_depends_on_an_extender_is_undecided(tmp_path):
    extended = config_with(tmp_path, extenders=[{"urlPrefix": "http://127.0.0.1:1", "filterVerb": "filter"}])
    script = Script(a_node("large"), a_node("small", cpu="2"), configs=[extended])
    script.bind(a_pod(cpu="1"), "small")
    assert causes(script.report()) == [(Verdict.UNDECIDED, Reason.EXTENDER, "", 1)]


def test_pods_of_other_schedulers_and_of_groups_are_skipped_but_use_their_nodes():
    script = Script(a_node("n1", cpu="2"))
    script.bind(a_pod("foreign", cpu="1", spec={"scheduler_name": "volcano"}), "n1")
    script.bind(a_pod("member", cpu="1", group="job"), "n1")
    script.bind(a_pod(cpu="1"), "n1")
    report = script.report()
    assert [each.reason for each in report.causes] == [Reason.INFEASIBLE, Reason.NO_PROFILE, Reason.POD_GROUP]
    assert report.unsupported == ("The scheduler volcano, for which the configuration has no profile.",)


def test_a_shadow_that_falls_behind_skips_decisions_says_so_and_catches_up():
    script = Script(a_node("n1"))
    script.bind(a_pod("late"), "n1")
    script.now_s += DELAY_S + MAX_BACKLOG_S
    script.bind(a_pod("timely"), "n1")
    lines = list(report_text(script.report()))
    assert lines[0] == "Berth agrees with kube-scheduler in 1 of 1 decision. Another 1 was skipped."
    assert "  1 decision: This command fell behind the cluster, and skipped decisions to catch up." in lines


def test_memory_stays_bounded_while_pods_nodes_and_names_come_and_go():
    script = Script(a_node("n1"), a_pod("never-attempted"))

    def objects_after(rounds):
        for number in rounds:
            node = a_node(f"node-{number}", unschedulable=True)
            abandoned = a_pod(f"abandoned-{number}", priority=number)
            pod = a_pod(f"pod-{number}", spec={"scheduler_name": f"scheduler-{number}"})
            script.take(node, abandoned)
            script.bind(pod, node.metadata.name)
            script.take(bound(pod, node.metadata.name), abandoned, node, is_deleted=True)
            script.wait(10)
        return reachable(script.shadow)

    assert objects_after(range(150)) >= objects_after(range(150, 300)) - 20
    script.wait(600)
    assert script.shadow.num_events == 0


def reachable(root):
    """Count the references in the containers and objects that *root* keeps alive, apart from code."""
    seen = {id(root)}
    todo = [root]
    count = 0
    while todo:
        for each in gc.get_referents(todo.pop()):
            count += 1
            if id(each) not in seen and not callable(each):
                seen.add(id(each))
                todo.append(each)
    return count


@pytest.mark.parametrize(
    ("counts", "ending"),
    [
        ((1000, 0, 1, 0, 2, 0, 0), "1001 of 1003 decisions; 2 are undecided."),
        ((24, 279, 0, 0, 0, 0, 0), "24 of 303 decisions; 279 agree only if sampling hid a better node."),
        (
            (5, 0, 0, 2, 1, 1, 3),
            "5 of 9 decisions; 1 differs, 2 differ harmlessly and 1 is undecided. Another 3 were skipped.",
        ),
    ],
)
def test_the_first_sentence(counts, ending):
    assert summary(VerdictCounts(*counts)) == f"Berth agrees with kube-scheduler in {ending}"
