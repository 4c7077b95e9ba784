"""Berth beside other schedulers, compared with kube-scheduler in its place: `make beside`.

It fails if Berth leaves a placeholder, if its metrics miss a waiting pod, or if a scene does not produce its backlog.
Without --overload, it also fails if a CPU or a device is given twice, except in the scene `bursts`, or if an
uncontested pod waits far too long.
"""

import argparse
import sys
from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path

from e2e.controlplane import build
from e2e.volcano import build as volcano_build
from hack.suites.beside import contests, devices, full_nodes, mixed_load
from hack.suites.beside.casts import ALONE, BASELINE, CHECKOUT, NAMED, Cast, cast_of
from hack.suites.beside.figures import table
from hack.suites.beside.plan import plan_of
from hack.suites.beside.stage import Faults, a_stage
from hack.suites.beside.waits import results
from hack.suites.beside.waits import scenes as waits
from testkit.live.shared_devices import CONTROLLERS

MIXED = "mixed"
ALL_WAITS = "waits"
NAMES = [*contests.SCENES, *full_nodes.SCENES, *devices.SCENES, MIXED, *waits.SCENES]
ONLY_FOR_BERTH = [*full_nodes.SCENES, *devices.ONLY_FOR_BERTH]

type Plays = dict[str, list[Cast]]  # by the scene's name


def parse(arguments: Sequence[str] | None = None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    scenes = f"some of: {', '.join(NAMES)}; `{ALL_WAITS}` stands for all from {next(iter(waits.SCENES))} on"
    casts = (
        f"who schedules Berth's pods: some of {', '.join(NAMED)}, or the Berth of a commit. `baseline` is a second "
        f"kube-scheduler, and `alone` the first. Default: the checkout, and `baseline` for `{ALL_WAITS}`, else `alone`"
    )
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR)
    parser.add_argument("--only", nargs="+", choices=[*NAMES, ALL_WAITS], metavar="NAME", help=scenes)
    parser.add_argument("--cast", nargs="+", type=_cast, help=casts)
    parser.add_argument("--rounds", type=int, help="of victims, bursts and the scenes with devices")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1], help="each gives a plan of the mixed load")
    parser.add_argument("--seconds", type=float, default=100.0, help="of each play of the mixed load")
    parser.add_argument("--overload", type=int, default=0, metavar="N", help="run N busy processes during each play")
    options = parser.parse_args(arguments)
    if options.seconds <= 0 or (options.rounds is not None and options.rounds < 1) or options.overload < 0:
        parser.error("--seconds and --rounds must be positive, and --overload must not be negative")
    names = [name for each in options.only or NAMES for name in (waits.SCENES if each == ALL_WAITS else [each])]
    options.plays = {name: casts for name in names if (casts := _casts_for(name, options.cast))}
    if impossible := [name for name in names if options.only and name not in options.plays]:
        parser.error(f"only Berth plays {', '.join(impossible)}")
    return options


def _cast(name: str) -> Cast:
    if (cast := cast_of(name)) is None:
        raise argparse.ArgumentTypeError(f"{name!r} is no commit, and none of {', '.join(NAMED)}")
    return cast


def _casts_for(name: str, chosen: Sequence[Cast] | None) -> list[Cast]:
    casts = chosen or [BASELINE if name in waits.SCENES else ALONE, CHECKOUT]
    return [cast for cast in casts if cast.is_berth or name not in ONLY_FOR_BERTH]


def play_scenes(assets: Path, plays: Plays, options: argparse.Namespace) -> list[Faults]:
    with a_stage(assets, options.overload) as stage:
        for name, casts in plays.items():
            for cast in casts:
                if name in contests.SCENES:
                    stage.count(cast, contests.play(stage, name, cast))
                else:
                    print(f"{name}, {cast.title}:")
                    stage.count(cast, *full_nodes.SCENES[name](stage, cast, options.rounds or 3))
        return stage.faults


def play_devices(assets: Path, plays: Plays, options: argparse.Namespace) -> list[Faults]:
    with a_stage(assets, options.overload) as stage:
        stage.plane.start_controller_manager(CONTROLLERS)
        for name, casts in plays.items():
            for cast in casts:
                stage.count(cast, devices.play(stage, name, cast, options.rounds))
        return stage.faults


def play_mixed_loads(assets: Path, casts: Sequence[Cast], options: argparse.Namespace) -> list[Faults]:
    faults = []
    evictions = Counter[str]()
    for seed in options.seeds:
        plan = plan_of(seed, options.seconds)
        columns = {}
        for cast in casts:
            with a_stage(assets, options.overload) as stage:  # a new one, so that no play meets a used server
                result = mixed_load.play(stage, plan, cast)
                stage.count(cast, result.faults)
            columns[cast.title] = result.column
            evictions[cast.title] += result.num_evictions
            faults += stage.faults
        print("\n" + table(f"the mixed load of seed {seed}, {options.seconds:g} s", columns))
    print("\nevictions of all seeds:", "; ".join(f"{title} {count}" for title, count in evictions.items()))
    return faults


def play_waits(assets: Path, plays: Plays, overload: int) -> bool:
    """Play the scenes that measure waits, print their table, and return whether one has failed."""
    if "volcano" in plays:
        volcano_build.SCHEDULER.ensure()
    is_overloaded = overload > 0
    played = []
    for name, casts in plays.items():
        for cast in casts:
            played.append(result := waits.play(assets, name, cast, overload))
            problems = results.problems_of(result, is_overloaded=is_overloaded)
            print(f"{name}, {cast.title}: {'; '.join(problems) or 'played'} ({result.took_s:.0f} s)")
    print("\n" + results.table(played, is_overloaded=is_overloaded))
    return any(results.problems_of(each, is_overloaded=is_overloaded) for each in played)


def has_failed(faults: Iterable[Faults], *, is_overloaded: bool) -> bool:
    return any(it.num_placeholders_left or it.hides_waits or (it.num_refused and not is_overloaded) for it in faults)


def main() -> int:
    options = parse()
    sys.stdout.reconfigure(line_buffering=True)
    assets = build.ensure(options.kubernetes)
    for cast in options.cast or ():
        cast.source_tree()  # so that no play is timed with an installation

    def plays_of(*names: str) -> Plays:
        return {name: casts for name, casts in options.plays.items() if name in names}

    faults = []
    if plays := plays_of(*contests.SCENES, *full_nodes.SCENES):
        faults += play_scenes(assets, plays, options)
    if plays := plays_of(*devices.SCENES):
        faults += play_devices(assets, plays, options)
    if MIXED in options.plays:
        faults += play_mixed_loads(assets, options.plays[MIXED], options)
    has_failed_wait = bool(plays := plays_of(*waits.SCENES)) and play_waits(assets, plays, options.overload)
    return int(has_failed_wait or has_failed(faults, is_overloaded=options.overload > 0))


if __name__ == "__main__":
    sys.exit(main())
