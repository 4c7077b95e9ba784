"""The benchmark of hostile pods runs and times every step for every kind of pod."""

from collections.abc import Sequence

import pytest
from hack.bench import hostile

from berth.api.pod import Pod
from berth.core.messages.core_events import CoreEvent
from berth.core.messages.instructions import Instruction, RecordEvent


@pytest.mark.slow
@pytest.mark.parametrize("kind", hostile.KINDS)
def test_each_step_in_the_life_of_a_pod_is_timed(kind: str) -> None:
    assert len(hostile.measure(kind, nodes=10, size=1000, crowded=False)) == len(hostile.STEPS) + 2


@pytest.mark.slow
def test_the_report_has_a_line_for_each_kind_and_situation(capsys: pytest.CaptureFixture[str]) -> None:
    hostile.main(["--nodes", "10", "--bytes", "1000", "--kinds", "plain", "tolerations", "--memory"])
    lines = capsys.readouterr().out.splitlines()
    kinds = ["plain", "tolerations"]
    assert [line.split()[0] for line in lines if line.startswith(tuple(kinds))] == kinds * 2


@pytest.mark.slow
@pytest.mark.parametrize("crowded", [False, True], ids=["room", "no room"])
@pytest.mark.parametrize("kind", hostile.KINDS)
def test_pods_that_count_as_large_are_scheduled_like_others(
    kind: str, crowded: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    def decisions(largest: int) -> list[str]:
        monkeypatch.setattr("berth.core.cluster.pods._LARGE", largest)
        stage = hostile.InMemoryScheduler(10, crowded=crowded)
        found = list[str]()
        handle = stage.scheduler.handle

        def noted(event: CoreEvent, now_s: float) -> Sequence[Instruction]:
            instructions = handle(event, now_s)
            events = (each for each in instructions if isinstance(each, RecordEvent))
            found.extend(f"{each.regarding.key}: {each.note}" for each in events if isinstance(each.regarding, Pod))
            return instructions

        monkeypatch.setattr(stage.scheduler, "handle", noted)
        for _ in stage.steps(hostile.text_of(kind, 5000, cpu="32" if crowded else "0")):
            pass
        return found

    assert decisions(0) == decisions(10**6) != []
