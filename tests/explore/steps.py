"""Chooses the operations of a seed."""

import amqp_operations
import ctl_operations
import edges
import http_operations
import mqtt_operations
import sqs_operations
import stomp_operations
import tables
from http_client import path_of
from values import PASSWORD

EVERYTHING = dict.fromkeys(("configure", "write", "read"), ".*")
# Each of these sends messages through an object of the kind.
USES = {"queue": [amqp_operations.use_queue] * 4 + [http_operations.use_queue,
                                                    sqs_operations.use_queue],
        "exchange": [amqp_operations.use_exchange, http_operations.use_exchange]}


def furnish(run):
    """Creates the ordinary objects that are missing, so that most operations find theirs."""
    node = run.nodes[0]
    run.record(node.name, "creates the ordinary objects")
    for user, tags in (("u0", "administrator"), ("u1", "policymaker")):
        node.api("PUT", path_of("users", user), {"password": PASSWORD, "tags": tags})
    for vhost in dict.fromkeys(run.values.names["vhost"]):
        node.api("PUT", path_of("vhosts", vhost), {})
        node.api("POST", path_of("definitions", vhost), {
            "exchanges": [{"name": "e0", "type": "fanout"}, {"name": "e1", "type": "topic"}],
            "queues": [{"name": f"q{at}", "durable": True, "arguments": {"x-queue-type": kind}}
                       for at, kind in enumerate(("classic", "quorum", "stream"))],
            "bindings": [{"source": source, "destination": queue, "destination_type": "queue",
                          "routing_key": "#"} for source, queue in (
                              ("e0", "q0"), ("e1", "q1"), ("amq.fanout", "q1"),
                              ("amq.topic", "q2"))]})
        for user in ("inspector", "u0", "u1"):
            node.api("PUT", path_of("permissions", vhost, user), EVERYTHING)


class Steps:
    def __init__(self, run):
        self.run = run
        values = run.values
        routes = list(http_operations.rows())
        verbs = ctl_operations.rows()
        changes = [verb for verb in verbs if tables.usage(verb)[0][1:]]
        # Each entry has a weight, a function and its rows. Rows that take input come more often.
        groups = {
            "methods": (4, amqp_operations.perform, amqp_operations.ROWS),
            "scripts": (1, amqp_operations.run_script, ["close", "exit"]),
            "routes that read": (2, http_operations.perform, [r for r in routes if r[0] == "G"]),
            "routes that write": (5, http_operations.perform, [r for r in routes if r[0] == "P"]),
            "routes that delete": (1, http_operations.perform, [r for r in routes if r[0] == "D"]),
            "verbs": (0.5, ctl_operations.perform, verbs),
            "verbs with arguments": (2, ctl_operations.perform, changes),
            "actions": (2, sqs_operations.perform, list(tables.sqs_actions())),
            "frames": (2, stomp_operations.perform, stomp_operations.ROWS),
            "packets": (2, mqtt_operations.perform, mqtt_operations.ROWS),
            "parameters": (1, http_operations.perform, [r for r in routes if "PUT /param" in r]),
            "policies": (1, http_operations.perform, [r for r in routes if "PUT /polic" in r]),
        }
        self.groups = [(groups[name][0], groups[name][1], values.subset(name, groups[name][2], 0.6))
                       for name in values.subset("groups", groups, 0.75)]
        self.groups += [(3, self._declare, ["queue", "queue", "exchange"]),
                        (2, self._use, list(USES)),
                        (0.2, lambda run, _: http_operations.scrape(run), [None])]

    def perform(self, step):
        run, values = self.run, self.run.values
        values.begin(step)
        _, perform, rows = values.rng.choices(self.groups, [group[0] for group in self.groups])[0]
        if not perform(run, values.rng.choice(rows)) or values.subject not in values.named:
            return
        values.remember()
        # What was accepted is used at once, while it still exists.
        if values.subject in USES:
            names = {**values.named, **values.pinned}
            values.pinned = {kind: names[kind] for kind in ("vhost", values.subject)
                             if isinstance(names.get(kind), str)}
            for kind in [values.subject] * 2:
                self._use(run, kind)

    @staticmethod
    def _declare(run, kind):
        """Declares an object under a name that is free, so that its arguments take effect."""
        values = run.values
        values.pinned["vhost"] = values.text("vhost")
        name = (values.rng.choice(edges.TEXTS) if values.chance(0.25) else
                f"{kind[0]}{values.rng.randint(2, 7)}")
        values.pinned[kind] = values.named[kind] = name
        http_operations.perform(run, f"DELETE /{kind}s/{{vhost}}/{{{kind}}}")
        if values.chance(0.5):
            return amqp_operations.perform(run, f"{kind}.declare")
        return http_operations.perform(run, f"PUT /{kind}s/{{vhost}}/{{{kind}}}")

    @staticmethod
    def _use(run, kind):
        run.values.rng.choice(USES[kind])(run)
