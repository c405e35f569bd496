"""Tests of the shop. Each gets a broker of its own in the fixture `mq`, and none sleeps."""

from __future__ import annotations

import pytest
from leveret import TestBroker

from shop import Shop


def at_once(_: object) -> bool:
    return True


def invoiced(mq: TestBroker) -> list[int]:
    return [message.json["id"] for message in mq.published("invoices")]


def test_all_orders_are_processed(mq: TestBroker) -> None:
    with Shop(mq.url, is_paid=at_once):
        for number in range(20):
            mq.publish("orders", "created", json={"id": number})
        mq.settle()
        assert invoiced(mq) == list(range(20))


def test_what_an_order_publishes(mq: TestBroker) -> None:
    with Shop(mq.url) as shop:
        shop.order(1)
        [message] = mq.published("orders")
        assert (message.routing_key, message.json) == ("created", {"id": 1})
        assert message.properties["delivery_mode"] == 2


def test_retries_after_five_minutes(mq: TestBroker) -> None:
    with Shop(mq.url):
        mq.publish("orders", "created", json={"id": 1})
        mq.expect("dead_letter", queue="orders")
        mq.advance(minutes=5, settle=True)
        assert [m.json for m in mq.published("invoices")] == [{"id": 1}]


def test_reconnects_after_a_crash(mq: TestBroker) -> None:
    with Shop(mq.url, is_paid=at_once) as shop:
        mq.crash()
        mq.start()
        shop.order(1)
        mq.settle(empty=["orders"])
        assert invoiced(mq) == [1]


def test_invoices_once_after_a_nack_or_a_lost_confirm(mq: TestBroker) -> None:
    with Shop(mq.url, is_paid=at_once) as shop:
        mq.fault("nack", connection="checkout")
        shop.order(1)
        mq.fault("lose_confirm", connection="checkout")
        shop.order(2)
        mq.settle()
        assert [e.message and e.message.json["id"] for e in mq.events("deliver")] == [1, 2, 2]
        assert invoiced(mq) == [1, 2]


def test_waits_while_it_is_blocked(mq: TestBroker) -> None:
    with Shop(mq.url, is_paid=at_once) as shop:
        with mq.block(connection="worker"):
            shop.order(1)
            assert shop.blocked.wait(5)
            assert invoiced(mq) == []
        mq.settle()
        assert invoiced(mq) == [1]


def test_consumes_again_after_a_cancel(mq: TestBroker) -> None:
    with Shop(mq.url, is_paid=at_once) as shop:
        mq.fault("cancel", queue="orders")
        mq.expect("consume", queue="orders", count=2)
        shop.order(1)
        mq.settle()
        assert invoiced(mq) == [1]


@pytest.mark.leveret(nodes=3)
def test_loses_no_order_in_a_failover(mq: TestBroker) -> None:
    with Shop(mq.urls, is_paid=at_once) as shop:
        shop.order(1)
        mq.leader_of("orders").crash()
        shop.order(2)
        mq.settle(timeout=60, empty=["orders"])
        assert set(invoiced(mq)) == {1, 2}
