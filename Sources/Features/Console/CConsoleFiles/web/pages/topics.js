import * as format from "../format.js";
import { martlet } from "../commands.js";
import { numeric, prose, serverList, sortable } from "../table.js";
import { badge, button, empty, link, pageHeader } from "../widgets.js";
import { createQueue } from "./queue-changes.js";
import { createTopic } from "./topic-changes.js";

const COLUMNS = [
  sortable(prose("Topic", "topic", (name, topic) =>
    [link("topics", name), " ", topic.internal && badge("Internal"), health(topic)])),
  sortable(numeric("Partitions", "partitions")),
  numeric("Replicas", "replicationFactor"),
  sortable(numeric("Records", "records")),
  sortable(numeric("Size", "size", format.bytes)),
  sortable(numeric("Records in", "recordsInPerSecond", format.rate)),
  sortable(numeric("In", "bytesInPerSecond", format.byteRate)),
  sortable(numeric("Out", "bytesOutPerSecond", format.byteRate)),
];

export function topicsPage(signal) {
  return [
    pageHeader("Topics", button("Create queue", createQueue), button("Create topic", createTopic, "primary")),
    serverList(signal, {
      route: "/topics", label: "topics", columns: COLUMNS, toggle: { name: "internal", label: "Show internal topics" },
      whenEmpty: () => empty("No topics", "Create one with the button above, or in a terminal.", martlet("topic create", ["orders"])),
    }),
  ];
}

export function health({ offline, underReplicated }) {
  return [
    offline > 0 && badge(`${format.number(offline)} offline`, "bad"),
    underReplicated > 0 && badge(`${format.number(underReplicated)} under-replicated`, "warn"),
  ];
}
