#!/usr/bin/env python3
"""What a release contains of other projects, according to the packages of this machine, which has to be the one that
built it.

components.py licenses program|wheel    prints their licences
components.py sbom VERSION BASE.tar     prints the bill of materials, as CycloneDX
components.py outdated SBOM             fails if Debian has updated a library in the program or in the wheel
"""

import email
import json
import platform
import re
import subprocess
import sys
import tarfile
from pathlib import Path
from urllib.parse import quote

ROOT = Path(__file__).resolve().parents[1]


def output(*command):
    return subprocess.check_output(command, text=True).strip()


def library(name):
    return Path(f"/usr/lib/{platform.machine()}-linux-gnu/{name}")


def records(text):
    return [email.message_from_string(record) for record in text.strip().split("\n\n")]


def owners(files):
    """dpkg's records of the packages with these files. It knows some of /usr/lib as /lib."""
    names = {output("dpkg", "--search", "*" + str(file).removeprefix("/usr")).split(": ")[0] for file in files}
    return records(output("dpkg", "--status", *sorted(names)))


def in_program():
    linked = re.findall(r'":(lib\w+\.a)"', (ROOT / "Package.swift").read_text())
    embedded = [
        file for source in ROOT.glob("Sources/**/*.c") for file in re.findall(r'#embed "(/usr/.+)"', source.read_text())
    ]
    linked_by_make = [file.resolve() for file in ROOT.glob(".build/static-libraries/*.a")]
    return owners([*map(library, linked), *linked_by_make, *embedded])


def in_wheel():
    server = library("libmicrohttpd.so.12")
    return owners(
        [server, *(file for file in re.findall(r"=> (\S+)", output("ldd", server)) if "/libc.so" not in file)]
    )


def toolchain():
    """Swift's version and directory."""
    facts = json.loads(output("swift", "-print-target-info"))
    return re.search(r"Swift version (\S+)", facts["compilerVersion"])[1], Path(
        facts["paths"]["runtimeResourcePath"]
    ).parents[1]


def licenses(artifact):
    swift, directory = toolchain()
    texts = {f"Swift runtime {swift}": (directory / "share/swift/LICENSE.txt").read_text()}
    for package in in_program() + (in_wheel() if artifact == "wheel" else []):
        name = package["Package"]
        title = f"{name} {package['Version']}, whose source is at https://snapshot.debian.org/binary/{name}/"
        texts[title] = Path(f"/usr/share/doc/{name}/copyright").read_text()
    for common in sorted(Path("/usr/share/common-licenses").iterdir()):
        if any(str(common) in text for text in texts.values()):
            texts[str(common)] = common.read_text()
    for title, text in texts.items():
        print(f"======== {title}\n\n{text}")


def component(package):
    name, version = package["Package"], package["Version"]
    # Debian's advisories name source packages.
    source = package.get("Source", name).split()[0]
    purl = (
        f"pkg:deb/debian/{quote(name)}@{quote(version)}"
        f"?arch={package['Architecture']}&distro=debian-12&upstream={quote(source)}"
    )
    return {"type": "library", "name": name, "version": version, "purl": purl}


def sbom(version, base):
    with tarfile.open(base) as archive:
        in_image = records(archive.extractfile("./var/lib/dpkg/status").read().decode())
    swift, _ = toolchain()
    runtime = {
        "type": "library",
        "name": "swift-runtime",
        "version": swift,
        "purl": f"pkg:github/swiftlang/swift@swift-{swift}-RELEASE",
    }
    martlet = {
        "type": "application",
        "name": "martlet",
        "version": version,
        "licenses": [{"license": {"id": "Apache-2.0"}}],
    }
    print(
        json.dumps(
            {
                "bomFormat": "CycloneDX",
                "specVersion": "1.6",
                "metadata": {"component": martlet},
                "components": [
                    {"type": "application", "name": "program", "components": [runtime, *map(component, in_program())]},
                    {"type": "library", "name": "wheel", "components": [*map(component, in_wheel())]},
                    {"type": "container", "name": "image", "components": [*map(component, in_image)]},
                ],
            },
            indent=1,
        )
    )


def outdated(path):
    parts = {part["name"]: part["components"] for part in json.loads(Path(path).read_text())["components"]}
    released = {
        each["name"]: each["version"]
        for each in parts["program"] + parts["wheel"]
        if each["purl"].startswith("pkg:deb/")
    }
    updates = []
    for package in records(output("apt-cache", "show", "--no-all-versions", *released)):
        name, current = package["Package"], package["Version"]
        if subprocess.run(["dpkg", "--compare-versions", current, "gt", released[name]]).returncode == 0:
            updates.append(f"{name}: the release has {released[name]}, Debian has {current}")
    sys.exit("\n".join(updates) or 0)


if __name__ == "__main__":
    commands = {"licenses": licenses, "sbom": sbom, "outdated": outdated}
    if len(sys.argv) < 3 or sys.argv[1] not in commands:
        sys.exit(__doc__)
    commands[sys.argv[1]](*sys.argv[2:])
