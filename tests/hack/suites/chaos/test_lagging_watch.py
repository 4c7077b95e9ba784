from hack.suites.chaos.lagging_watch import count_slow_readers

ENDED = 'apiserver_terminated_watchers_total{group="",resource="pods"} 3\n'
STALLED = 'apiserver_watch_cache_stalled_watchers{group="",resource="nodes"} 2\n'


def test_ended_watches_count_only_on_a_server_that_cannot_keep_stalled_ones_open():
    assert count_slow_readers(ENDED, "pods") == 3
    assert count_slow_readers(ENDED + STALLED, "pods") == 0
    assert count_slow_readers(ENDED + STALLED, "nodes") == 2
