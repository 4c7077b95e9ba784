"""From a configuration to plugins in order: the extension points of each, and invalid profiles."""

from collections.abc import Mapping, Sequence
from typing import Any
from unittest.mock import Mock

import pytest
from testkit.builders.config import decoded, with_profile
from testkit.builders.objects import a_cluster, a_handle
from testkit.drivers.core_driver import parts_of
from testkit.fakes.plugins import (
    Binder,
    Builder,
    Filter,
    Gate,
    NormalizedScore,
    Permit,
    PostBind,
    PostFilter,
    PreBind,
    PreFilter,
    PreScore,
    Reserve,
    Score,
    Sort,
    profile_of,
    registry_of,
)

from berth.core.config.types import MULTI_POINT, KubeSchedulerProfile, PluginConfig, PluginEntry, PluginSet
from berth.core.framework.interface import FrameworkPlugin
from berth.core.framework.profile import MAX_TOTAL_SCORE, POINTS, Profile, ProfileError, build_profile
from berth.core.registry import IN_TREE

CLUSTER = a_cluster()
ATTRIBUTES = {
    "preFilter": "pre_filter",
    "filter": "filter",
    "postFilter": "post_filter",
    "reserve": "reserve",
    "preScore": "pre_score",
    "score": "score",
    "preBind": "pre_bind",
    "bind": "bind",
    "postBind": "post_bind",
    "permit": "permit",
    "preEnqueue": "pre_enqueue",
}


class Everything(
    Gate, PreFilter, Filter, PostFilter, PreScore, NormalizedScore, Reserve, Permit, PreBind, Binder, PostBind
):
    """A plugin that takes part everywhere."""

    def __init__(self, name: str) -> None:
        Filter.__init__(self, name, CLUSTER)

    def sort_key(self, pod: Any, timestamp_s: float) -> Any:
        del pod
        return timestamp_s


def refs(*names: str | PluginEntry) -> tuple[PluginEntry, ...]:
    return tuple(PluginEntry(name) if isinstance(name, str) else name for name in names)


def on(*names: str | PluginEntry) -> PluginSet:
    return PluginSet(refs(*names))


def off(*names: str, on: Sequence[str | PluginEntry] = ()) -> PluginSet:
    return PluginSet(refs(*on), refs(*names))


def built(
    sets: Mapping[str, PluginSet],
    *plugins: FrameworkPlugin,
    percentage_of_nodes_to_score: int | None = None,
) -> Profile:
    config = KubeSchedulerProfile(
        "mine", percentage_of_nodes_to_score, plugins={"queueSort": on("Sort"), "bind": on("Binder"), **sets}
    )
    return build_profile(config, registry_of(*plugins, Sort(), Binder()), a_handle())


def names_at(profile: Profile, point: str) -> list[str]:
    return [plugin.name for plugin in getattr(profile, ATTRIBUTES[point])]


def scores(*names: str) -> list[Score]:
    return [Score(name, CLUSTER, {}) for name in names]


# -- what stands where ------------------------------------------------------------------------------------------------


def test_a_plugin_that_can_do_everything_stands_everywhere() -> None:
    profile = build_profile(
        KubeSchedulerProfile("mine", plugins={MULTI_POINT: on("All")}), registry_of(Everything("All")), a_handle()
    )
    assert {point: names_at(profile, point) for point in ATTRIBUTES} == {point: ["All"] for point in ATTRIBUTES}
    assert profile.queue_sort.name == "All"
    assert set(ATTRIBUTES) | {"queueSort"} == set(POINTS)
    assert len({id(plugin) for plugin in (profile.queue_sort, *profile.filter, *profile.score, *profile.bind)}) == 1


def test_a_plugin_disabled_at_one_point_is_absent_from_that_point_only() -> None:
    sets = {MULTI_POINT: on("All"), "score": off("All")}
    profile = build_profile(KubeSchedulerProfile("mine", plugins=sets), registry_of(Everything("All")), a_handle())
    assert names_at(profile, "score") == []
    assert names_at(profile, "filter") == names_at(profile, "preScore") == ["All"]
    assert profile.normalizers == {}


class ForGroups:
    """The profile reads only the names of these methods."""

    generate_placements = score_placements = placement_feasible = pod_group_post_filter = Mock()

    def __init__(self, name: str) -> None:
        self.name = name


def test_the_points_for_groups_are_configured_like_the_others() -> None:
    sets = {
        MULTI_POINT: on(PluginEntry("A", 2), PluginEntry("B", 3)),
        "placementGenerate": off("A"),
        "placementScore": on(PluginEntry("B", 7)),
        "podGroupPostFilter": off("B"),
    }
    profile = built(sets, ForGroups("A"), ForGroups("B"))
    points = (
        profile.placement_generate,
        profile.placement_score,
        profile.pod_group_post_filter,
        profile.placement_feasible,
    )
    assert ["".join(plugin.name for plugin in plugins) for plugins in points] == ["B", "BA", "A", "AB"]
    assert (profile.placement_weights, profile.weights) == ({"A": 2, "B": 7}, {})


@pytest.mark.parametrize(
    ("sets", "message"),
    [
        ({MULTI_POINT: on("A", "B")}, 'at most one placement generate plugin .* "mine"; disable all but one of A, B'),
        ({"placementScore": on("Sort")}, 'plugin "Sort" does not extend PlacementScorePlugin plugin'),
        ({"placementScore": on(PluginEntry("A", MAX_TOTAL_SCORE))}, "placement score plugins: total score"),
    ],
)
def test_bad_lists_for_groups_are_rejected(sets: Mapping[str, PluginSet], message: str) -> None:
    with pytest.raises(ProfileError, match=message):
        built(sets, ForGroups("A"), ForGroups("B"))


def test_plugins_stand_only_where_they_can_take_part() -> None:
    profile = built({MULTI_POINT: on("F", "S")}, Filter("F", CLUSTER), Score("S", CLUSTER, {}))
    found = {point: names_at(profile, point) for point in ATTRIBUTES if names_at(profile, point)}
    assert found == {"filter": ["F"], "score": ["S"], "bind": ["Binder"]}


# sets; the order of score plugins
ORDERS: dict[str, tuple[dict[str, PluginSet], list[str]]] = {
    "as listed": ({"score": on("P2", "P1")}, ["P2", "P1"]),
    "as listed for all points": ({MULTI_POINT: on("P1", "P3", "P2")}, ["P1", "P3", "P2"]),
    "a plugin that the point lists itself comes first": (
        {MULTI_POINT: on("P1", "P2"), "score": on("P2")},
        ["P2", "P1"],
    ),
    "several of these keep the order of the point": (
        {MULTI_POINT: on("P1", "P2", "P3"), "score": on("P3", "P1")},
        ["P3", "P1", "P2"],
    ),
    "a plugin that only the point lists comes last": (
        {MULTI_POINT: on("P1", "P2"), "score": on("P3")},
        ["P1", "P2", "P3"],
    ),
    "both kinds at once": ({MULTI_POINT: on("P1", "P2"), "score": on("P3", "P2")}, ["P2", "P1", "P3"]),
    "everything disabled, but one listed": ({MULTI_POINT: on("P1", "P2"), "score": off("*", on=["P3"])}, ["P3"]),
    "everything disabled, but one of all points listed": (
        {MULTI_POINT: on("P1", "P2"), "score": off("*", on=["P2"])},
        ["P2"],
    ),
    "disabled at the point and listed there again": (
        {MULTI_POINT: on("P1", "P2"), "score": off("P1", on=["P1"])},
        ["P2", "P1"],
    ),
    "an unknown disabled name": ({MULTI_POINT: on("P1"), "score": off("Nobody")}, ["P1"]),
    "what a set disables for all points is a matter of merging, and long done": (
        {MULTI_POINT: off("P1", on=["P1"])},
        ["P1"],
    ),
}


@pytest.mark.parametrize(("sets", "expected"), ORDERS.values(), ids=ORDERS)
def test_the_order_at_a_point(sets: dict[str, PluginSet], expected: list[str]) -> None:
    assert names_at(built(sets, *scores("P1", "P2", "P3")), "score") == expected


def test_an_order_of_one_point_leaves_the_others_alone() -> None:
    first = Everything("P1")
    second = Everything("P2")
    sets = {MULTI_POINT: on("P1", "P2"), "score": on("P2"), "queueSort": off("*", on=["Sort"])}
    profile = built(sets, first, second)
    assert (names_at(profile, "score"), names_at(profile, "filter")) == (["P2", "P1"], ["P1", "P2"])


# -- weights ----------------------------------------------------------------------------------------------------------

LARGEST = MAX_TOTAL_SCORE // 100

# sets; weights
WEIGHTS: dict[str, tuple[dict[str, PluginSet], dict[str, int]]] = {
    "the one that is given": ({"score": on(PluginEntry("P1", 7))}, {"P1": 7}),
    "1 where none is given": ({"score": on("P1")}, {"P1": 1}),
    "the one of all points": ({MULTI_POINT: on(PluginEntry("P1", 5), "P2")}, {"P1": 5, "P2": 1}),
    "the one of the point rather than that of all points": (
        {MULTI_POINT: on(PluginEntry("P1", 5)), "score": on(PluginEntry("P1", 100))},
        {"P1": 100},
    ),
    "1 at the point rather than that of all points": (
        {MULTI_POINT: on(PluginEntry("P1", 5)), "score": on("P1")},
        {"P1": 1},
    ),
    "the largest that there is room for": ({"score": on(PluginEntry("P1", LARGEST))}, {"P1": LARGEST}),
    "two that just fit together": (
        {"score": on(PluginEntry("P1", LARGEST - 1), "P2")},
        {"P1": LARGEST - 1, "P2": 1},
    ),
}


@pytest.mark.parametrize(("sets", "expected"), WEIGHTS.values(), ids=WEIGHTS)
def test_a_score_plugin_has_the_weight(sets: dict[str, PluginSet], expected: dict[str, int]) -> None:
    profile = built(sets, *scores("P1", "P2"))
    assert {name: profile.weights[name] for name in names_at(profile, "score")} == expected


def test_only_plugins_with_normalize_score_are_normalizers() -> None:
    profile = built({MULTI_POINT: on("N", "S")}, NormalizedScore("N", CLUSTER, {}), Score("S", CLUSTER, {}))
    assert set(profile.normalizers) == {"N"}


# -- what is refused --------------------------------------------------------------------------------------------------

# sets; the whole message
FAULTS: dict[str, tuple[dict[str, PluginSet], str]] = {
    "an unknown plugin, at a point": ({"filter": on("X")}, 'FilterPlugin "X" does not exist'),
    "an unknown plugin, at all points": ({MULTI_POINT: on("X")}, 'PreFilterPlugin "X" does not exist'),
    "an unknown plugin, at all points, one of which takes none": (
        {MULTI_POINT: on("X"), "preFilter": off("*"), "filter": off("*")},
        'PostFilterPlugin "X" does not exist',
    ),
    "a plugin at a point where it cannot take part": (
        {"preScore": on("P1")},
        'plugin "P1" does not extend PreScorePlugin plugin',
    ),
    "a plugin twice at a point": ({"score": on("P1", "P1")}, 'plugin "P1" already registered as "ScorePlugin"'),
    "a plugin twice at all points": (
        {MULTI_POINT: on("P1", "P1")},
        'plugin "P1" already registered as "ScorePlugin"',
    ),
    "no queue sort plugin": (
        {"queueSort": on()},
        'only one queue sort plugin required for profile with scheduler name "mine", but got 0',
    ),
    "two queue sort plugins": (
        {MULTI_POINT: on("Sort2")},
        'only one queue sort plugin required for profile with scheduler name "mine", but got 2',
    ),
    "no bind plugin": ({"bind": on()}, 'at least one bind plugin is needed for profile with scheduler name "mine"'),
    "a weight whose scores do not fit 64 bits": (
        {"score": on(PluginEntry("P1", LARGEST + 1))},
        f"score plugins: total score of Score plugins could overflow; P1 has the weight {LARGEST + 1}",
    ),
    "weights whose scores together do not fit 64 bits": (
        {MULTI_POINT: on(PluginEntry("P2", LARGEST // 2 + 1)), "score": on(PluginEntry("P1", LARGEST // 2 + 1))},
        f"score plugins: total score of Score plugins could overflow; P2 has the weight {LARGEST // 2 + 1}",
    ),
    "a weight that does not fit, of a plugin that is disabled at Score": (
        {MULTI_POINT: on(PluginEntry("P1", LARGEST + 1)), "score": off("P1")},
        f"score plugins: total score of Score plugins could overflow; P1 has the weight {LARGEST + 1}",
    ),
    "a negative weight before others, as the reference's 64 bits have it": (
        {"score": on(PluginEntry("P1", -2)), MULTI_POINT: on("P2")},
        "score plugins: total score of Score plugins could overflow; P1 has the weight -2",
    ),
}


@pytest.mark.parametrize(("sets", "message"), FAULTS.values(), ids=FAULTS)
def test_a_profile_is_rejected(sets: dict[str, PluginSet], message: str) -> None:
    with pytest.raises(ProfileError) as caught:
        built(sets, *scores("P1", "P2"), Sort("Sort2"))
    assert str(caught.value) == message


def test_a_plugin_that_cannot_be_built_is_named() -> None:
    registry = {"Picky": Builder(ValueError("strategy: unknown"))}
    with pytest.raises(ProfileError, match=r'^initializing plugin "Picky": strategy: unknown$'):
        build_profile(KubeSchedulerProfile("mine", plugins={"filter": on("Picky")}), registry, a_handle())


def test_a_score_plugin_that_goes_by_another_name_than_it_is_registered_under_has_no_weight() -> None:
    registry = registry_of(Sort(), Binder()) | {"Alias": Builder(Score("P1", CLUSTER, {}))}
    with pytest.raises(ProfileError, match=r'^score plugin "P1" is not configured with weight$'):
        build_profile(
            KubeSchedulerProfile("mine", plugins={MULTI_POINT: on("Sort", "Binder", "Alias")}), registry, a_handle()
        )


# -- how plugins are built --------------------------------------------------------------------------------------------


def test_a_plugin_is_built_once_with_its_own_arguments_however_often_it_is_named() -> None:
    builder = Builder(Everything("All"))
    other = Builder(Gate("Other"))
    sets = {MULTI_POINT: on("All"), "score": on(PluginEntry("All", 3)), "preEnqueue": on("Other")}
    config = KubeSchedulerProfile("mine", plugins=sets, plugin_config=(PluginConfig("All", "its arguments"),))
    build_profile(config, {"All": builder, "Other": other}, a_handle())
    assert (builder.args, other.args) == (["its arguments"], [None])


def test_a_plugin_that_is_nowhere_enabled_is_not_built() -> None:
    builder = Builder(Everything("All"))
    registry = registry_of(Sort(), Binder()) | {"All": builder}
    sets = {MULTI_POINT: on("Sort", "Binder"), "score": off("All")}
    assert build_profile(KubeSchedulerProfile("mine", plugins=sets), registry, a_handle()).plugins.keys() == {
        "Sort",
        "Binder",
    }
    assert builder.args == []


def test_a_missing_plugin_is_an_error() -> None:
    with pytest.raises(ProfileError, match=r'^PreFilterPlugin "Typo" does not exist$'):
        built({MULTI_POINT: on("Typo")})


@pytest.mark.parametrize("percentage", [None, 0, 10])
def test_the_share_of_nodes_to_score_is_kept_as_it_is(percentage: int | None) -> None:
    assert built({}, percentage_of_nodes_to_score=percentage).percentage_of_nodes_to_score == percentage


# -- signatures -------------------------------------------------------------------------------------------------------


def test_all_filter_and_score_plugins_sign_pods() -> None:
    both = Filter("F", CLUSTER)
    late = PreScore("L")
    profile = profile_of(both, late, Score("S", CLUSTER, {}), PostFilter("Post", Exception()), Reserve("R"))
    signers = profile.signers()
    assert signers is not None
    assert [plugin.name for plugin in signers] == ["F", "L", "S"]


def test_there_is_no_signature_if_one_plugin_cannot_sign() -> None:
    assert profile_of(Filter("F", CLUSTER), PreFilter("cannot sign")).signers() is None


@pytest.mark.parametrize("name", IN_TREE)
def test_no_built_in_plugin_turns_the_caches_off(name: str) -> None:
    others = [{"name": "PrioritySort"}] if name == "Coscheduling" else []  # a profile has only one order
    config = decoded(with_profile(plugins={"multiPoint": {"enabled": [{"name": name}], "disabled": others}}))
    assert parts_of(config).profiles.by_name["default-scheduler"].signers()
