"""Streams on one node: clients, retention, the HTTP API, metrics and rabbitmq-streams."""

import datetime
import json
import subprocess
import urllib.request
from pathlib import Path

import kombu
from pika.exceptions import ChannelClosedByBroker

import leveret_broker
import released
from kit_primitives import PrimitivesCase
from leveret_broker import LEVERET, needs_own_broker
from management_api import ManagementCase
from polling import await_true
from stream_clients import STREAM, TRACKED, Reader, append, declare

QUEUE = "/queues/%2F/s"


@needs_own_broker
class StreamCase(ManagementCase):
    durable = True

    def ctl(self, *words, code=0):
        program = self.directory / "rabbitmq-streams"
        if not program.exists():
            program.symlink_to(Path(LEVERET).resolve())
        done = subprocess.run([program, "--data-dir", self.broker.data_dir, "-q", *words],
                              capture_output=True, text=True, check=False)
        self.assertEqual(code, done.returncode, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def rows(self, *words):
        return json.loads(self.ctl(*words, "--formatter", "json"))

    def filled(self, count, arguments=None, **options):
        connection = self.connect()
        declare(connection, arguments=arguments)
        append(connection, range(count), **options)
        return connection

    def await_stream(self, condition):
        await_true(lambda: condition(self.get(QUEUE)), lambda: str(self.get(QUEUE)))


class Clients(StreamCase):
    def test_offsets_and_filters_are_exact_after_a_burst(self):
        connection = self.filled(300, headers=lambda number: {
            "x-stream-filter-value": "abc"[number % 3], "nested": {"list": [number]}})
        self.assertEqual(list(range(300)), Reader(connection, "first").numbers(300))
        self.assertEqual([299], Reader(connection, "last").numbers(1))
        self.assertEqual([297, 298, 299], Reader(connection, -3).numbers(3))
        self.assertEqual([0], Reader(connection, -1000).numbers(1))
        self.assertEqual({"list": [7]}, Reader(connection, 7).next().headers["nested"])
        self.assertEqual(list(range(1, 300, 3)),
                         Reader(connection, "first", {"x-stream-filter": "b"}).numbers(100))
        with self.assertRaisesRegex(ChannelClosedByBroker, "406.*first.*last.*next"):
            Reader(connection, "FIRST")

    def test_kombu_reads_as_oslo_messaging_does_for_a_stream_fanout(self):
        exchange = kombu.Exchange("topic_fanout", "fanout", durable=True)
        stream = kombu.Queue("topic_fanout", exchange, durable=True,
                             queue_arguments={**STREAM, "x-max-age": "1800s"})
        seen = []

        def on_message(body, message):
            seen.append((message.headers["x-stream-offset"], body))
            message.ack()

        with kombu.Connection(self.kombu_url, transport_options={"confirm_publish": True}) as link:
            for number in range(3):
                link.Producer().publish(number, exchange=exchange, declare=[stream])
            # oslo.messaging starts at `last`, and after a reconnect at the next offset.
            for start, count in (("last", 1), (1, 3)):
                stream.consumer_arguments = {"x-stream-offset": start}
                with link.channel() as channel, kombu.Consumer(
                        channel, [stream], callbacks=[on_message], prefetch_count=10):
                    while len(seen) < count:
                        link.drain_events()
        self.assertEqual([(2, 2), (1, 1), (2, 2)], seen)

    def test_messages_and_offsets_survive_a_kill_and_a_backup(self):
        connection = self.filled(50)
        reader = Reader(connection, "first", TRACKED, tag="billing")
        reader.numbers(20)
        reader.channel.close()
        self.ctl("backup", self.directory / "copy")
        append(connection, range(50, 60))
        for data, end in (("data", 60), ("copy", 50)):
            self.broker.kill()
            self.broker.data_dir = self.directory / data
            self.broker.start()
            connection = self.connect()
            append(connection, [end])
            reader = Reader(connection, "first", TRACKED, tag="billing")
            self.assertEqual(list(range(20, end + 1)), reader.numbers(end + 1 - 20))
            self.assertEqual([0], Reader(connection, "first").numbers(1))


class Timestamps(PrimitivesCase):
    def test_a_timestamp_selects_what_arrived_from_then_on(self):
        connection = self.connect()
        declare(connection)
        now_ms = self.freeze()
        append(connection, range(5))
        second = now_ms // 1000 + 1
        self.advance(second * 1000 - now_ms)
        append(connection, range(5, 8))
        moment = datetime.datetime.fromtimestamp(second, datetime.timezone.utc)
        self.assertEqual([5, 6, 7], Reader(connection, moment).numbers(3))
        found = self.post(f"/api{QUEUE}/peek", from_time=second * 1000)
        self.assertEqual([5, 6, 7], [one["position"] for one in found["messages"]])


class Retention(StreamCase):
    def test_a_policy_limits_size_and_age(self):
        connection = self.filled(100, {"x-stream-max-segment-size-bytes": 5000}, size=1000)
        policy = {"pattern": "^s$", "apply-to": "streams"}
        refusal = self.done(400, "PUT", "/policies/%2F/p",
                            {**policy, "definition": {"max-age": "1x"}})
        self.assertIn('<<"1x">> is not a valid max age', refusal.json["reason"])
        self.done(201, "PUT", "/policies/%2F/p",
                  {**policy, "definition": {"max-length-bytes": 20000}})
        self.await_stream(lambda stream: 80 <= stream["first_offset"] <= 90)
        first = self.get(QUEUE)["first_offset"]
        self.assertEqual([first], Reader(connection, 0).numbers(1))
        self.done(204, "PUT", "/policies/%2F/p", {**policy, "definition": {"max-age": "1s"}})
        self.await_stream(lambda stream: stream["messages"] == 0)
        self.done(204, "DELETE", "/policies/%2F/p")
        self.broker.stop()
        self.broker.start()
        connection = self.connect()
        append(connection, [100])
        self.assertEqual([100], Reader(connection, "first").numbers(1))


class Tools(StreamCase):
    settings = (*StreamCase.settings, "prometheus.tcp.listener=127.0.0.1:0")

    def test_all_show_offsets_and_lag(self):
        connection = self.filled(30)
        reader = Reader(connection, 10, TRACKED, tag="slow", prefetch=5)
        reader.next(ack=False)
        self.await_stream(lambda stream: stream["consumer_details"][0]["offset"] == 15)
        stream = self.get(QUEUE)
        wanted = {"type": "stream", "messages": 30, "first_offset": 0, "next_offset": 30,
                  "segments": 1, "readers": {stream["node"]: 1}, "members": [stream["node"]],
                  "stored_offsets": [{"name": "slow", "offset": 10, "offset_lag": 20}]}
        self.assertEqual(wanted, {key: stream[key] for key in wanted})
        self.assertEqual([(15, 5)], [(one["offset_lag"], one["messages_unacknowledged"])
                                     for one in self.get("/consumers")])
        self.assertEqual([{"offset": 15, "offset_lag": 15}],
                         self.rows("list_consumers", "offset", "offset_lag"))
        self.assertEqual([{"role": "writer", "node": stream["node"], "epoch": 1, "offset": 29,
                           "committed_offset": 29, "first_offset": 0, "readers": 1, "segments": 1}],
                         self.rows("stream_status", "s"))
        with urllib.request.urlopen(
                f"http://127.0.0.1:{self.broker.ports['prometheus']}/metrics/per-object") as answer:
            metrics = answer.read().decode()
        for line in ('stream_consumer_max_offset_lag{vhost="/",queue="s"} 15',
                     'stream_next_offset{vhost="/",queue="s"} 30',
                     'global_messages_delivered_total{protocol="amqp091",'
                     'queue_type="rabbit_stream_queue"} 5'):
            self.assertIn(f"\nrabbitmq_{line}\n", metrics)

        reader.channel.close()
        self.assertEqual([{"type": "offset", "name": "slow", "tracking_value": 10}],
                         self.rows("list_stream_tracking", "s"))
        self.ctl("reset_offset", "--stream", "s", "--reference", "slow")
        self.done(404, "DELETE", f"{QUEUE}/offsets/slow")
        self.assertEqual([3], Reader(connection, 3, TRACKED, tag="slow").numbers(1))

    def test_browsing_works_and_removing_is_refused(self):
        self.filled(30).channel().queue_declare("classic", durable=True)
        found = self.done(200, "POST", f"{QUEUE}/peek", {"from": 27, "count": 2}).json
        self.assertEqual([(27, "27"), (28, "28")],
                         [(one["position"], one["payload"]) for one in found["messages"]])
        self.assertEqual(29, found["next"])
        self.done(400, "POST", "/queues/%2F/classic/peek", {"from_time": 1})
        self.done(400, "DELETE", f"{QUEUE}/contents")
        self.done(400, "POST", f"{QUEUE}/get",
                  {"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"})
        self.done(400, "POST", f"{QUEUE}/move", {"all": True, "to": "classic"})
        self.assertIn("not supported by stream", self.ctl("purge_queue", "s", code=69))
        self.assertIn("not replicated", self.ctl("restart_stream", "s", code=69))
        self.assertIn("of a classic queue", self.ctl("stream_status", "classic", code=69))
        self.assertEqual(30, self.get(QUEUE)["messages"])
        after = self.get(f"{QUEUE}/tail")["next"]
        append(self.connect(), [30])
        self.assertEqual([(30, "30")], [(one["position"], one["payload"]) for one in
                                        self.get(f"{QUEUE}/tail?after={after}")["messages"]])

    def test_super_streams(self):
        self.ctl("add_super_stream", "inv", "--binding-keys", "eu, us", "--max-age", "P1DT10M30S",
                 "--max-length-bytes", "20gb")
        exported = self.get("/definitions")
        arguments = {**STREAM, "x-max-age": "87030s", "x-max-length-bytes": 20_000_000_000,
                     "x-queue-leader-locator": "balanced"}
        self.assertEqual([("inv-eu", "stream", arguments), ("inv-us", "stream", arguments)],
                         [(one["name"], one["type"], one["arguments"])
                          for one in exported["queues"]])
        self.assertEqual([("eu", {"x-stream-partition-order": 0}),
                          ("us", {"x-stream-partition-order": 1})],
                         [(one["routing_key"], one["arguments"]) for one in exported["bindings"]])
        self.assertIn("already an exchange", self.ctl("add_super_stream", "inv", code=70))
        for options in (("--partitions", "0"), ("--binding-keys", "a,a"), ("--max-age", "P1H"),
                        ("--max-age", "7D"), ("--max-length-bytes", "much"),
                        ("--partitions", "2", "--binding-keys", "a")):
            self.ctl("add_super_stream", "bad", *options, code=64)
        self.ctl("add_super_stream", "bad", "--leader-locator", "zz", code=70)
        self.assertEqual(exported, self.get("/definitions"))

        channel = declare(self.connect(), "audit")
        channel.queue_bind("audit", "inv", "eu")
        self.ctl("delete_super_stream", "inv")
        self.assertEqual(["audit"], [one["name"] for one in self.get("/queues")])
        self.assertIn("stream_not_found", self.ctl("delete_super_stream", "amq.direct", code=70))
        self.done(204, "POST", "/definitions", exported)
        channel.basic_publish("inv", "us", b"0")
        self.assertEqual([0], Reader(channel.connection, "first", name="inv-us").numbers(1))

    def test_bench_checks_every_reader(self):
        done = subprocess.run(
            [LEVERET, "bench", "--url", self.url, "--stream", "--consumers", "3", "--size", "16",
             "--messages", "2000", "--drain", "--drain-timeout", "200", "--json"],
            capture_output=True, text=True, check=True)
        self.assertEqual(6000, json.loads(done.stdout)["consumed"])


class EarlierVersion(StreamCase):
    def test_its_classic_queue_stays_one(self):
        definitions = {"vhosts": [{"name": "/"}], "queues": [
            {"vhost": "/", "name": "s", "durable": True,
             "arguments": {**STREAM, "x-max-age": "1s"}}]}
        file = self.directory / "definitions.json"
        file.write_text(json.dumps(definitions))
        self.broker.stop()
        self.broker.data_dir = self.directory / "old"
        released.Release("e45d485").unpack("classic-stream", self.broker.data_dir)
        self.broker.settings.append(f"load_definitions={file}")
        for body in (b"0", b"1"):
            self.broker.start()
            self.assertEqual("classic", self.get(QUEUE)["type"])
            (warning,) = self.done(200, "POST", "/definitions", definitions,
                                   headers={"Prefer": "return=representation"}).json["warnings"]
            self.assertRegex(warning, "'s'.*classic")
            with self.connect() as connection:
                self.assertEqual(body, connection.channel().basic_get("s", auto_ack=True)[2])
            self.assertEqual(0, self.broker.stop())
        self.assertRegex(self.broker.log_text(), "passed over.*'s'.*classic")


if __name__ == "__main__":
    leveret_broker.main()
