"""Logins by an HTTP service and by LDAP, with a real slapd."""

import json
import queue
import socket
import subprocess
import tempfile
import threading
import urllib.request
from pathlib import Path

import boto3
import botocore.exceptions
import paho.mqtt.client as paho
import pika

import leveret_broker
import login_decisions
from certificates import Authority
from cluster_nodes import OperateCase, PortHolder, await_true, hang_up
from leveret_broker import LEVERET, Broker, needs_own_broker
from login_decisions import CASES, connect, opens
from login_services import GROUPS, PEOPLE, HttpService, Slapd, usual_answer
from management_api import ManagementCase
from raw_stomp import RawStomp

# No request times out, however slow the machine is.
PATIENT = ["auth_http.request_timeout=3600000", "auth_ldap.timeout=3600000",
           "handshake_timeout=3600000", "login_failure_delay=0", "management.tcp.ip=127.0.0.1",
           "management.tcp.port=0"]
BOTH = ["auth_backends.1=internal", "auth_backends.2=http"]


@needs_own_broker
class LoginCase(ManagementCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-logins-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)
        self.brokers = 0

    def start(self, *settings, advanced=None, env=None):
        self.brokers += 1
        env = dict(env or {})
        if advanced:
            (self.directory / "advanced.config").write_text(advanced)
            env["RABBITMQ_ADVANCED_CONFIG_FILE"] = str(self.directory / "advanced.config")
        self.broker = Broker(self.directory / f"data{self.brokers}",
                             [*PATIENT, "log.console.level=debug", *settings], env)
        self.addCleanup(self.broker.log.close)
        self.broker.start()
        self.addCleanup(self.end_broker, self.broker)

    def http_service(self, certificate=None):
        self.service = HttpService(certificate)
        self.addCleanup(self.service.close)
        return self.service.settings

    def ldap_server(self, certificate=None):
        self.slapd = Slapd(self.directory, certificate)
        self.addCleanup(self.slapd.close)
        return ["auth_backends.1=ldap", "auth_ldap.servers.1=127.0.0.1",
                f"auth_ldap.port={self.slapd.port}",
                f"auth_ldap.user_dn_pattern=uid=${{username}},{PEOPLE}"]

    def ctl(self, *words):
        done = subprocess.run([LEVERET, "ctl", "--data-dir", self.broker.data_dir, "-q", *words],
                              capture_output=True, text=True)
        return done.stdout + done.stderr

    def refusal(self, user, password):
        self.assertEqual("login refused", opens(self.broker.port, user, password))
        return self.ctl("authenticate_user", user, password)

    def log_in(self, user, password=None):
        connection = connect(self.broker.port, user, password or f"pw-{user}")
        self.addCleanup(hang_up, connection)
        return connection

    def in_background(self, work):
        """Returns a function that waits for the result, which may be an exception."""
        results = []

        def run():
            try:
                results.append(work())
            except Exception as error:
                results.append(error)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return lambda: thread.join() or results[0]

    def threads(self):
        names = []
        for task in Path(f"/proc/{self.broker.process.pid}/task").glob("*/comm"):
            try:
                names.append(task.read_text().strip())
            except OSError:
                pass  # The thread has ended.
        return [name for name in names if "logins" in name]


class LikeRabbitMq(LoginCase):
    maxDiff = None

    def compare(self, cases):
        recorded = json.loads(login_decisions.RECORDED.read_text())
        definitions = self.directory / "definitions.json"
        definitions.write_text(json.dumps(login_decisions.DEFINITIONS))
        self.ldap_server()
        self.http_service()
        for case in cases:
            with self.subTest(case):
                self.start(f"load_definitions={definitions}",
                           advanced=login_decisions.terms(case, self.slapd, self.service) + ".")
                found = login_decisions.decisions(self.broker.port, self.broker.http_port)
                self.assertEqual(0, self.broker.stop())
                self.assertEqual(recorded[case], found)
                self.assertNotRegex(self.broker.log_text(), "pw-(alice|bob|Carol|reader)")

    def test_http(self):
        self.compare([case for case in CASES if "ldap" not in case])

    def test_ldap(self):
        self.compare([case for case in CASES if "ldap" in case])


class Http(LoginCase):
    def test_sends_the_four_requests_and_remembers_permissions(self):
        self.start(*self.http_service(), "auth_backends.1=http", "auth_cache.cache_ttl=3600000")
        channel = self.log_in("bob").channel()
        channel.confirm_delivery()
        for _ in range(20):
            channel.basic_publish("amq.topic", "a b&c", b"")
        who = {"username": "bob", "vhost": "/", "tags": "management"}
        what = {**who, "name": "amq.topic", "permission": "write"}
        self.assertEqual(
            [("GET", "user", {"username": "bob", "password": "pw-bob"}),
             ("GET", "vhost", {**who, "ip": "127.0.0.1"}),
             ("GET", "resource", {**what, "resource": "exchange"}),
             ("GET", "topic", {**what, "resource": "topic", "routing_key": "a b&c",
                               "variable_map.username": "bob", "variable_map.vhost": "/"})],
            self.service.requests)

    def test_the_cache_serves_all_connections_until_it_is_cleared(self):
        port = PortHolder()
        self.addCleanup(port.socket.close)
        self.start(*self.http_service(), "auth_backends.1=cache", "auth_cache.cached_backend=http",
                   "auth_cache.cache_ttl=3600000", "prometheus.tcp.ip=127.0.0.1",
                   f"prometheus.tcp.port={port.number}")
        for _ in range(3):
            self.log_in("bob")
        self.assertEqual((1, 1), (self.service.count("user"), self.service.count("vhost")))
        self.assertEqual("login refused", opens(self.broker.port, "bob", "wrong"))
        with urllib.request.urlopen(f"http://127.0.0.1:{port.number}/metrics") as scrape:
            self.assertIn(b'requests_total{backend="http",result="deny"} 1\n', scrape.read())
        self.service.answer = lambda kind, fields: "deny"
        self.ctl("clear_auth_backend_cache")
        self.assertEqual("login refused", opens(self.broker.port, "bob", "pw-bob"))

    def test_says_who_refused_and_why_but_no_password(self):
        self.start(*self.http_service(), *BOTH)
        for answer, reason in [
                ("deny the account is locked", "http: denied by the service: the account is"),
                ("deny s3cret-word is wrong", "whose reason may quote the password"),
                ((500, "s3cret-word"), "http: failed: the service replied with status 500"),
                ("allowed", "neither 'allow' nor 'deny'")]:
            self.service.answer = lambda kind, fields, answer=answer: answer
            said = self.refusal("u", "s3cret-word")
            self.assertIn("internal: invalid credentials; ", said)
            self.assertIn(reason, said)
            self.broker.await_log(reason)
            self.assertNotIn("s3cret", said + self.broker.log_text())
        self.refused(401, "not_authorized", "Login failed", "GET", "/whoami", user="u")

    def test_a_frozen_service_delays_no_other_client_nor_the_stop(self):
        self.start(*self.http_service(), *BOTH)
        port = self.broker.port
        channel = self.log_in("bob").channel()
        leaving = self.log_in("alice")
        self.service.holds = lambda kind, fields: True
        leaving.channel().basic_publish("", "q", b"")
        has_left = self.in_background(leaving.close)
        waiting = [self.in_background(work) for work in (
            lambda: channel.queue_declare("q"), lambda: opens(port, "u", "pw-u"),
            lambda: self.ask("GET", "/whoami", user="v", password="pw-v").status)]
        await_true(lambda: len(self.service.requests) == 8, lambda: str(self.service.requests))
        self.log_in("guest", "guest").channel().queue_declare("other")
        self.assertEqual(["other"], [one["name"] for one in self.get("/queues")])
        self.assertEqual(0, self.broker.stop())
        self.assertNotIn("has not stopped in time", self.broker.log_text())
        has_left()
        declared, opened, status = (result() for result in waiting)
        self.assertIsInstance(declared, pika.exceptions.AMQPError)
        self.assertNotEqual("open", opened)
        self.assertNotEqual(200, status)

    def test_a_frozen_service_refuses_after_the_timeout(self):
        self.start(*self.http_service(), "auth_backends.1=http", "auth_http.request_timeout=100")
        self.service.holds = lambda kind, fields: True
        self.assertIn("http: failed: timeout", self.refusal("u", "pw-u"))

    def test_messages_keep_their_order_while_permissions_are_asked(self):
        self.start(*self.http_service(), *BOTH)
        channel = self.log_in("bob").channel()
        channel.queue_declare("q")
        channel.queue_bind("q", "amq.topic", "#")
        for number in range(200):
            channel.basic_publish("amq.topic", f"key{number % 30}", b"%d" % number)
        self.assertEqual(list(range(200)), [
            int(body) for _, (_, _, body) in zip(range(200), channel.consume("q", auto_ack=True))])

    def test_cacertfile_replaces_the_authorities_of_the_system(self):
        (self.directory / "other").mkdir()
        authority, other = Authority(self.directory), Authority(self.directory / "other")
        settings = [*self.http_service(authority.issue("service")), "auth_backends.1=http"]
        self.start(*settings, f"auth_http.ssl_options.cacertfile={authority.file}")
        self.log_in("bob")
        self.start(*settings, f"auth_http.ssl_options.cacertfile={other.file}",
                   env={"SSL_CERT_FILE": authority.file, "CURL_CA_BUNDLE": authority.file})
        self.assertIn("certificate", self.refusal("bob", "pw-bob"))

    def test_the_http_api_asks_for_queues_and_may_have_its_own_chain(self):
        self.start(*self.http_service(), "http_dispatch.auth_backends.1=http")
        bob = {"user": "bob", "password": "pw-bob"}
        self.assertEqual("login refused", opens(self.broker.port, "bob", "pw-bob"))
        self.done(401, "GET", "/whoami")
        self.assertFalse(self.get("/whoami", **bob)["is_internal_user"])
        for name in ("q", "x-read", "x-write"):
            self.done(201, "PUT", f"/queues/%2F/{name}", {"durable": True}, **bob)
        self.done(401, "PUT", "/queues/%2F/no", {"durable": True}, **bob)
        self.done(200, "POST", "/queues/%2F/q/peek", {}, **bob)
        self.done(401, "POST", "/queues/%2F/x-read/peek", {}, **bob)
        self.done(200, "POST", "/queues/%2F/q/move", {"all": True, "to": "x-read"}, **bob)
        self.done(400, "POST", "/queues/%2F/q/move", {"all": True, "to": "x-write"}, **bob)

    def test_the_http_api_needs_the_vhost_for_the_clients_address(self):
        self.start(*self.http_service(), *BOTH)
        alice = {"user": "alice", "password": "pw-alice"}
        self.done(201, "PUT", "/queues/%2F/q", {"durable": True}, **alice)
        self.assertEqual({"127.0.0.1"},
                         {one[2]["ip"] for one in self.service.requests if one[1] == "vhost"})
        self.service.answer = lambda kind, fields: (
            "deny" if kind == "vhost" else usual_answer(kind, fields))
        self.done(401, "POST", "/queues/%2F/q/peek", {}, **alice)
        self.done(401, "POST", "/queues/%2F/q/move", {"all": True, "drop": True}, **alice)

    def test_a_refusal_does_not_quote_a_token_in_the_name(self):
        self.start(*self.http_service(), *BOTH)
        self.service.answer = lambda kind, fields: f"deny unknown user {fields['username']}"
        token = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJib2IifQ.c2lnbmF0dXJl"
        self.assertEqual("login refused", opens(self.broker.port, token, "1234"))
        self.broker.await_log("http: denied")
        self.assertNotIn(token, self.broker.log_text())

    def test_decides_the_permissions_of_an_internal_user(self):
        self.start(*self.http_service(), "auth_backends.1.authn=internal",
                   "auth_backends.1.authz=http")
        self.assertIn("internal: invalid credentials", self.refusal("bob", "pw-bob"))
        self.ctl("add_user", "bob", "pw-bob")
        channel = self.log_in("bob").channel()
        channel.queue_declare("q")
        with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "403"):
            channel.queue_declare("no")

    def test_only_internal_users_need_no_thread(self):
        self.start(*self.http_service(), *BOTH)
        self.log_in("guest", "guest")
        self.assertEqual([], self.threads())
        self.log_in("bob")
        self.assertNotEqual([], self.threads())


class OtherProtocols(LoginCase):
    def start_with(self, protocol):
        """Returns the protocol's port."""
        port = PortHolder()
        self.addCleanup(port.socket.close)
        self.start(*self.http_service(), *BOTH,
                   f"{protocol}.listeners.tcp.1=127.0.0.1:{port.number}")
        return port.number

    def test_stomp(self):
        port = self.start_with("stomp")
        wrong, client = RawStomp(port), RawStomp(port)
        self.addCleanup(wrong.close)
        self.addCleanup(client.close)
        self.assertEqual("ERROR", wrong.login(login="bob", passcode="x").command)
        self.assertEqual("CONNECTED", client.login(login="bob", passcode="pw-bob").command)
        self.assertEqual("RECEIPT", client.ask("SEND", {"destination": "/queue/q"}, b"a").command)
        client.send("SUBSCRIBE", {"destination": "/queue/q", "id": "s"})
        self.assertEqual(b"a", client.read().body)
        self.assertEqual("ERROR", client.ask("SEND", {"destination": "/topic/no"}).command)

    def test_mqtt(self):
        port = self.start_with("mqtt")
        events = queue.Queue()
        client = paho.Client("device", protocol=paho.MQTTv311)
        client.on_subscribe = lambda _, __, ___, codes: events.put(codes)
        client.on_message = lambda _, __, message: events.put(message.payload)
        client.on_connect = lambda _, __, ___, code: events.put(code)
        client.username_pw_set("bob", "pw-bob")
        client.connect("127.0.0.1", port, keepalive=3600)
        client.loop_start()
        self.addCleanup(client.loop_stop)
        self.addCleanup(client.disconnect)
        self.assertEqual(0, events.get())
        client.subscribe("a/b", 1)
        self.assertEqual((1,), events.get())
        client.publish("a/b", b"body", 1, retain=True)
        self.assertEqual(b"body", events.get())
        client.subscribe("no", 1)
        self.assertEqual((128,), events.get())
        self.assertEqual({"device"}, {one[2]["variable_map.client_id"]
                                      for one in self.service.requests if one[1] == "topic"})


class SameName(LoginCase):
    """The internal user `inner` and the service's user `inner` have nothing in common."""

    external = {"user": "inner", "password": "pw-inner"}

    def start_with_tags(self, internal, external, *settings):
        self.start(*self.http_service(), *BOTH, *settings)
        self.add_user("inner", internal)
        self.service.answer = lambda kind, fields: (
            f"allow {external}" if fields.get("password") == "pw-inner"
            else usual_answer(kind, fields))

    def test_connections_and_permissions_are_separate(self):
        self.start_with_tags("administrator", "management")
        internal, external = self.log_in("inner", "pw"), self.log_in("inner")
        self.done(401, "GET", "/users", **self.external)
        with self.assertRaises(pika.exceptions.ChannelClosedByBroker):
            external.channel().queue_declare("no")
        self.assertEqual(1, len(self.get("/connections", **self.external)))
        self.done(204, "DELETE", "/connections/username/inner", **self.external)
        internal.channel().queue_declare("no")
        external = self.log_in("inner")
        self.done(204, "DELETE", "/users/inner")
        external.channel().queue_declare("q")

    def test_a_connection_ends_with_the_record_that_has_its_permissions(self):
        self.start(*self.http_service(), "auth_backends.1=internal", "auth_backends.2.authn=http",
                   "auth_backends.2.authz=internal")
        self.add_user("inner", "")
        connection = self.log_in("inner")
        self.done(204, "DELETE", "/users/inner")
        with self.assertRaisesRegex(pika.exceptions.ConnectionClosedByBroker, "is deleted"):
            connection.channel().queue_declare("q")

    def test_a_link_does_not_borrow_the_rights_of_the_record(self):
        self.start_with_tags("administrator", "policymaker", "links.limit_to_author=true")
        shovel = {"src-uri": "amqp://", "src-queue": "a", "dest-uri": "amqp://", "dest-queue": "b"}
        answer = self.done(400, "PUT", "/parameters/shovel/%2F/s", {"value": shovel},
                           **self.external)
        self.assertIn("must have a user and a password", answer.text)

    def test_a_link_of_the_record_does_not_ask_the_service(self):
        self.start(*self.http_service(), "auth_backends.1=http", "auth_backends.2=internal",
                   "links.limit_to_author=true")
        self.add_user("inner", "policymaker")
        self.service.answer = lambda kind, fields: "deny" if "password" in fields else "allow"
        shovel = {"src-uri": "amqp://", "src-queue": "a", "dest-uri": "amqp://", "dest-queue": "b"}
        self.done(201, "PUT", "/parameters/shovel/%2F/s", {"value": shovel}, user="inner",
                  password="pw")
        await_true(lambda: {"a", "b"} <= {one["name"] for one in self.get("/queues")},
                   self.broker.log_text)
        self.assertEqual([], [one for one in self.service.requests if "password" not in one[2]])

    def test_an_sqs_key_has_only_the_rights_of_the_record(self):
        port = PortHolder()
        self.addCleanup(port.socket.close)
        self.start_with_tags("", "administrator", "sqs.tcp.ip=127.0.0.1",
                             f"sqs.tcp.port={port.number}", "sqs.keys_only=true")
        self.ctl("set_permissions", "inner", "^own$", "^own$", "^own$")
        self.ctl("add_sqs_key", "inner", "AKIAINNER", "secret")
        self.log_in("inner").channel().queue_declare("granted")
        sqs = boto3.client("sqs", endpoint_url=f"http://127.0.0.1:{port.number}",
                           region_name="us-east-1", aws_access_key_id="AKIAINNER",
                           aws_secret_access_key="secret")
        sqs.create_queue(QueueName="own")
        with self.assertRaisesRegex(botocore.exceptions.ClientError, "AccessDenied"):
            sqs.create_queue(QueueName="other")


class Ldap(LoginCase):
    tags = "auth_ldap.queries.tags=[{management, {constant, true}}]"

    def name_of(self, user, password):
        return self.get("/whoami", user=user, password=password)["name"]

    def check_names(self):
        self.assertEqual("Carol", self.name_of("cAROL", "pw-Carol"))
        self.assertEqual("a,b+c", self.name_of("a,b+c", "pw-a,b+c"))
        for name in ("alice ", " alice", "\uff41lice", "ali*", "alice)(uid=*", "alice\\00",
                     f"alice,{PEOPLE}"):
            self.assertEqual("login refused", opens(self.broker.port, name, "pw-alice"), name)
        self.assertIn("the password is empty", self.refusal("alice", ""))

    def test_a_name_has_one_spelling_with_a_pattern(self):
        self.start(*self.ldap_server(), self.tags)
        self.check_names()

    def test_a_name_has_one_spelling_with_a_search(self):
        self.start(*self.ldap_server(), self.tags, "auth_ldap.user_dn_pattern=${username}",
                   "auth_ldap.dn_lookup_attribute=uid", f"auth_ldap.dn_lookup_base={PEOPLE}",
                   "auth_ldap.dn_lookup_bind=anon")
        self.check_names()

    def test_another_spelling_evades_no_limit(self):
        self.start(*self.ldap_server())
        self.ctl("add_user", "bob", "record")
        self.ctl("set_user_limits", "bob", '{"max-connections": 1}')
        self.log_in("bob")
        self.assertNotEqual("open", opens(self.broker.port, "BOB", "pw-bob"))

    def test_tls(self):
        (self.directory / "other").mkdir()
        authority, other = Authority(self.directory), Authority(self.directory / "other")
        plain = self.ldap_server(authority.issue("slapd", names="IP:127.0.0.1"))
        system = {"LDAPTLS_CACERT": authority.file}
        for settings in (["auth_ldap.use_ssl=true", f"auth_ldap.port={self.slapd.tls_port}"],
                         ["auth_ldap.use_starttls=true"]):
            self.start(*plain, *settings, f"auth_ldap.ssl_options.cacertfile={authority.file}")
            self.log_in("bob")
            self.start(*plain, *settings, f"auth_ldap.ssl_options.cacertfile={other.file}",
                       env=system)
            self.assertIn("TLS failed", self.refusal("bob", "pw-bob"))
        self.start(*plain, "auth_ldap.use_starttls=true", env=system)
        self.log_in("bob")
        self.slapd.kill()
        authority.issue("slapd", names="DNS:elsewhere.invalid")
        self.slapd.start()
        self.assertIn("TLS failed", self.refusal("bob", "pw-bob"))

    def test_the_next_server_and_a_restarted_one_are_used(self):
        settings = self.ldap_server()
        closed = socket.socket()
        self.addCleanup(closed.close)
        closed.bind(("127.0.0.2", self.slapd.port))
        self.start(*settings, "auth_ldap.servers.1=127.0.0.2",
                   "auth_ldap.servers.2=127.0.0.1",
                   f"auth_ldap.queries.resource_access={{'not', {{exists, \"cn=x,{GROUPS}\"}}}}")
        channel = self.log_in("bob").channel()
        self.slapd.kill()
        self.assertIn("127.0.0.1: Connection refused", self.refusal("bob", "pw-bob"))
        with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "returned an error"):
            channel.queue_declare("q")
        for _ in range(2):
            self.slapd.start()
            self.log_in("bob")
            self.slapd.kill()

    def test_a_frozen_server_lets_nobody_in_and_does_not_hold_the_stop(self):
        settings = self.ldap_server()
        self.slapd.freeze()
        self.start(*settings, "auth_ldap.timeout=100")
        self.assertIn("ldap: failed: timeout", self.refusal("bob", "pw-bob"))
        self.start(*settings)
        result = self.in_background(lambda: opens(self.broker.port, "bob", "pw-bob"))
        await_true(self.threads, lambda: "no thread asks the server")
        self.assertEqual(0, self.broker.stop())
        self.assertNotEqual("open", result())

    def test_an_unknown_query_stops_the_start_unless_internal_users_get_in(self):
        settings = self.ldap_server()
        advanced = """[{rabbitmq_auth_backend_ldap, [
            {vhost_access_query, {'or', [{constant, true}, {in_club, "x"}]}}]}]."""
        named = ('advanced.config:2: auth_ldap.queries.vhost_access: the query {in_club, "x"} is '
                 "not understood")
        with self.assertRaises(RuntimeError) as failure:
            self.start(*settings, advanced=advanced)
        self.assertIn("exit 78", str(failure.exception))
        self.assertIn(named, str(failure.exception))
        # Version 0.3.0 starts with this chain.
        self.start(*settings, "auth_backends.2=internal", advanced=advanced)
        self.broker.await_log(named)
        self.log_in("guest", "guest")
        self.assertIn("ldap: disabled", self.refusal("bob", "pw-bob"))


@needs_own_broker
class InACluster(OperateCase):
    def test_every_node_decides_for_queues_on_other_nodes(self):
        service = HttpService()
        self.addCleanup(service.close)
        self.settings = [*PATIENT, *BOTH, *service.settings]
        nodes = self.cluster(2).nodes
        api = ManagementCase()
        self.addCleanup(api.doCleanups)
        bob = {"user": "bob", "password": "pw-bob"}
        home, away = (connect(node.broker.port, "bob", "pw-bob") for node in nodes)
        for connection in (home, away):
            self.addCleanup(hang_up, connection)
        for name in ("q", "x-read"):
            home.channel().queue_declare(name, durable=True)
        api.broker = nodes[1].broker
        await_true(lambda: api.ask("POST", "/queues/%2F/q/peek", {}, **bob).status == 200
                   and api.ask("GET", "/queues/%2F/x-read", **bob).status == 200, nodes[1].log)
        api.done(401, "POST", "/queues/%2F/x-read/peek", {}, **bob)
        channel = away.channel()
        channel.basic_publish("", "q", b"body")
        self.assertEqual(b"body", next(channel.consume("q"))[2])
        with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "403"):
            away.channel().basic_get("x-read")


if __name__ == "__main__":
    leveret_broker.main()
