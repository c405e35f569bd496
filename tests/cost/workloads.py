"""The traffic whose cost is counted. Each workload follows a row of bench/compare or bench/mqtt.py.

A workload is a generator. It prepares its clients, and then plays one round at each step and yields
the number of its messages. A round begins only after all answers to the previous one have arrived,
and each client writes once per round, so a busy machine does not change the broker's reads.
"""

import contextlib
import itertools
import os
import signal
import struct
import time
from pathlib import Path

import mqtt_wire
from raw_amqp import (FRAME_BODY, FRAME_HEADER, FRAME_METHOD, RawConnection, entry, frame,
                      long_string, method, publish_bytes, short_string, table)

REPLY_TO = "amq.rabbitmq.reply-to"
CONFIRM = struct.pack(">HH", 60, 80)

WORKLOADS = {}


def workload(rounds):
    """Registers a workload, of which one measurement plays so many rounds."""
    def register(function):
        WORKLOADS[function.__name__] = (function, rounds)
        return function
    return register


def await_sleep(broker):
    threads = list(Path(f"/proc/{broker.process.pid}/task").glob("*/stat"))
    # The second pass finds a thread that one which was read later has woken.
    while any(one.read_text().rpartition(") ")[2][0] in "RD" for one in threads * 2):
        time.sleep(0.0002)


@contextlib.contextmanager
def paused(broker):
    """Stops the broker, so that it finds the writes of several clients all at once."""
    # A stop interrupts each wait, so all threads must have reached theirs in every round.
    await_sleep(broker)
    broker.process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, broker.process.pid, os.WSTOPPED)
    try:
        yield
    finally:
        broker.process.send_signal(signal.SIGCONT)


def ack(tag, multiple=False):
    return method(1, 60, 80, struct.pack(">QB", tag, multiple))


def await_answers(client, deliveries=0, confirmed=0):
    """Reads so many deliveries, and the confirms up to a sequence number."""
    while deliveries or confirmed:
        got = client.read_frame()
        deliveries -= got.type == FRAME_BODY
        if got.type == FRAME_METHOD and got.payload.startswith(CONFIRM):
            confirmed *= struct.unpack_from(">Q", got.payload, 4)[0] < confirmed


def publisher(broker):
    client = RawConnection(broker.host_port)
    client.confirm_select()
    return client


def consumer(broker, queue, no_ack=False):
    client = RawConnection(broker.host_port)
    client.declare_queue(queue)
    client.qos(1000)
    client.consume(queue, no_ack=no_ack)
    return client


def confirmed_and_acked(broker, queues, publishers, batch, size):
    """Each of the publishers sends a batch to its queue, whose consumer acks once per round."""
    consumers = [consumer(broker, f"q{number}") for number in range(queues)]
    clients = [(publisher(broker), publish_bytes("", f"q{number % queues}", bytes(size)) * batch)
               for number in range(publishers)]
    per_queue = batch * publishers // queues
    for done in itertools.count():
        with paused(broker):
            for client in consumers if done else ():
                client.send(ack(done * per_queue, multiple=True))
            for client, publishes in clients:
                client.send(publishes)
        for client in consumers:
            await_answers(client, deliveries=per_queue)
        for client, _ in clients:
            await_answers(client, confirmed=(done + 1) * batch)
        yield batch * publishers


@workload(rounds=60)
def small_transient(broker):
    receiver, sender = consumer(broker, "q", no_ack=True), RawConnection(broker.host_port)
    while True:
        await_sleep(broker)
        sender.send(publish_bytes("", "q", bytes(24), persistent=False) * 400)
        await_answers(receiver, deliveries=400)
        yield 400


@workload(rounds=60)
def persistent_batches(broker):
    return confirmed_and_acked(broker, queues=1, publishers=1, batch=25, size=1024)


@workload(rounds=100)
def one_unconfirmed(broker):
    return confirmed_and_acked(broker, queues=1, publishers=1, batch=1, size=24)


@workload(rounds=30)
def four_queues(broker):
    return confirmed_and_acked(broker, queues=4, publishers=4, batch=25, size=1024)


@workload(rounds=15)
def waiting_publishers(broker):
    return confirmed_and_acked(broker, queues=1, publishers=100, batch=1, size=200)


@workload(rounds=340)
def quiet_publishers(broker):
    receiver = consumer(broker, "q", no_ack=True)
    for sender in itertools.cycle([RawConnection(broker.host_port) for _ in range(5)]):
        await_sleep(broker)
        sender.send(publish_bytes("", "q", bytes(200), persistent=False))
        await_answers(receiver, deliveries=1)
        yield 1


@workload(rounds=340)
def direct_reply_to(broker):
    server, caller = consumer(broker, "q", no_ack=True), RawConnection(broker.host_port)
    caller.consume(REPLY_TO, no_ack=True)
    header = struct.pack(">HHQH", 60, 0, 200, 0x0200) + short_string(REPLY_TO)
    request = (method(1, 60, 40, b"\0\0\0" + short_string("q") + b"\0") +
               frame(FRAME_HEADER, 1, header) + frame(FRAME_BODY, 1, bytes(200)))
    while True:
        await_sleep(broker)
        caller.send(request)
        _, received, _ = (server.read_frame() for _ in range(3))
        await_sleep(broker)
        server.send(publish_bytes("", received.payload[15:].decode(), bytes(200), persistent=False))
        await_answers(caller, deliveries=1)
        yield 1


@workload(rounds=300)
def basic_get(broker):
    client, backlog = publisher(broker), 5000
    client.declare_queue("q")
    client.send(publish_bytes("", "q", bytes(200)) * backlog)
    await_answers(client, confirmed=backlog)
    get = method(1, 60, 70, b"\0\0" + short_string("q") + b"\0")
    for done in range(backlog):
        client.send((ack(done) if done else b"") + get)
        await_answers(client, deliveries=1)
        yield 1


@workload(rounds=20)
def fan_out(broker):
    receiver, sender = RawConnection(broker.host_port), publisher(broker)
    for queue in (f"q{number}" for number in range(100)):
        receiver.declare_queue(queue)
        receiver.call(50, 20, b"\0\0" + short_string(queue) + short_string("amq.fanout") +
                      b"\0\0" + table([]), 21)
        receiver.consume(queue, tag=queue, no_ack=True)
    for done in itertools.count(2, 2):
        await_sleep(broker)
        sender.send(publish_bytes("amq.fanout", "", bytes(200)) * 2)
        await_answers(receiver, deliveries=200)
        await_answers(sender, confirmed=done)
        yield 200


@workload(rounds=60)
def stream_append(broker):
    client = publisher(broker)
    arguments = table([entry("x-queue-type", b"S", long_string("stream"))])
    client.call(50, 10, b"\0\0" + short_string("q") + b"\2" + arguments, 11)
    for done in itertools.count(25, 25):
        await_sleep(broker)
        client.send(publish_bytes("", "q", bytes(1024)) * 25)
        await_answers(client, confirmed=done)
        yield 25


def mqtt_messages(broker, qos):
    receiver, sender = (mqtt_wire.Connection(broker.ports["mqtt"]) for _ in range(2))
    receiver.connect("receiver")
    receiver.subscribe({"t": qos})
    sender.connect("sender")
    messages = [mqtt_wire.Message("t", bytes(64), qos, False, 1 + number) for number in range(10)]
    acks = b""
    while True:
        with paused(broker):
            receiver.send(acks)
            sender.send(b"".join(map(sender.publish_bytes, messages)))
        received = [receiver.message_of(receiver.expect(mqtt_wire.PUBLISH)) for _ in messages]
        acks = b"".join(mqtt_wire.acknowledgement(mqtt_wire.PUBACK, one.packet_id)
                        for one in received if qos)
        for _ in messages if qos else ():
            sender.expect(mqtt_wire.PUBACK)
        yield len(messages)


@workload(rounds=100)
def mqtt_qos_0(broker):
    return mqtt_messages(broker, 0)


@workload(rounds=100)
def mqtt_qos_1(broker):
    return mqtt_messages(broker, 1)
