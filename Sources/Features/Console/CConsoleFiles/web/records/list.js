import { h, patch } from "../dom.js";
import * as format from "../format.js";
import { offer } from "../permissions.js";
import { addressWith, inPlace } from "../router.js";
import { tableFrame } from "../table.js";
import { button, muted, right } from "../widgets.js";
import { showRecord } from "./detail.js";
import { download } from "./download.js";
import { replay } from "./replay.js";
import { excerpt } from "./values.js";

export const MAXIMUM_ROWS = 500;
const MAXIMUM_SELECTED = 1000;

/** The table of records. It keeps only their positions and excerpts, however large they are. */
export class RecordList {
  /** These three are filled by whatever reads the records. */
  status = h("div.status");
  notes = h("div.stack");
  footer = h("div.stack.more");
  total = 0;
  #selected = new Map();
  #positions = new WeakMap();
  #rows = h("tbody");
  #actions = h("div.actions");
  #selectAll = h("input", { type: "checkbox", "aria-label": "Select all shown" });
  #table;

  constructor(signal, topic, query, isLive) {
    Object.assign(this, { signal, topic, query, isLive, needs: right("read", "topic", topic) });
    const headings = [this.#selectAll, "Partition", "Offset", "Time", "Key", "Value"].map(title => h("th", { scope: "col" }, title));
    this.#table = tableFrame("records", headings, this.#rows);
    this.#selectAll.onchange = () => this.#select(this.#rows.children, this.#selectAll.checked);
    this.element = h("div.stack.records", h("div.toolbar", this.status, this.#actions), this.notes, this.#table, this.footer);
    this.#update();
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

  get tally() {
    return format.count(this.total, "record") + (this.total > MAXIMUM_ROWS ? ` (the last ${MAXIMUM_ROWS} are shown)` : "");
  }

  #recordRow(record) {
    const { partition, offset, timestamp } = record;
    const contents = [format.time(timestamp), excerpt(record, "key", this.query.text), excerpt(record, "value", this.query.text)];
    return this.#row({ partition, offset }, contents);
  }

  /** Its handlers must not have the record in their scope, or they would keep it alive. */
  #row(position, contents) {
    const id = `${position.partition}:${position.offset}`;
    const open = () => showRecord(this.topic, id, [...this.#rows.children].map(each => each.dataset.id));
    const onclick = ({ target }) => {
      if (!target.closest("a, td:first-child") && getSelection().isCollapsed) open();
    };
    const onchange = ({ target }) => this.#select([row], target.checked);
    const row = h("tr", { "data-id": id, onclick },
      h("td", h("input", { type: "checkbox", "aria-label": `Select ${id}`, onchange })),
      h("td", position.partition),
      h("td", h("a", { href: addressWith({ record: id }), onclick: inPlace(open) }, position.offset)),
      contents.map(content => h("td", content)));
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
    const { topic, query, signal } = this;
    const positions = [...this.#selected.values()];
    this.#table.hidden = this.#actions.hidden = !this.#rows.firstChild;
    this.#selectAll.checked = !this.#rows.querySelector("input:not(:checked)");
    this.#selectAll.indeterminate = positions.length > 0 && !this.#selectAll.checked;
    const replayAll = !this.isLive && offer(right("write", "topic"), button("Replay all", () => replay(topic, query), "small"));
    patch(this.#actions, positions.length === 0 ? replayAll : [
      muted(`${format.number(positions.length)} selected${positions.length === MAXIMUM_SELECTED ? ", the limit" : ""}`),
      button("Clear", () => this.#clearSelection(), "small quiet"),
      button("Download", () => download(signal, topic, positions), "small"),
      offer(right("write", "topic"), button("Replay", () => replay(topic, { positions, isolation: query.isolation }), "small")),
    ]);
  }
}
