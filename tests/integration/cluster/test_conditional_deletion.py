"""In a cluster, x-expires and if-empty delete no queue that is needed or has confirmed messages."""

from urllib.parse import urlsplit

from pika.exceptions import ConnectionClosedByBroker
from pika.frame import Method
from pika.spec import Basic, Channel, Queue

from kit_case import LONG_MS, PERSISTENT, KitCase, request
from leveret_broker import main
from management_api import basic
from polling import eventually
from raw_amqp import RawConnection, method, publish_bytes

HOUR_MS = 3_600_000
EXPIRING = {"x-expires": HOUR_MS}


class Deletions(KitCase):
    """Node 0 has the unreplicated queue "jobs"."""

    def declare(self, arguments=None, **flags):
        self.start("--like", "leveret", "--nodes", "3", "--set", "cluster.replicate=none")
        self.client = self.channel()
        self.client.queue_declare("jobs", durable=True, arguments=arguments, **flags)
        self.post("/test/settle", timeout_ms=LONG_MS)

    def raw(self):
        raw = RawConnection(f"127.0.0.1:{urlsplit(self.kit['amqp_url']).port}")
        self.addCleanup(raw.socket.close)
        return raw

    def publish(self):
        self.client.basic_publish("", "jobs", b"job", PERSISTENT, mandatory=True)

    def ask_node(self, verb, path):
        return request(self.kit["nodes"][0]["management_url"], verb, path, None,
                       {"Authorization": basic("guest", "guest")})

    def lose_majority(self):
        for node in (1, 2):
            self.change(node, "crash")
        with self.assertRaisesRegex(ConnectionClosedByBroker, "majority"):
            self.client.connection.sleep(LONG_MS / 1000)

    def pass_expiry(self):
        self.post("/test/clock", advance_ms=HOUR_MS * 3 // 2, timeout_ms=LONG_MS)

    def regain_majority(self):
        for node in (1, 2):
            self.change(node, "start")
        self.post("/test/settle", timeout_ms=LONG_MS)
        # This change commits after any deletion that the node has proposed.
        eventually(lambda: self.ask_node("PUT", "/api/vhosts/later")[0] < 300)
        self.client = self.channel()

    def assert_job_survives(self):
        self.regain_majority()
        self.assertEqual([b"job"], self.drain())

    def test_no_queue_expires_while_its_node_is_out_of_service(self):
        self.declare(EXPIRING)
        self.publish()
        self.lose_majority()
        self.pass_expiry()
        self.assert_job_survives()

    def test_a_conditional_deletion_without_a_majority_fails_for_good(self):
        self.declare()
        self.lose_majority()
        for condition in ("if-empty", "if-unused"):
            status, reply = self.ask_node("DELETE", f"/api/queues/%2F/jobs?{condition}=true")
            self.assertEqual(503, status, reply)
        self.regain_majority()
        self.client.queue_declare("jobs", passive=True)

    def test_no_queue_expires_while_its_node_waits_for_the_cluster_to_start(self):
        self.declare(EXPIRING)
        self.publish()
        for node in range(3):
            self.change(node, "crash")
        self.assertEqual("starting", self.change(0, "start"))
        self.pass_expiry()
        self.assert_job_survives()

    def test_a_publish_that_precedes_the_closing_of_its_queue_prevents_the_deletion(self):
        self.declare()
        raw = self.raw()
        raw.confirm_select()
        raw.send(method(2, 20, 10, b"\0"))
        raw.expect(20, 11)
        raw.send(Method(2, Queue.Delete(queue="jobs", if_empty=True, nowait=True)).marshal()
                 + publish_bytes("", "jobs", b"job", persistent=False, mandatory=True))
        replies = {int.from_bytes(raw.read_frame().payload[:4], "big") for _ in range(2)}
        self.assertEqual({Basic.Ack.INDEX, Channel.Close.INDEX}, replies)
        self.assertEqual([b"job"], self.drain())

    def test_a_declaration_during_an_auto_deletion_creates_the_queue_again(self):
        self.declare()
        raw = self.raw()
        raw.send(method(2, 20, 10, b"\0"))
        raw.expect(20, 11)
        declaration = Method(2, Queue.Declare(queue="events", auto_delete=True)).marshal()
        raw.send(declaration)
        raw.expect(50, 11)
        raw.consume("events", tag="t")
        raw.send(Method(1, Basic.Cancel("t", nowait=True)).marshal() + declaration)
        raw.expect(50, 11)
        # This change commits after the deletion.
        self.client.exchange_declare("later")
        self.assertEqual(0, raw.message_count("events"))

    def test_a_queue_with_reject_publish_rejects_nothing_during_its_auto_deletion(self):
        self.declare()
        self.client.queue_declare("events", auto_delete=True,
                                  arguments={"x-max-length": 9, "x-overflow": "reject-publish"})
        for queue in ("jobs", "events"):
            self.client.queue_bind(queue, "amq.fanout")
        raw = self.raw()
        raw.confirm_select()
        raw.send(method(2, 20, 10, b"\0"))
        raw.expect(20, 11)
        raw.send(Method(2, Basic.Consume(queue="events", consumer_tag="t")).marshal())
        raw.expect(60, 21)
        raw.send(Method(2, Basic.Cancel("t", nowait=True)).marshal()
                 + publish_bytes("amq.fanout", "", b"job"))
        raw.expect(60, 80)


if __name__ == "__main__":
    main()
