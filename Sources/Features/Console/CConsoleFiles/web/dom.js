import { visible } from "./format.js";

const HANDLERS = ["onclick", "onchange"];
const keys = new WeakMap();

/** An element: `h("a.button", { href }, "Open")`. Strings become text, never markup. `key` identifies a row for `patch`. */
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = document.createElement(tag);
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  for (const [name, value] of Object.entries(attributes)) {
    if (value == null || value === false) continue;
    if (name === "key") keys.set(element, value);
    else if (name.startsWith("on")) element[name] = value;
    else element.setAttribute(name, value === true ? "" : value);
  }
  element.classList.add(...classes);
  element.append(...nodes(children));
  return element;
}

export function svg(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

export function fill(parent, ...children) {
  parent.replaceChildren(...nodes(children));
}

/** Like `fill`, but changes only what differs, so that focus, selection and scroll positions survive a refresh. */
export function patch(parent, ...children) {
  const focused = document.activeElement;
  patchChildren(parent, nodes(children));
  if (focused?.isConnected && focused !== document.activeElement) focused.focus({ preventScroll: true });
}

/** Returns a function that replaces the content of `parent`. Each content gets a signal that is aborted when it goes. */
export function slot(parent, signal) {
  let current;
  return build => {
    current?.abort();
    current = new AbortController();
    fill(parent, build(signal ? AbortSignal.any([signal, current.signal]) : current.signal));
  };
}

function nodes(children) {
  return children.flat(Infinity)
    .filter(child => child != null && child !== false && child !== "")
    .map(child => child instanceof Node ? child : new Text(visible(String(child))));
}

function patchChildren(parent, wanted) {
  const identity = node => `${node.nodeName} ${keys.get(node) ?? ""}`;
  const unused = Map.groupBy(parent.childNodes, identity);
  const children = wanted.map(node => {
    const old = unused.get(identity(node))?.shift();
    if (old) patchNode(old, node);
    return old ?? node;
  });
  for (const node of [...unused.values()].flat()) node.remove();
  let next = parent.firstChild;
  for (const child of children) {
    if (child === next) next = next.nextSibling;
    else parent.insertBefore(child, next);
  }
}

function patchNode(old, wanted) {
  if (old instanceof Text) {
    if (old.data !== wanted.data) old.data = wanted.data;
    return;
  }
  for (const name of old.getAttributeNames()) {
    if (!wanted.hasAttribute(name) && name !== "open") old.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  for (const handler of HANDLERS) old[handler] = wanted[handler];
  patchChildren(old, [...wanted.childNodes]);
}
