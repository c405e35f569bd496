"""The reference of all keys, from the binary's tables and defaults and from meanings.toml."""

import functools
import json
import re
import subprocess
import tempfile
import tomllib
from pathlib import Path

from leveret_broker import LEVERET, tables

MEANINGS = Path(__file__).with_name("meanings.toml")
# `leveret config` prints some defaults only for a feature that is in use. It prints them
# even if a file is missing.
FEATURES = ["proxy_protocol=true", "listeners.ssl.1=0", "ssl_options.certfile=unread.pem",
            "cluster.secret=secret", "cluster.tls.mode=required",
            "cluster.tls.cacertfile=unread.pem", "mqtt.enabled=true", "stomp.enabled=true"]
PREFIXES = {"TLS_SERVER": "ssl_options", "TLS_CLIENT": "auth_http.ssl_options",
            "PROTOCOL": "mqtt"}


class Mismatch(Exception):
    """meanings.toml does not fit the binary."""


def meanings():
    return tomllib.loads(MEANINGS.read_text())


def pattern_of(key):
    """Returns a key of the manual as the binary's tables spell it."""
    pattern = re.sub(r"(?<=\.)[A-Z]+(?=\.|$)", "$", key)
    # The table of discovery leaves out the last word of a list or a map.
    return pattern.removesuffix(".$") if key.startswith("cluster_formation.") else pattern


def discovery_key(row):
    return ".".join(filter(None, ["cluster_formation", row["mechanism"], row["key"]]))


def accepted_keys():
    """Returns the patterns of all keys with an effect."""
    return ({row["key"] for row in tables()["keys"] + tables()["feature_keys"]}
            | {discovery_key(row) for row in tables()["discovery_keys"] if not row["is_ignored"]})


@functools.cache
def printed_defaults():
    """Returns key -> value for each default that `leveret config` prints."""
    mechanisms = sorted({row["mechanism"] for row in tables()["discovery_keys"]} - {""})
    probes = [[], FEATURES, *(
        ["cluster.secret=secret", f"cluster_formation.peer_discovery_backend={mechanism}"]
        for mechanism in mechanisms)]
    found = {}
    with tempfile.TemporaryDirectory() as data:
        for settings in probes:
            printed = subprocess.run(
                [LEVERET, "config", "--isolated", "--formatter", "json", "--data-dir", data,
                 *(word for setting in settings for word in ("--set", setting))],
                capture_output=True).stdout
            for row in json.loads(printed):
                if row["source"] == "default":
                    found.setdefault(row["key"], row["value"])
    return found


def printed_default(key, defaults):
    """Returns the default of a key as the manual shows it, or an empty string."""
    pattern = re.sub(r"(?<=\\\.)[A-Z]+(?=\\\.|$)", "[^.]+", re.escape(key))
    found = {name: value for name, value in defaults.items() if re.fullmatch(pattern, name)}
    return ", ".join(f"`{value}`" if name == key or key.endswith(".N") else f"`{name} = {value}`"
                     for name, value in found.items())


def default_of(keys, row, defaults):
    if "computed" in row:
        return row["computed"]
    printed = [shown for key in keys if (shown := printed_default(key, defaults))]
    shown = ", ".join(printed if len(set(printed)) > 1 else printed[:1])
    if shown and row.get("default", shown) != shown:
        raise Mismatch(f"{keys[0]}: the binary's default is {shown}, not {row['default']}")
    return shown or row.get("default", "")


def rows_of(section):
    """Yields the full keys of each row, with the row in its long form."""
    for names, row in section["keys"].items():
        yield ([section.get("prefix", "") + name for name in names.split()],
               row if isinstance(row, dict) else {"meaning": row})


def described_keys(section):
    keys = [key for keys, _ in rows_of(section) for key in keys]
    return keys + [prefix + key.removeprefix("ssl_options") for prefix in section.get("copies", [])
                   for key in keys if key.startswith("ssl_options.")]


def check_keys(sections):
    """Raises Mismatch unless the sections describe exactly the binary's keys, each once."""
    described = [pattern_of(key) for section in sections for key in described_keys(section)]
    for problem, keys in (("lacks", accepted_keys() - set(described)),
                          ("has the stale keys", set(described) - accepted_keys()),
                          ("repeats", {key for key in described if described.count(key) > 1})):
        if keys:
            raise Mismatch(f"{MEANINGS.name} {problem} {sorted(keys)}")


def table(*rows):
    """Yields the lines of a table, whose first row is its head."""
    for number, cells in enumerate(rows):
        yield "|" + "".join(f" {cell} |" if cell else " |" for cell in cells)
        if number == 0:
            yield "|---" * len(cells) + "|"


def quoted(names, separator=", "):
    return separator.join(f"`{name}`" for name in names)


def section_lines(section, defaults):
    variables = {discovery_key(row): row["variable"]
                 for row in tables()["discovery_keys"] if row["variable"]}
    rows = [[quoted(keys), default_of(keys, row, defaults), row["meaning"],
             quoted(filter(None, (variables.get(pattern_of(key)) for key in keys)))]
            for keys, row in rows_of(section)]
    width = 4 if any(row[3] for row in rows) else 3
    yield from (f"## {section['title']}", "")
    if "intro" in section:
        yield from (section["intro"], "")
    yield from table(*(row[:width] for row in [["key", "default", "meaning", "variable"], *rows]))
    if "copies" in section:
        yield ""
        yield ("The other TLS ports take the same options under their own prefixes. For those "
               "ports, replace `ssl_options` in a key with one of these: "
               f"{quoted(section['copies'])}.")
    yield ""


def key_lines(sections, defaults):
    """Yields a list of the sections, and then the sections."""
    check_keys(sections)
    titles = [section["title"] for section in sections] + ["Keys without effect", "Refused keys"]
    yield " · ".join(f"[{title}](#{title.lower().replace(',', '').replace(' ', '-')})"
                     for title in titles)
    yield ""
    for section in sections:
        yield from section_lines(section, defaults)


def shown_key(row):
    """Returns the key with a word for its kind of prefix, if it exists below several."""
    if not row["form"]:
        return row["key"].replace("$", "N")
    keys = {one["key"] for one in tables()["ignored_keys"] + tables()["refused_keys"]}
    kinds = [kind for kind, example in PREFIXES.items() if row["form"].format(example) in keys]
    return row["form"].format("TLS" if kinds == ["TLS_SERVER", "TLS_CLIENT"] else kinds[0])


def refused_lines():
    """Yields the table of the refused keys. Keys with the same remedy share a row."""
    rows = {}
    for row in tables()["refused_keys"]:
        value = f" (`{row['actual_value']}`)" if row["actual_value"] else ""
        rows.setdefault(row["because"], set()).add(f"`{shown_key(row)}`{value}")
    yield from table(["keys", "remedy"], *sorted(
        [", ".join(sorted(keys)), f"{remedy[0].upper()}{remedy[1:]}."]
        for remedy, keys in rows.items()))
