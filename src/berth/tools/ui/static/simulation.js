// The results of a simulation: sentences, charts over time, and tables.
import { byId, choices, fill, grid, make } from "./dom.js";
import { teamColour, teamSwatch } from "./teams.js";
import { devicesText, durationText } from "./words.js";

// The coordinates of a chart. It is stretched to its box, and has a sample at each whole x.
const CHART_WIDTH = 600;
const CHART_HEIGHT = 100;
const MOST_NARROW_COLUMNS = 4; // a table with more gets the whole width

export function drawSimulation({ runs, summary, results }, run) {
  const [headline, ...sentences] = results.sentences;
  byId("simulation").hidden = false;
  byId("results").hidden = false;
  fill(byId("sentences"), make("p", {}, headline), sentences.map((text) => make("p.quiet", {}, text)));
  fill(byId("runs"), runs.length > 1 && choices("run", runs.map((each, index) => [index, each.name]), runs.indexOf(run)));
  fill(byId("timeline"), run.devices && devicesChart(run.devices), waitingChart(run));
  fill(byId("tables"), results.tables.map(resultTable));
  fill(byId("result-notes"), results.notes.map((note) => make("li.quiet", {}, note)));
  fill(byId("summary"), summary);
  // The tables come first unless the GPUs at the end are the answer.
  const usesGpus = Object.values(run.state.gpus?.states ?? {}).some((counts) => counts.used > 0);
  if (runs.length > 1 || !usesGpus) byId("simulation").append(byId("results"));
}

function resultTable({ title, head, rows, isFolded }) {
  if (isFolded) return make("details.wide", {}, make("summary", {}, title), grid(head, rows));
  const named = rows.map(([name, ...cells]) => [make("span.row-name", {}, name), ...cells]);
  return make(head.length > MOST_NARROW_COLUMNS ? "div.wide" : "div", {}, make("h3", {}, title), grid(head, named));
}

function chart(title, words, paths, endS, legend) {
  return make(
    "figure",
    {},
    make("figcaption", {}, make("b", {}, title), " ", make("span.quiet", {}, words)),
    make("svg", { viewBox: `0 0 ${CHART_WIDTH} ${CHART_HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": words }, paths),
    make("div.axis.quiet", {}, make("span", {}, "start"), legend, make("span", {}, durationText(endS))),
  );
}

function waitingChart({ timeline: moments, devices }) {
  // Where jobs come and go, a pod that is placed at once has not waited.
  const timeline = devices ? moments.filter((each, index) => each.atS !== moments[index + 1]?.atS) : moments;
  const endS = devices?.elapsedS ?? timeline.at(-1).atS;
  const most = timeline.reduce((top, each) => Math.max(top, each.waiting), 0);
  if (!endS) return null;
  const y = (moment) => CHART_HEIGHT * (0.98 - (0.96 * moment.waiting) / (most || 1)); // the margins keep the line whole
  const margin = devices ? 0 : 0.02; // it shows the pods that are placed at once
  const x = (moment) => CHART_WIDTH * (margin + ((1 - 2 * margin) * moment.atS) / endS);
  const line = `M0 ${y(timeline[0])}${timeline.map((each) => `H${x(each)}V${y(each)}`).join("")}H${CHART_WIDTH}`;
  const paths = [make("path.area", { d: `${line}V${CHART_HEIGHT}H0Z` }), make("path.line", { d: line })];
  return chart("Waiting pods", most ? `At most ${most}, and ${timeline.at(-1).waiting} at the end.` : "None.", paths, endS);
}

/** The value of [time, value] steps at each x of a chart. */
function sampled(steps, endS) {
  let next = 0;
  return Array.from({ length: CHART_WIDTH }, (_, x) => {
    while (next < steps.length && steps[next][0] <= (endS * (x + 0.5)) / CHART_WIDTH) next += 1;
    return steps[next - 1]?.[1] ?? 0;
  });
}

/** The teams are stacked: each area reaches down to zero, and the lower ones cover it. */
function devicesChart({ resource, capacity, elapsedS, teams }) {
  let sums = Array(CHART_WIDTH).fill(0);
  const areas = Object.entries(teams).map(([team, steps]) => {
    sums = sampled(steps, elapsedS).map((amount, x) => sums[x] + amount);
    const outline = sums.map((sum, x) => `V${(CHART_HEIGHT * (1 - sum / (capacity || 1))).toFixed(1)}H${x + 1}`).join("");
    return make(`path.${teamColour(team)}`, { d: `M0 ${CHART_HEIGHT}${outline}V${CHART_HEIGHT}Z` });
  });
  const named = Object.keys(teams).filter((team) => teamColour(team) !== "other");
  const others = named.length < areas.length && make("li", {}, make("i.other"), "others");
  const legend = make("ul.legend", { "aria-label": "Teams" }, named.map((team) => make("li", {}, teamSwatch(team), team)), others);
  return chart(`${devicesText(resource)} in use, by team`, `The cluster has ${capacity}.`, areas.reverse(), elapsedS, legend);
}
