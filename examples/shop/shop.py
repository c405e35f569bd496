"""A small kombu application that sends an invoice for each paid order.

    exchange orders -> queue orders -> Shop -> exchange invoices -> queue invoices
                          ^     |
         after 5 minutes  |     v  not paid yet
                       queue orders.retry
"""

from __future__ import annotations

import contextlib
import socket
import threading
from typing import Any, Callable

from amqp.exceptions import MessageNacked
from kombu import Connection, Exchange, Message, Queue


def quorum_queue(name: str, arguments: dict[str, Any], **binding: object) -> Queue:
    return Queue(name, queue_arguments={"x-queue-type": "quorum", **arguments}, **binding)


def dead_letters_to(queue: str) -> dict[str, object]:
    return {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": queue}


ORDERS = quorum_queue("orders", dead_letters_to("orders.retry"),
                      exchange=Exchange("orders"), routing_key="created")
RETRY = quorum_queue("orders.retry", {"x-message-ttl": 300_000, **dead_letters_to("orders")})
INVOICES = quorum_queue("invoices", {}, exchange=Exchange("invoices"), routing_key="sent")
RECONNECT = {"max_retries": 600, "interval_start": 0, "interval_step": 0.02, "interval_max": 0.1}


def paid_after_a_while(message: Message) -> bool:
    """Stands in for a payment service, which needs a few minutes for each order."""
    return "x-death" in message.headers


class Shop:
    """Processes orders in a thread while it is used as a context manager."""

    def __init__(self, urls: str | list[str],
                 is_paid: Callable[[Message], bool] = paid_after_a_while) -> None:
        self._urls = urls
        self._is_paid = is_paid
        self._invoiced: set[int] = set()
        self._consuming = threading.Event()
        self._stopping = threading.Event()
        self._worker = threading.Thread(target=self._work, daemon=True)
        self.blocked = threading.Event()

    def __enter__(self) -> Shop:
        self._worker.start()
        if not self._consuming.wait(60):
            raise TimeoutError("the shop cannot reach its broker")
        return self

    def __exit__(self, *_: object) -> None:
        self._stopping.set()
        self._worker.join(60)

    def order(self, number: int) -> None:
        """Publishes an order until the broker confirms it."""
        with self._connect("checkout") as connection:
            # Only newer versions of py-amqp count a nack among the errors that kombu retries.
            for _ in range(3):
                with contextlib.suppress(MessageNacked):
                    connection.Producer().publish(
                        {"id": number}, exchange="orders", routing_key="created",
                        retry=True, retry_policy=RECONNECT)
                    return
        raise RuntimeError(f"the broker has rejected order {number}")

    def _connect(self, name: str) -> Connection:
        return Connection(self._urls, transport_options={
            "confirm_publish": True, "client_properties": {"connection_name": name},
            "on_blocked": lambda reason: self.blocked.set(), "on_unblocked": self.blocked.clear,
            **RECONNECT})

    def _work(self) -> None:
        while not self._stopping.is_set():
            connection = self._connect("worker")
            with contextlib.suppress(*connection.recoverable_connection_errors), connection:
                self._consume(connection)

    def _consume(self, connection: Connection) -> None:
        channel = connection.default_channel
        for queue in (RETRY, INVOICES):
            queue(channel).declare()
        # With a higher prefetch, py-amqp would call the handler while it waits for a confirm.
        consumer = connection.Consumer(ORDERS, channel, callbacks=[self._handle], prefetch_count=1)
        consumer.consume()
        self._consuming.set()
        while not self._stopping.is_set():
            with contextlib.suppress(socket.timeout):
                connection.drain_events(timeout=0.05)

    def _handle(self, order: dict[str, Any], message: Message) -> None:
        if not self._is_paid(message):
            message.reject()
            return
        # An order can arrive twice, but must be invoiced once.
        if order["id"] not in self._invoiced:
            message.channel.Producer().publish(order, exchange="invoices", routing_key="sent")
            self._invoiced.add(order["id"])
        message.ack()
