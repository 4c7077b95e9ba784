// Labels and links. All sentences about causes and repairs come from the server.
import { address, make } from "./dom.js";

export const byName = new Intl.Collator("en", { numeric: true }).compare;
export const short = (key) => key.replace(/^default\//, "");
export const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;
export const resourceText = (resource) => (resource === "cpu" ? "CPU" : resource);
export const devicesText = (resource) => (/\/gpu$|^gpu\.[^/]+$/.test(resource) ? "GPUs" : resourceText(resource));
export const namespaceOf = (key) => key.split("/")[0];
export const isIn = (namespace, key) => !namespace || namespaceOf(key) === namespace;

const ORDINAL_ENDINGS = { one: "st", two: "nd", few: "rd", other: "th" };
export const ordinal = (number) => `${number}${ORDINAL_ENDINGS[new Intl.PluralRules("en", { type: "ordinal" }).select(number)]}`;

const CLOUD_DOMAIN = /(?<=[a-z0-9])\.[a-z0-9.-]+\.internal(?![\w/=-])/g;
const TEMPLATE_HASH = /-[b-df-hj-np-tv-xz24-9]{8,10}-(?=[b-df-hj-np-tv-xz24-9]{5}\b)/g;
const LAST_HASH = /-[b-df-hj-np-tv-xz24-9]{8,10}$/;

/** If no source has a pod's ReplicaSet, that stands for the workload, with its hash. */
export const workloadOf = (pod) => pod.workload.replace(LAST_HASH, "");
export const keyOfMissing = (missing) => missing.workload.split(" ").at(-1);
export const nameOf = (key) => key.split("/")[1];

/** A name or a sentence, without the domains of nodes and the hashes in the names of pods. Not for commands. */
export const brief = (text = "") => text.replace(CLOUD_DOMAIN, "").replace(TEMPLATE_HASH, "…");
export const podLink = (key) => make("a", { href: address("pod", key), title: key }, brief(short(key)));
export const nodeLink = (name) => make("a", { href: address("node", name), title: name }, brief(name));
export const clockText = (seconds) => new Date(seconds * 1000).toLocaleTimeString("en-GB");

/** Large amounts are rounded down to one decimal, to fit beside a bar. */
export function amountText(resource, amount) {
  const inUnits = (size) => Math.floor((10 * amount) / size) / 10;
  if (resource === "cpu") return amount % 1000 && amount < 10000 ? `${amount}m` : `${inUnits(1000)}`;
  if (!/^(memory$|ephemeral-storage$|hugepages-)/.test(resource) || amount < 1024) return `${amount}`;
  const power = Math.min(5, Math.floor(Math.log2(amount) / 10));
  return `${inUnits(1024 ** power)}${"KMGTP"[power - 1]}i`;
}

export function requestsText(requests) {
  const parts = Object.entries(requests).map(([name, amount]) => `${amountText(name, amount)} ${resourceText(name)}`);
  return parts.join(", ") || "no requests";
}

/** The two largest units, as time_text writes them in a simulation's tables. */
export function durationText(seconds) {
  const left = Math.max(0, Math.round(seconds));
  const counts = [["d", Math.floor(left / 86400)], ["h", Math.floor(left / 3600) % 24], ["m", Math.floor(left / 60) % 60], ["s", left % 60]];
  const first = counts.findIndex(([, count]) => count > 0);
  return first < 0 ? "0s" : counts.slice(first, first + 2).map(([unit, count]) => (count ? `${count}${unit}` : "")).join("");
}

/** A simulation's tables have each job's total wait, so its page omits the time since a pod's creation. */
export const showsWaits = (view) => !view.run?.name;

/** The first links, and the number of the others. */
export function someLinks(link, names, total, most = 3) {
  const shown = names.slice(0, most).flatMap((name, index) => [index > 0 && ", ", link(name)]);
  return total > most ? [...shown, ` and ${total - most} more`] : shown;
}
