"""Measures how long other pods wait while one large gang starts, on a real API server.

    python -m bench batch_waits --members 20000 --nodes 2000

The gang lacks one member until the scheduler is at rest. From then on, plain pods are created one after the other, and
each is timed from its creation until it is bound. The exit code is 1 if the gang does not start.
"""

import argparse
import asyncio
import sys
import time
from collections.abc import Sequence
from typing import Final, NamedTuple

from bench.batch import OWN_DEFINITIONS, LastWrite, berth_command
from bench.batch_scene import NODE_CPUS, SCHEDULER_NAME, Scene, set_up
from bench.drain import ALL_PODS, Drain, MeasurementError, Target, open_session, running, version_now
from bench.run import built_assets
from e2e.controlplane import build
from e2e.gobuild import AssetsError
from testkit.live.manifests import a_pod
from testkit.live.pod_groups import VolcanoGroups
from testkit.servers.client import ApiClient, ApiError, object_path
from testkit.servers.controlplane import ControlPlane, ControlPlaneError

from berth.process.runtime.asyncio_tasks import end

_POLL_S: Final = 0.02  # the precision of a wait
_GAP_S: Final = 0.1  # between two plain pods; they must not be the scheduler's main work


class Waits(NamedTuple):
    gang_s: float  # until its last binding
    others_s: list[float]


async def wait_of_a_pod_s(api: ApiClient, name: str) -> float:
    pod = await asyncio.to_thread(api.create, a_pod(name, cpu="10m", schedulerName=SCHEDULER_NAME))
    start_s = time.monotonic()
    while not pod["spec"].get("nodeName"):
        await asyncio.sleep(_POLL_S)
        pod = await asyncio.to_thread(api.get, object_path(pod))
    return time.monotonic() - start_s


async def play(plane: ControlPlane, scene: Scene, timeout_s: float) -> Waits:
    """Runs Berth in a scene that is set up. Raises `MeasurementError` or `TimeoutError`."""
    api = plane.client()
    (group,) = api.items(VolcanoGroups().path)
    api.patch(object_path(group), {"spec": {"minMember": scene.members + 1}})
    others_s = list[float]()

    async def create_others(drain: Drain) -> None:
        while not drain.is_complete():
            others_s.append(await wait_of_a_pod_s(api, f"other-{len(others_s)}"))
            await asyncio.sleep(_GAP_S)

    target = Target.of(plane)
    command = berth_command(plane, scene)
    async with open_session(target) as session, running(command, target, plane.folder / "scheduler.log") as process:
        await asyncio.wait_for(wait_of_a_pod_s(api, "first"), timeout_s)
        has_started = asyncio.Event()
        has_started.set()
        await asyncio.wait_for(LastWrite(plane, process.pid).follow(has_started), timeout_s)
        version = await version_now(session, ALL_PODS)
        drain = Drain(session, scene.workload(), process, ())
        creating = asyncio.create_task(create_others(drain))
        try:
            api.patch(object_path(group), {"spec": {"minMember": scene.members}})
            drained = await drain.run(version, timeout_s)
        finally:
            await end(creating)
    return Waits(scene.pods / drained.pods_per_s_since_start, others_s)


def main(words: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m bench batch_waits",
        description="The waits of other pods while one large gang starts.",
        formatter_class=argparse.ArgumentDefaultsHelpFormatter,
    )
    parser.add_argument("--members", type=int, default=20_000, help="of the gang")
    parser.add_argument("--nodes", type=int, default=2000, help=f"each has room for {NODE_CPUS} members")
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR, choices=build.minors(), help="the servers' minor")
    parser.add_argument("--timeout-s", type=float, default=300.0, help="of each step")
    options = parser.parse_args(words)
    scene = Scene(nodes=options.nodes, pods=options.members, queues=1, members=options.members)
    try:
        with ControlPlane(built_assets(options.kubernetes), benchmark=True) as plane:
            set_up(plane, scene, OWN_DEFINITIONS)
            waits = asyncio.run(play(plane, scene, options.timeout_s))
    except (ApiError, AssetsError, ControlPlaneError, MeasurementError, TimeoutError) as error:
        print(f"bench: {error!r}", file=sys.stderr)
        return 1
    longest = ", ".join(f"{each:.2f}" for each in sorted(waits.others_s, reverse=True)[:5])
    print(f"The gang was bound after {waits.gang_s:.1f} s.")
    print(f"The longest waits of {len(waits.others_s)} other pods, in seconds: {longest}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
