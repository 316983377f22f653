import * as format from "../format.js";
import { martlet } from "../commands.js";
import { h } from "../dom.js";
import { offer } from "../permissions.js";
import { address } from "../router.js";
import { column, numeric, prose, serverList, sortable } from "../table.js";
import { badge, button, empty, link, muted, pageHeader } from "../widgets.js";
import { createQueueButton } from "./queue-changes.js";
import { CREATE_TOPIC, createTopic } from "./topic-changes.js";

const SCHEMA_TYPES = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON" };

const COLUMNS = [
  sortable(prose("Topic", "topic", (name, topic) =>
    [link("topics", name), " ", topic.internal && badge("Internal"), health(topic)])),
  sortable(numeric("Partitions", "partitions")),
  numeric("Replicas", "replicationFactor"),
  sortable(numeric("Offsets", "records")),
  sortable(numeric("Size", "size", sizes)),
  sortable(numeric("Records in", "recordsInPerSecond", format.rate)),
  sortable(numeric("In", "bytesInPerSecond", format.byteRate)),
  sortable(numeric("Out", "bytesOutPerSecond", format.byteRate)),
  column("Retention", "cleanupPolicy", retention),
  column("Schema", "schema", schemaLink),
];

export function topicsPage(signal) {
  return [
    pageHeader("Topics", createQueueButton(), offer(CREATE_TOPIC, button("Create topic", createTopic, "primary"))),
    serverList(signal, {
      route: "/topics", query: { details: true }, label: "topics", columns: COLUMNS,
      toggle: { name: "internal", label: "Show internal topics" },
      whenEmpty: () => offer(CREATE_TOPIC,
        empty("No topics", "Create one with the button above, or in a terminal.", martlet("topic create", ["orders"])),
        empty("No topics", "The topics that you may describe appear here.")),
    }),
  ];
}

function sizes(size, { remoteSize }) {
  return [format.bytes(size), remoteSize != null && h("small", `${format.bytes(remoteSize)} in bucket`)];
}

/** The limits apply only if the policy has `delete`. That of size is for each partition. */
function retention(cleanupPolicy, { retentionMs, retentionBytes }) {
  if (cleanupPolicy == null) return muted(format.NONE);
  const limits = [
    retentionMs >= 0 && format.duration(retentionMs),
    retentionBytes >= 0 && `${format.bytes(retentionBytes)} a partition`,
  ].filter(Boolean);
  const expires = cleanupPolicy.includes("delete") && limits.length > 0;
  if (cleanupPolicy.includes("compact")) return [badge("Compacted"), expires && ` ${limits.join(" or ")}`];
  return expires ? limits.join(" or ") : "Forever";
}

function schemaLink(schema) {
  if (!schema) return muted(format.NONE);
  const label = `${SCHEMA_TYPES[schema.type] ?? schema.type} v${schema.version}`;
  return h("a", { href: address("schemas", schema.subject), title: schema.subject }, label);
}

export function health({ offline, underReplicated }) {
  return [
    offline > 0 && badge(`${format.number(offline)} offline`, "bad"),
    underReplicated > 0 && badge(`${format.number(underReplicated)} under-replicated`, "warn"),
  ];
}
