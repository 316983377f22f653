// The samples with which the dialog "Write record" begins.
import * as api from "../api.js";
import { h } from "../dom.js";
import { notice } from "../widgets.js";

const INDENTS = { key: 0, value: 2 };
const MAXIMUM_ROWS = 10;

/**
 * Loads a sample for each part of a record that has a schema. `subjects` maps "key" and "value" to their subjects.
 * A sample that cannot be loaded has only a problem.
 */
export function loadSamples(signal, subjects) {
  const parts = Object.keys(subjects).filter(part => subjects[part]);
  return Promise.all(parts.map(async part => {
    const route = api.path`/schemas/${subjects[part]}/sample`;
    const sample = await api.get(route, {}, signal).catch(error => ({ problem: error.message }));
    return { part, ...sample };
  }));
}

/** Puts samples into the fields "key" and "value" of the open dialog, and says what is wrong with an invalid one. */
export function showSamples(samples) {
  const { elements } = document.querySelector("dialog form");
  for (const sample of samples) {
    const control = elements[sample.part];
    if (sample.problem) control.closest(".field").after(problemNotice(sample));
    if (!("value" in sample)) continue;
    control.value = JSON.stringify(sample.value, null, INDENTS[sample.part]);
    control.setSelectionRange(0, 0);
    if (control.rows) control.rows = Math.min(Math.max(control.value.split("\n").length, control.rows), MAXIMUM_ROWS);
    // The dialog then shows the command for this text.
    control.dispatchEvent(new Event("input", { bubbles: true }));
  }
}

function problemNotice(sample) {
  const heading = "value" in sample
    ? `No valid sample of the ${sample.part} could be made. Correct this draft.`
    : `No sample of the ${sample.part} could be made.`;
  return notice("warn", h("strong", heading), h("p", sample.problem));
}
