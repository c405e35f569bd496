"""Each backend goes through a bad day, while 2,000 clients reconnect and one publishes."""

import asyncio
import json
import urllib.parse
from pathlib import Path

import pika

import leveret_broker
import mqtt_wire
from login_case import BOTH, LoginCase
from login_decisions import connect
from login_services import usual_answer
from login_wave import ACCEPTED, CLOSED, UNAVAILABLE, Relay, raise_descriptor_limit, wave
from oauth_provider import ALL, Key, Provider, login_code
from polling import GIVE_UP_S, await_true

CLIENTS = 2000
# The caches of a backend may hold 8 MiB, and the allocator keeps some free memory.
KEPT_KIB_MAX = 24 * 1024


class BadDay(LoginCase):
    def play(self, target, settings_of, password="pw-bob", first_password="pw-bob"):
        """`settings_of` returns the settings for a service on that port."""
        raise_descriptor_limit()
        asyncio.run(asyncio.wait_for(
            self.phases(Relay(target), settings_of, password, first_password), 2 * GIVE_UP_S))

    async def phases(self, relay, settings_of, password, first_password):
        await relay.start()
        self.start(*settings_of(relay.port), "mqtt.listeners.tcp.1=127.0.0.1:0",
                   "auth_cache.cache_ttl=200", "log.console.level=error")
        port = self.broker.ports["mqtt"]
        publisher = await asyncio.to_thread(self.start_publisher, first_password)
        self.on_started()
        before = self.anonymous_kib()
        for relay.state in ("hung", "failing"):
            results = await wave(port, CLIENTS, "bob", password, retries=False)
            self.assertEqual({UNAVAILABLE}, results.keys() - {CLOSED}, relay.state)
            await asyncio.to_thread(publisher.basic_publish, "amq.direct", "key", b"")
            self.assertIn("Some login backends do not work", self.ctl("check_login_backends"))
        for relay.state in ("slow", "working"):
            results = await wave(port, CLIENTS, "bob", password, retries=True)
            self.assertEqual(CLIENTS, results[ACCEPTED], f"{relay.state}: {results}")
            await asyncio.to_thread(publisher.basic_publish, "amq.direct", "key", b"")
        await asyncio.to_thread(
            await_true, lambda: not self.threads() and self.anonymous_kib() < before + KEPT_KIB_MAX,
            lambda: f"{self.threads()}, {before} KiB have become {self.anonymous_kib()}", 0.5)
        relay.close()

    def start_publisher(self, password):
        """On a busy machine, even a service that works can miss the short timeout."""
        channels = []

        def has_published():
            try:
                channel = self.log_in("bob", password).channel()
                channel.confirm_delivery()
                channel.basic_publish("amq.direct", "key", b"")
                channels.append(channel)
            except pika.exceptions.AMQPError:
                pass
            return channels

        await_true(has_published, self.broker.log_text, 0.5)
        return channels[0]

    def on_started(self):
        pass

    def anonymous_kib(self):
        status = Path(f"/proc/{self.broker.process.pid}/status").read_text()
        return int(status.split("RssAnon:")[1].split()[0])

    def test_http(self):
        self.http_service()
        self.play(self.service.server.server_port, lambda port: [
            "auth_backends.1=http", "auth_http.request_timeout=1000",
            *(f"auth_http.{kind}_path=http://127.0.0.1:{port}/{kind}"
              for kind in ("user", "vhost", "resource", "topic"))])

    def test_ldap(self):
        # With client_id in a query, the clients cannot share one request.
        settings = [*self.ldap_server(), "auth_ldap.timeout=1000", "auth_ldap.idle_timeout=1000",
                    'auth_ldap.queries.resource_access={exists, "${user_dn}"}',
                    'auth_ldap.queries.tags=[{device, {match, "${client_id}", "^device"}}]']
        self.play(self.slapd.port, lambda port: [*settings, f"auth_ldap.port={port}"])

    def test_oauth2(self):
        old, new = Key("old"), Key("new")
        provider = Provider([old])
        self.addCleanup(provider.close)
        self.on_started = lambda: provider.keys.append(new)
        self.play(urllib.parse.urlsplit(provider.url).port, lambda port: [
            "auth_backends.1=oauth2", "auth_oauth2.resource_server_id=rabbitmq",
            f"auth_oauth2.jwks_uri=http://127.0.0.1:{port}/realm/keys",
            "auth_oauth2.jwks_timeout=3"], new.token(scope=ALL), old.token(scope=ALL))


class Outage(LoginCase):
    def fail_requests(self, *kinds, status=500):
        self.service.answer = lambda kind, fields: (
            (status, "") if kind in kinds else usual_answer(kind, fields))

    def publisher(self, *settings):
        self.start(*self.http_service(), *BOTH, "auth_cache.cache_ttl=0", *settings)
        channel = self.log_in("bob").channel()
        channel.confirm_delivery()
        channel.basic_publish("amq.direct", "key", b"")
        return channel

    def publish_until(self, channel, is_done):
        await_true(lambda: channel.basic_publish("amq.direct", "key", b"") or is_done(),
                   self.broker.log_text)

    def test_a_grant_lasts_through_errors_and_ends_with_a_refusal(self):
        channel = self.publisher()
        self.fail_requests("resource")
        self.publish_until(channel, lambda: self.service.count("resource") >= 3)
        with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "returned an error"):
            channel.connection.channel().queue_declare("never-granted")
        self.service.answer = lambda kind, fields: (403, "")
        with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "user 'bob'.\\)"):
            self.publish_until(channel, lambda: False)

    def test_a_consumer_lasts_through_errors_and_ends_with_a_refusal(self):
        channel = self.publisher()
        channel.queue_declare("jobs")
        channel.basic_consume("jobs", lambda *_: None)
        self.service.requests.clear()
        self.fail_requests("resource")
        await_true(lambda: self.service.count("resource"), self.broker.log_text)
        channel.basic_qos(prefetch_count=1)
        self.service.answer = lambda kind, fields: "deny"
        with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "queue 'jobs'"):
            await_true(lambda: channel.basic_qos(prefetch_count=1), self.broker.log_text)

    def test_a_grant_ends_with_a_refusal_in_an_unknown_form(self):
        connection = self.publisher().connection
        for reply in ((404, ""), (200, "denied")):
            self.service.answer = usual_answer
            channel = connection.channel()
            channel.queue_declare("jobs")
            self.service.answer = lambda kind, fields, reply=reply: reply
            with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "returned an error"):
                channel.queue_declare("jobs")

    def test_a_grant_is_checked_again_once_the_service_answers(self):
        channel = self.publisher()
        self.fail_requests("resource")
        # This publish waits for its check, so no request is under way afterwards.
        self.service.requests.clear()
        self.publish_until(channel, lambda: self.service.requests)
        self.service.answer = lambda kind, fields: (
            "deny" if kind == "resource" else usual_answer(kind, fields))
        self.log_in("alice")
        with self.assertRaises(pika.exceptions.ChannelClosedByBroker):
            channel.basic_publish("amq.direct", "another key", b"")

    def test_a_publisher_waits_only_once_for_a_service_that_hangs(self):
        channel = self.publisher("auth_http.request_timeout=3000", "auth_cache.cache_ttl=1000")
        channel.basic_publish("amq.fanout", "", b"")
        self.service.holds = lambda kind, fields: True
        self.publish_until(channel, lambda: "do not work" in self.ctl("check_login_backends"))
        failures = self.broker.log_text().count("http failed")
        channel.basic_publish("amq.fanout", "", b"")
        self.assertEqual(failures, self.broker.log_text().count("http failed"))

    def test_an_mqtt_session_loses_nothing_to_a_failure(self):
        self.start(*self.http_service(), *BOTH, "mqtt.listeners.tcp.1=127.0.0.1:0")

        def resume():
            client = mqtt_wire.Connection(self.broker.ports["mqtt"])
            self.addCleanup(client.close)
            return client, client.connect("device", clean=False, login=("bob", "pw-bob"))

        self.fail_requests("resource")
        self.assertEqual((False, UNAVAILABLE), resume()[1])
        self.fail_requests()
        resume()[0].subscribe({"a/b": 0})
        for status in (500, 404):
            self.fail_requests("topic", status=status)
            self.assertEqual((False, UNAVAILABLE), resume()[1])
        self.fail_requests()
        self.assertEqual((True, ACCEPTED), resume()[1])
        self.assertIn("a.b", [one["routing_key"] for one in self.get("/bindings")])

    def test_a_handshake_that_ends_before_the_service_answers_says_so(self):
        self.start(*self.http_service(), *BOTH, "stomp.listeners.tcp.1=127.0.0.1:0",
                   "handshake_timeout=2000")
        for held in ("user", "vhost"):
            self.service.holds = lambda kind, fields, held=held: kind == held
            self.assertEqual(320, login_code(self.broker.port, "pw-bob", user="bob"))
            self.assertIn(b"try again later", self.stomp_login("bob", "pw-bob").body)

    def test_a_grant_ends_with_the_grace_time(self):
        channel = self.publisher("auth_cache.outage_grace=500")
        self.fail_requests("resource")
        with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "returned an error"):
            self.publish_until(channel, lambda: False)

    def test_the_http_api_does_not_take_a_failed_check_for_a_refusal(self):
        self.start(*self.http_service(), *BOTH)
        self.fail_requests("resource")
        self.done(503, "PUT", "/queues/%2F/jobs", {}, user="bob", password="pw-bob")

    def test_no_protocol_takes_an_outage_for_a_wrong_password(self):
        self.start(*self.http_service(), *BOTH, "mqtt.listeners.tcp.1=127.0.0.1:0",
                   "stomp.listeners.tcp.1=127.0.0.1:0")
        bob = {"user": "bob", "password": "pw-bob"}
        for kind in ("vhost", "user"):
            self.fail_requests(kind)
            self.assertEqual(UNAVAILABLE, self.mqtt_code("device", "bob", "pw-bob"))
            self.done(503, "GET", "/queues", **bob)
            self.assertEqual(320, login_code(self.broker.port, "pw-bob", user="bob"))
            self.assertIn(b"try again later", self.stomp_login("bob", "pw-bob").body)
        problem = "the login backend http fails: the service replied with status 500"
        self.assertEqual([problem], self.get("/health/checks/login-backends", 503)["problems"])
        self.assertEqual([problem], self.get("/nodes")[0]["login_problems"])
        self.fail_requests()
        self.assertEqual(403, login_code(self.broker.port, "wrong", user="bob"))
        self.assertEqual({"status": "ok"}, self.get("/health/checks/login-backends"))
        self.assertEqual("", self.ctl("check_login_backends").partition("do not work")[1])

    def test_the_http_api_asks_only_for_what_a_route_needs(self):
        """An external user sees on every route what an internal one with its rights sees."""
        self.start(*self.http_service(), *BOTH, f"load_definitions={self.definitions()}")
        paths = [one["path"] for one in leveret_broker.tables()["routes"]
                 if one["method"] == "GET" and "{" not in one["path"] and one["access"] != "open"]
        paths += ["/parameters/vhost-limits"]
        for tag in ("management", "policymaker", "monitoring", "administrator"):
            self.service.answer = lambda kind, fields, tag=tag: (
                f"allow {tag}" if kind == "user" else usual_answer(kind, fields))
            self.done(204, "PUT", "/users/twin", {"password": "pw", "tags": tag})
            for path in paths:
                self.service.requests.clear()
                external = self.ask("GET", path, user="bob", password="x")
                internal = self.ask("GET", path, user="twin", password="pw")
                seen = [(one.status, one.text.count('"shop"'), one.text.count('"team"'))
                        for one in (internal, external)]
                self.assertEqual(seen[0], seen[1], f"{tag} {path}")
                if path in ("/whoami", "/nodes", "/connections") or tag == "administrator":
                    self.assertEqual(1, len(self.service.requests), f"{tag} {path}")
        connect(self.broker.port, "twin", "pw", "shop").close()

    def definitions(self):
        """The service admits `bob` to the virtual host `shop`, and not to `team`."""
        hosts = ("shop", "team")
        everything = {"configure": ".*", "write": ".*", "read": ".*"}
        shovel = {"src-uri": "amqp://127.0.0.1:1", "src-queue": "a",
                  "dest-uri": "amqp://127.0.0.1:1", "dest-queue": "b"}
        path = self.directory / "definitions.json"
        path.write_text(json.dumps({
            "vhosts": [{"name": name} for name in hosts],
            "users": [{"name": name, "password": password, "tags": ["administrator"]}
                      for name, password in (("guest", "guest"), ("twin", "pw"))],
            "permissions": [{"user": "twin", "vhost": "shop", **everything}],
            "queues": [{"vhost": name, "name": "q", "durable": True} for name in hosts],
            "policies": [{"vhost": name, "name": "p", "pattern": "x",
                          "definition": {"max-length": 1}} for name in hosts],
            "parameters": [{"vhost": name, "component": component, "name": key, "value": value}
                           for name in hosts for component, key, value in (
                               ("vhost-limits", "limits", {"max-queues": 9}),
                               ("operator_policy", "o", {
                                   "pattern": "x", "definition": {"max-length": 1}}),
                               ("shovel", "s", shovel))]}))
        return path


if __name__ == "__main__":
    leveret_broker.main()
