from berth.tools.ui.pod_search import best_matches


def test_the_exact_name_is_found_among_many_shorter_keys():
    keys = [*(f"a/web-{number}" for number in range(20)), "a-long-namespace/web"]
    assert best_matches("web", keys)[:2] == ["a-long-namespace/web", "a/web-0"]
