"""Passive declarations, policies and proxies give a user nothing beyond its permissions."""

import socket

import pika
from pika.exceptions import ChannelClosedByBroker

from leveret_broker import main, needs_own_broker
from management_api import ManagementCase, basic

DEAD = {"dead-letter-exchange": "shop.dead"}
ALTERNATE = {"alternate-exchange": "shop.lost"}
SHOP = r"^shop\."


@needs_own_broker
class StatedRights(ManagementCase):
    def setUp(self):
        super().setUp()
        self.add_user("ann", "policymaker")

    def permit(self, configure="", write="", read=""):
        self.done(204, "PUT", "/permissions/%2F/ann",
                  {"configure": configure, "write": write, "read": read})

    def may_set(self, pattern, definition):
        answer = self.ask("PUT", "/policies/%2F/p", {"pattern": pattern, "definition": definition},
                          "ann", "pw")
        self.assertIn(answer.status, (201, 204, 401), answer.text)
        return answer.status != 401

    def test_a_passive_declaration_needs_one_of_the_permissions(self):
        self.connect().channel().queue_declare("amq_direct")
        connection = pika.BlockingConnection(pika.ConnectionParameters(
            "127.0.0.1", self.broker.port, credentials=pika.PlainCredentials("ann", "pw")))
        self.addCleanup(self.close, connection)
        for right in ("configure", "write", "read"):
            self.permit(**{right: "^amq.direct$"})
            connection.channel().queue_declare("amq_direct", passive=True)
            connection.channel().exchange_declare("amq.direct", passive=True)
        self.permit(SHOP, SHOP, SHOP)
        # The error does not tell whether the object exists.
        for name in ("amq_direct", "amq.direct"):
            for kind in ("queue", "exchange"):
                with self.assertRaisesRegex(ChannelClosedByBroker, "403"):
                    getattr(connection.channel(), f"{kind}_declare")(name, passive=True)

    def test_a_policy_that_moves_messages_may_match_only_what_its_author_reads(self):
        self.permit(write=SHOP, read=r"^(shop\.|own$)")
        for definition in (DEAD, ALTERNATE, {"dead-letter-routing-key": "k"}, {"max-length": 0},
                           {"message-ttl": 0}):
            for pattern in (SHOP, r"^shop\.a.*", r"^shop\.(.*)", r"^shop\.\d+$", "^own$",
                            r"^(shop\.|own$)"):
                self.assertTrue(self.may_set(pattern, definition), pattern)
            for pattern in ("", ".*", "^later$", "^own", "^shop", r"shop\.", r"^shop\.|later",
                            r"^shop\.?"):
                self.assertFalse(self.may_set(pattern, definition), pattern)
        self.assertFalse(self.may_set(SHOP, {"dead-letter-exchange": ""}))
        self.assertFalse(self.may_set(SHOP, {"alternate-exchange": "other"}))
        self.assertTrue(self.may_set(".*", {"queue-mode": "lazy"}))
        self.permit(write=SHOP, read=".*")
        self.assertTrue(self.may_set("a|b", DEAD | ALTERNATE))

    def test_an_alternate_exchange_does_not_get_around_topic_permissions(self):
        self.done(201, "PUT", "/topic-permissions/%2F/ann",
                  {"exchange": "amq.topic", "write": ".*", "read": "^news"})
        self.assertFalse(self.may_set("^amq", ALTERNATE))
        self.assertTrue(self.may_set(SHOP, ALTERNATE))

    def test_events_do_not_go_to_an_alternate_exchange(self):
        channel = self.connect().channel()
        for queue in ("all", "users"):
            channel.queue_declare(queue)
        channel.queue_bind("all", "amq.fanout")
        channel.queue_bind("users", "amq.rabbitmq.event", "user.created")
        self.assertTrue(self.may_set(".*", {"alternate-exchange": "amq.fanout"}))
        self.add_user("bob")
        self.assertIsNotNone(next(channel.consume("users")))
        self.assertEqual(0, channel.queue_declare("all", passive=True).method.message_count)

    def test_a_restricted_policymaker_selects_only_its_own_upstreams(self):
        upstream = {"value": {"uri": "amqp://", "queue": "salaries"}}
        self.done(201, "PUT", "/parameters/federation-upstream/%2F/theirs", upstream)
        self.done(201, "PUT", "/parameters/federation-upstream/%2F/own", upstream,
                  user="ann", password="pw")
        others = ({"federation-upstream": "theirs"}, {"federation-upstream": "later"},
                  {"federation-upstream-set": "all"}, {"federation-upstream-pattern": "^own$"})
        for definition in others:
            self.assertTrue(self.may_set(SHOP, definition), definition)
        self.permit(SHOP, SHOP, SHOP)
        for definition in others:
            self.assertFalse(self.may_set(SHOP, definition), definition)
        self.assertTrue(self.may_set(SHOP, {"federation-upstream": "own"}))

    def test_a_forwarded_request_is_not_local(self):
        for name in ("X-Forwarded-For", "x-forwarded-proto", "Forwarded", "X-Real-IP", "Via"):
            self.refused(401, "not_authorized", "User can only log in via localhost",
                         "GET", "/whoami", headers={name: "127.0.0.1"})
            self.get("/whoami", user="ann", password="pw", headers={name: "192.0.2.1"})
        for version, more, status in (("1.0", "Connection: close\r\n", b"401"), ("1.0", "", b"200"),
                                      ("1.1", "Connection: close\r\n", b"200")):
            with socket.create_connection(("127.0.0.1", self.broker.http_port)) as client:
                client.sendall(f"GET /api/whoami HTTP/{version}\r\nHost: localhost\r\n{more}"
                               f"Authorization: {basic('guest', 'guest')}\r\n\r\n".encode())
                self.assertEqual(status, client.makefile("rb").readline().split()[1])


if __name__ == "__main__":
    main()
