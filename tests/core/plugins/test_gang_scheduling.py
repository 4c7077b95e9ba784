"""GangScheduling compares the placed members with the minimum."""

import pytest
from testkit.builders.config import decoded_profile, names
from testkit.builders.objects import a_handle

from berth.core.framework.profile import ProfileError, build_profile
from berth.core.framework.status import Code
from berth.core.plugins.gang_scheduling import GangScheduling
from berth.core.registry import IN_TREE

THRESHOLD = "scheduling policy's minimum threshold"


@pytest.mark.parametrize(
    ("minor", "scheduled", "code", "message"),
    [
        ("1.37", 3, Code.SUCCESS, ""),
        ("1.37", 2, Code.WAIT, "minCount (3) is not yet satisfied: 2 scheduled, 1 remaining"),
        ("1.37", 1, Code.UNSCHEDULABLE, "minCount (3) cannot be satisfied: 1 scheduled, 1 remaining"),
        ("1.36", 1, Code.WAIT, ""),
        (
            "1.38",
            1,
            Code.UNSCHEDULABLE,
            f"{THRESHOLD} (3) cannot be satisfied: 1 scheduled, 4 unschedulable, 1 not-evaluated",
        ),
    ],
)
def test_the_answer_with_one_member_left(minor: str, scheduled: int, code: Code, message: str) -> None:
    status = GangScheduling(a_handle(minor=minor)).placement_feasible(3, scheduled, 1, 4)
    assert (status.code, status.message) == (code, message)
    counted = [(each.without_counts, each.scheduled) for each in status.reasons]
    assert counted == ([(message.partition(":")[0], scheduled)] if message else [])


def test_a_configuration_may_name_it_at_the_points_of_upstream() -> None:
    plugins = {point: {"enabled": names("GangScheduling")} for point in ("preEnqueue", "permit")}
    profile = build_profile(decoded_profile(plugins=plugins), IN_TREE, a_handle())
    assert ([plugin.name for plugin in profile.placement_feasible], profile.permit) == (["GangScheduling"], ())


def test_it_has_no_permit_on_1_38():
    profile = decoded_profile(plugins={"permit": {"enabled": names("GangScheduling")}})
    with pytest.raises(ProfileError, match='"GangScheduling" does not extend PermitPlugin'):
        build_profile(profile, IN_TREE, a_handle(minor="1.38"))
