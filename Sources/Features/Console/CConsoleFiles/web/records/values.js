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

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const hex = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, "0")).join(" ");
export const isContainer = value => typeof value === "object" && value !== null && !(value instanceof parse.ExactNumber);
export const fromBase64 = text => Uint8Array.from(atob(text), character => character.charCodeAt(0));
export const isNull = (record, part) => record[part] == null && record[`${part}Base64`] == null && !record[`${part}Schema`];

/** The UTF-8 of a text, as base64. */
export function toBase64(text) {
  return btoa(Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join(""));
}

/** A record or a header in which base64 that is valid UTF-8 has become text. `martlet produce --json` writes the same bytes. */
export function asText(holder) {
  const members = Object.entries(holder).map(([name, content]) => {
    if (name === "headers") return [name, content.map(asText)];
    if (!name.endsWith("Base64")) return [name, content];
    try {
      return [name.replace("Base64", ""), utf8.decode(fromBase64(content))];
    } catch {
      return [name, content];
    }
  });
  return Object.fromEntries(members);
}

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
  const found = sought ? indexIgnoringCase(text, sought) : -1;
  if (found < 0) return text ? h("code", format.shorten(text, EXCERPT_LENGTH)) : muted("empty");
  const start = Math.max(0, found - 32);
  const rest = format.shorten(text.slice(found + sought.length), EXCERPT_LENGTH);
  return h("code", start > 0 && "…", text.slice(start, found), h("mark", text.slice(found, found + sought.length)), rest);
}

/** Prefers an occurrence in the same case. */
function indexIgnoringCase(text, sought) {
  const exact = text.indexOf(sought);
  return exact >= 0 ? exact : text.search(new RegExp(sought.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), "iu"));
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

/** `tool(path)` returns what is shown beside the field with this list of names and indexes. */
export function treeView(value, tool = () => null) {
  return h("div.code.tree", treeNode(value, [], { lines: UNFOLDED_LINES, tool }));
}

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

/**
 * Nodes are unfolded while `tree.lines` lasts. The others get their children when they are opened.
 * `path` has the names and indexes that lead to the node.
 */
function treeNode(value, path, tree) {
  const label = path.length > 0 && [h("bdi.member", format.shorten(String(path.at(-1)), STRING_STEP)), ": "];
  if (!isContainer(value)) return h("div.leaf", label, literal(value), tree.tool(path));
  const names = Array.isArray(value) ? [...value.keys()] : Object.keys(value);
  const size = Array.isArray(value) ? `[${format.count(names.length, "item")}]` : `{${format.count(names.length, "field")}}`;
  const node = h("details", { open: tree.lines > 0 }, h("summary", label, muted(size)));
  const child = name => treeNode(value[name], [...path, name], tree);
  const unfold = () => {
    node.ontoggle = null;
    tree.lines -= Math.min(names.length, MEMBER_STEP);
    node.append(h("div.members", inSteps(names, MEMBER_STEP, some => some.map(child))));
  };
  if (node.open) unfold();
  else node.ontoggle = unfold;
  return node;
}

function literal(value) {
  if (typeof value !== "string") return h("span.literal", String(value));
  return h("bdi.string", { dir: "ltr" }, inSteps(JSON.stringify(value), STRING_STEP));
}
