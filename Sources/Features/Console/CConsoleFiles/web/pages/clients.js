import { session } from "../api.js";
import { h } from "../dom.js";
import * as format from "../format.js";
import { column, numeric, prose, serverList, sortable } from "../table.js";
import { empty, muted, pageHeader, right, topicLinks } from "../widgets.js";

const activity = (verb, topics) => topics.length > 0 && h("p", muted(`${verb} `), topicLinks(topics));

const COLUMNS = [
  sortable(prose("Client", "clientId", (id, { software }) => [h("span.name", id || format.NONE), h("small", software)])),
  sortable(column("User", "principal", principal => principal.replace(/^User:/, ""))),
  sortable(column("Address", "host", (host, { port, listener }) => [format.endpoint(host, port), h("small", listener)])),
  sortable(column("Broker", "broker")),
  prose("Topics", null, (_, { writes, reads }) => [activity("writes", writes), activity("reads", reads)]),
  sortable(numeric("In", "bytesInPerSecond", format.byteRate)),
  sortable(numeric("Out", "bytesOutPerSecond", format.byteRate)),
  sortable(numeric("Connected", "connected", time => `${format.duration(Math.max(0, Date.now() - time))} ago`)),
];

export const clientsPage = signal => [pageHeader("Clients"), clientList(signal)];

export function clientList(signal, topic) {
  const advice = topic
    ? "Connected clients appear here if they have written or read this topic in the last five minutes."
    : `Connect any Kafka client to ${session.bootstrap}, and it appears here.`;
  const list = serverList(signal, {
    route: "/clients", query: { topic }, label: "clients", columns: COLUMNS, needs: right("describe", "cluster"),
    toggle: !topic && { name: "internal", label: "Show internal connections" },
    key: ({ broker, host, port }) => `${broker} ${host} ${port}`, whenEmpty: () => empty("No clients", advice),
  });
  return [list, session.secured && h("p.muted", "Without permission to describe the cluster you see only your own connections.")];
}
