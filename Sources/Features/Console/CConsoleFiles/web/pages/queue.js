// What the page of a group shows for a share group.
import * as api from "../api.js";
import * as commands from "../commands.js";
import { changeDialog } from "../dialogs.js";
import { h } from "../dom.js";
import * as format from "../format.js";
import { checkbox, field, input, row } from "../forms.js";
import { offer } from "../permissions.js";
import { missingFields, Unjudged } from "../records/coverage.js";
import { address } from "../router.js";
import { actions, column, numeric, prose, shortTable } from "../table.js";
import { badge, button, muted, notice, right, section, stats } from "../widgets.js";

const COUNTS = { Waiting: "waiting", "In flight": "inFlight", Retrying: "retrying", Dead: "dead" };
const SHOWN_KEYS = 20;
const JOBS = [
  column("Record", "name", (_, job) => recordLink(job)),
  column("Key", "key", key => (key === null ? format.NONE : h("code", key))),
  numeric("Attempt", "attempt"),
  numeric("Time left", "remainingMs", format.duration),
  prose("Held by", "member", (member, { client }) => [h("code", member), client && h("small", client)]),
];
const REASONS = { dead: "Dead", pendingDeadLetter: "Waiting for its dead letter", retrying: "Retrying", scheduled: "Scheduled" };

/** A record's place, as the commands write it: jobs-0@17. */
export const recordName = ({ topic, partition, offset }) => `${topic}-${partition}@${offset}`;

/** A link that opens a record on the page of its topic. */
export function recordLink(record) {
  const { topic, partition, offset } = record;
  const href = address("topics", topic, { partition, from: offset, record: `${partition}:${offset}` });
  return h("a", { href }, recordName(record));
}

export function queue({ group, partitions, members }) {
  const total = name => partitions.reduce((sum, { share }) => sum + (share?.[name] ?? 0), 0);
  const problem = partitions.find(({ share }) => share?.problem)?.share.problem;
  const counts = Object.fromEntries(Object.entries(COUNTS).map(([label, name]) => [label, format.number(total(name))]));
  const stalled = partitions.filter(({ share }) => share?.deliveryProblem);
  return [
    stats(counts),
    total("scheduled") > 0 && stats({ Scheduled: format.number(total("scheduled")), "Next due": nextDue(partitions) }),
    ...stalled.map(({ topic, partition, share }) => notice("warn", `Later records of ${topic}-${partition} wait: ${share.deliveryProblem}.`)),
    retentionNotice(partitions),
    total("deleted") > 0 && notice("bad", `The log has deleted up to ${format.count(total("deleted"), "record")} that the group had not finished.`),
    total("skipped") > 0 && notice("warn", `The group began at the end, and has skipped up to ${format.count(total("skipped"), "earlier record")}. Reset its offsets to deliver them.`),
    problem && notice("warn", `${format.count(total("pendingDeadLetters"), "dead letter")} cannot be written: ${problem}`),
    total("rewound") > 0 && notice("warn", `A log has lost records, so the group went back by ${format.count(total("rewound"), "offset")}.`),
    h("div.toolbar",
      offer(right("describe-configs", "group", group),
        h("a.button", { href: address("groups", group, { tab: "dead-letters" }), class: total("dead") > 0 && "primary" },
          "Show dead letters")),
      offer(anyRedrivePermission(group), button("Redrive dead letters", () => changeDialog(redriveChange(group))))),
    total("blockedKeyCount") > 0 && section("Blocked keys", blockedKeys(group, partitions, total("blockedKeyCount"))),
    total("inFlight") > 0 && section("In flight", jobsInFlight(partitions, members, total("inFlight"))),
  ];
}

function retentionNotice(partitions) {
  const [first, ...others] = partitions.filter(({ share }) => share?.retentionWarning);
  return first && notice("warn",
    `In ${first.topic}-${first.partition}, ${first.share.retentionWarning}. `,
    others.length > 0 && `Jobs of ${format.topicPartitions(others)} are at risk too. `,
    "Add workers, or ", h("a", { href: address("topics", first.topic, { tab: "settings" }) }, "raise the limit"), ".");
}

/** Shows the jobs whose locks end first. */
function jobsInFlight(partitions, members, count) {
  const clients = new Map(members.map(({ member, client, host }) => [member, `${client} · ${host}`]));
  const jobs = partitions.flatMap(({ topic, partition, share }) => (share?.jobs ?? []).map(job => ({
    ...job,
    topic,
    partition,
    name: recordName({ topic, partition, offset: job.offset }),
    client: clients.get(job.member),
  })));
  jobs.sort((left, right) => left.remainingMs - right.remainingMs);
  const rest = count - jobs.length;
  return [shortTable("jobs in flight", JOBS, jobs), rest > 0 && muted(`and ${format.number(rest)} more`)];
}

function nextDue(partitions) {
  const times = partitions.map(({ share }) => share?.nextDueTime).filter(time => time != null);
  const wait = Math.min(...times) - Date.now();
  return wait > 0 ? `in ${format.duration(wait)}` : "now";
}

/** Shows the keys in the order in which the API has read them: dead records first, then the longest queues. */
function blockedKeys(group, partitions, count) {
  const keys = partitions.flatMap(({ topic, partition, share }) =>
    (share?.blockedKeys ?? []).map(key => ({ record: recordName({ topic, partition, offset: key.offset }), topic, partition, ...key })));
  keys.sort((left, right) => (right.reason === "dead") - (left.reason === "dead") || right.waiting - left.waiting);
  const shown = keys.slice(0, SHOWN_KEYS);
  const columns = [
    column("Blocked by", "record", record => h("code", record)),
    column("Which is", "reason", reason => badge(REASONS[reason], reason === "dead" && "warn")),
    prose("Key", "key", key => (key === null ? format.NONE : h("code", format.visible(key)))),
    numeric("Waiting", "waiting"),
    actions(key => key.reason === "dead" && offer(right("read", "group", group), button("Skip", () => skip(group, key)))),
  ];
  return [shortTable("blocked keys", columns, shown), count > shown.length && muted(`and ${format.number(count - shown.length)} more`)];
}

function skip(group, { record, topic, partition, offset }) {
  changeDialog({
    title: `Skip ${record}`, verb: "Skip", isDestructive: true,
    text: "The later records of its key are delivered without it. Its dead letter stays, but redrives leave it out.",
    command: () => commands.martlet("group skip", [group, record]),
    needs: () => redrivePermission(group),
    async run() {
      await api.post(api.path`/groups/${group}/skip`, { topic, partition, offset });
      return `Skipped ${record}.`;
    },
  });
}

/** The permission that a redrive needs to store its progress. With a built-in dead-letter topic, that on the group is enough. */
export const redrivePermission = group => right("read", "group", `${group}.redrive`);
export const anyRedrivePermission = group => ({ either: [redrivePermission(group), right("read", "group", group)] });

/** The checkbox for a redrive's parameter `inPlace`. */
export function inPlaceField() {
  return checkbox("In place: write nothing, and deliver the originals to this group alone", { name: "inPlace" });
}

/** Describes a redrive for `changeDialog`. */
export function redriveChange(group) {
  const route = api.path`/groups/${group}/redrive`;
  return {
    title: `Redrive the dead letters of ${group}`, verb: "Redrive",
    text: "Delivers their records again. Letters that were sent back before are left out.",
    fields: [
      row(field("Key", input("key", { placeholder: "Any" })), field("Text", input("text", { placeholder: "Any" }))),
      row(field("Died since", input("time", { placeholder: "Any time, or like 15m" })), field("Record", input("record", { placeholder: "Any, or like jobs-0@17" }))),
      field("Filter", input("filter", { placeholder: "Any, or like total > 500" })),
      inPlaceField(),
    ],
    read: ({ key, text, time, record, filter, inPlace }) => ({
      filter: filter || undefined,
      key: key || undefined, text: text || undefined, time: time || undefined, records: record ? [record] : undefined, inPlace: Boolean(inPlace),
    }),
    command: ({ key, text, time, records, letters, reason, filter, inPlace }) => commands.martlet("group redrive", [group], {
      key, grep: text, from: time, record: records, letter: letters, reason, filter, "in-place": inPlace, execute: true,
    }),
    needs: () => redrivePermission(group),
    async preview(request, { signal, show }) {
      const plan = await steps(cursor => api.post(route, { ...request, cursor, dryRun: true }, signal), signal, show);
      show(
        notice("info", `${format.count(plan.count, "record")} will be sent back${plan.inPlace ? ", in place" : ""}.`),
        plan.resolved > 0 && notice("info", `Left out, because they no longer block their keys or came back by a reset: ${format.count(plan.resolved, "record")}`),
        plan.inPlace && plan.written > 0 && notice("info", `Written from their copies instead, because the originals are gone: ${format.count(plan.written, "record")}`),
        plan.unjudged.notice(),
        missingFields(plan.missingFields),
        plan.readers.length > 0 && notice("warn", `These groups get them too: ${plan.readers.join(", ")}`),
        ...plan.warnings.map(warning => notice("warn", warning)),
        plan.refused.length > 0 && notice("warn", refusals(plan.refused)),
        plan.looping > 0 && notice("warn", `Left out, because they keep dying: ${format.count(plan.looping, "record")}`),
        plan.gone.length > 0 && notice("warn", `Gone: ${format.count(plan.gone.length, "record")}, the first ${plan.gone[0]}`));
      return plan.count > 0 && plan;
    },
    async run(request, { signal, show, plan }) {
      const force = plan.readers.length > 0 || plan.warnings.length > 0;
      const { count, refused, unjudged } = await steps(cursor => api.post(route, { ...request, cursor, force }), signal, show);
      const outcome = `Sent ${format.count(count, "record")} back.`;
      const sent = unjudged.isEmpty ? outcome : `The redrive is incomplete. ${outcome} ${unjudged.text}`;
      return refused.length > 0 ? `${sent} ${refusals(refused)}` : sent;
    },
  };
}

function refusals(refused) {
  return `Refused: ${format.count(refused.length, "record")}, the first ${refused[0].record}: ${refused[0].reason}`;
}

async function steps(step, signal, show) {
  const total = { count: 0, looping: 0, resolved: 0, written: 0, unjudged: new Unjudged(), gone: [], refused: [], warnings: [], readers: [] };
  for await (const page of api.pages(step)) {
    total.count += page.count;
    total.looping += page.looping;
    total.resolved += page.resolved;
    total.written += page.written;
    total.unjudged.add(page.unjudged);
    total.missingFields = (total.missingFields ?? page.missingFields).filter(name => page.missingFields.includes(name));
    total.inPlace = page.inPlace;
    total.gone.push(...page.gone);
    total.refused.push(...page.refused);
    total.warnings.push(...page.warnings);
    total.readers.push(...page.otherReaders);
    if (signal.aborted) break;
    show(h("div.status", `${format.count(total.count, "record")} so far`));
  }
  return total;
}
