"""MQTT clients with persistent sessions, which reconnect by themselves and resume their exchanges.

They are not built on Paho 1.6, which publishes a released QoS 2 message again if a reconnect fails.
"""

import collections
import contextlib
import itertools
import socket
import threading

import mqtt_wire
from mqtt_wire import (PUBACK, PUBCOMP, PUBLISH, PUBREC, PUBREL, Connection, Message,
                       acknowledgement)
from polling import await_true

WINDOW = 20
DUP = 8
POLL_S = 0.02


class Device(threading.Thread):
    def __init__(self, client_id, port):
        super().__init__(daemon=True)
        self.client_id = client_id
        self.port = port  # The next connection goes here.
        self.connection = None
        self.failure = None
        self.ended = threading.Event()

    def drop(self):
        """Breaks the connection at any point of its exchanges."""
        with contextlib.suppress(OSError):
            if self.connection:
                self.connection.socket.shutdown(socket.SHUT_RDWR)

    def end(self):
        self.ended.set()
        self.drop()
        self.join()

    def run(self):
        try:
            while not self.ended.wait(POLL_S):
                with contextlib.suppress(OSError):
                    self.connection = Connection(self.port)
                    with contextlib.closing(self.connection):
                        self._converse(self.connection)
        except Exception as failure:
            self.failure = failure

    def _converse(self, connection):
        if connection.connect(self.client_id, clean=False)[1] != 0:
            return
        self.resume(connection)
        while not self.ended.is_set():
            self.proceed(connection)
            connection.socket.settimeout(POLL_S)
            with contextlib.suppress(TimeoutError):
                connection.receive()
            connection.socket.settimeout(mqtt_wire.HANGS_S)
            while packet := connection.take_packet():
                self.handle(connection, packet)

    def resume(self, connection):
        pass

    def proceed(self, connection):
        pass


class Sender(Device):
    """Publishes the numbers below `limit`. It reuses packet IDs as soon as they are free."""

    def __init__(self, client_id, port, topic_of, qos, retain=False):
        super().__init__(client_id, port)
        self.message_of = lambda number: Message(topic_of(number), str(number), qos, retain)
        self.limit = self.sent = self.completed = 0
        self.open = {}  # Each packet ID has the packet that a new connection sends again.

    def resume(self, connection):
        connection.send(b"".join(self.open.values()))

    def proceed(self, connection):
        while self.sent < self.limit and len(self.open) < WINDOW:
            packet_id = next(one for one in itertools.count(1) if one not in self.open)
            data = connection.publish_bytes(
                self.message_of(self.sent)._replace(packet_id=packet_id))
            self.open[packet_id] = bytes([data[0] | DUP]) + data[1:]
            self.sent += 1
            connection.send(data)

    def handle(self, connection, packet):
        if packet.type == PUBREC:
            self.open[packet.packet_id] = acknowledgement(PUBREL, packet.packet_id)
            connection.send(self.open[packet.packet_id])
        else:
            assert packet.type in (PUBACK, PUBCOMP), packet
            del self.open[packet.packet_id]
            self.completed += 1


class Receiver(Device):
    """Counts how often its application gets each number."""

    def __init__(self, client_id, port, filters):
        super().__init__(client_id, port)
        self.received = {1: collections.Counter(), 2: collections.Counter()}  # The key is the QoS.
        self.unreleased = set()
        with contextlib.closing(Connection(port)) as connection:
            connection.connect(client_id, clean=False)
            connection.subscribe(filters)

    def handle(self, connection, packet):
        if packet.type == PUBREL:
            self.unreleased.discard(packet.packet_id)
            return connection.send(acknowledgement(PUBCOMP, packet.packet_id))
        assert packet.type == PUBLISH, packet
        message = connection.message_of(packet)
        if message.qos == 1 or message.packet_id not in self.unreleased:
            self.received[message.qos][int(message.payload)] += 1
        if message.qos == 2:
            self.unreleased.add(message.packet_id)
        return connection.send(
            acknowledgement(PUBACK if message.qos == 1 else PUBREC, message.packet_id))


def read_retained(port, topic_filter, count):
    """Returns the payloads by topic, when the retained messages of `count` topics have come."""
    payloads = {}
    with contextlib.closing(Connection(port)) as connection:
        connection.connect("")
        connection.subscribe({topic_filter: 0})
        # An election may repeat messages.
        while len(payloads) < count:
            message = connection.message_of(connection.expect(PUBLISH))
            assert message.retain, message
            payloads[message.topic.decode()] = message.payload.decode()
    return payloads


class Fleet:
    """Sends numbers with QoS 1, with QoS 2 and as retained messages, and checks what arrives."""

    BURST = 120

    def __init__(self, case, sender_port, receiver_port):
        self.case = case
        self.receiver = Receiver("receiver", receiver_port, {"numbers/+": 2})
        self.senders = [
            Sender("qos1", sender_port, lambda _: "numbers/1", 1),
            Sender("qos2", sender_port, lambda _: "numbers/2", 2),
            # Each topic is written twice.
            Sender("retaining", sender_port, lambda number: f"state/{number // 2}", 1, True)]
        self.devices = [self.receiver, *self.senders]
        self.total = 0
        for device in self.devices:
            device.start()
            case.addCleanup(device.end)

    def _await(self, is_done):
        def check():
            for device in self.devices:
                if device.failure:
                    raise AssertionError(f"{device.client_id} has failed") from device.failure
            return is_done()

        await_true(check, lambda: f"of {self.total}, the senders have completed "
                   f"{[one.completed for one in self.senders]}, and the receiver lacks "
                   f"{self._missing(1)} with QoS 1 and {self._missing(2)} with QoS 2", 0.002)

    def _missing(self, qos):
        return [number for number in range(self.total) if number not in self.receiver.received[qos]]

    def burst(self):
        """Starts more messages, and returns while some are likely to be in flight."""
        wanted = self.total + 10
        self.total += self.BURST
        for sender in self.senders:
            sender.limit = self.total
        self._await(lambda: all(one.completed >= wanted for one in self.senders) and
                    len(self.receiver.received[2]) >= wanted)

    def drop(self):
        for device in self.devices:
            device.drop()

    def check_nothing_is_lost(self, port):
        self.burst()
        self._await(lambda: all(one.completed == self.total for one in self.senders) and
                    not self._missing(1) and not self._missing(2))
        self.case.assertEqual(
            {f"state/{number // 2}": str(number) for number in range(1, self.total, 2)},
            read_retained(port, "state/#", self.total // 2))

    def check_qos_2_came_once(self):
        counts = dict(self.receiver.received[2])
        self.case.assertEqual([], [number for number, count in counts.items() if count > 1])
