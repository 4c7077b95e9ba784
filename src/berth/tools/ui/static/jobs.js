// The table of jobs. A queue's link narrows it to that queue, and a heading sorts it.
import { address, byId, fill, grid, make } from "./dom.js";
import { teamOfJob, teamSwatch } from "./teams.js";
import { byName, counted, durationText, isIn, keyOfMissing, nameOf, namespaceOf, ordinal } from "./words.js";

const MOST_JOBS = 300; // more rows would make each update slow

function causeOf({ cause = "", exceedsLimit, competesFor }) {
  if (exceedsLimit && cause === "would exceed its queue's limit") return "larger than its queue's limit";
  return competesFor ? `not scheduled yet; competes for ${competesFor}` : cause;
}

function stateOf(job) {
  const { waiting, suspended, missing, starting = [], borrowed = [] } = job;
  const lack = missing && `gang lacks ${counted(missing, "pod")}`;
  if (waiting.length || suspended) return `${lack ? `${lack}, ` : ""}waits: ${causeOf(job)}`;
  return lack ? lack : starting.length ? "starts" : borrowed.length ? "runs and borrows" : "runs";
}

const isWaiting = (job) => job.waiting.length > 0 || job.suspended > 0;
const positionOf = (job) => job.position ?? Number.MAX_SAFE_INTEGER;
const turnOf = (job) => job.turn ?? Number.MAX_SAFE_INTEGER;
const podCount = ({ running, waiting, suspended = 0, missing = 0 }) => running.length + Math.max(waiting.length, missing) + suspended;

/** For each column: the *value* to sort by, the content of a *cell*, and for some whether a job makes it worth showing. */
const COLUMNS = {
  Job: { value: (job) => job.name, cell: jobLink },
  Namespace: { value: (job) => job.namespace, cell: (job) => [!job.queue && teamSwatch(job.namespace), job.namespace], isNeededBy: (job) => job.namespace !== job.queue },
  Queue: { value: (job) => job.queue ?? "", cell: queueLink, isNeededBy: (job) => job.queue },
  Position: { value: positionOf, cell: (job) => job.position ?? "-", isNeededBy: (job) => job.position },
  Priority: { value: (job) => job.priority ?? 0, cell: (job) => job.priority ?? 0, isNeededBy: (job) => job.priority },
  Pods: { value: podCount, cell: (job) => `${job.running.length}/${podCount(job)}` },
  GPUs: { value: (job) => job.gpus, cell: (job) => job.gpus || "-", isNeededBy: (job) => job.gpus },
  Age: { value: (job) => -Date.parse(job.submitted ?? job.created) || 0, cell: ({ created, submitted = created }, nowS) => (submitted ? durationText(nowS - Date.parse(submitted) / 1000) : "-") },
  State: { value: stateOf, cell: stateCell },
};

export function drawJobs({ state, chosen, namespace, jobOrder }) {
  const { notes = [], nowS } = state.jobs ?? {};
  const jobs = withTurns(state.jobs?.jobs ?? [], state.queues?.queues ?? []);
  const parents = new Map(state.queues?.queues?.map((queue) => [queue.name, queue.parent]));
  const isBelow = (queue) => Boolean(queue) && (queue === chosen.queue || isBelow(parents.get(queue)));
  const words = byId("job-search").value.toLowerCase().split(/\s+/);
  const hasWords = (job) => words.every((word) => [job.name, job.namespace, job.queue, stateOf(job)].join(" ").toLowerCase().includes(word));
  const shown = jobs.filter((job) => isIn(namespace, job.namespace) && (!chosen.queue || isBelow(job.queue)) && hasWords(job));
  shown.sort(jobOrder.column ? comparing(jobOrder) : inQueueOrder);
  const titles = Object.keys(COLUMNS).filter((title) => jobs.some(COLUMNS[title].isNeededBy ?? Boolean));
  const row = (job) => titles.map((title) => make(`span.${title.toLowerCase()}`, {}, COLUMNS[title].cell(job, nowS)));
  const waiting = shown.filter(isWaiting).length;
  byId("jobs").hidden = !jobs.length && !notes.length;
  byId("job-filter").hidden = !jobs.length; // "0 jobs" would be wrong where they are too many to list
  byId("job-search").hidden = !jobs.length;
  fill(byId("job-filter"), `${waiting} waiting, ${shown.length - waiting} running`, chosen.queue && [" in the queue ", make("b", {}, chosen.queue), " · ", make("a", { href: "#queue=" }, "all queues")]);
  fill(byId("job-table"), shown.length > 0 && grid(titles.map((title) => heading(title, jobOrder)), shown.slice(0, MOST_JOBS).map(row)));
  fill(byId("job-notes"), [...notes, shown.length > MOST_JOBS && `For ${shown.length - MOST_JOBS} more, filter the list.`].map((note) => note && make("li.quiet", {}, note)));
}

/** Give each waiting job the *turn* of its queue, and mark the job that *leads* the queue. */
function withTurns(jobs, queues) {
  const inLine = new Map(queues.filter((queue) => queue.turn).map((queue) => [queue.name, queue]));
  return jobs.map((job) => {
    const queue = isWaiting(job) && inLine.get(job.queue);
    if (!queue) return job;
    const leads = queue.nextJob === `${job.name} in ${job.namespace}` || job.waiting.some((pod) => queue.next === `${job.namespace}/${pod}`);
    return { ...job, turn: queue.turn, leads };
  });
}

/** Waiting jobs come first, so that one queue's running jobs cannot hide those that wait in the next queue. */
function inQueueOrder(a, b) {
  return isWaiting(b) - isWaiting(a) || turnOf(a) - turnOf(b) || byName(teamOfJob(a), teamOfJob(b)) || positionOf(a) - positionOf(b);
}

function comparing({ column, sign }) {
  const valueOf = COLUMNS[column].value;
  return (a, b) => sign * (typeof valueOf(a) === "string" ? byName(valueOf(a), valueOf(b)) : valueOf(a) - valueOf(b));
}

function heading(title, { column, sign }) {
  const arrow = title === column && (sign > 0 ? " ↑" : " ↓");
  return make(`button.${title.toLowerCase()}`, { name: "sortJobs", value: title, title: `Sort by ${title}` }, title, arrow);
}

/** The key of the pod whose details stand for a job. A suspended job has none. */
export function podOfJob({ namespace, running, waiting }) {
  const pod = waiting[0] ?? running[0];
  return pod && `${namespace}/${pod}`;
}

function jobLink(job) {
  return podOfJob(job) ? make("a", { href: address("pod", podOfJob(job)) }, job.name) : job.name;
}

/** The workloads that cannot create their pods, and the suspended jobs. A *key* is such as "team/job/train". */
export function podlessWorkloads({ missing, jobs }) {
  const blocked = missing.map((each) => {
    const key = keyOfMissing(each);
    return { ...each, key: `${namespaceOf(key)}/${each.workload.split(" ")[0].toLowerCase()}/${nameOf(key)}` };
  });
  const suspended = (jobs?.jobs ?? []).filter((job) => !podOfJob(job));
  return [...blocked, ...suspended.map((job) => ({ key: `${job.namespace}/${job.name}`, cause: `It ${stateOf(job)}.` }))];
}

function turnMark({ queue, turn }) {
  const title = `The first job of ${queue}, which is the ${ordinal(turn)} queue in line`;
  return [turn === 1 ? make("span.tag", { title }, "next") : make("span.quiet", { title }, `${ordinal(turn)} queue in line ·`), " "];
}

function queueLink({ queue }) {
  return queue ? make("a", { href: address("queue", queue) }, teamSwatch(queue), queue) : "-";
}

function stateCell(job) {
  const { running, cause, missing, reclaimable = [] } = job;
  const part = reclaimable.length < running.length ? counted(reclaimable.length, "pod") : "it";
  return [job.leads && turnMark(job), cause || missing ? make("span.warm", {}, stateOf(job)) : stateOf(job), reclaimable.length > 0 && make("span.quiet", {}, `; reclaim could evict ${part}`)];
}
