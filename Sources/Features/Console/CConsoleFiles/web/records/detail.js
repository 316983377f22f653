import * as api from "../api.js";
import { martlet } from "../commands.js";
import { openDialog } from "../dialogs.js";
import { h, patch, slot } from "../dom.js";
import * as format from "../format.js";
import { offer } from "../permissions.js";
import { param, remember } from "../router.js";
import { badge, button, copyButton, empty, facts, failure, iconButton, loading, muted, right, section, stats } from "../widgets.js";
import { editRecord } from "./edit.js";
import { fieldName } from "./fields.js";
import { formatsOfAddress } from "./filters.js";
import { excerpt, fromBase64, headerValue, hexView, inSteps, isNull, structureOf, textOf, textView, treeView } from "./values.js";

const STEP_KEYS = { j: 1, ArrowRight: 1, k: -1, ArrowLeft: -1 };
/** The format that is offered for bytes that do not look like text, by their number. */
const LIKELY_FORMATS = { 2: "short", 4: "int", 8: "long" };

/** Shows the record PARTITION:OFFSET. With a `RecordsView`, the user can step through its list and add columns to it. */
export function showRecord(topic, id, view) {
  new RecordPanel(topic, view).show(id);
}

class RecordPanel {
  #topic;
  #view;
  #id;
  #dialog;
  #showContent;
  #place = h("small.place");
  #previous = iconButton("up", "Previous record", () => this.#step(-1));
  #next = iconButton("down", "Next record", () => this.#step(1));

  constructor(topic, view) {
    this.#topic = topic;
    this.#view = view;
    this.#previous.title += " (k or ←)";
    this.#next.title += " (j or →)";
    const tools = [view && [this.#place, this.#previous, this.#next], copyButton("Copy link", () => location.href)];
    const element = openDialog({ title: `Record of ${topic}`, kind: "drawer", tools }, dialog => this.#build(dialog));
    element.setAttribute("closedby", "any");
  }

  #build(dialog) {
    const { signal } = dialog;
    const body = h("div");
    this.#dialog = dialog;
    this.#showContent = slot(body, signal);
    // The focus leaves the dialog when the element that has it is replaced, so the keys are taken from the window.
    addEventListener("keydown", event => this.#keyPressed(event), { signal });
    this.#view?.addEventListener("change", () => this.#updateSteps(), { signal });
    signal.addEventListener("abort", () => param("record") === this.#id && remember({ record: null }));
    return body;
  }

  show(id) {
    this.#id = id;
    remember({ record: id });
    this.#updateSteps();
    this.#showContent(signal => {
      const readRaw = () => readRecord(signal, this.#topic, id, { encoding: "base64" });
      const read = readRecord(signal, this.#topic, id, formatsOfAddress());
      return whenLoaded(read.then(record => this.#recordView(record, readRaw)), this.#topic);
    });
  }

  // Stepping through the list

  #keyPressed(event) {
    const distance = STEP_KEYS[event.key];
    const hasModifier = event.altKey || event.ctrlKey || event.metaKey || event.shiftKey;
    const scrollsSideways = event.key.startsWith("Arrow") && event.target.matches(".hex");
    if (distance && !hasModifier && !scrollsSideways) this.#step(distance);
  }

  #neighbor(distance) {
    const ids = this.#view?.list?.ids ?? [];
    const index = ids.indexOf(this.#id);
    return index < 0 ? undefined : ids[index + distance];
  }

  #canLoadNext() {
    const list = this.#view?.list;
    return Boolean(list?.loadMore) && list.ids.at(-1) === this.#id;
  }

  async #step(distance) {
    const origin = this.#id;
    if (distance > 0 && this.#canLoadNext()) await this.#view.list.loadMore();
    const neighbor = this.#neighbor(distance);
    if (neighbor && this.#id === origin && !this.#dialog.signal.aborted) this.show(neighbor);
  }

  #updateSteps() {
    const list = this.#view?.list;
    if (!list) return;
    const index = list.ids.indexOf(this.#id);
    patch(this.#place, index >= 0 && `${index + 1} of ${list.ids.length}${list.loadMore ? "+" : ""}`);
    // A button that is really disabled would lose the focus.
    this.#previous.ariaDisabled = String(!this.#neighbor(-1));
    this.#next.ariaDisabled = String(!this.#neighbor(1) && !this.#canLoadNext());
    list.markCurrent(this.#id);
  }

  // The content

  #recordView(record, readRaw) {
    const { topic, partition, offset, timestamp, headers, omitted } = record;
    if (omitted) {
      return empty(`Too large to show: ${format.bytes(omitted)}`, "Read this record in a terminal.",
        martlet("consume", [topic], { partition, from: offset, count: 1, json: true }));
    }
    const headerFact = header => [
      format.shorten(header.key, 1000),
      [headerValue(header), this.#columnToggle(["headers", header.key])],
    ];
    const headerList = some => facts(some.map(headerFact));
    return [
      stats({ Partition: partition, Offset: offset, Time: format.time(timestamp), Timestamp: timestamp }),
      this.#partView(record, "key", readRaw),
      this.#partView(record, "value", readRaw),
      section("Headers", headers.length > 0 ? h("div.code", inSteps(headers, 100, headerList)) : muted("None")),
      offer(right("write", "topic", record.topic),
        h("footer.actions", button("Edit and send again", () => this.#edit(record, readRaw)))),
    ];
  }

  async #edit(record, readRaw) {
    try {
      const raw = await readRaw();
      this.#dialog.close();
      editRecord(record, raw);
    } catch (error) {
      if (error.name !== "AbortError") this.#showContent(() => failure(error, { retry: () => this.show(this.#id) }));
    }
  }

  #partView(record, part, readRaw) {
    const title = format.capitalized(part);
    if (isNull(record, part)) return section(title, h("p", excerpt(record, part)));
    const text = textOf(record, part);
    const structure = structureOf(record, part);
    const schema = record[`${part}Schema`];
    const decoding = schema ? `Schema ${schema}` : record[`${part}Format`];
    const bytes = decoding ? null : bytesOf(record, part);
    const storedHex = () => whenLoaded(readRaw().then(raw => hexView(bytesOf(raw, part))), record.topic);
    const { switcher, body } = segments({
      Tree: structure && (() => treeView(structure, path => this.#columnToggle([part, ...path]))),
      Text: text != null && (() => textView(text)),
      Hex: bytes ? () => hexView(bytes) : storedHex,
    });
    return h("section.section", { "aria-label": title },
      h("div.toolbar",
        h("h2", title),
        bytes ? [muted(format.bytes(bytes.length)), this.#formatOffer(part, bytes, text)] : badge(decoding, "info"),
        record[`${part}Message`] && muted(record[`${part}Message`]),
        switcher,
        copyButton(`Copy ${part}${text == null ? " as base64" : ""}`, () => text ?? record[`${part}Base64`])),
      body);
  }

  #formatOffer(part, bytes, text) {
    const likely = LIKELY_FORMATS[bytes.length];
    if (!this.#view || !likely || (text != null && !text.includes("\0"))) return null;
    const apply = () => {
      this.#view.setFormat(part, likely);
      this.show(this.#id);
    };
    return button(`Show as ${likely}`, apply, "small");
  }

  /** A button that adds a field's column to the list, or removes it. */
  #columnToggle(path) {
    const view = this.#view;
    if (!view) return null;
    const name = fieldName(path);
    const toggle = iconButton("columns", `Show ${format.shorten(name, 100)} as a column`, () => {
      const others = view.columns.filter(column => column !== name);
      try {
        view.setColumns(view.columns.includes(name) ? others : [...others, name]);
      } catch (error) {
        toggle.after(muted(` ${error.message}`));
      }
      toggle.ariaPressed = String(view.columns.includes(name));
    });
    toggle.classList.add("column-toggle");
    toggle.ariaPressed = String(view.columns.includes(name));
    return toggle;
  }
}

/** `shape` has the parameters that say how the record is decoded. */
async function readRecord(signal, topic, id, shape) {
  const [partition, offset] = id.split(":");
  const query = { partition, offset, ...shape, limit: 1, isolation: "uncommitted" };
  const read = () => api.getExact(api.path`/topics/${topic}/records`, query, signal);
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

function bytesOf(record, part) {
  const base64 = record[`${part}Base64`];
  return base64 == null ? new TextEncoder().encode(record[part]) : fromBase64(base64);
}

/** Buttons that choose what `body` shows. `choices` maps labels to functions; other values are left out. */
function segments(choices) {
  const views = Object.entries(choices).filter(([, view]) => view);
  const switcher = h("div.segments");
  const body = h("div");
  const show = slot(body);

  function choose(chosen) {
    patch(switcher, views.map(([name, view]) =>
      h("button", { type: "button", "aria-pressed": String(view === chosen), onclick: () => choose(view) }, name)));
    show(chosen);
  }

  choose(views[0][1]);
  return { switcher, body };
}
