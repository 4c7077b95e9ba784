"""Draws the rate and the CPU time of each scene as bars."""

from pathlib import Path

import matplotlib as mpl
from hack.bench.results import BERTH, UPSTREAM, Results
from matplotlib.figure import Figure

PANELS = (
    ("pods_per_s_with_events", "Pods per second (more is better)", "%.0f"),
    ("cpu_ms_per_pod_with_events", "CPU per pod, in ms (less is better)", "%.2f"),
)
BARS = ((BERTH, -0.2, "#00796b"), (UPSTREAM, 0.2, "#a6adb4"))
# Text stays text, and equal results give an equal file.
STYLE = {"svg.fonttype": "none", "svg.hashsalt": "berth", "font.size": 10}
NO_METADATA = dict.fromkeys(("Creator", "Date", "Format", "Type"))


def figure_of(results: Results) -> Figure:
    scenes = list(results.measured().values())
    figure = Figure(figsize=(9, 1.2 + 0.55 * len(scenes)), layout="constrained")
    panels = figure.subplots(1, len(PANELS), sharey=True)
    for axes, (name, title, form) in zip(panels, PANELS, strict=True):
        for scheduler, offset, colour in BARS:
            places = [row + offset for row in range(len(scenes))]
            values = [scene.median(scheduler, name) for scene in scenes]
            bars = axes.barh(places, values, height=0.38, color=colour, label=scheduler)
            axes.bar_label(bars, fmt=form, padding=3)
        axes.set_title(title, loc="left", fontsize=11)
        axes.margins(x=0.15)
        axes.set_xticks([])
        axes.tick_params(left=False)
        axes.spines[["top", "right", "bottom"]].set_visible(False)
    labels = [f"{scene.title}\n{scene.pods} pods, {scene.nodes} nodes" for scene in scenes]
    panels[0].set_yticks(range(len(scenes)), labels)
    panels[0].invert_yaxis()
    handles, names = panels[0].get_legend_handles_labels()
    figure.legend(handles, names, loc="outside lower center", ncols=2, frameon=False, title="Until the last event")
    return figure


def draw(results: Results, path: Path) -> None:
    with mpl.rc_context(STYLE):
        figure_of(results).savefig(path, format="svg", metadata=NO_METADATA)
