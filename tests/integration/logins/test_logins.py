"""Logins by an HTTP service and by LDAP, with a real slapd."""

import json
import os
import queue
import socket
import subprocess
import urllib.request
from pathlib import Path

import boto3
import botocore.exceptions
import paho.mqtt.client as paho
import pika

import leveret_broker
import login_decisions
import mqtt_wire
from certificates import Authority
from cluster_nodes import OperateCase, PortHolder, hang_up
from leveret_broker import needs_own_broker
from login_case import ANY_RESOURCE, BOTH, PATIENT, LoginCase
from login_decisions import CASES, connect, opens
from login_services import GROUPS, PEOPLE, HttpService, usual_answer
from management_api import ManagementCase
from polling import await_true
from raw_stomp import RawStomp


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
            [("POST", "user", {"username": "bob", "password": "pw-bob"}),
             ("POST", "vhost", {**who, "ip": "127.0.0.1"}),
             ("POST", "resource", {**what, "resource": "exchange"}),
             ("POST", "topic", {**what, "resource": "topic", "routing_key": "a b&c",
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
                ("allowed", "neither 'allow' nor 'deny'"),
                ((500, "s3cret-word"), "http: failed: the service replied with status 500")]:
            self.service.answer = lambda kind, fields, answer=answer: answer
            said = self.refusal("u", "s3cret-word")
            self.assertIn("internal: invalid credentials; ", said)
            self.assertIn(reason, said)
            self.broker.await_log(reason)
            self.assertNotIn("s3cret", said + self.broker.log_text())
        self.done(503, "GET", "/whoami", user="u")
        self.service.answer = usual_answer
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

    def test_a_password_travels_in_the_body(self):
        self.start(*self.http_service(), "auth_backends.1=http")
        paths = []
        self.service.redirect = paths.append
        self.log_in("bob")
        self.assertEqual({False}, {"?" in path for path in paths})

    def test_follows_redirects_within_the_origin(self):
        settings = [*self.http_service(), "auth_backends.1=http"]
        for method, status in (("get", 301), ("post", 302), ("post", 308)):
            self.service.redirect = lambda path, status=status: (
                None if path.partition("?")[0].endswith("/") else
                (status, "/?".join(path.partition("?")[::2])))
            self.start(*settings, f"auth_http.http_method={method}")
            self.log_in("bob")
        other = HttpService()
        self.addCleanup(other.close)
        self.service.redirect = lambda path: (307, other.url + path)
        self.assertIn("redirects to another", self.refusal("bob", "pw-bob"))
        self.assertEqual([], other.requests)
        self.service.redirect = lambda path: (307, path)
        self.assertIn("redirects more than 5 times", self.refusal("bob", "pw-bob"))

    def test_sni_names_the_certificate(self):
        authority = Authority(self.directory)
        settings = [*self.http_service(authority.issue("service", names="DNS:auth.invalid")),
                    "auth_backends.1=http", f"auth_http.ssl_options.cacertfile={authority.file}"]
        self.start(*settings)
        self.assertIn("certificate", self.refusal("bob", "pw-bob"))
        self.start(*settings, "auth_http.ssl_options.sni=auth.invalid")
        self.log_in("bob")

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

    def test_a_passive_declaration_asks_for_one_permission_after_the_other(self):
        self.start(*self.http_service(), *BOTH)
        channel = self.log_in("bob").channel()
        for name in ("x-read-write", "x-configure"):
            self.done(201, "PUT", f"/queues/%2F/{name}", {"durable": True})
            self.assertEqual(name, channel.queue_declare(name, passive=True).method.queue)
        with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "403"):
            channel.queue_declare("no", passive=True)

    def test_a_dead_letter_policy_must_name_its_queue(self):
        self.start(*self.http_service(), *BOTH)
        self.service.answer = lambda kind, fields: (
            "allow policymaker" if kind == "user" else usual_answer(kind, fields))
        for status, pattern in ((401, "^q"), (401, "^x-read$"), (201, "^q$")):
            self.done(status, "PUT", "/policies/%2F/p",
                      {"pattern": pattern, "definition": {"dead-letter-exchange": "dead"}},
                      user="bob", password="pw-bob")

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
        self.assertEqual({("device", "/")}, {(one[2]["client_id"], one[2]["vhost"])
                                             for one in self.service.requests if one[1] != "topic"})

    def test_the_cache_does_not_lend_one_device_the_login_of_another(self):
        self.start(*self.http_service(), "auth_backends.1=cache", "auth_cache.cached_backend=http",
                   "auth_cache.cache_ttl=3600000", "mqtt.listeners.tcp.1=127.0.0.1:0")
        for refused, code in (("user", 4), ("vhost", 5)):
            self.service.answer = lambda kind, fields, refused=refused: (
                "deny" if kind == refused and fields["client_id"] != "own" else "allow")
            self.assertEqual(0, self.mqtt_code("own", "bob", "pw-bob"))
            self.assertEqual(code, self.mqtt_code("other", "bob", "pw-bob"))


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
        self.start_with_tags("administrator", "policymaker")
        shovel = {"src-uri": "amqp://", "src-queue": "a", "dest-uri": "amqp://", "dest-queue": "b"}
        answer = self.done(400, "PUT", "/parameters/shovel/%2F/s", {"value": shovel},
                           **self.external)
        self.assertIn("must have a user and a password", answer.text)

    def test_a_link_of_the_record_does_not_ask_the_service(self):
        self.start(*self.http_service(), "auth_backends.1=http", "auth_backends.2=internal")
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

    def test_the_certificate_has_the_configured_name_and_may_be_renewed(self):
        authority = Authority(self.directory)
        identity = authority.issue("slapd", names="DNS:localhost,DNS:ldap.invalid")
        trusted = self.directory / "trusted.pem"
        trusted.write_text("")
        settings = [*self.ldap_server(identity), "auth_ldap.use_starttls=true",
                    f"auth_ldap.ssl_options.cacertfile={trusted}"]
        with self.assertRaisesRegex(RuntimeError, f"cannot use {trusted}"):
            self.start(*settings)
        (self.directory / "other").mkdir()
        trusted.write_text(Path(Authority(self.directory / "other").file).read_text())
        self.start(*settings, "auth_ldap.servers.1=localhost")
        self.assertIn("TLS failed", self.refusal("bob", "pw-bob"))
        trusted.write_text(Path(authority.file).read_text())
        os.utime(trusted, (1, 1))
        self.log_in("bob")
        for name, result in (("ldap.invalid", "open"), ("none", "open"),
                             ("other", "login refused")):
            self.start(*settings, f"auth_ldap.ssl_options.sni={name}")
            self.assertEqual(result, opens(self.broker.port, "bob", "pw-bob"), name)

    def old_server(self, priorities):
        if "gnutls" not in subprocess.check_output(["ldd", "/usr/sbin/slapd"], text=True):
            self.skipTest("this slapd has another syntax for versions")
        authority = Authority(self.directory)
        only = [f"TLSCipherSuite NORMAL:-VERS-ALL:{priorities}"]
        return [*self.ldap_server(authority.issue("slapd"), only), "auth_ldap.use_starttls=true",
                f"auth_ldap.ssl_options.cacertfile={authority.file}"]

    def test_an_old_version_of_tls_must_be_named(self):
        settings = self.old_server("+VERS-TLS1.0:%DISABLE_SAFE_RENEGOTIATION")
        self.start(*settings, "auth_ldap.ssl_options.versions.1=tlsv1")
        self.log_in("bob")
        self.start(*settings)
        self.assertIn("TLS failed", self.refusal("bob", "pw-bob"))

    def test_a_handshake_may_be_signed_with_sha1(self):
        self.start(*self.old_server("+VERS-TLS1.2:-RSA:-SIGN-ALL:+SIGN-RSA-SHA1:+SIGN-ECDSA-SHA1"))
        self.log_in("bob")

    def test_a_server_that_hangs_in_the_tls_handshake_is_passed_over(self):
        authority = Authority(self.directory)
        settings = self.ldap_server(authority.issue("slapd"))
        hung = socket.create_server(("127.0.0.2", self.slapd.tls_port))
        self.addCleanup(hung.close)
        self.start(*settings, "auth_ldap.servers.1=127.0.0.2", "auth_ldap.servers.2=127.0.0.1",
                   "auth_ldap.use_ssl=true", f"auth_ldap.port={self.slapd.tls_port}",
                   f"auth_ldap.ssl_options.cacertfile={authority.file}", "auth_ldap.timeout=1000",
                   "auth_ldap.idle_timeout=0")
        await_true(lambda: opens(self.broker.port, "bob", "pw-bob") == "open", self.broker.log_text)
        await_true(lambda: not self.threads(), lambda: "an idle connection stays open")

    def test_a_notice_of_disconnection_accepts_no_bind(self):
        server = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(server.close)
        self.start("auth_backends.1=ldap", "auth_ldap.servers.1=127.0.0.1", ANY_RESOURCE,
                   f"auth_ldap.port={server.getsockname()[1]}")
        result = self.in_background(lambda: self.ctl("authenticate_user", "bob", "wrong"))
        with server.accept()[0] as connection:
            connection.recv(4096)
            # This is message 0, an extended response with the code "success".
            connection.sendall(bytes.fromhex("3024020100781f0a0100040004008a16")
                               + b"1.3.6.1.4.1.1466.20036")
        self.assertIn("ldap: failed: 127.0.0.1: bind: ", result())
        self.ctl("authenticate_user", "\a", "x")
        self.assertIn("do not work", self.ctl("check_login_backends"))

    def test_a_directory_may_allow_only_binds(self):
        self.start(*self.ldap_server(settings=["restrict search"]), self.tags)
        self.assertEqual("carol", self.name_of("Carol", "pw-Carol"))

    def test_a_dn_has_one_spelling_in_a_directory_that_allows_only_binds(self):
        self.start(*self.ldap_server(settings=["restrict search"]), self.tags,
                   "auth_ldap.user_dn_pattern=${username}", "auth_ldap.queries.vhost_access="
                   f"""{{'not', {{equals, "${{username}}", "UID=bob, {PEOPLE}"}}}}""")
        self.log_in(f"uid=alice,{PEOPLE}", "pw-alice")
        for first in ("uid=bob,", "uid = bob, ", "uid=\\62ob,", "userid=bob,", 'uid="bob";'):
            self.assertEqual(f"uid=bob,{PEOPLE}", self.name_of(first + PEOPLE, "pw-bob"))
            self.assertEqual("vhost refused", opens(self.broker.port, first + PEOPLE, "pw-bob"))

    def test_the_broker_does_not_start_without_a_query(self):
        settings = [one for one in self.ldap_server() if one != ANY_RESOURCE]
        for more in ([], ["auth_backends.2=internal"],
                     ["auth_ldap.queries.topic_access={constant, false}"]):
            with self.assertRaisesRegex(RuntimeError, "vhost_access = {constant, true}"):
                self.start(*settings, *more, self.tags)
        self.start(*settings, "auth_backends.1.authz=internal")

    def test_passwords_leave_the_machine_only_with_tls_or_on_request(self):
        # The broker does not look names up, so it takes this short form for another machine.
        settings = [*self.ldap_server(), "auth_ldap.servers.1=127.1"]
        self.start(*settings)
        self.assertIn("TLS failed: StartTLS", self.refusal("bob", "pw-bob"))
        self.start(*settings, "auth_ldap.use_starttls=false")
        self.log_in("bob")

    def test_a_topic_rule_gets_the_client_id(self):
        self.start(*self.ldap_server(), "mqtt.listeners.tcp.1=127.0.0.1:0",
                   'auth_ldap.queries.topic_access={equals, "${routing_key}", '
                   '"${variable_map.username}.${variable_map.client_id}"}')
        client = mqtt_wire.Connection(self.broker.ports["mqtt"], level=5)
        self.addCleanup(client.close)
        client.connect("d1", login=("bob", "pw-bob"))
        client.subscribe({"bob/d1": 1})
        self.assertRaises(ConnectionError, client.subscribe, {"bob/d2": 1})

    def test_a_group_on_another_server_has_no_members(self):
        far, near = '{in_group, "cn=x,dc=partner"}', f'{{in_group, "cn=staff,{GROUPS}"}}'
        self.start(*self.ldap_server(settings=["referral ldap://127.0.0.1:1"]),
                   f"auth_ldap.queries.tags=[{{administrator, {far}}}, {{management, {near}}}]",
                   f"auth_ldap.queries.vhost_access={{'or', [{far}, {near}]}}")
        self.assertEqual(["management"], self.get("/whoami", user="bob", password="pw-bob")["tags"])
        self.log_in("bob")
        self.assertEqual("vhost refused", opens(self.broker.port, "alice", "pw-alice"))

    def test_a_ban_holds_for_another_spelling_and_for_a_user_without_an_entry(self):
        settings = self.ldap_server()
        self.start(*settings,
                   """auth_ldap.queries.vhost_access={'not', {equals, "${username}", "carol"}}""")
        self.assertEqual("vhost refused", opens(self.broker.port, "carol", "pw-Carol"))
        self.start(*settings, "auth_ldap.user_dn_pattern=${username}",
                   f"auth_ldap.user_bind_pattern=uid=${{username}},{PEOPLE}",
                   "auth_ldap.dn_lookup_attribute=uid", f"auth_ldap.dn_lookup_base={GROUPS}",
                   "auth_ldap.queries.vhost_access="
                   f"""{{'not', {{in_group, "cn=staff,{GROUPS}"}}}}""")
        self.assertEqual("vhost refused", opens(self.broker.port, "bob", "pw-bob"))

    def test_the_record_may_have_the_spelling_of_the_client_or_of_the_directory(self):
        self.start(*self.ldap_server(), "auth_backends.1.authz=internal",
                   "auth_backends.2=internal")
        for name in ("carol", "bob"):
            self.add_user(name, "management")
        self.assertEqual("carol", self.name_of("carol", "pw-Carol"))
        self.assertEqual("bob", self.name_of("BOB", "pw-bob"))
        self.assertEqual("login refused", opens(self.broker.port, "alice", "pw-alice"))

    def test_a_rule_gets_the_client_id_and_refuses_without_one(self):
        self.start(*self.ldap_server(), "mqtt.listeners.tcp.1=127.0.0.1:0",
                   """auth_ldap.queries.vhost_access={'not', {equals, "${client_id}", "stolen"}}""")
        self.assertEqual(0, self.mqtt_code("own", "bob", "pw-bob"))
        self.assertEqual(5, self.mqtt_code("stolen", "bob", "pw-bob"))
        self.assertEqual("vhost refused", opens(self.broker.port, "bob", "pw-bob"))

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

    def test_an_unknown_query_stops_the_start(self):
        settings = self.ldap_server()
        advanced = """[{rabbitmq_auth_backend_ldap, [
            {vhost_access_query, {'or', [{constant, true}, {in_club, "x"}]}}]}]."""
        named = ('advanced.config:2: auth_ldap.queries.vhost_access: the query {in_club, "x"} is '
                 "not understood")
        with self.assertRaises(RuntimeError) as failure:
            self.start(*settings, "auth_backends.2=internal", advanced=advanced)
        self.assertIn("exit 78", str(failure.exception))
        self.assertIn(named, str(failure.exception))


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
