import * as api from "../api.js";
import { chart } from "../charts.js";
import { h, slot } from "../dom.js";
import * as format from "../format.js";
import { lagHistoryChart } from "../lag-history.js";
import { offer } from "../permissions.js";
import { Poll } from "../poll.js";
import { address, param } from "../router.js";
import { column, localList, numeric, prose, shortTable, sortable, table } from "../table.js";
import { topologyPanel } from "../topology/panel.js";
import { lagFigure, lagHistory, lagTrend, recordLag } from "../trend.js";
import { button, detailHeader, empty, link, muted, notice, part, right, section, stateBadge, stats, tabs } from "../widgets.js";
import { deadLettersPage } from "./dead-letters.js";
import { deleteGroup, resetGroup } from "./group-changes.js";
import { queue } from "./queue.js";

const SHOWN_STUCK = 10;
const CLIENT = column("Client", "client", (client, { host }) => [client ?? format.NONE, host && muted(` · ${host}`)]);

const OFFSETS = [
  column("Topic", "topic", topic => link("topics", topic)),
  numeric("Partition", "partition"),
  numeric("Committed", "committed", nextRecordLink),
  numeric("End", "end"),
  numeric("Lag", "lag", lagFigure),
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
  if (param("tab") === "dead-letters") return deadLettersPage(signal, group);
  const needs = right("describe", "group", group);
  const poll = new Poll(signal, request => api.get(api.path`/groups/${group}`, {}, request));
  poll.watch(({ data, error }) => data && !error && recordLag(data, { isComplete: hasCompleteLag(data) }), signal);
  const loadHistory = request => api.get(api.path`/groups/${group}/history`, {}, request);
  const topics = () => [...new Set(poll.data?.partitions.map(({ topic }) => topic))];
  return [
    detailHeader("groups", group,
      offer(right("read", "group", group), button("Reset offsets", () => resetGroup(group, topics()))),
      offer(right("delete", "group", group), button("Delete", () => deleteGroup(group)))),
    part(signal, poll, data => [summary(data), lagNotices(data), data.type === "share" && queue(data)], needs),
    h("div.charts.lag", lagHistoryChart(signal, group), chart(signal, poll, {
      title: "Backlog now", series: { Offsets: "backlog" }, unit: format.number, samples: () => lagHistory(group),
      placeholder: "The trend appears while this page is open.",
    })),
    groupTabs(signal, poll, { Topology: tab => topologyPanel(tab, group, needs) }, {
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

/** Only a streams group has a topology, and the group's type is not known before the first response. */
function groupTabs(signal, poll, streamsPanels, panels) {
  const element = h("div.stack");
  const show = slot(element, signal);
  let isStreamsShown;
  poll.watch(({ data }) => {
    const isStreams = data?.type === "streams";
    if (isStreams === isStreamsShown) return;
    isStreamsShown = isStreams;
    show(inner => tabs(inner, isStreams ? { ...panels, ...streamsPanels } : panels));
  }, signal);
  return element;
}

const isUnmeasured = ({ lag, uncommitted }) => lag == null && uncommitted == null;
const hasCompleteLag = ({ partitions, problems }) => !problems && !partitions.some(isUnmeasured);

function lagNotices({ partitions, unassigned = [], problems = [], stuck = [] }) {
  const unmeasured = partitions.filter(isUnmeasured);
  const uncommitted = [...partitions, ...unassigned].filter(partition => partition.uncommitted > 0);
  const beyondEnd = partitions.filter(partition => partition.lag < 0);
  return [
    stuck.length > 0 && notice("warn", stuck.slice(0, SHOWN_STUCK).map(stuckSentence), h("p", "More consumers do not help.")),
    (unmeasured.length > 0 || problems.length > 0) && notice("warn",
      unmeasured.length > 0 && h("p", `These figures leave out ${format.topicPartitions(unmeasured)}.`),
      problems.map(problem => h("p", format.capitalized(problem)))),
    beyondEnd.length > 0 && notice("warn",
      `The committed offset is beyond the end of ${format.topicPartitions(beyondEnd)}. The group may skip new records there.`),
    uncommitted.length > 0 && notice("info",
      `The group has no offset in ${format.topicPartitions(uncommitted)}. `,
      "The backlog and its trend count all offsets there, though a group that starts at the end reads fewer."),
  ];
}

function stuckSentence(place) {
  const { topic, partition, offset, durationMs } = place;
  return h("p", "The group is stuck at offset ", nextRecordLink(offset, place), ` of ${topic}-${partition}, for ${format.duration(durationMs)}.`);
}

function summary(group) {
  const knownLag = group.lag ?? group.partitions.reduce((sum, { lag }) => sum + Math.max(Number(lag), 0), 0);
  const isAgePartial = group.lagSeconds != null && (group.uncommitted > 0 || !hasCompleteLag(group));
  return stats({
    State: stateBadge(group.state),
    Lag: [!hasCompleteLag(group) && muted("at least "), lagFigure(knownLag, group)],
    Behind: [isAgePartial && muted("at least "), format.seconds(group.lagSeconds)],
    Trend: lagTrend(group.group, undefined, group.stuck),
    Members: format.number(group.members.length),
    Type: [group.type, muted(` ${group.assignor}`)],
    Coordinator: `Broker ${group.coordinator}`,
  });
}

function offsetsWithClients({ partitions, unassigned = [], members }) {
  const clients = new Map(members.map(({ member, client, host }) => [member, { client, host }]));
  return [...partitions, ...unassigned].map(partition => ({ ...partition, ...clients.get(partition.member) }));
}

function nextRecordLink(offset, { topic, partition }) {
  if (offset == null) return format.NONE;
  const href = address("topics", topic, { partition, from: offset });
  const recordsLink = h("a", { href, title: "Show the records that the group reads next" }, format.number(offset));
  return offer(right("read", "topic", topic), recordsLink, h("span", format.number(offset)));
}

function history({ events, awaited }) {
  return [
    awaited.length > 0 && section("The group waits for", shortTable("awaited members", AWAITED, awaited)),
    events.length > 0
      ? table("rebalances", EVENTS, events.toReversed())
      : empty("No rebalances", "When members join or leave, the reasons appear here."),
  ];
}
