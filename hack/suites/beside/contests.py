"""The scenes that kube-scheduler can also play alone, by their names."""

from collections.abc import Callable
from functools import partial

from hack.suites.beside.casts import Cast
from hack.suites.beside.stage import Faults, MultiSchedulerStage, clear
from testkit.live import contested_resources
from testkit.live.contested_resources import Outcome, Table, a_table
from testkit.live.scene import FAST

SCENES: dict[str, Callable[[Table], Outcome]] = {
    "our-volume": contested_resources.our_volume,
    "our-volume-quiet": partial(contested_resources.our_volume, is_quiet=True),
    "their-volume": contested_resources.their_volume,
    "our-urgent-pod": partial(contested_resources.one_slot, is_urgent_ours=True),
    "their-urgent-pod": partial(contested_resources.one_slot, is_urgent_ours=False),
    "small-foreign-pod": contested_resources.small_foreign_pod,
    "small-own-pod": contested_resources.small_own_pod,
    "quiet-scheduler": contested_resources.quiet_scheduler,
    "removed-scheduler": contested_resources.removed_scheduler,
    "renamed-scheduler": contested_resources.renamed_scheduler,
    "new-nodes": contested_resources.new_nodes,
}
_WITH_DEFAULT_RATE_LIMIT = {"new-nodes"}


def play(stage: MultiSchedulerStage, name: str, cast: Cast) -> Faults:
    """Play a scene, and print its figures."""
    with stage.play(cast, {} if name in _WITH_DEFAULT_RATE_LIMIT else FAST) as scene:
        with a_table(scene, cast.scheduler_name) as table:
            outcome = SCENES[name](table)
        faults = Faults(len(outcome.refused), clear(scene))
    wait = "got no room" if outcome.wait_s is None else f"waited {outcome.wait_s:.2f} s"
    figures = f"{wait}, {len(outcome.evicted)} evictions, {faults.num_refused} refused"
    placeholders = f"{table.kubelets.num_placeholders} placeholders made, {faults.num_placeholders_left} left"
    print(f"{name}, {cast.title}:", "; ".join(filter(None, [figures, placeholders, outcome.remark])))
    return faults
