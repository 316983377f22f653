import { session } from "../api.js";
import { h, patch } from "../dom.js";
import * as format from "../format.js";
import { column, numeric, prose, serverList, sortable } from "../table.js";
import { badge, empty, link, muted, notice, pageHeader, right, topicLinks } from "../widgets.js";

const activity = (verb, topics) => topics.length > 0 && h("p", muted(`${verb} `), topicLinks(topics));

const NAMED_PRODUCERS = 5;

/** An empty client id has no address. */
const clientLink = id => id ? link("clients", id) : format.NONE;

function batchCell(records, { bytesPerBatch, smallBatches }) {
  if (records == null) return muted(format.NONE);
  return [
    smallBatches && [badge("Small", "warn"), " "],
    format.count(Math.round(records), "record"),
    h("small", format.bytes(bytesPerBatch)),
  ];
}

/** Names the producers with small batches, on whichever page of the list they are. */
function smallBatchesNotice(ids) {
  if (ids.length === 0) return null;
  const links = ids.slice(0, NAMED_PRODUCERS).map((id, index) => [
    index > 0 && ", ",
    id ? clientLink(id) : "a producer without a client id",
  ]);
  const others = ids.length > NAMED_PRODUCERS && " and others";
  const verb = ids.length === 1 ? " sends" : " send";
  return notice("warn", h("p", links, others, `${verb} many small batches, which costs throughput.`));
}

const COLUMNS = [
  sortable(prose("Client", "clientId", (id, { software }) => [clientLink(id), h("small", software)])),
  sortable(column("User", "principal", principal => principal.replace(/^User:/, ""))),
  sortable(column("Address", "host", (host, { port, listener }) => [format.endpoint(host, port), h("small", listener)])),
  sortable(column("Broker", "broker")),
  prose("Topics", null, (_, { writes, reads }) => [activity("writes", writes), activity("reads", reads)]),
  sortable(numeric("Batch", "recordsPerBatch", batchCell)),
  sortable(numeric("In", "bytesInPerSecond", format.byteRate)),
  sortable(numeric("Out", "bytesOutPerSecond", format.byteRate)),
  sortable(numeric("Connected", "connected", time => `${format.duration(Math.max(0, Date.now() - time))} ago`)),
];

export const clientsPage = signal => [pageHeader("Clients"), clientList(signal)];

export function clientList(signal, topic) {
  const advice = topic
    ? "Connected clients appear here if they have written or read this topic in the last five minutes."
    : `Connect any Kafka client to ${session.bootstrap}, and it appears here.`;
  const warning = h("div.stack");
  const list = serverList(signal, {
    onload: (_, { smallBatches }) => patch(warning, smallBatchesNotice(smallBatches)),
    route: "/clients", query: { topic }, label: "clients", columns: COLUMNS, needs: right("describe", "cluster"),
    toggle: !topic && { name: "internal", label: "Show internal connections" },
    key: ({ broker, host, port }) => `${broker} ${host} ${port}`, whenEmpty: () => empty("No clients", advice),
  });
  return [warning, list, session.secured && h("p.muted", "Without permission to describe the cluster you see only your own connections.")];
}
