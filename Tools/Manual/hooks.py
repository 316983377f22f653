"""The hooks by which MkDocs builds the manual from the files of the repository. README.md has the rules."""

import logging
import os
import re
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

from markdown import Extension
from markdown.treeprocessors import Treeprocessor
from mkdocs.structure.files import File
from mkdocs.utils import get_relative_url

import references
from testkit.pages import anchor_of, anchors

ROOT = Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
DOCUMENT_PATTERNS = ["docs/**/*.*", "Examples/*/*.svg"]
SETTINGS = "docs/operate/CONFIGURATION.md"
MERMAID = ROOT / ".build/mermaid/mermaid.min.js"
DOCC_ARCHIVE = ROOT / ".build/client-docs"
DOCC_FOLDER = "swift"
SOURCE_URL = os.environ.get("MANUAL_SOURCE_URL") or ROOT.as_uri()

# A warning fails the build.
log = logging.getLogger("mkdocs.hooks")


def resolve(path, page):
    """Turns a path that is relative to a page into one from the repository's root."""
    return os.path.normpath(Path(page).parent / path)


def listed_files(text):
    """The targets of the links in a part of the index, except for those to a heading."""
    return [resolve(path, INDEX) for path in re.findall(r"\]\(([^):#]+)\)", text)]


def navigation(text, level):
    """The pages that a part of the index lists, with a section for each heading of this level."""
    introduction, *sections = re.split(rf"(?m)^{'#' * level} ", text)
    entries = [path for path in listed_files(introduction) if path.endswith(".md")]
    for section in sections:
        title, body = section.split("\n", 1)
        entries.append({title: navigation(body, level + 1)})
    return entries


def docc_page(path):
    """The address in the site of what DocC has made of an article, or None."""
    article = re.search(r"(\w+)\.docc/(\w+)\.md$", path.lower())
    if not article:
        return None
    module, name = article.groups()
    page = f"documentation/{module}" if name == module else f"documentation/{module}/{name}"
    return f"{DOCC_FOLDER}/{page}/" if (DOCC_ARCHIVE / f"data/{page}.json").exists() else None


class RepositoryLinks(Extension, Treeprocessor):
    """Checks and redirects the links to files that the site lacks. MkDocs checks the other links."""

    def begin_page(self, page, files, site_url):
        self.page = page
        self.files = files
        self.site_url = site_url

    def extendMarkdown(self, md):
        # It runs after the links have been parsed (20), and before MkDocs checks them (0).
        md.treeprocessors.register(self, "repository_links", priority=1)

    def run(self, root):
        for link in root.iter("a"):
            link.set("href", self.redirect(link.get("href")))

    def redirect(self, href):
        url = urlsplit(href)
        if url.scheme or not url.path:
            return href
        path = resolve(url.path, self.page)
        if self.files.get_file_from_path(path):
            return href
        target = (ROOT / path).resolve()
        if not target.exists() or not target.is_relative_to(ROOT):
            log.warning(f"{self.page} links to '{href}', but the repository has no such file.")
        elif url.fragment and url.fragment not in anchors(target):
            log.warning(f"{self.page} links to '{href}', but that file has no such heading.")
        if url.fragment:
            return f"{SOURCE_URL}/{path}#{url.fragment}"
        article = docc_page(path)
        return self.site_url + article if article else f"{SOURCE_URL}/{path}"


repository_links = RepositoryLinks()


def on_config(config):
    config.markdown_extensions.append(repository_links)
    config.mdx_configs["toc"]["slugify"] = lambda heading, _separator: anchor_of(heading)


def on_files(files, config):
    index = (ROOT / INDEX).read_text()
    documents = [str(path.relative_to(ROOT)) for pattern in DOCUMENT_PATTERNS for path in ROOT.glob(pattern)]
    for path in sorted({*documents, *listed_files(index)}):
        files.append(File(path, str(ROOT), config.site_dir, config.use_directory_urls))
    commands = references.command_pages()
    for path, text in commands.items():
        files.append(File.generated(config, path, content=text))
    if MERMAID.exists():
        files.append(File.generated(config, MERMAID.name, abs_src_path=str(MERMAID)))

    config.nav = [*navigation(index, level=2), {"Commands": list(commands)}]
    if DOCC_ARCHIVE.exists():
        config.nav.append({"Swift API": f"{config.site_url}{DOCC_FOLDER}/documentation/"})
    config.nav.append({"Index": INDEX})


def on_page_markdown(markdown, page, config, files):
    repository_links.begin_page(page.file.src_uri, files, config.site_url)
    if page.file.src_uri == SETTINGS:
        markdown = references.settings_as_sections(markdown)
    # GitHub needs a backslash before a bar in a table's code. MkDocs would show it.
    return re.sub(r"(?m)^\|.*", lambda row: row[0].replace(r"\|", "|"), markdown)


def on_page_content(html, page, config, files):
    # The theme downloads Mermaid in the reader's browser, unless the page has loaded it.
    if 'class="mermaid"' in html and MERMAID.exists():
        html += f'<script src="{get_relative_url(MERMAID.name, page.url)}"></script>'
    return html


def on_post_build(config):
    if DOCC_ARCHIVE.exists():
        command = ["docc", "process-archive", "transform-for-static-hosting", DOCC_ARCHIVE]
        command += ["--output-path", Path(config.site_dir, DOCC_FOLDER)]
        command += ["--hosting-base-path", urlsplit(config.site_url).path + DOCC_FOLDER]
        subprocess.run(command, check=True)
