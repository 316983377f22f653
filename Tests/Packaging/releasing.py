"""What the rehearsal of a release needs: registries on this machine, and placeholders for the files of `make dist`."""

import hashlib
import io
import json
import os
import sys
import tarfile
import zipfile
from contextlib import ExitStack

from packaging.version import Version

from containers import run
from testkit.certificates import Identity
from testkit.paths import ROOT
from testkit.programs import Program
from testkit.reserved_ports import reserve_port

TOOLS = ROOT / ".build/publishing/bin"
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
USER, PASSWORD = "publisher", "a password: with a colon"


class Registries:
    """Debian's docker-registry with TLS, and pypiserver. `environment` has the variables that lead to them."""

    def __init__(self, folder):
        self.folder = folder
        self.port = reserve_port()
        self.index_port = reserve_port()
        authority = Identity(folder)
        self.identity = authority.issue("CN=registry")
        self.environment = os.environ | {
            "PATH": f"{TOOLS}:{os.environ['PATH']}",
            "SSL_CERT_FILE": str(authority.chain_file),
            "HELM_CACHE_HOME": str(folder / "helm"),
            "RELEASE_IMAGE": f"127.0.0.1:{self.port}/team/martlet",
            "RELEASE_CHARTS": f"127.0.0.1:{self.port}/team/charts",
            "RELEASE_WHEEL_UPLOAD": f"http://127.0.0.1:{self.index_port}/",
            "RELEASE_WHEEL_INDEX": f"http://127.0.0.1:{self.index_port}/simple/",
            **{f"RELEASE_{kind}_LOGIN": f"{USER}:{PASSWORD}" for kind in ["IMAGE", "CHARTS", "WHEEL"]},
        }

    def serve(self, needs_login):
        """Runs both servers during a `with` block. They keep their content from one block to the next."""
        # docker-registry reads only bcrypt, for which pypiserver would need another package.
        run("htpasswd", "-cbB", self.folder / "registry-users", USER, PASSWORD)
        run("htpasswd", "-cbs", self.folder / "index-users", USER, PASSWORD)
        configuration = {
            "version": "0.1",
            "storage": {"filesystem": {"rootdirectory": str(self.folder / "registry")}},
            "http": {
                "addr": f"127.0.0.1:{self.port}",
                "tls": {"certificate": str(self.identity.chain_file), "key": str(self.identity.file)},
            },
        }
        if needs_login:
            configuration["auth"] = {"htpasswd": {"realm": "rehearsal", "path": str(self.folder / "registry-users")}}
        (self.folder / "registry.json").write_text(json.dumps(configuration))
        (self.folder / "wheels").mkdir(exist_ok=True)
        index = [
            TOOLS / "pypi-server",
            "run",
            "--host=127.0.0.1",
            f"--port={self.index_port}",
            "--disable-fallback",
            # Only release.py is to keep a wheel from being replaced.
            "--overwrite",
            f"--passwords={self.folder / 'index-users'}",
            f"--authenticate={'update,list,download' if needs_login else 'update'}",
            self.folder / "wheels",
        ]
        with ExitStack() as servers:
            image_registry = servers.enter_context(Program("docker-registry", "serve", self.folder / "registry.json"))
            package_index = servers.enter_context(Program(*index))
            image_registry.wait_for_port(self.port)
            package_index.wait_for_port(self.index_port)
            return servers.pop_all()

    def release(self, *arguments, status=0, **variables):
        """Runs packaging/release.py, and returns what it has printed."""
        script = ROOT / "packaging/release.py"
        return run(sys.executable, script, *arguments, status=status, env=self.environment | variables)

    def tags(self):
        """The digest of each tag, by REPOSITORY:TAG, as the registry has stored it."""
        repositories = self.folder / "registry/docker/registry/v2/repositories"
        return {
            f"{link.parents[4].relative_to(repositories)}:{link.parents[1].name}": link.read_text()
            for link in repositories.glob("**/_manifests/tags/*/current/link")
        }

    def wheels(self):
        """The content of each wheel, by its name."""
        return {path.name: path.read_bytes() for path in (self.folder / "wheels").iterdir()}


def placeholder_dist(folder, version, machine, text="This placeholder holds no program."):
    """Makes the files of `make dist` that are published, with only a text in the image and in the wheel."""
    folder.mkdir(parents=True)
    stem = f"martlet-{version}-linux-{machine}"
    (folder / f"{stem}-image.tar.gz").write_bytes(placeholder_image(ARCHITECTURES[machine], text))
    (folder / f"{stem}.cdx.json").write_text(json.dumps({"bomFormat": "CycloneDX", "specVersion": "1.6"}))
    write_placeholder_wheel(folder, version=Version(version), tag=f"py3-none-manylinux_2_35_{machine}", text=text)
    (folder / "SHA256SUMS").write_text(run("sh", "-c", "sha256sum martlet*", cwd=folder) + "\n")
    return folder


def tar(files, mode="w"):
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode=mode) as archive:
        for name, data in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
    return content.getvalue()


def placeholder_image(architecture, text):
    layer = tar({"PLACEHOLDER": text.encode()})
    configuration = {
        "architecture": architecture,
        "os": "linux",
        "config": {},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "Layers": ["layer.tar"]}]
    files = {
        "manifest.json": json.dumps(manifest).encode(),
        "config.json": json.dumps(configuration).encode(),
        "layer.tar": layer,
    }
    return tar(files, mode="w:gz")


def write_placeholder_wheel(folder, version, tag, text):
    facts = f"martlet-{version}.dist-info"
    with zipfile.ZipFile(folder / f"martlet-{version}-{tag}.whl", "w") as wheel:
        wheel.writestr("martlet/PLACEHOLDER", text)
        wheel.writestr(f"{facts}/METADATA", f"Metadata-Version: 2.1\nName: martlet\nVersion: {version}\n")
        wheel.writestr(f"{facts}/WHEEL", f"Wheel-Version: 1.0\nRoot-Is-Purelib: false\nTag: {tag}\n")
        wheel.writestr(f"{facts}/RECORD", "")
