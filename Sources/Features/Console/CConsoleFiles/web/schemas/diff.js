import { h } from "../dom.js";
import { notice } from "../widgets.js";

const TAGS = { kept: "span", added: "ins", removed: "del" };
/** How many unchanged lines are shown before and after a change. */
const CONTEXT_LINES = 3;

/** All lines of a difference between two schemas. */
export function allLines(lines) {
  return h("pre.code.diff", lines.map(lineElement));
}

/** The changed lines of a difference, with a few lines around them; null if none has changed. */
export function changedLines(lines) {
  const isChanged = line => line.change !== "kept";
  if (!lines.some(isChanged)) return null;
  const isShown = lines.map((_, index) => {
    return lines.slice(Math.max(index - CONTEXT_LINES, 0), index + CONTEXT_LINES + 1).some(isChanged);
  });
  const elements = lines.map((line, index) => {
    if (isShown[index]) return lineElement(line);
    const beginsGap = index === 0 || isShown[index - 1];
    return beginsGap && h("span.muted", "…");
  });
  return h("pre.code.diff", elements);
}

/** A notice with the warnings of a difference; null if it has none. */
export function warningNotice(warnings = []) {
  if (warnings.length === 0) return null;
  return notice("warn", h("strong", "Readers may misread records."), warnings.map(text => h("p", text)));
}

function lineElement({ change, text }) {
  return h(TAGS[change], text);
}
