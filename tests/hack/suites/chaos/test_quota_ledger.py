"""The ledger of quotas must notice each kind of violation."""

from hack.suites.chaos.cluster_view import Change
from hack.suites.chaos.quota_ledger import Quota, QuotaLedger
from testkit.live.quotas import a_team_pod

from berth.api.json_objects import merge_patch


def bound(name, *, deleted=False, **metadata):
    pod = merge_patch(a_team_pod("team", name, nodeName="n1"), {"metadata": metadata})
    return Change("pods", pod, deleted, 0, 0.0)


def violations(ledger, *changes):
    return [text for change in changes for text in ledger.take(change)]


def test_a_binding_above_the_limit_is_reported_once():
    ledger = QuotaLedger({"team": Quota(0, 1)})
    assert violations(ledger, bound("a"), bound("b"), bound("b")) == ["with pod b, team runs 2 pods; its limit is 1"]


def test_only_borrowed_pods_may_go_until_the_team_ends():
    ledger = QuotaLedger({"team": Quota(2, 3)})
    assert violations(ledger, *map(bound, "abc"), bound("c", deletionTimestamp="now"), bound("c", deleted=True)) == []
    assert violations(ledger, bound("b", deleted=True)) == ["without pod b, team runs 1 pods; it is guaranteed 2"]
    ledger.ended.add("team")
    assert violations(ledger, bound("a", deleted=True)) == []
