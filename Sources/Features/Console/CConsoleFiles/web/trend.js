// The broker keeps no history of lag, so the browser remembers what its polls have seen.
import { sparkline } from "./charts.js";
import { h } from "./dom.js";
import { muted } from "./widgets.js";

const MAXIMUM_GROUPS = 500;
const KEPT_MILLISECONDS = 15 * 60_000;
const RECENT_SAMPLES = 24;
const histories = new Map();

export const lagHistory = (group, topic) => histories.get(JSON.stringify([group, topic])) ?? [];

export function recordLag({ group, lag }, topic) {
  if (lag == null) return;
  const [key, time] = [JSON.stringify([group, topic]), Date.now()];
  const kept = lagHistory(group, topic).filter(sample => sample.time > time - KEPT_MILLISECONDS && sample.time < time - 1000);
  histories.delete(key);
  histories.set(key, [...kept, { time, lag: Number(lag) }]);
  if (histories.size > MAXIMUM_GROUPS) histories.delete(histories.keys().next().value);
}

export function lagTrend(group, topic) {
  const lags = lagHistory(group, topic).slice(-RECENT_SAMPLES).map(sample => sample.lag);
  if (lags.length < 2) return h("span.trend", muted(lags.length ? "measuring…" : "–"));
  const direction = ["falling", "steady", "rising"][Math.sign(lags.at(-1) - lags[0]) + 1];
  return h("span.trend", { class: direction }, sparkline(lags), direction);
}
