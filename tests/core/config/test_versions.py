import pytest
from msgspec.structs import fields
from testkit.builders.config import default_gates, forced_gates, row_of

from berth.core.config.features import Behaviours, Stage
from berth.core.config.field_errors import ConfigError
from berth.core.config.releases import MINORS
from berth.core.config.versions import DEFAULT, NEWEST, OLDEST, ROWS, VersionRow, resolve_version

CHOICES = {
    "the API server's own minor": (None, "v1.36.5+k3s1", "1.36.5", None),
    "a patch release that is not known yet": (None, "v1.36.99-gke.100", "1.36", None),
    "a flag means the newest patch release": ("1.36", "v1.36.2", "1.36", None),
    "a release candidate": (None, "v1.38.0-rc.0", "1.38", None),
    "the first release of the newest minor": (None, "v1.38.0", "1.38", None),
    "a later patch release of the newest minor": (None, "v1.38.1-gke.100", "1.38", None),
    "a plain minor": (None, "1.37", "1.37", None),
    "emulation decides alone": ("1.36", "v1.37.2", "1.36", None),
    "emulation of an older version gets the oldest row": (
        "1.31",
        "v1.37.2",
        "1.34",
        "emulation version 1.31 is older than the versions served here; acting as 1.34",
    ),
    "emulation needs no server": ("1.37", None, "1.37", None),
    "no server and no wish": (None, None, "1.37", None),
    "a newer server gets the newest row": (
        None,
        "v1.39.0-alpha.1",
        "1.38",
        "API server version v1.39.0-alpha.1 is newer than the versions served here; acting as 1.38",
    ),
    "the next major version is newer": (
        None,
        "v2.0.0",
        "1.38",
        "API server version v2.0.0 is newer than the versions served here; acting as 1.38",
    ),
    "an older server gets the oldest row": (
        None,
        "v1.33.9",
        "1.34",
        "API server version v1.33.9 is older than the versions served here; acting as 1.34",
    ),
    "an unreadable version gets the default row": (
        None,
        "unknown",
        "1.37",
        "API server reports version 'unknown', which is not understood; acting as 1.37",
    ),
}


@pytest.mark.parametrize(("emulated", "server", "minor", "notice"), CHOICES.values(), ids=CHOICES.keys())
def test_the_row_is_chosen(emulated: str | None, server: str | None, minor: str, notice: str | None) -> None:
    assert resolve_version(emulated, server) == (row_of(minor), notice)


@pytest.mark.parametrize("emulated", ["1.30", "1.39", "2.37", "new"])
def test_a_version_that_cannot_be_emulated_is_refused(emulated: str) -> None:
    with pytest.raises(ConfigError) as caught:
        resolve_version(emulated, "v1.36.2")
    assert str(caught.value) == f"--emulated-version: emulation version {emulated} is not between [1.31, 1.38.0]"


def test_each_served_version_has_a_row() -> None:
    assert tuple(row.minor for row in ROWS) == MINORS
    assert (ROWS[0], ROWS[-1]) == (OLDEST, NEWEST)


@pytest.mark.parametrize("row", ROWS, ids=repr)
def test_every_need_of_a_gate_is_a_gate(row: VersionRow) -> None:
    for spec in row.gates.values():
        assert set(spec.needs) <= set(row.gates), spec.name


@pytest.mark.parametrize("row", ROWS, ids=repr)
def test_alpha_gates_are_off_and_default_gates_have_their_needs(row: VersionRow) -> None:
    for spec in row.gates.values():
        assert not (spec.stage is Stage.ALPHA and spec.default), spec.name
        assert not spec.default or all(row.gates[need].default for need in spec.needs), spec.name


GATES = {
    # From the oldest version to the newest: the stage, + for on or - for off, and ! for locked.
    "StorageCapacityScoring": "alpha- alpha- alpha- beta+ beta+",
    "DRAExtendedResource": "alpha- alpha- beta+ ga+! ga+!",
    "DRANodeAllocatableResources": "none none alpha- alpha- beta-",
    "DRAFractionalCapacityRange": "none none none beta- ga+",
    "DynamicResourceAllocation": "ga+ ga+! ga+! ga+! none",
    "GangScheduling": "none alpha- alpha- none none",
    "GenericWorkload": "none alpha- alpha- beta- beta-",
    "NodeDeclaredFeatures": "none alpha- beta+ ga+! ga+!",
    "NominatedNodeNameForExpectation": "alpha- beta+ beta+ beta+ beta+",
    "SchedulerPreQueueingHints": "none none none alpha- beta+",
    "SchedulerQueueingHints": "ga+! ga+! ga+! none none",
}


@pytest.mark.parametrize("name", GATES)
def test_a_gate_has_the_state_of_its_version(name: str) -> None:
    for row, want in zip(ROWS, GATES[name].split(), strict=True):
        spec = row.gates.get(name)
        state = f"{spec.stage.name.lower()}{'-+'[spec.default]}{'!' * spec.locked}" if spec else "none"
        assert state == want, row


def test_every_behaviour_differs_between_the_versions() -> None:
    for behaviour in fields(Behaviours):
        values = {getattr(row.behaviours, behaviour.name) for served in ROWS for row in (served, served.at_patch(0))}
        assert len(values) > 1, behaviour.name


@pytest.mark.parametrize(
    ("server", "corrects_counters", "selects_all_namespaces"),
    [
        ("v1.36.2", False, True),
        ("v1.36.3-eks-abc", True, True),
        ("v1.36.5+rke2r1", True, True),
        ("v1.36.6+k3s1", True, False),
        ("v1.36.10", True, False),
        ("1.36", True, False),
        ("v1.37.0", True, False),
    ],
)
def test_a_fault_of_kubernetes_ends_with_the_patch_release_that_fixed_it(
    server: str, corrects_counters: bool, selects_all_namespaces: bool
) -> None:
    behaviours = resolve_version(None, server)[0].behaviours
    assert behaviours.dra_allocator_corrected_counters == corrects_counters
    assert behaviours.negative_namespace_selector_matches_all == selects_all_namespaces


@pytest.mark.parametrize(
    ("behaviour", "fixed", "first_fixed"),
    [
        ("negative_namespace_selector_matches_all", False, ["1.34.13", "1.35.10", "1.36.6"]),
        ("dra_limit_error_names_request", True, ["1.34.12", "1.35.9", "1.36.5", "1.37.1"]),
        ("dra_rule_without_selector_taints_all", False, ["1.37.1"]),
        ("dra_admin_access_leaves_device_free", True, ["1.35.12", "1.36.8", "1.37.4"]),
        ("leftover_flush_retries_gated_pods", True, ["1.35.8", "1.36.4"]),
    ],
)
def test_a_fix_that_went_into_several_versions_starts_in_each_with_its_own_patch_release(behaviour, fixed, first_fixed):
    for release in first_fixed:
        minor, _, patch = release.rpartition(".")
        servers = (f"v{minor}.0", f"v{minor}.{int(patch) - 1}", f"v{release}", minor)
        found = [getattr(resolve_version(None, each)[0].behaviours, behaviour) for each in servers]
        assert found == [not fixed, not fixed, fixed, fixed], release


TAIL = [
    ("TaintToleration", 3),
    ("NodeAffinity", 2),
    ("NodePorts", 0),
    ("NodeResourcesFit", 1),
    ("VolumeRestrictions", 0),
    ("NodeVolumeLimits", 0),
    ("VolumeBinding", 0),
    ("VolumeZone", 0),
    ("PodTopologySpread", 2),
    ("InterPodAffinity", 2),
    ("DynamicResources", 2),
    ("DefaultPreemption", 0),
    ("NodeResourcesBalancedAllocation", 1),
    ("ImageLocality", 1),
    ("DefaultBinder", 0),
    ("NodeDeclaredFeatures", 0),
]
HEADS = {
    "1.36": [("SchedulingGates", 0), ("PrioritySort", 0), ("NodeUnschedulable", 0), ("NodeName", 0)],
    "1.37": [("SchedulingGates", 0), ("PrioritySort", 0), ("NodeName", 0), ("NodeUnschedulable", 0)],
}


@pytest.mark.parametrize("minor", HEADS)
def test_the_default_plugins_have_their_order_and_weights(minor: str) -> None:
    row = row_of(minor)
    assert list(row.default_multi_point(default_gates(row))) == HEADS[minor] + TAIL


GROUP_PLUGINS = [("GangScheduling", 0), ("TopologyPlacementGenerator", 0), ("PodGroupPodsCount", 1)]


@pytest.mark.parametrize(
    ("minor", "gates"),
    [("1.36", ["GangScheduling", "TopologyAwareWorkloadScheduling"]), ("1.37", ["GenericWorkload"])],
)
def test_group_plugins_come_with_their_gates(minor: str, gates: list[str]) -> None:
    row = row_of(minor)
    on = forced_gates(row, dict.fromkeys([*gates, "TopologyAwareWorkloadScheduling"], True))
    assert list(row.default_multi_point(on))[-3:] == GROUP_PLUGINS


def test_deferred_pods_are_filtered_before_resources_where_the_gate_is_on() -> None:
    on = forced_gates(NEWEST, {"InPlacePodVerticalScalingSchedulerPreemption": True})
    listed = [name for name, _ in NEWEST.default_multi_point(on)]
    at = listed.index("DeferredPodScheduling")
    assert listed[at - 1 : at + 2] == ["NodePorts", "DeferredPodScheduling", "NodeResourcesFit"]


def test_each_version_has_its_extension_points_for_groups() -> None:
    assert {row.minor: row.extension_points[13:] for row in ROWS} == {
        "1.34": (),
        "1.35": (),
        "1.36": ("placementGenerate", "placementScore"),
        "1.37": ("placementGenerate", "placementScore", "podGroupPostFilter"),
        "1.38": ("placementGenerate", "placementScore", "placementFeasible", "podGroupPostFilter"),
    }


def test_the_default_and_the_newest_version_name_their_patch_releases() -> None:
    assert (DEFAULT.reference, NEWEST.reference) == ("v1.37.4", "v1.38.0")
