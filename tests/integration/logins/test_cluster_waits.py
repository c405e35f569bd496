"""A command waits for a leader or a login backend, while other nodes have the queues."""

import socket
from urllib.parse import urlsplit

from pika.frame import Method
from pika.spec import Queue

from kit_case import LONG_MS, KitCase, request
from leveret_broker import main
from login_case import BOTH
from login_services import HttpService
from management_api import basic
from polling import eventually
from raw_amqp import RawConnection, publish_bytes

GIVE_UP_S = 60


class Waits(KitCase):
    """Node 1 leads the queue "jobs", and the clients use node 0."""

    def setUp(self):
        super().setUp()
        self.service = HttpService()
        self.addCleanup(self.service.close)
        settings = [*self.service.settings, *BOTH, "auth_cache.cache_ttl=0",
                    "auth_http.request_timeout=3600000"]
        self.start("--like", "leveret", "--nodes", "3",
                   *(word for setting in settings for word in ("--set", setting)))
        self.fill(1)
        self.post("/test/settle", timeout_ms=LONG_MS)

    def raw(self, *login):
        raw = RawConnection(f"127.0.0.1:{urlsplit(self.kit['amqp_url']).port}", *login)
        raw.socket.settimeout(GIVE_UP_S)
        self.addCleanup(raw.socket.close)
        return raw

    def lose_majority(self):
        for node in (2, 1):
            self.change(node, "crash")
        eventually(lambda: request(self.kit["nodes"][0]["management_url"], "GET", "/api/nodes",
                                   None, {"Authorization": basic("guest", "guest")})[1],
                   lambda rows: sum(row["running"] for row in rows) == 1)

    def test_a_closed_connection_consumes_nothing_from_another_node(self):
        client, witness = self.raw("bob", "pw-bob"), self.channel(1)
        client.consume("jobs", no_ack=True)
        self.service.holds = lambda kind, fields: kind == "topic"
        client.send(publish_bytes("amq.topic", "result", b"result"))
        eventually(lambda: self.service.count("topic"))
        client.socket.shutdown(socket.SHUT_WR)
        eventually(lambda: witness.queue_declare("jobs", passive=True).method.consumer_count == 0)
        self.fill(1, b"job")
        self.service.released.set()
        self.assertEqual([b"job"], self.drain(1))

    def test_a_purge_that_has_failed_does_not_run_at_the_next_leader(self):
        self.fill(1, b"job")
        script = self.raw("bob", "pw-bob")
        self.lose_majority()
        script.send(Method(1, Queue.Purge(queue="jobs")).marshal())
        script.expect(10, 50)
        for node in (1, 2):
            self.change(node, "start")
        self.post("/test/leader", queue="jobs", timeout_ms=LONG_MS)
        self.assertEqual([b"job"], self.drain(0))


if __name__ == "__main__":
    main()
