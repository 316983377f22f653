"""Compares the last third of a run with the second. In the first third, logs and caches fill."""

import math
import statistics

# The first third of a shorter run ends before the logs have reached their sizes.
SHORTEST_JUDGED_MINUTES = 30
# What grows steadily from zero has a ratio of 1.67.
DEFAULT_LIMIT = 1.1
LIMITS = {
    "resident memory (MiB)": 1.05,
    "open files": 1.05,
    # It is about 27 MiB, of which the allocator may keep 4 MiB that are free (FreedMemory.slack).
    "anonymous memory (MiB)": 1.15,
    # These rise and fall with the collections in the bucket.
    "objects": 1.15,
    "bucket (MiB)": 1.15,
    # It is about 10 MiB, and has been seen to take a single step of 1 MiB.
    "disk (MiB)": 1.2,
    # Single samples differ from the mean by a fifth, and a third of the shortest run has only 54 of them.
    "budgeted state (KiB)": 1.2,
    "etcd's used space (KiB)": 1.2,
    # Single samples differ by half, because of the metadata log. The keys outside the log have their own measure.
    "etcd's keys": 1.3,
    # It keeps the largest size that etcd has ever used.
    "etcd's file (KiB)": math.inf,
    # These depend on what else the machine does.
    "median latency (ms)": math.inf,
    "highest latency (ms)": math.inf,
}


def compare_thirds(samples):
    """Yields each measure with its means in the second and in the last third."""
    third = samples[-1]["minute"] / 3
    second = [sample for sample in samples if third <= sample["minute"] < 2 * third]
    last = [sample for sample in samples if 2 * third <= sample["minute"]]
    _, *measures = samples[0]
    for measure in measures:
        yield measure, mean(second, measure), mean(last, measure)


def mean(samples, measure):
    return statistics.mean(sample[measure] for sample in samples if not math.isnan(sample[measure]))


def table(samples):
    rows = [
        f"| {measure} | {second:,.1f} | {last:,.1f} | {last / second:.3f} |"
        for measure, second, last in compare_thirds(samples)
    ]
    return "\n".join(["| Mean | Second third | Last third | Ratio |", "|---|---|---|---|", *rows])


def check(samples, minutes):
    if minutes < SHORTEST_JUDGED_MINUTES:
        return
    growing = [
        measure
        for measure, second, last in compare_thirds(samples)
        if last > second * LIMITS.get(measure, DEFAULT_LIMIT)
    ]
    assert not growing, f"{growing} keep growing:\n{table(samples)}"
