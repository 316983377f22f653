// The field for an expression of the filter language (docs/use/FILTERS.md), its examples and its errors.
import { h, fill } from "../dom.js";
import * as format from "../format.js";
import { input } from "../forms.js";
import { icon } from "../icons.js";
import { button, muted } from "../widgets.js";

const PLACEHOLDER = 'total > 500 && status == "failed"';
const CONTEXT_LENGTH = 60;
const EXAMPLES = [
  ['total > 500 && status == "failed"', "Fields of the value; also || and !"],
  ['status in ["failed", "lost"]', "One of several values"],
  ['error.matches("time.?out")', "A regular expression"],
  ['error.lowerAscii().contains("timeout")', "Text in any case"],
  ['items.exists(i, i.sku == "A7")', "Any element of an array"],
  ["has(value.coupon)", "The field is there"],
  ['key.startsWith("eu-")', "The key"],
  ['headers["source"] == "web"', "A header"],
  ['timestamp > now - duration("1h")', "The last hour"],
];

/** The input named `filter`, and the examples that fold out below it. */
export class ExpressionField {
  #input;
  #toggle = button("Examples", () => this.#showExamples(this.examples.hidden), "small quiet");
  #knownFields;
  examples = h("div.examples", { hidden: true });

  /** `knownFields()` returns the names of fields to offer. */
  constructor(value, knownFields) {
    this.#knownFields = knownFields;
    this.#input = input("filter", { value, placeholder: PLACEHOLDER, "aria-label": "Filter" });
    this.#input.oninput = () => this.#input.ariaInvalid = null;
    this.#toggle.ariaExpanded = "false";
    this.element = h("div.search", icon("filter"), this.#input, this.#toggle);
  }

  /** Selects the place of an error, unless the user has typed something else meanwhile. */
  pointAt(position, expression) {
    if (this.#input.value !== expression) return;
    const { before, faulty } = split(expression, position);
    this.#input.ariaInvalid = "true";
    this.#input.focus();
    this.#input.setSelectionRange(before.length, before.length + faulty.length);
  }

  hideExamples() {
    this.#showExamples(false);
  }

  #showExamples(isShown) {
    this.#toggle.ariaExpanded = String(isShown);
    this.examples.hidden = !isShown;
    if (!isShown) return;
    const fields = this.#knownFields();
    const example = ([text, meaning]) => [h("dt", snippet(text, () => this.#replaceWith(text))), h("dd", meaning)];
    const fieldSnippet = name => snippet(name, () => this.#insert(name));
    fill(this.examples,
      h("dl", EXAMPLES.map(example)),
      fields.length > 0 && h("p", muted("In these records:"), fields.map(fieldSnippet)));
  }

  #replaceWith(text) {
    this.#input.select();
    this.#insert(text);
  }

  #insert(text) {
    const { selectionStart, selectionEnd } = this.#input;
    this.#input.setRangeText(text, selectionStart, selectionEnd, "end");
    this.#input.ariaInvalid = null;
    this.#input.focus();
  }
}

/** Shows why an expression was refused, with its place marked. `error.position` counts code points. */
export function expressionFailure(error, expression) {
  const { before, faulty, after } = split(expression, error.position);
  const start = before.length > CONTEXT_LENGTH ? `…${before.slice(-CONTEXT_LENGTH).toWellFormed()}` : before;
  const place = h("mark", format.shorten(faulty, CONTEXT_LENGTH) || " ");
  return h("div.notice.failure.bad.expression-failure", { role: "alert" },
    h("p", format.capitalized(error.message)),
    h("code", start, place, format.shorten(after, CONTEXT_LENGTH)));
}

function snippet(text, onclick) {
  return h("button.snippet", { type: "button", onclick }, h("code", format.shorten(text, 80)));
}

function split(expression, { start, end }) {
  const codePoints = [...expression];
  return {
    before: codePoints.slice(0, start).join(""),
    faulty: codePoints.slice(start, end).join(""),
    after: codePoints.slice(end).join(""),
  };
}
