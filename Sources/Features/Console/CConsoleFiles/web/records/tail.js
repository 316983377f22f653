import * as api from "../api.js";
import { patch } from "../dom.js";
import { count } from "../format.js";
import { Poll, sleep } from "../poll.js";
import { badge, button, empty, muted, notice } from "../widgets.js";
import { heldBack, missingFields, Unjudged } from "./coverage.js";
import { MAXIMUM_ROWS } from "./list.js";

const DRAW_INTERVAL = 250;
const RECONNECT_DELAY = 2000;
const TONES = { Live: "good", Reconnecting: "warn" };

/** Follows a topic. A browser has six connections for all its tabs, so a hidden tab gives up its own, and resumes later. */
export function tail(list) {
  const { topic, query: { until, ...query } } = list;
  let connection, lastId, timer, state, lastError, heldRanges, missingNames;
  let isPaused = false;
  let deleted = 0;
  let pending = [];
  const unjudged = new Unjudged();

  function draw() {
    clearTimeout(timer);
    timer = null;
    if (list.signal.aborted) return;
    list.prepend(pending.reverse());
    pending = [];
    patch(list.status, badge(state, TONES[state]), button(isPaused ? "Resume" : "Pause", toggle, "small"), muted(list.tally));
    patch(list.footer, list.total === 0 && !isPaused && empty("Waiting for records", "They appear here as they are written."));
  }

  function enter(next, error) {
    state = next;
    lastError = error;
    patch(list.notes, error && list.failure(error), heldBack(heldRanges), unjudged.notice(), missingFields(missingNames),
      deleted > 0 && notice("warn", `Deleted before they could be shown: up to ${count(deleted, "record")}.`));
    draw();
  }

  function receive({ type, id, data }) {
    lastId = id ?? lastId;
    if (type === "gap") {
      deleted += data.deleted;
      unjudged.add(data.unjudged);
      missingNames = data.missingFields;
    }
    if (type === "records") {
      list.total += data.length;
      pending = pending.concat(data).slice(-MAXIMUM_ROWS);
    }
    if (state !== "Live" || type === "gap") enter("Live");
    timer ??= setTimeout(draw, DRAW_INTERVAL);
  }

  async function follow(signal) {
    heldRanges = [];
    enter("Connecting");
    if (query.isolation !== "uncommitted") {
      watchHeldBack(signal, list, ranges => {
        heldRanges = ranges;
        enter(state, lastError);
      });
    }
    while (!signal.aborted) {
      // Each stream begins without missing fields, and reports only changes.
      missingNames = [];
      try {
        for await (const event of api.events(api.path`/topics/${topic}/stream`, query, lastId, signal)) {
          signal.throwIfAborted();
          receive(event);
        }
        enter("Reconnecting");
      } catch (error) {
        if (signal.aborted) return;
        isPaused = !error.isTemporary;
        enter(isPaused ? "Stopped" : "Reconnecting", error);
        if (isPaused) return connection.abort();
      }
      await sleep(RECONNECT_DELAY, signal);
    }
  }

  function connect() {
    connection?.abort();
    connection = new AbortController();
    if (isPaused || document.hidden) enter("Paused");
    else follow(AbortSignal.any([list.signal, connection.signal]));
  }

  function toggle() {
    isPaused = !isPaused;
    connect();
  }

  document.addEventListener("visibilitychange", () => !isPaused && connect(), { signal: list.signal });
  connect();
}

/**
 * Polls the empty page at the end of the topic for what open transactions hold back.
 * A busy transactional producer nearly always has one open, so a transaction counts only when two polls have seen it.
 */
function watchHeldBack(signal, { topic, query }, show) {
  const end = { partition: query.partition, offset: Number.MAX_SAFE_INTEGER };
  const poll = new Poll(signal, request => api.get(api.path`/topics/${topic}/records`, end, request));
  let seen = new Map();
  poll.watch(({ data, error }) => {
    const ranges = (!error && data?.heldBack) || [];
    show(ranges.filter(({ partition, from }) => seen.get(partition) === String(from)));
    seen = new Map(ranges.map(({ partition, from }) => [partition, String(from)]));
  }, signal);
}
