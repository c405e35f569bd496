"""Delivery counts, a delayed retry and a waiting dead letter, which are recorded since 0.5.0, and
whether a broker still has them. The checks can be repeated, because they consume none of these."""

from polling import await_true
from released_contents import PERSISTENT, ask, await_message, connect

FAILURES = 3
QUORUM = {"x-queue-type": "quorum"}
QUEUES = {
    "counted": {**QUORUM, "x-delivery-limit": 1000},
    "retries": {**QUORUM, "x-delayed-retry-type": "all", "x-delayed-retry-min": 2_000_000_000},
    "undeliverable": {**QUORUM, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "absent",
                      "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"},
}


def fill(broker):
    with connect(broker) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for queue, arguments in QUEUES.items():
            channel.queue_declare(queue, durable=True, arguments=arguments)
            channel.basic_publish("", queue, b"job", PERSISTENT)
        for queue in ["counted"] * FAILURES + ["retries", "undeliverable"]:
            tag = await_message(channel, queue)[0].delivery_tag
            channel.basic_reject(tag, requeue=queue != "undeliverable")


def contents(broker):
    """Returns what `expected.json` has under `retries`. It waits for the messages that are held."""
    for queue, field in (("retries", "messages_delayed"), ("undeliverable", "messages_dlx")):
        def row():
            return ask(broker, "GET", f"queues/%2F/{queue}")

        await_true(lambda: row().get(field) == 1, lambda: f"{field} is not 1 in {row()}")
    with connect(broker) as connection:
        channel = connection.channel()
        # Each of these checks may add to the count.
        failures = min(FAILURES, await_message(channel, "counted")[1].headers["x-delivery-count"])
        return {"failures": failures, "early retry": channel.basic_get("retries")[2]}
