"""`berth why` for workloads that are not created yet, in a namespace with a ResourceQuota."""

import json

import pytest
from testkit.live.manifests import a_node
from testkit.worlds import a_workload

from berth.cli.commands.explain import explain
from berth.testing import an_object


@pytest.fixture
def why(tmp_path, capsys):
    """Returns the JSON answer for the workloads, on one node of 4 CPUs and with the given ResourceQuota."""

    def run(quota, *workloads):
        cluster = a_node("n", cpu="4"), an_object("v1", "ResourceQuota", "team", namespace="default", spec=quota)
        (tmp_path / "cluster.json").write_text(json.dumps(cluster))
        (tmp_path / "app.json").write_text(json.dumps(workloads))
        files = "-f", str(tmp_path / "app.json"), str(tmp_path / "cluster.json")
        assert explain([*files, "-n", "default", "--time=0", "-o", "json"]) == 0
        return json.loads(capsys.readouterr().out)

    return run


def app(name, cpu, replicas=1):
    return a_workload("Deployment", name, cpu=cpu, replicas=replicas)


def leads(found):
    return [each["cause"].partition(":")[0].replace("Deployment default/", "") for each in found.get("missing", ())]


def test_the_pods_of_the_admitted_workloads_are_explained(why):
    found = why({"hard": {"cpu": "10"}}, app("rejected", "11"), app("big", "6"), app("small", "1"))
    assert leads(found) == ["rejected cannot create pods"]
    assert [each["example"]["because"]["kind"] for each in found["causes"]] == ["too-large"]
    assert found["summary"] == "Tried together: 1 pod placed, 1 waiting."


def test_a_rejected_workload_takes_no_resources_from_the_others(why):
    found = why({"hard": {"cpu": "3"}}, app("rejected", "4"), app("small", "2"))
    assert (leads(found), found["causes"][0]["example"]["state"]) == (["rejected cannot create pods"], "fits")
    assert found["summary"] == "Tried together: 1 pod placed, 0 waiting."


EXCESSES = {
    "the replicas of one workload": ([app("a", "2", replicas=2)], ["a cannot create all its pods"]),
    "two workloads": (
        [app("a", "2"), app("b", "2")],
        ["a exceeds the ResourceQuota team together with b", "b exceeds the ResourceQuota team together with a"],
    ),
    "the quota is just enough": ([app("a", "2"), app("b", "1")], []),
}


@pytest.mark.parametrize(("workloads", "wanted"), EXCESSES.values(), ids=EXCESSES)
def test_pods_that_exceed_the_quota_only_in_sum(why, workloads, wanted):
    assert leads(why({"hard": {"cpu": "3"}}, *workloads)) == wanted


@pytest.mark.parametrize(
    ("scopes", "is_skipped"),
    [pytest.param({}, False, id="it has no scopes"), pytest.param({"scopes": ["BestEffort"]}, True, id="it has one")],
)
def test_a_quota_is_reported_as_skipped_only_if_it_is_not_checked(why, scopes, is_skipped):
    found = why({"hard": {"pods": "5"}, **scopes}, app("a", "1"))
    assert any("ResourceQuota default/team" in note for note in found["limits"]) == is_skipped
