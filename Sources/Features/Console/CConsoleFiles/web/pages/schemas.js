import * as api from "../api.js";
import { martlet } from "../commands.js";
import { h, patch, slot } from "../dom.js";
import * as format from "../format.js";
import { field, select } from "../forms.js";
import * as parse from "../parse.js";
import { offer } from "../permissions.js";
import { ONCE, Poll } from "../poll.js";
import { param, remember } from "../router.js";
import { configureCompatibility, levelName } from "../schemas/compatibility.js";
import { allLines, warningNotice } from "../schemas/diff.js";
import { registerSubject, registerVersion } from "../schemas/register.js";
import { column, numeric, prose, serverList, sortable } from "../table.js";
import {
  badge, button, commandLine, copyButton, detailHeader, empty, facts, link, notice, pageHeader, part, right, section, stats,
} from "../widgets.js";

const COLUMNS = [
  prose("Subject", "subject", subject => link("schemas", subject)), column("Type", "type", type => badge(type)),
  numeric("Latest version", "version"), numeric("Schema id", "id", String),
].map(sortable);

export function schemasPage(signal) {
  return [
    pageHeader("Schemas",
      offer(right("alter-configs", "cluster"), button("Default compatibility", () => configureCompatibility(signal))),
      offer(right("write", "subject"), button("Register schema", registerSubject, "primary"))),
    serverList(signal, {
      route: "/schemas", label: "subjects", columns: COLUMNS,
      whenEmpty: () => empty("No schemas", "Register an Avro, Protobuf or JSON schema, and its records are shown decoded.",
        martlet("schema register", ["orders-value", "order.avsc"])),
      unavailable: reason => empty("No schema registry", format.capitalized(reason)),
    }),
  ];
}

export function schemaPage(signal, subject) {
  const route = api.path`/schemas/${subject}`;
  const needs = right("read", "subject", subject);
  const poll = new Poll(signal, request => api.get(route, { version: param("version") }, request), ONCE);
  const onchange = ({ target }) => {
    remember({ [target.name]: target.value });
    poll.refresh();
  };
  const [choices, body] = [h("div.toolbar", { onchange }), h("div.stack")];
  const show = slot(body, signal);
  poll.watch(({ data }) => {
    if (data) patch(choices, versionChoices(data));
    show(shown => {
      if (!data || !param("compare")) return data && [definition(data.schema), referenceList(data)];
      const [from, to] = [Number(param("compare")), data.version].sort((a, b) => a - b);
      const diff = new Poll(shown, request => api.get(`${route}/diff`, { from, to }, request), ONCE);
      return [part(shown, diff, difference, needs), commandLine(martlet("schema diff", [subject, `${from}`, `${to}`]))];
    });
  }, signal);
  const header = detailHeader("schemas", subject,
    offer(right("alter-configs", "subject", subject),
      button("Compatibility", () => configureCompatibility(signal, subject))),
    offer(right("write", "subject", subject), button("New version", () => registerVersion(signal, subject), "primary")));
  return [header, part(signal, poll, summary, needs), choices, body];
}

function summary({ type, version, id, compatibility }) {
  return stats({ Type: type, Version: version, "Schema id": id, Compatibility: levelName(compatibility) });
}

function versionChoices({ versions, version }) {
  const labels = Object.fromEntries(versions.map(each => [each, `Version ${each}`]));
  return [
    field("Show", select("version", labels, version)),
    field("Compare with", select("compare", { ...labels, "": "Nothing" }, param("compare"))),
  ];
}

function definition(schema) {
  return h("div.listing", h("pre.code", indented(schema)), copyButton("Copy schema", () => schema));
}

function referenceList({ subject: referrer, references }) {
  if (references.length === 0) return null;
  // A subject that names no context is in that of the referring subject.
  const [context = ""] = referrer.match(/^:\.[^:]*:/) ?? [];
  const target = ({ subject, version }) => {
    const qualified = subject.startsWith(":.") ? subject : context + subject;
    return [link("schemas", qualified, { version }), `, version ${version}`];
  };
  return section("References", facts(references.map(reference => [reference.name, target(reference)])));
}

function indented(schema) {
  try {
    return JSON.stringify(parse.json(schema), null, 2);
  } catch {
    return schema;
  }
}

function difference({ lines, backward, forward, warnings }) {
  const verdict = (readers, records, reasons) => reasons.length === 0
    ? notice("good", `${readers} readers can read ${records} records.`)
    : notice("warn", h("strong", `${readers} readers cannot read ${records} records.`), reasons.map(reason => h("p", reason)));
  return [
    verdict("New", "old", backward), verdict("Old", "new", forward),
    warningNotice(warnings),
    allLines(lines),
  ];
}
