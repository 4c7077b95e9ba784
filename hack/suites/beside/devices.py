"""The scenes with the devices of ResourceClaims, by their names."""

from hack.suites.beside import backlogs
from hack.suites.beside.casts import Cast
from hack.suites.beside.stage import Faults, MultiSchedulerStage, clear
from testkit.live import shared_devices
from testkit.live.scene import FAST

# Each scene has its number of rounds.
SCENES = {
    "device-appears": (shared_devices.appears, 25),
    "device-released": (shared_devices.released, 25),
    "device-jobs": (shared_devices.two_jobs, 10),
    "device-streams": (shared_devices.streams, 10),
    "device-no-rival": (shared_devices.no_rival, 10),
    "device-burst": (shared_devices.in_a_burst, 10),
    "device-slow": (shared_devices.slow_allocation, 2),
    "device-forced": (shared_devices.forced, 2),
    "device-backlog": (backlogs.device, 1),
    "device-stuck-rival": (backlogs.stuck_rival, 3),
}
ONLY_FOR_BERTH = ("device-forced", "device-backlog", "device-stuck-rival")
_RATE_LIMITS = {"device-burst": {}, "device-backlog": backlogs.SLOW}  # an empty one is kube-scheduler's default


def play(stage: MultiSchedulerStage, name: str, cast: Cast, rounds: int | None) -> Faults:
    """Play a scene on a stage that has the controllers, and print its figures."""
    play_rounds, usual_rounds = SCENES[name]
    with stage.play(cast, _RATE_LIMITS.get(name, FAST)) as scene:
        contest = shared_devices.Contest(scene, cast.scheduler_name)
        remark = play_rounds(contest, rounds or usual_rounds)
        faults = Faults(len(contest.used_twice), clear(scene))
    figures = f"{len(contest.used_twice)} devices given to two bound pods, {len(contest.collided)} allocated twice"
    print(f"{name}, {cast.title}: {figures}; {remark}")
    return faults
