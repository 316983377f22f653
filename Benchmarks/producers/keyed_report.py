"""The table and the plots of keyed.py. Results are: load → broker → for each round, figure → value."""

import os
import pathlib
import re
from statistics import median

from benchkit.figures import ratios_of

CLIENTS = {"c": "", "java": "Java's producer, ", "librdkafka": "librdkafka, "}
COLOURS = {"Martlet": "#0b6fb8", "Kafka": "#d1621d"}
BEGIN, END = "<!-- Written by make bench. -->\n", "<!-- End of what make bench writes. -->\n"


def rounded(value):
    return f"{value:,.0f}" if value >= 20 else f"{value:.1f}" if value >= 2 else f"{value:.2f}"


def title(load):
    words = [f"{CLIENTS[load.client]}{load.partitions:,} partition{'s' * (load.partitions > 1)}"]
    words.append(
        f"{load.pace / 1e6:.0f} MB/s"
        if load.pace
        else f"{load.window} records in flight"
        if load.window
        else "flat out"
    )
    if load.consumers:
        words.append(load.consumers)
    return ", ".join(words)


def table(results):
    """Losses are bold."""
    lines = ["| load | | Martlet | Kafka | ratio (range) |", "|---|---|--:|--:|--:|"]
    for load, rounds in results.items():
        for place, figure in enumerate(("p50 ms", "p99 ms") if load.pace else ("MB/s", "CPU s/GB")):
            ours, theirs = ([each[figure] for each in rounds[name]] for name in COLOURS)
            ratios = ratios_of(ours, theirs)
            mark = "**" if (median(ratios) < 1) == (figure == "MB/s") else ""
            lines.append(
                f"| {'' if place else title(load)} | {figure} | {rounded(median(ours))} | {rounded(median(theirs))} "
                f"| {mark}{rounded(median(ratios))}{mark} ({rounded(min(ratios))}–{rounded(max(ratios))}) |"
            )
    return "\n".join(lines) + "\n"


def conditions(kafka_home, rounds, seconds):
    kafka = next(pathlib.Path(kafka_home).glob("libs/kafka-clients-*.jar")).stem.removeprefix("kafka-clients-")
    return (
        f"\nMedians of {rounds} rounds of {seconds:g} s, beside Apache Kafka {kafka}. "
        f"Brokers and clients share {os.cpu_count()} cores.\n"
    )


def plot(results, figure, label, path):
    """A figure over the number of partitions: its median, and its range as a band."""
    import matplotlib.figure

    loads = [
        load for load in results if load.client == "c" and not load.consumers and bool(load.pace) == (figure != "MB/s")
    ]
    partitions = [load.partitions for load in loads]
    picture = matplotlib.figure.Figure(figsize=(5, 3.2), layout="constrained")
    axes = picture.subplots()
    for name, colour in COLOURS.items():
        values = [[each[figure] for each in results[load][name]] for load in loads]
        axes.plot(
            partitions,
            [*map(median, values)],
            "o-",
            color=colour,
            label=f"{name} ({'syncs' if name == 'Martlet' else 'does not sync'})",
        )
        axes.fill_between(partitions, [*map(min, values)], [*map(max, values)], color=colour, alpha=0.15, linewidth=0)
    axes.set_xscale("log", base=2)
    axes.set_xticks(partitions, [f"{count:,}" for count in partitions])
    axes.set(xlabel="partitions", ylabel=figure, title=label, ylim=(0, None))
    axes.spines[["top", "right"]].set_visible(False)
    axes.legend(frameon=False)
    with matplotlib.rc_context({"svg.fonttype": "none", "svg.hashsalt": "martlet"}):
        picture.savefig(path, metadata={"Date": None, "Creator": None})


def publish(text, results, docs):
    plot(results, "MB/s", "Throughput, flat out (higher is better)", docs / "throughput.svg")
    plot(results, "p99 ms", "Latency at 16 MB/s (lower is better)", docs / "latency.svg")
    page = docs / "PERFORMANCE.md"
    page.write_text(re.sub(f"{BEGIN}.*{END}", lambda _: f"{BEGIN}\n{text}\n{END}", page.read_text(), flags=re.S))
