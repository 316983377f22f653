import * as api from "../api.js";
import * as commands from "../commands.js";
import { changeDialog } from "../dialogs.js";
import { h } from "../dom.js";
import * as format from "../format.js";
import { field, input, row, select, when } from "../forms.js";
import * as parse from "../parse.js";
import { address } from "../router.js";
import { column, numeric, shortTable } from "../table.js";
import { notice, right } from "../widgets.js";

const TARGETS = { earliest: "The beginning", latest: "The end", time: "A time", offset: "An offset", shift: "A relative offset" };

const MOVES = [
  column("Topic", "topic"), numeric("Partition", "partition"), numeric("Now", "from"),
  numeric("New", "to", (to, { wanted }) =>
    [format.number(to), wanted != null && h("small", `${format.number(wanted)} is ${wanted < to ? "before the start" : "past the end"}`)]),
  column("Effect", null, (_, { from, to }) => {
    if (from == null || from === to) return format.NONE;
    return to > from ? `skips ${format.number(to - from)}` : `reads ${format.number(from - to)} again`;
  }),
];

export function resetGroup(group, topics) {
  const route = api.path`/groups/${group}/reset`;
  const to = select("to", TARGETS);
  const topic = select("topic", { "": "All of the group", ...Object.fromEntries(topics.map(name => [name, name])) }, "");
  changeDialog({
    title: `Reset offsets of ${group}`, verb: "Reset", isDestructive: true,
    text: "Stop the group's consumers first. They continue at the new offsets.",
    fields: [
      row(field("Move to", to), field("Topic", topic)),
      when(to, ["time"], field("Time", input("time", { required: true }), parse.TIME_HINT)),
      when(to, ["offset"], field("Offset", input("offset", { required: true, inputmode: "numeric" }))),
      when(to, ["shift"], field("Offsets", input("shift", { required: true }), "A negative number goes back.")),
      when(topic, topics, field("Partitions", input("partition", { placeholder: "All, or 0, 3" }))),
    ],
    read: values => ({
      to: values.to, topic: values.topic || undefined, partition: parse.partitions(values.partition),
      time: parse.time(values.time), offset: parse.integer(values.offset), shift: parse.integer(values.shift),
    }),
    command: request => commands.resetGroup(group, request),
    needs: () => right("read", "group", group),
    async preview(request, { signal, show }) {
      const { items } = await api.post(route, { ...request, dryRun: true }, signal);
      show(items.length > 0 ? shortTable("preview", MOVES, items) : notice("info", "The group has no such offsets."));
      return items.length > 0;
    },
    run: request => api.post(route, request).then(({ items }) => `Reset ${format.count(items.length, "offset")}.`),
  });
}

export function deleteGroup(group) {
  changeDialog({
    title: `Delete ${group}`, verb: "Delete group", isDestructive: true, leadsTo: address("groups"),
    text: "The group's offsets will be deleted for good. Stop its consumers first.",
    command: () => commands.martlet("group delete", [group]),
    needs: () => right("delete", "group", group),
    run: () => api.remove(api.path`/groups/${group}`).then(() => `Deleted ${group}.`),
  });
}
