"""No rejection by a built-in plugin gets a fallback sentence, neither in a dry run nor from the pod's message alone.

The reasons are the texts in the plugins' source, so a new one fails here until it has an explanation. A reason that no
scene produces is put into the mouth of another plugin.
"""

import ast
import re
from fnmatch import fnmatch
from functools import cache
from pathlib import Path

import pytest
from msgspec.structs import replace
from testkit.live.device_claims import a_device_class, a_slice
from testkit.live.manifests import a_pod, required_node_affinity
from testkit.live.pending_causes import pinned_to
from testkit.live.volume_claims import a_pod_with
from testkit.rejection_scenes import (
    DEVICE_CLAIM,
    DEVICE_CLASS,
    MINE,
    NODE,
    SCENES,
    SPREAD,
    WITH_DEVICE,
    a_class,
    answer,
    first_attempts,
    with_claim,
    with_only_pods,
    with_volume,
)

import berth
from berth.api.json_objects import merge_patch
from berth.core.framework.interface import PreFilterResult
from berth.core.framework.status import unresolvable
from berth.core.plugins.node_affinity import NodeAffinity
from berth.testing import an_object
from berth.tools.explain.explanation import explain

SOURCE = Path(berth.__file__).parent
FALLBACK = re.compile(
    "remove this reason|provide a node that|the plugin .* (rejects|holds it back)|correct the object or plugin"
    "|show this to a cluster admin|a custom plugin",
    re.IGNORECASE,
)
# Modules and functions whose texts are no rejections in PreEnqueue, PreFilter or Filter.
ELSEWHERE = (
    *("*/cel*.py", "*/slices.py", "*/capacity.py", "*/counted_volumes.py"),  # errors
    *("*/default_binder.py", "*/claim_binding.py", "*/pod_volumes.py", "*/hints.py", "contrib/load_*"),
    *("*_gangs.py", "*/gang_scheduling.py"),  # these reject whole groups, which have causes of their own
    "contrib/daemon_set_room/reports.py",  # a metric, and events on DaemonSets
    "*/scheduling_gates.py",  # the pod's spec shows its gates, so no answer reads this reason
    *("*:*post_filter", "*:reserve", "*:pre_bind", "*:permit", "*:*score"),
)
# The texts that are only parts of a reason, by their start, each with a whole reason.
COLLIDED = "resource claim a/b has a device that is allocated twice, and waits"
NOT_OWNER = "ResourceClaim a/b was not created for Pod a/c (Pod is not owner)"
NOT_SHARED = "node allocatable resource claim a has a mapped device and cannot be shared across pods"
WHOLE_REASONS = {
    "delete neither the pod": COLLIDED,
    "resource claim {} {}, and waits": COLLIDED,
    "neither Pod nor PodGroup": NOT_OWNER,
    "{} is not owner": NOT_OWNER,
    "node allocatable resource claim": NOT_SHARED,
    "{} and cannot be shared": NOT_SHARED,
    "resource claim {}, request {}: {}": "resource claim a/b, request c: unknown request type",
    "resource pool {} is": "claim a/b, request c: asks for all devices, but resource pool d is currently invalid",
    "the claim limit of": "claim a/b, number of requested devices 40 exceeds the claim limit of 32",
    "{}: has capacity requests": "request a: has capacity requests, but the DRAConsumableCapacity feature is disabled",
    "{} (missing required label)": "node(s) didn't match pod topology spread constraints (missing required label)",
}
# The starts of the texts of errors that no user can correct, and of their prefixes.
INTERNAL_ERRORS = (
    *(" on device", "claim {}, {}", "claim {}, device", "checking capacity", "cannot read", "deviceclass.resource"),
    *("Capacity key", "computed node-allocatable", "unsupported ResourceSlice", "claim={}", "device binding failed"),
)
TWO_NAMES = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]} for name in ("n1", "n2")]}
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
ADDED_AFFINITY = {
    "name": "NodeAffinity",
    "args": {"addedAffinity": required_node_affinity("zone", "b")["nodeAffinity"]},
}
EPHEMERAL = {"name": "tmp", "ephemeral": {"volumeClaimTemplate": {"spec": with_claim()[0]["spec"]}}}
FOREIGN_CLAIM = merge_patch(with_claim()[0], {"metadata": {"name": "mine-tmp"}})
CSI_NODE = an_object("storage.k8s.io/v1", "CSINode", "n1", spec={"drivers": []})
DRIVER = an_object("storage.k8s.io/v1", "CSIDriver", "disks.example.com", spec={"storageCapacity": True})
FAILING_CLASS = a_device_class("gpu", expression='device.attributes["example.com"].model == "a"')
ALL_SCENES = SCENES | {
    "gate": ({}, NODE, a_pod("mine", schedulingGates=[{"name": "example.com/hold"}])),
    "missing node": ({}, NODE, a_pod("mine", affinity=pinned_to("n2"))),
    "two node names": (
        {},
        NODE,
        a_pod("mine", affinity={"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [TWO_NAMES]}}}),
    ),
    "affinity of the profile": ({"profiles": [{"pluginConfig": [ADDED_AFFINITY]}]}, NODE, MINE),
    "missing topology label": ({}, NODE, a_pod("mine", topologySpreadConstraints=[SPREAD | {"topologyKey": "rack"}])),
    "missing claim": ({}, NODE, a_pod_with("mine", "data")),
    "missing volume": ({}, NODE, *with_volume()[1:]),
    "missing StorageClass": ({}, NODE, *with_claim(storageClassName="disks")),
    "no free storage": (
        {},
        NODE,
        CSI_NODE,
        DRIVER,
        a_class("disks.example.com"),
        *with_claim(storageClassName="disks"),
    ),
    "foreign ephemeral claim": ({}, NODE, FOREIGN_CLAIM, a_pod("mine", volumes=[EPHEMERAL])),
    "failing selector": ({}, NODE, a_slice("n1", "gpu-0"), FAILING_CLASS, DEVICE_CLAIM, WITH_DEVICE),
    "missing ResourceClaim": ({}, NODE, DEVICE_CLASS, WITH_DEVICE),
    "missing template": ({}, NODE, a_pod("mine", resourceClaims=[{"name": "gpu", "resourceClaimTemplateName": "gpu"}])),
}


def texts_in(node, place):
    """Yield the texts below a syntax *node*, with {} for each variable part, except those of errors and docstrings."""
    is_error = isinstance(node, ast.Call) and ast.unparse(node.func) in ("error", "Watch")  # a watch's goes to the log
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        place = f"{place.partition(':')[0]}:{node.name}"
    if is_error or isinstance(node, ast.Raise | ast.Expr) or any(fnmatch(place, each) for each in ELSEWHERE):
        return
    if isinstance(node, ast.JoinedStr):
        yield "".join(each.value if isinstance(each, ast.Constant) else "{}" for each in node.values)
    elif isinstance(node, ast.Constant):
        yield str(node.value)
    else:
        for child in ast.iter_child_nodes(node):
            yield from texts_in(child, place)


@cache
def reasons_in_source():
    paths = (
        path for each in ("core/plugins", "core/batch/plugins", "contrib") for path in (SOURCE / each).rglob("*.py")
    )
    texts = (text for path in paths for text in texts_in(ast.parse(path.read_text()), str(path.relative_to(SOURCE))))
    return sorted({text for text in texts if text.count(" ") > 1 and not text.startswith(INTERNAL_ERRORS)})


def example_of(reason):
    whole = (text for start, text in WHOLE_REASONS.items() if reason.startswith(start))
    return next(whole, reason.replace("{}", "x"))


def fallbacks_in(explanation):
    return [each[0] for each in FALLBACK.finditer(f"{explanation.cause} {explanation.remedy}")]


@cache
def played(scene):
    return first_attempts(*ALL_SCENES[scene])


def dry_run_of(world, pod):
    return explain(world.scheduler.dry_runs(), pod)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("scene", ALL_SCENES)
def test_a_scene_gets_no_fallback(scene):
    world, pod = played(scene)
    assert fallbacks_in(dry_run_of(world, pod)) == []
    assert fallbacks_in(answer(*with_only_pods(world, pod))) == []


@pytest.mark.parametrize(
    ("scene", "want"),
    [
        ("two node names", "demands two different node names"),
        ("foreign ephemeral claim", "a claim that the pod does not own"),
        ("affinity of the profile", "excludes the only node, with addedAffinity"),
    ],
)
def test_a_rare_reason_is_not_hidden_by_a_common_cause(scene, want):
    assert want in dry_run_of(*played(scene)).cause


@pytest.mark.slow
def test_a_reason_without_a_scene_gets_no_fallback_in_a_dry_run(monkeypatch):
    found = [dry_run_of(*played(scene)) for scene in ALL_SCENES]
    seen = [reason for each in found for kind in each.nodes for no in kind.no for reason in no.reasons]
    seen += (each.message for each in found)
    patterns = {each: re.escape(each).replace(r"\{\}", ".*") for each in reasons_in_source()}
    unseen = [reason for reason, pattern in patterns.items() if not any(re.search(pattern, each) for each in seen)]
    failed = []
    for reason in unseen:
        status = unresolvable(example_of(reason))
        for hook, result in (("rejection", status), ("pre_filter", PreFilterResult(status))):
            with monkeypatch.context() as patch:
                patch.setattr(NodeAffinity, hook, lambda *_, result=result: result)
                if fallbacks_in(dry_run_of(*first_attempts(*SCENES["selector"]))):
                    failed.append((hook, reason))
    assert "timed out trying to allocate devices" in unseen
    assert failed == []


@pytest.mark.slow
def test_no_reason_gets_a_fallback_from_the_message_alone():
    copy, pod = with_only_pods(*played("selector"))
    (condition,) = pod.status.conditions

    def fallbacks_for(text):
        conditions = (replace(condition, message=f"0/1 nodes are available: {text}."),)
        return fallbacks_in(answer(copy, replace(pod, status=replace(pod.status, conditions=conditions))))

    assert fallbacks_for("1 node(s) had a new reason")
    examples = map(example_of, reasons_in_source())
    failed = [each for each in examples if fallbacks_for(each) or fallbacks_for(f"1 {each}")]
    assert failed == []
