import * as api from "../api.js";
import * as format from "../format.js";
import { either, offer } from "../permissions.js";
import { Poll } from "../poll.js";
import { analysisPanel } from "../records/analysis.js";
import { recordsPanel } from "../records/panel.js";
import { writeRecord } from "../records/write.js";
import { h } from "../dom.js";
import { address } from "../router.js";
import { column, localList, numeric, sortable } from "../table.js";
import { badge, button, detailHeader, part, right, stats, tabs } from "../widgets.js";
import { clientList } from "./clients.js";
import { LIST_GROUPS, groupList } from "./groups.js";
import { topicSettings } from "./settings.js";
import { addPartitions, deleteTopic, trimTopic } from "./topic-changes.js";
import { health } from "./topics.js";

const isOffline = partition => partition.leader == null;
const isUnderReplicated = partition => partition.inSync.length < partition.replicas.length;
const stateOf = partition => isOffline(partition) ? "Offline" : isUnderReplicated(partition) ? "Under-replicated" : "In sync";
const TONES = { Offline: "bad", "Under-replicated": "warn", "In sync": "good" };

export function topicPage(signal, topic) {
  const poll = new Poll(signal, request => api.get(api.path`/topics/${topic}`, {}, request));
  return [
    detailHeader("topics", topic,
      offer(right("delete", "topic", topic), button("Trim", () => trimTopic(topic))),
      offer(either(right("delete", "topic", topic), right("delete", "cluster")), button("Delete", () => deleteTopic(topic))),
      offer(right("write", "topic", topic), button("Write record", () => writeRecord(signal, topic), "primary"))),
    h("div.topic-summary", part(signal, poll, summary, right("describe", "topic", topic))),
    tabs(signal, {
      Records: offer(right("read", "topic", topic), tab => recordsPanel(tab, topic)),
      Partitions: tab => partitionList(tab, poll, topic),
      Analysis: offer(right("read", "topic", topic), tab => analysisPanel(tab, topic)),
      Groups: offer(LIST_GROUPS, tab => groupList(tab, topic)),
      Clients: tab => clientList(tab, topic),
      Settings: offer(right("describe-configs", "topic", topic), tab => topicSettings(tab, topic)),
    }),
  ];
}

function summary({ partitions, ...topic }) {
  const faults = { offline: partitions.filter(isOffline).length, underReplicated: partitions.filter(isUnderReplicated).length };
  const backup = { "In bucket": format.bytes(topic.remoteSize), "Backup age": format.duration(topic.restorePointAgeMs) };
  return stats({
    Offsets: format.number(topic.records),
    Size: format.bytes(topic.size),
    ...(topic.remoteSize == null ? {} : backup),
    Partitions: [format.number(partitions.length), " ", health(faults)],
    Replicas: partitions[0]?.replicas.length,
    "Records in": format.rate(topic.recordsInPerSecond),
    In: format.byteRate(topic.bytesInPerSecond),
    Out: format.byteRate(topic.bytesOutPerSecond),
  });
}

function offlineReason({ awaitedBrokers }) {
  if (!awaitedBrokers) return null;
  if (awaitedBrokers.length === 0) return h("small", "No replica is known to have all records");
  return h("small", `Waits for broker ${awaitedBrokers.join(" or ")}`);
}

/** The disk of a tiered partition has only its newest records. */
function sizes(size, { localStartOffset, remoteSize }) {
  return [format.bytes(size), localStartOffset != null && h("small", `${format.bytes(remoteSize)} in bucket`)];
}

function partitionList(signal, poll, topic) {
  const recordsLink = partition => offer(right("read", "topic", topic),
    h("a.name", { href: address("topics", topic, { partition }) }, partition), h("span", partition));
  return localList(signal, poll, {
    label: "partitions",
    items: data => data.partitions.map(partition => ({ ...partition, state: stateOf(partition) })),
    text: ({ partition, state }) => `${partition} ${state}`,
    tools: offer(right("alter", "topic", topic),
      button("Add partitions", () => addPartitions(topic, poll.data?.partitions.length ?? 0))),
    columns: [
      sortable(column("Partition", "partition", recordsLink)),
      sortable(column("State", "state", (state, partition) => [badge(state, TONES[state]), offlineReason(partition)])),
      sortable(column("Leader", "leader")),
      column("Replicas", "replicas", brokers => format.some(brokers, 9)),
      column("In sync", "inSync", brokers => format.some(brokers, 9)),
      sortable(numeric("Start offset", "startOffset")),
      sortable(numeric("End offset", "endOffset")),
      sortable(numeric("Offsets", "records")),
      sortable(numeric("Size", "size", sizes)),
    ],
  });
}
