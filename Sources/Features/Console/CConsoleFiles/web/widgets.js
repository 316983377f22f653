import { h, fill, patch, slot } from "./dom.js";
import * as format from "./format.js";
import { icon } from "./icons.js";
import { isAllowed, offer, whenKnown } from "./permissions.js";
import { address, current, inPlace, param, push, remember } from "./router.js";

const STATE_TONES = {
  good: ["running", "stable", "copying", "complete commit", "allow"],
  warn: ["preparing rebalance", "completing rebalance", "assigning", "reconciling", "ongoing", "paused", "waiting", "warning"],
  bad: ["unreachable", "fenced", "halted", "dead", "deny", "error"],
};

export const button = (label, onclick, kind) => h("button.button", { type: "button", class: kind, onclick }, label);
export const badge = (label, tone) => h("span.badge", { class: tone }, label);
export const muted = (...content) => h("span.muted", content);
export const notice = (tone, ...content) => h("div.notice", { class: tone }, content);
export const link = (section, name, state) => h("a.name", { href: address(section, name, state) }, name);
export const loading = () => h("p.loading", "Loading…");

export function iconButton(name, label, onclick) {
  return h("button.button.quiet.square", { type: "button", "aria-label": label, title: label, onclick }, icon(name));
}

export function stateBadge(state) {
  const name = format.words(state ?? "unknown");
  return badge(format.capitalized(name), Object.keys(STATE_TONES).find(tone => STATE_TONES[tone].includes(name)));
}

export function topicLinks(topics, shown = 3) {
  if (topics.length === 0) return muted(format.NONE);
  const links = topics.slice(0, shown).map((topic, index) => [index > 0 && ", ", link("topics", topic)]);
  return [links, topics.length > shown && muted(` and ${format.number(topics.length - shown)} more`)];
}

export function pageHeader(title, ...actions) {
  return h("header.page-header", h("h1", title), h("div.actions", actions));
}

export function detailHeader(section, title, ...actions) {
  const header = pageHeader(title, actions);
  header.prepend(h("a.parent", { href: address(section) }, format.capitalized(section || "overview")));
  return header;
}

export const section = (title, ...content) => h("section.section", h("h2", title), content);

export function stats(values) {
  return h("dl.stats", Object.entries(values).map(([name, value]) => h("div", h("dt", name), h("dd", value ?? format.NONE))));
}

export const facts = pairs => h("dl.facts", pairs.map(([name, value]) => [h("dt", name), h("dd", value)]));

export function empty(title, advice, command) {
  return h("div.empty", h("strong", title), advice && h("p", advice), command && commandLine(command));
}

export function commandLine(command) {
  const pieces = format.shorten(command, 20_000).split(/(--[a-z-]{1,20})/);
  const text = pieces.map((piece, index) => index % 2 ? h("span.option", piece) : piece);
  return h("div.command", h("code", { tabindex: 0 }, text), copyButton("Copy command", () => command));
}

/** Browsers have a clipboard only over HTTPS and on loopback. */
export function copyButton(label, text) {
  return navigator.clipboard && iconButton("copy", label, async ({ currentTarget }) => {
    fill(currentTarget, icon(await navigator.clipboard.writeText(text()).then(() => "check", () => "close")));
    setTimeout(() => fill(currentTarget, icon("copy")), 1500);
  });
}

export function toast(message) {
  const element = h("div.toast", message);
  document.getElementById("toasts").append(element);
  setTimeout(() => element.remove(), 6000);
}

/** What a request needs, for the link from a refusal to its explanation. */
export const right = (operation, type, name) => ({ operation, type, name });

export function failure(error, { needs, retry } = {}) {
  const isRefused = error.status === 403;
  return h("div.notice.failure", { role: "alert", class: isRefused ? "warn" : "bad" },
    h("p", format.capitalized(error.message)),
    isRefused && h("a", { href: address("access", null, { tab: "check", ...needs }) }, "Why is this refused?"),
    retry && button("Try again", retry, "small"));
}

/** A part of a page that follows a poll, and fails by itself. */
export function part(signal, poll, render, needs) {
  const element = h("div.stack");
  poll.watch(({ data, error }) => patch(element,
    error && failure(error, { needs, retry: () => poll.refresh() }),
    data ? h("div.stack", { key: "data" }, render(data)) : !error && loading()), signal);
  return element;
}

/** `panels` maps labels to functions of a signal, which may be wrapped in `offer`. */
export function tabs(signal, panels) {
  const { section, name } = current();
  const [bar, panel] = [h("nav.tabs", { "aria-label": "Views" }), h("div.stack")];
  const show = slot(panel, signal);
  const labels = Object.keys(panels);

  function tab(label, isActive) {
    const href = address(section, name, { tab: label === labels[0] ? null : label.toLowerCase() });
    const onclick = inPlace(() => {
      push(href);
      draw();
    });
    return offer(panels[label].needs, h("a", { href, onclick, "aria-current": isActive && "page" }, label));
  }

  function draw() {
    const active = labels.find(label => label.toLowerCase() === param("tab")) ?? labels[0];
    patch(bar, labels.map(label => tab(label, label === active)));
    show(panels[active]);
  }

  /** An address that asks for a particular view gets it, and with it the reason for a refusal. */
  function drawFirstAllowed() {
    const first = labels.find(label => isAllowed(panels[label].needs)) ?? labels[0];
    if (first !== labels[0] && current().state.size === 0) remember({ tab: first.toLowerCase() });
    draw();
  }

  whenKnown(labels.map(label => panels[label].needs), signal, drawFirstAllowed);
  return [bar, panel];
}
