import * as api from "../api.js";
import { chart } from "../charts.js";
import { h } from "../dom.js";
import * as format from "../format.js";
import { Poll } from "../poll.js";
import { address } from "../router.js";
import { column, localList, numeric, prose, shortTable, sortable, table } from "../table.js";
import { lagHistory, lagTrend, recordLag } from "../trend.js";
import { button, detailHeader, empty, link, muted, part, right, section, stateBadge, stats, tabs } from "../widgets.js";
import { deleteGroup, resetGroup } from "./group-changes.js";
import { queue } from "./queue.js";

const CLIENT = column("Client", "client", (client, { host }) => [client ?? format.NONE, host && muted(` · ${host}`)]);

const OFFSETS = [
  column("Topic", "topic", topic => link("topics", topic)),
  numeric("Partition", "partition"),
  numeric("Committed", "committed", nextRecordLink),
  numeric("End", "end"),
  numeric("Lag", "lag"),
  numeric("Behind", "lagSeconds", format.seconds),
  CLIENT,
].map(sortable);

const MEMBERS = [
  sortable(CLIENT),
  sortable(prose("Member", "member", (member, { instance }) => [h("code", member), instance && h("small", `Instance ${instance}`)])),
  prose("Partitions", "assignment", (assignment, { target }) => {
    const [now, next] = [assignment, target ?? assignment].map(format.topicPartitions);
    return [now, next !== now && h("small", `Moving to ${next}`)];
  }),
];

const EVENTS = [
  column("Time", "time", format.time),
  numeric("Generation", "generation"),
  column("Event", "event", (event, { count, firstTime }) =>
    [format.capitalized(format.words(event)), count > 1 && h("small", `${count} times since ${format.time(firstTime)}`)]),
  prose("Reason", "reason"),
  CLIENT,
];

const AWAITED = [
  CLIENT, prose("Has to", "task"), column("Since", "since", format.time), column("Last heard", "lastHeard", format.time),
  column("Deadline", "deadline", format.time),
];

export function groupPage(signal, group) {
  const needs = right("describe", "group", group);
  const poll = new Poll(signal, request => api.get(api.path`/groups/${group}`, {}, request));
  poll.watch(({ data, error }) => data && !error && recordLag(data), signal);
  const loadHistory = request => api.get(api.path`/groups/${group}/history`, {}, request);
  const topics = () => [...new Set(poll.data?.partitions.map(({ topic }) => topic))];
  return [
    detailHeader("groups", group,
      button("Reset offsets", () => resetGroup(group, topics())), button("Delete", () => deleteGroup(group))),
    part(signal, poll, data => [summary(data), data.type === "share" && queue(data)], needs),
    chart(signal, poll, {
      title: "Lag", series: { Records: "lag" }, unit: format.number, samples: () => lagHistory(group),
      placeholder: "The trend appears while this page is open.",
    }),
    tabs(signal, {
      Offsets: tab => localList(tab, poll, {
        label: "offsets", columns: OFFSETS, items: offsetsWithClients, key: item => `${item.topic} ${item.partition}`,
        text: item => `${item.topic}-${item.partition} ${item.client ?? ""}`,
        whenEmpty: () => empty("No offsets", "They appear when a member commits."),
      }),
      Members: tab => localList(tab, poll, {
        label: "members", columns: MEMBERS, items: data => data.members, key: item => item.member,
        text: item => `${item.member} ${item.client} ${item.host}`,
        whenEmpty: () => empty("No members", "Start a consumer with this group id. Until then, the offsets can be reset."),
      }),
      Rebalances: tab => part(tab, new Poll(tab, loadHistory), history, needs),
    }),
  ];
}

function summary(group) {
  return stats({
    State: stateBadge(group.state),
    Lag: format.number(group.lag),
    Behind: format.seconds(group.lagSeconds),
    Trend: lagTrend(group.group),
    Members: format.number(group.members.length),
    Type: [group.type, muted(` ${group.assignor}`)],
    Coordinator: `Broker ${group.coordinator}`,
  });
}

function offsetsWithClients({ partitions, members }) {
  const clients = new Map(members.map(({ member, client, host }) => [member, { client, host }]));
  return partitions.map(partition => ({ ...partition, ...clients.get(partition.member) }));
}

function nextRecordLink(offset, { topic, partition }) {
  if (offset == null) return format.NONE;
  const href = address("topics", topic, { partition, from: offset });
  return h("a", { href, title: "Show the records that the group reads next" }, format.number(offset));
}

function history({ events, awaited }) {
  return [
    awaited.length > 0 && section("The group waits for", shortTable("awaited members", AWAITED, awaited)),
    events.length > 0
      ? table("rebalances", EVENTS, events.toReversed())
      : empty("No rebalances", "When members join or leave, the reasons appear here."),
  ];
}
