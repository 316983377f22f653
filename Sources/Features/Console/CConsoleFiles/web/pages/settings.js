import * as api from "../api.js";
import { h } from "../dom.js";
import * as format from "../format.js";
import { offer } from "../permissions.js";
import { Poll } from "../poll.js";
import { actions, column, prose, serverList, sortable } from "../table.js";
import { badge, button, detailHeader, muted, part, right } from "../widgets.js";
import { demotionNotice } from "./attention.js";
import { changeSetting } from "./topic-changes.js";

const SOURCES = {
  DYNAMIC_TOPIC_CONFIG: "This topic", DYNAMIC_BROKER_CONFIG: "This broker", DYNAMIC_DEFAULT_BROKER_CONFIG: "All brokers",
  STATIC_BROKER_CONFIG: "Broker configuration",
};

const COLUMNS = [
  sortable(prose("Setting", "name", name => h("code", name))),
  prose("Value", "value", settingValue),
  sortable(column("Source", "source", source =>
    source === "DEFAULT_CONFIG" ? muted("Default") : badge(SOURCES[source] ?? format.words(source), "info"))),
];

export function topicSettings(signal, topic) {
  const change = setting => setting.readOnly ? muted("Read-only")
    : offer(right("alter-configs", "topic", topic), button("Change", () => changeSetting(topic, setting), "small"));
  return serverList(signal, {
    route: api.path`/topics/${topic}/settings`, label: "settings", columns: [...COLUMNS, actions(change)],
    needs: right("describe-configs", "topic", topic),
  });
}

export function brokerPage(signal, broker) {
  const cluster = new Poll(signal, request => api.get("/cluster", {}, request));
  const demotion = ({ brokers }) => brokers.filter(({ id }) => String(id) === broker).map(demotionNotice);
  return [
    detailHeader("", `Broker ${broker}`, muted("Change settings with ", h("code", "martlet config set"))),
    part(signal, cluster, demotion, right("describe", "cluster")),
    serverList(signal, {
      route: api.path`/brokers/${broker}/settings`, label: "settings", columns: COLUMNS, interval: 30_000,
      needs: right("describe-configs", "cluster"),
    }),
  ];
}

function settingValue(value, { name, sensitive }) {
  if (sensitive) return muted("Hidden");
  if (!value) return muted(format.NONE);
  const unit = name.endsWith(".ms") ? format.duration : name.endsWith(".bytes") && format.bytes;
  return [h("code", value), unit && value >= 1000 && value < Number.MAX_SAFE_INTEGER && muted(` · ${unit(Number(value))}`)];
}
