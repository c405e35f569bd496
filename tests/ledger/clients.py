"""The threads that use a way in or out, and connect again after every failure."""

import contextlib
import itertools
import threading
import time

import mqtt_wire
from ledger import Message

BATCH = 5
# So many messages follow each other without a pause when the event comes.
BURST = 100
# The publisher waits above this backlog, which a mover on a busy machine could never work off.
BACKLOG_MAX = 600


class Reconnecting(threading.Thread):
    """It repeats step() on an open way until `stopping` is set. It tries the nodes in turn."""

    def __init__(self, way, nodes, ledger):
        super().__init__(daemon=True)
        self.way, self.nodes, self.ledger = way, nodes, ledger
        self.stopping = threading.Event()
        self.failures = []
        self.is_open = False
        self._stepping, self._pausing = threading.Lock(), threading.Lock()

    def run(self):
        while not self.stopping.is_set():
            with self._pausing:
                self._stepping.acquire()
            self.attempt(self.step)
            self._stepping.release()
        self.disconnect()

    @contextlib.contextmanager
    def paused(self):
        with self._pausing, self._stepping:
            yield

    def attempt(self, action):
        try:
            if not self.is_open:
                first = len(self.failures) % len(self.nodes)
                self.way.open(self.nodes[first:] + self.nodes[:first])
                self.is_open = True
            action()
        except (AssertionError, mqtt_wire.Malformed) as fault:
            self.ledger.faults.append(str(fault))
            self.stopping.set()
        except Exception as failure:  # Each library has its own kinds.
            self.failures.append(repr(failure))
            self.disconnect()
            time.sleep(0.05)

    def disconnect(self):
        self.is_open = False
        with contextlib.suppress(Exception):
            self.way.close()

    def stop(self):
        self.stopping.set()
        if self.is_alive():
            self.join()


class Publisher(Reconnecting):
    """It sends each message until that is confirmed."""

    def __init__(self, way, nodes, ledger, random):
        super().__init__(way, nodes, ledger)
        self.messages = (Message(number, random.choice((10, 10, 300, 300, 3000, 20_000)))
                         for number in itertools.count(1))
        self.target = None
        self.sends_duplicates = False
        self.batch = []
        self.confirmed = 0
        self.hurries_until = 0

    def burst(self):
        """Returns when publishes are in flight nearly all the time."""
        self.hurries_until = self.confirmed + BURST
        time.sleep(0.025)

    def note_close(self):
        """The broker has closed the connection, and does not accept a new one yet."""
        if self.way.resends_after_close:
            for message in self.batch:
                if not self.ledger.is_confirmed(message):
                    self.ledger.sent(message)

    def confirm(self, message):
        self.confirmed += not self.ledger.is_confirmed(message)
        self.ledger.confirmed(message)

    def step(self):
        self.batch = [message for message in self.batch if not self.ledger.is_confirmed(message)]
        if not self.batch and len(self.ledger.outstanding()) > BACKLOG_MAX:
            return time.sleep(0.02)
        self.batch = self.batch or list(itertools.islice(self.messages, BATCH))
        for message in self.batch:
            self.ledger.sent(message)
        self.way.publish(self.target, self.batch, self.confirm)
        if self.sends_duplicates:
            self.ledger.sent(self.batch[0])
            self.way.publish(self.target, self.batch[:1], self.confirm)
        if self.confirmed >= self.hurries_until:
            time.sleep(0.02)

    def publish_now(self, target, count):
        """Returns the first `count` messages when they are confirmed. The thread must not run."""
        self.target = target
        while self.confirmed < count and len(self.failures) < 100:
            self.attempt(self.step)
        assert self.confirmed >= count, self.failures[-1]
        return [entry.message for entry in self.ledger.entries.values()]


class Consumer(Reconnecting):
    """It leaves its first deliveries unacknowledged and disconnects, as if it had crashed."""

    # Until it hurries, it is slower than the publisher, so that a backlog builds up.
    hurries = False
    received = 0
    has_abandoned = False

    def step(self):
        asked_at = self.ledger.now()
        try:
            deliveries = self.way.receive()
        except ConnectionRefusedError:
            raise
        except Exception:
            self.ledger.doubt(self.way.loses_per_failure)
            raise
        if deliveries and not self.has_abandoned and self.way.forget(deliveries):
            # The ledger does not learn of these deliveries, so it expects them again.
            self.has_abandoned = True
            return self.disconnect()
        for delivery in deliveries:
            self.ledger.delivered(delivery, len(self.failures), asked_at)
        self.received += len(deliveries)
        if deliveries:
            self.ledger.settled(self.way.acknowledge(deliveries))
        if not self.hurries:
            time.sleep(0.007 * len(deliveries))
