// The age of a live page's data, and the banner that says when updates have stopped.
import { byId, fill, make } from "./dom.js";
import { clockText, durationText } from "./words.js";

const PATIENCE_S = 10; // beyond the age at which the server renews its data; a busy server may take that long

export function drawAge({ state, currentAtMs, failure }) {
  const ageS = (Date.now() - currentAtMs) / 1000;
  const isLive = state?.isLive ?? true;
  const isOverdue = isLive && ageS > (state?.renewedAtAgeS ?? 0) + PATIENCE_S;
  const reason = failure || (isOverdue && "no current data has come from the cluster");
  const title = `The data is renewed about every ${durationText(Math.max(1, state?.renewedAtAgeS))}`;
  fill(byId("age"), state?.isLive && make(reason ? "span.tag.warm" : "span.tag", { title }, `updated ${durationText(ageS)} ago`));
  fill(byId("problem"), reason && `No update${state ? ` since ${clockText(currentAtMs / 1000)}` : ""}: ${reason}. Trying again.`);
}
