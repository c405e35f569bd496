"""Federated exchanges and queues between Leveret brokers."""

import unittest

import pika

from cluster_nodes import OperateCase
from leveret_broker import main, needs_own_broker
from link_peers import PERSISTENT, Leveret, Peer, bodies, depth, numbers, receive
from polling import eventually

LINK_QUEUE = "federation: x -> down"


class TwoLeverets(unittest.TestCase):
    """The links run on `down`."""

    def setUp(self):
        self.up, self.down = Leveret(self, "up"), Leveret(self, "down")


@needs_own_broker
class Between(TwoLeverets):
    """link_rounds.py runs these cases with RabbitMQ at either end."""

    def test_an_exchange_gets_what_its_bindings_match(self):
        channel = self.down.subscribe("a.*")
        self.down.federate(self.up, "exchanges")
        self.up.await_federated_keys("a.*")
        sender = self.up.channel()
        sender.basic_publish("x", "b.1", b"unwanted")
        sender.basic_publish("x", "a.1", b"wanted", pika.BasicProperties(
            user_id="guest", message_id="m", headers={"own": 1}))
        (method, properties, body), = receive(channel, 1)
        self.assertEqual(("x", "a.1", b"wanted"), (method.exchange, method.routing_key, body))
        self.assertEqual((None, "m", 1),
                         (properties.user_id, properties.message_id, properties.headers["own"]))
        self.assertEqual([{
            "uri": self.up.uri.replace("guest:guest@", ""), "exchange": "x", "redelivered": False,
            "cluster-name": self.up.do("GET", "/cluster-name")["name"], "vhost": self.up.vhost}],
            properties.headers["x-received-from"])
        channel.queue_bind("q", "x", "b.*")
        channel.queue_unbind("q", "x", "a.*")
        self.up.await_federated_keys("b.*")
        self.down.do("DELETE", f"/policies/{self.down.path}/federate")
        eventually(self.up.link_objects, lambda names: not names)

    def test_headers_that_fill_a_frame_still_gain_their_entry(self):
        channel = self.down.subscribe("#")
        self.down.federate(self.up, "exchanges")
        self.up.await_federated_keys("#")
        self.up.channel().basic_publish(
            "x", "k", b"", pika.BasicProperties(headers={"large": "x" * 131_000}))
        (_, properties, _), = receive(channel, 1)
        self.assertEqual({"large", "x-received-from"}, set(properties.headers))

    def test_a_loop_is_cut_although_hops_are_left(self):
        peers = self.up, self.down
        channels = [peer.subscribe("#") for peer in peers]
        for peer, other in (peers, peers[::-1]):
            peer.federate(other, "exchanges", **{"max-hops": 3})
        for peer in peers:
            peer.await_federated_keys("#")
        # A message that came back would arrive before the next one that crosses that link.
        for number, body in enumerate(numbers(4)):
            channels[number % 2].basic_publish("x", "k", body)
            for channel in channels:
                self.assertEqual([body], bodies(receive(channel, 1)))

    def test_a_queue_pulls_only_for_its_consumers(self):
        channel, sender = self.down.channel(), self.up.subscribe("k")
        channel.queue_declare("q", durable=True)
        for body in numbers(5):
            sender.basic_publish("x", "k", body)
        self.down.federate(self.up, "queues")
        self.down.await_link(status="running")
        self.assertIsNone(channel.basic_get("q")[0])
        self.assertEqual(5, depth(sender))
        messages = receive(channel, 5)
        self.assertEqual(numbers(5), bodies(messages))
        headers = messages[0][1].headers
        self.assertEqual(("x", "k", 1), (
            headers["x-original-exchange"], headers["x-original-routing-key"],
            headers["x-received-from"][0]["visit-count"]))

    def test_the_upstreams_consumers_come_first(self):
        channel, sender = self.down.subscribe("k"), self.up.subscribe("k")
        self.down.federate(self.up, "queues")
        channel.basic_consume("q", lambda *_: None)
        eventually(lambda: sender.queue_declare("q", passive=True).method.consumer_count)
        taken = []
        sender.basic_consume("q", lambda *delivery: taken.append(delivery[3]), auto_ack=True)
        for body in numbers(6):
            sender.basic_publish("", "q", body)
        eventually(lambda: sender.connection.process_data_events() or taken,
                   lambda found: found == numbers(6))

    def test_shovels_pull_and_push(self):
        sender, channel = self.up.subscribe("k"), self.down.channel()
        sender.queue_declare("in", durable=True)
        for body in numbers(200):
            sender.basic_publish("", "in", body, PERSISTENT)
        here = f"amqp:///{self.down.path}"
        for name, source, destination in (("pull", (self.up.uri, "in"), (here, "via")),
                                          ("push", (here, "via"), (self.up.uri, "q"))):
            self.down.set("shovel", name, {
                "src-uri": source[0], "src-queue": source[1],
                "dest-uri": destination[0], "dest-queue": destination[1]})
        self.assertEqual(numbers(200), bodies(receive(sender, 200)))
        self.assertEqual((0, 0), (depth(sender, "in"), depth(channel, "via")))


@needs_own_broker
class Failures(TwoLeverets):
    def test_messages_wait_while_the_downstream_is_down(self):
        channel = self.down.subscribe("kept")
        transient = channel.queue_declare("", exclusive=True).method.queue
        channel.queue_bind(transient, "x", "lost")
        self.down.federate(self.up, "exchanges")
        self.up.await_federated_keys("kept", "lost")
        self.down.broker.kill()
        sender = self.up.channel()
        for body in numbers(50):
            sender.basic_publish("x", "kept", body, PERSISTENT)
        # A link that is killed while it switches leaves both of its exchanges behind.
        sender.exchange_declare(LINK_QUEUE + " B", "fanout")
        sender.exchange_bind(LINK_QUEUE + " B", "x", "stale")
        self.down.start()
        self.assertEqual(numbers(50), bodies(receive(self.down.channel(), 50)))
        self.up.await_federated_keys("kept")
        self.assertEqual([LINK_QUEUE, LINK_QUEUE + " B"], self.up.link_objects())

    def test_a_link_reports_and_repairs_what_happens_to_its_upstream(self):
        channel = self.down.subscribe("k")
        self.down.federate(self.up, "exchanges",
                           **{"bind-nowait": True, "trust-user-id": True, "reconnect-delay": 0})
        self.down.await_link(status="running")
        self.up.broker.kill()
        eventually(self.down.links, lambda links: "refused" in links[0].get("error", ""))
        self.up.start()
        self.assertIn("refused", self.down.await_link(status="running")["last_error"])
        sender = self.up.channel()
        sender.exchange_delete("x")
        self.up.await_federated_keys("k")
        properties = pika.BasicProperties(user_id="guest")
        sender.basic_publish("x", "k", b"again", properties)
        self.assertEqual("guest", receive(channel, 1)[0][1].user_id)

    def test_a_full_queue_holds_messages_back(self):
        channel = self.down.subscribe("k", **{"x-max-length": 2, "x-overflow": "reject-publish"})
        self.down.federate(self.up, "exchanges")
        self.up.await_federated_keys("k")
        sender = self.up.channel()
        for body in numbers(5):
            sender.basic_publish("x", "k", body)
        self.down.await_link(blocked_status="blocked", forwarded=2)
        self.assertEqual(numbers(5), bodies(receive(channel, 5)))

    def test_a_removed_link_leaves_its_backlog_for_the_next_one(self):
        channel = self.down.subscribe("#")
        self.down.federate(self.up, "exchanges")
        self.up.await_federated_keys("#")
        policies = f"/policies/{self.down.path}"
        self.down.do("PUT", f"{policies}/full", {
            "pattern": "^q$", "definition": {"max-length": 0, "overflow": "reject-publish"}})
        sender = self.up.channel()
        for body in numbers(20):
            sender.basic_publish("x", "", body, PERSISTENT)
        self.down.do("DELETE", f"{policies}/federate")
        self.down.broker.await_log("stays with 20 messages")
        self.down.do("DELETE", f"{policies}/full")
        self.down.federate(self.up, "exchanges")
        self.assertEqual(numbers(20), bodies(receive(channel, 20)))

    def test_a_changed_upstream_keeps_its_queue(self):
        self.down.subscribe("k")
        self.down.federate(self.up, "exchanges")
        self.down.await_link(status="running")
        self.down.federate(self.up, "exchanges",
                           **{"message-ttl": 60000, "resource-cleanup-mode": "never"})
        eventually(self.down.links, lambda links: "x-message-ttl" in links[0].get("warning", "")
                   and links[0]["status"] == "running")
        self.down.do("DELETE", "/parameters/federation-upstream/%2F/up")
        eventually(lambda: self.up.do("GET", "/connections"), lambda found: not found)
        self.assertIn(LINK_QUEUE, self.up.link_objects())

    def test_another_name_for_the_upstream_keeps_its_queue(self):
        channel = self.down.subscribe("k", **{"x-max-length": 1, "x-overflow": "reject-publish"})
        self.down.federate(self.up, "exchanges")
        self.up.await_federated_keys("k")
        sender = self.up.channel()
        for body in numbers(20):
            sender.basic_publish("x", "k", body)
        self.down.await_link(blocked_status="blocked", forwarded=1)
        self.down.set("federation-upstream", "renamed", {"uri": self.up.uri})
        self.down.do("PUT", "/policies/%2F/federate",
                     {"pattern": "^x$", "definition": {"federation-upstream": "renamed"}})
        self.down.await_link(
            upstream="renamed", blocked_status="blocked",
            local_connection="Federation link (upstream: renamed, policy: federate)")
        # Until the policy changed, both upstreams had a link, and the two shared the queue.
        self.assertCountEqual(numbers(20), bodies(receive(channel, 20)))

    def test_a_message_that_is_too_large_is_parked_until_the_limit_rises(self):
        down = Leveret(self, "small", "max_message_size=1000")
        channel = down.subscribe("k")
        down.federate(self.up, "exchanges")
        self.up.await_federated_keys("k")
        sender = self.up.channel()
        for body in (b"x" * 2000, b"small"):
            sender.basic_publish("x", "k", body, PERSISTENT)
        self.assertEqual([b"small"], bodies(receive(channel, 1)))
        eventually(down.links, lambda links: f"federation-parked.{links[0]['id']}"
                   in links[0].get("warning", ""))
        down.broker.stop()
        down.broker.settings.remove("max_message_size=1000")
        down.start()
        receive(down.channel(), until=b"x" * 2000)

    def test_several_batches_of_bindings_arrive_before_the_link_runs(self):
        channel = self.down.subscribe("k")
        keys = [f"key.{number}" for number in range(1200)]
        self.down.do("POST", "/definitions/%2F", {"bindings": [
            {"source": "x", "destination": "q", "destination_type": "queue", "routing_key": key}
            for key in keys]})
        self.down.federate(self.up, "exchanges")
        self.assertNotIn("last_error", self.down.await_link(status="running"))
        sender = self.up.channel()
        for key in ("key.0", "key.999", "unbound", "k"):
            sender.basic_publish("x", key, key.encode())
        self.assertEqual([b"key.0", b"key.999", b"k"], bodies(receive(channel, until=b"k")))
        self.up.await_federated_keys("k", *keys)

    def test_equal_cluster_names_cause_a_warning(self):
        self.up.ctl("set_cluster_name", "down")
        self.down.subscribe("k")
        self.down.federate(self.up, "exchanges")
        self.assertIn("cluster name 'down'", self.down.await_link(status="running")["warning"])

    def test_a_busy_consumer_leaves_the_work_upstream(self):
        channel, sender = self.down.subscribe("k"), self.up.subscribe("k")
        for body in numbers(200):
            sender.basic_publish("", "q", body)
        self.down.federate(self.up, "queues", **{"prefetch-count": 2})
        channel.basic_qos(prefetch_count=1)
        tag = channel.basic_consume("q", lambda *_: None)
        eventually(lambda: sender.queue_declare("q", passive=True).method,
                   lambda queue: queue.message_count < 200 and queue.consumer_count == 0)
        self.assertGreater(depth(sender), 150)
        channel.connection.process_data_events()
        channel.basic_cancel(tag)
        channel.close()
        self.assertEqual(numbers(200), bodies(receive(self.down.channel(), 200)))


@needs_own_broker
class Chain(unittest.TestCase):
    def test_bindings_and_messages_go_as_far_as_their_hops(self):
        broker = Leveret(self, "one")
        peers = [broker.new_vhost(name) for name in "abcd"]
        channels = [peer.subscribe(peer.vhost + ".#") for peer in peers]
        channels[3].queue_bind("q", "x", "*.far")
        for upstream, peer in zip(peers, peers[1:]):
            peer.federate(upstream, "exchanges", uri=f"amqp:///{upstream.vhost}", **{"max-hops": 2})
        peers[1].await_federated_keys("c.#", "d.#", "*.far")
        peers[0].await_federated_keys("b.#", "c.#")
        # This message matches bindings all the way to d, but has only two hops.
        channels[0].basic_publish("x", "c.far", b"two hops")
        hops = receive(channels[2], 1)[0][1].headers["x-received-from"]
        self.assertEqual(["b", "a"], [hop["vhost"] for hop in hops])
        channels[1].basic_publish("x", "d", b"last")
        self.assertEqual([b"last"], bodies(receive(channels[3], 1)))
        channels[2].queue_unbind("q", "x", "c.#")
        peers[0].await_federated_keys("b.#")

    def test_a_set_overrides_its_upstreams_and_a_missing_one_is_listed(self):
        broker = Leveret(self, "one")
        channel = broker.subscribe("k")
        for name in ("near", "far"):
            broker.set("federation-upstream", name, {"uri": "amqp://", "exchange": name})
        broker.set("federation-upstream-set", "s",
                   [{"upstream": "near", "exchange": "other"}, {"upstream": "none"}])

        def await_links(definition, *wanted):
            broker.do("PUT", "/policies/%2F/p", {"pattern": "^x$", "definition": definition})
            eventually(lambda: {(one["upstream_exchange"], one["status"], one.get("error"))
                                for one in broker.links()}, lambda found: found == set(wanted))

        await_links({"federation-upstream-set": "s"}, ("other", "running", None),
                    ("x", "error", "upstream 'none' is not defined"))
        await_links({"federation-upstream-pattern": "^f"}, ("far", "running", None))
        channel.basic_publish("far", "k", b"hello")
        self.assertEqual([b"hello"], bodies(receive(channel, 1)))


@needs_own_broker
class Clustered(OperateCase):
    settings = ("management.tcp.ip=127.0.0.1", "management.tcp.port=0")

    def test_links_move_when_their_node_fails(self):
        cluster = self.cluster(replicate="durable")
        peers = {node: Peer(self, node.broker.port, node.broker.http_port)
                 for node in cluster.nodes}
        up, down = Leveret(self, "up"), peers[cluster.nodes[1]]
        down.subscribe("k")
        down.federate(up, "exchanges")
        up.await_federated_keys("k")
        name = down.await_link(status="running")["node"]
        owner = next(node for node in cluster.nodes if name.startswith(node.name + "@"))
        queue = up.link_objects()[0]
        sender = up.channel()
        for body in numbers(100):
            sender.basic_publish("x", "k", body, PERSISTENT)
            if body == b"50":
                owner.broker.kill()
        down = peers[self.others(cluster, owner)[0]]
        eventually(down.links, lambda links: links[0]["node"] != name and
                   links[0]["status"] == "running")
        received = bodies(receive(down.channel(), until=b"99"))
        self.assertEqual(numbers(100), list(dict.fromkeys(received)))
        self.assertLessEqual(set(up.link_objects()), {queue, queue + " A", queue + " B"})
        # A consumer at either node makes the link on the queue's leader pull.
        down.federate(up, "queues")
        sender.queue_declare("q", durable=True)
        for node in self.others(cluster, owner):
            sender.basic_publish("", "q", node.name.encode(), PERSISTENT)
            receive(peers[node].channel(), until=node.name.encode())


@needs_own_broker
class HeadersExchange(TwoLeverets):
    def test_x_bound_from_is_no_condition_of_all_with_x(self):
        channel = self.down.channel()
        channel.exchange_declare("x", "headers", durable=True)
        channel.queue_declare("q", durable=True)
        channel.queue_bind("q", "x", "k", {"x-match": "all-with-x", "x-tenant": "a"})
        self.down.federate(self.up, "exchanges")
        self.up.await_federated_keys("k")
        self.down.await_link(status="running")
        self.up.channel().basic_publish(
            "x", "", b"wanted", pika.BasicProperties(headers={"x-tenant": "a"}), mandatory=True)
        self.assertEqual([b"wanted"], bodies(receive(channel, 1)))


if __name__ == "__main__":
    main()
