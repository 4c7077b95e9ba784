"""The files of examples/racks/ show what docs/jobs/topology.md promises."""

import re

import pytest
from hack.pages.parts.markdown import DOCS

from berth.cli.main import main

# By command: its arguments, and its output, in which … stands for any text.
EXAMPLES = {
    "simulate": (
        "simulate nodes.yaml train.yaml --config scheduler.yaml",
        (
            "No pod waits.…\n"
            "  gang   members  racks used  fewest possible\n"
            "  train        6           2                2\n"
        ),
    ),
    "explain": (
        "explain -f tune.yaml nodes.yaml --config scheduler.yaml",
        (
            "tune-0-… waits: no rack holds its gang tune: even an empty one takes 4 of 5 members…\n"
            "  1  widen the gang's topology from one rack to one block…\n"
            '  2  add one more node like a1-1, in the rack "a/a1" …\n'
        ),
    ),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("command", "shown"), EXAMPLES.values(), ids=EXAMPLES)
def test_the_example_shows_the_racks_of_a_gang_or_why_none_holds_it(command, shown, monkeypatch, capsys):
    monkeypatch.chdir(DOCS.parent / "examples" / "racks")
    main([*command.split(), "--namespace=default", *["--time=5m"] * command.startswith("explain")])
    assert re.search(re.escape(shown).replace("…", ".*"), capsys.readouterr().out, re.DOTALL)
