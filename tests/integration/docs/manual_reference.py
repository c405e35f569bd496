#!/usr/bin/env python3
"""The tables of docs/ and of the man page that follow from the code.

A page holds such a table between `<!-- generated: NAME -->`, `<!-- end -->`.
`manual_reference.py --write` makes all of them anew. Of the table of routes it keeps the last
column, which people write. The meanings of keys and metrics are in meanings.toml.
"""

import re
import sys
from pathlib import Path

import key_reference
import metric_reference
from leveret_broker import ROOT, tables

DOCS = ROOT / "docs"
MAN_PAGE = ROOT / "packaging/share/leveret.1"
MARK = re.compile(
    r'((?:<!--|\.\\") generated: ([\w ]+?)(?: -->)?\n)(.*?)(<!-- end -->|\.\\" end)', re.S)
WHO = {
    "open": "none; no login",
    "manager": "`management`",
    "vhost": r"`management`\*",
    "visible_vhost": r"`management`\*",
    "policymaker": "`policymaker`",
    "monitor": "`monitoring`",
    "administrator": "`administrator`",
}


def routes():
    """(path, who may) -> methods, in the order of the code."""
    found = {}
    for route in tables()["routes"]:
        found.setdefault((route["path"], WHO[route["access"]]), []).append(route["method"])
    return found


def notes_of(table):
    """Maps each name in a table's first column to the text of the row's last column."""
    return {name: note for cell, note in re.findall(
        r"^\| (`[^|]+`) (?:\|.*)?\| ([^|]*?) ?\|$", table, re.M)
        for name in re.findall(r"`([^`]+)`", cell)}


def route_rows(old):
    """Paths with the same methods, tags and note share a row."""
    notes = notes_of(old)
    paths, rows = {}, {}
    for (path, who), verbs in sorted(routes().items()):
        paths.setdefault(path, {})[who] = " ".join(verbs)
    for path, access in paths.items():
        tags = "; ".join(who if len(access) == 1 else f"{verbs}: {who}"
                         for who, verbs in access.items())
        note = notes.get(path, "")
        rows.setdefault(f"{' '.join(access.values())} | {tags} | {note}".rstrip(),
                        []).append(f"`{path}`")
    yield "| paths below `/api` | methods | required tag | notes |"
    yield "|---|---|---|---|"
    for rest, names in rows.items():
        yield f"| {' '.join(names)} | {rest} |"


def verb_lines():
    """Yields the man page's description of the commands of ctl."""
    def roff(text):
        return "\\&" + text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq")

    group = None
    for verb in tables()["verbs"]:
        if verb["group"] != group:
            group = verb["group"]
            yield f".SS {group}"
        yield ".TP"
        yield f"\\fB{verb['name']}\\fR {roff(verb['usage'])}".removesuffix(" \\&")
        yield roff(verb["summary"] + ".")
        for name, meaning in verb["options"].items():
            yield from (".br", roff(f"--{name}: {meaning}."))
        if verb["example"]:
            yield from (".br", roff(f"Example: leveret ctl {verb['name']} {verb['example']}"))


def variables():
    """Returns the environment variables that the configuration reads, besides discovery's."""
    texts = [file.read_text() for file in (ROOT / "broker/config").rglob("*.cc")]
    found = set(re.findall(r'"((?:RABBITMQ|LEVERET)_[A-Z0-9_]*[A-Z0-9])"', "".join(texts)))
    # The names of CMake's options look like variables.
    return found - set(re.findall(r"option\((LEVERET_\w+)", (ROOT / "CMakeLists.txt").read_text()))


def made_anew(text):
    """The page with its tables as the code has them. Raises key_reference.Mismatch."""
    meanings = key_reference.meanings()
    makers = {
        "routes": route_rows,
        "verbs": lambda _: verb_lines(),
        "keys": lambda _: key_reference.key_lines(
            meanings["section"], key_reference.printed_defaults()),
        "refused keys": lambda _: key_reference.refused_lines(),
        "metrics": lambda _: metric_reference.total_lines(meanings["metrics"]),
        "metrics of objects": lambda _: metric_reference.object_lines(meanings["metrics"]),
    }
    return MARK.sub(
        lambda found: found[1] + "".join(
            line + "\n" for line in makers[found[2]](found[3])) + found[4],
        text)


def pages():
    return [page for page in [*sorted(DOCS.rglob("*.md")), MAN_PAGE]
            if MARK.search(page.read_text())]


def main():
    for page in pages():
        text = made_anew(page.read_text())
        if text != page.read_text() and "--write" in sys.argv:
            page.write_text(text)
            print("written:", Path(page).relative_to(ROOT))


if __name__ == "__main__":
    main()
