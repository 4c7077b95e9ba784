// Header, waiting pods, decisions, and the places of the sections.
import { address, byId, fill, make } from "./dom.js";
import { drawGpus } from "./gpus.js";
import { drawJobs } from "./jobs.js";
import { drawQueues } from "./queues.js";
import { brief, byName, clockText, counted, durationText, isIn, keyOfMissing, nameOf, namespaceOf, nodeLink, podLink, showsWaits } from "./words.js";

const OUTCOMES = { bound: "→ ", unschedulable: "no node", preempted: "evicted ", nominated: "preempts on " };
const KIND_NAMES = { pieces: "fragmented", "held-room": "reservation", "kept-room": "reservation", turn: "not its turn", "group-room": "gang does not fit" };
const MOST_WORKLOADS = 4; // for each cause; the others are folded

// The sections of the two columns. Where GPUs or queues exist, most readers come for the jobs.
const LAYOUTS = {
  batch: { left: ["jobs", "waiting", "decisions"], right: ["nodes", "queues"] },
  plain: { left: ["waiting", "decisions"], right: ["nodes", "jobs", "queues"] },
};

const isBatch = ({ gpus, queues }) => Object.keys(gpus?.states ?? {}).length > 0 || queues?.queues?.length > 0;

function arrange(state) {
  const layout = isBatch(state) ? "batch" : "plain";
  const main = document.querySelector("main");
  if (main.className === layout) return; // moving a section would lose its focus
  main.className = layout;
  for (const [column, sections] of Object.entries(LAYOUTS[layout])) byId(column).append(...sections.map(byId));
}

export function drawLists(view) {
  const { state, nodes, rate, run, namespace } = view;
  arrange(state);
  const waits = `${counted(state.waiting, "pod")} ${state.waiting === 1 ? "waits" : "wait"}`;
  const cluster = state.cluster.replace(/^arn:.*:cluster\//, "");
  document.title = [waits, cluster, "Berth"].filter(Boolean).join(" · ");
  fill(byId("cluster"), cluster && make("b", { title: state.cluster }, cluster));
  fill(byId("source"), state.source);
  fill(
    byId("totals"),
    rate !== null && make("span.tag", {}, `${counted(Math.round(rate), "decision")}/s`),
    state.knowsNodes && make("span.tag", {}, counted(nodes.length, "node")),
    make(state.waiting ? "span.tag.warm" : "span.tag", {}, waits),
  );
  fill(byId("unscheduled"), state.simulateCommand && ["These files are shown unscheduled. To see where their pods would run: ", make("code", {}, state.simulateCommand)]);
  fill(byId("notes"), state.notes.map((note) => make("p", {}, note)));
  const unlisted = state.causes.reduce((left, cause) => left - cause.count, state.waiting);
  const causes = state.causes.filter((cause) => workloadsOf(cause, namespace).length);
  const missing = state.missing.map((each) => ({ ...each, key: keyOfMissing(each) })).filter((each) => isIn(namespace, each.key));
  fill(
    byId("causes"),
    causes.map((cause) => causeItem(cause, view)),
    missing.map(missingItem),
    unlisted > 0 && make("li.quiet", {}, `${counted(unlisted, "more pod")}${namespace && " in all namespaces"}: see berth explain -A.`),
    !causes.length && !missing.length && unlisted <= 0 && make("li.quiet", {}, `No pod waits${namespace && ` in ${namespace}`}.`),
  );
  drawGpus(view);
  drawQueues(state.queues ?? {}, new Map(Object.entries(state.gpus?.queues ?? {})), showsWaits(view));
  drawJobs(view);
  drawDecisions(state, namespace, run?.timeline.length ? (seconds) => `+${durationText(seconds)}` : clockText);
}

/** The options stand still while the user chooses. */
export function drawNamespaces({ state, nodes, namespace }) {
  const select = byId("namespace");
  if (select === document.activeElement) return;
  const pods = [...nodes.flatMap((node) => node.pods), ...state.causes.flatMap((cause) => workloadsOf(cause, "")), ...state.decisions];
  const keys = [...pods.map((each) => each.pod), ...state.missing.map(keyOfMissing)];
  const names = [...new Set([namespace, ...keys.map(namespaceOf)])].filter(Boolean).sort(byName);
  fill(select, make("option", { value: "" }, "All namespaces"), names.map((name) => make("option", { value: name }, name)));
  select.value = namespace;
  select.hidden = names.length < 2 && !namespace;
}

/** A leader of an earlier release names only pods. */
function workloadsOf({ workloads, pods }, namespace) {
  const all = workloads.length ? workloads : pods.map((pod) => ({ name: pod, count: 1, pod }));
  return all.filter((each) => isIn(namespace, each.pod));
}

/** A workload without pods has no details to link to. One that is a whole *job*, and not a part, gets that job's name. */
function workloadLine({ name, count, pod }, job) {
  const [namespace, plain] = name.split("/");
  const workload = job && nameOf(job) === plain ? job : plain;
  return make(
    "p.workload",
    {},
    !pod && make("b", {}, workload),
    pod && make("a", { href: address("pod", pod), title: pod }, workload, count > 1 && `\u00a0×\u00a0${count}`),
    namespace !== "default" && make("small", {}, namespace),
  );
}

function missingItem({ key, cause, remedy, because }) {
  const tag = make("span.tag.warm", {}, because.kind.replaceAll("-", " "));
  return make("li", {}, workloadLine({ name: key }), make("p", {}, brief(cause), " ", remedy), make("p", {}, tag));
}

function causeItem(cause, view) {
  const { state, namespace, chosen, jobNames } = view;
  const kind = KIND_NAMES[cause.kind] ?? cause.kind.replaceAll("-", " ");
  const ageS = state.nowS - Date.parse(cause.since) / 1000;
  const lines = workloadsOf(cause, namespace).map((each) => workloadLine(each, isBatch(state) && jobNames.get(each.pod)));
  const folded = lines.length > MOST_WORKLOADS + 1 ? lines.splice(MOST_WORKLOADS) : [];
  return make(
    "li",
    { "aria-current": cause.pods.includes(chosen.pod) },
    make("div", {}, lines, folded.length > 0 && make("details", {}, make("summary", {}, `${folded.length} more`), folded)),
    make("p", {}, brief(cause.text)),
    make("p.quiet", {}, make("span.tag.warm", {}, kind), showsWaits(view) && ageS >= 1 && ` for ${durationText(ageS)}`),
  );
}

/** The list stands still while the user aims at one of its links. */
function drawDecisions({ decisions, isLive }, namespace, timeText) {
  const aimed = matchMedia("(hover)").matches ? "a:hover, a:focus-visible" : "a:focus-visible";
  if (isLive && byId("log").querySelector(aimed)) return;
  const item = ({ atS, what, pod, node }) =>
    make("li", {}, podLink(pod), make("p", {}, make(what === "bound" ? "span" : "span.warm", {}, OUTCOMES[what], node && nodeLink(node)), make("time", {}, timeText(atS))));
  const shown = decisions.filter((each) => isIn(namespace, each.pod));
  fill(byId("log"), shown.length ? shown.toReversed().map(item) : make("li.quiet", {}, "No decision is known."));
}
