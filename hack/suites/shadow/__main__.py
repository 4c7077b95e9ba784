"""`berth shadow` and the real kube-scheduler on seeded traffic: `make shadow`.

The real controller manager creates the pods. Each planted difference gets a round of its own on the same cluster.
A round fails if the command misses a difference that changes many decisions. It also fails if a replay of its events
with kube-scheduler's true configuration raises a false alarm.

Only rounds whose difference is in the profile are replayed, and not those with an extender or a stray binding.
"""

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path

from e2e.controlplane import build
from hack.suites.shadow import stage
from hack.suites.shadow.faults import FAULTS, NO_FAULT, STRAY_BINDING
from hack.suites.shadow.goals import missed_goals
from hack.suites.shadow.traffic import MIN_NODES, Traffic, traffic_of, with_stray_binding
from testkit.servers.controlplane import ControlPlane
from testkit.shadow.replay import replay

from berth.cli.flags.parsers.shadow import shadow_parser
from berth.tools.shadow.report_text import summary
from berth.tools.shadow.tolerance import excesses

_ALL = "all"
_RUNNING_PER_NODE = 3  # so that the nodes' scores differ from the start
_MAX_RUNNING_PER_NODE = 8  # more could overfill the smallest nodes


def parse(arguments: Sequence[str] | None = None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m hack.suites.shadow", description=__doc__)
    add = parser.add_argument
    add("--kubernetes", default=build.DEFAULT_MINOR)
    add("--seed", type=int, default=1)
    add("--nodes", type=int, default=20)
    add(
        "--running", type=int, metavar="PODS", help=f"pods that run from the start; default: {_RUNNING_PER_NODE} a node"
    )
    add("--seconds", type=float, default=60.0, help="of traffic in each round")
    add("--rate", type=float, default=10.0, help="new pods a second")
    add("--arrivals", choices=("bursts", "single"), default="bursts")
    add("--fault", nargs="+", choices=(_ALL, *FAULTS), default=[NO_FAULT], help="each gets its own round")
    add("--restart", action="store_true", help="kill and start the API server halfway")
    add("--folder", type=Path, default=Path("build/shadow"), help="for the report, logs and events of each round")
    add("--without-shadow", action="store_true", help="only play the traffic, and save its events")
    add("shadow_flags", nargs="*", metavar="-- FLAG", help="for berth shadow")
    options = parser.parse_args(arguments)
    if _ALL in options.fault:
        options.fault = list(FAULTS)
    if options.running is None:
        options.running = _RUNNING_PER_NODE * options.nodes
    if options.nodes < MIN_NODES:
        parser.error(f"--nodes must be at least {MIN_NODES}, not {options.nodes}")
    if not 0 <= options.running <= _MAX_RUNNING_PER_NODE * options.nodes:
        parser.error(f"--running must be 0 to {_MAX_RUNNING_PER_NODE} times --nodes, not {options.running}")
    if options.seconds <= 0 or options.rate <= 0:
        parser.error(f"--seconds and --rate must be positive, not {options.seconds:g} and {options.rate:g}")
    return options


def describe(outcome: stage.Outcome) -> list[str]:
    counts = outcome.report["total"]
    total = max(1, sum(counts.values()) - counts["skipped"])  # so that skipping does not look cheap
    cpu_ms = 1000 * outcome.cpu_s / total
    kube_scheduler_cpu_ms = 1000 * outcome.kube_scheduler_cpu_s / total
    return [
        *(
            f"{action}: " + ", ".join(f"{count} {verdict}" for verdict, count in by_verdict.items())
            for action, by_verdict in outcome.report["decisions"].items()
        ),
        f"{total} decisions: {counts['differs'] / total:.2%} differ, {counts['undecided'] / total:.2%} undecided",
        *(f"{each['count']} {each['verdict']}: {each['cause']}" for each in outcome.report["causes"]),
        *(f"inconclusive: {each}" for each in outcome.report.get("inconclusive", ())),
        f"CPU per decision: berth shadow {cpu_ms:.1f} ms, kube-scheduler {kube_scheduler_cpu_ms:.1f} ms",
        f"peak memory {outcome.peak_mib} MiB; exit code {outcome.exit_code}, {outcome.reporting_s:.1f} s after Ctrl-C",
    ]


def check_replay(folder: Path) -> tuple[float, list[str]]:
    """Replay a round with kube-scheduler's true configuration, and preview the default one.

    Return the share of the decisions that the fault has changed, and the false alarms.
    """
    report = replay(folder / stage.EVENTS, folder / stage.CONFIG, "default")
    share = sum(each.count for each in report.candidate.changes) / max(1, report.candidate.compared)
    print(f"  the fault changes {share:.0%} of the decisions")
    print(f"  with the true configuration: {summary(report.total)}")
    has_failed = excesses(report, shadow_parser().get_default("tolerance")) or report.inconclusive
    return share, ["with the true configuration, the exit code is not 0"] if has_failed else []


def run(cluster: stage.ShadowStage, traffic: Traffic, options: argparse.Namespace, fault: str) -> list[str]:
    """Play one round, print its figures, and return the goals that it missed."""
    name = f"{options.kubernetes}-seed{options.seed}-{options.nodes}nodes-{options.arrivals}-{fault}"
    folder = options.folder / (f"{name}-restart" if options.restart else name)
    folder.mkdir(parents=True, exist_ok=True)
    print(folder)
    if fault == STRAY_BINDING:
        traffic = with_stray_binding(traffic, options.seconds / 4)
    outcome = cluster.play(
        folder,
        traffic.requests,
        FAULTS[fault],
        shadow_flags=None if options.without_shadow else options.shadow_flags,
        restart_at_s=options.seconds / 2 if options.restart else None,
    )
    if outcome is None:
        return []
    print(*(f"  {line}" for line in describe(outcome)), sep="\n")
    is_replayable = bool(FAULTS[fault].profile) and not options.restart  # the file of events shows no outage
    changed_share, false_alarms = check_replay(folder) if is_replayable else (0.0, [])
    missed = [*missed_goals(outcome.exit_code, outcome.report, fault, changed_share), *false_alarms]
    for each in missed:
        print(f"  FAILED: {each}")
    return missed


def main() -> int:
    options = parse()
    sys.stdout.reconfigure(line_buffering=True)
    seconds = options.seconds
    traffic = traffic_of(
        options.seed,
        num_nodes=options.nodes,
        num_running=options.running,
        seconds=seconds * len(options.fault),
        pods_per_s=options.rate,
        in_bursts=options.arrivals == "bursts",
    )
    with ControlPlane(build.ensure(options.kubernetes)) as plane:
        cluster = stage.ShadowStage(plane, traffic)
        missed = [
            run(cluster, traffic.between(number * seconds, (number + 1) * seconds), options, fault)
            for number, fault in enumerate(options.fault)
        ]
    return int(any(missed))


if __name__ == "__main__":
    sys.exit(main())
