"""Makes the Markdown of the references of commands and settings."""

import re

from testkit.command_help import all_helps


def command_pages():
    """The text of each page by its path. A command such as `martlet topic` has one page with all its subcommands."""
    pages = {}
    for words, text in all_helps().items():
        path = f"commands/{words[0] if words else 'index'}.md"
        heading = "##" if path in pages else "#"
        first_line, details = text.split("\n\n", 1)
        summary = first_line.split(": ", 1)[1]
        name = " ".join(["martlet", *words])
        pages[path] = pages.get(path, "") + f"{heading} {name}\n\n{summary}\n\n```text\n{details}```\n\n"
    return pages


def settings_as_sections(markdown):
    """Turns each row of the tables of settings into a section, which a search can lead to."""
    return re.sub(r"(?m)(^\|.*\n)+", lambda table: rows_as_sections(table[0]), markdown)


def rows_as_sections(table):
    header, _rule, *rows = map(cells, table.splitlines())
    sections = []
    for name, *facts, description in rows:
        labelled = [f"*{label}:* {fact}" for label, fact in zip(header[1:], facts) if fact]
        sections.append(f"### {name}\n\n{description}\n\n{' · '.join(labelled)}\n\n")
    return "".join(sections)


def cells(row):
    return [cell.strip() for cell in re.split(r"(?<!\\)\|", row)[1:-1]]
