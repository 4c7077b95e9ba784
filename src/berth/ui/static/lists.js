// Header, waiting pods, decisions, and the course of a simulation.
import { byId, choices, fill, make } from "./dom.js";
import { clockText, counted, durationText, nodeLink, podLink, someLinks } from "./words.js";

const OUTCOMES = { bound: "→ ", unschedulable: "no node", preempted: "evicted ", nominated: "preempts on " };

export function drawLists({ state, nodes, rate, run, chosen }) {
  const waits = `${state.waiting} ${state.waiting === 1 ? "waits" : "wait"}`;
  document.title = `${waits} · Berth`;
  fill(byId("source"), state.source);
  fill(
    byId("totals"),
    rate !== null && make("span.tag", {}, `${counted(Math.round(rate), "decision")}/s`),
    make("span.tag", {}, counted(nodes.length, "node")),
    make(state.waiting ? "span.tag.warm" : "span.tag", {}, waits),
  );
  fill(byId("notes"), state.notes.map((note) => make("p", {}, note)));
  const unlisted = state.causes.reduce((left, cause) => left - cause.count, state.waiting);
  fill(
    byId("causes"),
    state.causes.map((cause) => causeItem(cause, state.nowS, chosen.pod)),
    unlisted > 0 && make("li.quiet", {}, `${counted(unlisted, "more pod")}: see berth explain -A.`),
    !state.waiting && make("li.quiet", {}, "No pod waits."),
  );
  drawDecisions(state, run?.timeline.length ? (seconds) => `+${durationText(seconds)}` : clockText);
}

function causeItem(cause, nowS, chosenPod) {
  const kind = cause.kind === "pieces" ? "in pieces" : cause.kind.replaceAll("-", " ");
  const ageS = nowS - Date.parse(cause.since) / 1000;
  return make(
    "li",
    { "aria-current": cause.pods.includes(chosenPod) },
    make("p.pods", {}, someLinks(podLink, cause.pods, cause.count)),
    make("p", {}, cause.text),
    make("p.quiet", {}, make("span.tag.warm", {}, kind), ageS >= 1 && ` for ${durationText(ageS)}`),
  );
}

/** The list stands still while the user aims at one of its links. */
function drawDecisions({ decisions, isLive }, timeText) {
  const aimed = matchMedia("(hover)").matches ? "a:hover, a:focus-visible" : "a:focus-visible";
  if (isLive && byId("log").querySelector(aimed)) return;
  const item = ({ atS, what, pod, node }) =>
    make("li", {}, make("time", {}, timeText(atS)), podLink(pod), make(what === "bound" ? "span" : "span.warm", {}, OUTCOMES[what], node && nodeLink(node)));
  fill(byId("log"), decisions.length ? decisions.toReversed().map(item) : make("li.quiet", {}, "No decision is known."));
}

export function drawSimulation({ runs, summary }, run) {
  byId("simulation").hidden = false;
  fill(byId("summary"), summary);
  fill(byId("runs"), runs.length > 1 && choices("run", runs.map((each, index) => [index, each.name]), runs.indexOf(run)));
  const [first, last] = [run.timeline[0], run.timeline.at(-1)];
  const most = run.timeline.reduce((top, each) => Math.max(top, each.waiting), 0);
  const height = (moment) => 39 - (37 * moment.waiting) / (most || 1);
  const steps = run.timeline.map((each) => `H${4 + (92 * each.atS) / (last.atS || 1)}V${height(each)}`);
  const line = `M0 ${height(first)}${steps.join("")}H100`;
  const words = `At most ${most}, and ${last.waiting} at the end.`;
  fill(
    byId("timeline"),
    make("h2", {}, "Waiting pods over time"),
    make("p.quiet", {}, words),
    make("svg", { viewBox: "0 0 100 40", preserveAspectRatio: "none", role: "img", "aria-label": words }, make("path.area", { d: `${line}V40H0Z` }), make("path.line", { d: line })),
    make("p.axis.quiet", {}, make("span", {}, "start"), make("span", {}, last.atS ? durationText(last.atS) : "no time passes")),
  );
}
