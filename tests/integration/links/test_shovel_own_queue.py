"""A shovel from an exchange finds its queue again, and shares it with no other shovel."""

import shutil
import subprocess
import unittest

import small_volume
from leveret_broker import main, needs_own_broker
from link_peers import PERSISTENT, Leveret, bodies, numbers, receive
from polling import eventually


def define(edge, source_uri, name="s", **keys):
    edge.set("shovel", name, {"src-uri": source_uri, "src-exchange": "amq.fanout",
                              "dest-uri": "amqp://", "dest-queue": "q", "reconnect-delay": 0.1,
                              **keys})
    return own_queue(edge, name)


def own_queue(edge, name="s"):
    return eventually(lambda: [row["own_queue"] for row in edge.do("GET", "/shovels")
                               if row["name"] == name and row["state"] == "running"])[0]


def broadcast(central, count):
    channel = central.channel()
    for body in numbers(count):
        channel.basic_publish("amq.fanout", "", body, PERSISTENT)


def queues(peer):
    return [row["name"] for row in peer.do("GET", "/queues")]


def pointers(peer):
    return [row["name"] for row in peer.do("GET", "/exchanges") if row["name"].startswith("shovel")]


@needs_own_broker
class OwnQueueName(unittest.TestCase):
    def unnamed(self):
        edge = Leveret(self, "unnamed")
        edge.broker.stop()
        edge.broker.settings = [one for one in edge.broker.settings if "cluster_name" not in one]
        edge.start()
        return edge

    def test_a_broker_without_its_data_finds_the_queue_again(self):
        central = Leveret(self, "central")
        for edge in (Leveret(self, "edge"), self.unnamed()):
            first = define(edge, central.uri)
            edge.broker.stop()
            shutil.rmtree(edge.broker.data_dir)
            broadcast(central, 3)
            edge.start()
            self.assertEqual(first, define(edge, central.uri))
            self.assertEqual(numbers(3), bodies(receive(edge.channel(), 3)))
            self.assertEqual([first], queues(central))
            edge.do("DELETE", "/parameters/shovel/%2F/s")
            eventually(lambda: not queues(central) and not pointers(central))

    def lose_data(self, edge):
        edge.broker.stop()
        shutil.rmtree(edge.broker.data_dir)
        edge.start()

    def test_the_pointer_follows_a_changed_binding(self):
        central, edge = Leveret(self, "central"), Leveret(self, "edge")
        first = define(edge, central.uri)
        old = pointers(central)
        define(edge, central.uri, **{"src-exchange-key": "new"})
        eventually(lambda: pointers(central) not in (old, []))
        self.lose_data(edge)
        self.assertNotEqual(first, define(edge, central.uri))
        self.lose_data(edge)
        self.assertEqual(first, define(edge, central.uri, **{"src-exchange-key": "new"}))

    def test_a_stored_queue_gets_a_pointer_for_a_new_identity(self):
        central, edge = Leveret(self, "central"), Leveret(self, "edge")
        first = define(edge, central.uri)
        edge.broker.stop()
        edge.broker.settings = [*edge.broker.settings, "shovel.identity=edge"]
        edge.start()
        own_queue(edge)
        self.lose_data(edge)
        self.assertEqual(first, define(edge, central.uri))

    def test_a_policy_for_all_but_generated_names_spares_the_queue(self):
        central, edge = Leveret(self, "central"), Leveret(self, "edge")
        central.do("PUT", "/policies/%2F/short", {
            "pattern": r"^(?!amq\.)", "definition": {"max-length": 1}})
        define(edge, central.uri)
        edge.broker.stop()
        broadcast(central, 3)
        edge.start()
        self.assertEqual(numbers(3), bodies(receive(edge.channel(), 3)))

    def test_a_pointer_at_a_missing_queue_is_replaced_and_a_foreign_one_is_ignored(self):
        central, edge = Leveret(self, "central"), Leveret(self, "edge")
        channel = central.channel()
        channel.queue_declare("foreign", durable=True)
        define(edge, central.uri)
        pointer, = pointers(central)
        for target in ("amq.gen-missing", "foreign"):
            edge.do("DELETE", "/parameters/shovel/%2F/s")
            eventually(lambda: not pointers(central))
            channel.exchange_declare(pointer, "fanout", durable=True, auto_delete=True,
                                     internal=True, arguments={"alternate-exchange": target})
            own = define(edge, central.uri)
            self.assertEqual([own, "foreign"], sorted(queues(central)))
            arguments = central.do("GET", f"/exchanges/%2F/{pointer}")["arguments"]
            self.assertEqual(
                target if target == "foreign" else own, arguments["alternate-exchange"])

    def test_different_brokers_and_shovels_have_different_queues(self):
        central = Leveret(self, "central")
        edges = [central, Leveret(self, "edge"), self.unnamed(), self.unnamed()]
        names = {define(edge, central.uri, name) for edge in edges for name in ("a.b", "a_b")}
        self.assertEqual(8, len(names))

    def test_a_broker_with_the_same_names_leaves_the_queue_of_an_absent_one(self):
        central = Leveret(self, "central")
        one, other = (Leveret(self, "edge", "node_name=rabbit@edge") for _ in range(2))
        first = define(one, central.uri)
        one.broker.stop()
        broadcast(central, 3)
        self.assertNotEqual(first, define(other, central.uri))
        one.start()
        self.assertEqual(numbers(3), bodies(receive(one.channel(), 3)))

    def mount(self, source, target):
        subprocess.run(["mount", "--bind", source, target], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", target], check=True)

    def test_a_copy_with_another_volume_or_machine_leaves_the_queue_of_an_absent_one(self):
        if reason := small_volume.lacks():
            self.skipTest(reason)
        central, edge = Leveret(self, "central"), Leveret(self, "edge", "node_name=rabbit@edge")
        names = {define(edge, central.uri)}
        edge.broker.stop()
        other_id, volume = edge.directory / "boot_id", edge.directory / "volume"
        other_id.write_text("another machine\n")
        volume.mkdir()
        shutil.rmtree(edge.broker.data_dir)
        self.mount(other_id, "/proc/sys/kernel/random/boot_id")
        edge.start()
        names.add(define(edge, central.uri))
        edge.broker.stop()
        self.mount(volume, edge.broker.data_dir)
        edge.start()
        names.add(define(edge, central.uri))
        self.assertEqual(3, len(names))

    def test_a_broker_that_has_moved_with_its_data_keeps_its_queue_to_itself(self):
        central, new, moved = (Leveret(self, name) for name in ("central", "edge", "edge"))
        first = define(new, central.uri)
        for edge in (new, moved):
            edge.broker.stop()
        shutil.rmtree(moved.broker.data_dir)
        shutil.move(new.broker.data_dir, moved.broker.data_dir)
        for edge in (new, moved):
            edge.start()
        self.assertEqual(first, own_queue(moved))
        self.assertNotEqual(first, define(new, central.uri))

    def test_a_broker_with_another_name_leaves_the_queue_of_the_last_one_in_its_place(self):
        central, edge = Leveret(self, "central"), Leveret(self, "edge")
        first = define(edge, central.uri)
        edge.broker.settings = [*edge.broker.settings, "node_name=rabbit@another"]
        self.lose_data(edge)
        self.assertNotEqual(first, define(edge, central.uri))

    def test_a_stale_consumer_keeps_no_pointer_but_the_queue_whose_messages_it_may_hold(self):
        central, edge = Leveret(self, "central"), Leveret(self, "edge")
        first = define(edge, central.uri)
        central.channel().basic_consume(first, lambda *_: None)
        self.lose_data(edge)
        second = define(edge, central.uri)
        self.lose_data(edge)
        self.assertEqual(second, define(edge, central.uri))
        central.channel().basic_consume(second, lambda *_: None)
        eventually(lambda: "second consumer" in edge.do("GET", "/shovels")[0].get("warning", ""))
        edge.do("DELETE", "/parameters/shovel/%2F/s")
        eventually(lambda: not any(
            one["destination"] == second and one["source"].startswith("amq.")
            for one in central.do("GET", "/bindings")))
        self.assertCountEqual([first, second], queues(central))

    def test_a_broker_with_the_same_identity_takes_the_queue_over(self):
        central = Leveret(self, "central")
        old, new = (Leveret(self, name, f"node_name=rabbit@{name}", "shovel.identity=edge")
                    for name in ("old", "new"))
        first = define(old, central.uri)
        old.broker.stop()
        broadcast(central, 3)
        self.assertEqual(first, define(new, central.uri))
        self.assertEqual(numbers(3), bodies(receive(new.channel(), 3)))

    def test_overlapping_instances_share_one_queue_which_neither_deletes(self):
        central = Leveret(self, "central")
        old, new = (Leveret(self, name, "shovel.identity=edge") for name in ("old", "new"))
        first = define(old, central.uri)
        self.assertEqual(first, define(new, central.uri))
        old.do("DELETE", "/parameters/shovel/%2F/s")
        eventually(lambda: len(central.do("GET", "/connections")) == 1)
        broadcast(central, 20)
        self.assertEqual(numbers(20), bodies(receive(new.channel(), 20)))
        self.assertEqual([first], queues(central))
        new.do("DELETE", "/parameters/shovel/%2F/s")
        eventually(lambda: not queues(central))

    def test_a_deleted_shovel_leaves_the_backlog_of_another_instance(self):
        central = Leveret(self, "central")
        old, new = (Leveret(self, name, "shovel.identity=edge") for name in ("old", "new"))
        define(old, central.uri)
        old.set("shovel", "s", {"src-uri": central.uri, "src-exchange": "amq.fanout",
                                "dest-uri": "amqp://127.0.0.1:1", "dest-queue": "q"})
        # A shovel that is deleted before it has started cleans nothing up.
        eventually(lambda: "last_error" in old.do("GET", "/shovels")[0])
        eventually(lambda: not central.do("GET", "/consumers"))
        broadcast(central, 3)
        opened = central.broker.log_text().count("opens vhost")
        old.do("DELETE", "/parameters/shovel/%2F/s")
        # The clean-up has a connection of its own, and has ended when that has closed.
        eventually(lambda: central.broker.log_text().count("opens vhost") > opened)
        eventually(lambda: len(central.do("GET", "/connections")) == 1)
        define(new, central.uri)
        self.assertEqual(numbers(3), bodies(receive(new.channel(), 3)))

    def test_other_arguments_get_another_queue_after_a_loss_of_data(self):
        central, edge = Leveret(self, "central"), Leveret(self, "edge")
        first = define(edge, central.uri, **{"src-queue-args": {"x-max-length": 1}})
        self.lose_data(edge)
        self.assertNotEqual(first, define(edge, central.uri))

    def test_a_broker_keeps_its_queue_beside_a_dead_consumer(self):
        central, edge = Leveret(self, "central"), Leveret(self, "edge")
        first = define(edge, central.uri)
        edge.broker.stop()
        dead = central.channel()
        dead.basic_consume(first, lambda *_: None)
        broadcast(central, 3)
        edge.start()
        eventually(lambda: "second consumer" in edge.do("GET", "/shovels")[0].get("warning", ""))
        dead.close()
        self.assertEqual(first, own_queue(edge))
        self.assertEqual(numbers(3), bodies(receive(edge.channel(), 3)))

    def test_a_user_who_may_use_only_generated_names_needs_no_pointer(self):
        central, edge = Leveret(self, "central"), Leveret(self, "edge")
        rights = ("configure", "write", "read")
        for user in rights:
            central.do("PUT", f"/users/{user}", {"password": "pw", "tags": ""})
            central.do("PUT", f"/permissions/%2F/{user}", {
                **dict.fromkeys(rights, ".*"), user: r"^amq\."})
            define(edge, f"amqp://{user}:pw@127.0.0.1:{central.port}", user)
        self.assertEqual(["amq.gen-"] * 3, [name[:8] for name in queues(central)])
        self.assertEqual(1, len(pointers(central)))  # The user "write" may declare one.

    def test_the_queue_is_not_exported_but_an_earlier_export_keeps_it(self):
        peer = Leveret(self, "one")
        own = define(peer, "amqp://")
        peer.channel().queue_bind("q", "amq.direct", "kept")
        for path in ("/definitions", "/definitions/%2F"):
            exported = peer.do("GET", path)
            self.assertEqual(["q"], [row["name"] for row in exported["queues"]])
            self.assertEqual(["q"], [row["destination"] for row in exported["bindings"]])
            self.assertEqual([], exported["exchanges"])
        peer.do("POST", "/definitions", {
            "queues": [{"vhost": "/", "name": "amq.gen-old", "arguments": {"x-shovel-name": "s"}}],
            "bindings": [{"vhost": "/", "source": "amq.fanout", "destination": "amq.gen-old"}]})
        self.assertEqual({"q", own, "amq.gen-old"}, set(queues(peer)))

    def test_a_queue_that_version_0_4_0_named_is_adopted(self):
        edge = Leveret(self, "edge", stored=("8725843", "own-queue"))
        edge.do("DELETE", "/policies/%2F/full")
        own = own_queue(edge)
        self.assertEqual("amq.gen-MQaqF_pteHYbZ8_bXJnswG", own)
        self.assertEqual(numbers(3), bodies(receive(edge.channel(), 3)))
        self.assertEqual([own, "q"], queues(edge))
        self.assertEqual(["q"], [row["name"] for row in edge.do("GET", "/definitions")["queues"]])


if __name__ == "__main__":
    main()
