"""Scale's whole conversation (kombu, SimpleQueue, ten messages a connection), and what Leveret does better for it."""

import itertools
import queue
import subprocess
import threading
import time
import unittest

import leveret_broker
import raw_amqp
import scale_client
import scale_workload
from cluster_nodes import OperateCase
from counting_proxy import CountingProxy
from leveret_broker import BrokerCase, needs_own_broker
from polling import await_true
from volumes import sized


class ScaleCase(BrokerCase):
    def proxy(self):
        proxy = CountingProxy(self.broker.host_port)
        self.addCleanup(proxy.close)
        return proxy

    def run_handlers(self, url, count, work_ms=0):
        """Runs so many handlers until the queue is empty; (number, time) of all they processed, by time."""
        handlers = [
            leveret_broker.python("scale_client.py", url, self.name, "--work-ms", work_ms,
                                  "--until-empty", stdout=subprocess.PIPE, text=True)
            for _ in range(count)]
        done = []
        for handler in handlers:
            out, _ = handler.communicate()
            self.assertEqual(0, handler.returncode)
            done += [(int(number), float(at)) for number, at in map(str.split, out.splitlines())]
        return sorted(done, key=lambda pair: pair[1])

    def send(self, url, bodies, per_connection):
        for start in range(0, len(bodies), per_connection):
            scale_client.send_messages(url, self.name, bodies[start:start + per_connection])


class Scale(ScaleCase):
    durable = True
    count = sized(1200, 5000)

    def drain(self, handlers):
        proxy = self.proxy()
        self.send(proxy.kombu_url, scale_client.messages(range(self.count)), per_connection=1000)
        self.assertEqual(self.count, scale_client.queue_size(proxy.kombu_url, self.name))
        self.assertEqual(0, proxy.deliveries)

        start = time.monotonic()
        numbers = [number for number, _ in self.run_handlers(proxy.kombu_url, handlers)]
        rate = self.count / (time.monotonic() - start)

        self.assertEqual(list(range(self.count)), sorted(numbers))
        self.assertEqual(0, scale_client.queue_size(proxy.kombu_url, self.name))
        per_message = proxy.deliveries / self.count
        print(f"{handlers} handler(s): {per_message:.2f} deliveries a message, {rate:.0f}/s, "
              f"{proxy.connections} connections")
        # A busy machine delays the acks, which costs more. ScaleWorkload checks the tight bound.
        self.assertLessEqual(per_message, 10)
        return numbers

    def test_one_handler_gets_a_backlog_in_order(self):
        self.assertEqual(list(range(self.count)), self.drain(1))

    def test_two_handlers_get_a_backlog(self):
        self.drain(2)

    def test_four_slow_handlers_share_the_queue(self):
        proxy = self.proxy()
        self.send(proxy.kombu_url, scale_client.messages(range(1000)), per_connection=500)

        start = time.monotonic()
        numbers = [number for number, _ in self.run_handlers(proxy.kombu_url, 4, work_ms=30)]
        rate = 1000 / (time.monotonic() - start)

        self.assertEqual(list(range(1000)), sorted(numbers))
        per_message = proxy.deliveries / 1000
        # Nobody was sent to the tail. What one handler gave back at a close is in another's next batch, and on a
        # busy machine a handler rests for a while: how near its turn a message comes is for bench/ to say.
        furthest = max(abs(place - number) for place, number in enumerate(numbers))
        print(f"{per_message:.2f} deliveries a message, {rate:.0f}/s, furthest from its turn {furthest}")
        self.assertLessEqual(per_message, 10)
        self.assertLessEqual(furthest, 500)

    def test_healthy_messages_pass_failing_ones(self):
        bodies = scale_client.messages(range(1000, 1025), fail=True) + \
            scale_client.messages(range(200))
        self.send(self.kombu_url, bodies, per_connection=25)
        handlers = [
            leveret_broker.python("scale_client.py", self.kombu_url, self.name,
                                  stdout=subprocess.PIPE, text=True)
            for _ in range(2)]
        try:
            numbers = set()
            for line in self.lines_of(handlers):
                numbers.add(int(line.split()[0]))
                if len(numbers) == 200:
                    break
            self.assertEqual(set(range(200)), numbers)
        finally:
            for handler in handlers:
                handler.kill()
                handler.wait()
        # The failing ones are still there.
        raw = raw_amqp.RawConnection(self.broker.host_port)
        raw.consume(self.name)
        self.assertEqual(25, len({raw.read_delivery().body for _ in range(25)}))
        raw.close()

    @staticmethod
    def lines_of(processes):
        """Their lines as they come, from all of them, until all have ended."""
        lines = queue.SimpleQueue()

        def read(process):
            for line in process.stdout:
                lines.put(line)
            lines.put(None)

        for process in processes:
            threading.Thread(target=read, args=(process,), daemon=True).start()
        ended = 0
        while ended < len(processes):
            line = lines.get()
            if line is None:
                ended += 1
            else:
                yield line

    def test_failed_message_comes_back(self):
        self.send(self.kombu_url, scale_client.messages(range(20)), per_connection=20)
        calls = itertools.count()
        done = []

        def process(payload):
            if next(calls) % 3 == 0:
                return False
            done.append(payload["body"]["number"])
            return True

        while scale_client.receive_messages(self.kombu_url, self.name, process):
            pass
        self.assertEqual(list(range(20)), sorted(done))
        self.assertEqual(0, scale_client.queue_size(self.kombu_url, self.name))

    def test_size_counts_what_is_ready(self):
        self.assertEqual(0, scale_client.queue_size(self.kombu_url, self.name))
        self.send(self.kombu_url, scale_client.messages(range(7)), per_connection=7)
        self.assertEqual(7, scale_client.queue_size(self.kombu_url, self.name))

    def test_hundred_thousand_unacked_then_one_ack(self):
        raw = raw_amqp.RawConnection(self.broker.host_port)
        raw.declare_queue(self.name)
        count = 100_000
        for start in range(0, count, 1000):
            raw.send(b"".join(raw_amqp.publish_bytes("", self.name, b"%08d" % number)
                              for number in range(start, start + 1000)))

        start = time.monotonic()
        raw.consume(self.name)
        for number in range(count):
            delivery = raw.read_delivery()
            self.assertEqual(b"%08d" % number, delivery.body)
        print(f"{count} deliveries without an ack in {time.monotonic() - start:.2f} s")
        raw.ack(delivery.tag, multiple=True)
        raw.close()
        raw = raw_amqp.RawConnection(self.broker.host_port)
        self.assertEqual(0, raw.message_count(self.name))
        raw.close()


@needs_own_broker
class Durability(ScaleCase):
    durable = True

    def kill_and_restart(self):
        self.broker.kill()
        self.broker.start()

    def test_what_was_sent_survives_a_kill_at_once(self):
        scale_client.queue_size(self.kombu_url, self.name)
        for count in (1, sized(1000, 5000)):
            scale_client.send_messages(self.kombu_url, self.name,
                                       scale_client.messages(range(count)))
            self.kill_and_restart()
            numbers = [number for number, _ in self.run_handlers(self.kombu_url, 1)]
            self.assertEqual(list(range(count)), numbers)

    def test_what_was_acked_stays_acked_after_a_kill_at_once(self):
        self.send(self.kombu_url, scale_client.messages(range(100)), per_connection=100)
        done = []
        while len(done) < 40:
            scale_client.receive_messages(
                self.kombu_url, self.name, lambda payload: done.append(payload) is None)
        self.kill_and_restart()
        self.assertEqual(60, scale_client.queue_size(self.kombu_url, self.name))

    def test_a_stop_and_a_start_keep_everything_in_order(self):
        self.send(self.kombu_url, scale_client.messages(range(300)), per_connection=100)
        self.assertEqual(0, self.broker.stop())
        self.broker.start()
        numbers = [number for number, _ in self.run_handlers(self.kombu_url, 1)]
        self.assertEqual(list(range(300)), numbers)


@needs_own_broker
class Failover(ScaleCase):
    def test_url_list_moves_to_the_broker_that_answers(self):
        second = self.new_broker()
        second.start()
        urls = f"{self.broker.kombu_url};{second.kombu_url}"
        scale_client.send_messages(urls, self.name, scale_client.messages([1]))
        self.assertEqual(1, scale_client.queue_size(self.broker.kombu_url, self.name))

        self.broker.kill()
        scale_client.send_messages(urls, self.name, scale_client.messages([2, 3]))
        self.assertEqual(2, scale_client.queue_size(second.kombu_url, self.name))


@needs_own_broker
class RealSpeed(OperateCase):
    def check(self, size):
        brokers = [node.broker for node in self.cluster(size, replicate=None).nodes]
        result = scale_workload.run(brokers, backlog=3000, seconds=0.3, duration=7)
        self.assertEqual(0, result.dead)
        self.assertGreaterEqual(min(result.shares), 10)
        self.assertLess(result.deliveries, 3000, result)

    def test_slow_handlers_share_a_backlog_without_dead_letters(self):
        self.check(1)

    def test_they_do_so_on_three_nodes(self):
        self.check(3)


@needs_own_broker
class ThreeNodes(OperateCase):
    def test_the_queue_survives_its_leader(self):
        """Follows docs/scale.md: a list of URLs, and a cluster with default settings."""
        nodes = self.cluster(replicate=None).nodes
        urls = ";".join(node.broker.kombu_url for node in nodes)
        scale_client.send_messages(urls, "commands", scale_client.messages(range(20)))
        self.ctl(nodes[0], "await_online_quorum_plus_one")
        numbers = []

        def process(payload):
            numbers.append(payload["body"]["number"])
            return True

        scale_client.receive_messages(urls, "commands", process)
        nodes[0].broker.kill()
        scale_client.send_messages(urls, "commands", scale_client.messages(range(20, 30)))
        await_true(lambda: scale_client.receive_messages(urls, "commands", process) and
                   len(numbers) >= 30, lambda: f"received {numbers}")
        self.assertEqual(list(range(30)), numbers)


class Kombu46(BrokerCase):
    """What kombu 4.6.11 with py-amqp 2.6.1, the release line that Scale pins, sends, byte for byte."""

    CLIENT_PROPERTIES = raw_amqp.table([
        raw_amqp.entry("product", b"S", raw_amqp.long_string("py-amqp")),
        raw_amqp.entry("product_version", b"S", raw_amqp.long_string("2.6.1")),
        raw_amqp.entry("capabilities", b"F", raw_amqp.table([
            raw_amqp.entry("consumer_cancel_notify", b"t", b"\x01"),
            raw_amqp.entry("connection.blocked", b"t", b"\x01"),
            raw_amqp.entry("authentication_failure_close", b"t", b"\x01")]))])
    # A table without its length in front: RabbitMQ's AMQPLAIN.
    RESPONSE = b"\x05LOGINS\x00\x00\x00\x05guest\x08PASSWORDS\x00\x00\x00\x05guest"

    def connect(self):
        raw = Conversation(self.broker.host_port)
        raw.send(b"AMQP\x00\x00\x09\x01")
        start = raw.expect(10, 10)
        self.assertEqual(b"\x00\x09", start[:2])
        self.assertIn(b"AMQPLAIN", start)
        raw.send(raw_amqp.method(
            0, 10, 11, self.CLIENT_PROPERTIES + b"\x08AMQPLAIN" +
            raw_amqp.long_string(self.RESPONSE) + b"\x05en_US"))
        # channel_max 2047, frame_max 131072, heartbeat 60
        self.assertEqual(b"\x07\xff\x00\x02\x00\x00\x00\x3c", raw.expect(10, 30))
        raw.send(raw_amqp.method(0, 10, 31, b"\x07\xff\x00\x02\x00\x00\x00\x00"))
        raw.send(raw_amqp.method(0, 10, 40, b"\x01/\x00\x00"))
        raw.expect(10, 41)
        raw.send(raw_amqp.method(1, 20, 10, b"\x00"))
        raw.expect(20, 11)
        return raw

    def declare(self, raw):
        name = raw_amqp.short_string(self.name)
        self.declare_exchange(raw)
        raw.send(raw_amqp.method(1, 50, 10, b"\x00\x00" + name + b"\x02\x00\x00\x00\x00"))
        declared = raw.expect(50, 11)
        self.assertEqual(name, declared[:len(name)])
        raw.send(raw_amqp.method(1, 50, 20, b"\x00\x00" + name * 3 + b"\x00\x00\x00\x00\x00"))
        self.assertEqual(b"", raw.expect(50, 21))
        return int.from_bytes(declared[len(name):len(name) + 4], "big")

    def declare_exchange(self, raw):
        raw.send(raw_amqp.method(1, 40, 10, b"\x00\x00" + raw_amqp.short_string(self.name) +
                                 b"\x06direct\x02\x00\x00\x00\x00"))
        self.assertEqual(b"", raw.expect(40, 11))

    def close(self, raw):
        raw.send(raw_amqp.method(1, 20, 40, b"\x00\x00\x00\x00\x00\x00\x00"))
        raw.expect(20, 41)
        raw.send(raw_amqp.method(0, 10, 50, b"\x00\x00\x00\x00\x00\x00\x00"))
        raw.expect(10, 51)
        raw.socket.close()

    def test_conversation(self):
        body = b'{"type": "running_jobs", "body": {"ids": [1, 2]}}'
        name = raw_amqp.short_string(self.name)
        # content_type, content_encoding, headers, delivery_mode, priority
        properties = (b"\xf8\x00" + b"\x10application/json" + b"\x05utf-8" + b"\x00\x00\x00\x00" +
                      b"\x02" + b"\x00")
        raw = self.connect()
        self.declare(raw)
        self.declare_exchange(raw)
        header = b"\x00\x3c\x00\x00" + len(body).to_bytes(8, "big") + properties
        for _ in range(3):
            raw.send(raw_amqp.method(1, 60, 40, b"\x00\x00" + name + name + b"\x00") +
                     raw_amqp.frame(2, 1, header) + raw_amqp.frame(3, 1, body))
        self.close(raw)

        raw = self.connect()
        self.declare(raw)
        raw.send(raw_amqp.method(1, 60, 20, b"\x00\x00" + name + b"\x05None1\x00\x00\x00\x00\x00"))
        self.assertEqual(b"\x05None1", raw.expect(60, 21))
        for tag in (1, 2):
            deliver = raw.expect(60, 60)
            self.assertEqual(
                b"\x05None1" + tag.to_bytes(8, "big") + b"\x00" + name + name, deliver)
            self.assertEqual((2, 1, header), tuple(raw.read_frame()))
            self.assertEqual((3, 1, body), tuple(raw.read_frame()))
            raw.send(raw_amqp.method(1, 60, 80, tag.to_bytes(8, "big") + b"\x00"))
        raw.send(raw_amqp.method(1, 60, 30, b"\x05None1\x00"))
        raw.skip_to(60, 31)
        self.close(raw)

        raw = self.connect()
        self.declare(raw)
        raw.send(raw_amqp.method(1, 50, 10, b"\x00\x00" + name + b"\x03\x00\x00\x00\x00"))
        self.assertEqual(name + b"\x00\x00\x00\x01" + b"\x00\x00\x00\x00", raw.expect(50, 11))
        self.close(raw)

    def test_wrong_password_is_refused_aloud(self):
        raw = Conversation(self.broker.host_port)
        raw.send(b"AMQP\x00\x00\x09\x01")
        raw.expect(10, 10)
        raw.send(raw_amqp.method(
            0, 10, 11, self.CLIENT_PROPERTIES + b"\x08AMQPLAIN" +
            raw_amqp.long_string(self.RESPONSE.replace(b"\x05guest\x08", b"\x05gheis\x08")) +
            b"\x05en_US"))
        self.assertEqual(b"\x01\x93", raw.expect(10, 50)[:2])  # 403
        raw.socket.close()

    def test_absent_vhost_is_refused_aloud(self):
        raw = Conversation(self.broker.host_port)
        raw.send(b"AMQP\x00\x00\x09\x01")
        raw.expect(10, 10)
        raw.send(raw_amqp.method(
            0, 10, 11, self.CLIENT_PROPERTIES + b"\x08AMQPLAIN" +
            raw_amqp.long_string(self.RESPONSE) + b"\x05en_US"))
        raw.expect(10, 30)
        raw.send(raw_amqp.method(0, 10, 31, b"\x07\xff\x00\x02\x00\x00\x00\x00"))
        raw.send(raw_amqp.method(0, 10, 40, b"\x04nope\x00\x00"))
        close = raw.expect(10, 50)
        text = raw_amqp.short_string("NOT_ALLOWED - vhost nope not found")
        self.assertEqual(b"\x02\x12" + text + b"\x00\x0a\x00\x28", close)  # 530, connection.open
        raw.socket.close()


class Conversation(raw_amqp.RawConnection):
    """Only the framing of RawConnection: the case says every byte itself."""

    def __init__(self, host_port):
        host, port = host_port.rsplit(":", 1)
        raw_amqp.AmqpSocket.__init__(self, (host, int(port)))

    def skip_to(self, class_id, method_id):
        self._read_until(class_id, method_id)


if __name__ == "__main__":
    unittest.main(verbosity=2)
