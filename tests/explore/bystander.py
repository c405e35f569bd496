"""The queues of a client that no generated operation names. Nothing may change them."""

import contextlib

from amqp_client import Refused
from finding import Finding, eventually, short
from http_client import path_of

VHOST = "bystander"
QUEUES = ("classic", "quorum", "stream")


class Bystander:
    def __init__(self, node):
        self.sent = {queue: {} for queue in QUEUES}  # Each body has its properties.
        self.confirmed = {queue: [] for queue in QUEUES}
        node.require("PUT", path_of("vhosts", VHOST), {})
        for queue in QUEUES:
            eventually(lambda: self._declare(node, queue))

    @staticmethod
    def _declare(node, queue):
        reply = node.api("PUT", path_of("queues", VHOST, queue),
                         {"durable": True, "arguments": {"x-queue-type": queue}})
        return reply.status >= 300 and f"the bystander cannot declare a queue: {reply.body}"

    def publish(self, node, label):
        """Publishes to each queue. Returns a reason unless all messages were confirmed."""
        try:
            with node.connect(VHOST) as connection:
                connection.call("confirm.select")
                for queue in QUEUES:
                    body = f"message {len(self.sent[queue])} \0\udcff"
                    properties = {"delivery-mode": 2, "message-id": label, "type": "t" * 255}
                    self.sent[queue][body] = properties
                    reply = connection.call(
                        "basic.publish", {"routing-key": queue}, properties, body)
                    if reply.name != "basic.ack":
                        return f"the bystander's publish to {queue} at {node.name} is nacked"
                    self.confirmed[queue].append(body)
        except Refused as refusal:
            return f"the bystander cannot publish at {node.name}: {refusal}"
        return None

    def try_guarded_purge(self, node, guard_node):
        """Runs a script whose purge stands behind a deletion that must be refused."""
        # An alarm may refuse any step.
        with contextlib.suppress(Refused), guard_node.connect(VHOST) as owner:
            guard = owner.call("queue.declare", {"queue": ""}).fields["queue"]
            owner.call("confirm.select")
            if owner.call("basic.publish", {"routing-key": guard}).name == "basic.ack":
                with node.connect(VHOST) as script:
                    script.pipeline([
                        ("queue.delete", {"queue": guard, "if-empty": True, "no-wait": True}),
                        ("queue.purge", {"queue": "classic", "no-wait": True})])
            owner.call("queue.delete", {"queue": guard})

    def check(self, node, queues=QUEUES):
        """Each queue has every confirmed message once and unchanged, and no foreign one."""
        for queue in queues:
            eventually(lambda: self._fault_of(node, queue))

    def _fault_of(self, node, queue):
        try:
            with node.connect(VHOST) as connection:
                count = connection.call(
                    "queue.declare", {"queue": queue, "passive": True}).fields["message-count"]
                if count < len(self.confirmed[queue]):
                    return (f"the bystander's {queue} queue has {count} of "
                            f"{len(self.confirmed[queue])} confirmed messages at {node.name}")
                connection.call("basic.qos", {"prefetch-count": 10_000})
                connection.call("basic.consume", {"queue": queue, "arguments": {
                    "x-stream-offset": "first"} if queue == "stream" else {}})
                got = [connection.next_delivery() for _ in range(count)]
        except Refused as refusal:
            return f"the bystander cannot read its {queue} queue at {node.name}: {refusal}"
        for one in got:
            one.properties.pop("headers", None)
            if self.sent[queue].get(one.body) != one.properties:
                raise Finding(f"the bystander's {queue} queue has a foreign message: {short(one)}")
        confirmed = set(self.confirmed[queue])
        bodies = [one.body for one in got if one.body in confirmed]
        if sorted(bodies) != sorted(confirmed):
            raise Finding(f"the bystander's {queue} queue has {short(bodies)}, "
                          f"instead of {short(self.confirmed[queue])}")
        return None
