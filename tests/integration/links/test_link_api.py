"""How operators set, see and restart shovels and federation links."""

import json
import tempfile
import unittest
from pathlib import Path
import urllib.request

import pika

import released
from leveret_broker import main, needs_own_broker
from link_peers import Leveret, bodies, receive
from polling import eventually

SECRET = "hush-hush"
UPSTREAM = "/parameters/federation-upstream/%2F/up"
SHOVEL = "/parameters/shovel/%2F/s"


@needs_own_broker
class Links(unittest.TestCase):
    def setUp(self):
        self.peer = Leveret(self, "one", "prometheus.tcp.listener=127.0.0.1:0",
                            "log.console.level=debug")

    def add_user(self, name, tags, password=None, vhost="%2F"):
        self.peer.do("PUT", f"/users/{name}", {"password": password or name, "tags": tags})
        self.peer.do("PUT", f"/permissions/{vhost}/{name}",
                     dict.fromkeys(("configure", "write", "read"), ".*"))

    def shovel(self, uri="amqp://"):
        return {"src-uri": uri, "src-queue": "in", "dest-uri": "amqp://", "dest-queue": "q",
                "dest-add-forward-headers": True}

    def await_shovel(self, **fields):
        return eventually(lambda: self.peer.do("GET", "/shovels"),
                          lambda rows: rows and fields.items() <= rows[0].items())[0]

    def refused(self, reason, verb, path, body, user="guest"):
        answer = self.peer.ask(verb, path, body, user)
        self.assertEqual(400, answer.status, answer.text)
        self.assertIn(reason, answer.json["reason"])
        self.assertNotIn(SECRET, answer.text)

    def test_wrong_parameters_are_refused_everywhere(self):
        for component, value, reason in (
                ("shovel", {}, 'Key "src-uri" not found in p'),
                ("federation-upstream", {}, 'Key "uri" not found in p'),
                ("federation-upstream", {"uri": f"amqp://u:{SECRET}/@h"}, "not a valid URI"),
                *(("federation-upstream", {"uri": uri}, "not a valid URI") for uri in (
                    f"amqp://u:p@127.0.0.1/{SECRET}@h", f"amqp://u:1?{SECRET}@h",
                    f"amqp://127.0.0.1?depth=1 amqp://u:{SECRET}@h")),
                ("federation-upstream", {"uri": "amqp://", "url": f"amqp://u:{SECRET}@h"}, "url"),
                ("federation-upstream", {"uri": "amqp://", "max-hops": 0}, "max-hops"),
                ("federation-upstream", {"uri": "amqp://u:******@127.0.0.1"}, "placeholder"),
                ("federation-upstream-set", {}, "p should be a list"),
                ("federation-upstream-set", [{"exchange": "x"}], 'Key "upstream" not found'),
                ("federation-upstream-set", [{"upstream": "u", "ack-mode": "?"}], "ack-mode")):
            with self.subTest(value=value):
                self.refused(reason, "PUT", f"/parameters/{component}/%2F/p", {"value": value})
                self.refused(reason, "POST", "/definitions", {"parameters": [
                    {"vhost": "/", "component": component, "name": "p", "value": value}]})
                said = self.peer.ctl("set_parameter", component, "p", json.dumps(value), code=69)
                self.assertIn(reason, said)
                self.assertNotIn(SECRET, said)
        self.assertEqual([], self.peer.do("GET", "/parameters"))
        for definition, reason in (
                ({"federation-upstream": "a", "federation-upstream-set": "b"}, "together"),
                ({"federation-upstream": 1}, "1 is not a valid federation upstream name"),
                ({"federation-upstream-pattern": "("}, "not a valid federation upstream pattern")):
            self.refused(reason, "PUT", "/policies/%2F/p",
                         {"pattern": "", "definition": definition})

    def test_access(self):
        self.peer.new_vhost("closed")
        self.add_user("maker", "policymaker")
        self.add_user("watcher", "monitoring")
        self.add_user("outsider", "monitoring", vhost="closed")
        for path, value in ((SHOVEL, self.shovel("amqp:///closed")),
                            (UPSTREAM, {"uri": ["amqp://", "amqp:///closed"]})):
            self.refused('user "maker" may not connect to vhost "closed"', "PUT", path,
                         {"value": value}, "maker")
        one = "/shovels/vhost/%2F/s"
        for verb, path, user, status in (
                ("PUT", SHOVEL, "watcher", 401), ("PUT", SHOVEL, "maker", 201),
                ("GET", "/shovels", "maker", 401), ("GET", one, "watcher", 200),
                ("GET", one, "outsider", 404), ("DELETE", one + "/restart", "outsider", 404),
                ("DELETE", one + "/restart", "watcher", 204), ("DELETE", one, "watcher", 401)):
            answer = self.peer.ask(verb, path, {"value": self.shovel()}, user)
            self.assertEqual(status, answer.status, (verb, path, user))
        self.assertEqual([], self.peer.ask("GET", "/shovels", user="outsider").json)
        self.assertEqual(204, self.peer.ask("DELETE", one, user="maker").status)

    def test_only_administrators_and_ctl_see_passwords(self):
        peer = self.peer
        self.add_user("maker", "policymaker,monitoring")
        self.add_user("link", "", SECRET)
        channel = peer.subscribe("k")
        events = channel.queue_declare("", exclusive=True).method.queue
        channel.queue_bind(events, "amq.rabbitmq.event", "#")
        uri = f"amqp://link:{SECRET}@127.0.0.1:{peer.port}"
        wrong = f"amqps://link:1#{SECRET}@127.0.0.1:{peer.port}?password={SECRET}"
        said = peer.ctl("set_parameter", "shovel", "s", json.dumps(self.shovel(uri)))
        said += peer.ctl("set_parameter", json.dumps(self.shovel(uri)), code=64)
        peer.federate(peer, "exchanges", uri=wrong)
        peer.await_link(status="error")
        self.assertEqual(uri, peer.do("GET", SHOVEL)["value"]["src-uri"])
        self.assertIn(uri, peer.ctl("list_parameters"))
        shown = peer.ask("GET", SHOVEL, user="maker").json
        for key in ("dest-queue", "dest-uri", "src-consumer-name"):
            copied = {**shown["value"], key: shown["value"]["src-uri"]}
            self.refused("placeholder", "PUT", SHOVEL, {"value": copied}, "maker")
        self.assertEqual(uri.replace(SECRET, "******"), shown["value"]["src-uri"])
        shown["value"]["src-prefetch-count"] = 5
        listed = {**shown["value"], "src-uri": [shown["value"]["src-uri"], "amqp://"]}
        self.put_as_maker(SHOVEL, self.shovel(uri))
        for value in (listed, shown["value"]):
            self.assertEqual(204, peer.ask("PUT", SHOVEL, {"value": value}, "maker").status)
        peer.ctl("set_parameter", "federation-upstream", "up",
                 json.dumps(peer.ask("GET", UPSTREAM, user="maker").json["value"]))
        shown["value"]["src-uri"] += "/elsewhere"
        self.refused("placeholder", "PUT", SHOVEL, shown)
        exported = json.dumps(peer.do("GET", "/definitions"))
        self.assertIn(f'"{uri}"', exported)
        self.assertIn(f'"{wrong}"', exported)
        self.await_shovel(state="running")
        channel.basic_publish("", "in", b"moved")
        said += repr(receive(channel, 1)[0][1].headers["x-shovelled"])
        while (event := channel.basic_get(events, auto_ack=True))[0]:
            said += repr(event[1].headers)
        for path in ("/parameters", "/shovels", "/shovels/vhost/%2F/s", "/federation-links",
                     "/connections"):
            said += peer.ask("GET", path, user="maker").text
        said += peer.ask("GET", "/shovels").text + peer.ask("GET", "/federation-links").text
        for verb in ("report", "shovel_status", "federation_status"):
            said += peer.ctl(verb)
        self.assertNotIn(SECRET, said + peer.broker.log_text())

    def put_as_maker(self, path, value):
        answer = self.peer.ask("PUT", path, {"value": value}, "maker")
        self.assertLess(answer.status, 300, answer.text)

    def await_reason(self, text):
        eventually(lambda: self.peer.do("GET", "/shovels"),
                   lambda rows: text in rows[0].get("last_error", ""))

    def test_a_local_link_reads_events_only_while_its_author_may(self):
        events = {"src-exchange": "amq.rabbitmq.event", "src-exchange-key": "queue.created",
                  "dest-uri": "amqp://", "dest-queue": "q", "reconnect-delay": 0.1}
        self.add_user("maker", "policymaker")
        for uri in ("amqp://", "amqp://guest@"):
            for path, value in (
                    (SHOVEL, {"src-uri": uri, **events}),
                    (UPSTREAM, {"uri": uri, "exchange": "amq.rabbitmq.event"}),
                    ("/parameters/federation-upstream-set/%2F/s",
                     [{"upstream": "up", "exchange": "amq.rabbitmq.event"}])):
                self.refused("needs the tag monitoring", "PUT", path, {"value": value}, "maker")
        self.add_user("maker", "policymaker,monitoring")
        self.put_as_maker(SHOVEL, {"src-uri": "amqp://maker@", **events})
        self.await_shovel(state="running")
        self.add_user("maker", "policymaker")
        self.await_reason("needs the tag monitoring")
        # An unchanged import keeps the author, and a restart remembers the author.
        self.peer.do("POST", "/definitions", self.peer.do("GET", "/definitions"))
        self.peer.broker.stop()
        self.peer.start()
        self.await_reason("needs the tag monitoring")
        self.peer.do("POST", "/definitions", {"parameters": [{
            "vhost": "/", "component": "shovel", "name": "s",
            "value": {"src-uri": "amqp://", **events}}]})
        self.await_shovel(state="running")

    def test_the_events_in_a_shovels_queue_need_the_tag_too(self):
        peer = self.peer
        self.add_user("maker", "policymaker")
        channel = peer.channel()
        channel.queue_declare("q", durable=True)
        value = {"src-uri": "amqp://", "src-exchange-key": "#", "dest-uri": "amqp://",
                 "dest-queue": "q", "reconnect-delay": 0.1}
        peer.set("shovel", "s", {**value, "src-exchange": "amq.topic"})
        self.await_shovel(state="running")
        plain = peer.do("GET", "/shovels")[0]["own_queue"]
        peer.set("shovel", "s", {
            **value, "src-exchange": "amq.rabbitmq.event", "dest-uri": "amqp://127.0.0.1:1"})
        own = eventually(lambda: peer.do("GET", "/exchanges/%2F/amq.rabbitmq.event/bindings/source")
                         )[0]["destination"]
        self.assertNotEqual(plain, own)
        eventually(lambda: peer.do("GET", "/shovels")[0].get("own_queue") == own)
        peer.new_vhost("secret")
        eventually(lambda: peer.do("GET", f"/queues/%2F/{own}")["messages"])
        for verb, path, body in (("POST", "peek", {}), (
                "POST", "get", {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"})):
            answer = peer.ask(verb, f"/queues/%2F/{own}/{path}", body, "maker")
            self.assertIn("refused for user 'maker'", answer.text)
        del value["src-exchange-key"]
        for source in ({"src-exchange": "amq.topic"}, {"src-queue": own}):
            self.put_as_maker(SHOVEL, {**value, **source})
            self.await_reason("needs the tag monitoring")
        self.assertIsNone(channel.basic_get("q")[0])

    def test_a_local_link_impersonates_only_if_its_author_may(self):
        self.add_user("maker", "policymaker")
        channel = self.peer.subscribe("k")
        channel.queue_declare("in", durable=True)
        forging = {**self.shovel(), "dest-publish-properties": {"user_id": "guest"}}
        self.put_as_maker(SHOVEL, forging)
        channel.basic_publish("", "in", b"first")
        eventually(lambda: self.peer.broker.log_text(), lambda log: "user_id" in log)
        self.assertIsNone(channel.basic_get("q")[0])
        self.peer.do("PUT", SHOVEL, {"value": forging})
        channel.basic_publish("", "in", b"second")
        self.assertEqual("guest", receive(channel, until=b"second")[-1][1].user_id)

    def test_a_link_has_the_rights_of_its_author(self):
        peer = self.peer
        self.add_user("maker", "policymaker")
        self.add_user("link", "", SECRET)
        here = f"127.0.0.1:{peer.port}"
        for uri in ("amqp://guest@", f"amqp://{here}", f"amqp://guest:guest@{here}",
                    f"amqps://a:b@{here}?auth_mechanism=external"):
            self.refused("author's rights", "PUT", SHOVEL, {"value": self.shovel(uri)}, "maker")
        peer.set("shovel", "s", self.shovel(f"amqp://link:{SECRET}@{here}"))
        self.refused("placeholder", "PUT", SHOVEL, peer.ask("GET", SHOVEL, user="maker").json,
                     "maker")
        self.put_as_maker(SHOVEL, {**self.shovel(), "reconnect-delay": 0.1})
        self.await_shovel(state="running")
        peer.do("PUT", "/permissions/%2F/maker", {"configure": ".*", "write": ".*", "read": "^q$"})
        peer.ctl("restart_shovel", "s")
        self.await_reason("refused for user 'maker'")
        peer.subscribe("k")
        peer.set("federation-upstream", "up", {"uri": "amqp://"})
        self.put_as_maker("/parameters/federation-upstream-set/%2F/mine", [{"upstream": "up"}])
        peer.do("PUT", "/policies/%2F/p",
                {"pattern": "^x$", "definition": {"federation-upstream-set": "mine"}})
        self.assertIn("only that user's upstreams", peer.await_link(status="error")["error"])

    def test_an_author_does_not_reach_loopback_by_another_name(self):
        self.add_user("maker", "policymaker")
        self.put_as_maker(SHOVEL, self.shovel(f"amqp://guest:guest@127.1:{self.peer.port}"))
        self.await_reason("may not log in as one of the loopback_users")

    def test_an_export_keeps_the_author_whichever_user_a_uri_names(self):
        self.add_user("maker", "policymaker")
        self.put_as_maker(SHOVEL, {**self.shovel(), "reconnect-delay": 0.1})
        exported = self.peer.do("GET", "/definitions")
        self.peer.do("DELETE", SHOVEL)
        exported["parameters"][0]["value"]["src-uri"] = "amqp://guest@"
        self.peer.do("POST", "/definitions", exported)
        self.await_shovel(state="running")
        self.peer.do("PUT", "/permissions/%2F/maker",
                     {"configure": ".*", "write": ".*", "read": "^q$"})
        self.peer.ctl("restart_shovel", "s")
        self.await_reason("refused for user 'maker'")

    def test_a_policymaker_leaves_operator_policies_and_limits_alone(self):
        self.add_user("maker", "policymaker")
        policy = {"pattern": "", "definition": {"max-length": 1}}
        for path, value in (("/parameters/operator_policy/%2F/cap", policy),
                            ("/parameters/vhost-limits/%2F/limits", {"max-queues": 5})):
            self.peer.do("PUT", path, {"value": value})
            for verb in ("PUT", "DELETE"):
                self.assertEqual(401, self.peer.ask(verb, path, {"value": value}, "maker").status)
            self.peer.do("DELETE", path)

    def test_parked_messages_are_read_with_the_rights_of_the_author(self):
        peer = self.peer
        self.add_user("maker", "policymaker")
        peer.do("PUT", "/permissions/%2F/maker", {"configure": ".*", "write": ".*", "read": "^q$"})
        channel = peer.channel()
        channel.queue_declare("shovel-parked.s", durable=True)
        channel.basic_publish("", "shovel-parked.s", b"secret")
        self.put_as_maker(SHOVEL, self.shovel())
        eventually(lambda: peer.do("GET", "/shovels")[0].get("warning", ""),
                   lambda text: "refused for user 'maker'" in text)

    def test_unknown_keys_of_a_uri_cause_a_warning(self):
        peer = self.peer
        value = self.shovel(f"amqp://127.0.0.1:{peer.port}?retry_delay=1&heartbeat=5&versions=x")
        warning = "unknown keys of a URI are ignored: retry_delay, versions"
        peer.do("POST", "/definitions", {"parameters": [
            {"vhost": "/", "component": "shovel", "name": "s", "value": value}]})
        self.await_shovel(state="running", warning=warning)
        self.assertIn(warning, peer.ctl("set_parameter", "shovel", "s", json.dumps(value)))
        self.assertIn(warning, peer.broker.log_text())
        self.refused("not a valid URI", "PUT", SHOVEL, {"value": self.shovel(
            f"amqps://127.0.0.1?password=a&{SECRET}")})

    def test_status_verbs_and_metrics(self):
        peer = self.peer
        channel = peer.subscribe("k")
        peer.set("shovel", "s", self.shovel())
        peer.federate(peer, "exchanges", uri=peer.uri + "missing")
        self.await_shovel(state="running", type="dynamic", src_queue="in", remaining="unlimited")
        channel.basic_publish("", "in", b"moved")
        self.await_shovel(forwarded=1)
        link = peer.await_link(status="error", type="exchange", exchange="x", upstream="up")
        self.assertIn("vhost /missing not found", link["error"])
        self.assertEqual([link["id"]], [
            one["id"] for one in peer.do("GET", "/federation-links/state/down")])
        row, = json.loads(peer.ctl("shovel_status", "--formatter", "json"))
        self.assertEqual(("s", "running", "in", "q", 1), tuple(row[column] for column in (
            "name", "state", "source_queue", "destination_queue", "forwarded")))
        self.assertEqual(f"{link['id']}\n",
                         peer.ctl("-s", "federation_status", "--only-down", "id"))
        address = f"http://127.0.0.1:{peer.broker.ports['prometheus']}/metrics/per-object"
        with urllib.request.urlopen(address) as answer:
            lines = answer.read().decode().splitlines()
        for line in ('shovel_dynamic{status="running"} 1', 'federation_links{status="error"} 1',
                     'link_messages_forwarded_total{kind="shovel",vhost="/",link="s"} 1'):
            self.assertIn("rabbitmq_" + line, lines)
        peer.ctl("restart_shovel", "s")
        self.await_shovel(state="running", forwarded=0)
        peer.ctl("restart_federation_link", link["id"])
        peer.do("DELETE", f"/federation-links/vhost/%2F/{link['id']}/{link['node']}/restart")
        peer.ctl("delete_shovel", "s")
        for verb in ("restart_shovel", "delete_shovel", "restart_federation_link"):
            peer.ctl(verb, "s", code=69)
        self.assertEqual([b"moved"], bodies(receive(channel, 1)))

    def test_clients_are_told_a_new_cluster_name_at_once(self):
        self.peer.ctl("set_cluster_name", "renamed")
        properties = self.peer.channel().connection._impl.server_properties
        self.assertEqual("renamed", properties["cluster_name"])


@needs_own_broker
class Upgrade(unittest.TestCase):
    def test_an_upstream_without_the_exchange_type_gets_a_fanout(self):
        old = released.Release("e45d485").binary(self.enterContext(tempfile.TemporaryDirectory()))
        if not old:
            self.skipTest("this machine cannot run the released binary")
        up, down = Leveret(self, "up", binary=str(old)), Leveret(self, "down")
        channel = down.subscribe("k")
        down.federate(up, "exchanges")
        self.assertNotIn("last_error", down.await_link(status="running"))
        sender = up.channel()
        travelled = pika.BasicProperties(headers={"x-received-from": [{"cluster-name": "far"}]})
        sender.basic_publish("x", "k", b"no hop left", travelled)
        sender.basic_publish("x", "k", b"fresh")
        self.assertEqual([b"fresh"], bodies(receive(channel, 1)))

    def test_federation_stays_stopped_until_it_is_started(self):
        file = Path(self.enterContext(tempfile.TemporaryDirectory())) / "definitions.json"
        file.write_text(json.dumps({
            "vhosts": [{"name": "/"}],
            "users": [{"name": "guest", "password": "guest", "tags": "administrator"}],
            "permissions": [{"user": "guest", "configure": ".*", "write": ".*", "read": ".*"}],
            "parameters": [
                {"component": "federation-upstream", "name": "up",
                 "value": {"uri": "amqp://", "exchange": "amq.topic"}}],
            "policies": [{"name": "p", "pattern": "^x$",
                          "definition": {"federation-upstream": "up"}}]}))
        peer = Leveret(self, "one", f"load_definitions={file}", stored=("e45d485", "federation"))
        link = peer.await_link(status="stopped")
        self.assertEqual([], peer.link_objects())
        peer.ctl("restart_federation_link", link["id"])
        peer.await_link(status="running")
        peer.broker.stop()
        peer.start()
        peer.await_link(status="running")


if __name__ == "__main__":
    main()
