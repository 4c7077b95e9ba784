from hack.suites.chaos.lagging_watch import count_slow_readers

ENDED = 'apiserver_terminated_watchers_total{group="",resource="pods"} 3\n'
STALLED = """# TYPE apiserver_watch_cache_watcher_stalls_total counter
apiserver_watch_cache_watcher_stalls_total{group="",resource="nodes"} 2
apiserver_watch_cache_watcher_stalls_total{group="",resource="services"} 7
"""


def test_ended_watches_count_only_on_a_server_that_cannot_keep_stalled_ones_open():
    assert count_slow_readers(ENDED, "pods") == 3
    assert count_slow_readers(ENDED + STALLED, "pods") == 0
    assert count_slow_readers(ENDED + STALLED, "nodes") == 2
