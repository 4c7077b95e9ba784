"""The dry run of a placeholder names each refusal, and each change by admission that matters."""

import asyncio
import json

import pytest
from testkit.live.manifests import a_pod

from berth.kube.errors import error_from_response
from berth.tools.doctor.placeholder_check import LARGE, fault_of_placeholder

PROFILES = ["berth", "packing"]


class Admission:
    """An API server with one pod. It refuses a new pod with a status code, or changes its spec."""

    def __init__(self, outcome):
        self._outcome = outcome

    async def request(self, method, path, body=None):
        if method == "GET":
            return json.dumps({"items": [a_pod("any", containers=[{"image": "admitted"}])]}).encode()
        assert path == "/api/v1/namespaces/kept/pods?dryRun=All"
        if isinstance(self._outcome, int):
            raise error_from_response(self._outcome, b"denied")
        pod = json.loads(body)
        assert pod["spec"]["containers"][0]["image"] == "admitted"
        return json.dumps(pod | {"spec": pod["spec"] | self._outcome}).encode()


def fault(outcome, has_port=False):
    return asyncio.run(fault_of_placeholder(Admission(outcome), "kept", PROFILES, has_port=has_port))


@pytest.mark.parametrize("code", [400, 403, 404, 409, 422, 429, 500])
def test_any_refusal_counts(code):
    assert fault(code) == "the API server answered: denied"


CHANGES = {
    "a toleration is harmless": ({"tolerations": [{"operator": "Exists"}]}, ""),
    "the gate": ({"schedulingGates": []}, "admission removes the scheduling gate berth.dev/placeholder"),
    "another profile of the other scheduler is harmless": ({"schedulerName": "bin-packing-scheduler"}, ""),
    "a profile of Berth": (
        {"schedulerName": "packing"},
        "admission changes the scheduler name from default-scheduler to packing, which is a profile of Berth",
    ),
    "a sidecar": (
        {"initContainers": [{"restartPolicy": "Always", "resources": {"requests": {"cpu": "1"}}}]},
        "admission changes the requests from cpu=100m,memory=128Mi to cpu=1100m,memory=128Mi",
    ),
}


@pytest.mark.parametrize(("change", "wanted"), CHANGES.values(), ids=CHANGES)
def test_a_change_by_admission_is_named(change, wanted):
    assert fault(change) == wanted


def test_an_unchanged_name_is_no_fault_even_if_berth_has_it():
    assert asyncio.run(fault_of_placeholder(Admission({}), "kept", ["default-scheduler"])) == ""


def test_a_large_placeholder_is_compared_with_its_own_requests():
    assert asyncio.run(fault_of_placeholder(Admission({}), "kept", PROFILES, requests=LARGE)) == ""


def test_a_port_must_survive_admission():
    assert fault({}, has_port=True) == ""
    without = {"containers": [{"resources": {"requests": {"cpu": "0.1", "memory": "128Mi"}}}]}
    assert fault(without, has_port=True) == "admission removes the host port"
