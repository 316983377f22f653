"""The fixtures and hooks of all Python tests."""

import os
import resource
import shutil
import subprocess
import sys

import pytest

from testkit import brokers, registries
from testkit.paths import JAVA_SOURCES
from testkit.reserved_ports import release_ports
from testkit.selection import SEED, need
from testkit.tools import Tools

# `make test` runs these tests; the makes that they start themselves shall behave as a user's do.
for name in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL"):
    os.environ.pop(name, None)

# Some tests open thousands of connections. A login on Debian may open only 1,024 files until it raises that limit.
_, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))


def pytest_report_header():
    return f"MARTLET_SEED={SEED}"


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    for item in items:
        if brokers.REFERENCE and item.get_closest_marker("martlet"):
            item.add_marker(pytest.mark.skip(reason="about Martlet itself"))
        if shares_servers(item):
            item.add_marker(pytest.mark.xdist_group(f"group-{item.path.stem}"))


def shares_servers(item):
    """Whether the test uses a fixture of its whole file.

    One worker runs all such tests of a file, and starts the servers once.
    """
    fixtures = item._fixtureinfo.name2fixturedefs
    return any(
        definitions[-1].scope == "module" for name, definitions in fixtures.items() if name != "port_reservations"
    )


@pytest.fixture(scope="module", autouse=True)
def port_reservations():
    yield
    release_ports()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    if report.failed:
        for broker in getattr(item, "brokers", []):
            report.sections.append((f"log of the broker, {broker.log}", broker.log_tail()))
    return report


@pytest.fixture
def make_broker(request, tmp_path):
    """Makes brokers that are not started yet; what still runs at the end of the test is killed."""
    request.node.brokers = made = []

    def make(name="broker", **options):
        kind = brokers.Kafka if brokers.REFERENCE else brokers.Martlet
        made.append(kind(tmp_path / name, **options))
        return made[-1]

    yield make
    for broker in made:
        if broker.process and broker.process.poll() is None:
            broker.kill()


@pytest.fixture
def broker(make_broker):
    """A running broker with a data directory of its own."""
    return make_broker().start()


@pytest.fixture
def registry(make_broker):
    """The schema registry of a running broker with several shards."""
    return registries.Registry(make_broker(settings=registries.SETTINGS | {"martlet.shards": 3}).start())


@pytest.fixture
def kafka_tools(broker):
    """The command-line tools of Apache Kafka, talking to the broker."""
    return Tools(need("KAFKA_HOME"), broker)


@pytest.fixture(scope="session")
def java_classes(tmp_path_factory):
    """The class path with the compiled programs of the folder `java`."""
    home, compiler = need("KAFKA_HOME"), shutil.which("javac")
    if not compiler:
        pytest.skip("there is no javac")
    place = tmp_path_factory.mktemp("java")
    done = subprocess.run(
        [
            compiler,
            "-J-XX:TieredStopAtLevel=1",
            "-proc:none",
            "-Xlint:all,-classfile,-path",
            "-Werror",
            "-cp",
            f"{home}/libs/*",
            "-d",
            place,
            *JAVA_SOURCES.glob("*.java"),
        ],
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return place


@pytest.fixture
def small_disk(tmp_path):
    """Mounts a file system of the given size in MiB; unmounts it in the end."""
    mounted = []

    def mount(megabytes):
        place = tmp_path / f"disk{len(mounted)}"
        place.mkdir()
        done = subprocess.run(
            ["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "martlet-test", str(place)],
            capture_output=True,
            text=True,
        )
        if done.returncode != 0:
            pytest.skip(f"cannot mount here: {done.stderr.strip()}")
        mounted.append(place)
        return place

    yield mount
    for place in mounted:
        subprocess.run(["umount", "-l", str(place)], check=True)


@pytest.fixture(scope="module")
def protos(tmp_path_factory):
    """The folder of the .proto files, whose modules can be imported."""
    folder = tmp_path_factory.mktemp("protos")
    for name, text in registries.PROTO_FILES.items():
        (folder / name).write_text(text)
    subprocess.run(["protoc", "--python_out=.", *registries.PROTO_FILES], cwd=folder, check=True)
    sys.path.append(str(folder))
    return folder
