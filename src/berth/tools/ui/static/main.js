// The state of the page, and all that changes it. The address names the chosen pod, node or queue.
import { drawDetails, drawOnlyAnswer } from "./details.js";
import { byId, fill, make, moveByArrow } from "./dom.js";
import { drawLists, drawNamespaces } from "./lists.js";
import { drawNodes } from "./nodes.js";
import { nodesOfRepair } from "./repairs.js";
import { drawSimulation } from "./simulation.js";
import { MOST_MATCHES, answerAbout, ask, podsLike, podsOn, saved } from "./sources.js";
import { colourTeams, jobNamesOfPods } from "./teams.js";
import { clockText, nodeLink, podLink } from "./words.js";

const POLL_MS = 1000;
const TYPING_MS = 200;

const view = {
  run: null, // of a saved page
  state: null,
  rows: {},
  nodes: [],
  jobNames: new Map(), // by the key of a pod
  rate: null,
  resource: null,
  namespace: "",
  grouping: null, // null until the user chooses: then the nodes decide
  widths: null, // likewise
  colouring: null, // likewise
  jobOrder: { column: "", sign: 1 }, // without a column, waiting jobs come first, by queue and position
  chosen: {}, // a new object for each question, so that late answers can be told
  askedS: 0,
  answer: null,
  repair: null,
  progress: "",
  podsByNode: new Map(), // for the nodes that the details are about
};
let opener = null;

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

function draw() {
  drawLists(view);
  drawDetails(view);
  drawNodes(view);
}

function take(state) {
  const last = view.state;
  if (state.frame === last?.frame && !saved) return;
  view.rate = state.isWhole ? null : (state.decided - last.decided) / (state.nowS - last.nowS);
  view.rows = Object.assign(state.isWhole ? {} : view.rows, state.rows);
  view.jobNames = jobNamesOfPods(state.jobs ?? {});
  const reservations = (state.setAside ?? []).map((room) => ({ ...room, job: view.jobNames.get(room.pod) ?? room.job }));
  const setAside = Map.groupBy(reservations, (room) => room.node);
  view.nodes = Object.values(view.rows).filter(Boolean).map((node) => ({ ...node, setAside: setAside.get(node.name) }));
  view.state = state;
  colourTeams(view);
  drawNamespaces(view);
  const waits = ({ causes }) => causes.some((cause) => cause.pods.includes(view.chosen.pod));
  if (!last || saved || waits(last) !== waits(state)) return choose();
  const changed = Object.values(state.rows);
  const hasOtherRoom = JSON.stringify(last.setAside) !== JSON.stringify(state.setAside);
  if (changed.length || state.isWhole || hasOtherRoom) draw();
  else drawLists(view);
  const outdated = changed.map((node) => node?.name).filter((name) => view.podsByNode.has(name));
  if (outdated.length) load("", () => withPodsOn(outdated));
}

async function follow() {
  do {
    try {
      if (!document.hidden || !view.state) take(await ask("state", { since: view.state?.frame ?? 0 }));
      fill(byId("problem"));
    } catch (error) {
      fill(byId("problem"), `No update${view.state ? ` since ${clockText(view.state.nowS)}` : ""}: ${error.message}. Trying again.`);
    }
    await pause(POLL_MS);
  } while (view.state?.isLive ?? true);
}

/** `question` returns new fields for the view. Returns false if it fails, or if the user has chosen something else. */
async function load(progress, question) {
  const { chosen } = view;
  view.progress = progress || view.progress;
  drawDetails(view);
  const fields = await question().catch((error) => ({ progress: `No answer: ${error.message}.` }));
  if (chosen !== view.chosen) return false;
  Object.assign(view, progress && { progress: "" }, fields);
  draw();
  return !fields.progress;
}

async function withPodsOn(names) {
  const loaded = [];
  for (const name of names) loaded.push([name, await podsOn(view, name)]);
  return { podsByNode: new Map([...view.podsByNode, ...loaded]) };
}

async function choose(answered) {
  const chosen = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  Object.assign(view, { chosen, askedS: view.state.nowS, answer: null, repair: null, podsByNode: new Map() });
  byId("details").scrollTop = 0;
  if (!chosen.pod) return chosen.node ? load("Asking…", () => withPodsOn([chosen.node])) : draw();
  const about = (path) => async () => {
    const answer = await answerAbout(view, chosen.pod, path);
    const { node, nodes, because } = answer.explanation;
    const resource = (path === "pod" && because.resource) || view.resource;
    const nearest = node ? [node] : (nodes?.[0].names.slice(0, 3) ?? []);
    return { answer, resource, ...(await withPodsOn(nearest)) };
  };
  if (!(await load("Asking…", about("pod")))) return;
  answered?.();
  if (!saved && view.answer.explanation.state === "waiting") {
    await load("Searching for remedies…", about("repairs"));
  }
}

function showRun(index) {
  view.run = saved.runs[index];
  take(view.run.state);
  if (saved.results) drawSimulation(saved, view.run);
}

async function find() {
  const typed = byId("find").value;
  const text = typed.trim().toLowerCase();
  if (!text || !view.state) return fill(byId("found"));
  await pause(TYPING_MS);
  if (typed !== byId("find").value) return;
  const item = (link, kind) => make("li", {}, link, make("small", {}, kind));
  const nodes = view.nodes.filter((node) => node.name.includes(text)).sort((a, b) => a.name.length - b.name.length).slice(0, MOST_MATCHES);
  const pods = await podsLike(view, text).then(
    (keys) => keys.map((key) => item(podLink(key), "pod")),
    (error) => [item(`No answer about pods: ${error.message}.`)],
  );
  const items = [...nodes.map((node) => item(nodeLink(node.name), "node")), ...pods];
  if (typed === byId("find").value) fill(byId("found"), items.length ? items : item("Nothing has this name."));
}

function endSearch() {
  byId("find").value = "";
  fill(byId("found"));
}

const BUTTONS = {
  again: () => choose(),
  run: showRun,
  close() {
    const twin = [...(opener?.section?.querySelectorAll("a") ?? [])].find((each) => each.hash === opener.hash);
    history.pushState(null, "", "#");
    (twin ?? byId("find")).focus();
    choose();
  },
  resource(name) {
    view.resource = name;
    drawNodes(view);
  },
  grouping(field) {
    view.grouping = field;
    drawNodes(view);
  },
  colouring(name) {
    view.colouring = name;
    drawNodes(view);
  },
  sortJobs(column) {
    view.jobOrder = { column, sign: column === view.jobOrder.column ? -view.jobOrder.sign : 1 };
    drawLists(view);
  },
  widths(name) {
    view.widths = name;
    drawNodes(view);
  },
  async repair(index) {
    const repair = view.answer.explanation.repairs[index];
    await load("", async () => (repair === view.repair ? { repair: null } : { repair, ...(await withPodsOn(nodesOfRepair(repair))) }));
    document.querySelector(".touched")?.scrollIntoView({ block: "nearest" });
  },
};

addEventListener("click", ({ target }) => {
  const [button, link] = [target.closest("button"), target.closest("a")];
  if (button) BUTTONS[button.name](button.value);
  if (link && !link.closest("#details")) opener = { section: link.closest("section"), hash: link.hash };
  if (view.chosen.pod && link?.hash === location.hash) reveal(byId("details")); // the address stays, so no event follows
  if (target !== byId("find")) endSearch();
});

addEventListener("keydown", (event) => {
  const isTyping = event.target === byId("find");
  if (event.key === "Escape" && byId("find").value) endSearch();
  else if (event.key === "Escape" && !byId("details").hidden) BUTTONS.close();
  else if (event.key === "Enter" && isTyping) byId("found").querySelector("a")?.click();
  else if (event.key === "/" && !event.target.matches("input")) {
    event.preventDefault();
    byId("find").focus();
  } else moveByArrow(event);
});

/** An answer that begins in the lower half of the screen is easily missed. */
function reveal(target) {
  const { top } = target.getBoundingClientRect();
  const isInView = getComputedStyle(target).position === "sticky" && top >= 0 && top < innerHeight / 2;
  if (!isInView) target.scrollIntoView();
}

addEventListener("hashchange", () => {
  if (!view.state) return;
  choose(() => reveal(byId("details"))); // without the answer, the page may be too short to scroll so far
  const target = byId("queue" in view.chosen ? "jobs" : "details");
  target.focus({ preventScroll: true });
  reveal(target);
});

byId("namespace").addEventListener("change", ({ target }) => {
  view.namespace = target.value;
  draw();
});
byId("find").addEventListener("input", find);
byId("job-search").addEventListener("input", () => drawLists(view));
if (!saved) follow();
else if (!saved.runs.length) drawOnlyAnswer(saved);
else {
  if (saved.opened && !location.hash) history.replaceState(null, "", podLink(saved.opened).hash);
  showRun(0);
}
