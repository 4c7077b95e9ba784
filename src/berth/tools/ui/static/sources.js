// The page has its data inside, or asks its server. The documents are described in ../documents.py.
import { byId } from "./dom.js";
import { namespaceOf } from "./words.js";

export const saved = byId("data") && JSON.parse(byId("data").textContent);

export async function ask(path, query) {
  const response = await fetch(`${path}?${new URLSearchParams(query)}`).catch(() => {
    throw new Error("the server does not answer");
  });
  if (response.ok) return response.json();
  const status = await response.json().catch(() => ({}));
  throw new Error(status.message ?? `the server answers with status ${response.status}`);
}

/** The answer is null if the pod is gone. */
export async function answerAbout(view, key, path = "pod") {
  if (!saved) return ask(path, { key });
  if (Object.hasOwn(view.run.answers, key)) return view.run.answers[key];
  const member = explainedMember(view, key);
  if (member) return view.run.answers[member];
  throw new Error("this file does not explain this pod. Use berth explain or berth ui");
}

/** If the cause concerns a whole gang, a file explains only one of its members. */
function explainedMember({ run, state, jobNames }, key) {
  const cause = state.causes.find((each) => each.kind.startsWith("group-") && each.pods.includes(key));
  const isOfSameJob = (other) => namespaceOf(other) === namespaceOf(key) && jobNames.get(other) === jobNames.get(key);
  return cause?.pods.find((other) => isOfSameJob(other) && run.answers[other]);
}

export async function podsOn(view, name) {
  if (!view.state.hasPods) return ask("node", { name });
  return view.nodes.find((node) => node.name === name)?.pods ?? [];
}

/** A server returns only the best matches. */
export async function podsLike(view, text) {
  if (!saved) return ask("find", { text });
  const placed = view.nodes.flatMap((node) => node.pods.map((each) => each.pod));
  const keys = new Set([...Object.keys(view.run.answers), ...view.state.causes.flatMap((each) => each.pods), ...placed]);
  return [...keys].filter((key) => key.includes(text));
}
