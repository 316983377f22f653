// What needs attention: demoted brokers, groups that are behind, dead letters, and busy topics.
import * as api from "../api.js";
import { h } from "../dom.js";
import * as format from "../format.js";
import { Poll } from "../poll.js";
import { address } from "../router.js";
import { stuckText } from "../trend.js";
import { link, muted, notice, part } from "../widgets.js";
import { deadLettersLink, timeBehind } from "./groups.js";

/** The lag of all groups is read for this, so it is refreshed less often than the rest of the page. */
const GROUPS_INTERVAL = 30_000;
const TOPICS_INTERVAL = 10_000;
const SHOWN_ROWS = 5;
/** A topic that gets less is not listed as busy. */
const BUSY_BYTES_PER_SECOND = 1024;

/** A card for each kind of thing that needs attention, or one quiet line if nothing does. */
export function attention(signal) {
  const groups = new Poll(signal, request => api.get("/attention", {}, request), GROUPS_INTERVAL);
  const loadTopics = request => api.get("/topics", { sort: "-bytesInPerSecond", limit: SHOWN_ROWS }, request);
  const topics = new Poll(signal, loadTopics, TOPICS_INTERVAL);
  return h("section.attention", { "aria-label": "What needs attention" },
    part(signal, groups, groupCards),
    part(signal, topics, busyTopicsCard));
}

/** Returns null for a broker that is not demoted. */
export function demotionNotice({ id, demotion }) {
  if (!demotion) return null;
  const { since, reason, symptom, witnesses, waitMs } = demotion;
  const headline = h("strong", `Broker ${id} is demoted ${reason}`);
  const effect = `, since ${format.time(since)}. Other brokers take over its partitions where they can. `;
  if (symptom === null) return notice("warn", headline, effect, h("code", `martlet cluster demote ${id} --undo`), " ends this.");
  return notice("bad", headline, effect,
    `The symptom was seen by ${witnesses.length === 1 ? "broker" : "brokers"} ${format.some(witnesses)}. `,
    `The demotion ends after ${format.duration(waitMs)} without symptoms.`);
}

/** One folded line for requests that have failed. Their cause is among the findings. */
export function incomplete(title, problems) {
  if (problems.length === 0) return null;
  return h("details", h("summary", muted(title)), [...new Set(problems)].map(problem => h("p", muted(problem))));
}

function groupCards({ behind, deadLetters, problems = [] }) {
  const isCalm = behind.length === 0 && deadLetters.length === 0 && problems.length === 0;
  const allGroups = address("groups", null, { sort: "-lag" });
  return [
    incomplete("Some groups could not be checked", problems),
    isCalm && h("p.calm", muted("No group is falling behind, and no dead letters are waiting.")),
    card({ title: "Groups that are behind", tone: "warn", rows: behind.map(behindRow), more: allGroups }),
    card({ title: "Dead letters", tone: "bad", rows: deadLetters.map(deadLettersRow), more: address("groups") }),
  ];
}

function behindRow(group) {
  const members = group.members === 0 && ", no members";
  const records = group.lag !== null && ` · ${format.count(group.lag, "offset")}`;
  return h("li", { key: group.group },
    link("groups", group.group),
    h("span", group.stuck ? stuckText(group.stuck) : timeBehind(group), muted(records, members)));
}

function deadLettersRow(group) {
  const label = `${group.deadLettersComplete ? "" : "at least "}${format.number(group.deadLetters)} waiting`;
  return h("li", { key: group.group }, link("groups", group.group), deadLettersLink(group.group, label));
}

function busyTopicsCard({ items }) {
  const busy = items.filter(topic => topic.bytesInPerSecond >= BUSY_BYTES_PER_SECOND);
  return card({ title: "Busiest topics", rows: busy.map(busyTopicRow) });
}

function busyTopicRow({ topic, recordsInPerSecond, bytesInPerSecond }) {
  return h("li", { key: topic },
    link("topics", topic),
    h("span", format.byteRate(bytesInPerSecond), muted(` · ${format.number(recordsInPerSecond)} records/s`)));
}

/** `more` is the address of the list that has the rows that do not fit. A card without rows is left out. */
function card({ title, tone, rows, more }) {
  if (rows.length === 0) return null;
  return h("div.card", { key: title, class: tone },
    h("h2", title),
    h("ul", rows.slice(0, SHOWN_ROWS)),
    rows.length > SHOWN_ROWS && h("a", { href: more }, "More groups"));
}
