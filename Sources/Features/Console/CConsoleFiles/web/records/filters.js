import { h, fill } from "../dom.js";
import { checkbox, field, form, input, row, searchBox, select, submitButton } from "../forms.js";
import * as parse from "../parse.js";
import { param, params } from "../router.js";
import { badge, button, iconButton } from "../widgets.js";
import { ExpressionField } from "./expression.js";

const ORDERS = { "": "Automatic", newest: "Newest first", oldest: "Oldest first" };
/** What Java's serializers for numbers and UUIDs write. */
export const FORMATS = {
  "": "Automatic",
  short: "Short",
  int: "Integer",
  long: "Long",
  float: "Float",
  double: "Double",
  uuid: "UUID (16 bytes)",
};

/** The form above the records. Its values come from the address. All but the text and the expression fold away. */
export class FilterForm {
  #fold = h("div.stack.fold", { hidden: true }, foldedFields());
  #foldButton = button("Filters", () => this.#unfold(this.#fold.hidden), "fold-button");
  #liveButton;

  /** `apply(isLive)` is called when the user wants other records. `knownFields()` returns fields to suggest. */
  constructor({ apply, knownFields }) {
    const submit = () => {
      this.expression.hideExamples();
      if (matchMedia("(width < 800px)").matches) this.#unfold(false);
      apply(isLive());
    };
    this.expression = new ExpressionField(param("filter"), knownFields);
    this.#liveButton = button([h("span.dot"), "Live tail"], () => apply(!isLive()));
    this.element = form(submit,
      h("div.toolbar.wide",
        searchBox("text", "Search keys, values and headers", { value: param("text"), placeholder: "Search for text" }),
        h("div.expression", this.expression.element, submitButton("Search", null)),
        this.#foldButton,
        this.#liveButton),
      this.expression.examples,
      this.#fold);
    this.element.classList.add("filters");
    this.element.onchange = ({ target }) => target.matches("select, [type=checkbox]") && apply(isLive());
    this.#unfold(false);
  }

  /** The values for the address. Times get their zone, in the form too. */
  readState() {
    const { from, until } = this.element.elements;
    for (const control of [from, until]) control.value = parse.withZone(control.value);
    const data = new FormData(this.element);
    return Object.fromEntries([...data.keys()].map(name => [name, data.getAll(name)]));
  }

  setFormat(part, name) {
    this.element.elements[`${part}Format`].value = name;
  }

  /** Follows the address: which controls apply, and how many of the folded ones are in use. */
  update() {
    const { until, order } = this.element.elements;
    this.#liveButton.ariaPressed = String(isLive());
    until.disabled = isLive();
    order.disabled = isLive();
    const names = new Set(Array.from(this.#fold.querySelectorAll("[name]"), control => control.name));
    const usedCount = [...names].flatMap(params).filter(Boolean).length;
    fill(this.#foldButton, "Filters", usedCount > 0 && badge(usedCount, "info"));
  }

  #unfold(isOpen) {
    this.#fold.hidden = !isOpen;
    this.#foldButton.ariaExpanded = String(isOpen);
  }
}

/** Whether the address asks for the live tail. */
export function isLive() {
  return param("live") === "true";
}

/** The parameters of the API that say how keys and values are shown. */
export function formatsOfAddress() {
  return { keyFormat: optional("keyFormat"), valueFormat: optional("valueFormat") };
}

/** The parameters of the API for the records that the address asks for. Throws if one is malformed. */
export function queryOfAddress() {
  const from = param("from").replaceAll(",", "").trim();
  const start = /^\d+$/.test(from) ? { offset: parse.integer(from) } : { time: parse.time(from) };
  return {
    ...start,
    until: parse.time(param("until")),
    partition: parse.partitions(param("partition")),
    isolation: optional("isolation"),
    key: optional("key"),
    text: optional("text"),
    ignoreCase: param("text") && param("matchCase") !== "true" ? true : undefined,
    header: optional("header") && params("header"),
    where: optional("where") && params("where"),
    filter: param("filter").trim() ? param("filter") : undefined,
    ...formatsOfAddress(),
  };
}

function optional(name) {
  return param(name) || undefined;
}

function foldedFields() {
  const text = (label, name, placeholder, title) => field(label, input(name, { value: param(name), placeholder, title }));
  const choice = (label, name, choices) => field(label, select(name, choices, param(name)));
  const flag = (label, name, value) => checkbox(label, { name, value, checked: param(name) === value });
  return [
    row(
      text("Key", "key", "The whole key"),
      repeatable("JSON field", "where", "user.id=7"),
      repeatable("Header", "header", "name=value"),
      text("Partitions", "partition", "All"),
      text("From", "from", "Offset or time", `An offset, or a time. ${parse.TIME_HINT}`),
      text("Until", "until", "Now", parse.TIME_HINT)),
    row(
      choice("Order", "order", ORDERS),
      choice("Key format", "keyFormat", FORMATS),
      choice("Value format", "valueFormat", FORMATS),
      flag("Match case", "matchCase", "true"),
      flag("Uncommitted", "isolation", "uncommitted")),
  ];
}

function repeatable(label, name, placeholder) {
  const [first, ...others] = params(name);
  const another = value => input(name, { value, placeholder, "aria-label": label });
  const element = field(label, input(name, { value: first, placeholder }));
  const add = () => element.appendChild(another()).focus();
  element.append(...others.map(another), iconButton("plus", `Add a ${label} condition`, add));
  return element;
}
