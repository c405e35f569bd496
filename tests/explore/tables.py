"""Reads the product's tables: from the binary where it prints them, or else from the source."""

import collections
import functools
import re

from leveret_broker import ROOT, tables

Route = collections.namedtuple("Route", "verb path fields required query")
# `kind` is integer, text, boolean, age or anything. `types` names the queue types that accept it.
Rule = collections.namedtuple("Rule", "kind words bounds types needs")
# `words` is what a part of a usage line consists of: literal words and `<placeholders>`.
UsagePart = collections.namedtuple("UsagePart", "optional alternatives")

_WORD = r'"([A-Za-z][\w-]*)"'


class UnreadableTable(Exception):
    pass


def checked(name, table, *expected):
    """Fails unless the table has rows that are known to exist, so it cannot be silently empty."""
    missing = [row for row in expected if row not in table]
    if missing:
        raise UnreadableTable(f"tests/explore/tables.py cannot read the {name}: no {missing}")
    return table


def source(*patterns):
    """Returns the code of all files that match, without comments and includes."""
    files = sorted(file for pattern in patterns for file in ROOT.glob(pattern))
    if not files:
        raise UnreadableTable(f"no file matches {patterns}")
    return re.sub(r"^\s*(//|#include).*", "", "\n".join(file.read_text() for file in files),
                  flags=re.M)


def words(text, pattern=_WORD):
    return sorted(set(re.findall(pattern, text)))


def array(text, name):
    found = re.search(rf"\b{name}(?:\[\])? = \{{(.*?)\}};\n(?=\n|\S)", text, re.S)
    if not found:
        raise UnreadableTable(f"the table {name} is gone")
    return found[1]


def with_callees(text, code, indent=""):
    """Returns `code` and the functions of `text` that it names, directly or through others."""
    functions = collections.defaultdict(str)
    for found in re.finditer(
            rf"^{indent}\w[^\n(;=]*?\b(\w+)\([^;{{]*\{{(?:[^\n]*\}}$|.*?^{indent}\}}$)",
            text, re.M | re.S):
        functions[found[1]] += found[0]
    pending = [code]
    while pending:
        for name in re.findall(r"(?<![.:>\"\w])\w+(?=[(<}]|$)", pending.pop()):
            if name in functions:
                pending.append(functions.pop(name))
                code += pending[-1]
    return code


def field_kinds(code):
    """Returns the words in `code`, each with the kind that its accessor implies, or None."""
    kinds = dict.fromkeys(words(code))
    for accessor, name in re.findall(r"(\w+)\((?:\w+, |\w+ \+ |spelling\([^)]*, )?" + _WORD, code):
        for pattern, kind in (("flag", "boolean"), ("number", "integer"), ("table|object", "table"),
                              ("texts|words|array", "list"), ("text", "text")):
            if re.search(pattern, accessor):
                kinds[name] = kinds[name] or kind
    return kinds


@functools.cache
def routes():
    """No table has the fields that a route reads, so they come from the source of its handler."""
    found = []
    for file in sorted([*(ROOT / "broker").rglob("*_controller.cc"),
                        *ROOT.glob("broker/*/endpoints.cc")]):
        text = source(str(file.relative_to(ROOT)))
        constants = dict(re.findall(r'string_view (\w+)\s*=\s*"([^"]*)"', text))
        rows = re.findall(
            r'\{\s*(?:http::)?Verb::(\w+),\s*("[^"]+"|\w+),\s*[\w:]+,\s*([^}]*)', text)
        if len(rows) != len(re.findall(r"\{\s*(?:http::)?Verb::\w+,", text)):
            raise UnreadableTable(f"{file} has a route in an unknown form")
        for verb, path, handler in rows:
            code = with_callees(text, handler)
            found.append(Route(
                {"del": "DELETE"}.get(verb, verb.upper()), constants.get(path, path.strip('"')),
                field_kinds(code), words("".join(re.findall(r"require\(\{(.*?)\}", code, re.S))),
                words(code, r"query\.\w+\(" + _WORD)))
    checked("routes", [route[:2] for route in found],
            *((row["method"], row["path"]) for row in tables()["routes"]))
    fields = {(route.verb, route.path, field) for route in found for field in route.fields}
    checked("routes", fields, ("PUT", "/queues/{vhost}/{queue}", "arguments"),
            ("POST", "/queues/{vhost}/{queue}/move", "where_it_died"))
    return found


@functools.cache
def list_options():
    """Returns the query parameters that every list accepts."""
    return checked("list options", words(source("broker/management/api/shape.cc")), "page", "sort")


@functools.cache
def definition_sections():
    """Returns the fields of each list in a definitions file."""
    text = source("broker/management/json/*definition*.cc")
    sections = {name: field_kinds(with_callees(text, code, "    ")) for name, code in
                re.findall(r'each\("(\w+)",(.*?\}\);)$', text, re.S | re.M)}
    checked("fields of definitions", sections.get("queues", ()), "durable")
    return sections


def _rules(table):
    """An argument that RabbitMQ 3.10 does not know accepts any value."""
    return {row["name"]: Rule(row["value"].replace("none", "anything"), row["words"],
                              [bound for bound in row.get("range", ()) if 0 < bound < 2 ** 62],
                              row["queue_types"], row.get("needs"))
            for row in tables()[table]}


@functools.cache
def queue_rules():
    """Returns the rules of queue arguments and of policy keys, each by name."""
    return _rules("queue_arguments"), _rules("policy_keys")


@functools.cache
def exchange_types():
    text = source("broker/management/controllers/node_controller.cc")
    listed = words(array(source("broker/core/topology/exchange.cc"), "kTypes"))
    return checked("exchange types", sorted({*listed, *words(text, r'"(x-[\w-]+)"')}),
                   "topic", "x-delayed-message")


def _extensions(*patterns):
    names = words(source(*patterns), r'"(x-[a-z-]*[a-z]|B?CC|hash-\w+|alternate-exchange)"')
    return [name for name in names if name not in exchange_types()]


@functools.cache
def other_arguments():
    """Returns the arguments of exchanges, bindings and consumers."""
    names = _extensions("broker/core/topology/*", "broker/core/stream/*", "broker/core/methods/*",
                        "broker/core/message/stream_offset.h")
    return checked("arguments", [name for name in names if name not in queue_rules()[0]],
                   "x-match", "x-priority", "x-stream-offset", "alternate-exchange")


@functools.cache
def headers():
    return checked("headers", _extensions(
        "broker/core/message/*", "broker/core/delivery/*", "broker/sqs/wire/message_form.cc",
        "broker/links/*/hops.cc", "broker/links/shovel/*", "broker/links/drain/*"),
        "CC", "x-death", "x-delay", "x-received-from")


@functools.cache
def stomp_headers():
    """Returns the headers that describe a message, a queue or a consumer."""
    properties = words(array(source("broker/stomp/message_headers.cc"), "kPropertyHeaders"))
    others = words(source("broker/stomp/queue_headers.cc"),
                   r'(?:"(?=x-)|flag\(")([\w-]+)"')
    return checked("STOMP headers", sorted({*properties, *others, "prefetch-count"}),
                   "priority", "x-expires", "durable")


@functools.cache
def header_fields():
    """Returns the keys inside the tables of headers such as x-death."""
    text = source("broker/core/message/death_headers.cc", "broker/links/*/hops.cc")
    return checked("fields of headers", words(text), "routing-keys", "count")


@functools.cache
def parameter_names():
    """Returns the components of parameters, and the global parameters that have an effect."""
    text = source("broker/**/*.h")
    components = words(text, r"k\w+Component = " + _WORD)
    components += words(source("broker/management/json/*.cc"), r"component == " + _WORD)
    return (checked("components", sorted(set(components)), "shovel", "sqs-key", "vhost-limits"),
            checked("global parameters", words(text, r"k\w+Parameter = " + _WORD), "cluster_name"))


@functools.cache
def link_keys(folder):
    """Returns the keys of a shovel or an upstream, each with its kind or its words."""
    text = source(f"broker/links/{folder}/*.cc", "broker/links/runtime/parameter_reader.cc")
    keys = {}
    kinds = field_kinds(text)
    pattern = (r"(?:reader\.\w+|\bchoice|\bnumber|\bspelling)\((prefix \+ |(?:spelling\()?reader, "
               r'"\w+-", )?' + _WORD + r"(?:, \{(.*?)\})?")
    for prefix, key, choices in re.findall(pattern, text):
        for start in ("src-", "dest-") if "prefix" in prefix else words(prefix) or [""]:
            keys[start + key] = words(choices) or kinds[key]
    return checked(f"keys of {folder}", keys, "ack-mode", "reconnect-delay",
                   "src-queue" if folder == "shovel" else "max-hops")


@functools.cache
def sqs_actions():
    """Returns the fields of each action."""
    text = source("broker/sqs/wire/read_*.cc")
    rows = re.split(r'^    \{"(\w+)",', array(text, "kReaders"), flags=re.M)[1:]
    actions = {}
    for name, code in zip(rows[::2], rows[1::2]):
        code = with_callees(text, code)
        read = words(code, r"(?:[Ff]ields(?:\([^\n]*\))?\.\w+\(|_field\(fields, )" + _WORD)
        actions[name] = {field: field_kinds(code)[field] for field in read}
    checked("SQS fields", checked("SQS actions", actions, "SendMessage")["SendMessage"],
            "QueueUrl", "MessageBody")
    return actions


@functools.cache
def sqs_attributes():
    """Returns each attribute of a queue with its kind and the values that its row names."""
    rows = re.findall(r'\{"(\w+)", Kind::(\w+)(.*)\}',
                      array(source("broker/sqs/queues/*.cc"), "kAttributeRules"))
    return checked("SQS attributes", {
        name: (kind, re.findall(r'"(\w+)"', rest)) for name, kind, rest in rows}, "RedrivePolicy")


def verbs():
    return [verb["name"] for verb in tables()["verbs"]]


@functools.cache
def usage(name):
    """Returns the parts of the verb's usage line, and its columns."""
    verb = next(verb for verb in tables()["verbs"] if verb["name"] == name)
    parts = []
    for optional, required in re.findall(r"\[((?:[^][]|\[[^]]*\])*)\]|([^][]+)", verb["usage"]):
        tokens = re.findall(r'"<.*>"|<[^>]*>|\||[\w-]+', optional or required)
        alternatives = [[]]
        for token in tokens:
            if token == "|":
                alternatives.append([])
            else:
                alternatives[-1].append(token.strip('"'))
        if tokens:
            parts.append(UsagePart(bool(optional), alternatives))
    return parts, verb["columns"]
