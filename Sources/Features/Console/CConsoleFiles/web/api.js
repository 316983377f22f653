import * as parse from "./parse.js";
import { sleep } from "./poll.js";
import { queryString } from "./router.js";

const RETRY_DELAYS = [250, 500, 1000, 2000, 4000];
const UNREACHABLE = 0;

/** What GET /session has said last. */
export const session = {};

export class Problem extends Error {
  constructor({ status, detail, position }) {
    super(detail);
    this.status = status;
    this.position = position;
  }

  /** A proxy responds with 502 or 504 while the broker is unreachable. */
  get isTemporary() { return [UNREACHABLE, 429, 502, 503, 504].includes(this.status); }
}

/** A template tag that escapes names: path`/groups/${name}`. */
export const path = (parts, ...names) => String.raw(parts, ...names.map(encodeURIComponent));

export const get = (route, query, signal) => call("GET", route, { query, signal });
/** Keeps each number as it is written, such as 1.50 or -0.0. */
export const getExact = (route, query, signal) => call("GET", route, { query, signal, parseText: parse.json });
export const post = (route, body = {}, signal) => call("POST", route, { body, signal });
export const put = (route, body) => call("PUT", route, { body });
export const patch = (route, body) => call("PATCH", route, { body });
export const remove = (route, query) => call("DELETE", route, { query });

/** Only for requests that change nothing. */
export async function retrying(request, signal) {
  for (const delay of RETRY_DELAYS) {
    try {
      return await request();
    } catch (error) {
      if (!error.isTemporary) throw error;
      await sleep(delay, signal);
    }
  }
  return request();
}

/** The responses of a request that is repeated with its cursor. */
export async function* pages(request, cursor) {
  do {
    const page = await request(cursor);
    yield page;
    cursor = page.cursor;
  } while (cursor);
}

/** Server-sent events. EventSource can neither begin at a given id nor tell why it was refused. */
export async function* events(route, query, lastId, signal) {
  const response = await send("GET", route, { query, signal, headers: lastId ? { "Last-Event-ID": lastId } : {} });
  let event = {};
  for await (const line of lines(response)) {
    const [, name, value] = line.match(/^(id|event|data): ?(.*)/s) ?? [];
    if (name) event[name] = value;
    if (line || !event.data) continue;
    if (event.event === "problem") throw refusal(route, JSON.parse(event.data));
    yield { type: event.event, id: event.id, data: decode(event.data) };
    event = {};
  }
}

async function* lines(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  while (true) {
    const { value, done } = await reader.read().catch(unreachable);
    if (done) return;
    const parts = value.split("\n");
    parts[0] = rest + parts[0];
    rest = parts.pop();
    yield* parts;
  }
}

async function call(method, route, { parseText = decode, ...options }) {
  const response = await send(method, route, options);
  const text = await response.text().catch(unreachable);
  return text ? parseText(text) : null;
}

async function send(method, route, { query, body, signal, headers = {} }) {
  if (/\/\.\.?(\/|$)/.test(route)) throw new Error("A browser cannot ask for the names “.” and “..”. Use the command line.");
  if (body) headers["Content-Type"] = "application/json";
  const options = { method, headers, signal, body: JSON.stringify(body), cache: "no-store" };
  const response = await fetch(`api/v1${route}${queryString(query)}`, options).catch(unreachable);
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({ detail: `The response has the status ${response.status}.` }));
  throw refusal(route, { ...problem, status: response.status });
}

// Exact parsing is several times slower, and numbers of up to 15 digits do not need it.
const decode = text => /[\d.]{16}/.test(text) ? parse.json(text) : JSON.parse(text);

function refusal(route, problem) {
  if (problem.status === 401 && route !== "/session") dispatchEvent(new Event("loginrequired"));
  return new Problem(problem);
}

function unreachable(error) {
  if (error.name === "AbortError") throw error;
  throw new Problem({ status: UNREACHABLE, detail: "The broker does not respond." });
}
