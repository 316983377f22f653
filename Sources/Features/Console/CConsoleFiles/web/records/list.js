import { h, fill, patch } from "../dom.js";
import * as format from "../format.js";
import { offer } from "../permissions.js";
import { addressWith, inPlace } from "../router.js";
import { tableFrame } from "../table.js";
import { button, failure, muted, right } from "../widgets.js";
import { chooseColumns } from "./columns.js";
import { showRecord } from "./detail.js";
import { download } from "./download.js";
import { expressionFailure } from "./expression.js";
import { fieldCells, fieldPath, fieldsOf, fieldTitle } from "./fields.js";
import { replay } from "./replay.js";
import { excerpt } from "./values.js";

export const MAXIMUM_ROWS = 500;
const MAXIMUM_SELECTED = 1000;
/** A record with more characters of JSON than this is not kept. */
const MAXIMUM_KEPT_LENGTH = 20_000;
const ROWS_FOR_SUGGESTIONS = 50;

/** The table of records. It keeps small records, to draw other columns from them, and only excerpts of large ones. */
export class RecordList {
  /** These three are filled by whatever reads the records. */
  status = h("div.status");
  notes = h("div.stack");
  footer = h("div.stack.more");
  total = 0;
  /** A function that appends further records, while there may be some. */
  loadMore = null;
  #view;
  #columns;
  #selected = new Map();
  #positions = new WeakMap();
  #kept = new WeakMap();
  #rows = h("tbody");
  #actions = h("div.actions");
  #selectAll = h("input", { type: "checkbox", "aria-label": "Select all shown" });
  #table = tableFrame("records", [], this.#rows);

  constructor(signal, view, query, isLive) {
    this.signal = signal;
    this.topic = view.topic;
    this.query = query;
    this.isLive = isLive;
    this.#view = view;
    this.#selectAll.onchange = () => this.#select(this.#rows.children, this.#selectAll.checked);
    this.element = h("div.stack.records", h("div.toolbar", this.status, this.#actions), this.notes, this.#table, this.footer);
    this.redraw();
  }

  append(records) {
    this.#rows.append(...records.map(record => this.#recordRow(record)));
    while (this.#rows.childElementCount > MAXIMUM_ROWS) this.#rows.firstChild.remove();
    this.total += records.length;
    this.#update();
  }

  prepend(records) {
    this.#rows.prepend(...records.map(record => this.#recordRow(record)));
    while (this.#rows.childElementCount > MAXIMUM_ROWS) this.#rows.lastChild.remove();
    this.#update();
  }

  /** Shows a button for further records below the list. Without `load` there are none. */
  offerMore(label, load) {
    this.loadMore = load || null;
    patch(this.footer, load && button(label, load));
    this.#update();
  }

  /** Draws the view's present columns. It needs `hasAllRecords`. */
  redraw() {
    this.#columns = this.#view.columns.map(fieldPath);
    const titles = [this.#selectAll, "Partition", "Offset", "Time", "Key", ...this.#columns.map(fieldTitle), "Value"];
    fill(this.#table.querySelector("thead tr"), titles.map(title => h("th", { scope: "col" }, title)));
    fill(this.#rows, Array.from(this.#rows.children, row => this.#recordRow(this.#kept.get(row))));
    this.#update();
  }

  get hasAllRecords() {
    return [...this.#rows.children].every(row => this.#kept.has(row));
  }

  /** PARTITION:OFFSET of each row. */
  get ids() {
    return Array.from(this.#rows.children, row => row.dataset.id);
  }

  /** The names of some fields that the records have. */
  get fields() {
    const rows = [...this.#rows.children].slice(0, ROWS_FOR_SUGGESTIONS);
    return fieldsOf(rows.map(row => this.#kept.get(row)).filter(Boolean));
  }

  get tally() {
    return format.count(this.total, "record") + (this.total > MAXIMUM_ROWS ? ` (the last ${MAXIMUM_ROWS} are shown)` : "");
  }

  /** Highlights the row of the record that was opened last. */
  markCurrent(id) {
    for (const row of this.#rows.children) row.classList.toggle("current", row.dataset.id === id);
  }

  /** The notice for an error of reading. An error in the filter is also selected in its field. */
  failure(error, retry) {
    if (!error.position) return failure(error, { needs: right("read", "topic", this.topic), retry });
    this.#view.filters.expression.pointAt(error.position, this.query.filter);
    return expressionFailure(error, this.query.filter);
  }

  #recordRow(record) {
    const { partition, offset, timestamp } = record;
    const fieldCell = (content, index) => h("td.extra", { "data-title": format.visible(fieldTitle(this.#columns[index])) }, content);
    const row = this.#row({ partition, offset }, [
      h("td", format.time(timestamp)),
      h("td", excerpt(record, "key", this.query.text)),
      fieldCells(record, this.#columns).map(fieldCell),
      h("td", excerpt(record, "value", this.query.text)),
    ]);
    if (JSON.stringify(record).length <= MAXIMUM_KEPT_LENGTH) this.#kept.set(row, record);
    return row;
  }

  /** Its handlers must not have the record in their scope, or they would keep it alive. */
  #row(position, cells) {
    const id = `${position.partition}:${position.offset}`;
    const open = () => showRecord(this.topic, id, this.#view);
    const onclick = ({ target }) => {
      if (!target.closest("a, td:first-child") && getSelection().isCollapsed) open();
    };
    const onchange = ({ target }) => this.#select([row], target.checked);
    const row = h("tr", { "data-id": id, onclick },
      h("td", h("input", { type: "checkbox", "aria-label": `Select ${id}`, checked: this.#selected.has(id), onchange })),
      h("td", position.partition),
      h("td", h("a", { href: addressWith({ record: id }), onclick: inPlace(open) }, position.offset)),
      cells);
    this.#positions.set(row, position);
    return row;
  }

  #select(rows, isSelected) {
    for (const row of rows) {
      if (!isSelected) this.#selected.delete(row.dataset.id);
      else if (this.#selected.size < MAXIMUM_SELECTED) this.#selected.set(row.dataset.id, this.#positions.get(row));
      row.querySelector("input").checked = this.#selected.has(row.dataset.id);
    }
    this.#update();
  }

  #clearSelection() {
    this.#selected.clear();
    this.#select(this.#rows.children, false);
  }

  #update() {
    const hasRows = Boolean(this.#rows.firstChild);
    this.#table.hidden = !hasRows;
    this.#actions.hidden = !hasRows;
    this.#selectAll.checked = !this.#rows.querySelector("input:not(:checked)");
    this.#selectAll.indeterminate = this.#selected.size > 0 && !this.#selectAll.checked;
    patch(this.#actions, this.#selected.size > 0 ? this.#selectionActions() : this.#listActions());
    this.#view.dispatchEvent(new Event("change"));
  }

  #listActions() {
    return [
      button("Columns", () => chooseColumns(this.#view), "small"),
      !this.isLive && offer(right("write", "topic"), button("Replay all", () => replay(this.topic, this.query), "small")),
    ];
  }

  #selectionActions() {
    const positions = [...this.#selected.values()];
    const { isolation, keyFormat, valueFormat } = this.query;
    return [
      muted(`${format.number(positions.length)} selected${positions.length === MAXIMUM_SELECTED ? ", the limit" : ""}`),
      button("Clear", () => this.#clearSelection(), "small quiet"),
      button("Download", () => download(this.signal, this.topic, positions), "small"),
      offer(right("write", "topic"),
        button("Replay", () => replay(this.topic, { positions, isolation, keyFormat, valueFormat }), "small")),
    ];
  }
}
