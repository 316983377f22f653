import { h } from "../dom.js";
import * as format from "../format.js";
import { address } from "../router.js";
import { column, numeric, shortTable } from "../table.js";
import { commandLine, notice } from "../widgets.js";

const RANGES = [column("Partition", "partition"), numeric("From offset", "from"), numeric("Before offset", "to")];

export function leaderless(partitions) {
  return partitions.length > 0 && notice("warn", `Partitions without a leader are left out: ${format.some(partitions, 20)}.`);
}

/** `ranges` is `heldBack` of a response. Their offsets include markers and aborted records, so the count is an upper bound. */
export function heldBack(ranges = []) {
  if (ranges.length === 0) return null;
  const count = ranges.reduce((sum, { from, to }) => sum + (to - from), 0);
  const starts = ranges.map(({ partition, from }) => `partition ${partition} from offset ${format.number(from)}`);
  return notice("info",
    "An ", h("a", { href: address("transactions", null, { open: true }) }, "open transaction"),
    ` holds back up to ${format.count(count, "record")}: ${format.some(starts)}. Tick “Uncommitted” under “Filters” to include them.`);
}

/** `names` are the fields of the conditions that no record has had. */
export function missingFields(names = []) {
  if (names.length === 0) return null;
  return notice("warn", `No record had the ${names.length > 1 ? "fields" : "field"} ${format.some(names, 10)}.`);
}

/** The records that the conditions could not judge, summed over several responses. */
export class Unjudged {
  #count = 0;
  #first;

  /** Takes `unjudged` of a response. */
  add({ count = 0, first } = {}) {
    this.#count += count;
    this.#first ??= first;
  }

  /** Is empty if there are none. */
  get text() {
    if (!this.#first) return "";
    const { topic, partition, offset, reason } = this.#first;
    return `Left out ${format.count(this.#count, "record")} that could not be judged. `
      + `The first is at offset ${offset} of ${topic}-${partition}: ${reason}.`;
  }

  get isEmpty() {
    return this.#count === 0;
  }

  notice() {
    return this.#count > 0 && notice("warn", this.text);
  }
}

/** What the responses of a search or a replay have covered together. */
export class Coverage {
  #sums = { records: 0, bytes: 0, deleted: 0 };
  #unjudged = new Unjudged();
  #ranges = new Map();
  #unavailable = new Set();
  #offsets = 0;
  #remaining;
  #heldBack;
  /** The fields that no compared record has had; undefined before the first record. */
  #missingFields;

  add(coverage) {
    for (const name in this.#sums) this.#sums[name] += coverage[name];
    this.#unjudged.add(coverage.unjudged);
    for (const partition of coverage.unavailable) this.#unavailable.add(partition);
    for (const { partition, from, to } of coverage.scanned) {
      // A search grows each range upwards or downwards, by its order.
      const known = this.#ranges.get(partition) ?? { from, to };
      this.#ranges.set(partition, { partition, from: from < known.from ? from : known.from, to: to > known.to ? to : known.to });
      this.#offsets += to - from;
    }
    this.#remaining = coverage.remaining;
    this.#heldBack ??= coverage.heldBack;
    if (coverage.records > 0) {
      const missing = coverage.missingFields ?? [];
      this.#missingFields = (this.#missingFields ?? missing).filter(name => missing.includes(name));
    }
  }

  /** Whether records that may match were left out. */
  get hasGaps() {
    return !this.#unjudged.isEmpty || this.#unavailable.size > 0;
  }

  progress() {
    return h("progress", { "aria-label": "Progress", value: this.#offsets / (this.#offsets + this.#remaining) || 0 });
  }

  /** `command` finds the same records in a terminal. */
  statement(command) {
    if (this.#remaining == null) return null;
    const { records, bytes } = this.#sums;
    const ranges = [...this.#ranges.values()].sort((a, b) => a.partition - b.partition);
    return [
      h("details.coverage",
        h("summary",
          `Searched ${format.count(records, "record")} (${format.bytes(bytes)}) in ${format.count(ranges.length, "partition")}`,
          this.#remaining > 0 ? `; up to ${format.number(this.#remaining)} are left.` : "."),
        shortTable("searched ranges", RANGES, ranges),
        commandLine(command)),
      this.gaps(),
    ];
  }

  gaps() {
    const { deleted } = this.#sums;
    return [
      leaderless([...this.#unavailable]),
      heldBack(this.#heldBack),
      deleted > 0 && notice("warn", `Deleted before the search reached them: up to ${format.count(deleted, "record")}.`),
      this.#unjudged.notice(),
      missingFields(this.#missingFields),
    ];
  }
}
