// The name and the colour of the cluster, from the settings martlet.cluster.name and martlet.cluster.color.
import * as api from "./api.js";
import { h, patch } from "./dom.js";
import { visible } from "./format.js";
import { Poll } from "./poll.js";

const REFRESH_INTERVAL = 60_000;
/** A tab can show a colour only as a character of its title. */
const TITLE_MARKS = { red: "🔴", orange: "🟠", yellow: "🟡", green: "🟢", blue: "🔵", purple: "🟣", gray: "⚪" };

const nameTag = h("div.cluster-name", { hidden: true });
let label = { name: "", color: "none" };
let pageTitles = [];

/** The element that shows the name, and follows its changes. It is hidden while the cluster has no name. */
export const clusterName = () => nameTag;

/** Sets the title of the tab. The cluster's name comes first, since a narrow tab cuts off the end. */
export function setTitle(...titles) {
  pageTitles = titles;
  const text = [label.name, ...titles, "Martlet"].filter(Boolean).join(" · ");
  document.title = visible([TITLE_MARKS[label.color], text].filter(Boolean).join(" "));
}

/** Loads the label now, and again while the tab is open. After a failure the last one stays. */
export function followLabel() {
  const { signal } = new AbortController();
  const poll = new Poll(signal, request => api.get("/label.json", {}, request), REFRESH_INTERVAL);
  poll.watch(({ data }) => data && show(data), signal);
}

function show(loaded) {
  label = loaded;
  document.documentElement.dataset.clusterColor = label.color;
  nameTag.hidden = label.name === "";
  patch(nameTag, label.name);
  setTitle(...pageTitles);
}
