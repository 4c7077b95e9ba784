import pytest
from hack.bench.quotas import Gang, main, outcome, played

HOUR_S = 3600


@pytest.mark.slow
def test_an_evicted_run_is_destroyed_work_and_counts_as_a_wait():
    gangs = {
        "job-0": Gang("team-0", 0, 4 * HOUR_S, members=10, gpus=8),
        "job-1": Gang("team-1", HOUR_S, HOUR_S, members=1, gpus=8),
        "job-2": Gang("team-2", 8 * HOUR_S, 60, members=1, gpus=1),
    }
    useful, destroyed_h, wait_h = outcome(gangs, 10, played(gangs, 10, 9 * HOUR_S, has_quotas=True))
    assert (round(useful, 2), round(destroyed_h), round(wait_h, 1)) == (round((320 + 8) / 640, 2), 80, 2.0)


@pytest.mark.slow
def test_it_prints_a_row_with_quotas_and_one_without(capsys):
    assert main(["--seeds", "4", "--nodes", "8", "--gangs", "2", "--hours", "9"]) == 0
    _, with_quotas, without = capsys.readouterr().out.splitlines()
    assert with_quotas.startswith("with quotas")
    assert without.split()[3] == "0"
