// The sources, processors and sinks of a streams group, as its client has described them.
import * as api from "../api.js";
import { h, svg } from "../dom.js";
import * as format from "../format.js";
import { Poll } from "../poll.js";
import { address } from "../router.js";
import { column, prose, table } from "../table.js";
import { empty, link, muted, part } from "../widgets.js";
import { layOut } from "./layout.js";

const REFRESH_INTERVAL = 30_000;
/** A subtopology with more nodes and edges than this is only listed. */
const MAX_DRAWN = 600;
const MAX_LINE_LENGTH = 44;
const MAX_DETAILS = 4;
// In pixels. The width of a character is that of the font in topology.css.
const [CHARACTER_WIDTH, LINE_HEIGHT, PADDING, MARGIN, ARROW] = [7.3, 18, 8, 2, 5];

const NODES = [
  prose("Node", "name", name => h("code", name)),
  column("Type", "type", format.capitalized),
  prose("Topics", "topics", topics => topics.map((topic, index) => [index > 0 && ", ", link("topics", topic)])),
  prose("Stores", "stores", stores => stores.join(", ")),
  prose("Sends to", "successors", successors => successors.join(", ")),
];

export function topologyPanel(signal, group, needs) {
  const poll = new Poll(signal, request => api.get(api.path`/groups/${group}/topology`, {}, request), REFRESH_INTERVAL);
  return part(signal, poll, topology, needs);
}

function topology({ described, subtopologies, globalStores }) {
  if (!described) {
    return empty("No topology", "Kafka Streams sends it from version 4.4 on, unless topology.description.push.enabled is false.");
  }
  const parts = [
    ...subtopologies.map(({ id, nodes }) => ({ title: `Subtopology ${id}`, nodes })),
    ...globalStores.map(({ source, processor }) => ({ title: `Global store ${processor.stores.join(", ")}`, nodes: [source, processor] })),
  ];
  return [
    h("div.topology", parts.map(figure)),
    h("details", h("summary", "As a table"), table("nodes", NODES, parts.flatMap(({ nodes }) => nodes))),
  ];
}

function figure({ title, nodes }) {
  return h("figure", { tabindex: 0, "aria-label": format.visible(title) }, h("figcaption", title), drawing(nodes));
}

function drawing(nodes) {
  if (nodes.length === 0) return muted("It has no nodes.");
  const graph = graphOf(nodes);
  const size = graph.reduce((sum, shape) => sum + 1 + shape.successors.length, 0);
  if (size > MAX_DRAWN) return muted(`It is too large to draw. The table has its ${format.count(nodes.length, "node")}.`);
  const { width, height, boxes, edges } = layOut(graph);
  const [fullWidth, fullHeight] = [width + 2 * MARGIN, height + 2 * MARGIN];
  return svg("svg", { width: fullWidth, height: fullHeight, viewBox: `${-MARGIN} ${-MARGIN} ${fullWidth} ${fullHeight}` },
    ...edges.map(edge), ...boxes.map(box));
}

/** A shape for each node, with the topics above the sources and below the sinks. */
function graphOf(nodes) {
  const shapes = nodes.map(node => shape(node.type, node.name, node.stores.map(store => `Store ${store}`)));
  const byName = new Map(shapes.map(each => [each.name, each]));
  const inputs = [];
  const outputs = new Map();
  nodes.forEach((node, index) => {
    const own = shapes[index];
    own.successors = node.successors.map(name => byName.get(name)).filter(Boolean);
    for (const topic of node.topics) {
      if (node.type === "source") {
        inputs.push({ ...shape("topic", topic), successors: [own] });
      } else {
        if (!outputs.has(topic)) outputs.set(topic, shape("topic", topic));
        own.successors.push(outputs.get(topic));
      }
    }
  });
  return [...inputs, ...shapes, ...outputs.values()];
}

function shape(type, name, details = []) {
  const hidden = details.length - MAX_DETAILS;
  const shown = hidden > 0 ? [...details.slice(0, MAX_DETAILS), `and ${hidden} more`] : details;
  const lines = [name, ...shown].map(line => shortened(format.visible(line)));
  const width = Math.max(...lines.map(line => line.length)) * CHARACTER_WIDTH + 3 * PADDING;
  return { type, name, lines, width, height: lines.length * LINE_HEIGHT + 2 * PADDING, successors: [] };
}

/** Generated names differ at their ends, so the middle is left out. */
function shortened(line) {
  if (line.length <= MAX_LINE_LENGTH) return line;
  return `${line.slice(0, MAX_LINE_LENGTH / 2 - 1)}…${line.slice(-MAX_LINE_LENGTH / 2)}`.toWellFormed();
}

function box({ node: { type, name, lines }, x, y, width, height }) {
  const texts = lines.map((line, index) =>
    svg("text", { x: x + width / 2, y: y + PADDING + (index + 0.5) * LINE_HEIGHT, class: index === 0 ? "name" : "detail" }, line));
  const content = [
    svg("title", {}, `${format.capitalized(type)} ${format.visible(name)}`),
    svg("rect", { x, y, width, height, rx: type === "topic" ? height / 2 : 6 }),
    ...texts,
  ];
  return type === "topic"
    ? svg("a", { class: type, href: address("topics", name) }, ...content)
    : svg("g", { class: type }, ...content);
}

/** Curves that leave and arrive vertically, and an arrowhead. */
function edge(points) {
  const curves = points.slice(1).map(([x, y], index) => {
    const [fromX, fromY] = points[index];
    const halfway = (fromY + y) / 2;
    return `C${fromX},${halfway} ${x},${halfway} ${x},${y}`;
  });
  const arrowhead = `m${-ARROW},${-ARROW} l${ARROW},${ARROW} l${ARROW},${-ARROW}`;
  return svg("path", { class: "edge", d: `M${points[0]} ${curves.join(" ")} ${arrowhead}` });
}
