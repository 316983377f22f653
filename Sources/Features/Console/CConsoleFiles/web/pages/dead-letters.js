// The dead letters of a share group: their reasons, the newest of them, and their retries.
import * as api from "../api.js";
import { changeDialog } from "../dialogs.js";
import { h, patch } from "../dom.js";
import * as format from "../format.js";
import { checkbox } from "../forms.js";
import { offer } from "../permissions.js";
import { ONCE, Poll } from "../poll.js";
import { address, addressWith, param } from "../router.js";
import { actions, column, numeric, prose, table } from "../table.js";
import {
  badge, button, detailHeader, empty, failure, link, loading, muted, notice, right, section,
} from "../widgets.js";
import { anyRedrivePermission, inPlaceField, recordLink, recordName, redriveChange } from "./queue.js";

const MAXIMUM_REASONS = 1000;
const FEW_LETTERS = 100;
const MANY_LETTERS = 1000;
const PREVIEW_LENGTH = 60;

/** The page at #/groups/NAME?tab=dead-letters. It reads the letters once, so that no row moves under a click. */
export function deadLettersPage(signal, group) {
  const progress = h("div.status", { role: "status" });
  const body = h("div.stack");
  const ticked = new Set();
  const poll = new Poll(signal, request => scan(group, request, progress), ONCE);
  const refresh = () => poll.refresh();

  function draw() {
    const { data, error } = poll;
    patch(body,
      error && failure(error, { needs: right("describe", "group", group), retry: refresh }),
      data && h("div.stack", { key: "data" }, content(group, data, { ticked, draw })),
      !data && !error && loading());
  }

  poll.watch(draw, signal);
  const header = detailHeader("groups", "Dead letters", button("Refresh", refresh));
  header.querySelector("h1").before(h("a.parent", { href: address("groups", group) }, group));
  return [header, body, progress];
}

/** Takes all steps of a scan, and adds up what they have found. */
async function scan(group, signal, progress) {
  const limit = param("more") ? MANY_LETTERS : FEW_LETTERS;
  const query = { reason: param("reason"), hideRetried: param("hideRetried"), all: param("all"), limit };
  const route = api.path`/groups/${group}/dead-letters`;
  const step = cursor => api.retrying(() => api.get(route, { ...query, cursor }, signal), signal);
  const found = { reasons: new Map(), ungrouped: 0, letters: [], limit };
  try {
    for await (const page of api.pages(step)) {
      found.topic = page.topic;
      found.topicId = page.topicId;
      found.skipped ??= page.skipped;
      found.pending = page.pending;
      found.pendingProblem = page.pendingProblem;
      addReasons(found, page);
      found.letters = [...found.letters, ...page.letters].sort(newestFirst).slice(0, limit);
      patch(progress, muted(`${format.count(page.remaining, "offset")} left to read…`));
    }
  } finally {
    patch(progress);
  }
  return found;
}

function addReasons(found, page) {
  found.ungrouped += page.ungrouped;
  for (const entry of page.reasons) {
    const known = found.reasons.get(entry.reason);
    if (known) {
      known.count += entry.count;
      known.retried += entry.retried;
      known.lastTimestamp = Math.max(known.lastTimestamp, entry.lastTimestamp);
    } else if (found.reasons.size < MAXIMUM_REASONS) {
      found.reasons.set(entry.reason, entry);
    } else {
      found.ungrouped += entry.count;
    }
  }
}

const newestFirst = (left, right) => right.timestamp - left.timestamp || right.letter.offset - left.letter.offset;
const notRetried = ({ count, retried }) => count - retried;

function content(group, found, selection) {
  const pending = found.pending > 0 && notice("warn",
    `${format.count(found.pending, "dead letter")} not written yet`, found.pendingProblem && `: ${found.pendingProblem}`);
  const coverage = found.skipped > 0 && notice("info",
    `These figures leave out up to ${format.count(found.skipped, "older record")} of `, link("topics", found.topic), ". ",
    h("a", { href: addressWith({ all: true }) }, "Count them too"));
  if (found.reasons.size === 0) {
    return [pending, coverage, empty("No dead letters", "A job appears here when a worker rejects it, or it fails too often.")];
  }
  return [
    h("p.muted", `These jobs were rejected, or have failed too often. Their letters are in ${found.topic}.`),
    pending,
    coverage,
    section("By reason", reasonTable(group, found)),
    section("Newest letters", letterList(group, found, selection)),
  ];
}

function reasonTable(group, { reasons, ungrouped }) {
  const sorted = [...reasons.values()].sort((left, right) => notRetried(right) - notRetried(left));
  function retryButton(entry) {
    if (notRetried(entry) === 0) return null;
    return offer(anyRedrivePermission(group), button("Retry these", () => retryReason(group, entry.reason), "small"));
  }
  const columns = [
    prose("Reason", "reason", (reason, { lastTimestamp }) => [
      h("a", { href: addressWith({ reason }), title: "List the letters with this reason" }, reason),
      h("small", `Last at ${format.time(lastTimestamp)}`),
    ]),
    numeric("Letters", "count", (count, { retried }) => [
      format.number(count),
      retried > 0 && h("small", retried === count ? "all retried" : `${format.number(retried)} retried`),
    ]),
    actions(retryButton),
  ];
  const hasPlaceholders = sorted.some(({ reason }) => reason.includes("#"));
  return [
    table("reasons", columns, sorted),
    hasPlaceholders && h("small", "# stands for a number or an id that differs from job to job."),
    ungrouped > 0 && muted(`and ${format.count(ungrouped, "letter")} with further reasons`),
  ];
}

function letterList(group, { letters, limit, topicId }, { ticked, draw }) {
  const chosen = letters.filter(({ letter, retried }) => !retried && ticked.has(recordName(letter)));
  const retryButton = button("Retry ticked letters", () => retryLetters(group, chosen, topicId));
  retryButton.disabled = chosen.length === 0;
  const toggleRetried = ({ target }) => location.assign(addressWith({ hideRetried: target.checked || null }));
  const toolbar = h("div.toolbar",
    offer(anyRedrivePermission(group), retryButton),
    checkbox("Hide retried", { checked: param("hideRetried") === "true", onchange: toggleRetried }),
    param("reason") && muted(`Only “${param("reason")}”`),
    param("reason") && h("a", { href: addressWith({ reason: null }) }, "Show all reasons"));
  if (letters.length === 0) return [toolbar, empty("No letters match")];
  const columns = letterColumns(ticked, draw);
  return [
    toolbar,
    table("dead letters", columns, letters, { key: ({ letter }) => recordName(letter) }),
    letters.length === limit && h("div.status",
      muted(`These are the newest ${format.number(limit)}.`),
      limit < MANY_LETTERS && h("a", { href: addressWith({ more: true }) }, "Show more")),
  ];
}

function letterColumns(ticked, draw) {
  function tickBox(letter) {
    const name = recordName(letter);
    const onchange = ({ target }) => {
      if (target.checked) ticked.add(name);
      else ticked.delete(name);
      draw();
    };
    return h("input", { type: "checkbox", "aria-label": `Tick ${name}`, checked: ticked.has(name), onchange });
  }
  return [
    column("Retry", "retried", (retried, { letter }) => retried ? badge("Retried", "good") : tickBox(letter)),
    prose("Reason", "message", message => message || format.NONE),
    prose("Job", "key", (key, { value }) => [
      key === null && value === null && format.NONE,
      key !== null && h("code", format.shorten(key, PREVIEW_LENGTH)),
      value !== null && h("small", format.shorten(value, PREVIEW_LENGTH)),
    ]),
    numeric("Attempts", "attempts"),
    column("Died", "timestamp", format.time),
    column("Original", "original", recordLink),
    column("Letter", "letter", recordLink),
  ];
}

function retryReason(group, reason) {
  retry(group, { reason }, `The jobs that died of “${reason}” are delivered again, unless they were retried before.`);
}

function retryLetters(group, chosen, letterTopicId) {
  const letters = chosen.map(({ letter }) => recordName(letter));
  retry(group, { letters, letterTopicId }, "The jobs of the ticked letters are delivered again.");
}

/** `selection` has the parameters of the redrive that choose its letters. */
function retry(group, selection, text) {
  changeDialog({
    ...redriveChange(group),
    title: "Retry dead letters",
    verb: "Retry",
    text: `${text} All other letters stay as they are.`,
    fields: inPlaceField(),
    read: ({ inPlace }) => ({ ...selection, inPlace: Boolean(inPlace) }),
    previewsAtOnce: true,
  });
}
