"""Dynamic shovels on one broker: what they move, and that they lose nothing."""

import json
import shutil
import signal
import tempfile
import time
import unittest
from pathlib import Path

import pika

import certificates
import leveret_broker
import link_histories
import released
import shovel_rounds
from peer_relay import PeerRelay
from shovel_case import ShovelCase, bodies, numbered, publish, receive


class Moving(ShovelCase):
    def threads(self):
        tasks = Path(f"/proc/{self.broker.process.pid}/task")
        try:
            return [(task / "comm").read_text().strip() for task in tasks.iterdir()]
        except OSError:
            return self.threads()

    def test_each_ack_mode_moves_in_order_on_one_thread(self):
        self.assertNotIn("links", self.threads())
        modes = ("on-confirm", "on-publish", "no-ack")
        large = "x" * 300_000
        for mode in modes:
            self.declare(mode, mode + "-out")
            publish(self.channel, mode, [*numbered(0, 50), "", large])
            self.shovel(mode, src_queue=mode, dest_queue=mode + "-out", ack_mode=mode,
                        src_prefetch_count=7, dest_uri=self.url + "?frame_max=8192&heartbeat=5")
        for mode in modes:
            self.assertEqual([*numbered(0, 50), "", large], bodies(self.channel, mode + "-out", 52))
            self.wait(lambda: self.status(mode).get("forwarded") == 52)
        self.assertEqual(1, self.threads().count("links"))
        for mode in modes:
            self.done(204, "DELETE", f"/parameters/shovel/%2F/{mode}")
        self.wait(lambda: "links" not in self.threads())
        self.assertEqual([0, 0, 0], [self.ready(mode) for mode in modes])

    def test_a_deleted_virtual_host_takes_its_shovels_along(self):
        self.done(201, "PUT", "/vhosts/v")
        self.done(201, "PUT", "/parameters/shovel/v/s", {"value": self.value()})
        self.await_running()
        self.done(204, "DELETE", "/vhosts/v")
        self.wait(lambda: "links" not in self.threads())
        self.done(201, "PUT", "/vhosts/v")
        self.assertEqual([], self.get("/shovels"))

    def test_exchanges_properties_and_headers(self):
        self.declare("out")
        self.channel.queue_bind("out", "amq.direct", "a.b")
        self.shovel(src_queue=None, src_exchange="amq.topic", src_exchange_key="a.#",
                    dest_queue=None, dest_exchange="amq.direct", dest_uri=self.url,
                    add_forward_headers=True, dest_add_timestamp_header=True,
                    dest_publish_properties={"app_id": "new", "delivery_mode": 2})
        self.await_running()
        self.channel.basic_publish("amq.topic", "a.b", "x", pika.BasicProperties(
            app_id="old", user_id="guest", headers={"n": 1, "x-shovelled": [{"earlier": 1}]}))
        (method, properties, _), = receive(self.channel, "out", 1)
        self.assertEqual(("amq.direct", "a.b"), (method.exchange, method.routing_key))
        self.assertEqual(("new", 2, "guest", 1), (properties.app_id, properties.delivery_mode,
                                                  properties.user_id, properties.headers["n"]))
        latest, earlier = properties.headers["x-shovelled"]
        self.assertEqual({"earlier": 1}, earlier)
        self.assertEqual(("s", "/", "a.#", f"amqp://{self.broker.host_port}/%2F"), tuple(
            latest[key] for key in ("shovel-name", "shovel-vhost", "src-exchange-key", "dest-uri")))
        self.assertIn("x-shovelled-timestamp", properties.headers)

    def test_delete_after(self):
        self.declare("in", "out")
        publish(self.channel, "in", numbered(0, 9))
        for limit, left in ((0, 9), (2, 7), (2, 5), ("queue-length", 0)):
            self.shovel(src_delete_after=limit, src_prefetch_count=2)
            self.wait(lambda: self.get("/parameters/shovel") == [])
            self.assertEqual((left, 9 - left), (self.ready("in"), self.ready("out")))
        self.assertEqual(numbered(0, 9), bodies(self.channel, "out", 9))

    def test_wrong_parameters_are_refused_with_key_and_reason(self):
        for keys, reason in (
                ({"src_uri": None}, 'Key "src-uri" not found in s'),
                ({"src_queue": None}, "Must specify 'src-exchange' or 'src-queue'"),
                ({"dest_exchange": "x"}, "Cannot specify 'dest-exchange' and 'dest-queue'"),
                ({"ack_mode": "no-ack", "src_delete_after": 1}, "Cannot specify 'no-ack' and num"),
                ({"zz": 1}, 'Unrecognised terms [{<<"zz">>,1}] in s'),
                ({"src_prefetch_count": "a"}, 'count should be a number, actually was <<"a">>'),
                ({"src_prefetch_count": 65536}, "src-prefetch-count should be an integer"),
                ({"dest_uri": "amqp://u:secret/x@127.0.0.1"}, '"dest-uri" not a valid URI'),
                ({"dest_uri": "amqp://u:secret"}, "bad port"),
                ({"dest-url": "amqp://u:secret@127.0.0.1"}, "Unrecognised terms"),
                ({"dest_uri": []}, "dest-uri should be a URI"),
                ({"src_protocol": "amqp10"}, "src-protocol amqp10 is not supported"),
                ({"dest_publish_properties": {"priority": 256}}, "priority should be")):
            with self.subTest(keys):
                text = self.done(400, "PUT", "/parameters/shovel/%2F/s",
                                 {"value": self.value(**keys)}).json["reason"]
                self.assertIn(reason, text)
                self.assertNotIn("secret", text)


class NoSilentLoss(ShovelCase):
    def setUp(self):
        super().setUp()
        # A single requeue would drop a message.
        self.declare("in", queue_type="quorum", delivery_limit=0)

    def test_a_deleted_destination_is_declared_again(self):
        self.shovel(dest_queue_args={"x-max-length": 99})
        self.await_running()
        self.channel.queue_delete("out")
        publish(self.channel, "in", numbered(0, 5))
        self.wait(lambda: self.status()["forwarded"] == 5)
        self.declare("out", max_length=99)
        self.assertEqual(numbered(0, 5), bodies(self.channel, "out", 5))

    def test_a_missing_exchange_and_then_a_missing_binding(self):
        publish(self.channel, "in", numbered(0, 5))
        self.shovel(dest_queue=None, dest_exchange="later")
        self.await_error("no exchange 'later'")
        self.channel.exchange_declare("later")
        self.await_error("routing key 'in' is unroutable")
        self.declare("out")
        self.channel.queue_bind("out", "later", "in")
        self.assertEqual(numbered(0, 5), bodies(self.channel, "out", 5))
        self.assertEqual(0, self.ready("out"))

    def test_dropping_is_an_option(self):
        publish(self.channel, "in", numbered(0, 5))
        self.shovel(dest_queue=None, dest_exchange="amq.direct", dest_unroutable="drop")
        self.wait(lambda: self.status().get("forwarded") == 5)

    def test_a_return_is_matched_among_equal_bodies(self):
        self.declare("out")
        self.channel.queue_bind("out", "amq.match", arguments={"kind": "a"})
        kinds = ["a"] * 20 + ["b"] + ["a"] * 5
        for kind in kinds:
            publish(self.channel, "in", ["same"], pika.BasicProperties(headers={"kind": kind}))
        self.shovel(dest_queue=None, dest_exchange="amq.match")
        self.await_error("unroutable")
        self.channel.queue_bind("out", "amq.match", arguments={"kind": "b"})
        self.assertEqual(sorted(kinds), sorted(
            properties.headers["kind"] for _, properties, _ in receive(self.channel, "out", 26)))

    def test_messages_that_overtake_a_refused_one_count_once(self):
        self.declare("out")
        self.channel.queue_bind("out", "amq.match", arguments={"kind": "a"})
        for kind in "a" * 40 + "b" + "a" * 9:
            publish(self.channel, "in", [kind], pika.BasicProperties(headers={"kind": kind}))
        self.shovel(dest_queue=None, dest_exchange="amq.match", src_delete_after=50)
        self.await_error("unroutable")
        self.wait(lambda: self.status()["remaining"] == 50 - self.ready("out"))
        self.channel.queue_bind("out", "amq.match", arguments={"kind": "b"})
        self.wait(lambda: self.get("/shovels") == [])
        self.assertEqual((0, 50), (self.ready("in"), self.ready("out")))

    def test_a_full_destination_holds_a_bounded_number_of_bytes(self):
        self.declare("out", max_length=2, overflow="reject-publish")
        large = [f"{number:02}" * 500_000 for number in range(30)]
        publish(self.channel, "in", large)
        self.shovel()
        self.await_error("queue is full")
        self.wait(lambda: self.ready("in") >= 9)
        status = self.status()
        self.assertEqual(2, status["forwarded"])
        self.assertLessEqual(status["pending"], 18)
        self.assertTrue(sorted(bodies(self.channel, "out", 30)) == large)

    def test_a_foreign_user_id_is_named_with_its_remedy(self):
        self.add_user("other")
        self.declare("out")
        publish(self.channel, "in", ["x"], pika.BasicProperties(user_id="guest", message_id="m7"))
        self.shovel(dest_uri="amqp://other@")
        self.await_error("'m7'")
        self.await_error("impersonator")
        self.done(204, "PUT", "/users/other", {"password": "pw", "tags": "impersonator"})
        self.assertEqual(["x"], bodies(self.channel, "out", 1))

    def test_a_source_that_is_lost_during_a_refusal_is_not_consumed_again(self):
        relay = PeerRelay(self.broker.port)
        self.addCleanup(relay.close)
        self.declare("classic", "out")
        publish(self.channel, "classic", numbered(0, 5))
        self.shovel(src_uri=f"amqp://127.0.0.1:{relay.port}", src_queue="classic",
                    dest_queue=None, dest_exchange="amq.fanout")
        self.await_error("unroutable")
        relay.cut()
        self.wait(lambda: self.status()["pending"] == 1 and self.ready("classic") == 5)
        self.channel.queue_bind("out", "amq.fanout")
        self.assertEqual(numbered(0, 5), bodies(self.channel, "out", 5))

    def test_the_status_names_the_cause(self):
        here = self.broker.host_port
        causes = {
            "Connection refused": {"src_uri": "amqp://127.0.0.1:1"},
            "ACCESS_REFUSED": {"dest_uri": f"amqp://guest:wrong@{here}"},
            "Login was refused": {"dest_uri": "amqp://guest:wrong@"},
            "vhost nowhere not found": {"src_uri": f"amqp://{here}/nowhere"},
            "no queue 'absent'": {"src_queue": "absent", "src_predeclared": True},
            "does not speak AMQP": {"dest_uri": f"amqp://127.0.0.1:{self.broker.http_port}"}}
        for number, (cause, keys) in enumerate(causes.items()):
            self.shovel(f"s{number}", **keys, reconnect_delay=0)
            self.await_error(cause, f"s{number}")
        self.assertNotIn("wrong", json.dumps(self.get("/shovels")) + self.broker.log_text())
        self.shovel(dest_uri=["amqp://127.0.0.1:1", f"amqp://localhost:{self.broker.port}"])
        self.await_running()

    def test_a_silent_link_is_found_by_heartbeats(self):
        relay = PeerRelay(self.broker.port)
        self.addCleanup(relay.close)
        self.shovel(dest_uri=f"amqp://127.0.0.1:{relay.port}?heartbeat=1")
        self.await_running()
        relay.silence()
        publish(self.channel, "in", ["x"])
        self.assertEqual(["x"], bodies(self.channel, "out", 1))


class Restarts(ShovelCase):
    durable = True

    def restart(self):
        self.assertEqual(0, self.broker.stop())
        self.broker.start()
        self.open_channel()

    def test_a_stream_continues_at_its_offset(self):
        self.declare("in", queue_type="stream")
        self.declare("out")
        self.shovel(src_consumer_args={"x-stream-offset": "first"})
        again = (lambda: self.done(204, "DELETE", "/shovels/vhost/%2F/s/restart"), self.restart,
                 lambda: None)
        for number, interrupt in enumerate(again):
            batch = numbered(number * 5, number * 5 + 5)
            publish(self.channel, "in", batch)
            self.assertEqual(batch, bodies(self.channel, "out", 5))
            self.wait(lambda: self.status().get("forwarded") == 5)
            interrupt()
            if number < 2:
                self.wait(lambda: self.status().get("forwarded") == 0)

    def test_a_stream_misses_nothing_before_its_first_message(self):
        self.declare("in", queue_type="stream")
        self.declare("out")
        self.shovel()
        self.await_running()
        # The second mistake gets a 406, which must not be taken for the reply of a queue.
        for body, wrong, cause in (("a", {"dest_uri": "amqp://127.0.0.1:1"}, "refused"),
                                   ("b", {"src_prefetch_count": 0}, "PRECONDITION_FAILED")):
            self.shovel(**wrong)
            self.await_error(cause)
            publish(self.channel, "in", [body])
            self.restart()
            self.await_error(cause)
            self.shovel()
            self.assertEqual([body], bodies(self.channel, "out", 1))
            self.wait(lambda: self.status().get("forwarded") == 1)

    def test_a_stream_that_is_declared_again_starts_at_its_beginning(self):
        self.declare("out", queue_type="stream")
        self.shovel(src_queue_args={"x-queue-type": "stream"})
        self.await_running()
        publish(self.channel, "in", numbered(0, 5))
        self.wait(lambda: self.status()["forwarded"] == 5)
        self.channel.queue_delete("in")
        self.wait(lambda: self.ask("GET", "/queues/%2F/in").status == 200)
        publish(self.channel, "in", ["new"])
        self.wait(lambda: self.ready("out") == 6)

    def test_an_inspected_backup_runs_no_shovel_until_it_is_restarted(self):
        self.declare("in", "out")
        self.shovel(src_uri=self.url)
        self.await_running()
        shovel_rounds.ctl(self.broker, "backup", str(self.directory / "copy"))
        self.done(204, "DELETE", "/parameters/shovel/%2F/s")
        self.wait(lambda: not self.channel.queue_declare("in", passive=True).method.consumer_count)
        publish(self.channel, "in", ["x"])
        copy = leveret_broker.Broker(self.directory / "copy")
        copy.prefix = ("sh", "-c", 'exec "$@" --isolated', "sh")
        self.addCleanup(self.end_broker, copy.start())
        time.sleep(0.3)
        self.assertIn("--isolated", shovel_rounds.ctl(copy, "shovel_status"))
        self.assertEqual(1, self.ready("in"))
        shovel_rounds.ctl(copy, "restart_shovel", "s")
        self.wait(lambda: shovel_rounds.count_of(copy.host_port, "out") == 1)

    def test_an_isolated_copy_of_a_data_directory_runs_no_shovel(self):
        self.declare("in", "out")
        self.shovel()
        self.await_running()
        self.broker.stop()
        copy = leveret_broker.Broker(shutil.copytree(self.broker.data_dir, self.directory / "copy"))
        self.broker.start()
        copy.prefix = ("sh", "-c", 'exec "$@" --isolated', "sh")
        self.addCleanup(self.end_broker, copy.start())
        self.wait(lambda: "--isolated" in shovel_rounds.ctl(copy, "shovel_status"))

    def test_an_isolated_broker_runs_the_shovels_of_its_own_directory(self):
        self.declare("in", "out")
        self.shovel()
        self.await_running()
        self.broker.prefix = ("sh", "-c", 'exec "$@" --isolated', "sh")
        self.restart()
        self.await_running()

    def test_an_offset_header_in_a_queue_is_only_content(self):
        self.declare("in", "out")
        self.shovel()
        properties = pika.BasicProperties(headers={"x-stream-offset": 7})
        for body in "ab":
            publish(self.channel, "in", [body], properties)
            self.assertEqual([body], bodies(self.channel, "out", 1))
            self.wait(lambda: self.status().get("forwarded") == 1)
            self.restart()

    def test_an_upgrade_starts_no_shovel(self):
        definitions = self.directory / "definitions.json"
        definitions.write_text(json.dumps({"parameters": [
            {"vhost": "/", "component": "shovel", "name": "s", "value": self.value()}]}))
        self.broker.stop()
        self.broker.data_dir = self.directory / "old"
        released.Release("e45d485").unpack("shovels", self.broker.data_dir)
        self.broker.settings.append(f"load_definitions={definitions}")
        self.restart()
        self.declare("in", "out")
        publish(self.channel, "in", ["x"])
        self.assertEqual(["stopped", "stopped"], [row["state"] for row in self.get("/shovels")])
        self.assertEqual(1, self.ready("in"))
        self.done(204, "DELETE", "/shovels/vhost/%2F/s/restart")
        self.assertEqual(["x"], bodies(self.channel, "out", 1))
        self.restart()
        self.await_running()

    def test_a_suspended_or_alarmed_destination_loses_nothing(self):
        other = leveret_broker.Broker(self.directory / "other").start()
        self.addCleanup(self.end_broker, other)
        self.declare("in")
        self.shovel(dest_uri=other.url)
        self.await_running()
        leveret_broker.suspend(other.process)
        publish(self.channel, "in", numbered(0, 5))
        self.wait(lambda: self.status()["pending"] == 5)
        other.process.send_signal(signal.SIGCONT)
        self.wait(lambda: self.status()["forwarded"] == 5)
        shovel_rounds.ctl(other, "set_vm_memory_high_watermark", "0")
        other.await_log("memory")
        publish(self.channel, "in", numbered(5, 10))
        self.await_error("blocks publishers")
        shovel_rounds.ctl(other, "set_vm_memory_high_watermark", "0.4")
        self.wait(lambda: self.status()["forwarded"] == 10)
        self.assertEqual(10, shovel_rounds.count_of(other.host_port, "out"))


class Tls(ShovelCase):
    def new_broker(self):
        self.authority = certificates.Authority(self.directory)
        self.settings = (*self.settings, *certificates.settings(
            *self.authority.issue("server"), f"ssl_options.cacertfile={self.authority.file}",
            "ssl_options.verify=verify_peer", "auth_mechanisms.1=PLAIN",
            "auth_mechanisms.2=EXTERNAL", "ssl_cert_login_from=common_name"))
        return super().new_broker()

    def test_peers_are_verified_by_default(self):
        uri = f"amqps://127.0.0.1:{self.broker.tls_port}"
        trusting = f"{uri}?cacertfile={self.authority.file}"
        for name, wrong, cause in (
                ("untrusted", uri, "certificate verify failed"),
                ("misnamed", trusting + "&server_name_indication=other", "hostname mismatch"),
                ("fileless", uri + "?cacertfile=/absent.pem", "/absent.pem")):
            self.shovel(name, dest_uri=wrong, reconnect_delay=0)
            self.await_error(cause, name)
        certificate, key = self.authority.issue("client", "/CN=guest", password="pw")
        self.declare("in", "out")
        large = ["x" * 1_000_000, *numbered(0, 20)]
        publish(self.channel, "in", large)
        self.shovel(src_uri=uri + "?verify=verify_none", dest_uri=(
            f"{trusting}&certfile={certificate}&keyfile={key}&password=pw&auth_mechanism=external"))
        self.assertTrue(large == bodies(self.channel, "out", 21))


class Faults(unittest.TestCase):
    def play(self, seed):
        with tempfile.TemporaryDirectory(prefix="leveret-shovel-") as directory:
            one = shovel_rounds.Round(directory, seed)
            try:
                self.assertEqual([], one.play(4000, 3, prefetch=20, outage_s=0.3))
            finally:
                one.close()

    def test_a_shovel_at_the_source(self):
        self.play(2)

    def test_a_shovel_at_the_destination(self):
        self.play(3)

    def test_a_history_of_outages_limits_and_changes(self):
        history = link_histories.History(self, seed=1, links=5)
        history.play(len(history.STEPS), say=lambda _: None)


class DestinationQueue(ShovelCase):
    def test_the_header_cc_is_not_routed_again(self):
        self.declare("in", "out", "audit")
        publish(self.channel, "in", ["job"], pika.BasicProperties(headers={"CC": ["audit"]}))
        self.shovel()
        self.assertEqual(["job"], bodies(self.channel, "out", 1))
        self.assertEqual(1, self.ready("audit"))

    def test_it_is_declared_again_although_unroutable_messages_are_dropped(self):
        self.shovel(dest_unroutable="drop")
        self.await_running()
        self.channel.queue_delete("out")
        publish(self.channel, "in", numbered(0, 5))
        self.wait(lambda: self.get("/queues/%2F/in")["messages"] == 0)
        self.assertEqual(numbered(0, 5), bodies(self.channel, "out", 5))


if __name__ == "__main__":
    leveret_broker.main()
