from testkit.live.manifests import a_pod
from testkit.live.pending_causes import nodes
from testkit.live.pod_groups import BuiltInGroups, members
from testkit.worlds import world_of

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.tools.explain.document import Explanation
from berth.tools.explain.explanation import diagnose
from berth.tools.explain.overview import group_by_cause

GROUPS = BuiltInGroups()


def grouped(*objects: JsonObject) -> tuple[dict[str, int], int]:
    """The number of pods by kind of cause, and the number of explanations."""
    dry_runs = world_of(*nodes(1), *objects, gates={"GenericWorkload": True}).scheduler.dry_runs()
    asked = []

    def explain_one(pod: Pod) -> Explanation:
        asked.append(pod)
        return diagnose(dry_runs, pod)

    found = group_by_cause(dry_runs, dry_runs.waiting(), explain_one)
    return {each.example.because.kind: len(each.pods) for each in found}, len(asked)


def test_equal_pods_and_the_members_of_a_gang_are_explained_once() -> None:
    gang = [GROUPS.join(a_pod(f"job-{i}", cpu="1", labels={"index": str(i)}), "job") for i in range(6)]
    equal = [a_pod(f"big-{i}", cpu="5") for i in range(3)]

    assert grouped(GROUPS.group("job", 6), *gang, *equal) == ({"group-room": 6, "too-large": 3}, 2)


def test_members_beyond_the_minimum_may_differ_from_the_others() -> None:
    assert grouped(GROUPS.group("job", 2), *members(GROUPS, "job", 6, cpu="1"))[0] == {"fits": 4, "group-room": 2}
