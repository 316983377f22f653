"""The list of the console's files in the program."""

import re

from testkit.paths import ROOT

FOLDER = ROOT / "Sources/Features/Console/CConsoleFiles"


def test_no_address_begins_at_the_root():
    """A proxy may serve the console under a path."""
    files = [FOLDER / "openapi.json", *(FOLDER / "web").rglob("*.*")]
    assert [path.name for path in files if re.search(r"""["'`(]/(console|api)/""", path.read_text())] == []


def test_every_file_is_embedded_at_its_address():
    source = (FOLDER / "files.c").read_text()
    files = dict(re.findall(r'(\w+)\[\] = \{\n#embed "web/(.+)"', source))
    served = {
        address: files[name] for address, name in re.findall(r'FILE_AT\("(.+)", (\w+)\)', source) if name in files
    }
    present = [str(path.relative_to(FOLDER / "web")) for path in (FOLDER / "web").rglob("[!.]*") if path.is_file()]
    assert served == {"/index.html" if name == "index.html" else f"/console/{name}": name for name in present}
