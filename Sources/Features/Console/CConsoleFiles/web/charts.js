import { h, fill, patch, svg } from "./dom.js";
import * as format from "./format.js";
import { muted } from "./widgets.js";

const MINUTE = 60_000;
const DAY = 1440 * MINUTE;
const TIME_STEPS = [5, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200]
  .map(seconds => seconds * 1000);
const PIXELS_PER_TIME_LABEL = 65;

/**
 * A chart over time. `samples(data)` have a `time`, and the fields that `series` names by their labels. A field that
 * is null is drawn as a gap. `notes(poll)` returns what stands below the chart.
 */
export function chart(signal, poll, { title, series, samples, unit, placeholder, notes }) {
  const canvas = h("canvas", { role: "img", "aria-label": `${title} over time` });
  const legend = Object.keys(series).map(label => h("span.legend", label));
  const message = h("p");
  const plot = h("div.plot", canvas, message);
  const footer = h("div.chart-notes");
  let drawn;

  async function draw() {
    const points = poll.data ? samples(poll.data) : [];
    patch(footer, notes?.(poll));
    canvas.hidden = points.length < 2;
    patch(message, canvas.hidden && muted(placeholder));
    if (canvas.hidden) return;
    try {
      await import("./chart.min.js");
    } catch {
      return fill(message, muted("The chart could not be loaded. Reload the page."));
    }
    if (signal.aborted) return;
    drawn ??= new Chart(canvas, { type: "line", options: { animation: false, maintainAspectRatio: false } });
    drawn.data.datasets = Object.entries(series).map(([label, field], index) => dataset(label, field, points, legend[index]));
    drawn.options = options(points, Object.values(series), unit, getComputedStyle(plot));
    drawn.update();
  }

  poll.watch(draw, signal);
  addEventListener("themechange", draw, { signal });
  signal.addEventListener("abort", () => drawn?.destroy());
  const caption = h("figcaption", h("strong", title), legend, h("small", `UTC${format.zone(Date.now())}`));
  return h("figure.chart", caption, plot, footer);
}

function dataset(label, field, points, legend) {
  const color = getComputedStyle(legend, "::before").backgroundColor;
  // A sample between two gaps has no line to either side.
  const isAlone = index => points[index - 1]?.[field] == null && points[index + 1]?.[field] == null;
  return {
    label, data: points.map(point => ({ x: Number(point.time), y: point[field] == null ? null : Number(point[field]) })),
    borderColor: color, backgroundColor: color.replace(")", ", 0.08)"), borderWidth: 1.5, fill: true,
    pointRadius: points.map((_, index) => isAlone(index) ? 1.5 : 0),
  };
}

/** A power of two, so that the ticks are whole KiB or MiB. */
function byteStep(points, fields) {
  const highest = Math.max(4, ...points.flatMap(point => fields.map(field => point[field] ?? 0)));
  return 2 ** Math.ceil(Math.log2(highest / 4));
}

/** Puts the ticks at round local times, as closely as their labels allow. */
function placeTimeTicks(scale) {
  const { min, max } = scale;
  const mostTicks = Math.max(scale.chart.width / PIXELS_PER_TIME_LABEL, 2);
  const step = TIME_STEPS.find(step => (max - min) / step <= mostTicks) ?? DAY;
  const zoneOffset = -new Date(max).getTimezoneOffset() * MINUTE;
  const first = Math.ceil((min + zoneOffset) / step) * step - zoneOffset;
  scale.ticks = [];
  for (let value = first; value <= max; value += step) scale.ticks.push({ value, step });
}

/** Midnight is labelled with its date. */
function timeLabel(time, index, ticks) {
  const clock = format.clock(time);
  if (clock === "00:00:00") return format.day(time);
  return clock.slice(0, ticks[index].step < MINUTE ? 8 : 5);
}

function options(points, fields, unit, style) {
  const valueSteps = unit === format.byteRate ? { stepSize: byteStep(points, fields) } : { precision: 0 };
  const [min, max] = [Number(points[0].time), Number(points.at(-1).time)];
  const ticks = { color: style.color, font: { family: style.fontFamily, size: 11 }, maxRotation: 0, padding: 6, autoSkipPadding: 16 };
  const grid = { color: style.borderTopColor, drawBorder: false, drawTicks: false };
  const callbacks = {
    title: ([item]) => format.time(item.parsed.x),
    label: item => `${item.dataset.label}: ${unit(item.parsed.y)}`,
  };
  return {
    animation: false, maintainAspectRatio: false, interaction: { mode: "index", intersect: false },
    plugins: { legend: { display: false }, tooltip: { displayColors: false, callbacks } },
    scales: {
      x: {
        type: "linear", min, max, grid: { ...grid, display: false },
        afterBuildTicks: placeTimeTicks, ticks: { ...ticks, callback: timeLabel },
      },
      y: { beginAtZero: true, grid, ticks: { ...ticks, ...valueSteps, maxTicksLimit: 5, callback: unit } },
    },
  };
}

export function sparkline(values) {
  const [low, high] = [Math.min(...values), Math.max(...values)];
  const height = value => high === low ? 8 : 14 - 12 * (value - low) / (high - low);
  const points = values.map((value, index) => `${1 + 62 * index / (values.length - 1)},${height(value)}`).join(" ");
  return svg("svg", { class: "sparkline", viewBox: "0 0 64 16", "aria-hidden": true }, svg("polyline", { points }));
}
