"""`make release-rehearsal`: packaging/release.py publishes to registries on this machine.

The first tests publish the files of `make dist`, and install them by the lines of docs/start/INSTALL.md. The files for
the other processor are placeholders. The tests of failures use placeholders for both.
"""

import itertools
import json
import os
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from containers import DIST, Container, podman, run, unique_name
from releasing import ARCHITECTURES, TOOLS, Registries, placeholder_dist
from testkit.pages import run_script, shell_blocks
from testkit.paths import ROOT
from testkit.reserved_ports import reserve_port

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif(not (TOOLS.parent / "installed").exists(), reason="needs `make publishing-tools`"),
]
OWN_MACHINE = os.uname().machine
(OTHER_MACHINE,) = ARCHITECTURES.keys() - {OWN_MACHINE}
DOCUMENTED = {line.split()[0]: line.strip() for line in shell_blocks("docs/start/INSTALL.md", "## From a release")}


@dataclass
class Release:
    version: str
    image: str
    files: Path
    # That of a user who has no login, and has set the variables that the release's notes give.
    environment: dict[str, str]

    def shell(self, line, **options):
        return run_script(line, env=self.environment, **options).stdout


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    folder = tmp_path_factory.mktemp("release")
    (sbom,) = DIST.glob("*.cdx.json")
    version = json.loads(sbom.read_text())["metadata"]["component"]["version"]
    other = placeholder_dist(folder / "other", version, OTHER_MACHINE)
    registries = Registries(folder)
    with registries.serve(needs_login=True):
        registries.release("publish", version, folder / "files", DIST, other)
    values = dict(line.strip().split("=") for line in registries.release("notes", version).splitlines()[2:6])
    environment = {name: value for name, value in registries.environment.items() if not name.startswith("RELEASE_")}
    image = f"{values['IMAGE']}:{version}"
    with registries.serve(needs_login=False):
        yield Release(version=version, image=image, files=folder / "files", environment=environment | values)


def test_the_image_is_installed_with_one_line(release):
    container = Container(unique_name())
    line = DOCUMENTED["docker"].replace("docker", "podman", 1).replace("--name martlet", f"--name {container.name}")
    try:
        release.shell(line.replace("127.0.0.1:9092", f"127.0.0.1:{reserve_port()}"))
        container.await_log()
        assert container.exec("martlet", "--version").split()[1] == release.version
        container.exec("martlet", "produce", "orders", input="one\n")
        assert container.exec("martlet", "consume", "orders", "--from=beginning", "--until-end") == "one"
        podman("healthcheck", "run", container.name)
    finally:
        podman("rm", "--force", "--ignore", "--volumes", "--time=0", container.name)
        # If `make image` has loaded the same image, only this name of it is removed.
        podman("rmi", "--ignore", release.image)


def test_the_other_processor_gets_its_own_image_and_wheel(release, tmp_path):
    architecture = ARCHITECTURES[OTHER_MACHINE]
    identity = release.shell(f"podman pull --quiet --arch={architecture} {release.image}").strip()
    try:
        assert podman("image", "inspect", "--format={{.Architecture}}", identity) == architecture
    finally:
        podman("rmi", identity)
    options = f"--no-deps --platform=manylinux_2_35_{OTHER_MACHINE}"
    release.shell(DOCUMENTED["pip"].replace("pip install", f"{sys.executable} -m pip download {options}"), cwd=tmp_path)
    (wheel,) = tmp_path.iterdir()
    assert wheel.name.endswith(f"_{OTHER_MACHINE}.whl")


def test_the_chart_is_installed_with_one_line(release):
    printed = release.shell(f"{DOCUMENTED['helm']} --dry-run=client --output=json")
    installed = json.loads(printed[printed.index("{") :])
    metadata = installed["chart"]["metadata"]
    assert metadata["version"] == metadata["appVersion"] == release.version
    (brokers,) = [
        each
        for each in yaml.safe_load_all(installed["manifest"])
        if each["kind"] == "StatefulSet" and each["metadata"]["name"] == "martlet"
    ]
    assert brokers["spec"]["template"]["spec"]["containers"][0]["image"] == release.image


def test_the_wheel_is_installed_with_one_line(release, tmp_path):
    run(sys.executable, "-m", "venv", tmp_path / "venv")
    script = f"""
        source venv/bin/activate
        {DOCUMENTED["pip"]} > /dev/null
        martlet --version
        python -c 'import martlet; print(martlet.Broker().bootstrap)'"""
    version, bootstrap = release.shell(script, cwd=tmp_path).splitlines()
    assert version.split()[1] == release.version
    assert bootstrap.rpartition(":")[2].isdigit()


def test_the_checksums_and_sboms_are_those_of_make_dist(release, tmp_path):
    release.shell(DOCUMENTED["oras"], cwd=tmp_path)
    checksums = (tmp_path / "SHA256SUMS").read_text().splitlines()
    assert set((DIST / "SHA256SUMS").read_text().splitlines()) < set(checksums)
    release.shell('helm pull "oci://$CHARTS/martlet" --version "$VERSION"', cwd=tmp_path)
    assert run("sha256sum", "--check", "--ignore-missing", "SHA256SUMS", cwd=tmp_path).splitlines() == [
        f"martlet-{release.version}-linux-aarch64.cdx.json: OK",
        f"martlet-{release.version}-linux-x86_64.cdx.json: OK",
        f"martlet-{release.version}.tgz: OK",
    ]
    attached = run("sha256sum", "--check", tmp_path / "SHA256SUMS", cwd=release.files).splitlines()
    assert len(attached) == len(list(release.files.iterdir())) - 1


@pytest.fixture
def registries(tmp_path):
    registries = Registries(tmp_path)
    with registries.serve(needs_login=True):
        yield registries


@pytest.fixture
def new_folder(tmp_path):
    """Returns another path each time that it is called."""
    numbers = itertools.count()
    return lambda: tmp_path / f"folder-{next(numbers)}"


@pytest.fixture
def build(new_folder):
    return lambda version, **options: [
        placeholder_dist(new_folder(), version, machine, **options) for machine in ARCHITECTURES
    ]


@pytest.fixture
def publish(registries, new_folder):
    return lambda version, dists, **options: registries.release("publish", version, new_folder(), *dists, **options)


def test_latest_is_the_highest_version_that_is_no_pre_release(registries, build, publish):
    for version, latest in [("1.9.0-rc.1", None), ("1.9.0", "1.9.0"), ("1.10.0", "1.10.0"), ("1.9.1", "1.10.0")]:
        publish(version, build(version, text=version))
        tags = registries.tags()
        assert tags.get("team/martlet:latest") == (latest and tags[f"team/martlet:{latest}"])


def test_a_run_that_has_failed_half_way_is_completed(registries, build, publish):
    dists = build("1.0.0")
    unreachable = f"http://127.0.0.1:{reserve_port()}/"
    assert "twine upload has failed" in publish("1.0.0", dists, status=1, RELEASE_WHEEL_UPLOAD=unreachable)
    before = registries.tags()
    assert "team/charts/martlet:1.0.0" in before and "team/martlet:latest" not in before

    assert publish("1.0.0", dists).count("was uploaded") == 2
    complete = before | {"team/martlet:latest": before["team/martlet:1.0.0"]}
    assert registries.tags() == complete and len(registries.wheels()) == 2

    assert "was uploaded" not in publish("1.0.0", dists)
    assert registries.tags() == complete


def test_a_published_version_is_not_replaced(registries, build, publish):
    publish("1.0.0", build("1.0.0"))
    tags, wheels = registries.tags(), registries.wheels()
    printed = publish("1.0.0", build("1.0.0", text="another build"), status=1)
    conflicts = [line.split()[0].rpartition("/")[2] for line in printed.splitlines() if "another content" in line]
    assert conflicts == [
        "martlet:1.0.0-sbom",
        "martlet:1.0.0-amd64",
        "martlet:1.0.0-arm64",
        "martlet-1.0.0-py3-none-manylinux_2_35_x86_64.whl",
        "martlet-1.0.0-py3-none-manylinux_2_35_aarch64.whl",
    ]
    assert (registries.tags(), registries.wheels()) == (tags, wheels)


@pytest.mark.parametrize("repository", ["team/martlet", "team/charts/martlet"])
def test_a_tag_that_somebody_else_has_pushed_is_not_replaced(registries, build, publish, repository):
    dists = build("1.0.0")
    name = f"127.0.0.1:{registries.port}/{repository}:1.0.0"
    user, password = registries.environment["RELEASE_IMAGE_LOGIN"].split(":", 1)
    run("oras", "push", "-u", user, "-p", password, name, "SHA256SUMS", cwd=dists[0], env=registries.environment)
    tags = registries.tags()
    assert f"{name} is already published with another content" in publish("1.0.0", dists, status=1)
    assert (registries.tags(), registries.wheels()) == (tags, {})


@pytest.mark.parametrize("variable", ["RELEASE_IMAGE_LOGIN", "RELEASE_CHARTS_LOGIN", "RELEASE_WHEEL_LOGIN"])
def test_a_refused_login_is_not_taken_for_a_missing_version(registries, build, publish, variable):
    printed = publish("1.0.0", build("1.0.0"), status=1, **{variable: "publisher:mistyped"})
    assert "mistyped" not in printed and "Traceback" not in printed
    assert (registries.tags(), registries.wheels()) == ({}, {})


def test_files_that_are_missing_damaged_or_of_another_version_are_refused(registries, build, publish):
    first, second = build("1.0.0")
    assert "martlet-1.0.0-linux-aarch64-image.tar.gz, but there are 0" in publish("1.0.0", [first], status=1)
    assert "martlet-1.0.1-linux-x86_64-image.tar.gz, but there are 0" in publish("1.0.1", [first, second], status=1)
    shutil.copy(*first.glob("*.whl"), *second.glob("*.whl"))
    assert "aarch64.whl: FAILED" in publish("1.0.0", [first, second], status=1)
    assert (registries.tags(), registries.wheels()) == ({}, {})


def test_each_variable_that_is_missing_or_malformed_is_named(tmp_path):
    registries = Registries(tmp_path)
    assert registries.release("check") == ""
    printed = registries.release("check", status=1, RELEASE_IMAGE="team/martlet", RELEASE_WHEEL_LOGIN="")
    assert [line.partition(":")[0] for line in printed.splitlines()] == [
        "RELEASE_IMAGE is malformed",
        "RELEASE_WHEEL_LOGIN is not set",
    ]
    folder = registries.environment["RELEASE_IMAGE"].removesuffix("/martlet")
    assert "the chart would replace the image" in registries.release("check", status=1, RELEASE_CHARTS=folder)
    assert "nothing under the heading 0.0.1" in registries.release("notes", "0.0.1", status=1)


def test_the_workflows_pass_actionlint():
    run(TOOLS / "actionlint", f"-shellcheck={TOOLS / 'shellcheck'}", cwd=ROOT)
