import * as api from "../api.js";
import { martlet } from "../commands.js";
import { changeDialog } from "../dialogs.js";
import { h, patch } from "../dom.js";
import * as format from "../format.js";
import { offer } from "../permissions.js";
import { Poll } from "../poll.js";
import { actions, column, localList, numeric, prose, serverList, sortable } from "../table.js";
import { badge, button, detailHeader, empty, link, muted, notice, pageHeader, part, right, stateBadge, stats, tabs } from "../widgets.js";

const NEEDS = right("describe", "cluster");
const stateColumn = stateOf => sortable(prose("State", "state", (_, item) => [stateBadge(stateOf(item)), h("small", item.problem)]));

const MIRRORS = [
  sortable(column("Mirror", "name", name => link("mirrors", name))),
  stateColumn(effectiveState),
  column("Source", "source"),
  numeric("Partitions", "partitions", partitions => {
    const stuck = partitions.filter(partition => partition.problem).length;
    return [stuck > 0 && badge(`${format.number(stuck)} with a problem`, "bad"), " ", format.number(partitions.length)];
  }),
  sortable(numeric("Lag", "lag", (_, mirror) => totalLag(mirror))),
  actions(mirror => switchButton(mirror, "small")),
];

const PARTITIONS = [
  column("Topic", "topic", topic => link("topics", topic)),
  column("Source topic", "sourceTopic"),
  numeric("Partition", "partition"),
  stateColumn(partition => partition.state),
  numeric("Copied to", "committedOffset"),
  numeric("Source end", "sourceEndOffset"),
  numeric("Lag", "lag"),
  numeric("Behind", "behindMs", format.duration),
].map(sortable);

const SETTINGS = [column("Setting", "name", name => h("code", name)), prose("Value", "value", value => h("code", value))];

export function mirrorsPage(signal) {
  return [
    pageHeader("Mirrors"),
    serverList(signal, {
      route: "/mirrors", label: "mirrors", columns: MIRRORS, needs: NEEDS,
      whenEmpty: () => empty("No mirrors", "A mirror copies topics of another cluster with their offsets. Create one in a terminal.",
        martlet("mirror create", ["orders*"], { from: "kafka.example:9092" })),
    }),
  ];
}

export function mirrorPage(signal, name) {
  const poll = new Poll(signal, async request => {
    const { items } = await api.get("/mirrors", { filter: name, limit: 1000 }, request);
    const mirror = items.find(item => item.name === name);
    if (!mirror) throw new Error(`There is no mirror ${name}.`);
    return mirror;
  });
  const action = h("div");
  poll.watch(({ data }) => patch(action, data && switchButton(data)), signal);
  return [
    detailHeader("mirrors", name, action),
    part(signal, poll, summary, NEEDS),
    tabs(signal, {
      Partitions: tab => localList(tab, poll, {
        label: "partitions", columns: PARTITIONS, items: data => data.partitions, key: item => `${item.topic} ${item.partition}`,
        text: item => `${item.topic}-${item.partition} ${item.state}`,
      }),
      Settings: tab => localList(tab, poll, {
        label: "settings", columns: SETTINGS, text: item => item.name,
        items: data => Object.entries(data.settings).map(([name, value]) => ({ name, value })),
      }),
    }),
  ];
}

/** A mirror's own state is only what it was told to do. Its partitions show whether it does that. */
function effectiveState({ state, problem, partitions }) {
  if (state !== "running") return state;
  const states = new Set(partitions.map(partition => partition.state));
  if (states.has("halted")) return "halted";
  return problem || states.has("waiting") || states.has("unknown") ? "waiting" : state;
}

function totalLag({ lag, partitions }) {
  const isPartial = partitions.some(partition => partition.lag == null && partition.state !== "promoted");
  return [isPartial && muted("at least "), format.number(lag)];
}

function summary(mirror) {
  const { source, groups, schemas, problem, remarks, partitions } = mirror;
  const troubled = partitions.filter(partition => partition.problem && partition.state !== "promoted");
  const gaps = partitions.flatMap(({ topic, partition, gaps }) =>
    gaps.map(({ start, end }) => `${format.number(start)} to ${format.number(end - 1)} of ${topic}-${partition}`));
  const aborted = partitions.filter(partition => partition.state === "promoted" && partition.unfinishedTransactions.length > 0);
  return [
    stats({ State: stateBadge(effectiveState(mirror)), Source: source, Lag: totalLag(mirror), Groups: groups, Schemas: schemas }),
    problem && notice("bad", problem),
    troubled.length > 0 && notice("warn", `Partitions with a problem: ${format.topicPartitions(troubled)}.`),
    gaps.length > 0 && notice("warn", `The source deleted offsets before they were mirrored: ${format.some(gaps)}.`),
    aborted.length > 0 && notice("warn", `The promotion aborted open transactions in ${format.topicPartitions(aborted)}.`),
    remarks.map(remark => notice("info", remark)),
  ];
}

function switchButton({ name, state }, kind) {
  if (state === "promoted") return null;
  const [action, text] = state === "paused"
    ? ["resume", "The mirror continues where it has stopped."]
    : ["pause", "Nothing is copied until you resume. Records that the source deletes meanwhile will be missing."];
  const verb = format.capitalized(action);
  return offer(right("alter", "cluster"), button(verb, () => changeDialog({
    title: `${verb} ${name}`, verb, text,
    command: () => martlet(`mirror ${action}`, [name]),
    needs: () => right("alter", "cluster"),
    run: () => api.post(api.path`/mirrors/${name}/${action}`).then(() => `${verb}d ${name}.`),
  }), kind));
}
