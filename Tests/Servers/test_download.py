"""`make` downloads a missing server from a local HTTP server, and says so when it cannot."""

import hashlib
import http.server
import io
import os
import subprocess
import tarfile
import threading
import zipfile

import pytest

from testkit.paths import ROOT


def archive_of(files):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w:gz") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(f"kafka-1.0/{name}")
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        site = self.server
        site.requests += 1
        self.send_response(site.status)
        self.send_header("Content-Length", len(site.archive) + site.missing_bytes)
        self.end_headers()
        self.wfile.write(site.archive)


class Site(http.server.HTTPServer):
    """Serves one archive, which a list of servers names as Kafka."""

    def __init__(self, folder):
        super().__init__(("127.0.0.1", 0), Handler)
        self.status = 200
        self.missing_bytes = 0
        self.requests = 0
        self.list = folder / "servers.toml"
        self.downloads = folder / "downloads"
        self.publish({"bin/version": b"first", "docs/page": b""})

    def publish(self, files):
        self.serve_as("kafka.tgz", archive_of(files))

    def serve_as(self, name, archive):
        self.archive = archive
        self.list.write_text(f"""
            [kafka]
            title = "Kafka 1.0"
            variable = "KAFKA_HOME"
            links = {{ "kafka" = "." }}
            exclude = ["*/docs"]
            archives.any.url = "http://127.0.0.1:{self.server_port}/{name}"
            archives.any.checksum = "sha512:{hashlib.sha512(self.archive).hexdigest()}"
            """)

    def make(self, *arguments):
        command = ["make", "--assume-old=test-packages", f"SERVER_LIST={self.list}", f"DOWNLOADS={self.downloads}"]
        return subprocess.run(
            [*command, *arguments],
            cwd=ROOT,
            env={"PATH": os.environ["PATH"]},
            capture_output=True,
            text=True,
            timeout=60,
        )

    def unpacked_folders(self):
        return [path for path in self.downloads.iterdir() if path.is_dir()]


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path) as site:
        threading.Thread(target=site.serve_forever, args=[0.01]).start()
        yield site
        site.shutdown()


def test_a_server_is_downloaded_once_for_each_version(site):
    for _ in range(2):
        assert site.make("kafka-home").returncode == 0
    assert site.requests == 1
    assert (site.downloads / "kafka/bin/version").read_text() == "first"
    assert not (site.downloads / "kafka/docs").exists()

    site.publish({"bin/version": b"second"})
    assert site.make("kafka-home").returncode == 0
    assert (site.downloads / "kafka/bin/version").read_text() == "second"


def test_a_zip_file_is_unpacked_like_a_tar_file(site):
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        archive.writestr("kafka-1.0/bin/version", "zipped")
    site.serve_as("kafka.zip", buffer.getvalue())
    assert site.make("kafka-home").returncode == 0
    assert (site.downloads / "kafka/bin/version").read_text() == "zipped"


@pytest.mark.parametrize("home", ["/opt/kafka", ""])
def test_nothing_is_downloaded_if_the_variable_is_set(site, home):
    assert site.make("download-kafka", f"KAFKA_HOME={home}").returncode == 0
    assert site.requests == 0


def test_another_archive_is_not_unpacked(site):
    site.archive = archive_of({"bin/version": b"another"})
    done = site.make("download-kafka")
    assert done.returncode != 0
    assert "Kafka 1.0 was not unpacked: its sha512 checksum is " in done.stderr
    assert site.unpacked_folders() == []


@pytest.mark.parametrize("status, missing_bytes", [(404, 0), (200, 10)])
def test_a_failed_download_is_explained_and_is_an_error_where_the_server_is_required(site, status, missing_bytes):
    site.status = status
    site.missing_bytes = missing_bytes
    done = site.make("download-kafka")
    assert done.returncode == 0
    assert "Cannot download Kafka 1.0: curl: " in done.stderr
    assert "set KAFKA_HOME" in done.stderr
    assert site.unpacked_folders() == []
    assert site.make("download-kafka", "REQUIRE_SERVERS=1").returncode != 0
    assert site.make("kafka-home").returncode != 0
