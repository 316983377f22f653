import * as api from "./api.js";
import { openDialog } from "./dialogs.js";
import { h, fill } from "./dom.js";
import { debounced, form, searchBox } from "./forms.js";
import { isAllowed } from "./permissions.js";
import { address } from "./router.js";
import { muted } from "./widgets.js";

const NAMED = { topics: "topic", groups: "group", schemas: "subject" };

export function listenToKeys(signal, sections) {
  const rows = () => [...document.querySelectorAll("main tbody tr")].map(row => row.querySelector("a, button")).filter(Boolean);
  const plainKeys = {
    "/": () => document.querySelector("main [type=search]")?.focus(),
    j: () => moveFocus(rows(), 1),
    k: () => moveFocus(rows(), -1),
  };
  const controlKeys = { k: () => openPalette(sections) };
  addEventListener("keydown", event => {
    if (event.altKey || document.querySelector("dialog")) return;
    const isTyping = event.target.matches("input:not([type=checkbox]), textarea, select");
    const action = event.ctrlKey || event.metaKey ? controlKeys[event.key] : !isTyping && plainKeys[event.key];
    if (!action) return;
    event.preventDefault();
    action();
  }, { signal });
}

export function openPalette(sections) {
  const dialog = openDialog({ title: "Go to", kind: "palette" }, ({ signal, close }) => {
    const results = h("div.results");
    const box = searchBox("name", "A page, topic, group or subject", { oninput: debounced(find) });
    const typed = () => box.querySelector("input").value;
    const result = (href, name, kind) => h("a", { href, onclick: close }, h("span", name), muted(kind));

    async function find() {
      const filter = typed();
      const pages = sections.filter(({ title, needs }) => isAllowed(needs) && title.toLowerCase().includes(filter.toLowerCase()));
      const named = await Promise.all(Object.entries(filter ? NAMED : {}).map(async ([section, kind]) => {
        const { items } = await api.get(`/${section}`, { filter, limit: 5 }, signal).catch(() => ({ items: [] }));
        return items.map(item => result(address(section, item[kind]), item[kind], kind));
      }));
      const found = [...pages.map(({ path, title }) => result(address(path), title, "page")), ...named.flat()];
      if (filter === typed()) fill(results, found.length ? found : muted("Nothing has this name."));
    }

    find();
    return form(() => find().then(() => results.querySelector("a")?.click()), box, results,
      h("small", "On any page: ", h("kbd", "/"), " filter, ", h("kbd", "j"), " next row, ", h("kbd", "k"), " previous row"));
  });
  dialog.setAttribute("closedby", "any");
  dialog.onkeydown = event => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step) return;
    event.preventDefault();
    moveFocus([...dialog.querySelectorAll("input, a")], step);
  };
}

function moveFocus(elements, step) {
  elements[elements.indexOf(document.activeElement) + step]?.focus();
}
