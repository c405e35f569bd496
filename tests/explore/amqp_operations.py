"""Operations over AMQP, from the methods of the specification."""

import contextlib

from amqp_client import Refused
from amqp_codec import METHODS
from operation import field_for

# The client itself sends the methods that open a connection or a channel, and all replies.
ROWS = [name for name, method in METHODS.items() if method.from_client and not (
    name.startswith("connection.") or name.endswith("-ok") or name == "channel.open")]
SUBJECTS = {"queue.declare": "queue", "exchange.declare": "exchange"}


def generate(run, connection, name, fixed=None):
    """Records a method with generated fields, and returns the arguments for Connection.call()."""
    values, method = run.values, METHODS[name]
    values.subject = SUBJECTS.get(name)
    fields = {field: values.typed(
        "exchange" if field == "destination" else field_for(values.subject, field), kind)
        for field, kind in method.fields.items()}
    if "delivery-tag" in fields and values.chance(0.97) and connection.tags:
        fields["delivery-tag"] = connection.tags.pop(0)
    fields.update(fixed or {})
    content = (values.properties(), values.text("body")) if method.has_content else ()
    run.record(connection.label, name, {key: one for key, one in fields.items() if one}, *content)
    return name, fields, *content


def send(run, connection, name, fixed=None):
    """Returns whether the method was accepted."""
    if not connection or not connection.is_open:
        return False
    try:
        reply = connection.call(*generate(run, connection, name, fixed))
    except Refused as refusal:
        return run.outcome("amqp " + name, False, str(refusal))
    return run.outcome("amqp " + name, True, reply.name)


def perform(run, name):
    """Returns whether the operation has created an object."""
    connection = run.connection(run.values.text("vhost"))
    return send(run, connection, name) and name in SUBJECTS


def run_script(run, ending):
    """Sends methods without awaiting a reply, and then closes the connection or exits."""
    values = run.values
    connection = run.connection(values.text("vhost"))
    if not connection:
        return
    names = values.rng.choices(ROWS + ["basic.publish"] * 5, k=values.rng.randint(2, 8))
    calls = [generate(run, connection, name, {
        field: True for field in ("no-wait", "nowait") if field in METHODS[name].fields})
        for name in names]
    run.record(connection.label, "awaits none of these replies, and ends with", ending)
    with contextlib.suppress(Refused):
        connection.pipeline(calls)
    connection.close() if ending == "close" else connection.drop()


def use_queue(run):
    """Publishes to a queue, then receives from it and settles in any way."""
    values = run.values
    queue = values.pinned.setdefault("queue", values.text("queue"))
    connection = run.connection(values.text("vhost"))
    for name in ("tx.select", "confirm.select"):
        if values.chance(0.1):
            send(run, connection, name)
    for _ in range(values.rng.randint(1, 6)):
        send(run, connection, "basic.publish", {"exchange": "", "routing-key": queue})
    if values.chance(0.3):
        send(run, connection, "basic.qos", {"prefetch-count": 3, "global": False})
        send(run, connection, "basic.consume", {"consumer-tag": ""})
    for _ in range(values.rng.randint(1, 4)):
        if send(run, connection, "basic.get") and connection.tags:
            send(run, connection, values.rng.choice(["basic.ack", "basic.reject", "basic.nack"]))
    if connection and connection.is_transactional:
        send(run, connection, values.rng.choice(["tx.commit", "tx.commit", "tx.rollback"]))
    if values.chance(0.3):
        send(run, connection, "channel.close")


def use_exchange(run):
    """Binds a queue to an exchange, and publishes to the exchange."""
    values = run.values
    values.pinned.setdefault("exchange", values.text("exchange"))
    connection = run.connection(values.text("vhost"))
    key = {"routing-key": values.text("routing-key")}
    for name in ("queue.bind", "basic.publish", "basic.publish"):
        send(run, connection, name, key)
