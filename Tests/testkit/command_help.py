"""Collects the help of all commands from the program."""

import re
import subprocess

from testkit.paths import BINARY


def all_helps():
    """The help of the program, of each group of commands and of each command, by the words that select it."""
    helps = dict(helps_below())
    # An option selects this form of the command, which has a help of its own.
    topic_restore = ("remote", "restore", "--topic", "NAME")
    helps[topic_restore] = output_of(*topic_restore, "--help")
    return helps


def subcommands(help_text):
    listing = help_text.partition("\nCommands:\n")[2].split("\n\n")[0]
    return re.findall(r"^  (\S+)", listing, re.MULTILINE)


def helps_below(*words):
    text = output_of("help", *words)
    yield words, text
    for name in subcommands(text):
        yield from helps_below(*words, name)


def output_of(*arguments):
    return subprocess.check_output([BINARY, *arguments], text=True, timeout=60)
