"""The parts that state measured figures. They are made from the results file of ``make bench``."""

import re

from hack.bench import results
from hack.bench.results import BERTH, UPSTREAM, MeasuredScene
from hack.pages.parts.markdown import DOCS, table

RATE = "pods_per_s_with_events"
CPU = "cpu_ms_per_pod_with_events"
# Each cost: its figure, and what it means if Berth's is higher.
COSTS = {"start_s": "takes longer to start", "start_cpu_s": "needs more CPU to start", "rss_mib": "needs more memory"}


def headline() -> str:
    """The main results, for the README."""
    run = results.read()
    passed = re.findall(r"\d+ of \d+", (DOCS / "about" / "conformance.md").read_text("utf-8"))[0]
    rows = [("[Kubernetes' end-to-end tests of scheduling](docs/about/conformance.md)", f"**{passed}** pass")]
    if burst := run.measured().get("basic"):
        nodes = f"{_count(burst.nodes)} nodes"
        costs = [scene.ratio(CPU) for scene in run.measured().values() if scene.nodes == burst.nodes]
        ours, theirs = (burst.median(name, RATE) for name in (BERTH, UPSTREAM))
        rows.append((f"Bursts of pods on {nodes}", f"**{_span(costs, '.0%')}** of kube-scheduler's CPU time"))
        rows.append((f"One Deployment on {nodes}", f"**{ours:.0f}** pods a second, and kube-scheduler {theirs:.0f}"))
    if lone := run.measured(has_arrivals=True).get("lone"):
        rows.append((f"Single pods on {lone.nodes} nodes", f"{lone.ratio(CPU):.1f} times kube-scheduler's CPU time"))
    return (
        f"{table(('Test', 'Result'), *rows)}\n\n"
        f"[`make bench`](docs/about/benchmarks.md) measured Berth {run.berth_version} without gangs or quotas, "
        f"on {run.hardware}, shared with a real API server."
    )


def bench_hardware() -> str:
    return f"The benchmarks ran on a virtual machine with {results.read().hardware}."


def bench_setup() -> str:
    """The command, the versions, and the sizes of the scenes."""
    run = results.read()
    rows = [
        (scene.title, _count(scene.nodes), _count(scene.running_pods), _pods(scene), _rounds(scene))
        for scene in run.scenes.values()
    ]
    sizes = table(("Scene", "Nodes", "Running pods", "Pods to schedule", "Rounds"), *rows)
    return f"The results are from `{run.command}`, with {run.versions}.\n\n{sizes}"


def bench_rates() -> str:
    return _comparison((RATE, "Pods/s, last event", 0), (CPU, "CPU ms/pod, last event", 2))


def bench_arrivals() -> str:
    waits = ("median_wait_ms", "Creation to binding, median ms", 0), ("longest_wait_ms", "Longest, ms", 0)
    return _comparison((CPU, "CPU ms/pod", 2), *waits, has_arrivals=True)


def bench_start() -> str:
    return _comparison(("start_s", "Start, s", 1), ("rss_mib", "Memory, MiB", 0))


def bench_losses() -> str:
    """Each comparison of the run that kube-scheduler won."""
    scenes = list(results.read().measured().values())
    arriving = list(results.read().measured(has_arrivals=True).values())
    lost = {
        "has a lower rate": [it for it in scenes if min(it.ratio(RATE), it.ratio("pods_per_s")) < 1],
        "needs more CPU per pod": [it for it in (*scenes, *arriving) if it.ratio(CPU) > 1],
        "binds later": [it for it in arriving if it.ratio("median_wait_ms") > 1],
        **{meaning: [it for it in scenes if it.ratio(figure) > 1] for figure, meaning in COSTS.items()},
    }
    lines = [
        f"- Berth {meaning} in {'every scene' if where == scenes else _titles(where)}."
        for meaning, where in lost.items()
        if where
    ]
    return "\n".join(lines)


def bench_variation() -> str:
    """How far the rounds of one run differ."""
    repeated = [scene for scene in results.read().measured().values() if len(scene.rounds) > 1]
    if not repeated:
        return "Each scene had one round, so this run does not show how much the figures vary."
    spans = [f"{_span(scene.ratios(RATE), '.2f')} in *{scene.title}*" for scene in repeated]
    return f"Across rounds, Berth's rate ÷ kube-scheduler's, until the last event, ranged from {', from '.join(spans)}."


def bench_ceiling() -> str:
    """The rates against a server that answers at once. A column for each scene."""
    scenes = list(results.read().ceilings.values())
    if not scenes:
        return "`python -m hack.bench ceiling` has not been run."
    return table(
        ("", *(f"{scene.title}, {_count(scene.nodes)} nodes" for scene in scenes)),
        ("Berth's version", *(scene.berth_version for scene in scenes)),
        ("Running pods", *(_count(scene.running_pods) for scene in scenes)),
        ("**Pods/s, last event**", *(f"**{scene.pods_per_s}**" for scene in scenes)),
        ("CPU ms/pod", *(f"{scene.cpu_ms_per_pod:.2f}" for scene in scenes)),
        ("Start, s", *(f"{scene.start_s:.1f}" for scene in scenes)),
        ("Memory, MiB", *(_count(scene.rss_mib) for scene in scenes)),
    )


def _comparison(*columns: tuple[str, str, int], has_arrivals: bool = False) -> str:
    """A row for each scene. A column is a figure, its title, and its number of decimals."""
    rows = [
        (scene.title, *(_cell(scene, figure, decimals) for figure, _, decimals in columns))
        for scene in results.read().measured(has_arrivals=has_arrivals).values()
    ]
    return table(("Scene", *(title for _, title, _ in columns)), *rows)


def _cell(scene: MeasuredScene, figure: str, decimals: int) -> str:
    ours, theirs = (f"{scene.median(name, figure):.{decimals}f}" for name in (BERTH, UPSTREAM))
    return f"**{ours}**/{theirs} ({scene.ratio(figure):.2f})"


def _span(values: list[float], form: str) -> str:
    """The lowest and the highest value, or only one if they look the same."""
    low = format(min(values), form)
    high = format(max(values), form)
    return low if low == high else f"{low} to {high}"


def _titles(scenes: list[MeasuredScene]) -> str:
    return ", ".join(f"*{scene.title}*" for scene in scenes)


def _pods(scene: MeasuredScene) -> str:
    return f"{scene.pods}, at {scene.arrivals_per_s} a second" if scene.arrivals_per_s else _count(scene.pods)


def _rounds(scene: MeasuredScene) -> str:
    return f"{len(scene.rounds)}, and {scene.failed_rounds} failed" if scene.failed_rounds else str(len(scene.rounds))


def _count(number: int) -> str:
    return f"{number:,}".replace(",", " ") if number >= 10_000 else str(number)


PARTS = (
    headline,
    bench_hardware,
    bench_setup,
    bench_rates,
    bench_arrivals,
    bench_start,
    bench_losses,
    bench_variation,
    bench_ceiling,
)
