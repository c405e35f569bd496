"""Each door of the broker, tried without a user, with a wrong password, by
users of each tag and by one of another virtual host."""

import hashlib
import hmac
import http.client
import json
import os
import socket
import ssl
import subprocess
import unittest

import pika
from pika.exceptions import (
    ProbableAccessDeniedError,
    ProbableAuthenticationError,
)

import certificates
from leveret_broker import LEVERET, needs_own_broker
from management_api import ManagementCase, basic

TAGS = ("none", "management", "policymaker", "monitoring", "administrator")
WATCH = ("monitoring", "administrator")
# What is no login: nobody, a wrong password, an empty one; also of those who
# have an empty one, or none.
WRONG = (
    ("nobody", "pw"),
    ("administrator", "no"),
    ("administrator", ""),
    ("", ""),
    ("blank", ""),
    ("cleared", ""),
    ("cleared", "pw"),
    ("imported", ""),
)
NOBODY = 65534


class DoorCase(ManagementCase):
    durable = True
    settings = ("management.tcp.port=0", "login_failure_delay=10")

    def setUp(self):
        super().setUp()
        for tag in TAGS:
            self.add_user(tag, "" if tag == "none" else tag)
        self.done(201, "PUT", "/vhosts/closed", {})
        self.add_user("elsewhere", "monitoring", permissions=False)
        self.done(
            201,
            "PUT",
            "/permissions/closed/elsewhere",
            {"configure": ".*", "write": ".*", "read": ".*"},
        )
        self.done(
            201,
            "PUT",
            "/users/blank",
            {"password": "", "tags": "administrator"},
        )
        self.add_user("cleared", "administrator")
        self.done(204, "PUT", "/users/cleared", {"tags": "administrator"})
        self.done(
            204,
            "POST",
            "/definitions",
            {
                "users": [
                    {
                        "name": "imported",
                        "password": "",
                        "tags": "administrator",
                    }
                ]
            },
        )


@needs_own_broker
class Amqp(DoorCase):
    def setUp(self):
        super().setUp()
        self.context = None

    def enter(self, user, password, vhost="/"):
        """What keeps the user out: None, "password" or "virtual host"."""
        options = (
            pika.SSLOptions(self.context, "localhost")
            if self.context
            else None
        )
        port = self.broker.tls_port if self.context else self.broker.port
        try:
            pika.BlockingConnection(
                pika.ConnectionParameters(
                    "127.0.0.1",
                    port,
                    vhost,
                    pika.PlainCredentials(user, password),
                    ssl_options=options,
                )
            ).close()
        except ProbableAuthenticationError:
            return "password"
        except ProbableAccessDeniedError:
            return "virtual host"
        return None

    def test_logins(self):
        for user, password in WRONG:
            self.assertEqual(
                "password", self.enter(user, password), (user, password)
            )
        for tag in TAGS:
            self.assertIsNone(self.enter(tag, "pw"), tag)
            self.assertEqual(
                "virtual host", self.enter(tag, "pw", "closed"), tag
            )
        self.assertEqual("virtual host", self.enter("elsewhere", "pw"))
        self.assertIsNone(self.enter("elsewhere", "pw", "closed"))


@needs_own_broker
class Amqps(Amqp):
    def new_broker(self):
        self.authority = certificates.Authority(self.directory)
        self.settings = (
            *DoorCase.settings,
            *certificates.settings(*self.authority.issue("server")),
            "ssl_handshake_timeout=60000",
            "handshake_timeout=60000",
        )
        return super().new_broker()

    def setUp(self):
        super().setUp()
        self.context = ssl.create_default_context(cafile=self.authority.file)


@needs_own_broker
class Http(DoorCase):
    def test_logins(self):
        self.assertEqual(401, self.ask("GET", "/whoami", user=None).status)
        for user, password in WRONG:
            self.assertEqual(
                401,
                self.ask(
                    "GET", "/whoami", user=user, password=password
                ).status,
                (user, password),
            )
        for tag in TAGS:
            self.get(
                "/whoami",
                401 if tag == "none" else 200,
                user=tag,
                password="pw",
            )
            self.get(
                "/nodes", 200 if tag in WATCH else 401, user=tag, password="pw"
            )
            self.get(
                "/users",
                200 if tag == "administrator" else 401,
                user=tag,
                password="pw",
            )
        self.get("/queues/%2F", 401, user="elsewhere", password="pw")

    def test_lists_hold_the_users_virtual_hosts(self):
        for vhost in ("%2F", "closed"):
            self.done(201, "PUT", f"/queues/{vhost}/q", {})
            self.done(
                201,
                "PUT",
                f"/policies/{vhost}/p",
                {"pattern": "x", "definition": {"max-length": 1}},
            )
        for tag, own in (
            ("management", ["/"]),
            ("monitoring", ["/"]),
            ("policymaker", ["/"]),
            ("elsewhere", ["closed"]),
            ("administrator", ["/", "closed"]),
        ):
            for path in ("/queues", "/exchanges", "/bindings", "/policies"):
                rows = self.get(path, user=tag, password="pw")
                self.assertEqual(
                    own, sorted({row["vhost"] for row in rows}), (tag, path)
                )
        names = [
            row["name"]
            for row in self.get("/vhosts", user="elsewhere", password="pw")
        ]
        self.assertEqual(["/", "closed"], names)

    def test_totals_and_consumers_are_the_users_own(self):
        channel = self.connect().channel()
        channel.queue_declare("q")
        channel.basic_publish("", "q", b"x")
        channel.basic_consume("q", lambda *_: None)
        self.done(201, "PUT", "/queues/closed/other", {})
        self.assertEqual(
            [], self.get("/consumers", user="management", password="pw")
        )
        self.assertEqual(
            1, len(self.get("/consumers", user="monitoring", password="pw"))
        )
        all_of_it = self.get("/overview", user="monitoring", password="pw")
        own = self.get("/overview", user="management", password="pw")
        self.assertEqual(
            (2, 1),
            (
                all_of_it["object_totals"]["queues"],
                all_of_it["object_totals"]["connections"],
            ),
        )
        self.assertEqual(
            (1, 0, 0),
            tuple(
                own["object_totals"][key]
                for key in ("queues", "connections", "channels")
            ),
        )
        self.assertEqual(1, own["queue_totals"]["messages"])
        self.assertNotIn("node", own)
        self.add_user("stranger", "management", permissions=False)
        nothing = self.get("/overview", user="stranger", password="pw")
        self.assertEqual(
            (0, 0),
            (
                nothing["queue_totals"]["messages"],
                nothing["message_stats"]["publish"],
            ),
        )

    def test_a_proxy_may_rewrite_the_host(self):
        page = {"Origin": "https://mq.example", "Host": "10.0.0.7"}
        for site, status in (
            ("same-origin", 204),
            ("cross-site", 403),
            ("same-site", 403),
        ):
            self.done(
                status,
                "PUT",
                "/vhosts/closed",
                {},
                headers={**page, "Sec-Fetch-Site": site},
            )


@needs_own_broker
class HttpOfFewer(DoorCase):
    settings = (
        *DoorCase.settings,
        "credential_validator.min_length=2",
        "management.restrictions.operator_policy_changes.disabled=true",
    )

    def setUp(self):
        ManagementCase.setUp(self)

    def test_weak_passwords_are_refused(self):
        self.refused(
            400,
            "bad_request",
            "credential_validation_failed",
            "PUT",
            "/users/u",
            {"password": "x", "tags": ""},
        )
        self.done(
            400,
            "POST",
            "/definitions",
            {"users": [{"name": "u", "password": "x", "tags": ""}]},
        )
        done = subprocess.run(
            [
                LEVERET,
                "ctl",
                "--data-dir",
                str(self.directory / "data"),
                "add_user",
                "u",
                "x",
            ],
            capture_output=True,
            text=True,
        )
        self.assertIn("minimum required password length is 2", done.stderr)
        self.done(201, "PUT", "/users/u", {"password": "xy", "tags": ""})

    def test_operators_policies_stay_as_they_are(self):
        policy = {"pattern": "x", "definition": {"max-length": 1}}
        self.done(405, "PUT", "/operator-policies/%2F/p", policy)
        self.done(405, "DELETE", "/operator-policies/%2F/p")
        self.done(
            405, "PUT", "/parameters/operator_policy/%2F/p", {"value": policy}
        )
        self.done(
            405,
            "POST",
            "/definitions",
            {
                "parameters": [
                    {
                        "component": "operator_policy",
                        "name": "p",
                        "vhost": "/",
                        "value": policy,
                    }
                ]
            },
        )
        self.assertEqual([], self.get("/operator-policies"))


@needs_own_broker
class HttpWithoutPasswords(ManagementCase):
    settings = ("management.tcp.port=0", "management.disable_basic_auth=true")

    def test_nobody_gets_in(self):
        for user in (None, "guest"):
            self.refused(
                401,
                "not_authorised",
                "HTTP access denied: basic auth disabled",
                "GET",
                "/whoami",
                user=user,
            )


@needs_own_broker
class Metrics(DoorCase):
    settings = (
        *DoorCase.settings,
        "prometheus.tcp.port=0",
        "prometheus.authentication.enabled=true",
    )

    def scrape(self, headers):
        connection = http.client.HTTPConnection(
            "127.0.0.1", self.broker.ports["prometheus"]
        )
        self.addCleanup(connection.close)
        connection.request("GET", "/metrics", headers=headers)
        return connection.getresponse().status

    def test_logins(self):
        self.assertEqual(401, self.scrape({}))
        for user, password in WRONG:
            self.assertEqual(
                401, self.scrape({"Authorization": basic(user, password)})
            )
        for tag in (*TAGS, "elsewhere"):
            self.assertEqual(
                200 if tag in (*WATCH, "elsewhere") else 401,
                self.scrape({"Authorization": basic(tag, "pw")}),
                tag,
            )


@needs_own_broker
class PortForNodes(ManagementCase):
    """Whoever knows the secret is a peer, whatever users there are."""

    durable = True
    settings = (
        "cluster.listener=127.0.0.1:0",
        "cluster.secret=s3cret",
        "cluster_name=doors",
        "cluster.tls.mode=off",
    )
    nonce = b"n" * 16

    def greet(self, name=b"doors"):
        client = socket.create_connection(
            ("127.0.0.1", self.broker.ports["cluster"]), 60
        )
        self.addCleanup(client.close)
        client.sendall(
            b"LVRT\x03\x00" + bytes([len(name)]) + name + self.nonce
        )
        return client

    def verdict(self, secret):
        client = self.greet()
        greeting = b""
        while len(greeting) < 7 + len("doors") + 16:
            greeting += client.recv(1000)
        text = b"leveret dials\x03\x05doors" + self.nonce + greeting[-16:]
        client.sendall(hmac.new(secret, text, hashlib.sha256).digest())
        return client.recv(1)

    def test_logins(self):
        self.assertEqual(b"\x00", self.verdict(b"s3cret"))
        for wrong in (b"", b"guest", b"s3cret "):
            self.assertEqual(b"\x03", self.verdict(wrong))
        other = self.greet(b"x\n2026-01-01 00:00:00 [error] forged")
        self.assertEqual(b"LVRT\x03\x02", other.recv(6))
        self.broker.await_log("x\\n2026-01-01 00:00:00 [error] forged")
        self.assertNotIn(
            "\n2026-01-01 00:00:00 [error] forged", self.broker.log_text()
        )


@needs_own_broker
class Ctl(DoorCase):
    def run_ctl(self, *words, user=None):
        return subprocess.run(
            [
                LEVERET,
                "ctl",
                "--data-dir",
                str(self.directory / "data"),
                *words,
            ],
            capture_output=True,
            text=True,
            user=user,
        ).returncode

    def test_it_is_open_to_the_brokers_owner(self):
        self.assertEqual(0, self.run_ctl("list_users"))
        for user, password in WRONG:
            self.assertNotEqual(
                0, self.run_ctl("authenticate_user", user, password)
            )
        for tag in TAGS:
            self.assertEqual(0, self.run_ctl("authenticate_user", tag, "pw"))

    @unittest.skipIf(os.geteuid() != 0, "nobody else can be played")
    def test_another_user_of_the_machine_stays_out(self):
        self.directory.chmod(0o755)
        (self.directory / "data").chmod(0o755)
        (self.directory / "data/leveret.sock").chmod(0o777)
        self.assertNotEqual(0, self.run_ctl("list_users", user=NOBODY))
        self.broker.await_log(f"control socket: refused user {NOBODY}")


@needs_own_broker
class OldListener(ManagementCase):
    """The old keys of the HTTP API's listener."""

    def new_broker(self):
        self.authority = certificates.Authority(self.directory)
        certificate, key = self.authority.issue("server")
        self.settings = (
            "management.listener.port=0",
            "management.listener.ssl=true",
            f"management.listener.ssl_opts.certfile={certificate}",
            f"management.listener.ssl_opts.keyfile={key}",
            f"management.listener.ssl_opts.cacertfile={self.authority.file}",
            "management.listener.ssl_opts.verify=verify_peer",
        )
        return super().new_broker()

    def whoami(self, *identity):
        context = ssl.create_default_context(cafile=self.authority.file)
        if identity:
            context.load_cert_chain(*identity)
        connection = http.client.HTTPSConnection(
            "localhost", self.broker.ports["https"], context=context
        )
        self.addCleanup(connection.close)
        connection.request(
            "GET",
            "/api/whoami",
            headers={"Authorization": basic("guest", "guest")},
        )
        return json.loads(connection.getresponse().read())["name"]

    def test_it_wants_certificates(self):
        self.assertNotIn("http", self.broker.ports)
        self.assertEqual("guest", self.whoami(*self.authority.issue("client")))
        with self.assertRaises(
            (ssl.SSLError, ConnectionError, http.client.HTTPException)
        ):
            self.whoami()


if __name__ == "__main__":
    from leveret_broker import main

    main()
