"""The documents can be found: from the index, from each other, and from the sources and messages that name them."""

import re
from collections import Counter

import pytest

from testkit.pages import anchors, prose
from testkit.paths import ROOT

pytestmark = pytest.mark.martlet
DOCS = ROOT / "docs"
FOLDERS = ".github Benchmarks Examples Fuzz Protocol Sources Tests Tools deploy docs findings packaging".split()
# Tests make up these paths.
INVENTED_PATHS = {"docs/Y.md"}


def files_in(folder):
    """All files below the folder, except for what was built there."""
    for path in folder.iterdir():
        if path.is_file():
            yield path
        elif not path.is_symlink() and path.name not in (".build", "__pycache__"):
            yield from files_in(path)


def repository_files():
    yield from (path for path in ROOT.iterdir() if path.is_file())
    for folder in FOLDERS:
        yield from files_in(ROOT / folder)


def links(page):
    """The file and the anchor of each link into the repository. The anchor may be empty."""
    text = re.sub(r"`[^`\n]*`", "", prose(page))
    found = re.findall(r"\]\(([^):#]*)(?:#([^)]*))?\)", text)
    return [(page.parent / (path or page.name), anchor) for path, anchor in found]


def test_the_index_names_every_page_once():
    listed = Counter(links(DOCS / "README.md"))
    pages = set(DOCS.rglob("*.md"))
    assert pages - {page for page, _ in listed} == set()
    assert [link for link, times in listed.items() if times > 1] == []


def test_every_link_leads_to_a_file_and_its_heading():
    broken = [
        f"{page}: {target}#{anchor}"
        for page in repository_files()
        if page.suffix == ".md"
        for target, anchor in links(page)
        if not target.exists() or (anchor and anchor not in anchors(target))
    ]
    assert broken == []


def test_every_document_that_a_file_names_exists():
    missing = [
        f"{file}: {path}"
        for file in repository_files()
        for path in re.findall(r"docs/[\w./-]+\.(?:md|txt|json|yml|png|svg)\b", file.read_text(errors="replace"))
        if path not in INVENTED_PATHS and not (ROOT / path).exists()
    ]
    assert missing == []


def test_each_alert_links_to_its_runbook_and_each_runbook_has_an_alert():
    rules = (DOCS / "operate/prometheus/alerts.yml").read_text()
    alerts = re.findall(r"- alert: (\w+)", rules)
    runbooks = re.findall(r"(?m)^### (.*)", prose(DOCS / "operate/RUNBOOKS.md"))
    assert sorted(runbooks) == sorted(alerts)
    expected_links = [f"https://martlet.example/runbooks#{alert.lower()}" for alert in alerts]
    assert re.findall(r"runbook_url: '(.*)'", rules) == expected_links
