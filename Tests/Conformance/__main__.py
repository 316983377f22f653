"""Runs the scenarios against a broker, and compares its responses with those of Apache Kafka."""

import argparse
import sys
from fnmatch import fnmatch
from pathlib import Path

from Conformance import compare, compatibility, recordings, runner, scenario, schema


def parse_options():
    def names(text):
        return text.split(",")

    parser = argparse.ArgumentParser(prog="python3 -m Conformance", description=__doc__)
    add = parser.add_argument
    add("broker", nargs="?", metavar="HOST:PORT", help="the broker to test")
    add("--only", type=names, help="run only these areas, scenarios or globs, separated by commas")
    add("--skip", type=names, help="leave these out")
    add("--accept", type=Path, metavar="FILE", help="intended differences, as in accepted.txt")
    add("--reference", metavar="HOST:PORT", help="compare with this broker, and not with the recorded responses")
    add("--record", action="store_true", help="store the broker's responses as the recorded ones")
    add("--exact-messages", action="store_true", help="compare the texts of errors too")
    add("--jobs", type=int, default=6, help="scenarios that run at a time (6)")
    add("--timeout", type=float, default=15, help="seconds to wait for a response (15)")
    add("--limit", type=int, default=10, help="differences to show for each scenario (10)")
    add("--trace", action="store_true", help="print every request and response")
    add("--list", action="store_true", help="only list the scenarios")
    options = parser.parse_args()
    if not options.list and not (options.broker or "").partition(":")[2]:
        parser.error("name the broker as HOST:PORT")
    return options


def select_scenarios(options):
    selected = sorted(scenario.load().values(), key=lambda each: (each.area, each.name))
    if options.only:
        selected = [each for each in selected if each.matches(options.only)]
    if options.skip:
        selected = [each for each in selected if not each.matches(options.skip)]
    return selected


def exceptions_in(outcome):
    return [step["result"] for step in outcome["steps"] if step["step"] == "scenario stopped"]


def problems_of(outcome, expected, accepted, exact_messages):
    """Yields a line for each difference that is not accepted."""
    if expected is None:
        yield "no responses are recorded for this scenario"
        return
    for exception in exceptions_in(expected):
        yield f"the scenario fails on the reference: {exception}"
    name = outcome["scenario"]
    parts = [part for pattern, part, _ in accepted if name == pattern or fnmatch(name, pattern)]
    for path, wanted, found in compare.compare(expected, outcome, exact_messages):
        if not any(part == "*" or part in path for part in parts):
            yield f"{path}: expected {compare.show(wanted, path)}, got {compare.show(found, path)}"


def main():
    options = parse_options()
    selected = select_scenarios(options)
    if not selected:
        sys.exit("no scenario is selected")
    if options.list:
        for each in selected:
            print(f"{each.area:14} {each.name}")
        return 0
    # Without the definitions this ends the run, before any broker is waited for.
    schema.codec()
    accepted = list(compatibility.differences(options.accept.read_text())) if options.accept else []
    outcomes = runner.run_all(
        options.broker, selected, options.jobs, options.timeout, trace=print if options.trace else None
    )
    if options.record:
        for outcome in outcomes.values():
            recordings.store(outcome)
    if options.reference:
        expected = runner.run_all(options.reference, selected, options.jobs, options.timeout)
    else:
        expected = recordings.load()
    failed = 0
    for name, outcome in outcomes.items():
        problems = list(problems_of(outcome, expected.get(name), accepted, options.exact_messages))
        if problems:
            failed += 1
            print(f"FAILED {name}", *problems[: options.limit], sep="\n    ")
        if len(problems) > options.limit:
            print(f"    and {len(problems) - options.limit} more")
    print(f"{len(selected) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
