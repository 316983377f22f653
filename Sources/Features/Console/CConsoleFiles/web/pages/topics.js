import * as format from "../format.js";
import { martlet } from "../commands.js";
import { either, offer } from "../permissions.js";
import { numeric, prose, serverList, sortable } from "../table.js";
import { badge, button, empty, link, pageHeader, right } from "../widgets.js";
import { createTopic } from "./topic-changes.js";

export const CREATE_TOPIC = either(right("create", "topic"), right("create", "cluster"));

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
    pageHeader("Topics", offer(CREATE_TOPIC, button("Create topic", createTopic, "primary"))),
    serverList(signal, {
      route: "/topics", label: "topics", columns: COLUMNS, toggle: { name: "internal", label: "Show internal topics" },
      whenEmpty: () => offer(CREATE_TOPIC,
        empty("No topics", "Create one with the button above, or in a terminal.", martlet("topic create", ["orders"])),
        empty("No topics", "The topics that you may describe appear here.")),
    }),
  ];
}

export function health({ offline, underReplicated }) {
  return [
    offline > 0 && badge(`${format.number(offline)} offline`, "bad"),
    underReplicated > 0 && badge(`${format.number(underReplicated)} under-replicated`, "warn"),
  ];
}
