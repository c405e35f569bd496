"""Races between a message and the deletion of its queue as empty. At most one may succeed."""

import contextlib
import random
import threading
import time

import amqp

from clients import Reconnecting
from deployment import amqp_connection
from ledger import Message
from ways_in import Confirms, Sqs, Stomp, Target, Transactions

PREFIX = "race-"


class Mandatory:
    """This makes a way of AMQP send to the queue itself, and fail if the message is returned."""

    def write(self, target, message):
        self.channel.basic_publish(
            amqp.Message(message.body, delivery_mode=2,
                         application_headers=self.headers(target, message)),
            "", target.queue, mandatory=True)


class MandatoryConfirms(Mandatory, Confirms):
    pass


class MandatoryTransactions(Mandatory, Transactions):
    pass


class StompToQueue(Stomp):
    def destination(self, target):
        return f"/queue/{target.queue}"


RACING_WAYS = (MandatoryConfirms, MandatoryTransactions, StompToQueue, Sqs)


def delete_as_empty(channel, queue, pause_s):
    time.sleep(pause_s)
    with contextlib.suppress(amqp.AMQPError, OSError):
        channel.queue_delete(queue, if_empty=True)


class Race(Reconnecting):
    """Its janitor declares and deletes each queue at the victim. It sends at the other nodes."""

    def __init__(self, scenario, way, ledger, numbers):
        others = [node for node in scenario.deployment.nodes if node is not scenario.victim]
        super().__init__(way, others or [scenario.victim], ledger)
        self.victim, self.numbers = scenario.victim, numbers
        self.pauses = random.Random(scenario.seed)
        self.confirmed = 0

    def step(self):
        message = Message(next(self.numbers), 10)
        queue = f"{PREFIX}{message.number}"
        with contextlib.closing(amqp_connection(self.victim.ports["amqp"])) as janitor:
            channel = janitor.channel()
            channel.queue_declare(queue, durable=True, auto_delete=False)
            # The message gets an ever larger head start until one has been confirmed.
            pause_s = 0.002 * (1 if self.confirmed else len(self.failures) + 1)
            deletion = threading.Thread(target=delete_as_empty, args=(channel, queue, pause_s))
            self.ledger.sent(message)
            deletion.start()
            try:
                time.sleep(self.pauses.uniform(0, 0.004))
                self.way.publish(Target(queue, queue), [message], self.ledger.confirmed)
            finally:
                if self.ledger.is_confirmed(message):
                    self.confirmed += 1
                else:
                    self.ledger.removed([message], "its failure", may_return=True)
                deletion.join()
