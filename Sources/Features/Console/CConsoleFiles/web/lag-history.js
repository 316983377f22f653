// The lag that a group's coordinator has sampled over the last 24 hours.
import * as api from "./api.js";
import { chart } from "./charts.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { Poll } from "./poll.js";
import { muted } from "./widgets.js";

const REFRESH_INTERVAL = 30_000;
const MINUTE = 60_000;

/** A chart of the history, with sentences that say when the lag began and peaked. */
export function lagHistoryChart(signal, group) {
  const poll = new Poll(signal, request => loadLagHistory(group, request), REFRESH_INTERVAL);
  return chart(signal, poll, {
    title: "Lag in the last 24 hours",
    series: { Offsets: "lag" },
    unit: format.number,
    samples: history => history.samples,
    placeholder: "There is nothing to draw yet.",
    notes: describe,
  });
}

/** A history that is turned off has no samples, and a `reason`. */
async function loadLagHistory(group, request) {
  try {
    return await api.get(api.path`/groups/${group}/lag`, {}, request);
  } catch (error) {
    if (error.status !== 409) throw error;
    return { samples: [], reason: error.message };
  }
}

function describe({ data, error }) {
  if (error?.status === 403) return muted("The history needs the permission to describe the group and all its topics.");
  if (error) return muted(format.capitalized(error.message));
  if (!data) return null;
  const { samples, episodes, intervalMs, reason } = data;
  if (reason) return muted(`${format.capitalized(reason)}.`);
  if (samples.length === 0) {
    return muted(`A sample is taken every ${format.duration(intervalMs)}, once the group has committed an offset.`);
  }
  const sentences = episodes.length > 0
    ? episodes.map(episode => describeEpisode(episode, intervalMs))
    : [describeLevel(samples, intervalMs)];
  // The newest slot may still be waiting for its sample.
  const hasGaps = samples.slice(0, -1).some(sample => sample.lag == null);
  return [sentences, hasGaps && h("p", muted("Where the line has a gap, the lag could not be measured."))];
}

function describeEpisode({ beganAfter, beganBy, peakTime, peakLag, endedBy }, interval) {
  const moment = momentFormatter(interval);
  const beginning = beganAfter == null
    ? `before ${moment(beganBy)}`
    : `between ${range(beganAfter, beganBy, moment, interval)}`;
  // A lag that lasts may have grown since the last sample.
  const verb = endedBy == null ? "had reached" : "peaked with";
  const peak = `It ${verb} ${format.count(peakLag, "offset")} at ${moment(peakTime)}`;
  const end = endedBy == null ? "is not back to normal" : `was back to normal at ${moment(endedBy)}`;
  return h("p", h("strong", `The lag began ${beginning}.`), ` ${peak}, and ${end}.`);
}

/** Two times on one day share its name: "23:40 and 23:45 yesterday". */
function range(first, last, moment, interval) {
  const isSameDay = relativeDay(first) === relativeDay(last);
  return `${isSameDay ? clock(first, interval) : moment(first)} and ${moment(last)}`;
}

function describeLevel(samples, interval) {
  const lags = samples.map(sample => sample.lag).filter(lag => lag != null);
  const lowest = Math.min(...lags);
  const highest = Math.max(...lags);
  const level = lowest === highest ? "at" : `between ${format.number(lowest)} and`;
  const since = momentFormatter(interval)(samples[0].time);
  return h("p", `Since ${since}, the lag has stayed ${level} ${format.count(highest, "offset")}.`);
}

/** Returns a function that writes times such as "23:40 yesterday". It names a day once, until the day changes. */
function momentFormatter(interval) {
  let previousDay;
  return time => {
    const day = relativeDay(time);
    const text = day === previousDay ? clock(time, interval) : `${clock(time, interval)} ${day}`;
    previousDay = day;
    return text;
  };
}

/** Seconds are shown only if samples are not taken at whole minutes. */
function clock(time, interval) {
  return format.clock(time).slice(0, interval % MINUTE === 0 ? 5 : 8);
}

function relativeDay(time) {
  const day = new Date(time).toDateString();
  const today = new Date();
  const yesterday = new Date(today.getFullYear(), today.getMonth(), today.getDate() - 1);
  if (day === today.toDateString()) return "today";
  return day === yesterday.toDateString() ? "yesterday" : `on ${format.day(time)}`;
}
