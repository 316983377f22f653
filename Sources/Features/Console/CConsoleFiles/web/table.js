import * as api from "./api.js";
import { h, patch } from "./dom.js";
import * as format from "./format.js";
import { checkbox, debounced, searchBox } from "./forms.js";
import { Poll } from "./poll.js";
import { param, remember } from "./router.js";
import { empty, muted, notice, part } from "./widgets.js";

const PAGE_SIZE = 50;
const collator = new Intl.Collator("en", { numeric: true });

/** A column shows a field of each item, as `show(value, item)` says. */
export const column = (title, field, show = value => value ?? format.NONE) => ({ title, field, show });
export const numeric = (title, field, show = format.number) => ({ title, field, show, kind: "numeric" });
export const prose = (...definition) => ({ ...column(...definition), kind: "prose" });
export const actions = show => ({ title: "Actions", show: (_, item) => show(item), kind: "row-actions" });
export const sortable = definition => ({ ...definition, isSortable: true });

export function table(label, columns, items, { key = item => item[columns[0].field], sort, onsort } = {}) {
  function heading({ title, field, kind, isSortable }) {
    const direction = field && { [field]: "ascending", [`-${field}`]: "descending" }[sort];
    const descends = direction ? direction === "ascending" : kind === "numeric";
    const onclick = () => onsort(descends ? `-${field}` : field);
    return h("th", { scope: "col", class: kind, "aria-sort": direction },
      isSortable && onsort ? h("button", { type: "button", onclick }, title) : h("span", title));
  }
  const cells = item => columns.map(({ field, kind, show }) =>
    h(item[field] === 0 && field !== "partition" ? "td.muted" : "td", { class: kind }, show(item[field], item)));
  return tableFrame(label, columns.map(heading), h("tbody", items.map(item => h("tr", { key: key(item) }, cells(item)))));
}

export function tableFrame(label, headings, body) {
  return h("div.table", { key: label, tabindex: 0, role: "group", "aria-label": label },
    h("table", h("thead", h("tr", headings)), body));
}

/** The beginning of a table that may be long. */
export function shortTable(label, columns, items) {
  const rest = items.length - PAGE_SIZE;
  return [table(label, columns, items.slice(0, PAGE_SIZE)), rest > 0 && muted(`and ${format.number(rest)} more`)];
}

/** A list that the server filters, sorts and pages. `toggle` is a checkbox for a boolean parameter of the route. */
export function serverList(signal, { route, query, toggle, tools, needs, interval, onload, unavailable, ...options }) {
  const list = new List(signal, options, () => poll.refresh());
  const poll = new Poll(signal, async request => {
    const { state } = list;
    const toggled = toggle && { [toggle.name]: param(toggle.name) };
    try {
      return { state, ...await api.get(route, { ...query, ...toggled, ...state }, request) };
    } catch (error) {
      if (unavailable && error.status === 409) return { reason: error.message };
      throw error;
    }
  }, interval);
  const onchange = ({ target }) => list.change({ [toggle.name]: target.checked || null });
  const toolbar = list.toolbar(toggle && checkbox(toggle.label, { checked: param(toggle.name) === "true", onchange }), tools);
  poll.watch(({ data, error }) => {
    toolbar.hidden = data?.reason != null;
    if (data?.items && !error) onload?.(data.items, data);
  }, signal);
  return [toolbar, part(signal, poll, page => page.items ? list.render(page) : unavailable(page.reason), needs)];
}

/** The same for items that arrive all at once in a poll, whose failure is shown elsewhere. `text` is what the filter sees. */
export function localList(signal, poll, { items, text, tools, ...options }) {
  const body = h("div.stack");
  const list = new List(signal, options, draw);

  function draw() {
    if (!poll.data) return patch(body);
    const { state } = list;
    const found = items(poll.data).filter(item => text(item).toLowerCase().includes(state.filter.toLowerCase()));
    const [field, sign] = state.sort.startsWith("-") ? [state.sort.slice(1), -1] : [state.sort, 1];
    found.sort((a, b) => sign * compare(a[field], b[field]));
    patch(body, list.render({ state, total: found.length, items: found.slice(state.offset, state.offset + state.limit) }));
  }

  poll.watch(draw, signal);
  return [list.toolbar(tools), body];
}

const compare = (a, b) => typeof (a ?? b) === "string" ? collator.compare(a ?? "", b ?? "") : (a ?? -1) - (b ?? -1);

/** The filter, order and page of a list, which live in the address. */
class List {
  constructor(signal, { label, columns, key, sort = columns[0].field, whenEmpty = () => empty(`No ${label}`) }, reload) {
    Object.assign(this, { signal, label, columns, key, sort, whenEmpty, reload });
  }

  get state() {
    const page = Math.max(1, parseInt(param("page")) || 1);
    return { filter: param("filter"), sort: param("sort") || this.sort, offset: (page - 1) * PAGE_SIZE, limit: PAGE_SIZE };
  }

  change(state) {
    if (this.signal.aborted) return;
    remember({ page: null, ...state });
    this.reload();
  }

  toolbar(...tools) {
    const oninput = debounced(() => this.change({ filter: box.querySelector("input").value }));
    const box = searchBox("filter", `Filter ${this.label}`, { value: param("filter"), oninput });
    return h("div.toolbar", box, tools);
  }

  render({ state, items, total, problems = [] }) {
    const warnings = problems.map(problem => notice("warn", `This list may be incomplete: ${problem}`));
    if (total === 0) {
      return [warnings, state.filter ? empty(`No ${this.label} match`, "Try a shorter filter.") : this.whenEmpty()];
    }
    const options = { key: this.key, sort: state.sort, onsort: sort => this.change({ sort }) };
    return [warnings, table(this.label, this.columns, items, options), this.#pager(state.offset, items.length, total)];
  }

  #pager(offset, shown, total) {
    if (shown === total) return null;
    const [page, last] = [offset / PAGE_SIZE + 1, Math.ceil(total / PAGE_SIZE)];
    const turn = (label, to) =>
      h("button.button.small", { disabled: to < 1 || to > last, onclick: () => this.change({ page: to }) }, label);
    const range = shown ? `${format.number(offset + 1)}–${format.number(offset + shown)}` : "None";
    return h("footer.pager",
      muted(`${range} of ${format.number(total)}`), turn("Previous", Math.min(page - 1, last)), turn("Next", page + 1));
  }
}
