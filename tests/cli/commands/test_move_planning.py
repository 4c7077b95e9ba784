from pathlib import Path

import pytest
from testkit.worlds import SIX_NODES

from berth.cli.main import main
from berth.tools.remedies.moves.move_plan import parse_plan

Capture = pytest.CaptureFixture[str]


def _simulate(flags: str) -> int:
    return main(["simulate", str(SIX_NODES / "now.yaml"), str(SIX_NODES / "indexer.yaml"), *flags.split()])


@pytest.mark.slow
def test_the_example_prints_the_text_of_the_guide(capsys: Capture) -> None:
    assert _simulate("--make-room indexer=5") == 0
    text = capsys.readouterr().out
    assert text.splitlines()[1].split()[3:7] == ["1", "2", "3", "4"]
    assert text in (Path(__file__).parents[3] / "docs" / "tools" / "make-room.md").read_text("utf-8")


@pytest.mark.slow
def test_a_plan_goes_to_a_file_or_to_the_output(capsys: Capture, tmp_path: Path) -> None:
    assert _simulate("--make-room indexer=2 --take 2 -o json") == 0
    plan = parse_plan(capsys.readouterr().out.encode(), "")
    assert (plan.copies, plan.nodes, len(plan.moves)) == (1, ("node-01", "node-02"), 2)
    assert _simulate(f"--make-room pod/indexer=2 --take 2 -o {tmp_path}/plan.yaml") == 0
    assert parse_plan((tmp_path / "plan.yaml").read_bytes(), "") == plan


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("flags", "code", "text"),
    [
        ("--make-room indexer --add-nodes 1", 0, "No move is needed: indexer gets new-1."),
        ("--make-room indexer --set node/*:pods=4", 3, "default/web-1 fits on no other node (like 17 more)"),
        ("--make-room indexer --set pod/indexer:cpu=4", 3, "No plan was found. It requests"),
        ("--make-room indexer --time 0", 3, "within the limits of the search"),
        ("--make-room indexer=0", 1, "from 1 to 1000, got 'indexer=0'"),
        ("--make-room indexr", 1, "try indexer"),
        ("--make-room rs/web", 1, "no pod of the ReplicaSet web waits"),
        ("--make-room indexer --take 2", 1, "--take: want at most 1"),
        ("--make-room indexer --runs 2", 1, "cannot be used with --runs"),
        ("--make-room indexer -o html", 1, "got 'html'"),
        ("--make-room indexer -o /no/folder/plan.yaml", 1, "No such file"),
        ("--take 1", 1, "--take needs --make-room"),
        ("--max-moves 1", 1, "--max-moves needs --make-room, --room-for or --empty-nodes"),
        ("--make-room indexer=2 --take 2 --max-moves 1", 3, "no plan was found for 2"),
        ("--room-for cpu=100m", 0, "No move is needed: there is room for 1 pod with cpu=100m."),
        ("--room-for cpu=3 --max-moves 2", 3, "No plan was found"),
        ("--room-for cpu=64", 3, "No plan was found. It requests"),
        ("--room-for cpu=2 --take 9 --max-moves 2", 0, "No plan was found for 3."),
        ("--room-for cpu", 1, "--room-for: cpu: want a quantity above 0, got ''"),
        ("--room-for gpu=1", 1, "want a resource such as cpu, memory or nvidia.com/gpu, got 'gpu'"),
        ("--room-for cpu=1,cpu=2", 1, "want each resource once"),
        ("--empty-nodes", 0, "Nodes in use: 6 now, 4 after 6 moves."),
        ("--empty-nodes 1", 0, "node-02 stays: enough nodes are emptied (like 4 more)"),
        ("--empty-nodes --max-moves 2", 0, "stays: it needs more moves than the limit leaves"),
        ("--empty-nodes --time 0", 0, "No node can be emptied within the limits of the search."),
        ("--empty-nodes --take 1", 1, "--take needs --make-room or --room-for"),
    ],
)
def test_the_result_or_the_reason_is_given(capsys: Capture, flags: str, code: int, text: str) -> None:
    assert _simulate(flags) == code
    assert text in "".join(capsys.readouterr())
