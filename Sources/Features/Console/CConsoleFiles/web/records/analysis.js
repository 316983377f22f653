import * as api from "../api.js";
import { martlet } from "../commands.js";
import { h, patch, slot } from "../dom.js";
import * as format from "../format.js";
import { select } from "../forms.js";
import { address, param, remember } from "../router.js";
import { column, numeric, shortTable, table } from "../table.js";
import { button, commandLine, empty, failure, loading, muted, notice, right, section, stats } from "../widgets.js";
import { FORMATS } from "./filters.js";
import { excerpt } from "./values.js";

const percent = share => share == null ? format.NONE : `${(share * 100).toFixed(1)} %`;
const SIZE_COLUMNS = [
  column("Part", "part"),
  numeric("Minimum", "min", format.bytes),
  numeric("Mean", "mean", format.bytes),
  numeric("Median", "p50", format.bytes),
  numeric("90 %", "p90", format.bytes),
  numeric("99 %", "p99", format.bytes),
  numeric("Maximum", "max", format.bytes),
];

/** The tab with a topic's frequent keys, sizes and skew. It reads a sample, or on request all records. */
export function analysisPanel(signal, topic) {
  const element = h("div.stack.analysis");
  const show = slot(element, signal);

  function start(changes) {
    remember(changes);
    show(shown => analyze(shown, topic, start));
  }

  start({});
  return element;
}

/** Takes steps until the end or the user's stop, and shows the figures after each. `restart` takes changes of the address. */
function analyze(lifetime, topic, restart) {
  const all = param("all") === "true";
  const keyFormat = param("keyFormat") || undefined;
  const status = h("div.status");
  const errors = h("div.stack");
  const figures = h("div.stack", loading());
  const route = api.path`/topics/${topic}/analysis`;
  let analysis;

  function report(...controls) {
    patch(status, analysis && muted(analysis.coverage.summary), controls);
    if (analysis) patch(figures, analysisView(topic, analysis, restart));
  }

  function progress() {
    const { scanned = 0, remaining = 1 } = analysis?.coverage ?? {};
    return h("progress", { "aria-label": "Progress", value: scanned, max: scanned + remaining });
  }

  async function proceed() {
    const stop = new AbortController();
    const signal = AbortSignal.any([lifetime, stop.signal]);
    const step = () => api.post(route, { all, keyFormat, cursor: analysis?.cursor }, signal);
    patch(errors);
    try {
      do {
        report(progress(), button("Stop", () => stop.abort(), "small"));
        analysis = await api.retrying(step, signal);
      } while (analysis.cursor);
    } catch (error) {
      patch(errors, !signal.aborted && failure(error, { needs: right("read", "topic", topic) }));
      patch(figures);
      return report(button("Continue", proceed, "small"));
    }
    const { scanned, offsets } = analysis.coverage;
    report(
      scanned < offsets && button("Analyze all records", () => restart({ all: true }), "small"),
      button("Refresh", () => restart({}), "small"));
  }

  proceed();
  return [status, errors, figures, commandLine(martlet("topic analyze", [topic], { all, "key-format": keyFormat }))];
}

function analysisView(topic, analysis, restart) {
  const { records, keys, skew } = analysis;
  if (records === 0) return empty("No records", "Keys, sizes and the skew between partitions are shown here.");
  return [
    stats({
      "Distinct keys": [!keys.distinctIsExact && muted("about "), format.number(keys.distinct)],
      "Without a key": format.number(analysis.nullKeys),
      Tombstones: format.number(analysis.tombstones),
    }),
    section("Partitions", skew.even ? h("p", skew.summary) : notice("warn", skew.summary), partitionTable(topic, analysis)),
    section("Frequent keys", formatChoice(keys, restart), keyTable(topic, analysis), otherKeys(keys)),
    section("Sizes without compression", sizeTable(analysis.sizes)),
  ];
}

/** A share as a bar that is full at `largest`. */
function shareBar(label, share, largest) {
  if (share == null) return format.NONE;
  return [h("progress.usage", { "aria-label": label, value: share, max: largest || 1 }), h("span.share", percent(share))];
}

function partitionTable(topic, { partitions }) {
  const largest = partitions.reduce((most, each) => Math.max(most, each.recordShare, each.byteShare), 0);
  const recordsLink = partition => h("a.name", { href: address("topics", topic, { partition }) }, partition);
  const offsetsRead = (from, { to }) => from < to ? `${format.number(from)} to ${format.number(to - 1)}` : format.NONE;
  const columns = [
    column("Partition", "partition", recordsLink),
    column("Share of records", "recordShare", share => shareBar("Share of records", share, largest)),
    column("Share of bytes", "byteShare", share => shareBar("Share of bytes", share, largest)),
    numeric("Records read", "records"),
    numeric("Bytes read", "bytes", format.bytes),
    numeric("Offsets read", "from", offsetsRead),
  ];
  return shortTable("partitions, the largest first", columns, partitions.toSorted((a, b) => b.recordShare - a.recordShare));
}

function keyTable(topic, { keys, records }) {
  if (keys.frequent.length === 0) return null;
  const largest = keys.frequent[0].records / records;
  const count = (least, { recordsAtMost }) =>
    format.number(least) + (recordsAtMost > least ? ` to ${format.number(recordsAtMost)}` : "");
  const columns = [
    column("Key", "key", (_, key) => keyLink(topic, key)),
    column("Share of records", "records", own => shareBar("Share of records", own / records, largest)),
    numeric("Records", "records", count),
    numeric("Partition", "partition", partition => partition ?? "Several"),
  ];
  return table("frequent keys", columns, keys.frequent, { key: ({ example }) => `${example.partition}:${example.offset}` });
}

/** The choice of a format, where there are keys that do not look like text. */
function formatChoice({ frequent }, restart) {
  if (!param("keyFormat") && frequent.every(isReadable)) return null;
  const choice = select("keyFormat", FORMATS, param("keyFormat"));
  choice.onchange = ({ target }) => restart({ keyFormat: target.value });
  return h("label.key-format", muted("Key format"), choice);
}

function isReadable({ key }) {
  return key != null && !/\p{Cc}/u.test(key);
}

/** Leads to the key's records, or to one of them if the key cannot be typed into the search. */
function keyLink(topic, frequent) {
  const { key, keyFormat, truncated, example } = frequent;
  const isSearchable = isReadable(frequent) && key !== "" && !truncated;
  const state = isSearchable ? { key, keyFormat } : { record: `${example.partition}:${example.offset}` };
  return h("a", { href: address("topics", topic, state) }, excerpt(frequent, "key"), truncated && "…");
}

function otherKeys({ frequent, distinct, othersAtMost }) {
  if (distinct === 0) return muted("No record has a key.");
  if (othersAtMost === 0) return null;
  return muted(`No ${frequent.length > 0 ? "other " : ""}key has more than ${format.count(othersAtMost, "record")}.`);
}

function sizeTable(sizes) {
  const parts = { Key: sizes.key, Value: sizes.value, "Whole record": sizes.record };
  const rows = Object.entries(parts).filter(([, figures]) => figures).map(([part, figures]) => ({ part, ...figures }));
  return table("sizes", SIZE_COLUMNS, rows);
}
