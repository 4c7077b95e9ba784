"""Berth beside kube-scheduler on full nodes, compared with kube-scheduler alone: `make beside`.

It fails if a placeholder is left, or if room or a device is given twice outside of a burst and without --overload.
"""

import argparse
import sys
from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path

from e2e.controlplane import build
from hack.suites.beside import contests, devices, full_nodes, mixed_load
from hack.suites.beside.figures import table
from hack.suites.beside.plan import plan_of
from hack.suites.beside.stage import CASTS, TITLES, Faults, a_stage
from testkit.live.shared_devices import CONTROLLERS

MIXED = "mixed"
NAMES = [*contests.SCENES, *full_nodes.SCENES, *devices.SCENES, MIXED]
ONLY_FOR_PAIR = [*full_nodes.SCENES, *devices.ONLY_FOR_PAIR]


def parse(arguments: Sequence[str] | None = None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR)
    parser.add_argument("--only", nargs="+", choices=NAMES, metavar="NAME", help=f"some of: {', '.join(NAMES)}")
    parser.add_argument("--cast", choices=CASTS, help="play only with kube-scheduler alone, or only with the pair")
    parser.add_argument("--rounds", type=int, help="of victims, bursts and the scenes with devices")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1], help="each gives a plan of the mixed load")
    parser.add_argument("--seconds", type=float, default=100.0, help="of each play of the mixed load")
    parser.add_argument("--overload", type=int, default=0, metavar="N", help="run N busy processes during each play")
    options = parser.parse_args(arguments)
    if options.seconds <= 0 or (options.rounds is not None and options.rounds < 1) or options.overload < 0:
        parser.error("--seconds and --rounds must be positive, and --overload must not be negative")
    options.casts = [options.cast] if options.cast else list(CASTS)
    possible = [name for name in NAMES if "pair" in options.casts or name not in ONLY_FOR_PAIR]
    if impossible := [name for name in options.only or () if name not in possible]:
        parser.error(f"only the pair plays {', '.join(impossible)}")
    options.only = options.only or possible
    return options


def play_scenes(assets: Path, names: Sequence[str], options: argparse.Namespace) -> list[Faults]:
    faults = []
    with a_stage(assets, options.overload) as stage:
        for name in names:
            if name in contests.SCENES:
                faults += [contests.play(stage, name, cast) for cast in options.casts]
            else:
                faults += full_nodes.SCENES[name](stage, options.rounds or 3)
    return faults


def play_devices(assets: Path, names: Sequence[str], options: argparse.Namespace) -> list[Faults]:
    plays = [(name, cast) for name in names for cast in options.casts if cast == "pair" or name not in ONLY_FOR_PAIR]
    with a_stage(assets, options.overload) as stage:
        stage.plane.start_controller_manager(CONTROLLERS)
        return [devices.play(stage, name, cast, options.rounds) for name, cast in plays]


def play_mixed_loads(assets: Path, options: argparse.Namespace) -> list[Faults]:
    faults = []
    evictions = Counter[str]()
    for seed in options.seeds:
        plan = plan_of(seed, options.seconds)
        columns = {}
        for cast in options.casts:
            with a_stage(assets, options.overload) as stage:  # a new one, so that neither play meets a used server
                result = mixed_load.play(stage, plan, cast)
            columns[TITLES[cast]] = result.column
            evictions[TITLES[cast]] += result.num_evictions
            faults.append(result.faults)
        print("\n" + table(f"the mixed load of seed {seed}, {options.seconds:g} s", columns))
    print("\nevictions of all seeds:", "; ".join(f"{title} {count}" for title, count in evictions.items()))
    return faults


def has_failed(faults: Iterable[Faults], *, is_overloaded: bool) -> bool:
    return any(each.num_placeholders_left or (each.num_refused and not is_overloaded) for each in faults)


def main() -> int:
    options = parse()
    sys.stdout.reconfigure(line_buffering=True)
    assets = build.ensure(options.kubernetes)
    faults = []
    if scenes := [name for name in options.only if name not in (*devices.SCENES, MIXED)]:
        faults += play_scenes(assets, scenes, options)
    if scenes := [name for name in options.only if name in devices.SCENES]:
        faults += play_devices(assets, scenes, options)
    if MIXED in options.only:
        faults += play_mixed_loads(assets, options)
    return int(has_failed(faults, is_overloaded=options.overload > 0))


if __name__ == "__main__":
    sys.exit(main())
