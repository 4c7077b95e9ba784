// The totals of the GPUs: which teams use them, why the others are idle, and how many are waited for.
import { byId, fill, make } from "./dom.js";
import { teamColour, useByTeam } from "./teams.js";
import { byName, counted, durationText, showsWaits } from "./words.js";

const IDLE_STATES = { held: "reserved for waiting jobs", kept: "reserved for expected pods", unavailable: "on cordoned or unready nodes", free: "free" };

export function drawGpus(view) {
  const resources = Object.entries(view.state.gpus?.states ?? {});
  const totals = ([resource, counts], index) => gpuTotals(view, resource, counts, index === 0 && demandText(view.state, showsWaits(view)));
  byId("gpus").hidden = !resources.length;
  fill(byId("gpus"), resources.map(totals));
}

function demandText({ gpus, jobs, nowS }, hasWait) {
  if (!gpus.waiting) return make("p.quiet", {}, "No pod waits for a GPU.");
  const waiting = (jobs?.jobs ?? []).filter((job) => job.waiting.length && job.gpus);
  const who = waiting.length ? `${counted(waiting.length, "job")} ${waiting.length === 1 ? "waits" : "wait"}` : "Pods wait";
  const oldestS = waiting.filter((job) => !job.running.length).reduce((most, job) => Math.max(most, nowS - Date.parse(job.created) / 1000 || 0), 0);
  return make("p.warm", {}, make("b", {}, `${who} for ${counted(gpus.waiting, "GPU")}`), hasWait && oldestS >= 1 && `, oldest wait ${durationText(oldestS)}`);
}

/** The parts of the used GPUs. Teams without a colour of their own share a part. */
function usedParts(view, resource, used) {
  const teams = [...useByTeam(view, resource)].map(([text, count]) => ({ kind: teamColour(text), text, count }));
  const named = teams.filter((part) => part.kind !== "other").sort((a, b) => b.count - a.count || byName(a.text, b.text));
  const rest = named.reduce((left, part) => left - part.count, used);
  if (!named.length || rest < 0) return [{ kind: "other", text: "used", count: used }]; // pods can share a DRA device
  return [...named, { kind: "other", text: "others", count: rest }];
}

function gpuTotals(view, resource, counts, demand) {
  const total = Object.values(counts).reduce((sum, count) => sum + count, 0);
  const used = usedParts(view, resource, counts.used).filter((part) => part.count > 0);
  const idle = Object.entries(IDLE_STATES).map(([state, text]) => ({ kind: `gpus-${state}`, text, count: counts[state] }));
  const legend = (label, parts) => make("ul.legend", { "aria-label": label }, parts.map(({ kind, text, count }) => make("li", {}, make(`i.${kind}`), make("b", {}, count), ` ${text}`)));
  const segment = ({ kind, text, count }) => count > 0 && make(`span.piece.${kind}`, { title: `${count} ${text}`, style: { flexGrow: count } }, make("span", {}, text.replace(/^reserved for .*/, "reserved")));
  return make(
    "div",
    {},
    make("div.head", {}, make("h2", {}, `${counts.used} of ${counted(total, "GPU")} used `, make("small", {}, resource, view.run?.name && ", at the end of the simulation")), demand),
    make("p.gpu-bar", { "aria-hidden": true }, [...used, ...idle].map(segment)),
    make("div.axis", {}, legend("Used GPUs", used), legend("Idle GPUs", idle.filter((part) => part.count > 0 || part.text === "free"))),
  );
}
