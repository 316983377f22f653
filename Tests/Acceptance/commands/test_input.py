"""docs/use/INPUT.md: files as people save them, typed input, and what reaches a terminal."""

import contextlib
import json
import os
import pty
import re
import subprocess
import termios

import pytest

from testkit import http_api, registries
from testkit.cli import Commands, Terminal, martlet
from testkit.image_tools import link_tools
from testkit.paths import BINARY
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet

MARK = "\ufeff"
NOT_TEXT = "not text in UTF-8"


@pytest.fixture
def cli(make_broker):
    settings = {"martlet.shards": 1, "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}
    made = Commands(make_broker(settings=settings | {"group.initial.rebalance.delay.ms": 0}).start())
    made.run("topic create t")
    return made


def feed(cli, line, content, status=0):
    """The messages of a command whose input is bytes."""
    command = [BINARY, *line.split(), "--bootstrap", cli.broker.address]
    done = subprocess.run(command, input=content, capture_output=True, timeout=120)
    assert done.returncode == status, done.stderr
    return done.stderr.decode()


def stored(cli):
    return [(each.get("key"), each.get("valueBase64", each.get("value"))) for each in cli.objects("consume t -e")]


def test_records_from_windows_are_their_text_and_binary_keeps_the_bytes(cli):
    feed(cli, "produce t -K : --null NULL", f"{MARK}ann:tea\r\n\r\neve:NULL\r\n".encode())
    messages = feed(cli, "produce t -K :", "\nbob:jam\nzoë:rye\n".encode("cp1252"), status=1)
    assert f"line 3: it is {NOT_TEXT}" in messages and "--binary" in messages
    assert "line 3 is the first that was not written, and no later line was" in messages
    assert NOT_TEXT in feed(cli, "produce t", "tea\n".encode("utf-16-le"), status=1)
    assert "carriage returns" in feed(cli, "produce t", b"tea\rjam\r", status=1)
    feed(cli, "produce t --binary", b"\xff\0\r\n")
    assert stored(cli) == [("ann", "tea"), ("eve", None), ("bob", "jam"), (None, "/wAN")]


def test_blank_lines_among_json_are_no_records_of_a_transaction(cli):
    lines = b'{"value": "tea"}\n\n{"value": "jam"}\n \n'
    assert "committed in 1 transaction\n" in feed(cli, "produce t -j --transactional-id x --commit-every 2", lines)
    assert "jq -c" in feed(cli, "produce t --json", b'{\n  "value": "rye"\n}\n', status=1)
    # The markers are written after the commit has got its response.
    assert wait_until(lambda: stored(cli)) == [(None, "tea"), (None, "jam")]


def test_a_password_from_windows_is_its_text_or_is_refused(cli):
    assert NOT_TEXT in feed(cli, "user create ann", "grün\r\n".encode("cp1252"), status=2)
    assert "ends with a space" in feed(cli, "user create bob", b"tea \r\n")
    feed(cli, "user create ann", f"{MARK}\r\ngrün\r\n".encode())
    declared = "users: [{name: ann, passwordEnv: PASSWORD}]\n"
    cli.run("apply - --check", input=declared, env=os.environ | {"PASSWORD": "grün"})


def test_blank_lines_around_a_declared_password_are_no_part_of_it(cli, tmp_path):
    feed(cli, "user create ann", b"tea\n")
    (tmp_path / "password").write_bytes(b"\r\ntea\r\n\r\n")
    cli.run("apply - --check", input=f"users: [{{name: ann, passwordFile: {tmp_path}/password}}]\n")


def test_a_file_of_declarations_needs_no_last_line_break(cli, tmp_path):
    file = tmp_path / "cleanup.yaml"
    file.write_text("topics:\n- state: absent\n  name: t")
    with file.open() as redirected:
        assert "delete" in cli.run("apply - --allow deletion --dry-run", stdin=redirected).stdout
    cli.run(f"apply {file} --allow deletion")
    assert cli.run("topic list").stdout == ""


@pytest.mark.parametrize(
    "line, cause",
    [
        ("export log.dirs={}", "the word export"),
        ("log.dirs={} ; data", "comment"),
        ("LOG.DIRS={}", "capitals"),
        (r"log.dirs=C:\kafka\data", "drive"),
    ],
)
def test_a_data_directory_in_another_syntax_is_refused(tmp_path, line, cause):
    settings = tmp_path / "server.properties"
    settings.write_text(line.format(tmp_path / "meant"))
    command = [BINARY, "server", "--listen", "127.0.0.1:0", "--config", settings]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert done.returncode == 2 and cause in done.stderr, done.stderr
    assert list(tmp_path.iterdir()) == [settings]


def test_a_refused_certificate_is_named_by_its_line(tmp_path):
    authority = tmp_path / "ca.pem"
    authority.write_bytes(b"Our authority\r\n\r\n-----BEGIN CERTIFICATE-----\r\nMIIB\r\n-----END CERTIFICATE-----\r\n")
    settings = tmp_path / "client.properties"
    settings.write_text(f"security.protocol=SSL\nssl.ca.location={authority}\n")
    refusal = martlet("topic", "list", "--command-config", settings, "-b", "127.0.0.1:1", status=2).stderr
    assert f"{authority} has a malformed certificate" in refusal and "from line 3 on" in refusal


def test_an_argument_or_a_variable_that_is_no_text_is_refused():
    assert f"argument 3 is {NOT_TEXT}" in martlet("get", "t", b"zo\xeb", status=2).stderr
    environment = os.environb | {b"MARTLET_BROKER_RACK": b"K\xf6ln"}
    assert f"MARTLET_BROKER_RACK is {NOT_TEXT}" in martlet("version", env=environment, status=2).stderr


def test_bodies_may_have_a_mark_and_no_other_encoding(make_broker):
    settings = {"martlet.http.listeners": "127.0.0.1:0", "martlet.registry.listeners": "127.0.0.1:0"}
    broker = make_broker(settings=settings | {"martlet.shards": 1}).start()
    api = http_api.Api(broker)
    for path, body in ("/topics", {"topic": "t"}), ("/topics/t/records", {"records": [{"value": "tea"}]}):
        refused = api.request("POST", f"/api/v1{path}", json.dumps(body).encode("utf-16"))
        assert refused.status == 400 and NOT_TEXT in refused.read().decode()
        assert api.request("POST", f"/api/v1{path}", f"{MARK}{json.dumps(body)}\r\n".encode()).status < 300
    body = MARK + json.dumps({"schema": '"string"'})
    assert registries.Registry(broker).register("s", body.encode()) == 1


def test_a_line_that_the_terminal_has_cut_is_no_record(cli):
    with cli.terminal("produce t") as produce:
        produce.read_until("Ctrl-D ends")
        # The echo is not read, and must not fill the terminal.
        modes = termios.tcgetattr(produce.master)
        modes[3] &= ~termios.ECHO
        termios.tcsetattr(produce.master, termios.TCSANOW, modes)
        os.write(produce.master, b"x" * 6000 + b"\n")
        produce.read_until("line 1: it is too long for the terminal")
        assert produce.process.wait(60) == 1
    assert stored(cli) == []


def test_a_terminal_gets_escapes_and_a_pipe_the_bytes(cli, tmp_path):
    value, shown = "\x1b[31mtea\x1b[2J", r"\u001b[31mtea\u001b[2J"
    cli.write("t", {"key": "ann", "value": value})
    assert cli.run("consume t -e").stdout == value + "\n"
    for line in "consume t -e", "consume t --last 1 --format {value}", "get t ann":
        with cli.terminal(line) as command:
            command.read_until(shown)

    tool = link_tools(tmp_path) / "kafka-console-consumer"
    options = f"--bootstrap-server {cli.broker.address} --topic t --partition 0 --offset earliest --max-messages 1"
    ours, theirs = pty.openpty()
    subprocess.run([tool, *options.split()], stdout=theirs, check=True, timeout=120)
    os.close(theirs)
    with open(ours, "rb") as screen:
        assert screen.readline().decode() == shown + "\r\n"


def test_a_colour_in_the_name_of_a_group_is_escaped_in_notes(cli, tmp_path):
    name = "g\x1b[8m\x9b"

    def check(*command):
        ours, theirs = pty.openpty()
        subprocess.run(command, stdout=subprocess.DEVNULL, stderr=theirs, check=True, timeout=120)
        os.close(theirs)
        shown = b""
        # Reading fails once all that the command has written is read.
        with open(ours, "rb", buffering=0) as screen, contextlib.suppress(OSError):
            while part := screen.read(4096):
                shown += part
        assert rb"g\u001b[8m\u009b" in shown and b"\x1b[8m" not in shown, shown

    address = cli.broker.address
    check(BINARY, "group", "reset-offsets", name, "--topic", "t", "--to-earliest", "--execute", "-b", address)
    check(link_tools(tmp_path) / "kafka-consumer-groups", "--bootstrap-server", address, "--describe", "--group", name)


def test_json_on_a_terminal_is_json(cli):
    value = "\x1b\x7f\x9b\u202e"
    cli.write("t", {"value": value})
    with cli.terminal("consume t -e --json") as command:
        line = re.search("{.*}", command.read_until("}\r\n"))[0]
    assert line.isprintable() and json.loads(line)["value"] == value


def test_a_usage_error_has_only_its_own_colours():
    with Terminal("topic", "\x1b[8m") as command:
        shown = command.read_until("--help")
    assert r"\u001b[8m" in shown and "\x1b[8m" not in shown


def test_a_pipe_gets_exact_names(cli):
    name = "g\x1b[8m"
    options = ["--topic", "t", "--to-earliest", "--execute"]
    assert name in martlet("group", "reset-offsets", name, *options, broker=cli.broker, status=0).stderr
    assert cli.run("group list").stdout == name + "\n"
    assert name in cli.run("group list --long").stdout


def test_a_group_that_starts_at_a_deleted_offset_fails(cli):
    cli.run("produce t", input="tea\njam\n")
    cli.run("topic trim t --before-offset 1 --yes")
    assert "--from beginning" in cli.run("consume t --group g --from 0 --until-end", status=1).stderr


def test_a_time_in_place_of_an_offset_is_refused(cli):
    for line in "consume t -e", "consume t", "consume t --group g":
        for number in 1795639556, 1795639556000:
            assert "--from 2026-11-25T20:45:56" in cli.run(f"{line} --from {number}", status=2).stderr
