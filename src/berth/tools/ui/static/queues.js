// The queues of teams: a bar for each resource, with the guarantee, what is used and borrowed, and the limit.
import { address, byId, fill, make } from "./dom.js";
import { teamColour, teamSwatch } from "./teams.js";
import { amountText, brief, counted, durationText, ordinal, podLink, resourceText } from "./words.js";

const LEAST_SHOWN = 0.0005; // less would read 0.0 %
const KIND_OF_GROUP = /^[a-z]+:/; // as in volcano:team/job
const percentText = (part) => `${(100 * part).toFixed(1)}\u00a0%`;

export function drawQueues({ queues = [], faults = [], notes = [] }, waits, hasWait) {
  byId("queues").hidden = !queues.length;
  const amounts = queues.flatMap((queue) => queue.resources);
  const scales = new Map();
  for (const { resource, used, guaranteed = 0, limit = 0 } of amounts) {
    scales.set(resource, Math.max(scales.get(resource) ?? 1, used, guaranteed, limit));
  }
  fill(byId("teams"), queues.map((queue) => queueItem(queue, scales, waits.get(queue.name), hasWait)));
  fill(
    byId("quota-notes"),
    faults.map(({ object, text }) => make("li.warm", {}, `${object}: ${text}`)),
    notes.map((note) => make("li.quiet", {}, note)),
  );
}

function queueItem({ name, object, depth, share, weight = 1, past = 0, namespaces = [], waiting, turn, next, nextJob, resources, notes = [] }, scales, waits, hasWait) {
  return make(
    "li",
    {},
    make(
      "div",
      { style: { paddingLeft: `${depth}rem` } },
      make("a", { href: address("queue", name), title: `${object}: show its jobs` }, teamSwatch(name), make("b", {}, name)),
    ),
    make(
      "div",
      {},
      resources.map((each) => quotaBar(each, scales.get(each.resource), teamColour(name))),
      (share > 0 || past >= LEAST_SHOWN) && make("small.share", {}, borrowingText(share * weight, past * weight)),
      notes.length > 0 && make("small", {}, notes.map((note) => `It ${note}.`).join(" ")),
      namespaces.length > 0 && make("small", {}, `Historical usage: ${namespaces.map((each) => `${each.namespace} ${percentText(each.past)}`).join(", ")}`),
    ),
    make(
      "div.turn",
      {},
      waiting > 0 && make("small.warm", {}, `${counted(waiting, "pod")} ${waiting === 1 ? "waits" : "wait"}`, waits?.gpus > 0 && ` for ${counted(waits.gpus, "GPU")}`, hasWait && waits && `, oldest wait ${durationText(waits.oldestS)}`),
      turn > 0 && make("small", {}, `${ordinal(turn)} queue in line: `, KIND_OF_GROUP.test(next) ? brief(nextJob || next.replace(KIND_OF_GROUP, "group ")) : podLink(next)),
    ),
  );
}

/** Both numbers are dominant-resource shares of the cluster. */
function borrowingText(share, past) {
  const average = `has borrowed ${percentText(past)}${share ? "" : " of the cluster"} on average (its historical usage)`;
  if (!share) return `It ${average}.`;
  return `It borrows ${percentText(share)} of the cluster${past >= LEAST_SHOWN ? `, and ${average}` : ""}.`;
}

function quotaBar({ resource, used, borrowed, guaranteed, limit }, scale, colour) {
  const percent = (amount) => `${(100 * amount) / scale}%`;
  const part = (name, from, size) => size > 0 && make(`i.${name}`, { style: { left: percent(from), width: percent(size) } });
  const words = (amount, noun) => amount !== undefined && `${amountText(resource, amount)} ${noun}`;
  const texts = [words(used, "used"), words(guaranteed, "guaranteed"), borrowed > 0 && words(borrowed, "borrowed"), words(limit, "at most")];
  return make(
    "div.quota",
    {},
    make("p", { "aria-hidden": true }, part("allowed", 0, limit ?? scale), part(`owned.${colour}`, 0, used - borrowed), part(`borrowed.on-loan.${colour}`, used - borrowed, borrowed), part("guaranteed", 0, guaranteed)),
    make("small", {}, `${resourceText(resource)}: ${texts.filter(Boolean).join(", ")}`),
  );
}
