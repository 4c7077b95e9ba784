// The nodes, as bars of pods, as thin strips of pods, or as a map of cells, depending on their number.
import { address, byId, choices, fill, make } from "./dom.js";
import { undrawnText, withRepair } from "./repairs.js";
import { assignColours, teamColour, teamsOfPods, totalsOf } from "./teams.js";
import { amountText, brief, byName, counted, devicesText, isIn, nameOf, namespaceOf, nodeLink, requestsText, resourceText, short, workloadOf } from "./words.js";

const MOST_FULL_BARS = 12; // they fill a screen; more nodes become strips
const MOST_TICKS = 16; // GPUs of a node that are still wide enough to count
const LEVELS = ["below 25 %", "from 25 %", "from 50 %", "from 75 %", "from 95 %"];
const MOST_UNEQUAL = 2; // if sizes differ by more, the small bars would lose their labels
const MOST_OVERHANG = 1.15; // a huge waiting pod must not squeeze the bars
const workloadColours = new Map();

const sizeOf = (node, resource) => node.allocatable[resource] ?? 0;
const freeOf = (node, resource) => node.free[resource] ?? 0;
const usedOf = (node, resource) => sizeOf(node, resource) - freeOf(node, resource);
const shareOf = (node, resource) => usedOf(node, resource) / (sizeOf(node, resource) || 1);
const requestOf = (pod, resource) => (resource === "pods" ? 1 : (pod.requests[resource] ?? 0));
const besideBar = (resource, amount) => amountText(resource, amount).replace(/\d$/, resource === "cpu" ? "$& CPU" : "$&");
const largest = (numbers) => numbers.reduce((a, b) => Math.max(a, b), 0);
const legendEntry = (kind, text) => make("li", {}, make(`i.${kind}`), text);
const asideOf = (node, resource) => roomsOf(node, resource).reduce((sum, room) => sum + room.amount, 0);
const taintsOf = (node) => node.taints ?? [];

export function drawNodes(view) {
  const offered = [...new Set(["cpu", ...view.nodes.flatMap((node) => Object.keys(node.allocatable))])];
  const gpus = offered.filter((each) => Object.hasOwn(view.state.gpus?.states ?? {}, each));
  const isInUse = (device) => device.includes("/") && view.nodes.some((node) => usedOf(node, device) > 0);
  const resource = offered.includes(view.resource) ? view.resource : (gpus.find(isInUse) ?? gpus[0] ?? offered.find(isInUse) ?? "cpu");
  const found = view.answer?.explanation;
  const known = view.nodes.map((node) => (view.podsByNode.has(node.name) ? { ...node, pods: view.podsByNode.get(node.name) } : node));
  const all = view.repair ? withRepair(known, view.answer.use, view.repair) : known;
  const isShown = (node) => !resource.includes("/") || sizeOf(node, resource) > 0 || node.name === view.chosen.node || node.events?.length > 0;
  const nodes = all.filter(isShown);
  const teams = teamsOfPods(view.state.jobs ?? {});
  const hasTeams = new Set([...teams.values()].map((each) => each.team)).size > 1 || view.state.queues?.queues?.length > 0;
  const colouring = view.colouring ?? (gpus.includes(resource) ? "team" : "job");
  const isByTeam = hasTeams && colouring === "team";
  const colourKey = (pod) => (isByTeam ? (teams.get(pod.pod)?.team ?? namespaceOf(pod.pod)) : workloadOf(pod));
  const placesAfter = new Map(view.run ? nodes.map(({ name, zone, pool, rack }) => [name, { zone, pool, rack }]) : []);
  const wasInUse = view.run?.before.some((node) => usedOf(node, resource) > 0);
  const before = (wasInUse ? view.run.before : []).filter(isShown).map((node) => ({ ...placesAfter.get(node.name), ...node }));
  const { isMap } = view.state;
  const isCompact = isMap || nodes.length > MOST_FULL_BARS;
  const barred = isCompact ? nodes.filter((node) => view.podsByNode.has(node.name) || node.events?.length) : nodes;
  const isColouredMap = isMap && isByTeam && view.state.hasPods;
  const coloured = isMap && !isColouredMap ? barred : nodes;
  const allBarred = isMap ? barred : [...nodes, ...before];
  const asked = found?.state === "waiting" && !view.repair ? requestOf(view.answer.use, resource) : 0;
  const sizes = allBarred.map((node) => sizeOf(node, resource)).filter(Boolean);
  const areUnequal = new Set(sizes.map((size) => amountText(resource, size))).size > 1;
  const widths = view.widths ?? (largest(sizes) > MOST_UNEQUAL * Math.min(...sizes) ? "equal" : "scale");
  const fields = ["rack", "pool", "zone"].filter((field) => new Set(nodes.map((node) => node[field] ?? "")).size > 1);
  const grouping = fields.find((field) => field === view.grouping || (view.grouping === null && (isCompact || field === "rack"))) ?? "";
  const look = {
    resource,
    asked,
    isMap,
    isCompact,
    isColouredMap,
    nameLength: largest(nodes.map((node) => brief(node.name).length)),
    isByTeam,
    isGpu: gpus.includes(resource),
    grouping,
    fields,
    areUnequal,
    chosen: view.chosen,
    colourKey,
    colourOf: (pod) => (isByTeam ? teamColour(colourKey(pod)) : (workloadColours.get(colourKey(pod)) ?? "other")),
    borrows: (pod) => isByTeam && teams.get(pod.pod)?.isBorrowed,
    verdicts: new Map(found?.nodes?.flatMap((kind) => kind.names.map((name) => [name, kind.no]))),
    scaleOf: scaleFor(allBarred, resource, asked, widths === "equal"),
  };
  if (!isByTeam) colourWorkloads(allBarred, look, view.namespace);
  const omitted = all.length - nodes.length;
  fill(byId("resources"), choices("resource", offered.map((each) => [each, resourceText(each)]), resource));
  fill(byId("groupings"), fields.length > 0 && choices("grouping", [["", "all"], ...fields.map((field) => [field, `by ${field}`])], grouping));
  fill(byId("colourings"), hasTeams && choices("colouring", [["job", "colour by job"], ["team", "colour by team"]], colouring));
  fill(byId("widths"), areUnequal && choices("widths", [["equal", "equal widths"], ["scale", "to scale"]], widths));
  fill(byId("room"), view.state.knowsNodes ? roomText(view.nodes.filter(isShown), resource) : "You may not list the nodes.", omitted > 0 && ` Not shown: ${counted(omitted, "node")} with none.`);
  fill(byId("drawn"), view.repair && [make("b", {}, "What if: "), `${brief(view.repair.text)}. `, undrawnText(view.repair, found.group)]);
  fill(byId("board"), before.length > 0 && make("h3", {}, "After"), board(nodes, barred, look));
  const earlier = before.length > 0 && board(before, isCompact ? [] : before, { ...look, asked: 0, verdicts: new Map() });
  fill(byId("before"), earlier && (isCompact ? make("details", {}, make("summary", {}, "Before"), earlier) : [make("h3", {}, "Before"), earlier]));
  fill(byId("legend"), coloured.length > 0 && barLegend(coloured, look));
}

/** Returns the function that gives the amount which fills a node's whole line. */
function scaleFor(nodes, resource, asked, isEqual) {
  const widest = largest(nodes.map((node) => sizeOf(node, resource))) || 1;
  const whole = (node) => (isEqual && sizeOf(node, resource)) || widest;
  const overhang = Math.min(MOST_OVERHANG, largest([1, ...nodes.map((node) => (usedOf(node, resource) + asked) / whole(node))]));
  return (node) => whole(node) * overhang;
}

/** The rooms that are set aside on a node, each with the *amount* of it that is free already. */
export function roomsOf(node, resource) {
  let left = Math.max(0, freeOf(node, resource));
  const rooms = (node.setAside ?? []).map((room) => {
    const amount = Math.min(left, room.requests[resource] ?? 0);
    left -= amount;
    return { ...room, amount, text: `reserved for ${room.job}` };
  });
  return rooms.filter((room) => room.amount > 0);
}

function roomText(nodes, resource) {
  if (!nodes.length) return "The cluster has no nodes.";
  const open = nodes.filter((node) => !node.cordoned);
  const free = open.map((node) => Math.max(0, freeOf(node, resource)) - asideOf(node, resource));
  const aside = open.reduce((sum, node) => sum + asideOf(node, resource), 0);
  const total = free.reduce((a, b) => a + b, 0);
  const amount = (each) => `${amountText(resource, each)} ${each === 1 ? resourceText(resource) : devicesText(resource)}`;
  const where = counted(free.length, free.length < nodes.length ? "uncordoned node" : "node");
  const most = total > 0 ? `, at most ${amountText(resource, largest(free))} on one` : "";
  return `${amount(total)} free on ${where}${most}.${aside ? ` ${amountText(resource, aside)} more are reserved for jobs.` : ""}`;
}

function colourWorkloads(nodes, { resource, colourKey }, namespace) {
  const pods = nodes.flatMap((node) => node.pods).filter((pod) => pod.mark !== "placed" && isIn(namespace, pod.pod) && requestOf(pod, resource) > 0);
  assignColours(workloadColours, totalsOf(pods.map((pod) => [colourKey(pod), requestOf(pod, resource)])));
}

function board(nodes, barred, look) {
  const rank = (node) => (sizeOf(node, look.resource) ? shareOf(node, look.resource) : -1);
  const ordered = (some) => some.toSorted((a, b) => rank(b) - rank(a) || byName(a.name, b.name));
  const bars = (some) => ordered(some).map((node) => bar(node, look));
  const groups = groupsOf(nodes, look);
  if (!look.isCompact) return make("ul.bars", {}, groups.map(([head, some]) => [head && make("li.group", {}, head), ...bars(some)]));
  const small = (some) => (look.isMap ? make("div.map", {}, some.map((node) => cell(node, look))) : make("ul.strips", {}, some.map((node) => strip(node, look))));
  const blocks = groups.map(([head, some]) => make("div", {}, head && make("p.group", {}, head), small(ordered(some))));
  return [make("ul.bars", {}, bars(barred)), look.isMap && mapLegend(look), make(groups.length > 1 ? "div.blocks" : "div", {}, blocks)];
}

/** The heading and the nodes of each group. Without a grouping, there is one group, which has no heading. */
function groupsOf(nodes, { grouping, resource, isCompact }) {
  if (!grouping) return [[null, nodes]];
  const groups = [...Map.groupBy(nodes, (node) => node[grouping] ?? "")].sort(([a], [b]) => byName(a, b));
  const head = (name, some) => make("span", {}, make("b", {}, name || `no ${grouping}`), " ", make("span.quiet", {}, isCompact ? idleText(some, resource) : roomText(some, resource)));
  return groups.map(([name, some]) => [head(name, some), some]);
}

function idleText(nodes, resource) {
  const open = nodes.filter((node) => !node.cordoned);
  const aside = open.reduce((sum, node) => sum + asideOf(node, resource), 0);
  const free = open.reduce((sum, node) => sum + Math.max(0, freeOf(node, resource)), -aside);
  return `${besideBar(resource, free)} free${aside ? `, ${besideBar(resource, aside)} reserved` : ""}`;
}

function freeText(node, resource) {
  const aside = asideOf(node, resource);
  const free = freeOf(node, resource) - aside;
  if (aside) return `${besideBar(resource, free)} free, ${besideBar(resource, aside)} reserved`;
  return free || sizeOf(node, resource) ? `${besideBar(resource, Math.abs(free))} ${free < 0 ? "over" : "free"}` : "has none";
}

/** The outline of a request may fit although a filter refuses the node. */
function refusalText(verdicts, resource, lack) {
  const text = (no) => (lack > 0 && no.reasons.includes(`Insufficient ${resource}`) ? `${besideBar(resource, lack)} short` : no.plugin);
  return verdicts.filter((no) => no.code !== "Skip").map(text).join(", ");
}

const refusalOf = (node, { verdicts, resource, asked }) => refusalText(verdicts.get(node.name) ?? [], resource, asked - freeOf(node, resource));

/** The pods and reservations of a node, and the outline of the chosen pod's request. */
function track(node, look) {
  const { resource, asked, chosen } = look;
  const width = (amount) => `${(100 * amount) / look.scaleOf(node)}%`;
  const pods = node.pods.filter((pod) => requestOf(pod, resource) > 0);
  pods.sort((a, b) => byName(a.mark ?? "", b.mark ?? "") || byName(look.colourKey(a), look.colourKey(b)) || byName(a.workload, b.workload) || byName(a.pod, b.pod));
  const pieces = pods.map((pod) => {
    const label = `${short(pod.pod)}: ${requestsText(pod.requests)}${look.borrows(pod) ? ", borrowed" : ""}`;
    const attributes = { href: address("pod", pod.pod), title: label, "aria-label": label, "aria-current": pod.pod === chosen.pod };
    const style = { width: width(requestOf(pod, resource)) };
    const job = nameOf(workloadOf(pod));
    const text = look.isByTeam ? [look.colourKey(pod), make("small", {}, job)] : job;
    return make(`a.piece.${look.colourOf(pod)}.${pod.mark ?? ""}.${look.borrows(pod) ? "on-loan" : ""}`, { ...attributes, style }, make("span", {}, text));
  });
  const rooms = roomsOf(node, resource).map(({ pod, text, amount }) => {
    const attributes = { href: address("pod", pod), title: `${text} in ${namespaceOf(pod)}`, style: { width: width(amount) } };
    return make("a.piece.aside", attributes, make("span", {}, text));
  });
  const outline = asked > 0 && make("span.wanted", { title: refusalOf(node, look), style: { width: width(asked) } });
  const size = sizeOf(node, resource);
  const ticks = look.isGpu && size <= MOST_TICKS && { backgroundSize: `${100 / size}%` };
  const whole = make(`span.size.${ticks ? "ticks" : ""}`, { style: { width: width(size), ...ticks } }, look.isCompact && node.cordoned && "cordoned");
  return make("div.track", {}, whole, pieces, rooms, outline);
}

/** A node that a repair changes shows no free amount, because the proof gives none. */
function bar(node, look) {
  const { resource, asked, chosen } = look;
  const refusal = refusalOf(node, look);
  const size = sizeOf(node, resource);
  const events = node.events?.join(" · ");
  return make(
    events ? "li.bar.touched" : "li.bar",
    { "aria-current": node.name === chosen.node },
    make("span.name", {}, nodeLink(node.name), nodeMarks(node, look), asked > 0 && refusal && make("small.refusal", {}, refusal)),
    track(node, look),
    make("span.free", {}, events ? "changed" : freeText(node, resource), look.areUnequal && size > 0 && make("small", {}, `of ${besideBar(resource, size)}`)),
    events && make("small.events", {}, events),
  );
}

/** Rack, zone and pool are left out if all nodes share them, or if the heading names them. */
function nodeMarks(node, { fields, grouping, isCompact }) {
  const place = fields.filter((field) => isCompact || field !== grouping).map((field) => node[field]).filter(Boolean);
  const taint = (text) => make("small.warm", { title: text }, `taint ${text.replace(/^node(-role)?\.kubernetes\.io\/|:NoSchedule$/g, "")}`);
  return [place.length > 0 && make("small", {}, place.join(" · ")), node.cordoned && make("small.warm", {}, "cordoned"), taintsOf(node).map(taint)];
}

function nodeTitle(node, resource) {
  const marks = [node.cordoned && "cordoned", ...taintsOf(node).map((text) => `taint ${text}`)].filter(Boolean);
  return [`${node.name}: ${Math.floor(100 * shareOf(node, resource))} % requested`, freeText(node, resource), ...marks].join(", ");
}

function strip(node, look) {
  const title = [nodeTitle(node, look.resource), look.asked > 0 && refusalOf(node, look)].filter(Boolean).join("; ");
  const name = make(node.cordoned ? "a.warm" : "a", { href: address("node", node.name), title }, brief(node.name));
  const style = { gridTemplateColumns: `min(${look.nameLength + 2}ch, 50%) minmax(0, 1fr)` }; // equal for all, so that the strips align
  return make("li.strip", { style, "aria-current": node.name === look.chosen.node }, make(`span.name.${taintsOf(node).length ? "tainted" : ""}`, {}, name), track(node, look));
}

function cell(node, look) {
  const { resource, chosen, isColouredMap } = look;
  const percent = Math.floor(100 * shareOf(node, resource));
  const shade = isColouredMap ? "size" : `level-${percent >= 95 ? 4 : Math.floor(percent / 25)}`;
  const isUsable = !node.cordoned && sizeOf(node, resource) > 0;
  const attributes = { href: address("node", node.name), title: nodeTitle(node, resource), "aria-current": node.name === chosen.node };
  return make(`a.${isUsable ? shade : "unusable"}.${taintsOf(node).length ? "tainted" : ""}`, attributes, isUsable && isColouredMap && cellParts(node, look));
}

function cellParts(node, { resource, colourOf }) {
  const amounts = totalsOf([...node.pods.map((pod) => [colourOf(pod), requestOf(pod, resource)]), ["aside", asideOf(node, resource)]]);
  return [...amounts].map(([kind, amount]) => amount > 0 && make(`i.${kind}`, { style: { width: `${(100 * amount) / sizeOf(node, resource)}%` } }));
}

function mapLegend({ isColouredMap }) {
  const levels = [make("li", {}, "Requested:"), LEVELS.map((text, level) => legendEntry(`level-${level}`, text))];
  const others = [legendEntry("level-0.tainted", "tainted"), legendEntry("unusable", "cordoned, or has none")];
  return make("ul.legend", { "aria-label": "Shades" }, isColouredMap ? make("li", {}, "Each square is a node.") : levels, others);
}

function barLegend(nodes, { asked, chosen, resource, colourKey, colourOf, borrows, isByTeam, isMap, isCompact }) {
  const pods = nodes.flatMap((node) => node.pods).filter((pod) => requestOf(pod, resource) > 0 && pod.mark !== "placed");
  const named = new Map(pods.filter((pod) => colourOf(pod) !== "other").map((pod) => [colourKey(pod), colourOf(pod)]));
  const namesakes = Map.groupBy(named.keys(), nameOf);
  const label = (key) => (isByTeam || namesakes.get(nameOf(key)).length > 1 ? key : nameOf(key));
  return [
    [...named].sort(([, a], [, b]) => byName(a, b)).map(([key, colour]) => legendEntry(colour, label(key))),
    pods.some((pod) => colourOf(pod) === "other") && legendEntry("other", "others"),
    !isMap && pods.some(borrows) && legendEntry("other.on-loan", "a job that borrows"),
    nodes.some((node) => asideOf(node, resource)) && legendEntry("aside", "reserved"),
    legendEntry("size", "free"),
    isCompact && !isMap && nodes.some((node) => taintsOf(node).length) && legendEntry("tainted", "tainted"),
    asked > 0 && legendEntry("wanted", `the request of ${brief(short(chosen.pod))}`),
  ];
}
