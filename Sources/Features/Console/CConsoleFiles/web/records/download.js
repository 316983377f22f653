import * as api from "../api.js";
import { h } from "../dom.js";
import * as format from "../format.js";
import { toast } from "../widgets.js";
import { fromBase64 } from "./values.js";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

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
  const { topic, partition, offset, omitted } = record;
  if (omitted) throw new Error(`record ${partition}:${offset} is too large. Leave it out, or use martlet consume --json.`);
  const timestamp = record.timestamp < 0 ? null : record.timestamp;
  const content = { ...readable(record, "key"), ...readable(record, "value") };
  const headers = record.headers.map(header => ({ key: header.key, ...readable(header, "value") }));
  return `${JSON.stringify({ topic, partition, offset, timestamp, ...content, headers })}\n`;
}

function readable(holder, part) {
  const base64 = holder[`${part}Base64`];
  try {
    return { [part]: base64 == null ? holder[part] ?? null : utf8.decode(fromBase64(base64)) };
  } catch {
    return { [`${part}Base64`]: base64 };
  }
}
