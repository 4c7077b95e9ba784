"""Renders ``-o report``: an HTML page with each team's wait times and device usage in a simulation.

The page contains no scripts, and no names of pods or nodes.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from html import escape
from operator import attrgetter
from typing import Final

from berth.simulated.worlds.snapshot import without_data
from berth.tools.explain.formatting import counted
from berth.tools.reports import charts
from berth.tools.reports.over_time_plot import heading, time_axis
from berth.tools.reports.over_time_text import as_compared, device_noun, result_sentence, time_text, waits_by_size
from berth.tools.reports.team_changes import Change, Teams, changes_of, mean_losses_s, teams_of, verdict
from berth.tools.reports.teams_text import devices_of, main_device, team_rows, team_titles, time_cell
from berth.tools.reports.terminal import safe
from berth.tools.simulate.results import RunResult, Simulation, TeamResult

# In pixels. Three charts of teams fit side by side.
_TEAM_WIDTH: Final = 310
_MARGIN: Final = 44
_TOP: Final = 28  # for a title

_SHORTEST_BAR: Final = 0.005  # of the full length, so that a wait of 0 is visible
_FIRST_CHARTS: Final = 6  # teams; the charts of the others are folded, so that the page stays short

_LOST: Final = (
    "A job waits while any of its pods has no node, also after an eviction. Its delay is that wait plus the time that "
    "its evicted pods had run since their start or last checkpoint. A job that still waits counts with its wait so far."
)
# The endings of the column headings, most important first.
_ORDER: Final = (
    "delay per job",
    "longest wait",
    "median wait",
    "time to finish",
    "jobs started",
    "pods evicted",
    "hours wasted",
    "hours used",
    "hours guaranteed",
)
_STYLE: Final = """
:root { --page: #fff; --text: #1a2433; --quiet: #586579; --rule: #aab3c2; --line: #dce1e9; color: var(--text); }
body { max-width: 76rem; margin: 1.2rem auto; padding: 0 1rem; font: 15px/1.45 system-ui, sans-serif; }
h1 { margin: 0.8rem 0 0.4rem; font-size: 1.3rem; overflow-wrap: anywhere; }
h2 { margin: 1.4rem 0 0.3rem; font-size: 1.1rem; }
p { margin: 0.3rem 0; overflow-wrap: anywhere; }
.quiet, th { color: var(--quiet); font-weight: normal; }
summary { margin: 0.8rem 0; cursor: pointer; }
svg { max-width: 100%; height: auto; break-inside: avoid; }
.scrolls { overflow-x: auto; }
table { width: 100%; border-collapse: collapse; font-size: 0.82rem; font-variant-numeric: tabular-nums; }
th, td { padding: 0.1rem 0.3rem; text-align: right; }
th[colspan] { text-align: center; }
.name { text-align: left; }
.name:first-child { position: sticky; left: 0; background: var(--page); overflow-wrap: anywhere; }
.name:first-child span { display: block; width: max-content; max-width: min(8rem, 30vw); white-space: normal; }
.first { border-left: 1px solid var(--rule); }
tr { border-bottom: 1px solid var(--line); }
.waits { display: grid; grid-template-columns: fit-content(25%) fit-content(40%) 1fr; gap: 0.7rem; font-size: 0.88rem; }
.waits dd { display: grid; grid-column: 2 / 4; grid-template-columns: subgrid; align-items: center; margin: 0; }
.waits dt { font-weight: bold; overflow-wrap: anywhere; }
.waits svg { display: block; width: 100%; height: 0.8rem; }
@media (max-width: 700px) {
  td { white-space: nowrap; }
  .waits, .waits dd { display: block; }
  .waits dt { margin-top: 0.7rem; }
}
@media screen and (prefers-color-scheme: dark) {
  :root { --page: #0e131b; --text: #e3e9f2; --quiet: #9caabe; --rule: #586579; --line: #2e394a; }
  :root { color-scheme: dark; background: var(--page); }
  text { fill: var(--text); }
  .background { fill: none; }
  .level { fill: #28303d; }
  .grid { stroke: #3a4659; }
  path[stroke-dasharray], .waits svg { filter: brightness(1.5); }
}
"""


def history_html(simulation: Simulation) -> str:
    simulation = as_compared(simulation)
    runs = simulation.runs
    teams = teams_of(runs)
    device = main_device(runs)
    title = heading(simulation)
    body = [f"<p><b>{_text(note)}</b></p>" for note in without_data(simulation.notes)]
    comparisons = [[*verdict(runs, index, device)] for index in range(1, len(runs))]
    summaries = comparisons or [[_who_loses_most(teams)]]
    for first, *details in summaries:
        body += [f"<h1>{_text(first)}</h1>", f"<p>{_text(' '.join(details))}</p>"]
    for index, run in enumerate(runs):
        body.append(f"<p>{_legend(index) * (len(runs) > 1)}{_text(result_sentence(run, device))}</p>")
    body += _caveats(simulation, title)
    if teams:
        body += _section("Teams, with the largest change first" if len(runs) > 1 else "Teams", _LOST)
        body += _table_of_teams(teams, device)
    if teams and device:
        noun = "GPUs" if device_noun(device) == "GPU" else device
        body += _section(
            f"{noun} in use, by team", "A grey area is the team's guarantee. Each chart has its own scale."
        )
        body += _folded(list(_use_charts(simulation, teams, device)))
    if teams:
        body += _waits(runs, teams, device)
    head = f'<meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>{_text(title)}</title>'
    page = "\n".join(("<!doctype html>", f'<html lang="en">{head}<style>{_STYLE}</style>', *body, "</html>"))
    return page.encode("ascii", "xmlcharrefreplace").decode()


def _text(words: str) -> str:
    return escape(safe(words))


def _who_loses_most(teams: Teams) -> str:
    ends = {name: own.ends for name, (own,) in teams.items() if own}
    for outcome, count in (("fail permanently", attrgetter("failed")), ("never start", attrgetter("never_started"))):
        if stuck := +Counter({name: count(each) for name, each in ends.items()}):
            ((name, most),) = stuck.most_common(1)
            return f"Jobs that {outcome}: {stuck.total()} in all, and {most} of {name}."
    name, results = next(iter(teams.items()), ("", [None]))
    lost_s = round(mean_losses_s(results)[0])
    return f"The jobs of {name} lose most time: {time_text(lost_s)} on average." if lost_s else "No job loses time."


def _legend(index: int) -> str:
    line = f'<svg width="28" height="10"><path d="M0 5h28" {charts.stroke(index)}/></svg>'
    return f"<b>{charts.letter(index)}</b> {line} "


def _caveats(simulation: Simulation, title: str) -> Iterator[str]:
    """Yield an HTML paragraph on what was simulated, and with the rules of which Kubernetes version.

    It gives only the number of the simulation's notes, because they may name pods and nodes, which the page must not.
    """
    rules = f"{title}. Simulated by Berth, with the rules of Kubernetes {simulation.kubernetes}."
    notes = f" The command has printed {counted(len(simulation.notes), 'note')} on its sources and limits."
    yield f'<p class="quiet">{_text(rules + notes * bool(simulation.notes))}</p>'


def _section(title: str, remark: str) -> list[str]:
    return [f"<h2>{_text(title)}</h2>", f'<p class="quiet">{_text(remark)}</p>']


def _folded(images: Sequence[str]) -> Iterator[str]:
    yield from images[:_FIRST_CHARTS]
    if others := images[_FIRST_CHARTS:]:
        yield f"<details><summary>{counted(len(others), 'more team')}</summary>{''.join(others)}</details>"


def _table_of_teams(teams: Teams, device: str) -> Iterator[str]:
    titles = [" ".join(lines) for lines in team_titles(device)]
    order = [index for ending in _ORDER for index, title in enumerate(titles) if title.endswith(ending)]
    heads = [titles[index] for index in order]
    rows = {name: [[row[index] for index in order] for row in team_rows(own, device)] for name, own in teams.items()}
    return _table(heads, rows, {name: list(map(_change_text, changes_of(own)[1:])) for name, own in teams.items()})


def _change_text(change: Change) -> str:
    amount = counted(abs(change.unfinished), "job") if change.unfinished else time_text(abs(change.lost_s))
    return f"{change.verb} {amount}" if change.verb else "same"


def _table(titles: Sequence[str], rows: dict[str, list[list[str]]], changes: dict[str, list[str]]) -> Iterator[str]:
    """Yield an HTML table with a row per team, and under each title a column per simulated configuration.

    *rows* is indexed by team, configuration and title. *changes* has extra cells to put after a team's name.
    """
    letters = [charts.letter(index) for index in range(max(map(len, rows.values())))]
    leading = ["team", *(f"with {letter}" for letter in letters[1:] if changes)]
    spanning = (f'<th class="first" colspan="{len(letters)}">{_text(title)}</th>' for title in titles)
    yield f'<div class="scrolls"><table><tr>{_names("th", leading)}{"".join(spanning)}</tr>'
    if len(letters) > 1:
        yield f"<tr>{_names('th', [''] * len(leading))}{_side_by_side('th', letters) * len(titles)}</tr>"
    for name, of_runs in rows.items():
        cells = "".join(_side_by_side("td", values) for values in zip(*of_runs, strict=True))
        yield f"<tr>{_names('td', [name, *changes.get(name, ())])}{cells}</tr>"
    yield "</table></div>"


def _names(tag: str, texts: Iterable[str]) -> str:
    return "".join(f'<{tag} class="name"><span>{_text(each)}</span></{tag}>' for each in texts)


def _side_by_side(tag: str, values: Sequence[str]) -> str:
    first, *others = map(_text, values)
    return f'<{tag} class="first">{first}</{tag}>' + "".join(f"<{tag}>{each}</{tag}>" for each in others)


def _waits(runs: Sequence[RunResult], teams: Teams, device: str) -> Iterator[str]:
    def medians(results: Sequence[TeamResult | None]) -> list[list[str]]:
        own = waits_by_size([each.total_waits_by_size if each else [] for each in results], device)
        columns = (own.get(title, [None] * len(runs)) for title in sizes)
        return [[time_cell(item.median_wait_s) if item else "" for item in row] for row in zip(*columns, strict=True)]

    if sizes := waits_by_size([run.over_time.total_waits_by_size for run in runs if run.over_time], device):
        yield from _section("Waits", "By the size of the job: the median (solid) and the 95th percentile (faint).")
        yield from _wait_bars(sizes)
        yield "<details><summary>Median waits by team and size</summary>"
        yield from _table(list(sizes), {name: medians(own) for name, own in teams.items()}, {})
        yield "</details>"


def _use_charts(simulation: Simulation, teams: Teams, device: str) -> Iterator[str]:
    axis = time_axis(simulation)._replace(width=_TEAM_WIDTH)
    for name, results in teams.items():
        uses = [devices_of(each, device) for each in results]
        if any(uses):
            lines = [_line(use.steps if use else (), run) for use, run in zip(uses, simulation.runs, strict=True)]
            chart = charts.line_chart(name, lines, axis, None, max((item and item.guaranteed) or 0 for item in uses))
            height = _TOP + charts.HEIGHT + 2 * charts.LINE
            yield charts.image(_TEAM_WIDTH + 2 * _MARGIN, height, name, charts.moved(_MARGIN, _TOP, chart))


def _line(steps: Sequence[tuple[float, float]], run: RunResult) -> charts.Line:
    return charts.Line(steps if steps and not steps[0][0] else [(0, 0), *steps], run.elapsed_s)


def _wait_bars(rows: charts.WaitRows) -> Iterator[str]:
    """Yield a bar chart whose labels are HTML. In one SVG image, they would shrink with a narrow window."""
    top_s = charts.longest_bar_s(rows)
    yield '<dl class="waits">'
    for label, of_runs in rows.items():
        yield f"<dt>{_text(label)}</dt><dd>"
        for index, waits in enumerate(of_runs):
            mark = f"{charts.letter(index)}: " * (len(of_runs) > 1)
            yield f"<span>{mark}{_text(charts.bar_text(waits))}</span>"
            median, p95 = (max(_SHORTEST_BAR, wait_s / top_s) for wait_s in charts.bar_seconds(waits))
            bar = f'<rect height="100%" fill="{charts.color(index)}"'
            pale = f'{bar} width="{p95:.1%}" fill-opacity="0.35"/>'
            yield f'<svg aria-hidden="true">{pale}{bar} width="{median:.1%}"/></svg>'
        yield "</dd>"
    yield "</dl>"
