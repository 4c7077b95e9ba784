// The search field. It finds a name as the page writes it, such as "job/train", "pod/web-1" or "web…x7k2p".
import { address, byId, fill, make, pause } from "./dom.js";
import { podOfJob, podlessWorkloads } from "./jobs.js";
import { podsLike } from "./sources.js";
import { brief, nameOf, namespaceOf, short } from "./words.js";

const MOST_MATCHES = 12;
const TYPING_MS = 200;
const OWN_KIND = /^(pod|node|queue)\//;

/** A match has the *label* and *kind* to show, an *href*, and all *names* by which a user may call it. */
function podMatch(key) {
  const names = [key, nameOf(key), `pod/${nameOf(key)}`];
  return { label: short(key), kind: "pod", href: address("pod", key), names };
}

/** *name* may begin with a kind, as in "job/train". */
function workloadMatch(namespace, name, href) {
  const bare = name.split("/").at(-1);
  const names = [name, bare, `${namespace}/${bare}`, `${namespace}/${name}`, `${name} in ${namespace}`];
  return { label: name, kind: namespace === "default" ? "job" : `job in ${namespace}`, href, names };
}

function nodeMatches({ name, rack, zone, pool }) {
  const node = { label: name, kind: "node", href: address("node", name), names: [name, `node/${name}`] };
  const places = Object.entries({ rack, zone, pool }).filter(([, place]) => place);
  return [node, ...places.map(([field, place]) => ({ ...node, kind: `node in the ${field} ${place}`, names: [place] }))];
}

function workloadMatches(state) {
  const jobs = (state.jobs?.jobs ?? []).filter((job) => podOfJob(job) && !job.name.startsWith("pod/"));
  const waiting = state.causes.flatMap((cause) => cause.workloads).filter((each) => each.name !== each.pod);
  const podless = ({ key }) => workloadMatch(namespaceOf(key), key.slice(key.indexOf("/") + 1), address("workload", key));
  return [
    ...jobs.map((job) => workloadMatch(job.namespace, job.name, address("pod", podOfJob(job)))),
    ...waiting.map((each) => workloadMatch(namespaceOf(each.name), nameOf(each.name), address("pod", each.pod))),
    ...podlessWorkloads(state).map(podless),
  ];
}

function matchesInState({ state, nodes }) {
  const queueMatch = ({ name }) => ({ label: name, kind: "queue", href: address("queue", name), names: [name, `queue/${name}`] });
  return [
    ...workloadMatches(state),
    ...(state.queues?.queues ?? []).map(queueMatch),
    ...nodes.flatMap(nodeMatches),
    ...state.decisions.map((each) => podMatch(each.pod)), // such a pod may be gone
  ];
}

/** The best of the *candidates* for the *text*: the exact names, and then the shortest. Each address appears once. */
function bestMatches(candidates, text) {
  const fits = (name) => name.includes(text) && (text.includes("/") || !OWN_KIND.test(name)); // "de" must not find "node/x"
  const rank = ({ names }) => Math.min(...[...names, ...names.map(brief)].map((name) => name.toLowerCase()).filter(fits).map((name) => name.length));
  const ranked = candidates.map((each) => ({ ...each, rank: rank(each) })).filter((each) => each.rank < Infinity);
  const byAddress = Map.groupBy(ranked.sort((a, b) => a.rank - b.rank), (each) => each.href);
  return [...byAddress.values()].slice(0, MOST_MATCHES).map(([first]) => first);
}

async function matchesFor(view, text) {
  const known = matchesInState(view);
  const inKeys = text.replace(/^pod\//, "").split("…").at(-1) || text.split("…")[0];
  const found = bestMatches([...known, ...(await podsLike(view, inKeys)).map(podMatch)], text);
  const [prefix, name] = text.split("/");
  if (found.length || !name) return found;
  // Sentences also name jobs that no list has, such as "job/train" in a large cluster. Their pods have similar names.
  const isNamespace = (await podsLike(view, `${prefix}/`)).some((key) => namespaceOf(key) === prefix);
  return isNamespace ? [] : matchesFor(view, name);
}

/** Show the matches of the field's text. Returns false if that text is empty, or has changed meanwhile. */
async function drawMatches(view) {
  const typed = byId("find").value;
  const text = typed.trim().toLowerCase();
  if (!text || !view.state) return false;
  const item = ({ label, kind, href }) => make("li", {}, make("a", { href, title: label }, brief(label)), make("small", {}, kind));
  const items = await matchesFor(view, text).then(
    (matches) => matches.map(item),
    (error) => [...bestMatches(matchesInState(view), text).map(item), make("li", {}, `No answer about pods: ${error.message}.`)],
  );
  if (typed !== byId("find").value) return false;
  fill(byId("found"), items.length ? items : make("li", {}, "Nothing has this name."));
  return true;
}

export async function showMatches(view) {
  const typed = byId("find").value;
  if (!typed.trim()) return fill(byId("found"));
  await pause(TYPING_MS);
  if (typed === byId("find").value) await drawMatches(view);
}

/** The list may still show the matches of an earlier text, so Enter searches first. */
export async function openBestMatch(view) {
  if (await drawMatches(view)) byId("found").querySelector("a")?.click();
}

export function endSearch() {
  byId("find").value = "";
  fill(byId("found"));
}
