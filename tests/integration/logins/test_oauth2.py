"""Logins with OAuth 2 tokens, which come from PyJWT."""

import concurrent.futures
import json
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import jwt
import pika

import leveret_broker
import mqtt_wire
import oauth_decisions
import raw_amqp
from certificates import Authority
from cluster_nodes import OperateCase, hang_up
from leveret_broker import LEVERET, Broker, BrokerCase, needs_own_broker
from management_api import basic
from oauth_decisions import CHAIN, MANAGER, forged
from oauth_provider import (
    ALL, PATIENT, Key, Provider, Renewing, ask_api, base64url, claims_with, connect, login_code,
    unsigned)
from polling import await_true
from raw_stomp import RawStomp

USUAL = (*CHAIN, *PATIENT, "auth_oauth2.resource_server_id=rabbitmq")
WITHDRAWN = "connection 320 CONNECTION_FORCED - the key that has signed the token is withdrawn"
ADMINISTRATOR = f"{ALL} rabbitmq.tag:administrator"


@needs_own_broker
class TokenCase(BrokerCase):
    """Each case starts its broker with `serve`."""

    prefix = ()

    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-test-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)
        self.key = Key("first")

    def serve(self, *settings):
        self.settings = ("management.tcp.ip=127.0.0.1", "management.tcp.port=0",
                         "log.console.level=debug", *settings)
        self.broker = self.new_broker()
        self.broker.prefix = self.prefix
        self.broker.start()

    def serve_with_key_file(self, *settings):
        path = self.directory / "key.pem"
        path.write_bytes(self.key.pem)
        self.serve(*USUAL, f"auth_oauth2.signing_keys.first={path}", *settings)

    def serve_with_provider(self, *settings, identity=None):
        self.provider = Provider([self.key], identity)
        self.addCleanup(self.provider.close)
        self.serve(*USUAL, f"auth_oauth2.issuer={self.provider.url}", *settings)

    def code(self, token, **options):
        return login_code(self.broker.port, token, **options)

    def api(self, token, *request):
        return ask_api(self.broker.http_port, f"Bearer {token}", *request)

    def is_refused(self, token, reason, code=403):
        self.assertEqual(code, self.code(token))
        self.broker.await_log(f"oauth2: {reason}")

    def raw(self, token):
        connection = Renewing(self.broker.port, token)
        self.addCleanup(connection.socket.close)
        return connection


class Tokens(TokenCase):
    def test_the_log_says_why_and_has_no_token(self):
        self.serve_with_provider()
        key, now = self.key, time.time()
        refusals = [
            (key.token(aud="shop"), "audience is shop, expected rabbitmq"),
            (key.token(aud=None), "audience is missing, expected rabbitmq"),
            (key.token(exp=now - 100), "the token expired "),
            (key.token(exp="never"), "the claim exp is not a number"),
            (key.token(nbf=now + 3000), "the token becomes valid in "),
            (key.token(iss="other"), f"issuer is other, expected {self.provider.url}"),
            (key.token(sub="a" * 256), "the user name is longer than 255 bytes"),
            (key.token(header={"kid": "first", "crit": ["x"]}), "the token's header has critical"),
            (unsigned({"alg": "none"}, claims_with()) + ".", "the token is not signed"),
            (unsigned({"alg": "nOnE"}, claims_with()) + ".AA", "algorithm nOnE is not supported"),
            (Key("first").token(), "the signature is wrong"),
            (forged(key), "algorithm is HS256, but the key is for ES256"),
            (Key("a\nb").token(), "there is no key 'a\\nb'"),
            ("a secret password", "the password is not a signed JSON web token")]
        for token, reason in refusals:
            with self.subTest(reason):
                self.is_refused(token, reason)
                self.assertEqual({"error": "not_authorized", "reason": "Login failed"},
                                 self.api(token).json)
        good = key.token(scope=MANAGER)
        self.assertEqual(403, self.code("", user=good))
        self.assertEqual(401, ask_api(self.broker.http_port, basic(good, "")).status)
        self.assertEqual(200, self.code(good, user=good))
        self.assertEqual(0, self.broker.stop())
        log = self.broker.log_text()
        self.assertIn("login of user '(a token)'", log)
        self.assertNotIn("eyJ", log)
        self.assertNotIn("a secret password", log)

    def test_ctl_says_why(self):
        self.durable = True
        self.serve_with_key_file()

        def authenticate(token):
            return subprocess.run(
                [LEVERET, "ctl", "--data-dir", self.broker.data_dir, "authenticate_user", "ann",
                 token], capture_output=True, text=True)

        self.assertEqual(0, authenticate(self.key.token()).returncode)
        self.assertIn("oauth2: audience is shop, expected rabbitmq",
                      authenticate(self.key.token(aud="shop")).stderr)

    def test_the_key_decides_the_algorithm(self):
        self.key = Key("first", "RS256")
        self.key.jwk["alg"] = "RS256"
        self.serve_with_provider()
        secret, weak = Key("secret"), Key("weak", "RS256", 1024)
        secret.jwk = {"kid": "secret", "kty": "oct", "k": base64url(secret.pem)}
        self.provider.keys += [secret, weak]
        self.assertEqual(200, self.code(self.key.token()))
        self.is_refused(self.key.token("PS256"), "algorithm is PS256, but the key is for RS256")
        self.is_refused(forged(self.key), "algorithm is HS256, but the key is for RS256")
        self.is_refused(forged(secret), "there is no key 'secret'")
        self.is_refused(weak.token(), "there is no key 'weak'")
        own = Key("first")
        self.is_refused(own.token(header={"kid": "first", "jwk": own.jwk}), "algorithm is ES256")

    def test_an_internal_user_lends_nothing_to_a_token_with_its_name(self):
        self.serve_with_key_file()
        guest = basic("guest", "guest")
        self.assertEqual(530, self.code(self.key.token(sub="guest", scope=None)))
        token = self.key.token(sub="guest", scope="rabbitmq.read:*/* rabbitmq.tag:management")
        with connect(self.broker.port, token) as connection:
            self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "403",
                                   connection.channel().queue_declare, "tasks", durable=True)
        self.assertEqual(["management"], self.api(token).json["tags"])
        self.assertEqual(401, self.api(token, "/users").status)
        self.assertEqual(401, self.api(token, "/queues/%2F/tasks", "PUT", {}).status)
        # The user's record gains nothing from the token either.
        token = self.key.token(sub="guest", scope=ADMINISTRATOR)
        self.assertEqual(201, self.api(token, "/vhosts/shop", "PUT", {}).status)
        self.assertEqual([], ask_api(self.broker.http_port, guest, "/vhosts/shop/permissions").json)

    def test_a_claim_in_a_scope_is_no_pattern(self):
        self.serve_with_key_file()
        token = self.key.token(sub="*", scope="rabbitmq.configure:*/{sub} rabbitmq.tag:management")
        self.assertEqual(401, self.api(token, "/queues/%2F/tasks", "PUT", {}).status)
        self.assertEqual(201, self.api(token, "/queues/%2F/*", "PUT", {}).status)

    def test_http_takes_only_tokens_if_basic_is_disabled(self):
        self.serve_with_key_file("management.disable_basic_auth=true")
        self.assertEqual("ann", self.api(self.key.token(scope=MANAGER)).json["name"])
        self.assertEqual(401, ask_api(self.broker.http_port, basic("guest", "guest")).status)
        self.assertEqual(401, self.api("guest").status)

    def test_a_provider_may_have_several_issuers(self):
        self.serve_with_provider("auth_oauth2.additional_issuers.1=https://sts.invalid/tenant/")
        for issuer in (self.provider.url, "https://sts.invalid/tenant/",
                       "http://adfs.invalid/trust"):
            self.assertEqual(200, self.code(self.key.token(iss=issuer)), issuer)
        self.is_refused(self.key.token(iss="https://sts.invalid/other/"), "issuer is ")
        self.serve_with_key_file("auth_oauth2.additional_issuers.1=own")
        self.is_refused(self.key.token(iss="other"), "issuer is other, expected own")

    def test_a_resource_server_has_its_own_checks(self):
        self.serve_with_key_file("auth_oauth2.verify_aud=false",
                                 "auth_oauth2.resource_servers.1.id=rabbitmq",
                                 "auth_oauth2.resource_servers.1.verify_aud=true",
                                 "auth_oauth2.resource_servers.1.require_exp=true")
        self.assertEqual(200, self.code(self.key.token()))
        self.is_refused(self.key.token(aud="shop"), "audience is shop")
        self.is_refused(self.key.token(exp=None), "the token has no claim exp")

    def test_a_policy_that_moves_messages_needs_scopes_for_all_that_it_matches(self):
        self.serve_with_key_file()
        token = self.key.token(
            scope="rabbitmq.tag:policymaker rabbitmq.write:*/* rabbitmq.read:*/shop.*/*")
        for key in ("dead-letter-exchange", "alternate-exchange"):
            for pattern, statuses in (("^shop", [401]), (r"^shop\.", [201, 204])):
                answer = self.api(token, "/policies/%2F/p", "PUT",
                                  {"pattern": pattern, "definition": {key: "x"}})
                self.assertIn(answer.status, statuses)

    def test_checks_can_be_turned_off(self):
        self.serve_with_provider("auth_oauth2.verify_aud=false", "auth_oauth2.verify_issuer=false")
        token = self.key.token(aud="other", iss="other", scope=MANAGER)
        self.assertEqual(200, ask_api(self.broker.http_port, basic("", token)).status)


class Renewal(TokenCase):
    def test_a_connection_ends_with_its_token(self):
        self.serve_with_key_file()
        lasting = self.raw(self.key.token())
        ending = self.raw(self.key.token())
        ending.declare_queue("tasks")
        ending.consume("tasks")
        # On a slow machine, a token may expire before it arrives.
        for lifetime in (0.5, 5, 50):
            if ending.renew(self.key.token(exp=time.time() + lifetime)) == "renewed":
                break
            ending = self.raw(self.key.token())
        self.assertEqual("connection 320 CONNECTION_FORCED - the credentials have expired",
                         ending.next_event())
        self.assertEqual(0, lasting.message_count("tasks"))

    def test_a_renewal_and_the_grace_time_keep_a_connection_open(self):
        self.serve_with_key_file("auth_oauth2.expiry_grace=3600")
        for lifetime in (0.5, 5, 50):
            token = self.key.token(exp=time.time() + lifetime)
            try:
                connection = self.raw(token)
                break
            except AssertionError:
                continue
        await_true(lambda: self.code(token) == 403, lambda: "the token does not expire", 0.2)
        connection.declare_queue("tasks")
        self.assertEqual("renewed", connection.renew(self.key.token()))

    def test_a_renewal_replaces_the_rights(self):
        self.serve_with_key_file()
        connection = self.raw(self.key.token())
        connection.declare_queue("tasks")
        connection.confirm_select()
        connection.send(raw_amqp.publish_bytes("", "tasks", b"1"))
        connection.expect(60, 80)
        self.assertEqual("renewed", connection.renew(self.key.token(scope="rabbitmq.read:*/*")))
        connection.send(raw_amqp.publish_bytes("", "tasks", b"2"))
        self.assertRegex(connection.next_event(), "^channel 403 .*'amq.default'")

    def test_consumers_end_with_their_right(self):
        self.serve_with_key_file()
        connection = self.raw(self.key.token())
        connection.declare_queue("tasks")
        connection.consume("tasks")
        self.assertEqual("renewed", connection.renew(self.key.token(scope="rabbitmq.read:*/t*")))
        connection.send_renewal(self.key.token(scope="rabbitmq.write:*/*"))
        self.assertRegex(connection.next_event(), "^channel 403 .*queue 'tasks'")
        self.assertEqual("renewed", connection.next_event())

    def test_a_renewal_needs_no_scope_if_another_backend_decides(self):
        self.serve_with_key_file("auth_backends.0.authn=oauth2", "auth_backends.0.authz=internal")
        token = self.key.token(sub="guest", scope="rabbitmq.tag:monitoring")
        connection = self.raw(token)
        self.assertEqual("renewed", connection.renew(token))
        connection.declare_queue("tasks")

    def test_a_bad_renewal_closes_the_connection(self):
        self.serve_with_key_file()
        for secret, reason in (
                (self.key.token(sub="guest", scope=None), "gives no access to vhost '/'"),
                (self.key.token(sub="bob"), "is that of user 'bob'"),
                (self.key.token(sub="guest", exp=1), "the token expired"),
                ("guest", "not a signed JSON web token")):
            with self.subTest(reason):
                self.assertEqual("connection 530 NOT_ALLOWED - Secret update failed",
                                 self.raw(self.key.token(sub="guest")).renew(secret))
                self.broker.await_log(reason)


class Keys(TokenCase):
    def test_rotation_under_load(self):
        self.serve_with_provider("auth_oauth2.jwks_max_age=3600")
        tokens, is_over, logins = [self.key.token()], [], []
        # The first login makes a fetch of its own if the one from the start has not ended.
        await_true(lambda: self.provider.asked("keys"), self.broker.log_text)
        self.assertEqual(200, self.code(tokens[0]))
        fetches = len(self.provider.asked("keys"))

        def work():
            connection = self.raw(tokens[-1])
            while not is_over:
                token = tokens[-1]
                self.assertEqual((200, "renewed"), (self.code(token), connection.renew(token)))
                logins.append(token)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            workers = [pool.submit(work) for _ in range(4)]
            try:
                for number in range(3):
                    await_true(lambda: logins.count(tokens[-1]) >= 8 or
                               any(one.done() for one in workers), self.broker.log_text)
                    key = Key(f"key {number}")
                    self.provider.keys = [*self.provider.keys, key]
                    tokens.append(key.token())
                self.assertEqual(200, self.code(tokens[-1]))
            finally:
                is_over.append(True)
        for worker in workers:
            worker.result()
        self.assertEqual(fetches + 3, len(self.provider.asked("keys")))

    def test_a_withdrawn_key_stops_working(self):
        self.serve_with_provider("auth_oauth2.jwks_max_age=1")
        token = self.key.token()
        self.assertEqual(200, self.code(token))
        connection = self.raw(token)
        self.provider.keys = []
        self.assertEqual(WITHDRAWN, connection.next_event())
        await_true(lambda: self.code(token) == 403, self.broker.log_text, 0.2)

    def test_keys_do_not_outlast_the_grace_for_an_outage(self):
        self.serve_with_provider("auth_oauth2.jwks_max_age=1", "auth_cache.outage_grace=0")
        self.assertEqual(200, self.code(self.key.token()))
        self.provider.is_down = True
        await_true(lambda: self.code(self.key.token()) == 320, self.broker.log_text, 0.2)

    def test_a_key_ends_when_its_file_is_replaced_or_removed(self):
        other, new = Key("other"), Key("first")
        (self.directory / "other.pem").write_bytes(other.pem)
        self.serve_with_key_file(f"auth_oauth2.signing_keys.other={self.directory}/other.pem")
        ending, lasting = self.raw(self.key.token()), self.raw(other.token())
        (self.directory / "new.pem").write_bytes(new.pem)
        (self.directory / "new.pem").replace(self.directory / "key.pem")
        self.assertEqual(WITHDRAWN, ending.next_event())
        self.assertEqual((403, 200), (self.code(self.key.token()), self.code(new.token())))
        lasting.declare_queue("tasks")
        (self.directory / "other.pem").unlink()
        self.assertEqual(WITHDRAWN, lasting.next_event())
        self.assertEqual(403, self.code(other.token()))

    def test_unknown_keys_cause_few_fetches(self):
        self.serve_with_provider()
        begun = time.monotonic()
        statuses = [self.api(self.key.token(header={"kid": str(number)})).status
                    for number in range(60)]
        # A key for which no fetch has looked may be valid, so its client is told to try again.
        self.assertEqual(401, statuses[0])
        self.assertEqual({401, 503}, set(statuses))
        allowed = 5 + (time.monotonic() - begun + 1) / 5
        self.assertLessEqual(len(self.provider.asked("keys")), allowed)
        self.assertEqual(200, self.code(self.key.token()))

    def test_a_provider_that_is_down_lets_nobody_new_in(self):
        self.serve_with_provider()
        self.assertEqual(200, self.code(self.key.token()))
        self.provider.is_down = True
        self.is_refused(Key("next").token(), "there is no key 'next': cannot fetch keys", 320)
        self.assertEqual(503, self.api(Key("next").token()).status)
        self.assertEqual(200, self.code(self.key.token()))

    def test_a_frozen_provider_times_out(self):
        self.serve_with_provider("auth_oauth2.jwks_timeout=1")
        self.provider.responds.clear()
        self.is_refused(Key("next").token(), "there is no key 'next': cannot fetch keys", 320)

    def test_a_frozen_provider_delays_neither_others_nor_a_stop(self):
        """The request's timeout is longer than the test's watchdog."""
        self.serve_with_provider()
        self.assertEqual(200, self.code(self.key.token()))
        self.provider.responds.clear()
        asked = len(self.provider.requests)
        self.raw(self.key.token()).send_renewal(Key("next").token())
        await_true(lambda: len(self.provider.requests) > asked, self.broker.log_text)
        self.assertEqual(200, self.code(self.key.token()))
        self.assertEqual(200, self.code("guest", user="guest"))
        self.assertEqual(0, self.broker.stop())

    def test_the_providers_certificate_is_checked(self):
        own = Authority(self.directory)
        trusted = f"auth_oauth2.https.cacertfile={own.file}"
        for name, settings, code in (
                ("localhost", [trusted], 200), ("other.localhost", [trusted], 320),
                ("localhost", [], 320),
                ("other.localhost", ["auth_oauth2.https.peer_verification=verify_none"], 200)):
            with self.subTest(name=name, settings=settings):
                self.serve_with_provider(*settings, identity=own.issue(name, names=f"DNS:{name}"))
                self.assertEqual(code, self.code(self.key.token()))

    def test_keys_are_fetched_at_the_start_and_behind_a_redirect(self):
        provider = Provider([self.key])
        self.addCleanup(provider.close)
        self.serve(*USUAL, f"auth_oauth2.jwks_uri={provider.url}/moved")
        await_true(lambda: provider.asked("keys"), self.broker.log_text)
        self.assertEqual(200, self.code(self.key.token()))

    def test_jwks_uri_needs_no_discovery(self):
        provider = Provider([self.key])
        self.addCleanup(provider.close)
        self.serve(*USUAL, f"auth_oauth2.jwks_url={provider.url}/keys")
        self.assertEqual(200, self.code(self.key.token()))
        self.assertEqual({"/realm/keys"}, {path for path, _ in provider.requests})


class SystemAuthorities(TokenCase):
    def test_cacertfile_replaces_the_systems_authorities(self):
        """In a mount namespace of its own, the broker's system trusts the test's authority."""
        (self.directory / "system").mkdir()
        system, own = Authority(self.directory / "system"), Authority(self.directory, "own")
        subprocess.run(["openssl", "rehash", system.directory], check=True, capture_output=True)
        shutil.copy(system.file, system.directory / "ca-certificates.crt")
        self.prefix = ("unshare", "--mount", "sh", "-c",
                       'mount --bind "$0" /etc/ssl/certs && exec "$@"', str(system.directory))
        if subprocess.run([*self.prefix, "true"], capture_output=True).returncode != 0:
            self.skipTest("needs a mount namespace")
        for settings, code in (([], 200), ([f"auth_oauth2.https.cacertfile={own.file}"], 320)):
            self.serve_with_provider(*settings, identity=system.issue("public"))
            self.assertEqual(code, self.code(self.key.token()))


class OtherProtocols(TokenCase):
    def test_stomp_and_mqtt(self):
        self.serve_with_key_file("stomp.listeners.tcp.1=127.0.0.1:0",
                                 "mqtt.listeners.tcp.1=127.0.0.1:0")
        listeners = self.api(self.key.token(scope=ADMINISTRATOR), "/overview").json["listeners"]
        ports = {one["protocol"]: one["port"] for one in listeners}
        stomp, stray_stomp = RawStomp(ports["stomp"]), RawStomp(ports["stomp"])
        mqtt, stray_mqtt = mqtt_wire.Connection(ports["mqtt"]), mqtt_wire.Connection(ports["mqtt"])
        for client in (stomp, stray_stomp, mqtt, stray_mqtt):
            self.addCleanup(client.close)
        token = self.key.token(scope=f"{ALL} rabbitmq.read:*/*/a.* rabbitmq.write:*/*/a.*")
        self.assertEqual(0, mqtt.connect("device", login=("ignored", token))[1])
        mqtt.subscribe({"a/b": 0})
        self.assertEqual("CONNECTED", stomp.login(login="ignored", passcode=token).command)
        self.assertEqual("RECEIPT", stomp.ask("SEND", {"destination": "/topic/a.b"}, b"1").command)
        self.assertEqual(b"1", mqtt.message_of(mqtt.expect(mqtt_wire.PUBLISH)).payload)
        self.assertEqual("ERROR", stomp.ask("SEND", {"destination": "/topic/c"}, b"2").command)
        self.assertEqual("ERROR", stray_stomp.login(login=token, passcode="wrong").command)
        self.assertNotEqual(0, stray_mqtt.connect("stray", login=(token, "wrong"))[1])
        self.assertEqual(0, self.broker.stop())
        self.assertNotIn("eyJ", self.broker.log_text())


class Configuration(TokenCase):
    def test_an_empty_scope_prefix(self):
        path = self.directory / "rabbitmq.conf"
        path.write_text("auth_oauth2.scope_prefix = ''\n")
        self.broker_env = {"RABBITMQ_CONFIG_FILE": str(path)}
        self.serve_with_key_file()
        self.assertEqual(200, self.code(self.key.token(scope="read:*/*")))
        self.assertEqual(530, self.code(self.key.token()))

    def test_advanced_config(self):
        path = self.directory / "advanced.config"
        path.write_text("""[
            {rabbit, [{auth_backends, [rabbit_auth_backend_oauth2]}]},
            {rabbitmq_auth_backend_oauth2, [
              {resource_server_id, <<"rabbitmq">>},
              {extra_scopes_source, <<"roles">>},
              {scope_aliases, #{<<"a.b">> => [<<"rabbitmq.read:*/*">>, <<"rabbitmq.tag:x">>]}},
              {key_config, [{default_key, <<"uaa">>}, {signing_keys, #{
                <<"first">> => {pem, <<"%s">>},
                <<"uaa">> => {map, #{<<"kty">> => <<"MAC">>, <<"value">> => <<"sesame">>}}
              }}]}]}].""" % self.key.pem.decode())
        self.broker_env = {"RABBITMQ_ADVANCED_CONFIG_FILE": str(path)}
        self.serve(*PATIENT[1:])
        self.assertEqual(200, self.code(self.key.token(scope=None, roles=["a.b"])))
        self.assertEqual(200, self.code(jwt.encode(claims_with(), "sesame", "HS256")))
        self.assertEqual(403, self.code(jwt.encode(claims_with(), "other", "HS256")))
        shown = subprocess.run([LEVERET, "config"], env=self.broker_env, check=True,
                               capture_output=True, text=True)
        self.assertNotIn("sesame", shown.stdout + shown.stderr + self.broker.log_text())

    def test_a_mistake_stops_the_start(self):
        for mistake, message in (
                ("verify_aud=perhaps", "auth_oauth2.verify_aud: expected"),
                ("issuer=ftp://localhost", "auth_oauth2.issuer: expected an https:// URL"),
                (f"signing_keys.a={self.directory / 'none'}", "auth_oauth2.signing_keys.a: "),
                ("default_key=a", "auth_oauth2.signing_keys.ID must be set")):
            with self.subTest(mistake), self.assertRaisesRegex(RuntimeError, message):
                Broker(settings=[*CHAIN, "auth_oauth2.resource_server_id=rabbitmq",
                                 f"auth_oauth2.{mistake}"]).start()
        with self.assertRaisesRegex(RuntimeError, "exit 78(.|\n)*resource_server_id must be set"):
            Broker(settings=CHAIN[:1]).start()


class Decisions(TokenCase):
    maxDiff = None

    def test_tokens_scopes_and_renewals(self):
        settings, tokens, renewals, provider = oauth_decisions.scenario(self.directory)
        self.addCleanup(provider.close)
        self.serve(*settings, *PATIENT, "rabbitmq_compatibility=4.2")
        self.assertEqual(
            json.loads(oauth_decisions.RECORDED.read_text()) | oauth_decisions.DIFFERENCES,
            oauth_decisions.decisions(self.broker.port, self.broker.http_port, tokens, renewals))


@needs_own_broker
class InACluster(OperateCase):
    def test_a_token_holds_on_every_node(self):
        key = Key("first")
        provider = Provider([key])
        self.addCleanup(provider.close)
        self.settings = (*USUAL, f"auth_oauth2.issuer={provider.url}",
                         "management.tcp.ip=127.0.0.1", "management.tcp.port=0")
        cluster = self.cluster()
        cluster.await_streams()
        owner, other = cluster.nodes[0].broker, cluster.nodes[1].broker
        producer = connect(owner.port, key.token())
        self.addCleanup(hang_up, producer)
        channel = producer.channel()
        channel.confirm_delivery()
        for name in ("mine", "theirs"):
            channel.queue_declare(name, durable=True)
            channel.basic_publish("", name, b"1")
        # The name is that of an administrator, whose rights the owner must not use.
        token = key.token(sub="guest", scope="rabbitmq.read:*/mine rabbitmq.tag:management")

        def ask(*request):
            return ask_api(other.http_port, f"Bearer {token}", *request)

        await_true(lambda: ask("/queues/%2F/theirs").status == 200, other.log_text)
        get = {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}
        self.assertEqual("1", ask("/queues/%2F/mine/get", "POST", get).json[0]["payload"])
        self.assertEqual(401, ask("/queues/%2F/theirs/get", "POST", get).status)
        self.assertEqual(401, ask("/queues/%2F/theirs/contents", "DELETE").status)
        consumer = Renewing(other.port, token)
        self.addCleanup(consumer.socket.close)
        consumer.consume("mine")
        self.assertEqual(b"1", consumer.read_delivery().body)
        # The token has only its name in common with the internal user.
        self.ctl(cluster.nodes[0], "delete_user", "guest")
        channel.basic_publish("", "mine", b"2")
        self.assertEqual(b"2", consumer.read_delivery().body)
        consumer.send_renewal(key.token(sub="guest", scope="rabbitmq.read:*/theirs"))
        self.assertRegex(consumer.next_event(), "^channel 403 .*queue 'mine'")
        await_true(lambda: channel.queue_declare("mine", passive=True).method.message_count == 2,
                   owner.log_text)


if __name__ == "__main__":
    leveret_broker.main()
