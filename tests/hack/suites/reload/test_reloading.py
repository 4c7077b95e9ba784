"""A short run of the suite, without its limits of time and growth."""

import pytest
from hack.suites.reload.__main__ import main
from hack.suites.reload.generations import COLOURS, colour_of, coloured_nodes


@pytest.mark.slow
@pytest.mark.timeout(240)
def test_a_few_reloads_lose_no_pod_and_mix_no_configurations(capsys: pytest.CaptureFixture[str]) -> None:
    code = main(["--reloads=16", "--server=embedded", "--volumes=20", "--waiting=5", "--pause-ms=inf"])
    printed = capsys.readouterr().out
    assert code == 0, printed
    assert ", 0 of them refused" not in printed


def test_each_valid_configuration_admits_exactly_one_node() -> None:
    colours = [colour_of(node["metadata"]["name"]) for node in coloured_nodes()]
    assert tuple(filter(None, colours)) == COLOURS
