#!/usr/bin/env python3
"""Publishes a release. The workflow release.yml and `make release-rehearsal` both run this script.

release.py check                                  fails if a variable is missing or malformed
release.py notes VERSION                          prints where the release is, and its section of the changelog
release.py publish VERSION FOLDER DIST DIST       publishes what `make dist` has made on x86-64 and on arm64

FOLDER is created, and gets all files of the release with their checksums. README.md explains the variables.

The script keeps no state. It asks the registries what they have, and uploads what is missing, so a run that has failed
can be repeated with the same files. If any part of the version is there with another content, it uploads nothing.
"""

import base64
import gzip
import hashlib
import html
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.error
import urllib.parse
import urllib.request
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
# The names of `uname -m`, which the files have, and those of image registries.
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
CHECKSUMS = "SHA256SUMS"
RUNBOOKS_PLACEHOLDER = "https://martlet.example/runbooks"
FINAL_VERSION = re.compile(r"(\d+)\.(\d+)\.(\d+)")

# The host has a dot or a port. Otherwise the tools would disagree on whether it is a host or a user of Docker Hub.
REPOSITORY = r"[\w-]+((\.[\w-]+)+(:\d+)?|:\d+)(/[a-z0-9][a-z0-9._-]*)+"
URL = r"(https://[^\s/@]+|http://127\.0\.0\.1:\d+)(/\S*)?"
LOGIN = r"(?s)[^:]+:.+"
# The pattern and the meaning of each environment variable.
PLACES = {
    "RELEASE_IMAGE": (REPOSITORY, "the image's repository without a tag, such as registry.example.com/team/martlet"),
    "RELEASE_CHARTS": (REPOSITORY, "the folder of charts in an OCI registry, such as registry.example.com/team/charts"),
    "RELEASE_WHEEL_UPLOAD": (URL, "the upload URL of a package index, such as https://index.example.com/legacy/"),
    "RELEASE_WHEEL_INDEX": (URL, "the URL at which pip reads that index, such as https://index.example.com/simple/"),
}
LOGINS = {
    "RELEASE_IMAGE_LOGIN": (LOGIN, "USER:PASSWORD for the image's registry"),
    "RELEASE_CHARTS_LOGIN": (LOGIN, "USER:PASSWORD for the chart's registry"),
    "RELEASE_WHEEL_LOGIN": (LOGIN, "USER:PASSWORD for the package index"),
}


class ReleaseError(Exception):
    """Ends the script with a message."""


class NotFound(ReleaseError):
    """A registry has said that it has no such repository or tag. No other failure is taken to mean that."""


def check_variables(variables):
    problems = []
    for name, (pattern, meaning) in variables.items():
        if not os.environ.get(name):
            problems.append(f"{name} is not set: it is {meaning}")
        elif not re.fullmatch(pattern, os.environ[name]):
            problems.append(f"{name} is malformed: it is {meaning}")
    if problems:
        raise ReleaseError("\n".join(problems))
    if os.environ["RELEASE_IMAGE"] == chart_repository():
        raise ReleaseError("the chart would replace the image, as RELEASE_IMAGE is RELEASE_CHARTS/martlet")


def chart_repository():
    return os.environ["RELEASE_CHARTS"] + "/martlet"


def run(*command, **options):
    """Returns the standard output of a command."""
    if not shutil.which(command[0]):
        raise ReleaseError(f"there is no {command[0]}: see packaging/README.md")
    done = subprocess.run(command, text=True, capture_output=True, **options)
    if done.returncode != 0:
        raise ReleaseError(f"{command[0]} {command[1]} has failed:\n{done.stdout}{done.stderr}".strip())
    return done.stdout


def digest(content):
    return "sha256:" + hashlib.sha256(content).hexdigest()


def only_file(folder, pattern):
    found = list(folder.glob(pattern))
    if len(found) != 1:
        raise ReleaseError(f"a release has one file {pattern}, but there are {len(found)}")
    return found[0]


# The files


def collect(dists, folder):
    """Copies the files that each dist has a checksum for, after it has verified them."""
    for dist in dists:
        run("sha256sum", "--check", "--strict", "--quiet", CHECKSUMS, cwd=dist)
        for line in (dist / CHECKSUMS).read_text().splitlines():
            _, name = line.split()
            if (folder / name).exists():
                raise ReleaseError(f"{name} was given twice")
            shutil.copy(dist / name, folder)


def runbooks_url():
    """The address of this commit's runbooks. It is known only in a workflow on GitHub."""
    if "GITHUB_REPOSITORY" not in os.environ:
        return RUNBOOKS_PLACEHOLDER
    return "{GITHUB_SERVER_URL}/{GITHUB_REPOSITORY}/blob/{GITHUB_SHA}/docs/operate/RUNBOOKS.md".format_map(os.environ)


def package_chart(version, image_repository, folder, scratch):
    """Packages the chart with the release's image as its default. The same sources give the same bytes."""
    chart = shutil.copytree(ROOT / "deploy/helm/martlet", scratch / "chart")
    values = chart / "values.yaml"
    text = values.read_text().replace('repository: ""', f'repository: "{image_repository}"', 1)
    values.write_text(text.replace(RUNBOOKS_PLACEHOLDER, runbooks_url()))
    # helm copies the times of the files into the archive, and each checkout has other ones.
    for path in [chart, *chart.rglob("*")]:
        os.utime(path, times=(0, 0))
    run("helm", "package", chart, "--version", version, "--app-version", version, "--destination", folder)
    archive = folder / f"martlet-{version}.tgz"
    image = f"{image_repository}:{version}"
    if f'image: "{image}"' not in run("helm", "template", archive):
        raise ReleaseError(f"the packaged chart does not use {image}")
    return archive


def write_checksums(folder):
    names = sorted(path.name for path in folder.iterdir())
    (folder / CHECKSUMS).write_text(run("sha256sum", *names, cwd=folder))


# The registries


class Repository:
    """A repository in an OCI registry."""

    def __init__(self, name, login, scratch):
        self.name = name
        # skopeo, oras and helm all read this format. A password in their arguments would be visible to other users.
        self.login_file = Path(tempfile.mkdtemp(dir=scratch)) / "config.json"
        host = name.split("/")[0]
        # oras and helm look for the login of Docker Hub under its historical name.
        hosts = [host, "https://index.docker.io/v1/"] if host == "docker.io" else [host]
        entry = {"auth": base64.b64encode(login.encode()).decode()}
        self.login_file.write_text(json.dumps({"auths": dict.fromkeys(hosts, entry)}))

    def oras(self, *arguments, **options):
        try:
            return run("oras", *arguments, "--registry-config", self.login_file, **options)
        except ReleaseError as error:
            if str(error).endswith(": not found"):
                raise NotFound(error) from error
            raise

    def manifest(self, tag):
        return json.loads(self.oras("manifest", "fetch", f"{self.name}:{tag}"))

    def descriptor(self, tag):
        """The media type, digest and size of a manifest."""
        return json.loads(self.oras("manifest", "fetch", "--descriptor", f"{self.name}:{tag}"))

    def tags(self):
        return self.oras("repo", "tags", self.name).split()


class PackageIndex:
    """A Python package index, which is read by PEP 503."""

    def __init__(self, index_url, upload_url, login):
        self.project_url = index_url.rstrip("/") + "/martlet/"
        self.upload_url = upload_url
        self.user, self.password = login.split(":", 1)
        # The login is sent only to the index's own host, and only if that asks for it.
        passwords = urllib.request.HTTPPasswordMgrWithDefaultRealm()
        passwords.add_password(None, urllib.parse.urljoin(index_url, "/"), self.user, self.password)
        self.opener = urllib.request.build_opener(urllib.request.HTTPBasicAuthHandler(passwords))

    def get(self, url):
        """Returns the body, and the URL that it came from after redirects."""
        try:
            with self.opener.open(url, timeout=60) as response:
                return response.read(), response.url
        except OSError as error:
            is_absent = isinstance(error, urllib.error.HTTPError) and error.code == 404
            raise (NotFound if is_absent else ReleaseError)(f"cannot read {url}: {error}") from error

    def download(self, name):
        page, page_url = self.get(self.project_url)
        for link in re.findall(r"""href=["']([^"'#]+)""", page.decode()):
            url = urllib.parse.urljoin(page_url, html.unescape(link))
            if urllib.parse.urlsplit(url).path.endswith(f"/{name}"):
                content, _ = self.get(url)
                return content
        raise NotFound(f"{self.project_url} does not list {name}")

    def upload(self, wheel):
        login = {"TWINE_USERNAME": self.user, "TWINE_PASSWORD": self.password}
        options = ["--non-interactive", "--disable-progress-bar", "--repository-url", self.upload_url]
        run("twine", "upload", *options, wheel, env=os.environ | login)


# The artifacts. Each has a `name` and the method `upload`. Its method `matches` says whether the published one has the
# same content, and raises NotFound if there is none.


@dataclass
class Tagged:
    """An artifact in an OCI registry."""

    repository: Repository
    tag: str

    @property
    def name(self):
        return f"{self.repository.name}:{self.tag}"

    def layer_digests(self):
        return [layer["digest"] for layer in self.repository.manifest(self.tag).get("layers", [])]


@dataclass
class Inventory(Tagged):
    """The checksums and the bills of materials, which `oras pull` downloads."""

    folder: Path
    # The media type of each file, by its name.
    files: dict[str, str]

    def matches(self):
        return self.layer_digests() == [digest((self.folder / name).read_bytes()) for name in self.files]

    def upload(self):
        layers = [f"{name}:{media_type}" for name, media_type in self.files.items()]
        self.repository.oras("push", self.name, *layers, cwd=self.folder)


class Image(Tagged):
    """The image for one architecture.

    It is known by the digest of its configuration, which covers the uncompressed layers. The digest of its manifest
    would depend on how the installed skopeo compresses them.
    """

    def __init__(self, repository, version, architecture, archive, scratch):
        super().__init__(repository, tag=f"{version}-{architecture}")
        self.architecture = architecture
        # Debian 12's skopeo fails to read a compressed archive.
        unpacked = scratch / archive.stem
        with gzip.open(archive) as source, unpacked.open("wb") as target:
            shutil.copyfileobj(source, target)
        self.source = f"docker-archive:{unpacked}"
        configuration = run("skopeo", "inspect", "--config", "--raw", self.source)
        self.identity = digest(configuration.encode())
        if json.loads(configuration)["architecture"] != architecture:
            raise ReleaseError(f"{archive.name} holds no image for {architecture}")

    def matches(self):
        return self.repository.manifest(self.tag).get("config", {}).get("digest") == self.identity

    def upload(self):
        # Docker's format, as OCI's has no health check.
        options = ["--quiet", "--format=v2s2", "--dest-authfile", self.repository.login_file]
        run("skopeo", "copy", *options, self.source, f"docker://{self.name}")


@dataclass
class ImageList(Tagged):
    """The manifest list, from which a container engine picks the image for its processor."""

    images: list[Image]

    MEDIA_TYPE = "application/vnd.docker.distribution.manifest.list.v2+json"

    def content(self):
        manifests = [
            self.repository.descriptor(image.tag) | {"platform": {"architecture": image.architecture, "os": "linux"}}
            for image in self.images
        ]
        return {"schemaVersion": 2, "mediaType": self.MEDIA_TYPE, "manifests": manifests}

    def matches(self):
        published = self.repository.manifest(self.tag)
        try:
            return published == self.content()
        except NotFound:
            # The tag is taken, although our images, which are uploaded before their list, are not there.
            return False

    def upload(self):
        self.repository.oras("manifest", "push", self.name, "-", input=json.dumps(self.content()))


@dataclass
class Chart(Tagged):
    archive: Path

    def matches(self):
        return self.layer_digests() == [digest(self.archive.read_bytes())]

    def upload(self):
        # helm appends the chart's name and version.
        parent = self.repository.name.removesuffix("/martlet")
        run("helm", "push", self.archive, f"oci://{parent}", "--registry-config", self.repository.login_file)


@dataclass
class Wheel:
    index: PackageIndex
    path: Path

    @property
    def name(self):
        return self.path.name

    def matches(self):
        return self.index.download(self.name) == self.path.read_bytes()

    def upload(self):
        self.index.upload(self.path)


# The steps


def missing_among(artifacts):
    """Returns the artifacts that are not published yet. Fails if any is published with another content."""
    missing, conflicts = [], []
    for artifact in artifacts:
        try:
            if artifact.matches():
                print(f"{artifact.name} is already published")
            else:
                conflicts.append(f"{artifact.name} is already published with another content")
        except NotFound:
            missing.append(artifact)
    if conflicts:
        advice = "Nothing was uploaded. Repeat the run with the files of the first one, or release a new version."
        raise ReleaseError("\n".join([*conflicts, advice]))
    return missing


def move_latest(repository, version):
    """Points `latest` at the version if it is the highest final one, which a fix for an older series is not."""

    def numbers(tag):
        return [int(number) for number in tag.split(".")]

    if not FINAL_VERSION.fullmatch(version):
        print(f"latest stays, as {version} is a pre-release")
        return
    highest = max(filter(FINAL_VERSION.fullmatch, [version, *repository.tags()]), key=numbers)
    if highest != version:
        print(f"latest stays, as {highest} is higher")
        return
    repository.oras("tag", f"{repository.name}:{version}", "latest")
    print(f"latest is {version}")


def publish(version, folder, dists, scratch):
    settings = os.environ
    repository = Repository(settings["RELEASE_IMAGE"], login=settings["RELEASE_IMAGE_LOGIN"], scratch=scratch)
    charts = Repository(chart_repository(), login=settings["RELEASE_CHARTS_LOGIN"], scratch=scratch)
    index = PackageIndex(
        index_url=settings["RELEASE_WHEEL_INDEX"],
        upload_url=settings["RELEASE_WHEEL_UPLOAD"],
        login=settings["RELEASE_WHEEL_LOGIN"],
    )

    folder.mkdir(parents=True)
    collect(dists, folder)
    images, wheels, inventory = [], [], {CHECKSUMS: "text/plain"}
    for machine, architecture in ARCHITECTURES.items():
        stem = f"martlet-{version}-linux-{machine}"
        archive = only_file(folder, f"{stem}-image.tar.gz")
        images.append(Image(repository, version=version, architecture=architecture, archive=archive, scratch=scratch))
        wheels.append(Wheel(index, path=only_file(folder, f"martlet-*_{machine}.whl")))
        inventory[only_file(folder, f"{stem}.cdx.json").name] = "application/vnd.cyclonedx+json"
    chart = package_chart(version, image_repository=repository.name, folder=folder, scratch=scratch)
    write_checksums(folder)

    # The checksums come first: they cover every file, so after them no run can add files of another build.
    # Nothing is uploaded before what it refers to. The wheels come last, as an index may never give a name back.
    artifacts = [
        Inventory(repository, tag=f"{version}-sbom", folder=folder, files=inventory),
        *images,
        ImageList(repository, tag=version, images=images),
        Chart(charts, tag=version, archive=chart),
        *wheels,
    ]
    for artifact in missing_among(artifacts):
        artifact.upload()
        print(f"{artifact.name} was uploaded", flush=True)
    move_latest(repository, version)


def changelog_section(heading):
    """The text under a heading such as `## 1.2.3 - DATE`. It is empty if there is no such heading."""
    changelog = (ROOT / "CHANGELOG.md").read_text()
    section = re.search(rf"(?ms)^## {re.escape(heading)}(?: [^\n]*)?\n(.*?)(?=^## |\Z)", changelog)
    return section[1].strip() if section else ""


def notes(version):
    is_final = FINAL_VERSION.fullmatch(version)
    changes = changelog_section(version if is_final else "Unreleased")
    if is_final and not changes:
        raise ReleaseError(f"CHANGELOG.md has nothing under the heading {version}")
    return (
        "The lines of docs/start/INSTALL.md install this release with these values:\n\n"
        f"    VERSION={version}\n"
        f"    IMAGE={os.environ['RELEASE_IMAGE']}\n"
        f"    CHARTS={os.environ['RELEASE_CHARTS']}\n"
        f"    INDEX={os.environ['RELEASE_WHEEL_INDEX']}\n\n"
        f"{changes}"
    )


def main(arguments):
    match arguments:
        case ["check"]:
            check_variables(PLACES | LOGINS)
        case ["notes", version]:
            check_variables(PLACES)
            print(notes(version))
        case ["publish", version, folder, *dists] if dists:
            check_variables(PLACES | LOGINS)
            with tempfile.TemporaryDirectory() as scratch:
                publish(version, folder=Path(folder), dists=list(map(Path, dists)), scratch=Path(scratch))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except (ReleaseError, OSError) as error:
        sys.exit(str(error))
