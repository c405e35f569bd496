"""MQTT in a cluster: sessions and retained messages through a failover, takeovers and wills."""

import contextlib
import signal
import socket
import subprocess
import time

import leveret_broker
from cluster_nodes import Cluster, Node, OperateCase, PortHolder, suspended
from leveret_broker import needs_own_broker
from mqtt_case import LASTING
from mqtt_devices import Fleet, read_retained
from mqtt_wire import (CONNACK, CONNECT, DISCONNECT, PUBACK, PUBLISH, Connection, Message,
                       acknowledgement, packet, text)
from polling import await_true

SESSION_TAKEN_OVER = 0x8E


@needs_own_broker
class ClusterMqtt(OperateCase):
    def setUp(self):
        super().setUp()
        self.members = Cluster(self.directory, 3, 3, replicate=None)
        self.addCleanup(self.members.close)
        self.nodes, self.ports = self.members.nodes, {}
        for node in self.nodes:
            holder = PortHolder()
            self.addCleanup(holder.socket.close)
            self.ports[node] = holder.number
            node.settings += [f"mqtt.listeners.tcp.1=127.0.0.1:{holder.number}", "journal.size=4MB",
                              "mqtt.login_timeout=60000"]
        self.members.start()
        self.members.await_ready()
        self.members.await_streams()

    def connect(self, node, client_id, **options):
        """Returns the connection, and whether its session was present."""
        connection = Connection(self.ports[node], level=5)
        self.addCleanup(connection.close)
        present, code = connection.connect(client_id, **options)
        self.assertEqual(0, code)
        return connection, present

    def test_nothing_acknowledged_is_lost_or_repeated_with_a_leader(self):
        fleet = Fleet(self, self.ports[self.nodes[0]], self.ports[self.nodes[1]])
        for _ in range(3):
            fleet.burst()
            fleet.drop()
        fleet.check_nothing_is_lost(self.ports[self.nodes[2]])
        for queue in ("amq.mqtt.retained", "mqtt-subscription-receiverqos1"):
            self.queue_leader(self.members, "amq.mqtt.sessions")
            victim = self.queue_leader(self.members, queue)
            survivors = self.others(self.members, victim)
            for device in fleet.devices:
                device.port = self.ports[survivors[device is fleet.receiver]]
            fleet.burst()
            victim.broker.kill()
            fleet.check_nothing_is_lost(self.ports[survivors[1]])
            self.members.start([victim])
            victim.await_ready()
        fleet.check_qos_2_came_once()

    def test_qos_2_comes_once_when_the_node_of_the_devices_stops_or_crashes(self):
        fleet = Fleet(self, self.ports[self.nodes[0]], self.ports[self.nodes[0]])
        fleet.burst()
        for victim, end in zip(self.nodes, (Node.stop, lambda node: node.broker.kill())):
            for queue in ("amq.mqtt.retained", "amq.mqtt.sessions",
                          "mqtt-subscription-receiverqos1"):
                self.queue_leader(self.members, queue)
            fleet.burst()
            port = self.ports[self.nodes[self.nodes.index(victim) + 1]]
            for device in fleet.devices:
                device.port = port
            end(victim)
            fleet.check_nothing_is_lost(port)
            self.members.start([victim])
            victim.await_ready()
        fleet.check_qos_2_came_once()

    def test_a_group_of_clean_workers_outlives_the_node_of_its_first_member(self):
        queue = "mqtt-subscription-g/jobs-shared"
        workers = {}
        for node in self.nodes:
            workers[node] = self.connect(node, node.name)[0]
            workers[node].subscribe({"$share/g/jobs": 1})
        leader = self.queue_leader(self.members, queue)
        staying, leaving = self.others(self.members, leader)
        workers[leaving].close()
        leader.stop()
        await_true(lambda: f"{queue}\t1\n" in self.ctl(staying, "list_queues", "name", "consumers"),
                   staying.log)
        writer, worker = self.connect(leaving, "writer")[0], workers[staying]
        writer.send(writer.publish_bytes(Message("jobs", "job", qos=1, packet_id=1)))
        self.assertEqual(b"job", worker.message_of(worker.expect(PUBLISH)).payload)
        worker.close()
        await_true(lambda: queue not in self.ctl(staying, "list_queues"), staying.log)

    def test_a_connect_that_was_abandoned_at_a_hung_node_has_no_effect(self):
        hung, other, _ = self.nodes
        self.connect(other, "device", will=Message("status", "offline"))
        self.queue_leader(self.members, "amq.mqtt.sessions")
        leveret_broker.suspend(hung.broker.process)
        with socket.create_connection(("127.0.0.1", self.ports[hung])) as abandoned:
            abandoned.sendall(packet(CONNECT, text("MQTT") + b"\4\2\0\0" + text("device")))
        device = Connection(self.ports[other], level=5)
        self.addCleanup(device.close)
        device.send(device.connect_bytes("device"))
        time.sleep(3)
        hung.broker.process.send_signal(signal.SIGCONT)
        self.assertEqual(0, device.expect(CONNACK).body[1])
        self.connect(hung, "later")
        device.subscribe({"commands": 0})

    def test_a_hung_node_that_clients_wait_for_is_expelled_with_its_connections(self):
        first, hung, third = self.nodes
        will = Message("status/device", "offline", 1, True)
        old, _ = self.connect(hung, "device", will=will)
        old.subscribe({"commands": 1})
        publisher, _ = self.connect(first, "publisher")
        with suspended(hung):
            publisher.send(publisher.publish_bytes(Message("commands", "go", qos=1, packet_id=1)))
            new, _ = self.connect(third, "device", will=will)
            publisher.expect(PUBACK)
            new.send(new.publish_bytes(Message("status/device", "online", 1, True, 1)))
            new.expect(PUBACK)
            old.send(old.publish_bytes(Message("status/device", "stale", 1, True, 1)))
        old.expect(DISCONNECT)
        await_true(lambda: hung.log().count("this node is in service") == 2, hung.log)
        self.assertEqual({"status/device": "online"},
                         read_retained(self.ports[hung], "status/device", 1))

    def test_the_survivors_publish_the_wills_of_a_crashed_node(self):
        first, second, third = self.nodes
        for name in ("away", "back"):
            self.connect(first, name, will=Message(f"status/{name}", "offline", 1, True))
        self.queue_leader(self.members, "amq.mqtt.sessions")
        watcher, _ = self.connect(third, "watcher")
        watcher.subscribe({"status/+": 0})
        self.connect(second, "back", will=Message("status/back", "offline", 1, True))
        self.assertEqual(b"status/back", watcher.message_of(watcher.read()).topic)
        first.broker.kill()
        topics = (watcher.message_of(one).topic for one in iter(watcher.read, None))
        self.assertEqual(b"status/away", next(one for one in topics if one != b"status/back"))

    def test_a_takeover_at_another_node_publishes_the_will_and_keeps_the_session(self):
        first, second, third = self.nodes
        watcher, _ = self.connect(third, "watcher")
        watcher.subscribe({"wills/+": 0})
        for client_id, expiry_s in (("clean", 0), ("persistent", 600)):
            options = {"clean": not expiry_s, "properties": {"session-expiry": expiry_s}}
            old, _ = self.connect(first, client_id, will=Message("wills/1", client_id), **options)
            old.subscribe({"commands": 1})
            new, present = self.connect(second, client_id, **options)
            self.assertEqual(bool(expiry_s), present)
            self.assertEqual(SESSION_TAKEN_OVER, old.expect(DISCONNECT).body[0])
            self.assertEqual(client_id.encode(), watcher.message_of(watcher.read()).payload)
        # After a binding of its own, the third node knows all earlier bindings.
        watcher.subscribe({"other": 0})
        watcher.send(watcher.publish_bytes(Message("commands", "go", qos=1, packet_id=1)))
        watcher.expect(PUBACK)
        self.assertEqual(b"go", new.message_of(new.expect(PUBLISH)).payload)

    def test_a_retained_will_reaches_the_other_nodes_when_an_operator_ends_its_connection(self):
        first, second, third = self.nodes
        will = Message("status/device", "offline", qos=1, retain=True)
        device, _ = self.connect(first, "device", will=will)
        subprocess.run(["mosquitto_pub", "-h", "127.0.0.1", "-p", str(self.ports[second]), "-q",
                        "1", "-r", "-t", "status/device", "-m", "online"], check=True)
        self.queue_leader(self.members, "amq.mqtt.retained")
        watcher, _ = self.connect(third, "watcher")
        watcher.subscribe({"status/+": 0})
        self.assertEqual(b"online", watcher.message_of(watcher.read()).payload)
        # After a binding of its own, the first node knows the watcher's.
        device.subscribe({"commands": 0})
        # With --global it closes only this node's connections, and so not the watcher's.
        self.ctl(first, "close_all_connections", "--global", "maintenance")
        # An election may repeat the retained message.
        payloads = (watcher.message_of(one).payload for one in iter(watcher.read, None))
        self.assertEqual(b"offline", next(one for one in payloads if one != b"online"))
        await_true(lambda: read_retained(self.ports[second], "status/#", 1) ==
                   {"status/device": "offline"}, second.log)

    def test_a_will_needs_its_permission_if_a_limit_of_channels_ends_its_connection(self):
        node = self.nodes[0]
        watcher, _ = self.connect(node, "watcher")
        watcher.subscribe({"status/+": 0})
        devices = [self.connect(node, name, will=Message(f"status/{name}", name, qos=1))[0]
                   for name in ("denied", "granted")]
        self.ctl(node, "set_topic_permissions", "guest", "amq.topic", "granted", ".*")
        self.ctl(node, "set_user_limits", "guest", '{"max-channels": 0}')
        for device in devices:
            device.send(device.publish_bytes(Message("status/granted", "no", qos=1, packet_id=1)))
            device.expect(DISCONNECT)
        self.assertEqual(b"granted", watcher.message_of(watcher.read()).payload)

    def test_two_channels_suffice_for_a_publish_right_after_the_connack(self):
        for number, node in enumerate(self.nodes * 2):
            name = f"user{number}"
            self.ctl(node, "add_user", name, "secret")
            self.ctl(node, "set_permissions", name, ".*", ".*", ".*")
            self.ctl(node, "set_user_limits", name, '{"max-channels": 2}')
            device, _ = self.connect(node, name, login=(name, "secret"))
            device.send(device.publish_bytes(Message("status", "up", qos=1, packet_id=1)))
            device.expect(PUBACK)

    def test_a_client_id_belongs_to_its_user_at_every_node(self):
        first, second, _ = self.nodes
        self.ctl(second, "add_user", "other", "secret")
        self.ctl(second, "set_permissions", "other", ".*", ".*", ".*")
        clean, _ = self.connect(first, "clean")
        self.connect(first, "stored", properties=LASTING)[0].close()
        for name in ("clean", "stored"):
            with contextlib.closing(Connection(self.ports[second], level=5)) as attempt:
                self.assertEqual((False, 0x87), attempt.connect(name, login=("other", "secret")))
        clean.subscribe({"still/connected": 0})
        self.assertTrue(self.connect(second, "stored", clean=False)[1])

    def test_refused_reconnections_do_not_hold_a_will_back(self):
        will = Message("status/device", "offline", 1, True, properties={"will-delay": 2})
        device, _ = self.connect(self.nodes[0], "device", will=will, properties=LASTING)
        leader = self.queue_leader(self.members, "amq.mqtt.sessions")
        follower = self.others(self.members, leader)[0]
        self.ctl(follower, "set_user_limits", "guest", '{"max-channels": 0}')
        device.close()

        def is_published_after_an_attempt():
            with contextlib.closing(Connection(self.ports[follower], level=5)) as attempt:
                self.assertNotEqual(0, attempt.connect("device")[1])
            time.sleep(0.2)
            return "amq.mqtt.retained\t1\n" in self.ctl(leader, "list_queues", "name", "messages")

        await_true(is_published_after_an_attempt, leader.log)

    def test_a_will_that_an_election_has_delayed_leaves_the_status_of_a_client_without_id(self):
        def announce(node, topic):
            device, _ = self.connect(node, "", will=Message(topic, "offline", 1, True))
            device.send(device.publish_bytes(Message(topic, "online", 1, True, 1)))
            device.expect(PUBACK)
            return device

        announce(self.nodes[0], "first")
        self.queue_leader(self.members, "amq.mqtt.retained")
        leader = self.queue_leader(self.members, "amq.mqtt.sessions")
        node = self.others(self.members, leader)[0]
        devices = [announce(node, f"status/{name}") for name in ("back", "away")]
        with suspended(leader):
            for device in devices:
                device.close()
            announce(node, "status/back")
            await_true(lambda: read_retained(self.ports[node], "status/away", 1) ==
                       {"status/away": "offline"}, node.log)
            self.assertEqual({"status/back": "online"},
                             read_retained(self.ports[node], "status/back", 1))

    def test_the_wills_of_earlier_connections_precede_the_next_one_at_a_slow_table(self):
        self.connect(self.nodes[0], "first", will=Message("first", "x"), properties=LASTING)
        leader = self.queue_leader(self.members, "amq.mqtt.sessions")
        node = self.others(self.members, leader)[0]
        watcher, _ = self.connect(node, "watcher")
        watcher.subscribe({"status": 0})

        def attempt(will, then):
            device = Connection(self.ports[node], level=5)
            self.addCleanup(device.close)
            device.send(device.connect_bytes("", will=Message("status", will)) +
                        device.publish_bytes(Message("status", then)))
            time.sleep(0.3)
            return device

        established, _ = self.connect(node, "", will=Message("status", "lost"))
        with suspended(leader):
            established.close()
            attempt("failed", then="trying").close()
            time.sleep(0.2)
            attempt("unused", then="online")
        *earlier, last = [watcher.message_of(watcher.read()).payload for _ in range(4)]
        self.assertCountEqual([b"lost", b"trying", b"failed"], earlier)
        self.assertEqual(b"online", last)

    def test_an_attempt_that_fails_at_a_slow_table_keeps_the_delay_of_its_will(self):
        self.connect(self.nodes[0], "first", will=Message("first", "x"), properties=LASTING)
        leader = self.queue_leader(self.members, "amq.mqtt.sessions")
        node = self.others(self.members, leader)[0]
        watcher, _ = self.connect(node, "watcher")
        watcher.subscribe({"status": 0})
        marker, _ = self.connect(node, "", will=Message("status", "marker"))
        will = Message("status", "early", 1, True, properties={"will-delay": 600})
        with contextlib.closing(Connection(self.ports[node], level=5)) as device, suspended(leader):
            device.send(device.connect_bytes("", will=will, properties=LASTING))
            device.socket.shutdown(socket.SHUT_WR)
            time.sleep(0.5)
        time.sleep(1)
        marker.close()
        self.assertEqual(b"marker", watcher.message_of(watcher.read()).payload)

    def test_a_script_that_ends_its_output_at_once_gets_its_connack(self):
        def gets_connack():
            with contextlib.closing(Connection(self.ports[self.nodes[0]])) as script:
                script.send(script.connect_bytes("script", will=Message("status", "offline")))
                script.socket.shutdown(socket.SHUT_WR)
                return script.socket.recv(1) == bytes([CONNACK << 4])

        # A node gives such a client up if its start is slow.
        await_true(gets_connack, self.nodes[0].log)

    def test_a_will_that_is_left_to_the_leader_needs_its_permission(self):
        self.connect(self.nodes[0], "first", properties=LASTING)
        leader = self.queue_leader(self.members, "amq.mqtt.sessions")
        node = self.others(self.members, leader)[0]
        devices = [self.connect(node, name, will=Message(f"status/{name}", name, 1, True))[0]
                   for name in ("denied", "granted")]
        # A client with the same will is no successor if it has connected before the end.
        self.connect(node, "sibling", will=Message("status/granted", "granted", 1, True))
        watcher, _ = self.connect(node, "watcher")
        watcher.subscribe({"status/+": 0})
        self.ctl(node, "set_topic_permissions", "guest", "amq.topic", "granted", ".*")
        with suspended(leader), suspended(self.others(self.members, leader, node)[0]):
            for device in devices:
                device.close()
            time.sleep(3)
        self.assertEqual(b"granted", watcher.message_of(watcher.read()).payload)

    def test_a_connection_that_ends_while_its_will_is_being_stored_publishes_it(self):
        node, *others = self.nodes
        self.connect(node, "first", will=Message("first", "x"), properties=LASTING)[0].close()
        self.queue_leader(self.members, "amq.mqtt.sessions")
        watcher, _ = self.connect(others[0], "watcher")
        watcher.subscribe({"status": 0})
        device = Connection(self.ports[node])
        self.addCleanup(device.close)
        with suspended(others[0]), suspended(others[1]):
            device.send(device.connect_bytes("", will=Message("status", "offline")))
            time.sleep(1)
            self.ctl(node, "close_all_connections", "--global", "maintenance")
            self.assertEqual(b"\0\0", device.expect(CONNACK).body)
        self.assertEqual(b"offline", watcher.message_of(watcher.read()).payload)

    def test_a_publish_fails_only_if_the_full_queues_of_all_shards_and_nodes_reject_it(self):
        self.ctl(self.nodes[0], "set_policy", "limit", "^mqtt-subscription-",
                 '{"max-length": 1, "overflow": "reject-publish"}', "--apply-to", "queues")
        # Each node has a device with a replicated queue, and one with an exclusive queue.
        devices = {}
        for number, node in enumerate(self.nodes):
            for name, expiry in ((f"lasting{number}", LASTING), (f"clean{number}", {})):
                devices[name], _ = self.connect(node, name,
                                                properties={"receive-maximum": 1, **expiry})
                devices[name].subscribe({"all": 1})
        publishers = [self.connect(node, f"publisher{number}")[0]
                      for number, node in enumerate(self.nodes)]
        for publisher in publishers:
            # After a binding of its own, a node knows all earlier ones.
            publisher.subscribe({"unused": 1})

        def is_taken(publisher):
            publisher.send(publisher.publish_bytes(Message("all", "x", 1, False, 1)))
            return publisher.expect(PUBACK).body[2:3] in (b"", b"\0")

        # A device holds one message unacknowledged, and its queue has room for one more.
        held = {}
        self.assertTrue(is_taken(publishers[0]))
        for name, device in devices.items():
            held[name] = device.message_of(device.expect(PUBLISH))
        self.assertTrue(is_taken(publishers[0]))
        for name, device in devices.items():
            for publisher in publishers:
                self.assertFalse(is_taken(publisher))
                device.send(acknowledgement(PUBACK, held[name].packet_id))
                held[name] = device.message_of(device.expect(PUBLISH))
                self.assertTrue(is_taken(publisher), name)


if __name__ == "__main__":
    leveret_broker.main()
