"""The results over time as an SVG image that needs no other file: one chart a measure, one line a configuration."""

import math
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime, timedelta
from functools import partial
from html import escape
from itertools import groupby
from typing import Final

from berth.api.json_objects import parse_time
from berth.api.requests import CPU, MEMORY
from berth.tools.explain.words import counted, resource_text
from berth.tools.reports.over_time_text import over_time_rows, time_text, used_resources, waits_by_size
from berth.tools.reports.terminal import safe, table
from berth.tools.simulate.results import RunResult, Sample, Simulation, WaitsOfSize

# In pixels.
_LEFT: Final = 60
_WIDTH: Final = 860
_HEIGHT: Final = 110
_GAP: Final = 62
_LINE: Final = 18
_LETTER: Final = 7.3  # of the table's font
_COLORS: Final = ("#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#555555")  # distinct also for the color-blind
_TICKS_S: Final = (1, 5, 15, 60, 300, 900, 1800, 3600, 3 * 3600, 6 * 3600, 12 * 3600, 86_400)
_MOST_TICKS: Final = 10
_BAR: Final = 14  # pixels for one configuration in the chart of waits
_SIZES: Final = 190  # pixels for the titles of sizes, left of the bars
_BAR_TEXT: Final = 230  # pixels for the figures, right of the longest bar
_HARDLY_PERCENT: Final = 5  # a line below this is a few pixels above the axis, and shows nothing

Measure = Callable[[Sample], float]


def over_time_svg(simulation: Simulation) -> str:
    runs = simulation.runs
    end_s = max(1.0, *(run.elapsed_s for run in runs))
    begin = parse_time(simulation.begins_at) if simulation.begins_at else None
    heading = _heading(runs, begin, end_s)
    parts = [_text(_LEFT, 30, heading, 'font-size="16" font-weight="bold"')]
    ticks = list(_ticks(begin, end_s))
    y = 56
    for index, run in enumerate(runs):
        parts.append(f'<path d="M{_LEFT} {y - 4}h24" {_stroke(index)}/>{_text(_LEFT + 32, y, run.config)}')
        y += _LINE
    for title, measure, top in _charts(runs):
        chart = _chart(runs, title, measure, top, end_s, ticks)
        parts += (f'<g transform="translate({_LEFT} {y + 26})">', *chart, "</g>")
        y += _HEIGHT + _GAP
    if sizes := waits_by_size([run.over_time for run in runs if run.over_time]):
        parts += (f'<g transform="translate({_LEFT} {y + 26})">', *_waits_chart(sizes), "</g>")
        y += len(sizes) * (len(runs) + 1) * _BAR + 2 * _LINE
    lines = table([("", *(run.config for run in runs)), *over_time_rows(runs)])
    for line in lines:
        y += _LINE
        parts.append(_text(_LEFT, y, line, 'font-family="monospace" xml:space="preserve"'))
    width = 2 * _LEFT + max(_WIDTH, round(_LETTER * max(map(len, lines))))
    size = f'width="{width}" height="{y + _LINE}" viewBox="0 0 {width} {y + _LINE}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">'
    background = f'<title>{heading}</title><rect width="100%" height="100%" fill="white"/>'
    return "\n".join((head, background, *parts, "</svg>")).encode("ascii", "xmlcharrefreplace").decode()


def _heading(runs: Sequence[RunResult], begin: datetime | None, end_s: float) -> str:
    jobs = max((run.over_time.waits.jobs for run in runs if run.over_time and run.over_time.waits), default=0)
    start = f"Use and waits of {counted(jobs, 'job')} on {counted(len(runs[0].after.nodes), 'node')}"
    if begin is None:
        return f"{start}, over {time_text(end_s)}"
    return f"{start}, from {begin:%Y-%m-%d %H:%M} to {begin + timedelta(seconds=end_s):%Y-%m-%d %H:%M} UTC"


def _ticks(begin: datetime | None, end_s: float) -> Iterator[tuple[int, str]]:
    """Yield the position and the text of each mark on the axis of time. With dates, marks are at round times of day."""
    day_s = _TICKS_S[-1]
    days_s = math.ceil(end_s / _MOST_TICKS / day_s) * day_s
    tick_s = next((each for each in _TICKS_S if end_s / each <= _MOST_TICKS), days_s)
    first_s = -int(begin.timestamp()) % min(tick_s, day_s) if begin else 0
    form = "%Y-%m-%d" if tick_s >= day_s else "%b %d %H:%M" if tick_s % 60 == 0 else "%H:%M:%S"
    for at_s in range(first_s, int(end_s) + 1, tick_s):
        text = (begin + timedelta(seconds=at_s)).strftime(form) if begin else time_text(at_s)
        yield round(_WIDTH * at_s / end_s), text


def _waits_chart(sizes: dict[str, list[WaitsOfSize | None]]) -> Iterator[str]:
    """Yield a bar for each size and configuration: pale up to the 95th percentile, and solid up to the median."""
    yield _text(0, -10, "Waits by job size: median (solid) and 95th percentile (pale)", 'font-weight="bold"')
    top_s = max(1, *(it.p95_wait_s or 0 for each in sizes.values() for it in each if it), 0)
    left = max(_SIZES, round(_LETTER * max(map(len, sizes))))
    y = 0
    for title, waits in sizes.items():
        yield _text(left - 8, y + len(waits) * _BAR / 2 + 3, title, 'text-anchor="end"')
        for index, each in enumerate(waits):
            seconds = (each.median_wait_s or 0, each.p95_wait_s or 0) if each else (0, 0)
            median, p95 = (max(2, round((_WIDTH - left - _BAR_TEXT) * it / top_s)) for it in seconds)
            bar = f'x="{left}" y="{y}" height="{_BAR - 2}" fill="{_COLORS[index % len(_COLORS)]}"'
            yield f'<rect {bar} width="{p95}" fill-opacity="0.35"/><rect {bar} width="{median}"/>'
            words = [" and ".join(map(time_text, seconds))] if each and each.started else []
            if each and each.started < each.jobs:
                words.append(f"{each.jobs - each.started} of {each.jobs} did not start")
            yield _text(left + p95 + 6, y + _BAR - 4, "; ".join(words) or "no job")
            y += _BAR
        y += _BAR


def _charts(runs: Sequence[RunResult]) -> Iterator[tuple[str, Measure, float | None]]:
    """Yield the title, the measure and the top of the axis of each chart. None is as high as needed."""
    results = [run.over_time for run in runs if run.over_time]
    samples = [sample for each in results for sample in each.samples]
    peaks = {name: max(_percent(name, each) for each in samples) for name in used_resources(results)}
    for name, peak in peaks.items():
        if peak < min(_HARDLY_PERCENT, max(peaks.values())) and not any(_stranded(name, each) for each in samples):
            continue
        yield f"{resource_text(name)} in use, percent", partial(_percent, name), 100
        if name not in (CPU, MEMORY):
            yield f"{name} stranded: free, while a pod is refused them", partial(_stranded, name), None
    yield "Waiting pods", lambda sample: sample.waiting, None


def _percent(name: str, sample: Sample) -> float:
    return 100 * sample.used[name] / sample.capacity[name] if name in sample.capacity else 0


def _stranded(name: str, sample: Sample) -> float:
    return sample.stranded.get(name, 0)


def _chart(
    runs: Sequence[RunResult],
    title: str,
    measure: Measure,
    top: float | None,
    end_s: float,
    ticks: Sequence[tuple[int, str]],
) -> Iterator[str]:
    series = [[(it.at_s, measure(it)) for it in run.over_time.samples] for run in runs if run.over_time]
    top = top or 2 * math.ceil(max(1, *(value for each in series for _, value in each)) / 2)
    yield _text(0, -10, title, 'font-weight="bold"')
    for share in (0, 0.5, 1):
        y = _HEIGHT * (1 - share)
        yield f'<path d="M0 {y}h{_WIDTH}" stroke="#ddd"/>' + _text(-8, y + 4, f"{top * share:g}", 'text-anchor="end"')
    for x, text in ticks:
        label = _text(x, _HEIGHT + _LINE, text, 'text-anchor="middle"')
        yield f'<path d="M{x} 0v{_HEIGHT + 4}" stroke="#eee"/>{label}'
    for index, (run, points) in enumerate(zip(runs, series, strict=True)):
        pixels = [(round(_WIDTH * at_s / end_s), round(_HEIGHT * (1 - min(it / top, 1)), 1)) for at_s, it in points]
        steps = "".join(_steps(pixels))
        yield f'<path d="M0 {pixels[0][1]}{steps}H{round(_WIDTH * run.elapsed_s / end_s)}" {_stroke(index)}/>'


def _steps(pixels: Sequence[tuple[int, float]]) -> Iterator[str]:
    """Yield the path of a line of steps. Of the values in one column of pixels, the extremes and the last are drawn."""
    for x, column in groupby(pixels, key=lambda each: each[0]):
        ys = [y for _, y in column]
        yield f"H{x}" + "".join(f"V{y}" for y, _ in groupby((min(ys), max(ys), ys[-1])))


def _stroke(index: int) -> str:
    return f'fill="none" stroke="{_COLORS[index % len(_COLORS)]}" stroke-width="1.5" stroke-opacity="0.8"'


def _text(x: float, y: float, text: str, attributes: str = "") -> str:
    return f'<text x="{x}" y="{y}" {attributes}>{escape(safe(text))}</text>'
