import * as api from "../api.js";
import { martlet } from "../commands.js";
import { openDialog } from "../dialogs.js";
import { h, patch, slot } from "../dom.js";
import * as format from "../format.js";
import { param, remember } from "../router.js";
import { badge, copyButton, empty, facts, failure, iconButton, loading, muted, right, section, stats } from "../widgets.js";
import { excerpt, fromBase64, headerValue, hexView, inSteps, isNull, structureOf, textOf, textView, treeView } from "./values.js";

/** Shows the record PARTITION:OFFSET. `neighbors` are the records of the list, to step through. */
export function showRecord(topic, id, neighbors = []) {
  const body = h("div");
  let show;

  function open(next) {
    if (!next) return;
    id = next;
    remember({ record: id });
    show(signal => {
      const read = encoding => readRecord(signal, topic, id, encoding);
      return whenLoaded(read().then(record => recordView(record, () => read("base64"))), topic);
    });
  }

  const step = distance => () => open(neighbors[neighbors.indexOf(id) + distance]);
  const tools = [
    neighbors.length > 1 && [iconButton("up", "Previous record", step(-1)), iconButton("down", "Next record", step(1))],
    copyButton("Copy link", () => location.href),
  ];
  const dialog = openDialog({ title: `Record of ${topic}`, kind: "drawer", tools }, ({ signal }) => {
    show = slot(body, signal);
    signal.addEventListener("abort", () => param("record") === id && remember({ record: null }));
    return body;
  });
  dialog.setAttribute("closedby", "any");
  dialog.onkeydown = ({ key }) => ({ j: step(1), k: step(-1) })[key]?.();
  open(id);
}

async function readRecord(signal, topic, id, encoding) {
  const [partition, offset] = id.split(":");
  const query = { partition, offset, encoding, limit: 1, isolation: "uncommitted" };
  const read = () => api.get(api.path`/topics/${topic}/records`, query, signal);
  const { records: [record], unavailable } = await api.retrying(read, signal);
  if (unavailable.length > 0) throw new Error(`Partition ${partition} has no leader.`);
  if (String(record?.offset) !== offset) throw new Error(`There is no record ${id}. It may have been deleted or compacted.`);
  return record;
}

function whenLoaded(content, topic) {
  const element = h("div.stack", loading());
  content.catch(error => failure(error, { needs: right("read", "topic", topic) })).then(loaded => patch(element, loaded));
  return element;
}

function recordView(record, readBytes) {
  const { topic, partition, offset, timestamp, headers, omitted } = record;
  if (omitted) {
    return empty(`Too large to show: ${format.bytes(omitted)}`, "Read this record in a terminal.",
      martlet("consume", [topic], { partition, from: offset, count: 1, json: true }));
  }
  const headerList = some => facts(some.map(header => [format.shorten(header.key, 1000), headerValue(header)]));
  return [
    stats({ Partition: partition, Offset: offset, Time: format.time(timestamp), Timestamp: timestamp }),
    partView(record, "key", readBytes),
    partView(record, "value", readBytes),
    section("Headers", headers.length > 0 ? h("div.code", inSteps(headers, 100, headerList)) : muted("None")),
  ];
}

function partView(record, part, readBytes) {
  const title = format.capitalized(part);
  if (isNull(record, part)) return section(title, h("p", excerpt(record, part)));
  const [text, structure, schema] = [textOf(record, part), structureOf(record, part), record[`${part}Schema`]];
  const bytesOf = raw => raw[`${part}Base64`] == null ? new TextEncoder().encode(raw[part]) : fromBase64(raw[`${part}Base64`]);
  const views = Object.entries({
    Tree: structure && (() => treeView(structure)),
    Text: text != null && (() => textView(text)),
    Hex: () => schema ? whenLoaded(readBytes().then(bytesOf).then(hexView), record.topic) : hexView(bytesOf(record)),
  }).filter(([, view]) => view);
  const [switcher, body] = [h("div.segments"), h("div")];
  const show = slot(body);

  function choose(chosen) {
    patch(switcher, views.map(([name, view]) =>
      h("button", { type: "button", "aria-pressed": String(view === chosen), onclick: () => choose(view) }, name)));
    show(chosen);
  }

  choose(views[0][1]);
  return h("section.section", { "aria-label": title },
    h("div.toolbar", h("h2", title), schema ? badge(`Schema ${schema}`, "info") : muted(format.bytes(bytesOf(record).length)),
      record[`${part}Message`] && muted(record[`${part}Message`]),
      switcher, copyButton(`Copy ${part}${text == null ? " as base64" : ""}`, () => text ?? record[`${part}Base64`])),
    body);
}
