// The panel about the chosen pod or node.
import { byId, fill, grid, make } from "./dom.js";
import { podlessWorkloads } from "./jobs.js";
import { roomsOf } from "./nodes.js";
import { amountText, brief, byName, counted, nodeLink, podLink, requestsText, resourceText, short, someLinks } from "./words.js";

const MOST_SCORED = 3;

export function drawDetails(view) {
  const { pod, node, workload } = view.chosen;
  const name = pod || node || workload;
  const state = view.isGone ? "gone" : view.answer?.explanation.state;
  byId("details").hidden = !name;
  if (!name) return;
  const head = make(
    "div.head",
    {},
    make("h2", { title: name }, brief(short(name))),
    state && make(state === "waiting" ? "span.tag.warm" : "span.tag", {}, state),
    view.state.isLive && make("button", { name: "again" }, "Refresh"),
    make("button", { name: "close" }, "Close"),
  );
  fill(byId("details"), head, pod ? aboutPod(view) : node ? aboutNode(view) : aboutWorkload(view));
}

/** The saved page of one pod has no cluster to draw. The paragraphs of its text are the cause, remedies and evidence. */
export function drawOnlyAnswer({ opened, summary }) {
  const [cause, ...others] = summary.split("\n\n");
  const lines = cause.split("\n").map((line) => make("p.cause", {}, line));
  const answer = make("section", { id: "answer", "aria-label": "Answer" }, make("h2", {}, opened), lines, others.map((text) => make("pre", { tabindex: 0 }, text)));
  document.title = `${opened} · Berth`;
  for (const each of document.querySelectorAll("main, [role=search]")) each.hidden = true;
  byId("notes").before(answer);
}

function aboutNode({ nodes, chosen, podsByNode, progress }) {
  const node = nodes.find((each) => each.name === chosen.node);
  if (!node) return make("p", {}, "The cluster has no such node.");
  const pods = podsByNode.get(node.name)?.toSorted((a, b) => byName(a.pod, b.pod));
  const facts = Object.entries({ Rack: [node.rack], Zone: [node.zone], Pool: [node.pool], Taints: node.taints }).filter(([, texts]) => texts?.[0]);
  const rooms = Object.keys(node.allocatable).flatMap((name) => roomsOf(node, name).map((room) => ({ ...room, name })));
  const row = ([name, size]) => {
    const reserved = rooms.filter((room) => room.name === name).reduce((sum, room) => sum + room.amount, 0);
    const amounts = [size, node.free[name] - reserved, ...(rooms.length ? [reserved] : [])];
    return [resourceText(name), ...amounts.map((amount) => amountText(name, amount))];
  };
  const jobs = [...new Set(rooms.map((room) => room.job))];
  return [
    node.cordoned && make("p", {}, "It is cordoned."),
    make("dl", {}, facts.map(([label, texts]) => [make("dt", {}, label), texts.map((text) => make("dd", {}, text))])),
    grid(["Resource", "Allocatable", "Free", ...(rooms.length ? ["Reserved"] : [])], Object.entries(node.allocatable).map(row)),
    jobs.length > 0 && make("p", {}, `Resources are reserved for ${jobs.join(", ")}.`),
    pods ? make("h3", {}, counted(pods.length, "pod")) : make("p.quiet", {}, progress),
    pods?.length > 0 && grid(["Pod", "Requests"], pods.map((each) => [podLink(each.pod), requestsText(each.requests)])),
  ];
}

/** A workload without pods, which the search has found. */
function aboutWorkload({ state, chosen }) {
  const found = podlessWorkloads(state).find((each) => each.key === chosen.workload);
  return found ? [make("p.cause", {}, brief(found.cause)), make("p", {}, found.remedy)] : make("p", {}, "This workload has pods now, or has been deleted.");
}

function aboutGonePod({ state, chosen }) {
  const eviction = state.decisions.findLast((each) => each.pod === chosen.pod);
  if (eviction?.what === "preempted") return make("p.cause", {}, "It was evicted from ", nodeLink(eviction.node), " to make room for another pod.");
  return make("p.cause", {}, "The cluster has no such pod: it has finished, or has been deleted.");
}

function searchNote({ failure, hasNewCause, hasNewNodes, answer }) {
  if (hasNewCause) return "The cause has changed, so Berth will search for remedies again.";
  if (failure) return `The search for remedies has failed: ${failure}.`;
  return answer && hasNewNodes && "The cluster has changed since the search for remedies. Click Refresh to search again.";
}

function aboutPod(view) {
  if (view.isGone) return aboutGonePod(view);
  const progress = [make("p.quiet", { role: "status" }, view.progress), sameCause(view)];
  if (!view.answer) return progress;
  const { explanation: found, use, facts, replacement } = view.answer;
  return [
    use && make("p.quiet", {}, requestsText(use.requests)),
    make("p.cause", {}, brief(found.cause)),
    !(found.repairs && (found.finding?.isTried ?? true)) && make("p", {}, brief(found.remedy)),
    replacement && make("p", {}, "Its replacement is ", podLink(replacement), "."),
    make("p.warm", {}, view.search && searchNote(view.search)),
    found.repairs && [make("h3", {}, "What would help"), make("ol.repairs", {}, found.repairs.map((each, index) => repairItem(each, index, view)))],
    found.usualFix && found.usualFix.text !== found.finding?.advice && make("p", {}, `Another option, not simulated: ${brief(found.usualFix.text)}.`),
    make("p.quiet", {}, found.searched),
    progress,
    found.scores && [make("h3", {}, "Scores"), scoreGrid(found)],
    found.nodes && [make("h3", {}, "Filter results"), make("ul.verdicts", {}, found.nodes.map(verdictItem))],
    make("dl", {}, facts.map(([label, text]) => [label && make("dt", {}, label), make("dd", {}, text)])),
  ];
}

/** A file has repairs for one pod of each cause. */
function sameCause({ run, state, chosen, answer }) {
  const pods = state.causes.find((cause) => cause.pods.includes(chosen.pod))?.pods ?? [];
  const other = !answer?.explanation.searched && pods.find((key) => run?.answers[key]?.explanation.searched);
  return other && make("p", {}, "See ", podLink(other), ": it has the same cause, and Berth has searched for remedies for it.");
}

/** Put a trailing comment on its own line, because zsh would pass it to the command. See shell_text.py. */
function splitComment(command) {
  const match = command.match(/^(.*) {2}(# [\w ;,]+)$/);
  return match ? [match[2], match[1]] : [command];
}

function fileEditItem(edit) {
  const value = (it) => (it === undefined ? "unset" : JSON.stringify(it));
  return make("pre", {}, `${edit.object} (${edit.file}): change ${edit.field} from ${value(edit.from)} to ${value(edit.to)}`);
}

function repairItem(repair, index, view) {
  const isShown = repair === view.repair;
  const { places = 0, of = 0 } = repair;
  const commands = repair.fileEdits ? repair.otherCommands : repair.commands;
  const reach = of > 1 && [make(places < of ? "span.warm" : "span", {}, `places ${places} of ${of} pods`), " · "];
  return make(
    "li",
    {},
    make("div", { title: repair.text }, brief(repair.text), make("small", {}, reach, `who: ${repair.who.replace("operator", "cluster admin")}`)),
    make("button", { name: "repair", value: index, "aria-pressed": isShown, "aria-label": `Show: ${repair.text}` }, "Show"),
    isShown && repair.fileEdits?.map(fileEditItem),
    isShown && commands && make("details", {}, make("summary", {}, "Commands"), commands.flatMap(splitComment).map((line) => make("pre", {}, line))),
  );
}

function verdictItem(kind) {
  const line = (no) => make("p", {}, make("b", {}, no.plugin || "PreFilter"), `: ${brief(no.detail) || no.reasons.join(", ")}`);
  return make(
    kind.no.length ? "li.refused" : "li",
    {},
    make("p", {}, someLinks(nodeLink, kind.names, kind.count)),
    kind.no.length ? kind.no.map(line) : make("p", {}, "All filters pass."),
  );
}

function scoreGrid({ scores, weights = {} }) {
  const shown = scores.slice(0, MOST_SCORED);
  const others = scores.slice(MOST_SCORED).reduce((sum, each) => sum + each.count, 0);
  const breakable = (name) => name.split(/(?=[A-Z][a-z])/).flatMap((word) => [make("wbr"), word]);
  const plugins = Object.entries(weights).filter(([name]) => shown.some((each) => each.weighted[name]));
  const rows = plugins.map(([name, weight]) => [[breakable(name), ` ×${weight}`], ...shown.map((each) => each.weighted[name])]);
  rows.push(["Total", ...shown.map((each) => each.total)].map((text) => make("b", {}, text)));
  return [
    grid(["Plugin", ...shown.map((each) => someLinks(nodeLink, each.names, each.count, 1))], rows),
    others > 0 && make("p.quiet", {}, `For ${counted(others, "more node")}, use berth explain -o wide.`),
  ];
}
