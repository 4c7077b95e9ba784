import pytest
from msgspec.structs import replace
from testkit.worlds import six_nodes, world_of

from berth.api.node import Taint
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.testing.builders import a_node, a_pod
from berth.tools.explain.cause_sentences import explanation_of
from berth.tools.explain.diagnosis import Diagnosis
from berth.tools.explain.document import Because, Explanation, Finding
from berth.tools.explain.explanation import explain
from berth.tools.explain.remedy import Remedy
from berth.tools.reports.explanation_text import explanation_text
from berth.tools.reports.terminal import encoded

GPU = "nvidia.com/gpu"


def explained(world: SimulatedCluster) -> Explanation:
    world.schedule()
    return explain(world.scheduler.dry_runs(), world.waiting()[0])


def lines(found: Explanation, *, wide: bool = False) -> list[str]:
    return [" ".join(each.split()) for each in explanation_text(found, wide=wide).splitlines()]


def test_the_example() -> None:
    found = explained(six_nodes())

    assert explanation_text(found).splitlines()[:7] == [
        "indexer waits: no node has 2 CPU free, although the nodes together do.",
        "",
        "What to do",
        "  Lower the request, make room, or add a node.",
        "",
        "Evidence",
        "  The most that one node has free is 1.75 CPU, on all 6 nodes; 10.5 CPU are free in total.",
    ]
    assert "node-06 1.75 NodeResourcesFit: Insufficient cpu, 0.25 short" in lines(found, wide=True)
    assert f"Event {found.message}" in lines(found, wide=True)


def test_nodes_are_listed_by_how_little_keeps_the_pod_away() -> None:
    def kept(value: str) -> list[Taint]:
        return [Taint(key="workergroup", value=value, effect="NoSchedule")]

    world = world_of(
        a_node("ui", taints=kept("ui")),
        a_node("proxy", taints=kept("proxy")),
        *(a_node(f"web-{i}") for i in range(11)),
        a_node("h100", resources={GPU: "8"}),
        a_node("a100", resources={GPU: "8"}, taints=kept("a100")),
        a_pod("busy", on="h100", requests={GPU: "6"}),
        a_pod("trainer", requests={GPU: "4"}),
    )
    remedy = Remedy("toleration", 1.25, "tolerate it", "you", ({},), "a100")

    shown = lines(replace(explained(world), remedies=(remedy,)))
    assert shown[shown.index(f"Nodes free {GPU} why not") + 1 :][:4] == [
        "1 a100 8 taint workergroup=a100",
        f"1 h100 2 too little free {GPU}",
        f"11 web-0 … web-10 0 no {GPU} at all",
        f"2 proxy, ui 0 taint workergroup=proxy or workergroup=ui; no {GPU} at all",
    ]


def test_only_wide_output_has_retries_the_source_and_all_remedies() -> None:
    kinds = "move", "untaint", "node", "priority", "resize"
    remedies = tuple(Remedy(kind, 1, f"try {kind}", "you") for kind in kinds)
    found = replace(
        explained(six_nodes()), remedies=remedies, source="nodes.yaml; rules of 1.37, default configuration"
    )
    brief = explanation_text(found)
    wide = explanation_text(found, wide=True)

    assert [kind for kind in kinds if f"try {kind}" in brief] == ["move", "node"]  # after the untested advice
    assert all(f"try {kind}" in wide for kind in kinds)
    for text in ("woken when a pod leaves a node", "nodes.yaml"):
        assert (text in brief, text in wide) == (False, True)


def test_the_source_is_shown_if_the_leader_did_not_answer() -> None:
    source = "the API server (without the leader: it is busy)"
    found = replace(explained(six_nodes()), source=f"{source}; rules of 1.37", notable_source=source)
    assert lines(found)[-1] == f"Source {source}"


def test_no_output_passes_control_characters_on() -> None:
    evil = "x\x1b[2J\x9b\u202e\r"
    found = explained(world_of(a_node(evil, taints=[Taint(key=evil, effect="NoSchedule")]), a_pod(evil, gates=[evil])))

    for text in (explanation_text(found, wide=True), encoded(found, "json"), encoded(found, "yaml")):
        assert "[2J" in text
        assert text.replace("\n", "").isprintable()


def test_a_remedy_has_the_same_number_in_both_outputs() -> None:
    remedies = tuple(Remedy(kind, 1, f"try {kind}", "you") for kind in ("untaint", "move", "node"))
    found = replace(explained(six_nodes()), remedies=remedies)

    def numbered(*, wide: bool) -> list[str]:
        return [line.partition(" [")[0] for line in lines(found, wide=wide) if " try " in line]

    assert numbered(wide=False) == ["1 try move", "2 try node"]
    assert numbered(wide=True) == ["1 try move", "2 try node", "3 try untaint"]


@pytest.mark.parametrize(
    ("clause", "lines"),
    [
        ("it is next; no node has 1.5 CPU free", ["p waits: it is next.", "No node has 1.5 CPU free."]),
        ("its scheduler reports: 'a; b'", ["p waits: its scheduler reports: 'a; b'."]),
        ("no node fits (a; b)", ["p waits: no node fits (a; b)."]),
    ],
)
def test_each_cause_has_its_own_line(clause, lines):
    found = explanation_of(Diagnosis("a/p", "waiting", Because("full"), finding=Finding(clause, "wait")))
    assert explanation_text(found).partition("\n\n")[0].splitlines() == lines
