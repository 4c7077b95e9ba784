// The state of the page, and the events that change it. The address names the chosen pod, node, workload or queue.
import { drawAge } from "./age.js";
import { drawOnlyAnswer } from "./details.js";
import { byId, moveByArrow, pause } from "./dom.js";
import { drawLists, drawNamespaces } from "./lists.js";
import { drawNodes } from "./nodes.js";
import { choose, draw, followChoice, toggleRepair } from "./questions.js";
import { endSearch, openBestMatch, showMatches } from "./search.js";
import { drawSimulation } from "./simulation.js";
import { ask, saved } from "./sources.js";
import { colourTeams, jobNamesOfPods } from "./teams.js";
import { podLink } from "./words.js";

const POLL_MS = 1000;

const view = {
  run: null, // of a saved page
  state: null,
  currentAtMs: Date.now(), // when the state was last known to be current, by the browser's clock
  failure: "", // of the last request for the state
  rows: {},
  nodes: [],
  jobNames: new Map(), // by the key of a pod
  rate: null,
  resource: null,
  namespace: "",
  grouping: null, // null until the user chooses: then the nodes decide
  widths: null, // likewise
  colouring: null, // likewise
  jobOrder: { column: "", sign: 1 }, // without a column, waiting jobs come first, by turn and position
  chosen: {}, // a new object for each question, so that late answers can be told
  answer: null,
  isGone: false, // the chosen pod
  search: null, // for the chosen pod's remedies; see questions.js
  repair: null,
  progress: "",
  podsByNode: new Map(), // for the nodes that the details are about
};
let opener = null;

function take(state) {
  const { state: last, rows: lastRows } = view;
  if (state.frame === last?.frame && !saved) return;
  view.rate = state.isWhole ? null : (state.decided - last.decided) / (state.nowS - last.nowS);
  view.rows = { ...(!state.isWhole && lastRows), ...state.rows };
  view.jobNames = jobNamesOfPods(state.jobs ?? {});
  const reservations = (state.setAside ?? []).map((room) => ({ ...room, job: view.jobNames.get(room.pod) ?? room.job }));
  const setAside = Map.groupBy(reservations, (room) => room.node);
  view.nodes = Object.values(view.rows).filter(Boolean).map((node) => ({ ...node, setAside: setAside.get(node.name) }));
  view.state = state;
  colourTeams(view);
  drawNamespaces(view);
  if (!last || saved) return choose(view);
  const changed = namesOfChanged(lastRows, view.rows);
  const hasOtherRoom = JSON.stringify(last.setAside) !== JSON.stringify(state.setAside);
  if (changed.length || state.isWhole || hasOtherRoom) draw(view);
  else drawLists(view);
  followChoice(view, last, changed);
}

/** The nodes that have come, gone or changed. A whole state repeats the others. */
function namesOfChanged(before, after) {
  const differs = (row) => before[row] !== after[row] && JSON.stringify(before[row]) !== JSON.stringify(after[row]);
  return Object.keys({ ...before, ...after }).filter(differs).flatMap((row) => [before[row]?.name, after[row]?.name]).filter(Boolean);
}

async function follow() {
  const ticker = setInterval(drawAge, POLL_MS, view); // it goes on while a request hangs
  do {
    try {
      if (!document.hidden || !view.state) {
        const state = await ask("state", { since: view.state?.frame ?? 0 });
        view.currentAtMs = Date.now() - 1000 * state.ageS;
        take(state);
      }
      view.failure = "";
    } catch (error) {
      view.failure = error.message;
    }
    drawAge(view);
    await pause(POLL_MS);
  } while (view.state?.isLive ?? true);
  clearInterval(ticker);
}

function showRun(index) {
  view.run = saved.runs[index];
  take(view.run.state);
  if (saved.results) drawSimulation(saved, view.run);
}

const BUTTONS = {
  again: () => choose(view),
  run: showRun,
  close() {
    const twin = [...(opener?.section?.querySelectorAll("a") ?? [])].find((each) => each.hash === opener.hash);
    history.pushState(null, "", "#");
    (twin ?? byId("find")).focus();
    choose(view);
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
    await toggleRepair(view, view.answer.explanation.repairs[index]);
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
  else if (event.key === "Enter" && isTyping) openBestMatch(view);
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
  choose(view, () => reveal(byId("details"))); // without the answer, the page may be too short to scroll so far
  const target = byId("queue" in view.chosen ? "jobs" : "details");
  target.focus({ preventScroll: true });
  reveal(target);
});

byId("namespace").addEventListener("change", ({ target }) => {
  view.namespace = target.value;
  draw(view);
});
byId("find").addEventListener("input", () => showMatches(view));
byId("job-search").addEventListener("input", () => drawLists(view));
if (!saved) follow();
else if (!saved.runs.length) drawOnlyAnswer(saved);
else {
  if (saved.opened && !location.hash) history.replaceState(null, "", podLink(saved.opened).hash);
  showRun(0);
}
