"""Takes figures in turns, and prints their medians and ranges."""

import math
import os
import statistics
import time


def seconds_of(action):
    began = time.monotonic()
    action()
    return time.monotonic() - began


def in_turn(sides, round_number):
    """The sides in their order, and in every other round in reverse, so that a drift of the machine favours none."""
    return list(reversed(sides) if round_number % 2 else sides)


def ratios_of(values, bases):
    """The ratio within each round."""
    return [value / base for value, base in zip(values, bases)]


def ratio_of_pairs(values, bases):
    """The ratio of the sums, and half the width of its 95 % confidence interval.

    Each value was measured beside its base, so a drift of the machine cancels out. The interval is the normal
    approximation for a ratio estimator (Cochran, "Sampling Techniques", chapter 6). It is too narrow with fewer than
    about 30 pairs.
    """
    ratio = sum(values) / sum(bases)
    residuals = [value - ratio * base for value, base in zip(values, bases)]
    standard_error = statistics.stdev(residuals) / math.sqrt(len(bases)) / statistics.mean(bases)
    return ratio, statistics.NormalDist().inv_cdf(0.975) * standard_error


def summary(values, digits=None):
    """The median and the range, as in `1.20 (1.10–1.45)`. By default, values from 100 on have no decimals."""
    if digits is None:
        digits = 0 if min(values) >= 100 else 2
    return f"{statistics.median(values):,.{digits}f} ({min(values):,.{digits}f}–{max(values):,.{digits}f})"


def show(name, values, unit, digits=None):
    print(f"{name:52} {summary(values, digits)} {unit}")


def compare(sides, rounds, unit):
    """Lets the sides take turns, and prints the figures of each with their ratios to those of the first side.

    `sides` has a function for each name, which measures once and returns the figure.
    """
    figures = {name: [] for name in sides}
    for number in range(rounds):
        for name in in_turn(sides, number):
            os.sync()
            figures[name].append(sides[name]())
    base_name, *_ = sides
    for name, values in figures.items():
        ratio = "" if name == base_name else f": {summary(ratios_of(values, figures[base_name]))} times"
        print(f"{name:16} {summary(values)} {unit}{ratio}")
