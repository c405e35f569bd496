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

from leveret_broker import LEVERET, ROOT, spawn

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


def strings_of(text):
    """constexpr std::string_view kName = "..."; by name."""
    return dict(re.findall(
        r'constexpr std::string_view (\w+)\s*=\s*"([^"]*)"', text))


def routes():
    """(path, who may) -> methods, in the order of the code."""
    found = {}
    for file in sorted((ROOT / "broker/management").rglob("*_controller.cc")):
        text = file.read_text()
        names = strings_of(text)
        access = dict(re.findall(
            r"constexpr Access (\w+) = Access::(\w+)", text))
        for verb, path, who in re.findall(
                r'\{\s*Verb::(\w+),\s*("[^"]+"|\w+),\s*(?:Access::)?(\w+),',
                text):
            path = names.get(path, path.strip('"'))
            key = path, WHO[access.get(who, who)]
            found.setdefault(key, []).append(
                {"del": "DELETE"}.get(verb, verb.upper()))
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


def idle_keys():
    """reason -> keys, of accepted_keys.cc."""
    text = (ROOT / "broker/config/keys/accepted_keys.cc").read_text()
    reasons = {}
    names = strings_of(text)
    start = text.index("kIdle[]")
    rows = text[start:text.index("};", start)]
    for key, because in re.findall(r'\{"([^"]+)",\s*("[^"]+"|\w+)\}', rows):
        reason = names.get(because, because.strip('"'))
        reasons.setdefault(reason, []).append(key)
    for name, keys in re.findall(
            r"std::string_view (\w+)\[\] = \{(.*?)\}", text, re.S):
        part = re.search(
            r'\{(?:"[^"]*"|\w+), ("[^"]*"|\w+), ' + name + r"\}", text)
        reason = names.get(part[1], part[1].strip('"'))
        reasons.setdefault(reason, []).extend(re.findall(r'"([^"]+)"', keys))
    return reasons


def idle_rows(old):
    """Keys with the same note share a row. A new key starts with the reason from its warning."""
    notes = notes_of(old)
    rows = {}
    for reason, keys in idle_keys().items():
        for key in (one.replace("$", "N") for one in keys):
            rows.setdefault(notes.get(key, reason), set()).add(key)
    yield "| keys | because |"
    yield "|---|---|"
    for keys, note in sorted((sorted(keys), note) for note, keys in rows.items()):
        yield f"| {' '.join(f'`{key}`' for key in keys)} | {note} |"


def keys():
    """Of the configuration, with an effect; those of discovery apart."""
    found = set()
    for file in (ROOT / "broker/config").rglob("*key_rules.cc"):
        prefix = "ssl_options." if file.name == "tls_key_rules.cc" else ""
        for key in re.findall(
                r'^\s*\{"([a-z][\w.$]*)",(?!\s*"[a-z_.]+"\},?\n\s*\{?")',
                file.read_text(), re.M):
            found.add(prefix + key.replace("$", "N"))
    return found


def discovery_keys():
    """Page -> the keys with an effect that it must have."""
    places = {"registry": "discovery", "http_settings": "discovery/etcd",
              "kubernetes": "discovery/k8s"}
    found = {}
    for file in sorted((ROOT / "cluster/discovery").glob("*.cc")):
        specs = re.findall(r"\{\.name = (\"[^{}]*)\}", file.read_text())
        names = {re.match('"([^"]+)"', one)[1] for one in specs
                 if ".idle" not in one and ".meant" not in one}
        if names:
            place = places.get(file.stem, "discovery/" + file.stem)
            found[DOCS / f"{place}.md"] = found.get(
                DOCS / f"{place}.md", set()) | names
    return found


def variables():
    """Page -> the environment's variables that it must have."""
    texts = [file.read_text() for file in (ROOT / "broker/config").rglob("*.cc")]
    found = {DOCS / "configuration.md": set(re.findall(
        r'"((?:RABBITMQ|LEVERET)_[A-Z0-9_]*[A-Z0-9])"', "".join(texts)))}
    # The names in optional_parts.cc are CMake's options.
    found[DOCS / "configuration.md"] -= set(re.findall(
        r'"(LEVERET_\w+)"', (ROOT / "broker/config/feature.cc").read_text()))
    for page in discovery_keys():
        source = {"k8s": "kubernetes", "discovery": "registry"}.get(
            page.stem, page.stem)
        text = (ROOT / f"cluster/discovery/{source}.cc").read_text()
        found[page] = set(re.findall(r'\.environment = "([^"]+)"', text))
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
