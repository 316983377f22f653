// What the page of a group shows for a share group.
import * as api from "../api.js";
import * as commands from "../commands.js";
import { changeDialog } from "../dialogs.js";
import { h } from "../dom.js";
import * as format from "../format.js";
import { field, input, row } from "../forms.js";
import { column, numeric, prose, shortTable } from "../table.js";
import { button, link, notice, right, section, stats } from "../widgets.js";

const COUNTS = { Waiting: "waiting", "In flight": "inFlight", Retrying: "retrying", Dead: "dead" };
const LOCKS = [
  column("Topic", "topic", topic => link("topics", topic)), numeric("Partition", "partition"), numeric("First", "first"), numeric("Last", "last"),
  prose("Held by", "member", (member, { client }) => [h("code", member), client && h("small", client)]),
];

export function queue({ group, partitions, members }) {
  const total = name => partitions.reduce((sum, { share }) => sum + (share?.[name] ?? 0), 0);
  const clients = new Map(members.map(({ member, client, host }) => [member, `${client} · ${host}`]));
  const locks = partitions.flatMap(({ topic, partition, share }) =>
    (share?.locks ?? []).map(lock => ({ topic, partition, ...lock, client: clients.get(lock.member) })));
  const problem = partitions.find(({ share }) => share?.problem)?.share.problem;
  return [
    stats(Object.fromEntries(Object.entries(COUNTS).map(([label, name]) => [label, format.number(total(name))]))),
    problem && notice("warn", `${format.count(total("pendingDeadLetters"), "dead letter")} cannot be written: ${problem}`),
    total("rewound") > 0 && notice("warn", `A log has lost records, so the group went back by ${format.count(total("rewound"), "offset")}.`),
    h("div", button("Redrive dead letters", () => redrive(group))),
    locks.length > 0 && section("In flight", shortTable("locks", LOCKS, locks)),
  ];
}

function redrive(group) {
  const route = api.path`/groups/${group}/redrive`;
  changeDialog({
    title: `Redrive the dead letters of ${group}`, verb: "Redrive",
    text: "Writes their records to their topics again. Letters that were sent back before are left out.",
    fields: row(field("Key", input("key", { placeholder: "Any" })), field("Text", input("text", { placeholder: "Any" }))),
    read: ({ key, text }) => ({ key: key || undefined, text: text || undefined }),
    command: ({ key, text }) => commands.martlet("group redrive", [group], { key, grep: text, execute: true }),
    needs: () => right("read", "group", `${group}.redrive`),
    async preview(request, { signal, show }) {
      const plan = await steps(cursor => api.post(route, { ...request, cursor, dryRun: true }, signal), signal, show);
      show(
        notice("info", `${format.count(plan.count, "record")} will be sent back.`),
        plan.readers.length > 0 && notice("warn", `These groups get them too: ${plan.readers.join(", ")}`),
        ...plan.warnings.map(warning => notice("warn", warning)),
        plan.refused.length > 0 && notice("warn", refusals(plan.refused)),
        plan.looping > 0 && notice("warn", `Left out, because they keep dying: ${format.count(plan.looping, "record")}`),
        plan.gone.length > 0 && notice("warn", `Gone: ${format.count(plan.gone.length, "record")}, the first ${plan.gone[0]}`));
      return plan.count > 0 && plan;
    },
    async run(request, { signal, show, plan }) {
      const force = plan.readers.length > 0 || plan.warnings.length > 0;
      const { count, refused } = await steps(cursor => api.post(route, { ...request, cursor, force }), signal, show);
      const sent = `Sent ${format.count(count, "record")} back.`;
      return refused.length > 0 ? `${sent} ${refusals(refused)}` : sent;
    },
  });
}

function refusals(refused) {
  return `Refused: ${format.count(refused.length, "record")}, the first ${refused[0].record}: ${refused[0].reason}`;
}

async function steps(step, signal, show) {
  const total = { count: 0, looping: 0, gone: [], refused: [], warnings: [], readers: [] };
  for await (const page of api.pages(step)) {
    total.count += page.count;
    total.looping += page.looping;
    total.gone.push(...page.gone);
    total.refused.push(...page.refused);
    total.warnings.push(...page.warnings);
    total.readers.push(...page.otherReaders);
    if (signal.aborted) break;
    show(h("div.status", `${format.count(total.count, "record")} so far`));
  }
  return total;
}
