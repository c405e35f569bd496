"""Bodies stay in their sockets or on disk until the broker has memory for them."""

import re
import threading
from pathlib import Path

import pika

import leveret_broker
from ctl_case import CtlCase
from kit_case import PERSISTENT, request
from management_api import basic
from polling import await_true
from raw_amqp import RawConnection, publish_bytes

MIB = 1 << 20
MEMORY = "total_memory_available_override_value=128MiB"


class Bodies(CtlCase):
    settings = (MEMORY, "store.ballast_size=1MB", "management.tcp.ip=127.0.0.1",
                "management.tcp.port=0")

    def channel(self):
        channel = self.connect().channel()
        channel.confirm_delivery()
        channel.queue_declare("q", durable=True)
        return channel

    def get(self, path, method="GET", body=None):
        return request(f"http://127.0.0.1:{self.broker.http_port}", method, "/api" + path, body,
                       {"Authorization": basic("guest", "guest")})

    def peak_bytes(self):
        process = Path(f"/proc/{self.broker.process.pid}")
        if re.search("lib[at]san", (process / "maps").read_text()):
            self.skipTest("a sanitizer changes the sizes")
        sizes = dict(re.findall(r"(\w+):\s+(\d+) kB", (process / "status").read_text()))
        return (int(sizes["VmHWM"]) - int(sizes["RssFile"])) * 1024

    def test_blocked_publishers_keep_their_bodies_in_their_sockets(self):
        channel = self.channel()
        channel.basic_publish("", "q", b"first")
        clients = [RawConnection(self.broker.host_port) for _ in range(300)]
        self.ctl("set_disk_free_limit", "1000000GB")
        await_true(lambda: self.get("/nodes")[1][0]["disk_free_alarm"], self.broker.log_text)
        message = publish_bytes("", "q", bytes(100_000))
        for client in clients:
            self.addCleanup(client.socket.close)
            threading.Thread(target=client.send, args=(message,), daemon=True).start()

        def received():
            return [row["recv_oct"] for row in self.get("/connections")[1]]

        await_true(lambda: sum(count > 1024 for count in received()) >= 300, received)
        self.assertLess(sum(received()), 15 * MIB)
        self.assertEqual(b"first", channel.basic_get("q", auto_ack=True)[2])
        self.ctl("set_disk_free_limit", "1MB")
        await_true(lambda: channel.queue_declare("q", passive=True).method.message_count == 300,
                   self.broker.log_text)

    def test_a_message_above_a_sixteenth_of_the_memory_is_rejected(self):
        channel = self.channel()
        channel.basic_publish("", "q", bytes(8 * MIB))
        with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "max size 8388608"):
            channel.basic_publish("", "q", bytes(8 * MIB + 1))
        self.broker.stop()
        self.broker.settings += ["max_message_size=1000"]
        self.broker.start()
        status, reply = self.get("/exchanges/%2F/amq.default/publish", "POST", {
            "routing_key": "q", "properties": {}, "payload": "x" * 1001,
            "payload_encoding": "string"})
        self.assertEqual(400, status)
        self.assertIn("max size 1000", reply["reason"])

    def test_larger_stored_messages_are_read_one_after_the_other(self):
        queues, body = [f"q{n}" for n in range(10)], bytes(20 * MIB)
        self.broker.stop()
        self.broker.settings.remove(MEMORY)
        self.broker.start()
        channel = self.channel()
        for queue in queues:
            channel.queue_declare(queue, durable=True)
            channel.basic_publish("", queue, body, PERSISTENT)
        channel.connection.close()
        self.broker.stop()
        self.broker.settings.append(MEMORY)
        self.broker.start()
        channel, sizes = self.channel(), []

        def on_message(_, delivery, properties, got):
            sizes.append(len(got))
            channel.basic_ack(delivery.delivery_tag)

        for queue in queues:
            channel.basic_consume(queue, on_message)
        await_true(lambda: channel.connection.process_data_events(1) or len(sizes) == len(queues),
                   lambda: sizes)
        self.assertEqual([len(body)] * len(queues), sizes)
        self.assertLess(self.peak_bytes(), 128 * MIB)


if __name__ == "__main__":
    leveret_broker.main()
