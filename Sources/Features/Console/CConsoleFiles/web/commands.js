// The martlet command for each change. The functions take the bodies of the API's requests.
import { session } from "./api.js";
import { visible } from "./format.js";

const DEFAULT_BOOTSTRAP = "localhost:9092";

/** One word of a shell. Characters that cannot be seen or pasted need the $'…' of bash and zsh. */
export function quote(word) {
  if (/^[\w@%+:,./-][\w@%+:,./=-]*$/.test(word)) return word;
  if (visible(word) === word && !/[\t\n]/.test(word)) return `'${word.replaceAll("'", "'\\''")}'`;
  const escape = text => Array.from(new TextEncoder().encode(text), byte => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
  return `$'${word.replace(/[^ -~]|['\\!]/gu, escape)}'`;
}

/** An option is left out without a value, is a flag if it is true, and is repeated for a list. */
export function martlet(verb, names = [], options = {}) {
  const all = { ...options, bootstrap: session.bootstrap !== DEFAULT_BOOTSTRAP && session.bootstrap };
  const flags = Object.entries(all).flatMap(([name, values]) => [values].flat().flatMap(value => {
    if (value == null || value === false || value === "") return [];
    if (value === true) return `--${name}`;
    return `--${name}${String(value).startsWith("-") ? "=" : " "}${quote(String(value))}`;
  }));
  const words = names.map(quote);
  return ["martlet", verb, names.some(name => name.startsWith("-")) ? [...flags, "--", ...words] : [...words, ...flags]]
    .flat().join(" ");
}

export function createTopic({ topic, partitions, replicationFactor, config }) {
  return martlet("topic create", [topic || "NAME"], { partitions, "replication-factor": replicationFactor, ...settings(config) });
}

export const alterTopic = (topic, { partitions, config }) => martlet("topic alter", [topic], { partitions, ...settings(config) });

export function trimTopic(topic, { offset, time, all, partition }) {
  return martlet("topic trim", [topic], { "before-offset": offset, before: time, all, partition });
}

export function produce(topic, record, subjects) {
  const options = { json: true, "key-schema": "key" in record && subjects.key, schema: "value" in record && subjects.value };
  return `printf '%s\\n' ${quote(JSON.stringify(record))} | ${martlet("produce", [topic], options)}`;
}

/** Prints the records that a search finds, in the order of their offsets. */
export function consume(topic, search) {
  const isolation = `read_${search.isolation ?? "committed"}`;
  return martlet("consume", [topic], { "until-end": !search.until, ...searchOptions(search), isolation });
}

export function replay(topic, { target, positions, isolation, ...search }) {
  return martlet("replay", [topic, target || "TARGET"], {
    ...searchOptions(search),
    isolation: isolation && `read_${isolation}`,
    record: positions?.map(({ partition, offset }) => `${partition}:${offset}`),
    execute: true,
  });
}

function searchOptions(search) {
  return {
    partition: search.partition,
    from: search.offset ?? search.time,
    until: search.until,
    key: search.key,
    grep: search.text,
    "ignore-case": search.ignoreCase,
    header: search.header,
    where: search.where,
    filter: search.filter,
    "key-format": search.keyFormat,
    "value-format": search.valueFormat,
  };
}

export function resetGroup(group, { to, offset, shift, time, topic, partition }) {
  return martlet("group reset-offsets", [group], {
    topic: partition ? `${topic}:${partition}` : topic, "all-topics": !topic, "to-earliest": to === "earliest",
    "to-latest": to === "latest", "to-offset": offset, "shift-by": shift, "to-datetime": time, execute: true,
  });
}

export const addRule = rule => acl(rule.permission === "deny" ? "deny" : "grant", rule);
export const removeRule = rule => acl("revoke", rule, { deny: rule.permission === "deny" });

/** Null for the types of resources that the command does not have. */
function acl(verb, { principal, operation, type, pattern, host }, options) {
  if (type === "user" || type === "delegation-token") return null;
  const [topics, resource] = type === "topic" ? [[pattern || "NAME"]] : [[], { [type]: type === "cluster" || pattern || "NAME" }];
  const names = [principal || "WHO", operation, ...topics];
  return martlet(`acl ${verb}`, names, { ...resource, host: host !== "*" && host, ...options });
}

function settings(config = {}) {
  const names = Object.keys(config);
  return {
    config: names.filter(name => config[name] !== null).map(name => `${name}=${config[name]}`),
    unset: names.filter(name => config[name] === null),
  };
}
