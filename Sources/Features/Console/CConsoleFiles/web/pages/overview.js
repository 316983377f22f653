import * as api from "../api.js";
import { chart } from "../charts.js";
import { h, patch } from "../dom.js";
import * as format from "../format.js";
import { offer } from "../permissions.js";
import { Poll } from "../poll.js";
import { address } from "../router.js";
import { column, numeric, prose, table } from "../table.js";
import { badge, facts, muted, notice, pageHeader, part, right, section, stateBadge, stats } from "../widgets.js";
import { attention, demotionNotice, incomplete } from "./attention.js";
import { CREATE_TOPIC } from "./topic-changes.js";
import { health } from "./topics.js";

const FINDINGS_INTERVAL = 60_000;
const NEEDS = right("describe", "cluster");
/** Errors about the earlier of these cause those about the later ones. */
const CAUSES = ["etcd", "certificate", "broker", "partitions"];
const DEPENDENCIES = { etcd: "etcd", backup: "Backup" };
let lastFindings;
let lastBrokerStates;

const BROKERS = [
  column("Broker", "id", id => offer(right("describe-configs", "cluster"),
    h("a.name", { href: address("brokers", id) }, `Broker ${id}`), h("span", `Broker ${id}`))),
  column("State", "state", (state, { demotion }) => [stateBadge(state), demotion && [" ", badge("Demoted", "warn")]]),
  column("Address", "host", (host, { port, rack }) => [format.endpoint(host, port), rack && muted(` · ${rack}`)]),
  numeric("Leaders", "leads"),
  numeric("Replicas", "replicas"),
  numeric("Size", "size", format.bytes),
  numeric("In", "bytesInPerSecond", format.byteRate),
  numeric("Out", "bytesOutPerSecond", format.byteRate),
];

const DISKS = [
  column("Broker", "broker"),
  column("Directory", "path", (path, { failed }) => [h("code", path), failed && [" ", badge("Failed", "bad")]]),
  column("Used", "totalBytes", diskUsage),
  numeric("Logs", "size", format.bytes),
  numeric("Free", "usableBytes", format.bytes),
  numeric("Capacity", "totalBytes", format.bytes),
];

const MOVES = [
  column("Topic", "topic", topic => h("a.name", { href: address("topics", topic) }, topic)),
  numeric("Partition", "partition"),
  column("From brokers", "from", brokers => brokers.join(", ")),
  column("To brokers", "to", brokers => brokers.join(", ")),
  numeric("To copy", "size", (size, { from, to }) => format.bytes(size * to.filter(id => !from.includes(id)).length)),
  prose("Reason", "reason", (reason, { repair }) => [repair && [badge("Repair", "warn"), " "], reason]),
];

const SCRUBBERS = [
  column("Broker", "broker"),
  column("Last whole pass", "passAgeMs", age => (age == null ? muted("None yet") : `${format.duration(age)} ago`)),
  column("Now", "running", scrubberActivity),
  numeric("Repaired offsets", "repairedOffsets"),
  numeric("Bad files", "badFiles"),
  column("Open findings", "findings", openFindings),
];

/** The noun and the tone of each kind that needs an operator. */
const OPEN_FINDINGS = {
  damaged: ["damaged range", "bad"],
  different: ["differing range", "bad"],
  unchecked: ["unchecked replica", "warn"],
  cutFile: [".cut file", "warn"],
};

export function overviewPage(signal) {
  const cluster = new Poll(signal, request => api.get("/cluster", {}, request));
  const findings = new Poll(signal, loadFindings, FINDINGS_INTERVAL);
  const plan = new Poll(signal, loadPlan, FINDINGS_INTERVAL);
  const scrubbers = new Poll(signal, request => api.get("/scrubber", {}, request), FINDINGS_INTERVAL);
  const placeholder = `The last hour appears here${api.session.secured ? ", if you may describe the cluster" : ""}.`;
  const history = { samples: data => data.history, placeholder };
  const bytes = { In: "bytesInPerSecond", Out: "bytesOutPerSecond" };
  refreshOnChange(signal, cluster, findings);
  return [
    pageHeader("Overview", muted("Cluster ", h("code", api.session.clusterId))),
    excerpt(signal, findings, errorList),
    attention(signal),
    part(signal, cluster, summary, NEEDS),
    excerpt(signal, findings, dependencies),
    h("div.charts",
      chart(signal, cluster, { title: "Throughput", series: bytes, unit: format.byteRate, ...history }),
      chart(signal, cluster, { title: "Records", series: { In: "recordsInPerSecond" }, unit: format.rate, ...history })),
    section("Findings", part(signal, findings, findingList, NEEDS)),
    part(signal, cluster, machines, NEEDS),
    part(signal, scrubbers, scrubberTable, NEEDS),
    part(signal, plan, balancerPlan, NEEDS),
  ];
}

/** The checks are expensive, so coming back to the page does not repeat them. */
function loadFindings() {
  if (!lastFindings || Date.now() - lastFindings.time >= FINDINGS_INTERVAL) {
    lastFindings = { time: Date.now(), response: api.get("/findings", { sort: "severity" }) };
    lastFindings.response.catch(() => lastFindings = null);
  }
  return lastFindings.response;
}

/** Repeats the checks at once when a broker fails or returns. */
function refreshOnChange(signal, cluster, findings) {
  cluster.watch(({ data }) => {
    if (!data) return;
    const states = data.brokers.map(broker => broker.state).join();
    const hasChanged = lastBrokerStates !== undefined && states !== lastBrokerStates;
    lastBrokerStates = states;
    if (!hasChanged) return;
    lastFindings = null;
    findings.refresh();
  }, signal);
}

/** Shows some of the data of a poll, whose loading and failure another part shows. */
function excerpt(signal, poll, render) {
  const element = h("div.stack");
  poll.watch(({ data }) => patch(element, data && render(data)), signal);
  return element;
}

/** A plan is expensive too, so it is requested only if the findings say that it has moves. They show their own failure. */
async function loadPlan(request) {
  const { items } = await loadFindings().catch(() => ({ items: [] }));
  const hasMoves = items.some(({ code }) => code === "balancer.moves" || code === "balancer.repair");
  return hasMoves ? api.get("/balancer", {}, request) : { total: 0 };
}

function balancerPlan({ enabled, items, total }) {
  if (total === 0) return null;
  const advice = enabled
    ? muted("The balancer is enabled, and makes these moves by itself.")
    : muted("The balancer only advises. ", h("code", "martlet cluster balance"), " makes these moves.");
  const rest = total > items.length && muted(`and ${format.number(total - items.length)} more`);
  const key = move => `${move.topic}-${move.partition}`;
  return section("Planned moves", advice, table("planned moves", MOVES, items, { key }), rest);
}

function summary(cluster) {
  const running = cluster.brokers.filter(broker => broker.state === "running").length;
  return [
    cluster.brokers.map(demotionNotice),
    incomplete("Some figures are incomplete", cluster.problems),
    stats({
      Brokers: [running, muted(` of ${cluster.brokers.length} running`)],
      Topics: h("a.name", { href: address("topics") }, format.number(cluster.topics)),
      Partitions: [format.number(cluster.partitions), " ", health(cluster)],
      Size: format.bytes(cluster.size),
      "Records in": format.rate(cluster.recordsInPerSecond),
      In: format.byteRate(cluster.bytesInPerSecond),
      Out: format.byteRate(cluster.bytesOutPerSecond),
    }),
    cluster.topics === 0 && notice("info",
      "Connect any Kafka client to ", h("code", api.session.bootstrap),
      offer(CREATE_TOPIC, h("span", ", or ", h("a", { href: address("topics") }, "create your first topic"))), "."),
  ];
}

function machines({ brokers }) {
  const disks = brokers.flatMap(broker => broker.disks.map(disk => ({ broker: broker.id, ...disk })));
  return [section("Brokers", table("brokers", BROKERS, brokers)), disks.length > 0 && section("Disks", table("disks", DISKS, disks))];
}

function scrubberTable({ brokers, problems }) {
  return section("Scrubber", incomplete("Some brokers are missing", problems), table("scrubbers", SCRUBBERS, brokers));
}

function scrubberActivity(running, { enabled, checkedReplicas, totalReplicas }) {
  if (running) return `Has read ${format.number(checkedReplicas)} of ${format.count(totalReplicas, "replica")}`;
  return enabled ? "Idle" : "Off";
}

function openFindings(findings) {
  const badges = Object.entries(OPEN_FINDINGS).flatMap(([kind, [noun, tone]]) => {
    const count = findings.filter(finding => finding.kind === kind).length;
    return count > 0 ? [badge(format.count(count, noun), tone), " "] : [];
  });
  return badges.length > 0 ? badges : format.NONE;
}

function diskUsage(total, { usableBytes }) {
  if (!total || usableBytes == null) return format.NONE;
  const used = 1 - usableBytes / total;
  return [h("progress.usage", { value: used, class: used > 0.9 && "bad", "aria-label": "Used" }), `${Math.round(used * 100)}%`];
}

function dependencies({ observations = [] }) {
  const shown = observations.filter(({ subject }) => subject in DEPENDENCIES);
  return shown.length > 0 && facts(shown.map(({ subject, state }) => [DEPENDENCIES[subject], state]));
}

/** A demotion has a notice of its own at the top. */
const isAtTop = ({ severity, code }) => severity === "error" && code !== "broker.demoted";

function causeRank({ code }) {
  const index = CAUSES.indexOf(code.split(".")[0]);
  return index < 0 ? CAUSES.length : index;
}

/** The likely cause with its remedy, and then the other errors. */
function errorList({ items }) {
  const [cause, ...others] = items.filter(isAtTop).sort((first, second) => causeRank(first) - causeRank(second));
  return cause && [notice("bad", h("div.stack", h("strong", cause.what), explanation(cause))), foldedFindings(others)];
}

function findingList({ items, total, problems = [] }) {
  return [
    problems.map(problem => notice("warn", problem)),
    total === 0 && problems.length === 0 && notice("good", h("code", "martlet doctor"), " finds nothing wrong."),
    items.some(isAtTop) && muted("The errors are at the top of the page."),
    foldedFindings(items.filter(finding => !isAtTop(finding))),
    total > items.length && muted(h("code", "martlet doctor"), ` shows all ${format.number(total)}.`),
  ];
}

function foldedFindings(findings) {
  const folded = finding => h("details", { key: finding.code },
    h("summary", stateBadge(finding.severity), " ", finding.what),
    explanation(finding));
  return findings.length > 0 && h("div.findings", { key: "findings" }, findings.map(folded));
}

function explanation({ code, why, fix }) {
  return facts([["Why it matters", why], ["What to do", fix], ["Check", h("code", code)]]);
}
