"""A shovel's offset belongs to one stream, and a shovel that ends copies all that it should."""

import shutil

import pika

import leveret_broker
from cluster_nodes import PortHolder
from shovel_case import ShovelCase, bodies, numbered, publish

FIRST = {"x-stream-offset": "first"}
NOWHERE = "amqp://127.0.0.1:1"


class Offsets(ShovelCase):
    def setUp(self):
        super().setUp()
        self.declare("out")

    def moves(self, messages):
        self.assertEqual(messages, bodies(self.channel, "out", len(messages)))
        self.wait(lambda: self.status()["pending"] == 0 < self.status()["forwarded"])

    def replace_stream(self, messages, **keys):
        """The shovel is disconnected meanwhile, so it does not see the deletion."""
        self.shovel(**keys, dest_uri=NOWHERE)
        self.await_error("refused")
        self.channel.queue_delete("in")
        self.declare("in", queue_type="stream")
        publish(self.channel, "in", messages)
        self.shovel(**keys)

    def test_a_remote_stream_that_is_replaced_is_read_from_its_start(self):
        self.declare("in", queue_type="stream")
        self.shovel(src_uri=self.url)
        self.await_running()
        publish(self.channel, "in", numbered(0, 5))
        self.moves(numbered(0, 5))
        for messages in (numbered(10, 18), numbered(20, 22)):
            self.replace_stream(messages, src_uri=self.url)
            self.moves(messages)
            self.assertIn("may repeat messages", self.status()["last_error"])

    def test_a_local_stream_is_told_from_one_with_the_same_content(self):
        self.declare("in", queue_type="stream")
        publish(self.channel, "in", numbered(0, 5))
        self.shovel(src_consumer_args=FIRST)
        self.moves(numbered(0, 5))
        self.replace_stream(numbered(0, 5), src_consumer_args=FIRST)
        self.moves(numbered(0, 5))

    def test_a_stream_that_replaces_a_queue_is_read_whole_and_keeps_its_offset(self):
        for uri in ("amqp://", self.url):
            self.declare("in", queue_type="stream")
            self.shovel(src_uri=uri, src_predeclared=True)
            self.await_running()
            for queue_type in ("classic", "stream"):
                self.channel.queue_delete("in")
                self.wait(lambda: "no queue 'in'" in self.status().get("reason", ""))
                self.declare("in", queue_type=queue_type)
                publish(self.channel, "in", [queue_type])
                self.moves([queue_type])
                self.wait(lambda: self.status()["state"] == "running")
            self.done(201, "PUT", "/policies/%2F/full", {
                "pattern": "^out$", "definition": {"max-length": 0, "overflow": "reject-publish"}})
            publish(self.channel, "in", ["held"])
            self.wait(lambda: self.channel.queue_declare(
                "in", passive=True).method.consumer_count == 0)
            publish(self.channel, "in", ["later"])
            self.done(204, "DELETE", "/policies/%2F/full")
            self.moves(["held", "later"])
            self.done(204, "DELETE", "/parameters/shovel/%2F/s")
            self.channel.queue_delete("in")

    def test_another_uri_of_the_same_stream_keeps_the_offset(self):
        self.declare("in", queue_type="stream")
        self.shovel()
        self.await_running()
        publish(self.channel, "in", ["a"])
        self.moves(["a"])
        self.shovel(src_uri=NOWHERE)
        self.await_error("refused")
        publish(self.channel, "in", ["b"])
        self.shovel(src_uri=self.url)
        self.moves(["b"])
        self.assertNotIn("last_error", self.status())

    def test_a_restored_stream_is_read_from_its_start(self):
        port = PortHolder()
        self.addCleanup(port.socket.close)
        far = leveret_broker.Broker(self.directory / "far",
                                    [f"listeners.tcp.default=127.0.0.1:{port.number}"]).start()
        self.addCleanup(self.end_broker, far)

        def append(messages):
            with pika.BlockingConnection(pika.URLParameters(far.url)) as connection:
                channel = connection.channel()
                channel.confirm_delivery()
                channel.queue_declare("in", durable=True, arguments={"x-queue-type": "stream"})
                publish(channel, "in", messages)

        append(["a"])
        far.stop()
        shutil.copytree(far.data_dir, self.directory / "copy")
        far.start()
        append(["b", "c"])
        self.shovel(src_uri=far.url, src_consumer_args=FIRST)
        self.moves(["a", "b", "c"])
        far.stop()
        far.data_dir = self.directory / "copy"
        far.start()
        append(["d"])
        self.moves(["a", "d"])

    def test_unnamed_shovels_remember_separate_offsets(self):
        self.declare("in", queue_type="stream")
        publish(self.channel, "in", numbered(0, 5))
        for name in ("s", "t"):
            self.shovel(name, src_delete_after=5, src_consumer_args={
                **FIRST, "x-stream-automatic-offset-tracking": True})
            self.assertEqual(numbered(0, 5), bodies(self.channel, "out", 5))
            self.wait(lambda: self.get("/parameters/shovel") == [])


class QueueLength(ShovelCase):
    def test_a_stream_is_copied_up_to_its_last_message(self):
        self.declare("out")
        self.declare("in", "empty", queue_type="stream")
        publish(self.channel, "in", numbered(0, 9))
        for queue, start, expected in (("in", 6, numbered(6, 9)), ("empty", "first", [])):
            self.shovel(src_queue=queue, src_consumer_args={"x-stream-offset": start},
                        src_delete_after="queue-length")
            self.wait(lambda: self.get("/parameters/shovel") == [])
            self.assertEqual(len(expected), self.ready("out"))
            if expected:
                self.assertEqual(expected, bodies(self.channel, "out", len(expected)))

    def test_a_filtered_copy_ends_although_the_last_message_does_not_match(self):
        self.declare("out")
        self.declare("in", queue_type="stream")
        for value in ("a", None, "b", "c"):
            publish(self.channel, "in", [str(value)], pika.BasicProperties(
                headers={"x-stream-filter-value": value} if value else None))
        for arguments, expected in (
                ({"x-stream-filter": "a"}, ["a"]),
                ({"x-stream-filter": ["b", "a"], "x-stream-match-unfiltered": True},
                 ["a", "None", "b"])):
            self.shovel(src_consumer_args={**FIRST, **arguments}, src_delete_after="queue-length")
            self.wait(lambda: self.get("/parameters/shovel") == [])
            self.assertEqual(len(expected), self.ready("out"))
            self.assertEqual(expected, bodies(self.channel, "out", len(expected)))

    def test_a_shovel_that_is_set_again_counts_again(self):
        self.declare("in")
        self.declare("out", max_length=0, overflow="reject-publish")
        for count in (2, 4):
            publish(self.channel, "in", ["x", "y"])
            self.shovel(src_delete_after="queue-length")
            self.wait(lambda: self.status().get("remaining") == count)
        self.channel.queue_delete("out")
        self.wait(lambda: self.get("/parameters/shovel") == [])
        self.assertEqual((0, 4), (self.ready("in"), self.ready("out")))


if __name__ == "__main__":
    leveret_broker.main()
