import * as api from "../api.js";
import { h } from "../dom.js";
import * as format from "../format.js";
import { toast } from "../widgets.js";
import { asText } from "./values.js";

/** Saves records as lines that `martlet produce --json` writes back with the same bytes. */
export async function download(signal, topic, positions) {
  const body = { positions, encoding: "base64", isolation: "uncommitted", limit: 1000 };
  const read = cursor => api.retrying(() => api.post(api.path`/topics/${topic}/search`, { ...body, cursor }, signal), signal);
  const parts = [];
  let count = 0;
  try {
    for await (const { records } of api.pages(read)) {
      parts.push(new Blob(records.map(line)));
      count += records.length;
    }
  } catch (error) {
    return toast(signal.aborted ? "The download was canceled." : `The download failed: ${error.message}`);
  }
  const href = URL.createObjectURL(new Blob(parts, { type: "application/x-ndjson" }));
  h("a", { href, download: `${topic}.ndjson` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
  const missing = positions.length - count;
  toast(`Downloaded ${format.count(count, "record")}.${missing > 0 ? ` ${format.number(missing)} could no longer be read.` : ""}`);
}

function line(record) {
  const { partition, offset, omitted } = record;
  if (omitted) throw new Error(`record ${partition}:${offset} is too large. Leave it out, or use martlet consume --json.`);
  return `${JSON.stringify(asText(record))}\n`;
}
