// The nodes, as bars of pods or as a map of cells.
import { address, byId, choices, fill, make } from "./dom.js";
import { withRepair } from "./repairs.js";
import { amountText, byName, counted, nodeLink, requestsText, resourceText, short } from "./words.js";

const COLOURS = 8;
const LEVELS = ["below 25 % requested", "from 25 %", "from 50 %", "from 75 %", "from 95 %"];
const MOST_OVERHANG = 1.4; // a huge waiting pod must not squeeze the bars
const colours = new Map(); // by workload; it keeps its colour while it is shown

const sizeOf = (node, resource) => node.allocatable[resource] ?? 0;
const freeOf = (node, resource) => node.free[resource] ?? 0;
const usedOf = (node, resource) => sizeOf(node, resource) - freeOf(node, resource);
const shareOf = (node, resource) => usedOf(node, resource) / (sizeOf(node, resource) || 1);
const requestOf = (pod, resource) => (resource === "pods" ? 1 : (pod.requests[resource] ?? 0));
const besideBar = (resource, amount) => amountText(resource, amount).replace(/\d$/, resource === "cpu" ? "$& CPU" : "$&");
const largest = (numbers) => numbers.reduce((a, b) => Math.max(a, b), 0);

export function drawNodes(view) {
  const offered = [...new Set(["cpu", ...view.nodes.flatMap((node) => Object.keys(node.allocatable))])];
  const resource = offered.includes(view.resource) ? view.resource : "cpu";
  const found = view.answer?.explanation;
  const known = view.nodes.map((node) => (view.podsByNode.has(node.name) ? { ...node, pods: view.podsByNode.get(node.name) } : node));
  const nodes = view.repair ? withRepair(known, view.answer.use, view.repair) : known;
  const before = view.run?.before ?? [];
  const asked = found?.state === "waiting" && !view.repair ? requestOf(view.answer.use, resource) : 0;
  const widest = largest([...nodes, ...before].map((node) => sizeOf(node, resource))) || 1;
  const needed = largest([widest, ...nodes.map((node) => usedOf(node, resource) + asked)]);
  const verdicts = new Map(found?.nodes?.flatMap((kind) => kind.names.map((name) => [name, kind.no])));
  const look = { resource, asked, verdicts, scale: Math.min(needed, widest * MOST_OVERHANG), isMap: view.state.isMap, chosen: view.chosen };
  const barred = look.isMap ? nodes.filter((node) => view.podsByNode.has(node.name) || node.events?.length) : nodes;
  assignColours(look.isMap ? barred : [...nodes, ...before], resource);
  fill(byId("resources"), choices("resource", offered.map((each) => [each, resourceText(each)]), resource));
  fill(byId("room"), roomText(view.nodes, resource));
  fill(byId("drawn"), view.repair && [make("b", {}, "What if: "), `${view.repair.text}.`, found.group && " Other members of the group are not drawn."]);
  fill(byId("board"), before.length > 0 && make("h3", {}, "After"), board(nodes, barred, look));
  fill(byId("before"), before.length > 0 && [make("h3", {}, "Before"), board(before, look.isMap ? [] : before, { ...look, asked: 0 })]);
  fill(byId("legend"), legend(look, barred.length > 0));
}

function roomText(nodes, resource) {
  if (!nodes.length) return "The cluster has no nodes.";
  const free = nodes.filter((node) => !node.cordoned).map((node) => Math.max(0, freeOf(node, resource)));
  const [total, most] = [free.reduce((a, b) => a + b, 0), largest(free)].map((each) => amountText(resource, each));
  return `${total} ${resourceText(resource)} free on ${counted(free.length, free.length < nodes.length ? "uncordoned node" : "node")}, at most ${most} on one.`;
}

function assignColours(nodes, resource) {
  const totals = new Map();
  for (const pod of nodes.flatMap((node) => node.pods).filter((each) => each.mark !== "placed")) {
    totals.set(pod.workload, (totals.get(pod.workload) ?? 0) + requestOf(pod, resource));
  }
  const top = [...totals.keys()].filter((each) => totals.get(each)).sort((a, b) => totals.get(b) - totals.get(a)).slice(0, COLOURS);
  for (const workload of colours.keys()) if (!top.includes(workload)) colours.delete(workload);
  const unused = Array.from({ length: COLOURS }, (_, index) => `colour-${index}`).filter((each) => ![...colours.values()].includes(each));
  for (const workload of top) if (!colours.has(workload)) colours.set(workload, unused.shift());
}

function board(nodes, barred, look) {
  const rank = (node) => (sizeOf(node, look.resource) ? shareOf(node, look.resource) : -1);
  const ordered = (some) => some.toSorted((a, b) => rank(b) - rank(a) || byName(a.name, b.name));
  return [
    make("ul.bars", {}, ordered(barred).map((node) => bar(node, look))),
    look.isMap && make("div.map", {}, ordered(nodes).map((node) => cell(node, look))),
  ];
}

function freeText(node, resource) {
  const free = freeOf(node, resource);
  return free || sizeOf(node, resource) ? `${besideBar(resource, Math.abs(free))} ${free < 0 ? "over" : "free"}` : "has none";
}

/** The outline of a request may fit although a filter refuses the node. */
function refusalText(verdicts, resource, lack) {
  const text = (no) => (lack > 0 && no.reasons.includes(`Insufficient ${resource}`) ? `${besideBar(resource, lack)} short` : no.plugin);
  return verdicts.filter((no) => no.code !== "Skip").map(text).join(", ");
}

/** A node that a repair changes shows no free amount, because the proof gives none. */
function bar(node, { resource, asked, scale, chosen, verdicts }) {
  const width = (amount) => `${(100 * amount) / scale}%`;
  const pods = node.pods.filter((pod) => requestOf(pod, resource) > 0);
  pods.sort((a, b) => byName(a.mark ?? "", b.mark ?? "") || byName(a.workload, b.workload) || byName(a.pod, b.pod));
  const pieces = pods.map((pod) => {
    const label = `${short(pod.pod)}: ${requestsText(pod.requests)}`;
    const attributes = { href: address("pod", pod.pod), title: label, "aria-label": label, "aria-current": pod.pod === chosen.pod };
    const style = { width: width(requestOf(pod, resource)) };
    return make(`a.piece.${colours.get(pod.workload) ?? ""}.${pod.mark ?? ""}`, { ...attributes, style }, make("span", {}, pod.pod.split("/")[1]));
  });
  const refusal = refusalText(verdicts.get(node.name) ?? [], resource, asked - freeOf(node, resource));
  const outline = asked > 0 && make("span.wanted", { title: refusal, style: { width: width(asked) } }, make("span", {}, refusal));
  const events = node.events?.join(" · ");
  return make(
    events ? "li.bar.touched" : "li.bar",
    { "aria-current": node.name === chosen.node },
    make("span.name", {}, nodeLink(node.name), node.cordoned && make("small", {}, "cordoned")),
    make("div.track", {}, make("span.size", { style: { width: width(sizeOf(node, resource)) } }), pieces, outline),
    make("span.free", {}, events ? "changed" : freeText(node, resource)),
    events && make("small.events", {}, events),
  );
}

function cell(node, { resource, chosen }) {
  const percent = Math.floor(100 * shareOf(node, resource));
  const level = percent >= 95 ? 4 : Math.floor(percent / 25);
  const title = `${node.name}: ${percent} % requested, ${freeText(node, resource)}${node.cordoned ? ", cordoned" : ""}`;
  const kind = node.cordoned || !sizeOf(node, resource) ? "unusable" : `level-${level}`;
  return make(`a.${kind}`, { href: address("node", node.name), title, "aria-current": node.name === chosen.node });
}

function legend({ isMap, asked, chosen }, hasBars) {
  const entry = (kind, text) => make("li", {}, make(`i.${kind}`), text);
  return [
    isMap && [LEVELS.map((text, level) => entry(`level-${level}`, text)), entry("unusable", "cordoned, or has none")],
    [...colours].map(([workload, colour]) => entry(colour, short(workload))),
    colours.size === COLOURS && entry("other", "others"),
    hasBars && [entry("size", "free"), asked > 0 && entry("wanted", `the request of ${short(chosen.pod)}`)],
  ];
}
