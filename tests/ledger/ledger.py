"""The ledger: what clients have sent and were told, and what follows from that alone."""

import collections
import dataclasses
import itertools
import threading

ACCOUNTED_MIN = 0.9
REPEATED_MAX = 0.5


@dataclasses.dataclass(frozen=True)
class Message:
    number: int
    size: int

    @property
    def note(self):
        """This is the value of the header `note`, and the message's ID for deduplication."""
        return f"note-{self.number}"

    @property
    def body(self):
        word = f"{self.number}:".encode()
        return word + (word * (self.size // len(word)))


@dataclasses.dataclass
class Delivery:
    """`note` and `redelivered` are None if the protocol does not have them."""

    body: bytes
    note: str = None
    redelivered: bool = None
    receipt: object = None


@dataclasses.dataclass
class Promises:
    """What the manual promises for a scenario, besides that nothing is lost."""

    # A message that its publisher sends again arrives only once.
    filters_resends: bool = False
    # No copies arise on the way from the publisher to the last queue.
    makes_no_copies: bool = True
    # Only an election that a busy machine causes can make some.
    makes_few_copies: bool = False
    # Not even an acknowledgement that the broker has not confirmed is lost.
    keeps_acks: bool = True
    # Each repeat has the flag `redelivered`, if the protocol has one.
    flags_repeats: bool = True
    keeps_order: bool = True
    keeps_note: bool = True


@dataclasses.dataclass
class Entry:
    message: Message
    sends: int = 0
    confirmed_at: int = None
    first_seen_at: int = None
    copies: int = 0
    # This many deliveries were not followed by a confirmed acknowledgement.
    unsettled: int = 0
    removed_by: str = None
    may_return: bool = False
    story: list = dataclasses.field(default_factory=list)


class Ledger:
    """Any thread may call it."""

    def __init__(self, promises):
        self.promises = promises
        self.entries = {}
        self.faults = []
        # So many messages may have been removed by requests that got no reply.
        self.in_doubt = 0
        # If the order is kept, those messages have higher numbers than this one.
        self._doubted_above = None
        self._lock = threading.RLock()
        self._clock = itertools.count(1)
        self._events = []
        self._last_in_order = {}
        self._prefix, self._split_prefixes = "", ()

    def split_off(self, prefix, promises):
        """Returns a ledger for the queues with that prefix. It shares clock, events and faults."""
        other = Ledger(promises)
        other.faults, other._clock, other._events = self.faults, self._clock, self._events
        other._prefix = prefix
        self._split_prefixes += (prefix,)
        return other

    def own_part(self, found):
        """`found` has the queue of each body. Returns the items that this ledger accounts for."""
        return {body: queue for body, queue in found.items()
                if queue.startswith(self._prefix) and not queue.startswith(self._split_prefixes)}

    def now(self):
        return next(self._clock)

    def note_event(self, text):
        self._events.append((self.now(), text))

    def _tell(self, entry, text):
        entry.story.append((self.now(), text))

    def sent(self, message):
        with self._lock:
            entry = self.entries.setdefault(message.number, Entry(message))
            entry.sends += 1
            self._tell(entry, "sent")

    def confirmed(self, message):
        with self._lock:
            entry = self.entries[message.number]
            entry.confirmed_at = entry.confirmed_at or self.now()
            self._tell(entry, "confirmed")

    def is_confirmed(self, message):
        entry = self.entries.get(message.number)
        return bool(entry and entry.confirmed_at)

    def removed(self, messages, rule, may_return):
        """A rule of the test has removed them. After a crash, some rules apply only anew."""
        with self._lock:
            for message in messages:
                entry = self.entries[message.number]
                entry.removed_by, entry.may_return = rule, may_return
                self._tell(entry, f"removed by {rule}")

    def doubt(self, count):
        """A request that may have removed `count` messages has got no reply."""
        with self._lock:
            self.in_doubt += count
            if count and self._doubted_above is None:
                in_order = self._last_in_order.values()
                self._doubted_above = max(in_order, default=0)

    def _may_be_exempt(self, entry, left):
        is_overtaken = entry.sends == 1 and entry.message.number < (self._doubted_above or 0)
        return entry.message.body not in left and not is_overtaken

    def entry_of(self, body):
        """Returns None, and notes a fault, unless a client has sent exactly this body."""
        number = body.partition(b":")[0]
        entry = self.entries.get(int(number)) if number.isdigit() else None
        if entry and entry.message.body == body:
            return entry
        self.faults.append(f"a message that nobody has sent has appeared: {body[:60]!r}")
        return None

    def delivered(self, delivery, connection, asked_at):
        with self._lock:
            if entry := self.entry_of(delivery.body):
                flag = " as redelivered" if delivery.redelivered else ""
                self._tell(entry, f"delivered{flag} on connection {connection}")
                self._check_delivery(entry, delivery, connection)
                entry.first_seen_at = entry.first_seen_at or asked_at
                entry.unsettled += 1

    def _check_delivery(self, entry, delivery, connection):
        promises = self.promises
        if entry.removed_by and not entry.may_return:
            self._fault(entry, "is back")
        if promises.keeps_note and delivery.note != entry.message.note:
            self._fault(entry, f"has the note {delivery.note!r}")
        is_first = entry.first_seen_at is None
        is_new = promises.flags_repeats and delivery.redelivered is False
        if is_first or promises.keeps_acks or not entry.unsettled or is_new:
            entry.copies += 1
        if promises.makes_no_copies and entry.copies > (
                1 if promises.filters_resends else entry.sends):
            self._fault(entry, "has come again")
        if promises.keeps_order and is_first and entry.sends == 1 and not delivery.redelivered:
            if entry.message.number < self._last_in_order.get(connection, 0):
                self._fault(entry, f"has come after {self._last_in_order[connection]}")
            self._last_in_order[connection] = entry.message.number

    def settled(self, deliveries):
        """The broker has confirmed that their acknowledgements are durable."""
        with self._lock:
            for delivery in deliveries:
                if entry := self.entry_of(delivery.body):
                    entry.unsettled = 0
                    self._tell(entry, "settled")

    def outstanding(self):
        with self._lock:
            return [entry for entry in self.entries.values()
                    if entry.confirmed_at and not entry.first_seen_at and not entry.removed_by]

    def check_backup(self, began_at, ended_at, bodies):
        """A backup has what was confirmed before its start, and not delivered before its end."""
        held = {entry.message.number for entry in map(self.entry_of, bodies) if entry}
        for number, entry in self.entries.items():
            is_due = (entry.confirmed_at or began_at) < began_at and not entry.removed_by
            if is_due and (entry.first_seen_at or ended_at) >= ended_at and number not in held:
                self._fault(entry, "is missing from the backup")

    def close(self, left):
        """`left` has the queue of each body that no consumer has got. Returns the counts."""
        for body, queue in left.items():
            if entry := self.entry_of(body):
                self._tell(entry, f"found in {queue} at the end")
        missing, faulty = self.outstanding(), set()
        for entry in missing:
            if len(missing) > self.in_doubt or not self._may_be_exempt(entry, left):
                self._fault(entry, "is stuck" if entry.message.body in left else "is lost")
                faulty.add(entry.message)
        repeated = sum(entry.copies > entry.sends for entry in self.entries.values())
        if self.promises.makes_few_copies and repeated > REPEATED_MAX * len(self.entries):
            self.faults.append(f"{repeated} messages have come again, although nothing has failed")
        counts = collections.Counter(
            "missing" if entry.message in faulty else
            "removed" if entry.removed_by and not entry.first_seen_at else
            "delivered" if entry.first_seen_at else "exempt" for entry in self.entries.values())
        if not self.faults and counts["exempt"] > (1 - ACCOUNTED_MIN) * len(self.entries):
            self.faults.append(f"too few messages are accounted for: {dict(counts)}")
        return counts

    def _fault(self, entry, what):
        story = "; ".join(text for _, text in sorted(entry.story + self._events))
        self.faults.append(f"message {entry.message.number} {what}: {story}")
