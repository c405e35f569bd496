"""Generates the value of a field from its name, its type and what the operation is about.

Every entrance uses this one generator, so a value that one entrance gets also reaches the others.
"""

import base64
import random
import re

import edges
import tables
from amqp_codec import PROPERTIES
from http_client import quote

PASSWORD = "password"
NAMES = {
    "vhost": ["/"] * 5 + ["v1"],
    "queue": ["q0", "q1", "q2", "q3", "q4", "q5.fifo"],
    "exchange": ["e0"] * 4 + ["e1", "e2", "e3", "amq.fanout", "amq.topic"],
    "user": ["u0", "u1"],
    "policy": ["p0", "p1"],
    "parameter": ["l0", "l1"],
}
# A node may dial the value of such a field, or open it as a file. It never gets a generated edge.
ADDRESS = re.compile(r"\b(ur[il]s?|nodes?|member|host(name)?|address|ip|port|pid(file)?|"
                     r"file|path|dir(ectory)?)\b")
# The first pattern that matches a field's name gives the kind of object that the field names.
NAME_FIELDS = (
    (r"vhost|virtual-host", "vhost"),
    (r"(.*-)?(queue|stream)(-name)?|to|destination|died-in", "queue"),
    (r"(.*-)?exchange|source", "exchange"),
    (r"user(name|-id)?", "user"),
    (r"policy", "policy"),
    (r"parameter|shovel|(federation-)?upstream|access-key", "parameter"),
)
# The first pattern that matches a field's name gives its ordinary values.
WORDS = (
    (r".*pattern|conf(igure)?|write|read", [".*", ".*", ".*", "^q[0-2]", "^e", "(a+)+$"]),
    (r".*(password|passphrase|secret.*)", [PASSWORD]),
    (r"durable", [True] * 5 + [False]),
    (r"passive|exclusive|auto-delete|internal|immediate|predeclared", [False] * 7 + [True]),
    (r"no-ack|requeue", [False, False, True]),
    (r"prefetch-size|reserved-\d", [None]),
    (r"delivery-mode", [2, 2, 2, 1]),
    (r"expiration", ["0", "1", "20", "600000"]),
    (r"expires|consumer-timeout", [200, 600_000, 600_000]),
    (r"reconnect-delay|.*seconds|visibility-timeout", [0, 1]),
    (r"max-age", ["1s", "7D", "PT1S"]),
    (r".*bytes|size", [100, 5000, 1_000_000]),
    (r"delay|priority|.*count|position|from|truncate|max-hops|.*partition.*", [1, 2, 3, 20]),
    (r"stream-offset", ["first", "last", "next", 0, 3, "1h"]),
    (r"match", ["all", "any", "all-with-x", "any-with-x"]),
    (r"hash-property", ["message_id", "correlation_id", "timestamp"]),
    (r"apply-to", ["all", "all", "queues", "exchanges", "quorum_queues", "streams"]),
    (r"limit(-type)?", ["max-connections", "max-queues", "max-channels"]),
    (r"tags?", ["administrator", "policymaker", "monitoring", "management"]),
    (r"kind", ["q", "q", "e"]),
    (r"destination-type", ["queue", "queue", "exchange"]),
    (r"payload-encoding", ["string", "string", "base64"]),
    (r"encoding", ["auto", "base64"]),
    (r"ackmode", ["ack_requeue_true", "ack_requeue_false", "reject_requeue_false"]),
    (r"protocol", ["amqp091", "amqp091", "local", "amqp"]),
    (r"delete-after", ["never", "queue-length", 3]),
    (r"federation-upstream-set", ["all", "l0"]),
    (r"reply-to", ["q0", "amq.rabbitmq.reply-to"]),
    (r"(.*-)?reason", ["expired", "rejected", "maxlen", "delivery_limit"]),
    (r"aws-?account-ids", [["000000000000"]]),
    (r"actions", [["SendMessage"], ["*"]]),
    (r"log-level", ["debug", "info", "error"]),
    (r"unit", ["days", "weeks", "mb"]),
    (r"formatter", ["table", "json", "csv"]),
)
KINDS = {"boolean": [True, False], "integer": [0, 1, 2, 3, 5, 20], "text": ["k0", "k1", "k0.k1"],
         "list": [["k0"], ["k0", "q0"]], "table": [{}, {"k0": "k1"}]}
AMQP_TYPES = {"bit": ("boolean", bool), "table": ("table", dict), "shortstr": ("text", str),
              "longstr": ("text", str)}


def normal(field):
    """Returns one spelling for `x-queue-type`, `queue_type`, `src-queue-type` and `QueueType`."""
    field = re.sub(r"(?<=[a-z])(?=[A-Z])|[_ ]", "-", field).lower()
    return re.sub(r"^(x|src|dest)-", "", field)


class Values:
    def __init__(self, seed, nodes):
        self.seed = seed
        self.nodes = nodes
        self.names = {kind: list(names) for kind, names in NAMES.items()}
        self.base_rate = random.Random(f"{seed} rate").choice([0.005, 0.02, 0.06])
        self.draws = {}
        self.begin("start")

    def begin(self, step):
        """Starts an operation. Its random numbers do not depend on the operations before it."""
        self.rng = random.Random(f"{self.seed} {step}")
        self.subject = None  # The operation is about this kind of object.
        self.named = {}  # The operation has used this name for each kind of object.
        self.pinned = {}  # The operation must use these names.
        self.component = None
        self.target = None  # This field of the operation gets an edge.

    def chance(self, probability):
        return self.rng.random() < probability

    def _seed_has(self, key, share):
        if key not in self.draws:
            self.draws[key] = random.Random(f"{self.seed} {key}").random()
        return self.draws[key] < share

    def subset(self, table, rows, share=0.5):
        """Returns the rows of a table that this seed uses."""
        return [row for row in rows if self._seed_has(f"{table} {row}", share)] or list(rows)

    def some(self, table, rows, most, share=0.5):
        rows = self.subset(table, rows, share)
        return self.rng.sample(rows, min(len(rows), self.rng.randint(0, most)))

    def aim(self, fields):
        """Often picks one of the fields for an edge, so that each field soon meets every edge."""
        if fields and self.chance(0.5):
            self.target = normal(self.rng.choice(fields))
        return fields

    def wants_edge(self, field):
        """A seed gives a few fields many edges, so that the rest of an operation stays valid."""
        rate = 0.4 if self._seed_has(f"edges {field}", 0.15) else self.base_rate
        return field == self.target or self.chance(rate)

    def remember(self):
        """Lets later operations use the name of the object that this one has created."""
        name = self.named.get(self.subject)
        if isinstance(name, str) and name not in self.names[self.subject]:
            self.names[self.subject].append(name)

    def of(self, field, kind=None, hints=(), keep_type=False):
        field = normal(field)
        if ADDRESS.search(field):
            return self.address(field)
        named = self.subject if field == "name" and self.subject in NAMES else next(
            (what for pattern, what in NAME_FIELDS if re.fullmatch(pattern, field)), None)
        # Only the plain field is pinned: a queue's dead-letter exchange is still any exchange.
        if named in self.pinned and "-" not in field:
            return self.pinned[named]
        value = self.rng.choice(self.names[named]) if named else self._ordinary(field, kind, hints)
        if self.wants_edge(field):
            value = edges.edge_like(self.rng, value, keep_type)
        if named:
            self.named.setdefault(named, value)
        return value

    def text(self, field, hints=()):
        value = self.of(field, "text", hints, keep_type=True)
        return value if isinstance(value, str) else str(value)

    def typed(self, field, amqp_type):
        """Returns a value that a field of this AMQP type can carry, or None for its zero."""
        kind, wanted = AMQP_TYPES.get(amqp_type, ("integer", int))
        value = self.of(field, kind, keep_type=True)
        return value if isinstance(value, wanted) else None

    def fields(self, kinds, required=(), share=0.5):
        """Returns an object. The words whose kind is unknown may be fields, or values of fields."""
        hints = [word for word, kind in kinds.items() if kind is None]
        return {field: self.of(field, kind, hints) for field, kind in kinds.items()
                if field in required or self.chance(share if kind else share / 3)}

    def address(self, field):
        """Names only this seed's own nodes, or a file in its folder."""
        node = self.rng.choice(self.nodes)
        if re.search(r"\bur[il]", field):
            host = f"127.0.0.1:{node.ports['amqp']}"
            login = f"{quote(self.text('user'))}:{quote(self.text('password'))}@"
            return f"amqp://{self.rng.choice(['', login + host])}/{quote(self.text('vhost'))}"
        if re.search("pid|file|path|dir", field):
            return str(node.directory / f"{field.split('-')[0]}{self.rng.randrange(2)}")
        if "port" in field:
            return node.ports["amqp"]
        return node.name if re.search("node|member", field) else "127.0.0.1"

    def _ordinary(self, field, kind, hints):
        for pattern, make in STRUCTURES:
            if re.fullmatch(pattern, field):
                return make(self)
        for pattern, words in WORDS:
            if re.fullmatch(pattern, field):
                return self.rng.choice(words)
        if hints and kind in ("text", None) and self.chance(0.7):
            return self.rng.choice(hints)
        return self.rng.choice(KINDS.get(kind) or KINDS[self.rng.choice(["text", "integer"])])

    def by_rule(self, name, rule):
        if rule.bounds and self.chance(0.3):
            return self.rng.choice(rule.bounds) + self.rng.choice([0, 0, 0, 1, -1])
        if rule.words and not self.wants_edge(normal(name)):
            return self.rng.choice(rule.words)
        return self.of(name, {"anything": "integer"}.get(rule.kind, rule.kind))

    def _aim_at_rule(self, rules, names):
        """Free text is picked more often, because it has the most edges that may be accepted."""
        weights = [6 if rules[name].kind == "text" and not rules[name].words else 1
                   for name in names]
        return self.aim(self.rng.choices(names, weights))

    def queue_arguments(self):
        rules = tables.queue_rules()[0]
        kind = self.rng.choice(["classic", *self.subset("types", rules["x-queue-type"].words, 0.7)])
        fitting = [name for name, rule in rules.items() if self.chance(0.01) or kind in rule.types]
        names = self.some("queue arguments", fitting, 5) + self._aim_at_rule(rules, fitting)
        names += [rules[name].needs for name in names if rules[name].needs]
        return {**{name: self.by_rule(name, rules[name]) for name in names}, "x-queue-type": kind}

    def arguments(self):
        if self.subject == "queue":
            return self.queue_arguments()
        names = self.some("arguments", tables.other_arguments(), 2, 0.7)
        names += ["x-delayed-type"] if self.subject == "exchange" else []
        return {name: self.of(name) for name in names}

    def definition(self):
        if self.subject != "policy":
            return self.limits()
        rules = tables.queue_rules()[1]
        names = self.some("policy keys", rules, 3, 0.4) + self._aim_at_rule(rules, list(rules))
        return {name: self.by_rule(name, rules[name]) for name in names}

    def limits(self):
        return {self.text("limit"): self.of("maximum", "integer")}

    def headers(self):
        names = self.aim(self.some("headers", [*tables.headers(), "k0"], 3))
        return {name: self.of(name) for name in names}

    def history(self):
        """Returns a list like those in x-death and x-received-from."""
        keys = ["queue", "reason", *self.some("header fields", tables.header_fields(), 8, 0.8)]
        return [{key: self.of(key) for key in keys} for _ in range(self.rng.randint(1, 2))]

    def properties(self):
        names = ["delivery-mode", "headers", *self.some("properties", PROPERTIES, 3)]
        values = {name: self.typed(name, PROPERTIES[name]) for name in names}
        if "user-id" in values and self.chance(0.9):
            del values["user-id"]
        return values

    def json_properties(self):
        names = ["delivery-mode", "headers", *self.some("properties", PROPERTIES, 3)]
        return {name.replace("-", "_"): self.of(name, "integer" if name == "timestamp" else "text")
                for name in names}

    def routing_key(self):
        return self.rng.choice(["k0", "k0", "k0.k1", "#", "1", self.rng.choice(NAMES["queue"])])

    def choose_component(self):
        components = self.subset("components", tables.parameter_names()[0], 0.7)
        self.component = self.rng.choice(components)
        return self.component

    def link(self, folder, *required):
        keys = tables.link_keys(folder)
        return {key: self.rng.choice(keys[key])
                if isinstance(keys[key], list) and not self.wants_edge(key) else
                self.of(key, keys[key] if isinstance(keys[key], str) else None)
                for key in (*required, *self.some(folder, keys, 3))}

    def parameter_value(self):
        """Returns the value of a parameter of the chosen component, or else of a global one."""
        self.subject = "policy" if self.component == "operator_policy" else self.subject
        ends = [side + self.rng.choice(["queue", "queue", "exchange"])
                for side in ("src-", "dest-")]
        return {
            "shovel": lambda: self.link("shovel", "src-uri", "dest-uri", *ends),
            "federation-upstream": lambda: self.link("federation", "uri"),
            "federation-upstream-set": lambda: [self.link("federation", "upstream")],
            "operator_policy": lambda: {key: self.of(key) for key in ("pattern", "definition")},
            "vhost-limits": self.limits,
            "sqs-key": lambda: {key: self.of(key) for key in ("user", "secret")},
            "sqs-queue": lambda: {key: self.of(key) for key in ("attributes", "queue-tags")},
        }.get(self.component, lambda: self.rng.choice(["durable", "quorum", "k0", 3, {"k0": 1}]))()

    def sqs_attributes(self):
        rows, out = tables.sqs_attributes(), {}
        for name in self.some("SQS attributes", rows, 2):
            kind, words = rows[name]
            if kind == "redrive":
                out[name] = (f'{{"deadLetterTargetArn": "{self.text("arn")}", '
                             f'"maxReceiveCount": {self.text("count")}}}')
            elif kind == "number" and self.wants_edge(name):
                out[name] = str(self.rng.choice(edges.INTEGERS))
            else:
                out[name] = self.text("attribute", words or ["{}"])
        return out

    def sqs_message_attributes(self):
        binary = base64.b64encode(self.rng.randbytes(3)).decode()
        return {self.text("attribute-name", tables.headers()): self.rng.choice([
            {"DataType": self.text("data-type", ["String", "Number", "String.k0"]),
             "StringValue": self.text("string-value", ["1"])},
            {"DataType": "Binary", "BinaryValue": self.text("binary-value", [binary])}])}


# The first pattern that matches a field's name gives the function that makes its ordinary value.
STRUCTURES = (
    (r"arguments|consumer-args", Values.arguments),
    (r"queue-args", Values.queue_arguments),
    (r"definition", Values.definition),
    (r"limits", Values.limits),
    (r"headers", Values.headers),
    (r"(publish-)?properties", Values.json_properties),
    (r"death|received-from|bound-from", Values.history),
    (r"(.*-)?(routing|exchange)-key", Values.routing_key),
    (r"(original-)?b?cc|routing-keys", lambda values: [values.of("routing-key")]),
    (r"component(-name)?", Values.choose_component),
    (r"value", Values.parameter_value),
    (r"global-name", lambda values: values.rng.choice([*tables.parameter_names()[1], "g0"])),
    (r"exchange-type|delayed-type", lambda values: values.rng.choice(
        values.subset("exchange types", tables.exchange_types()))),
    (r"(default-)?queue-type", lambda values: values.rng.choice(
        tables.queue_rules()[0]["x-queue-type"].words)),
    (r"users", lambda values: [values.of("user")]),
    (r"positions", lambda values: [values.of("position"), values.of("position")]),
    (r"payload|(message-)?body", lambda values: f"m{values.rng.getrandbits(48):015}"),
    (r"attributes", Values.sqs_attributes),
    (r"message-(system-)?attributes", Values.sqs_message_attributes),
    (r"(.*-)?attribute-names", lambda values: [values.text("attribute-name", ["All"])]),
    (r"queue-tags", lambda values: {values.text("tag-key"): values.of("tag-value", "text")}),
    (r"(.*-)?arn", lambda values: "arn:aws:sqs:us-east-1:000000000000:" + values.text("queue")),
)
