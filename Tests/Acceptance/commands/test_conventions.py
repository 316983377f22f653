"""The conventions of docs/use/COMMANDS.md, checked for every command that the help lists."""

import os
import re

import pytest

from testkit import backups, mirrors
from testkit.cli import Commands, call, martlet, run
from testkit.command_help import all_helps, subcommands
from testkit.paths import ROOT
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

FORMER_NAMES = [
    "user add",
    "profile add",
    "cluster show",
    "schema show",
    "schema create",
    "mirror describe",
    "remote remove",
]
SYNONYMS_OF_VERBS = {"add", "new", "make", "ls", "show", "info", "inspect", "remove", "rm", "drop", "destroy"}
CHANGES_OF_MEMBERSHIP = {"machine add", "machine remove", "cluster remove"}
PREVIEWS_BY_DEFAULT = {"replay", "group redrive", "group reset-offsets", "acl suggest"}


@pytest.fixture(scope="module")
def helps():
    found = {" ".join(words): text for words, text in all_helps().items() if not subcommands(text)}
    assert {"server", "topic create"} < found.keys()
    return found


@pytest.fixture(scope="module")
def options(helps):
    """The command, name, placeholder and first line of help of each option. The placeholder of a flag is empty."""
    pattern = re.compile(r"^  (?:-\w, )?(--[\w-]+)(?: (\S+))?\s+(.*)", re.MULTILINE)
    return [(command, *option) for command, text in helps.items() for option in pattern.findall(text)]


def test_verbs(helps):
    assert {command for command in helps if command.split()[-1] in SYNONYMS_OF_VERBS} <= CHANGES_OF_MEMBERSHIP
    for noun in (command.removesuffix(" create") for command in helps if command.endswith(" create")):
        assert {f"{noun} list", f"{noun} delete"} <= helps.keys()
    for name in FORMER_NAMES:
        assert "unknown command" in martlet(*name.split(), "--help", status=2).stderr


def test_documents_and_messages_use_no_former_name():
    pattern = re.compile(rf"martlet ({'|'.join(FORMER_NAMES)})\b")
    files = [*ROOT.glob("README*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("Sources/**/*.swift")]
    assert [file.name for file in files if pattern.search(file.read_text())] == []


@pytest.mark.parametrize("page", ["CHECKLIST", "RUNBOOKS", "SIZING"])
def test_the_commands_and_options_of_a_page_exist(page, helps, options):
    text = (ROOT / f"docs/operate/{page}.md").read_text()
    # In "systemctl is-enabled martlet martlet-etcd", both are the names of services.
    lines = re.findall(r"\bmartlet (?!martlet-etcd)([a-z][^`;&|\n]*)", text)
    assert lines
    for line in lines:
        commands = {command for command in helps if f"{line} ".startswith(f"{command} ")}
        assert commands, line
        if line.startswith("remote restore --topic"):
            commands = {command for command in helps if command.startswith("remote restore --topic")}
        known = {name for command, name, _, _ in options if command in commands}
        assert set(re.findall(r"--[\w-]+", line)) <= known, line


def test_previews(options):
    def commands_with(*names):
        return {command for command, name, _, _ in options if name in names}

    assert commands_with("--execute") == PREVIEWS_BY_DEFAULT
    assert commands_with("--dry-run") >= PREVIEWS_BY_DEFAULT
    assert not commands_with("--apply", "--preview", "--plan", "--simulate", "--validate-only")


def test_a_preview_writes_nothing(broker):
    commands = Commands(broker)
    source = commands.topic({"value": "a"})
    target = commands.topic()
    commands.run(f"replay {source} {target}")
    commands.run(f"replay {source} {target} --dry-run")
    commands.run(f"replay {source} {target} --dry-run --execute", status=2)
    commands.run(f"replay {source} {target} --execute")
    assert commands.words(f"consume {target} --until-end") == ["a"]


def test_every_length_of_time_takes_units(options):
    about_time = re.compile(
        r"^--\S*(timeout|interval|deadline)|\b(DURATION|SECONDS|MS|MINUTES|HOURS|DAYS|[Hh]ow long)\b"
    )
    wrong = []
    for command, name, placeholder, summary in options:
        if not placeholder or not about_time.search(f"{name} {placeholder} {summary}"):
            continue
        # The first bad value ends the command, so that it never runs.
        error = martlet(*command.split(), name, "2m", name, "soon", status=2).stderr
        if placeholder != "DURATION" or "invalid value 'soon'" not in error:
            wrong.append(f"{command} {name}")
    assert wrong == []


def test_a_unit_is_converted_and_a_bare_number_counts_seconds(make_broker):
    def produce(timeout, status):
        line = f"produce {topic} --transactional-id t --transaction-timeout {timeout}"
        return commands.run(line, input="a\n", status=status).stderr

    commands = Commands(make_broker(settings=mirrors.SETTINGS | {"transaction.max.timeout.ms": 120_000}).start())
    topic = commands.topic()
    for longest in ("120", "2m", "120000ms"):
        produce(longest, status=0)
    for too_long in ("121", "3m", "121000ms"):
        assert "INVALID_TRANSACTION_TIMEOUT" in produce(too_long, status=1)
    assert "whole number of seconds" in produce("1500ms", status=2)


def test_headings_of_tables_are_in_lower_case():
    sources = "".join(file.read_text() for file in ROOT.glob("Sources/CLI/MartletCommands/**/*.swift"))
    headings = re.findall(r'"([^"]*)"', "".join(re.findall(r"TextTable\(\s*\[(.*?)\]", sources, re.DOTALL)))
    assert "partition" in headings
    assert [heading for heading in headings if heading[:1].isupper()] == []


def test_wrong_usage_has_status_2(helps):
    for command in helps:
        martlet(*command.split(), "--no-such-option", status=2)


def test_the_status_of_a_backup(broker, make_broker, tmp_path):
    run(broker, "remote", "status", status=1)
    run(broker, "remote", "status", "--wait", status=1)

    backup = backups.Backup.in_directory(tmp_path / "bucket")
    backed_up = make_broker("backed-up", settings=backup.settings).start()
    backups.checkpoint(backed_up)
    call(backed_up, "remote", "status")
    away = backup.folder.rename(tmp_path / "away")
    run(backed_up, "remote", "checkpoint", "--retry-for", "0s", status=1)
    assert "problem" in run(backed_up, "remote", "status", status=1).stdout
    away.rename(backup.folder)
    backups.checkpoint(backed_up)
    call(backed_up, "remote", "disable", "--yes")
    assert "disabled" in run(backed_up, "remote", "status", status=1).stdout


def test_the_status_of_a_mirror(make_broker):
    def await_status(expected):
        wait_until(lambda: run(target, "mirror", "status").returncode == expected)

    source = make_broker("source", settings=mirrors.SETTINGS).start()
    target = make_broker("target", settings=mirrors.SETTINGS).start()
    mirrors.create(source, target, Commands(source).topic({"value": "a"}))
    mirrors.wait_for(target, lambda partition: partition["state"] == "copying")
    await_status(0)
    source.stop()
    await_status(1)
    assert "waiting" in call(target, "mirror", "list")
    call(target, "mirror", "pause", "m")
    await_status(0)


def test_a_profile_is_deleted_unless_it_is_the_current_one(tmp_path):
    def profile(*arguments, status=0):
        return martlet("profile", *arguments, status=status, env=os.environ | {"XDG_CONFIG_HOME": str(tmp_path)})

    for name in ("first", "second", "third"):
        profile("create", name, "-b", f"{name}:9092")
    profile("use", "first")
    profile("delete", "second")
    assert "no profile" in profile("delete", "second", status=2).stderr
    assert "current profile" in profile("delete", "first", status=2).stderr
    assert re.findall(r"(\w+) +(\w+):9092", profile("list").stdout) == [("first", "first"), ("third", "third")]
