"""The benchmark of waiting pods, in memory and at its smallest size."""

from dataclasses import replace

import pytest
from hack.bench import waiting

from berth.core.queueing.queueing_hints import QueueingHints

SPARED = [name for name, case in waiting.CASES.items() if not (case.profile or case.plugin)]


@pytest.mark.parametrize("name", SPARED)
def test_a_change_that_cannot_help_costs_no_attempt_and_no_hint(name, monkeypatch):
    asked = []
    helped = QueueingHints.helped

    def spy(self, entries, *rest):
        asked.extend(entries)
        return helped(self, entries, *rest)

    monkeypatch.setattr(QueueingHints, "helped", spy)
    _, attempts = waiting.in_memory(replace(waiting.CASES[name], pods=10), turns=3)
    assert (attempts, asked) == (0, [])


def test_a_case_with_a_profile_needs_the_flag_for_memory(capsys):
    with pytest.raises(SystemExit):
        waiting.main(["gangs"])
    assert "case 'gangs': want one of claims, " in capsys.readouterr().err
    assert waiting.main(["gangs", "quotas", "users-plugin", "--in-memory", "--pods", "2", "--seconds", "0.1"]) == 0
    assert len(capsys.readouterr().out.splitlines()) == 4
