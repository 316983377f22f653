import * as api from "../api.js";
import * as commands from "../commands.js";
import { changeDialog } from "../dialogs.js";
import { field, input, row, select, textarea, when } from "../forms.js";
import * as parse from "../parse.js";
import { loadSamples, showSamples } from "../schemas/samples.js";
import { right } from "../widgets.js";

export async function writeRecord(signal, topic) {
  const [key, value] = await Promise.all(["key", "value"].map(part => existingSubject(signal, `${topic}-${part}`)));
  const samples = await loadSamples(signal, { key, value });
  if (signal.aborted || document.querySelector("dialog")) return;
  const subjects = { key, value };
  const hint = subject => subject && `JSON, written with the latest schema of ${subject}.`;
  const kind = select("kind", { text: value ? "JSON" : "Text or JSON", base64: "Bytes, as base64", tombstone: "Tombstone" });
  changeDialog({
    title: `Write to ${topic}`, verb: "Write",
    fields: [
      field("Key", input("key", { placeholder: "None" }), hint(key)),
      row(field("Kind of value", kind), field("Partition", input("partition", { type: "number", min: 0, placeholder: "By key" }))),
      when(kind, ["text"], field("Value", textarea("value", { rows: 6 }), hint(value))),
      when(kind, ["base64"], field("Base64", textarea("base64", { rows: 6 }))),
      field("Headers", textarea("headers", { rows: 2 }), "One NAME=VALUE on each line."),
    ],
    read: values => newRecord(values, subjects),
    command: record => commands.produce(topic, record, subjects),
    needs: () => right("write", "topic", topic),
    async run(record) {
      const { records: [written] } = await api.post(api.path`/topics/${topic}/records`, { records: [record] });
      return `Written to partition ${written.partition} at offset ${written.offset}.`;
    },
  });
  showSamples(samples);
}

async function existingSubject(signal, subject) {
  const found = await api.get("/schemas", { filter: subject, limit: 1000 }, signal).catch(() => null);
  return found?.items.some(item => item.subject === subject) && subject;
}

function newRecord(values, subjects) {
  function content(part) {
    try {
      return subjects[part] ? parse.json(values[part]) : values[part];
    } catch {
      throw new Error(`The ${part} has to be JSON.`);
    }
  }
  const headers = parse.pairs(values.headers).map(([key, value]) => ({ key, value }));
  return {
    ...(values.key && { key: content("key") }),
    ...(values.kind === "text" && { value: content("value") }),
    ...(values.kind === "base64" && { valueBase64: values.base64.replace(/\s/g, "") }),
    ...(values.kind === "tombstone" && { value: null }),
    ...(headers.length > 0 && { headers }),
    partition: parse.integer(values.partition),
  };
}
