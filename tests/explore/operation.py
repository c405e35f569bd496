"""What the generators of all entrances share: the state of a seed, and its record."""

import collections

from amqp_client import Refused
from finding import short
from nodes import INSPECTOR
from values import PASSWORD, Values

# The first word in the name of a route, verb or list that is here says what it is about.
SUBJECTS = (("global-parameter", "global"), ("global_parameter", "global"), ("polic", "policy"),
            ("parameter", "parameter"), ("shovel", "parameter"), ("binding", "binding"),
            ("queue", "queue"), ("stream", "queue"), ("exchange", "exchange"), ("user", "user"),
            ("vhost", "vhost"))


def subject_of(name):
    return next((subject for word, subject in SUBJECTS if word in name), None)


def field_for(subject, field):
    """Returns the name under which Values knows a field whose own name is ambiguous."""
    return {("exchange", "type"): "exchange-type", ("queue", "type"): "queue-type",
            ("global", "name"): "global-name"}.get((subject, field), field)


class Run:
    """Holds the nodes, the generator, the open connections and the operations so far."""

    def __init__(self, seed, nodes, settings=()):
        self.nodes = nodes
        self.settings = settings
        self.values = Values(seed, nodes)
        self.history = []
        self.counts = collections.Counter()  # The key is the operation's row and its success.
        self.connections = {}
        self.receipts = collections.defaultdict(list)  # SQS returned these handles, by field.

    def node(self):
        return self.values.rng.choice(self.nodes)

    def user(self):
        return (self.values.text("user"), PASSWORD) if self.values.chance(0.1) else INSPECTOR

    def record(self, *words):
        """Records an operation before it is sent."""
        self.history.append([*words])

    def outcome(self, row, is_accepted, detail=""):
        self.history[-1] += ["->", detail or "ok"]
        self.counts[row, is_accepted] += 1
        return is_accepted

    def last(self, count):
        def shown(word):
            return short(word if isinstance(word, str) and word.isprintable() else ascii(word))

        return [" ".join(map(shown, words)) for words in self.history[-count:]]

    def connection(self, vhost):
        """Returns one of a few connections to the virtual host, or None if it is refused."""
        node, user = self.node(), self.user()
        key = node.name, vhost, user, self.values.rng.randrange(2)
        properties = {"connection_name": self.values.of("connection-name", "text")}
        if key not in self.connections or not self.connections[key].is_open:
            self.record(node.name, "connect", vhost, user[0], properties)
            try:
                self.connections[key] = node.connect(vhost, user, properties)
            except Refused as refusal:
                self.outcome("amqp connect", False, str(refusal))
                return None
            self.connections[key].label = f"{node.name} #{len(self.history)}"
            self.outcome("amqp connect", True, self.connections[key].label)
        return self.connections[key]

    def close_connections(self):
        while self.connections:
            self.connections.popitem()[1].close()
