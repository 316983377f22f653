// The dialogs that check a schema, and register it as the first or the next version of a subject.
import * as api from "../api.js";
import { martlet } from "../commands.js";
import { changeDialog } from "../dialogs.js";
import { h } from "../dom.js";
import { field, input, row, select, textarea, when } from "../forms.js";
import { address } from "../router.js";
import { notice, right, toast } from "../widgets.js";
import { levelName } from "./compatibility.js";
import { changedLines, warningNotice } from "./diff.js";

const TYPES = {
  AVRO: {
    label: "Avro",
    advice: "To add a field, put it into “fields” with a default, so that old records stay readable:",
    newField: `{"name": "note", "type": ["null", "string"], "default": null}`,
    template: `{
  "type": "record",
  "name": "Order",
  "fields": [
    {"name": "id", "type": "string"}
  ]
}
`,
  },
  PROTOBUF: {
    label: "Protobuf",
    advice: "To add a field, put it into its message with a number that was never used there:",
    newField: "string note = 15;",
    template: `syntax = "proto3";

message Order {
  string id = 1;
}
`,
  },
  JSON: {
    label: "JSON Schema",
    advice: "To add a field, put it into “properties” of an object whose “additionalProperties” is false:",
    newField: `"note": {"type": "string"}`,
    template: `{
  "type": "object",
  "properties": {
    "id": {"type": "string"}
  },
  "required": ["id"],
  "additionalProperties": false
}
`,
  },
};

const READ_ONLY = "This subject is read-only, so it takes no new version.";
const OBSTACLES_BY_MODE = {
  READONLY: READ_ONLY,
  READONLY_OVERRIDE: READ_ONLY,
  IMPORT: "This subject is in import mode, so it takes only imported schemas.",
};

/** Opens the dialog for the first schema of a subject. */
export function registerSubject() {
  const labels = Object.fromEntries(Object.entries(TYPES).map(([type, { label }]) => [type, label]));
  const chooser = select("type", labels);
  const editor = editorOf(TYPES[chooser.value].template);
  chooser.addEventListener("input", () => {
    const isUnedited = Object.values(TYPES).some(({ template }) => template === editor.value);
    if (isUnedited) editor.value = TYPES[chooser.value].template;
  });
  const name = input("subject", { required: true, placeholder: "orders-value" });
  schemaDialog({
    title: "Register a schema",
    fields: [
      row(field("Subject", name, "TOPIC-value for a topic's values, TOPIC-key for its keys."), field("Type", chooser)),
      field("Schema", editor),
      Object.keys(TYPES).map(type => when(chooser, [type], h("small", adviceOnFields(type)))),
      referencesField([]),
    ],
  });
}

/** Opens the dialog for the next version of a subject. It begins with the text of the latest version. */
export async function registerVersion(signal, subject) {
  const latest = await api.get(api.path`/schemas/${subject}`, {}, signal).catch(error => {
    if (!signal.aborted) toast(error.message);
  });
  if (!latest || signal.aborted || document.querySelector("dialog")) return;
  schemaDialog({
    title: `New version of ${subject}`,
    text: `Edit the text of version ${latest.version}, check it, and then register it.`,
    fields: [
      field("Schema", editorOf(latest.source), adviceOnFields(latest.type)),
      referencesField(latest.references),
    ],
    fixedValues: { subject, type: latest.type },
  });
}

function schemaDialog({ title, text, fields, fixedValues }) {
  changeDialog({
    title,
    text,
    fields,
    kind: "wide",
    previewVerb: "Check",
    verb: "Register",
    read: values => newSchema({ ...values, ...fixedValues }),
    command,
    needs: ({ subject }) => right("write", "subject", subject),
    preview: check,
    run: register,
  });
}

function editorOf(text) {
  const editor = textarea("schema", { rows: 14, required: true });
  editor.value = text;
  // The dialog's focus would otherwise scroll to the end of a long schema.
  editor.setSelectionRange(0, 0);
  return editor;
}

function adviceOnFields(type) {
  const { advice, newField } = TYPES[type];
  return [advice, h("br"), h("code", newField)];
}

function referencesField(references) {
  const control = textarea("references", { rows: Math.max(references.length, 1), placeholder: "None" });
  control.value = references.map(referenceText).join("\n");
  const hint = "Imports, named types and $ref from other subjects: one NAME=SUBJECT or NAME=SUBJECT@VERSION on each line.";
  return field("References", control, hint);
}

function referenceText({ name, subject, version }) {
  return version ? `${name}=${subject}@${version}` : `${name}=${subject}`;
}

function parseReference(line) {
  const [, name, subject, version] = line.match(/^([^=]+)=(.+?)(?:@(\d+))?$/) ?? [];
  if (!name) throw new Error(`“${line}” is not NAME=SUBJECT or NAME=SUBJECT@VERSION.`);
  return { name: name.trim(), subject: subject.trim(), version: version && Number(version) };
}

function newSchema({ subject, type, schema, references }) {
  const lines = references.split("\n").map(line => line.trim());
  return { subject, type, schema, references: lines.filter(Boolean).map(parseReference) };
}

/** The command, with the schema in a here-document. */
function command({ subject, type, schema, references }) {
  const options = { type: type.toLowerCase(), reference: references.map(referenceText) };
  const lines = schema.trimEnd().split("\n");
  let delimiter = "END";
  while (lines.includes(delimiter)) delimiter += "_";
  const invocation = martlet("schema register", [subject || "SUBJECT", "/dev/stdin"], options);
  return [`${invocation} <<'${delimiter}'`, ...lines, delimiter].join("\n");
}

/** Shows the outcome of the check, and returns whether the schema can be registered. */
async function check({ subject, ...schema }, { signal, show }) {
  const outcome = await api.post(api.path`/schemas/${subject}/check`, schema, signal);
  const obstacle = OBSTACLES_BY_MODE[outcome.mode];
  const changes = outcome.diff && [warningNotice(outcome.diff.warnings), changedLines(outcome.diff.lines)];
  show(verdict(outcome), obstacle && notice("warn", obstacle), changes);
  return outcome.result === "compatible" && !obstacle;
}

function verdict({ result, compatibility, reasons, version, latestVersion }) {
  if (result === "unchanged") return notice("warn", `This schema is version ${version} already.`);
  const level = `The subject's compatibility is “${levelName(compatibility)}”.`;
  if (result === "incompatible") {
    return notice("bad", h("strong", "This schema cannot be registered."), " ", level, reasons.map(text => h("p", text)));
  }
  if (latestVersion === null) return notice("good", "The schema is valid, and will begin a new subject.");
  return notice("good", h("strong", `This schema can follow version ${latestVersion}.`), " ", level);
}

async function register({ subject, ...schema }, { signal }) {
  const { version, id } = await api.post(api.path`/schemas/${subject}/versions`, schema);
  if (!signal.aborted) location.hash = address("schemas", subject);
  return `Registered version ${version} of ${subject}, with the id ${id}.`;
}
