// "Edit and send again". What the user has not edited is sent as the bytes that were read.
import * as api from "../api.js";
import * as commands from "../commands.js";
import { changeDialog } from "../dialogs.js";
import * as format from "../format.js";
import { field, input, row, select, textarea, when } from "../forms.js";
import * as parse from "../parse.js";
import { right } from "../widgets.js";
import { asText, toBase64 } from "./values.js";

/** Asks for changes, and writes a copy of a record. `shown` is the record as it is decoded, and `raw` as base64. */
export function editRecord(shown, raw) {
  const { topic, partition, offset } = shown;
  const key = new PartEditor("key", shown, raw);
  const value = new PartEditor("value", shown, raw);
  const headers = new HeaderEditor(raw.headers);
  const kind = select("kind", { content: "As below", tombstone: "Tombstone" }, value.wasNull ? "tombstone" : "content");
  const partitionInput = input("partition", { type: "number", min: 0, placeholder: `${partition}, or by an edited key` });

  function read(values) {
    const isKeyRemoved = key.isEdited && key.control.value === "";
    const hasKey = key.isEdited ? !isKeyRemoved : !key.wasNull;
    return {
      ...(hasKey && key.read()),
      ...(values.kind === "tombstone" ? { value: null } : value.read()),
      headers: headers.read(),
      partition: parse.integer(values.partition) ?? (key.isEdited ? undefined : partition),
    };
  }

  changeDialog({
    title: "Edit and send again",
    verb: "Send",
    text: `Writes a new record to ${topic}. Record ${partition}:${offset} stays, and what you do not edit keeps its bytes.`,
    fields: [
      key.field,
      row(field("Kind of value", kind), field("Partition", partitionInput)),
      when(kind, ["content"], value.field),
      headers.field,
    ],
    read,
    command: record => commands.produce(topic, asText(record), {}),
    needs: () => right("write", "topic", topic),
    async run(record) {
      const { records: [written] } = await api.post(api.path`/topics/${topic}/records`, { records: [record] });
      return `Written to partition ${written.partition} at offset ${written.offset}.`;
    },
  });
}

/** A text area that knows whether it was edited. A browser changes line ends, so it compares with what it got back. */
class Editor {
  #initialText;

  constructor(name, text, { rows }) {
    this.control = textarea(name, { rows });
    this.control.value = text;
    this.#initialText = this.control.value;
  }

  get isEdited() {
    return this.control.value !== this.#initialText;
  }
}

/** The key or the value. After an edit it is encoded as the original was. */
class PartEditor extends Editor {
  #original;
  #encode;

  constructor(part, shown, raw) {
    const { text, hint, encode } = editableForm(part, shown);
    super(part, text, { rows: part === "key" ? 1 : 7 });
    this.wasNull = raw[`${part}Base64`] == null;
    this.#original = { [`${part}Base64`]: raw[`${part}Base64`] ?? "" };
    this.#encode = encode;
    this.field = field(format.capitalized(part), this.control, hint);
  }

  /** The members of the new record. */
  read() {
    return this.isEdited ? this.#encode(this.control.value) : this.#original;
  }
}

/** The text of a key or a value, and `encode`, which makes the members of a record from such a text. */
function editableForm(part, record) {
  const content = record[part];
  const schema = record[`${part}Schema`];
  const javaFormat = record[`${part}Format`];
  const base64 = record[`${part}Base64`];
  if (schema) {
    const origin = { [`${part}Schema`]: schema, [`${part}Message`]: record[`${part}Message`] };
    const warning = record[`${part}Message`] ? " An edit drops any fields that this schema does not know." : "";
    return {
      text: JSON.stringify(content, null, 2),
      hint: `JSON, written with the schema with ${schema}.${warning}`,
      encode: text => ({ [part]: parseJSON(text, part), ...origin }),
    };
  }
  if (javaFormat) {
    const isNumber = text => /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text);
    const typed = text => isNumber(text) ? parseJSON(text, part) : text;
    return {
      text: String(content),
      hint: `Written in the format ${javaFormat}.`,
      encode: text => ({ [part]: typed(text.trim()), [`${part}Format`]: javaFormat }),
    };
  }
  if (base64 != null) {
    return {
      text: base64,
      hint: "Bytes, as base64.",
      encode: text => ({ [`${part}Base64`]: text.replace(/\s/g, "") }),
    };
  }
  // Text is sent as base64 too, or the API would encode it with the topic's schema, which the original does not have.
  return {
    text: content ?? "",
    hint: content?.includes("\r") ? "An edit turns its carriage returns into line feeds." : null,
    encode: text => ({ [`${part}Base64`]: toBase64(text) }),
  };
}

function parseJSON(text, part) {
  try {
    return parse.json(text);
  } catch {
    throw new Error(`The ${part} has to be JSON.`);
  }
}

/** One header on each line. A line that is not edited stands for its original, whatever bytes that has. */
class HeaderEditor extends Editor {
  #originals;

  constructor(headers) {
    super("headers", headers.map(headerLine).join("\n"), { rows: 2 });
    this.#originals = headers;
    this.field = field("Headers", this.control, "One NAME=VALUE on each line.");
  }

  read() {
    const unused = Map.groupBy(this.#originals, headerLine);
    const lines = this.control.value.split("\n").filter(line => line.trim());
    return lines.map(line => unused.get(line)?.shift() ?? parseHeader(line, this.#originals));
  }
}

/** A value that does not fit on a line is written as ‹null› or ‹base64 …›. */
function headerLine(header) {
  const name = header.key.replace(/[\r\n]/g, " ");
  if (header.valueBase64 == null) return `${name}=‹null›`;
  const { value } = asText(header);
  return value == null || /[\r\n\0‹]/.test(value) ? `${name}=‹base64 ${header.valueBase64}›` : `${name}=${value}`;
}

function parseHeader(line, originals) {
  // The name of an original may have an equals sign, or spaces around it.
  const names = originals.map(header => header.key).filter(name => line.startsWith(`${name}=`));
  const [name] = names.toSorted((a, b) => b.length - a.length);
  const [key, value] = name == null ? parse.pairs(line)[0] : [name, line.slice(name.length + 1)];
  if (value === "‹null›") return { key, value: null };
  const [, valueBase64] = value.match(/^‹base64 (.*)›$/) ?? [];
  return valueBase64 == null ? { key, value } : { key, valueBase64 };
}
