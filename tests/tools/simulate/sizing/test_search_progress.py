from berth.tools.simulate.sizing.search_progress import SearchProgress


def shares_of(steps, *, search=None, has_zones=True):
    """Return the share that is shown in the middle of each step."""
    shares = []
    progress = SearchProgress(lambda _step, share: shares.append(share), has_zones=has_zones)
    if search:
        progress.end_step()
        progress.begin_search(search)
    for _ in range(steps):
        progress.show("3 nodes", 0.5)
        progress.end_step()
    return shares


def test_the_share_counts_the_searches_that_follow():
    assert shares_of(2) == [0.5 / 11, 1.5 / 11]
    assert shares_of(1, has_zones=False) == [0.5 / 7]
    assert shares_of(1, search="node") == [0.5 / 8]


def test_a_search_with_more_steps_than_usual_still_expects_the_failures_after_a_placement():
    assert shares_of(6, search="zone")[3:] == [3.5 / 4, 4.5 / 6, 5.5 / 6]
