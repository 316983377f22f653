// Hides what the user may not do. This is a courtesy: it is the brokers that enforce permissions.
//
// `needs` is what `right` or `either` returns, or an array of those, which are all needed.
// A right without a name stands for at least one resource of its type.
import * as api from "./api.js";
import { Poll } from "./poll.js";

const REFRESH_INTERVAL = 30_000;
const RESOURCES_PER_REQUEST = 50;

/** Its data maps each resource that the page depends on to the operations that the user may do on it. */
let poll;
/** The resources that the next response has to cover, besides those of the elements in the document. */
const awaited = new Set();

/** Needs only one of these rights. */
export const either = (...rights) => ({ either: rights });

/** Keeps the offers up to date until the signal is aborted. For a user who may do everything, nothing is requested. */
export function followPermissions(signal) {
  poll = api.session.restricted ? new Poll(signal, load, REFRESH_INTERVAL) : null;
  poll?.watch(updateDocument, signal);
}

/**
 * Returns `content`, which is shown only while the user has the permissions.
 * It is an element, or a panel for `tabs`. A `substitute` is an element that is shown otherwise.
 */
export function offer(needs, content, substitute) {
  if (!poll || !needs || !content) return content;
  if (!(content instanceof Element)) return Object.assign(signal => content(signal), { needs });
  request(needs);
  mark(content, needs);
  if (!substitute) return content;
  substitute.dataset.substitute = "";
  mark(substitute, needs);
  return [content, substitute];
}

/** Whether the user has the permissions. Unknown ones count as missing, unless the broker has failed to tell them. */
export function isAllowed(needs) {
  if (!poll || !needs) return true;
  if (Array.isArray(needs)) return needs.every(isAllowed);
  if (needs.either) return needs.either.some(isAllowed);
  return poll.data?.get(resourceOf(needs))?.includes(needs.operation) ?? Boolean(poll.error);
}

/** Calls `action` once, as soon as `isAllowed` can judge these needs. That may be at once. */
export function whenKnown(needs, signal, action) {
  if (!poll) return action();
  request(needs);
  const done = new AbortController();
  poll.watch(() => {
    if (!poll.error && unknownResources(needs).length > 0) return;
    done.abort();
    action();
  }, AbortSignal.any([signal, done.signal]));
}

function resourceOf({ type, name }) {
  return name == null ? type : `${type}:${name}`;
}

function resourcesOf(needs) {
  if (!needs) return [];
  const parts = Array.isArray(needs) ? needs : needs.either;
  return parts ? parts.flatMap(resourcesOf) : [resourceOf(needs)];
}

function unknownResources(needs) {
  return resourcesOf(needs).filter(resource => !poll.data?.has(resource));
}

/** Asks for what is not known yet. The offers that are made in one go share a request. */
function request(needs) {
  const added = unknownResources(needs).filter(resource => !awaited.has(resource));
  if (added.length === 0) return;
  for (const resource of added) awaited.add(resource);
  // A refresh cancels the one before it, which has not sent anything yet.
  poll.refresh();
}

async function load(signal) {
  // The page that is being built is in the document after this turn.
  await null;
  signal.throwIfAborted();
  const shown = markedElements().flatMap(element => resourcesOf(needsOf(element)));
  const resources = [...new Set([...shown, ...awaited])];
  const operations = new Map(resources.map(resource => [resource, []]));
  try {
    for (let start = 0; start < resources.length; start += RESOURCES_PER_REQUEST) {
      const resource = resources.slice(start, start + RESOURCES_PER_REQUEST);
      const { items } = await api.get("/permissions", { resource }, signal);
      for (const item of items) operations.set(item.resource, item.operations);
    }
  } finally {
    if (!signal.aborted) awaited.clear();
  }
  return operations;
}

// The needs are an attribute, because `patch` copies attributes to the element that it keeps.
function mark(element, needs) {
  element.dataset.needs = JSON.stringify(needs);
  update(element);
}

function needsOf(element) {
  return JSON.parse(element.dataset.needs);
}

function markedElements() {
  return [...document.querySelectorAll("[data-needs]")];
}

function update(element) {
  const allowed = isAllowed(needsOf(element));
  element.hidden = "substitute" in element.dataset ? allowed : !allowed;
}

function updateDocument() {
  const elements = markedElements();
  elements.forEach(update);
  // An element may have appeared while the request was under way.
  if (!poll.error) request(elements.map(needsOf));
}
