"""The benchmark of memory runs a scheduler through its bindings and a relist."""

import pytest
from hack.bench import memory


@pytest.mark.slow
async def test_the_peak_includes_a_second_list(tmp_path):
    measured = await memory.measure(200, tmp_path)
    assert 0 < measured.idle_mib <= measured.peak_mib
    assert "listing again" in (tmp_path / "berth.log").read_text("utf-8")
