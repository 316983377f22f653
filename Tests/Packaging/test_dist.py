"""The files of `make dist`."""

import json
import os
import re
import shutil
import sys
from pathlib import Path

import pytest
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
from packaging.version import Version

from containers import DIST, run
from testkit.paths import RELEASE_BINARY, ROOT

pytestmark = pytest.mark.nightly
USERS_TEST = """
import ctypes, json, subprocess, urllib.request
import pytest
from martlet import Broker

@pytest.mark.parametrize("library", ["libmicrohttpd.so.12", "libcurl.so.4", "libgnutls.so.30"])
def test_the_root_lacks(library):
    pytest.raises(OSError, ctypes.CDLL, library)

@pytest.mark.parametrize("record", [b"one\\n", b"two\\n"])
def test_each_test_has_an_empty_broker(martlet, record):
    def call(*arguments):
        return subprocess.check_output(["/site/bin/martlet", *arguments, "-b", martlet.bootstrap], input=record)

    call("topic", "create", "orders")
    call("produce", "orders")
    assert call("consume", "orders", "--from=beginning", "--until-end") == record
    request = urllib.request.Request(
        f"{martlet.registry_url}/subjects/a/versions", json.dumps({"schema": '"int"'}).encode(),
        {"Content-Type": "application/json"})
    assert json.load(urllib.request.urlopen(request))["id"] == 1

def test_a_refusal_is_told(capfd):
    pytest.raises(RuntimeError, Broker, {"log.dirs": "/data"})
    assert "log.dirs" in capfd.readouterr().err
"""


def artifact(pattern):
    (path,) = DIST.glob(pattern)
    return path


def test_every_file_has_a_checksum_and_the_programs_version():
    checked = run("sha256sum", "--check", "SHA256SUMS", cwd=DIST).splitlines()
    assert len(checked) == len(list(DIST.iterdir())) - 1 == 6
    version = run(RELEASE_BINARY, "--version").split()[1]
    assert run("dpkg-deb", "--field", artifact("*.deb"), "Version") == version.replace("-", "~")
    assert artifact("*.whl").name.startswith(f"martlet-{Version(version)}-py3-none-manylinux_2_35_")
    assert artifact(f"martlet-{version}-*-image.tar.gz").stat().st_size <= 60_000_000


def test_the_symbols_are_apart_and_fit_the_program(tmp_path):
    shutil.unpack_archive(artifact(f"*-{os.uname().machine}.tar.gz"), tmp_path)
    (program,) = tmp_path.glob("*/bin/martlet")
    assert run(program, "--version") == run(RELEASE_BINARY, "--version")
    assert "no symbols" in run("nm", program)
    assert "OpenSSL" in (program.parents[1] / "share/doc/martlet/THIRD-PARTY-LICENSES").read_text()
    shutil.unpack_archive(artifact("*-symbols.tar.gz"), tmp_path)
    address = re.search(r"^(\w+) . martlet_http_load$", run("nm", "-p", f"{program}.debug"), re.MULTILINE)[1]
    assert "microhttpd.c" in run("addr2line", "-e", program, address)


def test_the_sbom_is_valid_and_shows_an_update_of_openssl(tmp_path):
    text = artifact("*.cdx.json").read_text()
    assert JsonStrictValidator(SchemaVersion.V1_6).validate_str(text) is None
    sbom = json.loads(text)
    parts = {part["name"]: {each["name"]: each for each in part["components"]} for part in sbom["components"]}
    assert {"swift-runtime", "libssl-dev", "libzstd-dev", "libprotobuf-dev", "libjs-chart.js"} <= parts[
        "program"
    ].keys()
    assert "libgnutls30" in parts["wheel"] and "libc6" in parts["image"]
    for each in [*parts["program"].values(), *parts["wheel"].values()]:
        each["version"] = "3.0.0-1" if each["name"] == "libssl-dev" else "9:9"
    (tmp_path / "old.json").write_text(json.dumps(sbom))
    (update,) = run(ROOT / "packaging/components.py", "outdated", tmp_path / "old.json", status=1).splitlines()
    assert update.startswith("libssl-dev: the release has 3.0.0-1")


def test_the_wheel_needs_no_library_beyond_the_c_and_cpp_runtimes(network, tmp_path):
    """In the image, with this machine's Python, and without the libraries that the wheel has to bring or to do
    without.
    """
    python, site = Path(sys.executable).resolve(), tmp_path / "site"
    run(
        sys.executable,
        "-m",
        "pip",
        "install",
        "-q",
        "--target",
        site,
        artifact("*.whl"),
        f"pytest=={pytest.__version__}",
    )
    (site / "test_orders.py").write_text(USERS_TEST)
    borrowed = [python, Path(os.__file__).parent, *re.findall(r"=> (\S*lib(?:expat|python)\S*)", run("ldd", python))]
    script = f"""
        rm /usr/bin/martlet /usr/lib/*/lib{{microhttpd,curl,gnutls,nettle,hogweed,p11-kit,tasn1,idn2,unistring,gmp}}.so*
        mkdir /data; TMPDIR=/data {python} -m pytest /site/test_orders.py
        until rmdir /data; do sleep 0.1; done"""
    container = network.start(
        "--user=0",
        f"--volume={site}:/site",
        f"--volume={python}:{sys.executable}:ro",
        *(f"--volume={path}:{path}:ro" for path in borrowed),
        environment={"PYTHONPATH": "/site"},
        command=["sh", "-ec", script],
    )
    assert container.wait() == 0
    assert "6 passed" in container.log()
