// Asks about the chosen pod or node, and keeps the answer current while the cluster changes.
//
// An explanation is cheap, so the page renews it. A search for remedies may read the whole cluster, so the page repeats
// it only for a new cause. `view.search` has the *answer* of the last search, the plain answer that it began *from*,
// and what has changed since.
import { drawDetails } from "./details.js";
import { byId } from "./dom.js";
import { drawLists } from "./lists.js";
import { drawNodes } from "./nodes.js";
import { nodesOfRepair } from "./repairs.js";
import { answerAbout, podsOn, saved } from "./sources.js";

const RENEW_MS = 5000; // each explanation costs the scheduler a cycle
const PAUSE_PER_SEARCH = 10; // times its duration, so that an open page leaves the API server mostly alone

let askedAtMs = 0;
let busyWith = null; // the choice about which a question is under way

export function draw(view) {
  drawLists(view);
  drawDetails(view);
  drawNodes(view);
}

/** `question` returns new fields for the view. Returns false if it fails, or if the user has chosen something else. */
async function load(view, progress, question) {
  const { chosen } = view;
  view.progress = progress || view.progress;
  drawDetails(view);
  const fields = await question().catch((error) => ({ progress: `No answer: ${error.message}.` }));
  if (chosen !== view.chosen) return false;
  Object.assign(view, progress && { progress: "" }, fields);
  draw(view);
  return !fields.progress;
}

async function withPodsOn(view, names) {
  const loaded = [];
  for (const name of names) loaded.push([name, await podsOn(view, name)]);
  return { podsByNode: new Map([...view.podsByNode, ...loaded]) };
}

export async function choose(view, answered) {
  const chosen = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  Object.assign(view, { chosen, answer: null, isGone: false, search: null, repair: null, podsByNode: new Map() });
  byId("details").scrollTop = 0;
  if (chosen.pod) return explainPod(view, "Asking…", answered);
  return chosen.node ? load(view, "Asking…", () => withPodsOn(view, [chosen.node])) : draw(view);
}

export function toggleRepair(view, repair) {
  return load(view, "", async () => (repair === view.repair ? { repair: null } : { repair, ...(await withPodsOn(view, nodesOfRepair(repair))) }));
}

/** Update the details after a new state has replaced the *last* one. *changed* has the names of the nodes that differ. */
export function followChoice(view, last, changed) {
  const { pod } = view.chosen;
  const outdated = changed.filter((name) => view.podsByNode.has(name));
  if (changed.length && view.search) view.search.hasNewNodes = true;
  if (outdated.length) load(view, "", () => withPodsOn(view, new Set(outdated)));
  else drawDetails(view);
  if (!pod) return;
  const listedCause = ({ causes }) => causes.find((cause) => cause.pods.includes(pod))?.text;
  const hasNews = listedCause(last) !== listedCause(view.state) || changed.includes(view.answer?.explanation.node);
  if (hasNews || Date.now() - askedAtMs >= RENEW_MS) explainPod(view, "");
}

async function explainPod(view, progress, answered) {
  const { chosen } = view;
  if (busyWith === chosen) return;
  busyWith = chosen;
  askedAtMs = Date.now();
  let plain;
  const isAnswered = await load(view, progress, async () => {
    plain = await answerAbout(view, chosen.pod);
    const pods = await withPodsOn(view, nearestNodes(plain).filter((name) => !view.podsByNode.has(name)));
    if (chosen !== view.chosen) return {};
    const { search } = view;
    if (search && causeKey(search.from) !== causeKey(plain)) Object.assign(search, { answer: null, hasNewCause: true });
    return { ...pods, ...fieldsFor(view, plain), ...(!search?.isRunning && { progress: "" }) };
  });
  if (busyWith === chosen) busyWith = null;
  if (!isAnswered) return;
  answered?.();
  const needsSearch = !view.search || (view.search.hasNewCause && Date.now() >= view.search.nextAtMs);
  if (!saved && isPending(plain) && needsSearch) await searchRemedies(view, plain);
}

const isPending = (answer) => answer?.explanation.state === "waiting";

function nearestNodes(answer) {
  const { node, nodes } = answer?.explanation ?? {};
  return node ? [node] : (nodes?.[0].names.slice(0, 3) ?? []);
}

function causeKey(answer) {
  const { state, because, finding, cause } = answer?.explanation ?? {};
  return JSON.stringify([state, because?.kind, because?.subject, because?.resource, finding?.clause ?? cause]);
}

/** The fields of the view for a new *plain* answer. The remedies of the last search stay while they are valid. */
function fieldsFor({ answer, search, resource }, plain) {
  if (search?.answer) return { answer: withRemedies(plain, search) };
  const lacking = !answer && plain?.explanation.because.resource;
  return { answer: plain, isGone: !plain, search: isPending(plain) ? search : null, repair: null, resource: lacking || resource };
}

/** A search may know more about the cause than a plain answer does, so its texts stay until the plain ones change. */
function withRemedies(plain, { from, answer }) {
  const { cause, nodes } = plain.explanation;
  const explanation = { ...answer.explanation, nodes, ...(cause !== from.explanation.cause && { cause }) };
  const hasSameFacts = JSON.stringify(plain.facts) === JSON.stringify(from.facts);
  return { ...plain, explanation, facts: hasSameFacts ? answer.facts : plain.facts };
}

async function searchRemedies(view, from) {
  const beganMs = Date.now();
  const search = { from, answer: null, failure: "", isRunning: true, hasNewCause: false, hasNewNodes: false, nextAtMs: Infinity };
  view.search = search;
  await load(view, "Searching for remedies…", async () => {
    const answer = await answerAbout(view, view.chosen.pod, "repairs").catch((error) => {
      search.failure = error.message;
    });
    if (!answer || search !== view.search || search.hasNewCause) return {};
    search.answer = answer;
    return { answer };
  });
  search.isRunning = false;
  search.nextAtMs = Date.now() + PAUSE_PER_SEARCH * (Date.now() - beganMs);
}
