import * as api from "./api.js";
import { h, fill } from "./dom.js";
import { icon } from "./icons.js";

const VERBATIM = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
let lastId = 0;
const uniqueId = () => `field-${++lastId}`;

export const input = (name, attributes) => h("input", { name, ...VERBATIM, ...attributes });
export const textarea = (name, attributes) => h("textarea", { name, rows: 3, ...VERBATIM, ...attributes });
export const checkbox = (label, attributes) => h("label.checkbox", h("input", { type: "checkbox", ...attributes }), label);
export const row = (...fields) => h("div.fields", fields);
export const submitButton = (label, kind = "primary") => h("button.button", { class: kind }, label);
export const valuesOf = form => Object.fromEntries(new FormData(form));

/** `choices` is a list of values, or maps values to labels. */
export function select(name, choices, chosen) {
  const pairs = Array.isArray(choices) ? choices.map(choice => [String(choice), choice]) : Object.entries(choices);
  return h("select", { name }, pairs.map(([value, label]) => h("option", { value, selected: value === String(chosen) }, label)));
}

export function field(label, control, hint) {
  control.id = uniqueId();
  if (hint) control.setAttribute("aria-describedby", `${control.id}-hint`);
  return h("div.field", h("label", { for: control.id }, label), control, hint && h("small", { id: `${control.id}-hint` }, hint));
}

export function searchBox(name, label, attributes) {
  return h("div.search", icon("search"), input(name, { type: "search", placeholder: label, "aria-label": label, ...attributes }));
}

export function topicField(label, name) {
  const suggestions = h("datalist", { id: uniqueId() });
  const control = input(name, { required: true, list: suggestions.id });
  control.oninput = debounced(async () => {
    const found = await api.get("/topics", { filter: control.value, limit: 20 }).catch(() => null);
    fill(suggestions, found?.items.map(({ topic }) => h("option", { value: topic })));
  });
  return [field(label, control), suggestions];
}

/** Fields that count only while `chooser` has one of the values. */
export function when(chooser, values, ...fields) {
  const group = h("fieldset.stack", fields);
  const update = () => group.hidden = group.disabled = !values.includes(chooser.value);
  chooser.addEventListener("input", update);
  update();
  return group;
}

export function form(submit, ...content) {
  const onsubmit = event => {
    event.preventDefault();
    submit(valuesOf(event.target), event.submitter);
  };
  return h("form.stack", { onsubmit }, content);
}

export function debounced(action) {
  let timer;
  return () => {
    clearTimeout(timer);
    timer = setTimeout(action, 150);
  };
}
