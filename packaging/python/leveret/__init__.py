"""Leveret, a message broker for AMQP 0-9-1, and fresh ones for tests.

    broker = leveret.start()            # in memory, on a free port
    connect_to(broker.url)

It is gone when the program ends, or with broker.stop().

    with leveret.test() as mq:          # also has a record, a clock and faults
        place_order(mq.url)
        mq.expect("publish", exchange="orders")
"""

from .broker import Broker, binary, start
from .events import Event, Message
from .kit import Fault, Node, TestBroker
from .kit_process import KitError

test = TestBroker

__all__ = ["Broker", "Event", "Fault", "KitError", "Message", "Node", "TestBroker", "binary",
           "start", "test"]
