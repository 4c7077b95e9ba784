// Labels and links. All sentences about causes and repairs come from the server.
import { address, make } from "./dom.js";

export const byName = new Intl.Collator("en", { numeric: true }).compare;
export const short = (key) => key.replace(/^default\//, "");
export const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;
export const resourceText = (resource) => (resource === "cpu" ? "CPU" : resource);
export const podLink = (key) => make("a", { href: address("pod", key) }, short(key));
const hostText = (name) => name.replace(/\..+\.internal$/, ""); // the long domains of clouds
export const nodeLink = (name) => make("a", { href: address("node", name), title: name }, hostText(name));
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

export function durationText(seconds) {
  const [unit, size] = [["d", 86400], ["h", 3600], ["min", 60]].find(([, each]) => seconds >= 2 * each) ?? ["s", 1];
  return `${Math.max(0, Math.floor(seconds / size))} ${unit}`;
}

/** The first links, and the number of the others. */
export function someLinks(link, names, total, most = 3) {
  const shown = names.slice(0, most).flatMap((name, index) => [index > 0 && ", ", link(name)]);
  return total > most ? [...shown, ` and ${total - most} more`] : shown;
}
