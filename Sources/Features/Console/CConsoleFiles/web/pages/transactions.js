import * as api from "../api.js";
import { martlet } from "../commands.js";
import { changeDialog } from "../dialogs.js";
import { h } from "../dom.js";
import * as format from "../format.js";
import { offer } from "../permissions.js";
import { actions, column, numeric, prose, serverList, sortable } from "../table.js";
import { button, empty, pageHeader, right, stateBadge } from "../widgets.js";

const COLUMNS = [
  sortable(column("Transactional id", "transactionalId", (id, { producerId, producerEpoch }) =>
    [h("span.name", id), h("small", `Producer ${producerId}, epoch ${producerEpoch}`)])),
  sortable(column("State", "state", stateBadge)),
  column("Client", "client", (client, { host }) => [client ?? format.NONE, h("small", host)]),
  prose("Partitions", "partitions", format.topicPartitions),
  sortable(numeric("Open for", "openMs", format.duration)),
  numeric("Timeout", "timeoutMs", format.duration),
  actions(({ transactionalId, openMs }) => openMs != null
    && offer(right("write", "transactional-id", transactionalId), button("Abort", () => abort(transactionalId), "small"))),
];

export function transactionsPage(signal) {
  return [
    pageHeader("Transactions"),
    serverList(signal, {
      route: "/transactions", label: "transactions", columns: COLUMNS, toggle: { name: "open", label: "Only open ones" },
      whenEmpty: () => empty("No transactions", "Producers with a transactional id appear here.",
        martlet("produce", ["orders"], { "transactional-id": "import" })),
    }),
  ];
}

function abort(id) {
  changeDialog({
    title: `Abort ${id}`, verb: "Abort transaction", isDestructive: true,
    text: "The records of the open transaction are discarded. Its producer is fenced, and has to start again.",
    command: () => martlet("txn abort", [id]),
    needs: () => right("write", "transactional-id", id),
    run: () => api.post(api.path`/transactions/${id}/abort`).then(() => `Aborted ${id}.`),
  });
}
