"""Prints the last hours of all shops together: what the stream says now, and what the batch said when it last ran."""

import json
import time
from collections import Counter, defaultdict

from sales import DATA, GRACE_MS, WINDOW_MS, stored

ROW = "{:13}{:7}{:>7}{:>10}  {:36}{:>7}{:>10}  {}"


def by_hour(totals):
    """After a crash the stream repeats older totals. The one with the most sales is the newest of its window."""
    hours = defaultdict(dict)
    for total in totals:
        shops = hours[total["start"]]
        shops[total["shop"]] = max(total, shops.get(total["shop"], total), key=lambda each: each["sales"])
    return hours


def sums(shops):
    cents = sum(total["cents"] for total in shops.values())
    return sum(total["sales"] for total in shops.values()), f"{cents / 100:.2f}"


def top_words(shops):
    words = sum((Counter(total["words"]) for total in shops.values()), Counter())
    return ", ".join(f"{word} {times}" for word, times in words.most_common(3))


file = DATA / "batch.json"
batch = by_hour(json.loads(file.read_text()) if file.exists() else [])
stream = by_hour(json.loads(record["value"]) for record in stored("totals"))
clocks = {shop: start for start in sorted(stream) for shop in stream[start]}

print(ROW.format("hour (UTC)", "", "stream", "money", "top words", "batch", "money", "").rstrip())
for start in sorted(stream | batch)[-12:]:
    hour = time.strftime("%m-%d %H:%M", time.gmtime(start / 1000))
    state = "final" if min(clocks.values(), default=0) >= start + WINDOW_MS + GRACE_MS else "open"
    live, nightly = sums(stream[start]), sums(batch[start])
    verdict = "same" if stream[start] == batch[start] else f"stream {live[0] - nightly[0]:+}"
    print(ROW.format(hour, state, *live, top_words(stream[start]), *nightly, verdict))
