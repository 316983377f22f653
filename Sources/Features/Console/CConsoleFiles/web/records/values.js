// Keys, values and headers as text, as a tree and as hex. `part` is "key" or "value".
import { h } from "../dom.js";
import * as format from "../format.js";
import * as parse from "../parse.js";
import { badge, button, muted } from "../widgets.js";

const EXCERPT_LENGTH = 200;
const TEXT_STEP = 20_000;
const STRING_STEP = 1000;
const HEX_STEP = 4096;
const MEMBER_STEP = 100;
const UNFOLDED_LINES = 200;

const hex = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, "0")).join(" ");
const isContainer = value => typeof value === "object" && value !== null && !(value instanceof parse.ExactNumber);
export const fromBase64 = text => Uint8Array.from(atob(text), character => character.charCodeAt(0));
export const isNull = (record, part) => record[part] == null && record[`${part}Base64`] == null && !record[`${part}Schema`];

/** Undefined for bytes that are not text. */
export const textOf = (record, part) => typeof record[part] === "string" ? record[part] : JSON.stringify(record[part]);

/** Undefined unless it is a JSON object or array. */
export function structureOf(record, part) {
  try {
    const value = typeof record[part] === "string" ? parse.json(record[part]) : record[part];
    return isContainer(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** One line for a table, around the text that was searched for. */
export function excerpt(record, part, sought) {
  if (record.omitted) return part === "value" && badge(`Too large to show: ${format.bytes(record.omitted)}`, "warn");
  if (isNull(record, part)) return part === "value" ? badge("Tombstone") : muted("null");
  const base64 = record[`${part}Base64`];
  if (base64 != null) return [badge("Bytes"), " ", h("code", hex(fromBase64(base64.slice(0, 64))), base64.length > 64 && "…")];
  const text = textOf(record, part);
  const found = sought ? text.indexOf(sought) : -1;
  if (found < 0) return text ? h("code", format.shorten(text, EXCERPT_LENGTH)) : muted("empty");
  const start = Math.max(0, found - 32);
  const rest = format.shorten(text.slice(found + sought.length), EXCERPT_LENGTH);
  return h("code", start > 0 && "…", text.slice(start, found), h("mark", sought), rest);
}

/** Shows `step` items of a string or a list, and a button for the next ones. */
export function inSteps(items, step, render = slice => slice, start = 0) {
  const rest = items.length - start - step;
  const more = rest > 0 && button(`Show more (${format.number(rest)} left)`, () => {
    const next = h("span", { tabindex: -1 }, inSteps(items, step, render, start + step));
    more.replaceWith(next);
    next.focus({ preventScroll: true });
  }, "small");
  return [render(items.slice(start, start + step), start), more];
}

export const textView = text => h("pre.code", text ? inSteps(text, TEXT_STEP) : muted("empty"));
export const hexView = bytes => h("pre.code.hex", { tabindex: 0 }, inSteps(bytes, HEX_STEP, hexLines));
export const treeView = value => h("div.code.tree", treeNode(null, value, { lines: UNFOLDED_LINES }));

export function headerValue({ value, valueBase64 }) {
  if (valueBase64 != null) return [badge("Bytes"), " ", inSteps(fromBase64(valueBase64), STRING_STEP, bytes => `${hex(bytes)} `)];
  return value == null ? muted("null") : inSteps(value, STRING_STEP);
}

function hexLines(bytes, start) {
  return Array.from({ length: Math.ceil(bytes.length / 16) }, (_, index) => {
    const line = bytes.subarray(index * 16, index * 16 + 16);
    const letters = String.fromCharCode(...line).replace(/[^ -~]/g, ".");
    return [muted((start + index * 16).toString(16).padStart(8, "0")), `  ${hex(line).padEnd(47)}  `, muted(letters), "\n"];
  });
}

/** Nodes are unfolded while the budget lasts. The others get their children when they are opened. */
function treeNode(name, value, budget) {
  const label = name != null && [h("bdi.member", format.shorten(name, STRING_STEP)), ": "];
  if (typeof value === "string") return h("div", label, h("bdi.string", { dir: "ltr" }, inSteps(JSON.stringify(value), STRING_STEP)));
  if (!isContainer(value)) return h("div", label, h("span.literal", String(value)));
  const names = Object.keys(value);
  const size = Array.isArray(value) ? `[${format.count(names.length, "item")}]` : `{${format.count(names.length, "field")}}`;
  const node = h("details", { open: budget.lines > 0 }, h("summary", label, muted(size)));
  const unfold = () => {
    node.ontoggle = null;
    budget.lines -= Math.min(names.length, MEMBER_STEP);
    node.append(h("div.members", inSteps(names, MEMBER_STEP, some => some.map(each => treeNode(each, value[each], budget)))));
  };
  if (node.open) unfold();
  else node.ontoggle = unfold;
  return node;
}
