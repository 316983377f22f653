// "Edit and send again". What the user has not edited is sent as the bytes that were read.
import * as api from "../api.js";
import * as commands from "../commands.js";
import { changeDialog } from "../dialogs.js";
import * as format from "../format.js";
import { checkbox, field, input, row, select, textarea, when } from "../forms.js";
import * as parse from "../parse.js";
import { notice, right } from "../widgets.js";
import { asText, toBase64 } from "./values.js";

/** What it means that the API has sent `keyOriginal` or `valueOriginal`. */
const LOSSES = {
  key: "The producer of this key encodes it differently from Martlet. An edited key may match none of its keys.",
  value: "This JSON does not express all of the value, such as Protobuf fields that the schema lacks. An edit loses that.",
};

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
  #refusal;
  #consent;

  constructor(part, shown, raw) {
    const { text, hint, loss, encode } = editableForm(part, shown);
    super(part, text, { rows: part === "key" ? 1 : 7 });
    this.wasNull = raw[`${part}Base64`] == null;
    this.#original = { [`${part}Base64`]: raw[`${part}Base64`] ?? "" };
    this.#encode = encode;
    this.field = [field(format.capitalized(part), this.control, hint)];
    if (!loss) return;
    const label = `Send an edited ${part} anyway`;
    this.#refusal = `Undo the edit of the ${part}, or choose “${label}”.`;
    this.#consent = checkbox(label);
    this.field.push(notice("warn", loss), this.#consent);
  }

  /** The members of the new record. */
  read() {
    if (!this.isEdited) return this.#original;
    if (this.#consent && !this.#consent.control.checked) throw new Error(this.#refusal);
    return this.#encode(this.control.value);
  }
}

/**
 * The text of a key or a value, and `encode`, which makes the members of a record from such a text.
 * `loss` says what any edit changes besides, if there is such a thing.
 */
function editableForm(part, record) {
  const content = record[part];
  const schema = record[`${part}Schema`];
  const javaFormat = record[`${part}Format`];
  const base64 = record[`${part}Base64`];
  if (schema) {
    const origin = { [`${part}Schema`]: schema, [`${part}Message`]: record[`${part}Message`] };
    return {
      text: JSON.stringify(content, null, 2),
      hint: `JSON, written with the schema with ${schema}.`,
      loss: `${part}Original` in record && LOSSES[part],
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
  // A text area turns every line end into a line feed.
  const lineEnds = new Set(content?.match(/\r\n|\r|\n/g));
  const [lineEnd] = lineEnds.size === 1 ? lineEnds : ["\n"];
  // Text is sent as base64 too, or the API would encode it with the topic's schema, which the original does not have.
  return {
    text: content ?? "",
    loss: lineEnds.size > 1 && `This ${part} has several kinds of line ends. An edit turns them all into line feeds.`,
    encode: text => ({ [`${part}Base64`]: toBase64(text.replaceAll("\n", lineEnd)) }),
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

const shownName = header => header.key.replace(/[\r\n]/g, " ");

/** A value that does not fit on a line is written as ‹null› or ‹base64 …›. */
function headerLine(header) {
  const name = shownName(header);
  if (header.valueBase64 == null) return `${name}=‹null›`;
  const { value } = asText(header);
  return value == null || /[\r\n\0‹]/.test(value) ? `${name}=‹base64 ${header.valueBase64}›` : `${name}=${value}`;
}

function parseHeader(line, originals) {
  // The name of an original may have an equals sign, or spaces around it.
  const candidates = originals.filter(header => line.startsWith(`${shownName(header)}=`));
  const [original] = candidates.toSorted((a, b) => b.key.length - a.key.length);
  const [key, value] = original ? [original.key, line.slice(original.key.length + 1)] : parse.pairs(line)[0];
  const name = { key, keyOriginal: original?.keyOriginal };
  if (value === "‹null›") return { ...name, value: null };
  const [, valueBase64] = value.match(/^‹base64 (.*)›$/) ?? [];
  return valueBase64 == null ? { ...name, value } : { ...name, valueBase64 };
}
