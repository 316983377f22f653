"""The command line of a benchmark, and what a benchmark requires of the machine."""

import argparse
import os
import sys

from testkit.paths import RELEASE_BINARY

# The runner of the tests counts this exit status as a skip.
SKIP_STATUS = 77


class Parser(argparse.ArgumentParser):
    def __init__(self, name, description):
        super().__init__(
            f"run.py {name}", description=description, formatter_class=argparse.RawDescriptionHelpFormatter
        )
        self.tiny_defaults = {}
        self.add_argument(
            "--binary", default=str(RELEASE_BINARY), help="the program to measure; by default the release"
        )
        self.add_argument(
            "--set",
            action="append",
            default=[],
            metavar="KEY=VALUE",
            help="a setting of Martlet's brokers, unless the benchmark chooses it, such as martlet.shards=8",
        )
        self.add_argument("--tiny", action="store_true", help="only try the benchmark: its figures then mean nothing")

    def add_size(self, flag, default, *, tiny, help=""):
        """Adds an option for a number of the type of `default`. With --tiny, its default is `tiny`."""
        option = self.add_argument(flag, type=type(default), default=default, help=f"{help} (default: {default:,})")
        self.tiny_defaults[option.dest] = tiny

    def add_selection(self, flag, known, default=None, help=""):
        """Adds an option for a list of known names, with commas between them. By default it has all of them."""
        self.add_argument(
            flag,
            type=lambda text: [known_name(name, known) for name in text.split(",")],
            default=list(default or known),
            help=f"{help} (some of {','.join(known)})",
        )

    def add_measurements(self, known):
        """Adds the argument `measurements`, a list of known names. By default it has all of them."""
        self.add_argument(
            "measurements",
            nargs="*",
            type=lambda name: known_name(name, known),
            default=list(known),
            help=f"some of {', '.join(known)}; by default all",
        )

    def add_optional_kafka(self):
        """Adds --without-kafka, which is the default with --tiny or without KAFKA_HOME."""
        self.add_argument("--without-kafka", action="store_true", default=not os.environ.get("KAFKA_HOME"))
        self.tiny_defaults["without_kafka"] = True

    def parse(self, arguments):
        if self.parse_args(arguments).tiny:
            self.set_defaults(**self.tiny_defaults)
        return self.parse_args(arguments)


def known_name(name, known):
    if name not in known:
        raise argparse.ArgumentTypeError(f"{name} is none of {', '.join(known)}")
    return name


def skip(reason):
    """Ends the program, because the benchmark cannot run on this machine."""
    print(reason, file=sys.stderr)
    sys.exit(SKIP_STATUS)


def require_variables(*names):
    for name in names:
        if not os.environ.get(name):
            skip(f"{name} is not set")
