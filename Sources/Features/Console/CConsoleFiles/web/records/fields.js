// Fields of records, named as in a filter: value.user.id, value.items[0].sku, key.region, headers["source"].
import { h } from "../dom.js";
import * as format from "../format.js";
import { muted } from "../widgets.js";
import { fromBase64, hex, isContainer, structureOf } from "./values.js";

const ROOTS = ["key", "value", "headers"];
const STEP = /\.([^.[\]\s]+)|\[(\d+)\]|\[("(?:[^"\\]|\\.)*")\]/gy;
const CELL_LENGTH = 100;
const MAXIMUM_SUGGESTIONS = 30;
const MAXIMUM_SUGGESTED_DEPTH = 5;

/** The name of a field. `path` has the root, and then the name of each member or the index of each element. */
export function fieldName([root, ...steps]) {
  const stepText = step => {
    const isPlain = root !== "headers" && typeof step === "string" && /^[A-Za-z_]\w*$/.test(step);
    return isPlain ? `.${step}` : `[${JSON.stringify(step)}]`;
  };
  return root + steps.map(stepText).join("");
}

/** The path that a name stands for. A name without a root is a field of the value. Throws if it is no field's name. */
export function fieldPath(name) {
  const text = `.${name.trim().replace(/^record\./, "")}`;
  const steps = [...text.matchAll(STEP)];
  if (steps.map(([whole]) => whole).join("") !== text) {
    throw new Error(`“${name}” is not a field such as value.user.id, value.items[0].sku or headers["source"].`);
  }
  const path = steps.map(([, member, index, quoted]) => member ?? (quoted ? JSON.parse(quoted) : Number(index)));
  return ROOTS.includes(path[0]) && path.length > 1 ? path : ["value", ...path];
}

/** The heading of a field's column. */
export function fieldTitle(path) {
  return path[0] === "headers" ? `${path[1]} (header)` : fieldName(path).replace(/^value\./, "");
}

/** The contents of a record's cells for these fields. */
export function fieldCells(record, paths) {
  const parts = paths.length > 0 ? structuresOf(record) : {};
  return paths.map(path => path[0] === "headers" ? headerCell(record, path[1]) : valueCell(lookUp(parts, path)));
}

/** The names of the first fields that these records have. The first element of an array stands for all. */
export function fieldsOf(records) {
  const names = new Set();

  function collect(value, path) {
    if (names.size >= MAXIMUM_SUGGESTIONS || path.length > MAXIMUM_SUGGESTED_DEPTH) return;
    if (!isContainer(value)) names.add(fieldName(path));
    else if (!Array.isArray(value)) Object.keys(value).forEach(member => collect(value[member], [...path, member]));
    else if (value.length > 0) collect(value[0], [...path, 0]);
  }

  for (const record of records) {
    for (const [part, structure] of Object.entries(structuresOf(record))) {
      if (structure) collect(structure, [part]);
    }
    for (const header of record.headers) collect(null, ["headers", header.key]);
  }
  return [...names];
}

function structuresOf(record) {
  return { value: structureOf(record, "value"), key: structureOf(record, "key") };
}

function lookUp(parts, path) {
  return path.reduce((value, step) => isContainer(value) && Object.hasOwn(value, step) ? value[step] : undefined, parts);
}

/** Of several headers with one name the last counts, as for Kafka's clients. */
function headerCell(record, name) {
  const header = record.headers.findLast(({ key }) => key === name);
  if (header?.valueBase64 == null) return valueCell(header?.value);
  return h("code", hex(fromBase64(header.valueBase64.slice(0, 32))), header.valueBase64.length > 32 && "…");
}

function valueCell(value) {
  if (value === undefined) return muted(format.NONE);
  if (value === null) return muted("null");
  return h("code", format.shorten(typeof value === "string" ? value : JSON.stringify(value), CELL_LENGTH));
}
