"""How operators set, see and restart shovels and federation links."""

import json
import tempfile
import unittest
import urllib.request

import pika

import released
from leveret_broker import LEVERET, main, needs_own_broker
from link_peers import Leveret, bodies, eventually, receive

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

    def test_passwords_are_only_in_the_export(self):
        peer = self.peer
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
        shown = peer.do("GET", SHOVEL)
        self.assertEqual(uri.replace(SECRET, "******"), shown["value"]["src-uri"])
        shown["value"]["src-prefetch-count"] = 5
        peer.do("PUT", SHOVEL, shown)
        peer.ctl("set_parameter", "federation-upstream", "up",
                 json.dumps(peer.do("GET", UPSTREAM)["value"]))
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
            said += peer.ask("GET", path).text
        for verb in ("report", "shovel_status", "federation_status"):
            said += peer.ctl(verb)
        self.assertNotIn(SECRET, said + peer.broker.log_text())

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
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-upgrade-")
        self.addCleanup(scratch.cleanup)
        self.old = released.Release("e45d485").binary(scratch.name)
        if not self.old:
            self.skipTest("this machine cannot run the released binary")

    def test_an_upstream_without_the_exchange_type_gets_a_fanout(self):
        up, down = Leveret(self, "up", binary=str(self.old)), Leveret(self, "down")
        channel = down.subscribe("k")
        down.federate(up, "exchanges")
        self.assertNotIn("last_error", down.await_link(status="running"))
        sender = up.channel()
        travelled = pika.BasicProperties(headers={"x-received-from": [{"cluster-name": "far"}]})
        sender.basic_publish("x", "k", b"no hop left", travelled)
        sender.basic_publish("x", "k", b"fresh")
        self.assertEqual([b"fresh"], bodies(receive(channel, 1)))

    def test_federation_stays_stopped_until_it_is_started(self):
        file = self.old.with_name("definitions.json")
        file.write_text(json.dumps({
            "vhosts": [{"name": "/"}],
            "users": [{"name": "guest", "password": "guest", "tags": "administrator"}],
            "permissions": [{"user": "guest", "configure": ".*", "write": ".*", "read": ".*"}],
            "parameters": [
                {"component": "federation-upstream", "name": "up",
                 "value": {"uri": "amqp://", "exchange": "amq.topic"}},
                {"component": "shovel", "name": "wrong", "value": {}}],
            "policies": [{"name": "p", "pattern": "^x$",
                          "definition": {"federation-upstream": "up"}}]}))
        peer = Leveret(self, "one", f"load_definitions={file}", binary=str(self.old))
        peer.subscribe("k")
        peer.broker.stop()
        peer.broker.binary = LEVERET
        peer.start()
        link = peer.await_link(status="stopped")
        self.assertIn("'wrong' is kept, but cannot run", peer.broker.log_text())
        self.assertEqual([], peer.link_objects())
        peer.ctl("restart_federation_link", link["id"])
        peer.await_link(status="running")
        peer.broker.stop()
        peer.start()
        peer.await_link(status="running")


if __name__ == "__main__":
    main()
