export const NONE = "–";

// Tabs and line feeds stay, and so do the joiners and selectors within emoji.
const INVISIBLE = /(?![\t\n]|(?<=\p{ExtPict}[\ufe0f\p{EMod}]?)[\u200d\ufe0f])[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}\p{DI}]/gu;
const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const rounded = new Intl.NumberFormat("en-US", { maximumFractionDigits: 1 });
const pad = (value, width = 2) => String(value).padStart(width, "0");
const optional = format => value => value == null ? NONE : format(value);

/** Spells out the characters that would hide or reorder text. */
export const visible = text => text.replace(INVISIBLE, found => `‹U+${pad(found.codePointAt(0).toString(16).toUpperCase(), 4)}›`);
export const shorten = (text, length) => text.length > length ? `${text.slice(0, length).toWellFormed()}…` : text;
export const number = optional(value => whole.format(String(value)));
export const count = (value, noun) => `${number(value)} ${noun}${value === 1 ? "" : "s"}`;
export const rate = optional(value => `${(value < 10 ? rounded : whole).format(value)}/s`);
export const byteRate = optional(value => `${bytes(value)}/s`);
export const seconds = optional(value => duration(value * 1000));
export const words = name => name.replace(/([a-z])([A-Z])/g, "$1 $2").replace(/[_-]/g, " ").toLowerCase();
export const capitalized = text => text.charAt(0).toUpperCase() + text.slice(1);

export const bytes = optional(value => {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
  const power = Math.floor(Math.log2(Math.max(value, 1)) / 10);
  const scaled = value / 1024 ** power;
  return `${(power > 0 && scaled < 100 ? rounded : whole).format(scaled)} ${units[power]}`;
});

export const duration = optional(milliseconds => {
  const units = [["d", 86_400_000], ["h", 3_600_000], ["min", 60_000]];
  const [unit, size] = units.find(([, size]) => milliseconds >= size) ?? ["s", 1000];
  return `${(milliseconds < 10 * size ? rounded : whole).format(milliseconds / size)} ${unit}`;
});

export const clock = value => new Date(value).toTimeString().slice(0, 8);
export const day = value => new Date(value).toLocaleDateString("en-US", { month: "short", day: "numeric" });

/** The offset of the browser's time zone from UTC at a time, such as +09:00. */
export function zone(value) {
  const minutes = Math.round(-new Date(value).getTimezoneOffset());
  const distance = Math.abs(minutes);
  return `${minutes < 0 ? "-" : "+"}${pad(Math.floor(distance / 60))}:${pad(distance % 60)}`;
}

/** A local time with its zone, in a form that the commands and the API read too. A record may have any number as its timestamp. */
export const time = optional(value => {
  const date = new Date(value);
  if (isNaN(date) || value < 0) return String(value);
  return `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())} ${clock(date)}${zone(date)}`;
});

/** The first few names, and how many others there are. */
export function some(names, shown = 3) {
  if (names.length === 0) return NONE;
  return names.slice(0, shown).join(", ") + (names.length > shown ? ` and ${number(names.length - shown)} more` : "");
}

export function topicPartitions(items) {
  const topics = [...Map.groupBy(items, item => item.topic)];
  return some(topics.map(([topic, own]) => `${topic} (${some(own.map(item => item.partition), 8)})`));
}

export const endpoint = (host, port) => (host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`);
