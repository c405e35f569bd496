"""The backlogs, which rest in a queue of their own while the event happens."""

import collections
import itertools

from backups import Copy
from clients import Consumer, Publisher, Reconnecting
from deployment import eventually
from ledger import Message, Promises
from ways_in import Confirms, Target
from ways_out import Acks

QUEUE = "backlog"
FIRST_NUMBER = 1_000_001
# The broker stores the two largest sizes in pieces. Together the messages outgrow the journal, so
# the oldest ones move to RocksDB, and the shard's log is shortened.
SIZES = (10, 300, 300_000, 10, 3000, 20_000, 900_000)
COUNT = 70
# So many requeues move a message to the tail of its queue.
REQUEUES = 6


class UnlimitedAcks(Acks):
    prefetch = 0


class Picker(Reconnecting):
    """It acknowledges every other message, requeues a few repeatedly, and holds the rest."""

    def __init__(self, nodes, ledger):
        super().__init__(UnlimitedAcks(QUEUE), nodes, ledger)
        self.requeues = collections.Counter()

    def wants(self, number):
        return number % 2 == 0 or (number % 14 == 11 and self.requeues[number] < REQUEUES)

    def is_done(self):
        return not any(self.wants(entry.message.number) for entry in self.ledger.outstanding())

    def step(self):
        asked_at = self.ledger.now()
        while not self.is_done() and (deliveries := self.way.receive()):
            entry = self.ledger.entry_of(deliveries[0].body)
            if not entry or not self.wants(entry.message.number):
                continue
            if entry.message.number % 2 == 0:
                self.ledger.delivered(deliveries[0], len(self.failures), asked_at)
                self.ledger.settled(self.way.acknowledge(deliveries))
            else:
                self.requeues[entry.message.number] += 1
                self.way.channel.basic_reject(deliveries[0].receipt.delivery_tag, requeue=True)

    def leave(self):
        self.way.channel.close()
        self.ledger.settled(self.way.acked)


class Backlog:
    """This one is empty."""

    def __init__(self, scenario):
        self.scenario = scenario

    def prepare(self):
        """This precedes the traffic."""

    def after_event(self):
        pass


class OldBacklog(Backlog):
    """It has small and large messages, with gaps between them, in the journal and in RocksDB."""

    def prepare(self):
        scenario, nodes = self.scenario, self.scenario.deployment.nodes
        self.ledger = scenario.ledger.split_off(
            QUEUE, Promises(keeps_acks=len(nodes) == 1, keeps_order=False))
        scenario.ledgers.append(self.ledger)
        scenario.declare(QUEUE, 1)
        scenario.bind(QUEUE, QUEUE)
        scenario.deployment.await_agreement()
        publisher = Publisher(Confirms(), nodes, self.ledger, scenario.random)
        publisher.messages = map(Message, itertools.count(FIRST_NUMBER), itertools.cycle(SIZES))
        picker = Picker(nodes, self.ledger)
        while publisher.confirmed < COUNT:
            publisher.publish_now(Target(QUEUE, QUEUE), publisher.confirmed + 1)
            eventually(lambda: picker.attempt(picker.step) or picker.is_done()
                       or self.ledger.faults, "the backlog is delivered")
        picker.attempt(picker.leave)
        picker.disconnect()
        publisher.disconnect()

    def after_event(self):
        scenario, ledger = self.scenario, self.ledger
        if scenario.place.replicates and scenario.event.interrupts:
            # A consumer reads the leader's replica, so only a backup shows what the victim has.
            copy = Copy(scenario, [ledger])
            eventually(lambda: copy.take(scenario.victim), "the victim has its replicas")
            copy.check()
        reader = Consumer(Acks(QUEUE), scenario.deployment.nodes, ledger)
        reader.hurries = True
        scenario.consumers.append(reader)
        reader.start()


BACKLOGS = {"none": Backlog, "old": OldBacklog}
