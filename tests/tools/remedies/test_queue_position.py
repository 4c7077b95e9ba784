"""The warnings about a remedy's effect on a job's position in the queue."""

import pytest

from berth.tools.explain.remedy import Remedy
from berth.tools.remedies.queue_position import with_reservation_warning

LOSES = "as a new job, it loses its place in the queue"
WAITS = "it may then wait its turn, because resources are reserved for another job"
BYPASSES = "it then takes resources that are reserved for another job"
# The remedy's kind, who applies it, whether the job has a place, whether a reservation blocks it; the warnings.
CASES = {
    "a recreated job loses its place": ("request", "you", True, False, [LOSES]),
    "a job without a place loses nothing": ("request", "you", False, False, []),
    "a change of nodes keeps the place": ("untaint", "an admin", True, False, []),
    "a blocked job may still wait": ("request+untaint", "you and an admin", True, True, [LOSES, WAITS]),
    "new nodes suffice for the other jobs too": ("node", "an admin", True, True, []),
    "a higher priority bypasses a reservation": ("priority", "you", True, True, [BYPASSES]),
    "a higher priority loses no place": ("priority", "you", True, False, []),
}


@pytest.mark.parametrize(("kind", "who", "has_place", "is_blocked", "warnings"), CASES.values(), ids=CASES)
def test_warnings(kind, who, has_place, is_blocked, warnings):
    remedy = Remedy(kind, 1, "do it", who)
    warned = with_reservation_warning(remedy, is_blocked_by_reservation=is_blocked, has_place=has_place)
    assert warned.text.split("; ") == ["do it", *warnings]


def test_a_combined_remedy_adds_resources_only_if_each_part_does():
    assert Remedy("node+limit", 1, "", "").adds_resources
    assert not Remedy("node+request", 1, "", "").adds_resources
