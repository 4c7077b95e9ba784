import os

import pytest
from e2e.controlplane.build import DEFAULT_MINOR
from suites.moves import main


@pytest.mark.real
@pytest.mark.usefixtures("envtest_assets")
def test_a_gang_gets_room_on_a_real_control_plane() -> None:
    assert main(["--runs=1", "--seed=3", "--slow-s=0.1", "--kubernetes", os.environ.get("K8S") or DEFAULT_MINOR]) == 0
