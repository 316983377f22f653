import { h, slot } from "../dom.js";
import { checkbox, field, form, input, row, searchBox, select, submitButton } from "../forms.js";
import * as parse from "../parse.js";
import { address, param, params, push } from "../router.js";
import { button, failure, iconButton } from "../widgets.js";
import { showRecord } from "./detail.js";
import { RecordList } from "./list.js";
import { browse, search } from "./search.js";
import { tail } from "./tail.js";

export function recordsPanel(signal, topic) {
  const results = h("div.stack");
  const show = slot(results, signal);
  const isLive = () => param("live") === "true";
  const live = button([h("span.dot"), "Live tail"], () => apply(!isLive()));
  const filters = form(() => apply(isLive()),
    h("div.toolbar.wide", searchBox("text", "Search keys, values and headers", { value: param("text") }),
      submitButton("Search", null), live),
    filterFields());

  function apply(follows) {
    for (const control of [filters.elements.from, filters.elements.until]) control.value = parse.withZone(control.value);
    const data = new FormData(filters);
    const state = Object.fromEntries([...data.keys()].map(name => [name, data.getAll(name)]));
    push(address("topics", topic, { ...state, live: follows || null }));
    load();
  }

  function load() {
    live.ariaPressed = String(isLive());
    filters.elements.until.disabled = isLive();
    show(shown => {
      try {
        return start(new RecordList(shown, topic, queryOfAddress(), isLive()));
      } catch (error) {
        return failure(error);
      }
    });
  }

  function start(list) {
    const { key, text, header, where } = list.query;
    const read = isLive() ? tail : (key ?? text ?? header ?? where) ? search : browse;
    const order = param("order") || (param("from") ? "oldest" : "newest");
    filters.elements.order.disabled = read !== browse;
    if (read === browse) addEventListener("datachange", load, { signal: list.signal });
    read(list, order);
    return list.element;
  }

  filters.onchange = ({ target }) => target.matches("select, [type=checkbox]") && apply(isLive());
  load();
  if (param("record")) showRecord(topic, param("record"));
  return [filters, results];
}

function filterFields() {
  const text = (label, name, placeholder, title) => field(label, input(name, { value: param(name), placeholder, title }));
  return row(
    text("Key", "key", "The whole key"),
    repeatable("JSON field", "where", "user.id=7"),
    repeatable("Header", "header", "name=value"),
    text("Partitions", "partition", "All"),
    text("From", "from", "Offset or time", `An offset, or a time. ${parse.TIME_HINT}`),
    text("Until", "until", "Now", parse.TIME_HINT),
    field("Order", select("order", { "": "Automatic", newest: "Newest first", oldest: "Oldest first" }, param("order"))),
    checkbox("Uncommitted", { name: "isolation", value: "uncommitted", checked: param("isolation") === "uncommitted" }));
}

function repeatable(label, name, placeholder) {
  const [first, ...others] = params(name);
  const another = value => input(name, { value, placeholder, "aria-label": label });
  const element = field(label, input(name, { value: first, placeholder }));
  const add = () => element.appendChild(another()).focus();
  element.append(...others.map(another), iconButton("plus", `Add a ${label} condition`, add));
  return element;
}

function queryOfAddress() {
  const one = name => param(name) || undefined;
  const all = name => one(name) && params(name);
  const from = param("from").replaceAll(",", "").trim();
  return {
    ...(/^\d+$/.test(from) ? { offset: parse.integer(from) } : { time: parse.time(from) }),
    until: parse.time(param("until")), partition: parse.partitions(param("partition")), isolation: one("isolation"),
    key: one("key"), text: one("text"), header: all("header"), where: all("where"),
  };
}
