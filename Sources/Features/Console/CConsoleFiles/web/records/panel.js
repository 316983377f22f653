import { h, slot } from "../dom.js";
import { address, param, params, push, remember } from "../router.js";
import { failure } from "../widgets.js";
import { showRecord } from "./detail.js";
import { fieldName, fieldPath } from "./fields.js";
import { FilterForm, isLive, queryOfAddress } from "./filters.js";
import { RecordList } from "./list.js";
import { browse, search } from "./search.js";
import { tail } from "./tail.js";

const MAXIMUM_COLUMNS = 12;

/** The tab with the records of a topic. */
export function recordsPanel(signal, topic) {
  const view = new RecordsView(signal, topic);
  if (param("record")) showRecord(topic, param("record"), view);
  return [view.filters.element, view.results];
}

/** The filters, and the list that they lead to. Its state is in the address. It has the event "change" when the list has one. */
class RecordsView extends EventTarget {
  /** Null while the address is malformed. */
  list = null;
  results = h("div.stack");
  #show;
  /** The fields of the last records that were shown, so that a search without a match still has some to suggest. */
  #earlierFields = [];

  constructor(signal, topic) {
    super();
    this.topic = topic;
    this.#show = slot(this.results, signal);
    this.filters = new FilterForm({
      apply: follows => this.#apply(follows),
      knownFields: () => this.#knownFields,
    });
    this.#load();
  }

  /** The names of the fields that have a column. Names in the address that are malformed are left out. */
  get columns() {
    const names = params("column").flatMap(name => {
      try {
        return fieldName(fieldPath(name));
      } catch {
        return [];
      }
    });
    return [...new Set(names)].slice(0, MAXIMUM_COLUMNS);
  }

  /** Throws if there are too many. */
  setColumns(names) {
    const column = [...new Set(names)];
    if (column.length > MAXIMUM_COLUMNS) throw new Error(`At most ${MAXIMUM_COLUMNS} fields can be columns.`);
    remember({ column });
    if (this.list?.hasAllRecords) this.list.redraw();
    else this.#load();
  }

  /** Shows all keys or all values in one of Java's formats. */
  setFormat(part, name) {
    this.filters.setFormat(part, name);
    remember({ [`${part}Format`]: name });
    this.#load();
  }

  get #knownFields() {
    const fields = this.list?.fields ?? [];
    return fields.length > 0 ? fields : this.#earlierFields;
  }

  #apply(follows) {
    const state = { ...this.filters.readState(), column: this.columns, live: follows || null };
    push(address("topics", this.topic, state));
    this.#load();
  }

  #load() {
    this.#earlierFields = this.#knownFields;
    this.list = null;
    this.filters.update();
    this.#show(signal => {
      try {
        this.list = new RecordList(signal, this, queryOfAddress(), isLive());
      } catch (error) {
        return failure(error);
      }
      this.#read(this.list);
      return this.list.element;
    });
  }

  #read(list) {
    const { key, text, header, where, filter } = list.query;
    if (list.isLive) return tail(list);
    if (key ?? text ?? header ?? where ?? filter) return search(list, param("order") || "newest");
    addEventListener("datachange", () => this.#load(), { signal: list.signal });
    browse(list, param("order") || (param("from") ? "oldest" : "newest"));
  }
}
