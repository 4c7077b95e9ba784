"""Validation of new pods, and of updates to pods."""

from typing import Any

import pytest
from testkit.live.manifests import REQUIRED
from testkit.sandbox.async_client import PODS, Client, Refused, pod


def container(**fields: Any) -> dict[str, Any]:
    return {"containers": [{"name": "main", "image": "x", **fields}]}


PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
INVALID: dict[str, tuple[dict[str, Any], str]] = {
    "no containers": ({"containers": []}, "spec.containers: Required value"),
    "no image": ({"containers": [{"name": "main"}]}, "spec.containers[0].image: Required value"),
    "no name": ({"containers": [{"image": "x"}]}, "spec.containers[0].name: Required value"),
    "a bad name": (
        container(name="Main"),
        'spec.containers[0].name: Invalid value: "Main": a lowercase RFC 1123 label',
    ),
    "one name twice": (
        {"containers": [{"name": "a", "image": "x"}, {"name": "a", "image": "x"}]},
        'spec.containers[1].name: Duplicate value: "a"',
    ),
    "more than the limit": (
        container(resources={"limits": {"cpu": "1"}, "requests": {"cpu": "2"}}),
        'spec.containers[0].resources.requests: Invalid value: "2": must be less than or equal to cpu limit of 1',
    ),
    "less than the limit of what cannot be shared": (
        container(resources={"limits": {"example.com/gpu": "2"}, "requests": {"example.com/gpu": "1"}}),
        'Invalid value: "1": must be equal to example.com/gpu limit of 2',
    ),
    "no limit of what cannot be shared": (
        container(resources={"requests": {"example.com/gpu": "1"}}),
        "spec.containers[0].resources.limits: Required value: Limit must be set for non overcommitable resources",
    ),
    "less than nothing": (
        container(resources={"requests": {"cpu": "-1"}}),
        'requests[cpu]: Invalid value: "-1": must be greater than or equal to 0',
    ),
    "half a device": (
        container(resources={"limits": {"example.com/gpu": "500m"}}),
        'limits[example.com/gpu]: Invalid value: "500m": must be an integer',
    ),
    "a port out of range": (container(ports=[{"containerPort": 99999}]), "must be between 1 and 65535, inclusive"),
    "an unknown protocol": (
        container(ports=[{"containerPort": 1, "protocol": "X"}]),
        'ports[0].protocol: Unsupported value: "X": supported values: "SCTP", "TCP", "UDP"',
    ),
    "an unknown restart policy": ({"restartPolicy": "X"}, 'spec.restartPolicy: Unsupported value: "X"'),
    "a toleration of an unknown kind": (
        {"tolerations": [{"key": "a", "operator": "X"}]},
        'spec.tolerations[0].operator: Unsupported value: "X": supported values: "Equal", "Exists"',
    ),
    "a toleration of everything, by mistake": (
        {"tolerations": [{"operator": "Equal"}]},
        "operator must be Exists when `key` is empty",
    ),
    "a toleration for a time of what lasts": (
        {"tolerations": [{"key": "a", "operator": "Exists", "tolerationSeconds": 1}]},
        "effect must be 'NoExecute' when `tolerationSeconds` is set",
    ),
    "an unknown effect": (
        {"tolerations": [{"key": "a", "operator": "Exists", "effect": "X"}]},
        'spec.tolerations[0].effect: Unsupported value: "X"',
    ),
    "no skew": (
        {"topologySpreadConstraints": [{"maxSkew": 0, "topologyKey": "z", "whenUnsatisfiable": "DoNotSchedule"}]},
        "spec.topologySpreadConstraints[0].maxSkew: Invalid value: 0: must be greater than zero",
    ),
    "one spread rule twice": (
        {
            "topologySpreadConstraints": [
                {"maxSkew": 1, "topologyKey": "z", "whenUnsatisfiable": "DoNotSchedule"},
                {"maxSkew": 2, "topologyKey": "z", "whenUnsatisfiable": "DoNotSchedule"},
            ]
        },
        "spec.topologySpreadConstraints[1].{topologyKey, whenUnsatisfiable}: Duplicate value",
    ),
    "affinity to no topology": (
        {"affinity": {"podAffinity": {REQUIRED: [{"labelSelector": {}}]}}},
        f"spec.affinity.podAffinity.{REQUIRED}[0].topologyKey: Required value: can not be empty",
    ),
    "a weight out of range": (
        {"affinity": {"podAffinity": {PREFERRED: [{"weight": 101, "podAffinityTerm": {"topologyKey": "z"}}]}}},
        "must be in the range 1-100",
    ),
    "no node selector term": (
        {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": []}}}},
        "must have at least one node selector term",
    ),
    "in nothing": (
        {
            "affinity": {
                "nodeAffinity": {
                    REQUIRED: {"nodeSelectorTerms": [{"matchExpressions": [{"key": "a", "operator": "In"}]}]}
                }
            }
        },
        "must be specified when `operator` is 'In' or 'NotIn'",
    ),
    "gated and bound": (
        {"schedulingGates": [{"name": "a.b/c"}], "nodeName": "n"},
        "spec.nodeName: Forbidden: cannot be set until all schedulingGates have been cleared",
    ),
    "one gate twice": (
        {"schedulingGates": [{"name": "a.b/c"}, {"name": "a.b/c"}]},
        'spec.schedulingGates[1]: Duplicate value: "a.b/c"',
    ),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("spec", "told"), INVALID.values(), ids=INVALID)
async def test_an_invalid_pod_is_refused(api: Client, spec: dict[str, Any], told: str) -> None:
    with pytest.raises(Refused) as refused:
        await api.post(PODS, pod("web", **spec))
    assert (refused.value.code, refused.value.reason) == (422, "Invalid")
    assert told in refused.value.message
    assert refused.value.details["causes"]


async def test_all_errors_are_reported_together(api: Client) -> None:
    body = pod("Web", restartPolicy="X", metadata={"labels": {"a b": "c d"}})
    with pytest.raises(Refused) as refused:
        await api.post(PODS, body)
    fields = [cause["field"] for cause in refused.value.details["causes"]]
    assert fields == ["metadata.name", "metadata.labels", "metadata.labels", "spec.restartPolicy"]
    assert refused.value.message.startswith('Pod "Web" is invalid: [metadata.name: Invalid value: "Web":')


CHANGES: dict[str, tuple[dict[str, Any], str | None]] = {
    "the image": ({"containers": [{"name": "main", "image": "y"}]}, None),
    "the scheduler": ({"schedulerName": "other"}, "pod updates may not change fields other than"),
    "the node": ({"nodeName": "n"}, "pod updates may not change fields other than"),
    "the priority": ({"priority": 5}, "pod updates may not change fields other than"),
    "one more container": (
        {"containers": [{"name": "more", "image": "y"}]},
        "pod updates may not add or remove containers",
    ),
    "a gate": (
        {"schedulingGates": [{"name": "a.b/c"}]},
        "only deletion is allowed, but found new scheduling gate 'a.b/c'",
    ),
}


@pytest.mark.parametrize(("spec", "told"), CHANGES.values(), ids=CHANGES)
async def test_most_of_a_pods_spec_is_immutable(api: Client, spec: dict[str, Any], told: str | None) -> None:
    await api.post(PODS, pod("web"))
    if told is None:
        changed = await api.patch(f"{PODS}/web", {"spec": spec})
        assert changed["spec"]["containers"][0]["image"] == "y"
        return
    with pytest.raises(Refused) as refused:
        await api.patch(f"{PODS}/web", {"spec": spec})
    assert (refused.value.code, refused.value.reason) == (422, "Invalid")
    assert told in refused.value.message


async def test_a_gated_pods_node_selection_can_be_narrowed(api: Client) -> None:
    gates = [{"name": "example.com/wait"}]
    await api.post(PODS, pod("web", schedulingGates=gates, nodeSelector={"a": "1"}))
    narrowed = await api.patch(f"{PODS}/web", {"spec": {"nodeSelector": {"b": "2"}}}, "merge")
    assert narrowed["spec"]["nodeSelector"] == {"a": "1", "b": "2"}
    with pytest.raises(Refused, match="pod updates may not change fields"):
        await api.patch(f"{PODS}/web", {"spec": {"nodeSelector": {"a": "3"}}}, "merge")


async def test_a_toleration_cannot_be_removed(api: Client) -> None:
    await api.post(PODS, pod("web", tolerations=[{"key": "a", "operator": "Exists"}]))
    with pytest.raises(Refused, match="existing toleration can not be modified except its tolerationSeconds"):
        await api.patch(f"{PODS}/web", {"spec": {"tolerations": [{"key": "b", "operator": "Exists"}]}}, "merge")


async def test_tolerations_can_be_added(api: Client) -> None:
    made = await api.post(PODS, pod("web"))
    more = [*made["spec"]["tolerations"], {"key": "a", "operator": "Exists"}]
    changed = await api.patch(f"{PODS}/web", {"spec": {"tolerations": more}}, "merge")
    assert changed["spec"]["tolerations"] == more
