#!/usr/bin/env python3
"""The tables of docs/ that follow from the code.

A page holds such a table between `<!-- generated: NAME -->`, `<!-- end -->`.
`manual_reference.py --write` makes all of them anew; of the tables of routes and
of keys without effect it keeps the last column, which people write.
"""

import re
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path

from leveret_broker import LEVERET, ROOT, spawn, tables

DOCS = ROOT / "docs"
MARK = re.compile(
    r"(<!-- generated: ([\w ]+) -->\n)(.*?)(<!-- end -->)", re.S)
WHO = {
    "open": "none; no login",
    "manager": "`management`",
    "vhost": r"`management`\*",
    "visible_vhost": r"`management`\*",
    "policymaker": "`policymaker`",
    "monitor": "`monitoring`",
    "administrator": "`administrator`",
}
# A metric belongs to the first subject whose pattern matches its name.
SUBJECTS = {
    "messages": "_global_messages_|_message_size_",
    "queues": "^rabbitmq_queue",
    "streams": "_stream_",
    "exchanges": "_exchange",
    "channels": "_channel",
    "clients": "_connection|_auth_|_consumer|_publishers",
    "links": "_shovel_|_federation_|_link_",
    "cluster": "_raft_|_cluster_",
    "node": "",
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
        note = notes.get(path) or "as in RabbitMQ"
        rows.setdefault(f"{' '.join(access.values())} | {tags} | {note}",
                        []).append(f"`{path}`")
    yield "| paths below `/api` | methods | required tag | notes |"
    yield "|---|---|---|---|"
    for rest, names in rows.items():
        yield f"| {' '.join(names)} | {rest} |"


def idle_rows(old):
    """Keys with the same note share a row. A new key starts with the reason from its warning."""
    notes = notes_of(old)
    rows = {}
    for row in tables()["ignored_keys"]:
        key = row["key"].replace("$", "N")
        rows.setdefault(notes.get(key, row["because"]), set()).add(key)
    yield "| keys | because |"
    yield "|---|---|"
    for keys, note in sorted((sorted(keys), note) for note, keys in rows.items()):
        yield f"| {' '.join(f'`{key}`' for key in keys)} | {note} |"


def keys():
    """Returns the keys with an effect. Those that features share are documented once."""
    return {row["key"].replace("$", "N") for row in tables()["keys"]
            if row["section"] in ("", "ssl_options")}


def discovery_rows():
    """Yields each key of discovery with the page that describes it."""
    for row in tables()["discovery_keys"]:
        yield DOCS / f"discovery/{row['mechanism']}.md".replace("/.md", ".md"), row


def discovery_keys():
    """Page -> the keys with an effect that it must have."""
    found = {}
    for page, row in discovery_rows():
        if not row["is_ignored"] and not row["alias_of"]:
            found.setdefault(page, set()).add(row["key"])
    return found


def variables():
    """Page -> the environment's variables that it must have."""
    texts = [file.read_text() for file in (ROOT / "broker/config").rglob("*.cc")]
    found = {DOCS / "configuration.md": set(re.findall(
        r'"((?:RABBITMQ|LEVERET)_[A-Z0-9_]*[A-Z0-9])"', "".join(texts)))}
    # The names of CMake's options look like variables.
    found[DOCS / "configuration.md"] -= set(re.findall(
        r"option\((LEVERET_\w+)", (ROOT / "CMakeLists.txt").read_text()))
    for page, row in discovery_rows():
        if row["variable"]:
            found.setdefault(page, set()).add(row["variable"])
    return found


class Metrics:
    """What a broker tells Prometheus: path -> [(name, type)]."""

    def __init__(self):
        # The node is a cluster of one, because a member has more metrics.
        data = tempfile.TemporaryDirectory()
        process = spawn(
            [LEVERET, "serve", "--isolated", "--data-dir", data.name,
             "--set", "listeners.tcp.default=127.0.0.1:0",
             "--set", "prometheus.tcp.listener=127.0.0.1:0",
             "--set", "cluster.listener=127.0.0.1:0", "--set", "cluster.secret=secret"],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        try:
            for line in process.stdout:
                if line.startswith("listening prometheus://"):
                    self.address = "http://" + line.split("//")[1].strip()
                if line.startswith("Server startup complete"):
                    break
            self.totals = self.families("/metrics")
            self.objects = [one for one in self.families("/metrics/per-object")
                            if one not in self.totals]
        finally:
            process.terminate()
            process.stdout.close()
            process.wait()
            data.cleanup()

    @staticmethod
    def names():
        """Of the groups, as the code has them."""
        text = "".join(file.read_text() for file in sorted(
            (ROOT / "broker/metrics").glob("*.cc")))
        return sorted(set(re.findall(
            r'"(\w+_metrics|queue_consumer_count)"', text)))

    def families(self, path):
        with urllib.request.urlopen(self.address + path) as answer:
            text = answer.read().decode()
        return re.findall(r"^# TYPE (\S+) (\S+)", text, re.M)


def metric_rows(families):
    """Lists the metrics by subject, with the type where the name does not imply it."""
    rows = {subject: [] for subject in SUBJECTS}
    for name, kind in families:
        implied = "counter" if name.endswith("_total") else "gauge"
        subject = next(one for one, pattern in SUBJECTS.items() if re.search(pattern, name))
        rows[subject].append(f"`{name}`" + ("" if kind == implied else f" ({kind})"))
    yield "| subject | metrics |"
    yield "|---|---|"
    for subject, names in rows.items():
        if names:
            yield f"| {subject} | {' '.join(names)} |"


def made_anew(text):
    """The page with its tables as the code has them."""
    metrics = Metrics() if "<!-- generated: metrics" in text else None
    makers = {
        "routes": route_rows,
        "keys without effect": idle_rows,
        "metrics": lambda _: metric_rows(metrics.totals),
        "metrics of objects": lambda _: metric_rows(metrics.objects),
        "metrics by group": lambda _: [" ".join(f"`{name}`" for name in Metrics.names())],
    }
    return MARK.sub(
        lambda found: found[1] + "".join(
            line + "\n" for line in makers[found[2]](found[3])) + found[4],
        text)


def pages():
    return [page for page in sorted(DOCS.rglob("*.md"))
            if MARK.search(page.read_text())]


def main():
    for page in pages():
        text = made_anew(page.read_text())
        if text != page.read_text() and "--write" in sys.argv:
            page.write_text(text)
            print("written:", Path(page).relative_to(ROOT))


if __name__ == "__main__":
    main()
