"""Short scripts, which send methods with no-wait and then close their connection."""

import contextlib
import random
import struct
import time

import amqp

from clients import Reconnecting
from deletions import PREFIX
from deployment import Refused, amqp_connection, one_write
from ledger import Message
from ways_in import WayIn

# So many purges take longer than the next program needs for its publish.
PURGES = 30
METHOD_FRAME = 1


def write(channel, queue, message, is_confirmed=False):
    publish = channel.basic_publish_confirm if is_confirmed else channel.basic_publish
    publish(amqp.Message(message.body, delivery_mode=2,
                         application_headers={"note": message.note}), "", queue, mandatory=True)


def close(connection):
    """Raises Refused after any reply but close-ok. It leaves the channels open, as kombu does."""
    connection.send_method(amqp.spec.Connection.Close, "BsBB", (0, "", 0, 0))
    # py-amqp itself would open a channel again that the broker has closed.
    replies = []
    while not replies or replies[-1][0] != amqp.spec.Connection.CLASS_ID:
        kind, _, payload = connection.transport.read_frame()
        if kind == METHOD_FRAME:
            replies.append(struct.unpack_from(">HH", payload))
    if replies != [amqp.spec.Connection.CloseOk]:
        raise Refused(f"the replies to a close were {replies}")


class Script(Reconnecting):
    """Each run has queues of its own, and a node that the seed picks."""

    def __init__(self, scenario, ledger, numbers, login):
        super().__init__(WayIn(), scenario.deployment.nodes, ledger)
        self.numbers, self.login = numbers, login
        self.replicates = scenario.place.replicates
        self.random = random.Random(f"{scenario.seed} {type(self).__name__}")
        self.confirmed = 0

    def step(self):
        self.node = self.random.choice(self.nodes)
        with contextlib.ExitStack() as self.connections:
            self.play()
        self.confirmed += 1
        time.sleep(0.02)

    def connect(self, node=None, **login):
        connection = amqp_connection((node or self.node).ports["amqp"], **login)
        self.connections.callback(connection.collect)
        return connection.channel()

    def new_queue(self):
        """Returns an empty queue, and a message for it."""
        message = Message(next(self.numbers), 10)
        queue = f"{PREFIX}{message.number}"
        # The manual promises less for an unreplicated queue at another node.
        home = self.random.choice(self.nodes) if self.replicates else self.node
        self.connect(home).queue_declare(queue, durable=True, auto_delete=False)
        return queue, message

    def announce(self, message):
        """The script sends no message twice, so one without a confirm may be missing."""
        self.ledger.sent(message)

        @self.connections.callback
        def excuse():
            if not self.ledger.is_confirmed(message):
                self.ledger.removed([message], "its failure", may_return=True)

    def fill(self, queue, message):
        self.announce(message)
        write(self.connect(), queue, message, is_confirmed=True)
        self.ledger.confirmed(message)


class GuardedRemovals(Script):
    """A deletion as empty is refused, so the removals behind it must not run."""

    def play(self):
        (guard, first), (other, second) = self.new_queue(), self.new_queue()
        self.fill(guard, first)
        self.fill(other, second)
        channel = self.connect(**self.login)
        with one_write(channel.connection.sock):
            channel.queue_delete(guard, if_empty=True, nowait=True)
            self.random.choice((channel.queue_purge, channel.queue_delete))(other, nowait=True)
        with contextlib.suppress(Refused):
            close(channel.connection)


class PublishBehindRemovals(Script):
    """close-ok confirms a publish, although the removals before it may have to wait."""

    def play(self):
        (empty, _), (queue, message) = self.new_queue(), self.new_queue()
        channel = self.connect(**self.login)
        self.announce(message)
        channel.queue_purge(queue, nowait=True)
        channel.queue_delete(empty, if_empty=True, nowait=True)
        write(channel, queue, message)
        close(channel.connection)
        self.ledger.confirmed(message)


class PurgesBeforeTheNextProgram(Script):
    """After close-ok, no purge of a script may take the message of the next program."""

    def play(self):
        queue, message = self.new_queue()
        channel = self.connect(**self.login)
        channel.queue_purge(queue)
        for _ in range(PURGES):
            channel.queue_purge(queue, nowait=True)
        close(channel.connection)
        self.fill(queue, message)


SCRIPTS = (GuardedRemovals, PublishBehindRemovals, PurgesBeforeTheNextProgram)
