"""`leveret test`: its process, its guards, its profiles, and the life cycle of its nodes."""

import base64
import errno
import http.client
import json
import os
import signal
import socket
import subprocess
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

import pika
from pika.exceptions import AMQPError, ChannelClosedByBroker, ConnectionClosedByBroker

from kit_case import LONG_MS, KitCase, request
from leveret_broker import LEVERET, Broker, spawn

GUEST = {"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode()}


def run(*words):
    return subprocess.run([LEVERET, "test", *words], capture_output=True, text=True, check=False)


class Process(KitCase):
    def test_a_command_gets_the_urls_and_returns_its_exit_code(self):
        done = run("--", "sh", "-c", 'echo "$AMQP_URL $AMQP_URLS $LEVERET_TOKEN" "$1"', "sh", "--")
        self.assertEqual((0, ""), (done.returncode, done.stderr))
        self.assertRegex(done.stdout, r"^(amqp://guest:guest@127.0.0.1:\d+/%2F) \1 \w{32} --\n$")
        self.assertEqual(128 + signal.SIGKILL, run("--", "sh", "-c", "kill -9 $$").returncode)
        self.assertEqual(127, run("--", str(self.directory / "missing")).returncode)
        self.assertEqual(64, run("--").returncode)

    def test_a_failed_command_gets_the_report(self):
        done = run("--", "sh", "-c", 'amqp-publish -u "$AMQP_URL" -r craeted -b 1; exit 3')
        self.assertEqual(3, done.returncode)
        self.assertIn("craeted", done.stderr)

    def test_a_rule_that_never_fired_fails_the_command(self):
        done = run("--", sys.executable, "-c", """if True:
            import os, urllib.request as r
            r.build_opener(r.ProxyHandler({})).open(r.Request(
                os.environ["LEVERET_HTTP_URL"] + "/test/faults", b'{"do": "nack"}',
                {"Authorization": "Bearer " + os.environ["LEVERET_TOKEN"]}))""")
        self.assertEqual(1, done.returncode)
        self.assertIn("nack", done.stderr)
        self.assertNotIn("Traceback", done.stderr)

    def test_signals_go_to_the_command(self):
        script = "trap 'exit 7' TERM; echo; while :; do sleep 0.05; done"
        with spawn([LEVERET, "test", "--", "sh", "-c", script], stdout=subprocess.PIPE,
                   stderr=subprocess.DEVNULL) as process:
            process.stdout.readline()
            process.terminate()
            self.assertEqual(7, process.wait())

    def test_it_ends_with_its_parent(self):
        for command in ([], ["--", "sh", "-c", "echo; exec sleep 500"]):
            with spawn(["sh", "-c", '"$@" & wait', "sh", LEVERET, "test", *command],
                       stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as parent:
                parent.stdout.readline()
                parent.kill()
                self.assertEqual(b"", parent.stdout.read())

    def test_it_ends_with_its_input_during_a_call(self):
        self.start("--until-stdin-ends", stdin=subprocess.PIPE)
        with closing(http.client.HTTPConnection(urlsplit(self.kit["http_url"]).netloc)) as waiting:
            waiting.request("POST", "/test/events", '{"count": 9, "timeout_ms": 900000}',
                            self.bearer)
            self.post("/test/settle")
            self.process.stdin.close()
            self.assertEqual(0, self.process.wait())

    def test_definitions_keep_the_default_user(self):
        file = self.directory / "topology.json"
        file.write_text(json.dumps({
            "users": [{"name": "guest", "password": "production", "tags": ""}],
            "queues": [{"vhost": "/", "name": "jobs", "durable": True, "arguments": {}}]}))
        self.start("--definitions", file)
        self.assertEqual([], self.drain())
        file.write_text('{"queues": [{"vhost": "nowhere", "name": "jobs"}]}')
        done = run("--definitions", file)
        self.assertEqual(78, done.returncode)
        self.assertIn("nowhere", done.stderr)


class Guards(KitCase):
    def test_serve_has_no_kit(self):
        broker = Broker(settings=["management.tcp.port=0"], env={
            "LEVERET_TEST": "1", "LEVERET_TOKEN": "secret", "RABBITMQ_TEST": "true"}).start()
        self.addCleanup(broker.log.close)
        self.addCleanup(broker.stop)
        url = f"http://127.0.0.1:{broker.http_port}"
        for path in ("", "/events", "/settle", "/clock", "/faults", "/nodes/0", "/reset"):
            for method, headers in (("GET", GUEST), ("POST", GUEST),
                                    ("POST", {"Authorization": "Bearer secret"})):
                self.assertEqual(404, request(url, method, "/test" + path, {}, headers)[0], path)

    def test_no_key_or_option_of_serve_enables_it(self):
        for words in (["--set", "test=true"], ["--set", "test.token=x"], ["--set", "like=4.2"],
                      ["--token", "x"]):
            done = subprocess.run([LEVERET, "serve", "--ephemeral", "--isolated", *words],
                                  capture_output=True, check=False)
            self.assertIn(done.returncode, (64, 78), words)
        makers = subprocess.run(
            ["grep", "-rlE", r"TestServer::start\(|options\.kit = ", "."], text=True, check=True,
            cwd=Path(__file__).resolve().parents[3] / "broker", stdout=subprocess.PIPE).stdout
        self.assertEqual({"test_broker.cc", "test_command.cc", "test_nodes.cc", "test_server.cc"},
                         {Path(one).name for one in makers.split()})

    def test_it_refuses_data_peers_and_other_addresses(self):
        file = self.directory / "cluster.conf"
        file.write_text("cluster_formation.classic_config.nodes.1 = rabbit@127.0.0.1:1\n")
        for words, reason in (
                (["--set", f"data_dir={self.directory}/data"], "everything in memory"),
                (["--config", file], "joins no cluster"),
                (["--nodes", "3", "--set", "cluster.secret=x"], "joins no cluster"),
                (["--set", "listeners.tcp.default=127.0.0.2:0"], "--listen"),
                (["--listen", "127.0.0.2"], "requires --token"),
                (["--like", "kafka"], "like: expected"),
                (["--nodes", "2"], "nodes: expected")):
            done = run(*words)
            self.assertEqual((78, ""), (done.returncode, done.stdout), words)
            self.assertIn(reason, done.stderr)

    def test_it_ignores_the_environment_and_listens_where_it_is_told(self):
        self.start("--listen", "127.0.0.2", "--token", "given",
                   env={**os.environ, "RABBITMQ_DEFAULT_USER": "other"})
        self.assertEqual(("guest", "given"), (self.kit["user"], self.kit["token"]))
        self.assertEqual({"127.0.0.2"}, {urlsplit(self.kit[name]).hostname
                                         for name in ("amqp_url", "http_url", "sqs_url")})
        self.fill(0, b"1")

    def test_calls_need_the_token(self):
        self.start()
        token = self.kit["token"]
        for path in ("/test", "/api/overview"):
            for wrong in ("", "Bearer", f"Bearer {token[:-1]}", f"Bearer {token * 2}", "Basic",
                          "Basic " + base64.b64encode(b"guest:wrong").decode()):
                self.assertEqual(401, self.ask("GET", path, None, {"Authorization": wrong})[0])
            for page in ({"Origin": "http://127.0.0.1"}, {"Sec-Fetch-Site": "cross-site"}):
                self.assertEqual(403, self.ask("GET", path, None, {**self.bearer, **page})[0])
            self.assertEqual(200, self.ask("GET", path)[0])
        self.assertEqual(401, self.ask("GET", "/test", None, GUEST)[0])
        self.assertEqual(200, self.ask("GET", "/api/overview", None, GUEST)[0])

    def test_bad_calls_get_a_reason(self):
        self.start()
        for call, body, status, reason in (
                ("POST /test/settle", "{", 400, "not JSON"),
                ("POST /test/settle", "[]", 400, "object"),
                ("POST /test/heal", {"all": True}, 400, "unknown field 'all'"),
                ("POST /test/reset", {"all": True}, 400, "unknown key 'all'"),
                ("POST /test/nodes/0", {"do": "burn"}, 400, "got 'burn'"),
                ("POST /test/nodes/0", {"do": "isolate"}, 400, "needs a cluster"),
                ("POST /test/nodes/1", {"do": "stop"}, 404, "no node '1'"),
                ("POST /test/leader", {}, 400, "queue: expected"),
                ("POST /test/leader", {"queue": "q"}, 404, "no queue 'q'"),
                ("DELETE /test/faults/x", None, 404, "no rule 'x'"),
                ("GET /test/reset", None, 405, "another method"),
                ("GET /test/other", None, 404, "no route")):
            got, reply = self.ask(*call.split(), body)
            self.assertEqual(status, got, call)
            self.assertIn(reason, reply["reason"])


class Profiles(KitCase):
    def first_after_requeues(self):
        self.fill(0, b"poison", b"next")
        channel = self.channel()
        for _ in range(5):
            channel.basic_reject(channel.basic_get("jobs")[0].delivery_tag)
        return channel.basic_get("jobs")[2]

    def test_a_failing_message_blocks_its_queue_unless_told_otherwise(self):
        for words, first in (([], b"poison"), (["--like", "4.2"], b"poison"),
                             (["--like", "leveret"], b"next"),
                             (["--set", "poison.max_returns=5"], b"next")):
            self.start(*words)
            self.assertEqual(first, self.first_after_requeues(), words)

    def test_versions(self):
        for like, version in (("rabbitmq", "3.13."), ("3.13", "3.13."), ("4.2", "4.2.")):
            self.start("--like", like)
            self.assertIn(version, self.ask("GET", "/api/overview")[1]["rabbitmq_version"])

    def test_half_an_hour_without_an_ack_closes_the_channel(self):
        self.start()
        self.fill(0, b"1")
        self.post("/test/clock", freeze=True)
        channel = self.channel()
        next(channel.consume("jobs"))
        self.post("/test/clock", advance_ms=1_799_999)
        channel.queue_declare("jobs", passive=True)
        self.post("/test/clock", advance_ms=1)
        with self.assertRaisesRegex(ChannelClosedByBroker, "406.*timed out"):
            channel.queue_declare("jobs", passive=True)
        self.assertEqual([b"1"], self.drain())


class LifeCycle(KitCase):
    def test_a_crash_keeps_ports_and_what_was_confirmed(self):
        self.start()
        self.fill(0, b"kept")
        channel = self.channel()
        channel.basic_publish("", "jobs", b"transient")
        self.assertEqual("stopped", self.change(0, "crash"))
        with self.assertRaises(AMQPError) as lost:
            channel.queue_declare("jobs", passive=True)
        self.assertNotIsInstance(lost.exception, ConnectionClosedByBroker)
        address = "127.0.0.1", urlsplit(self.kit["amqp_url"]).port
        with socket.socket() as client, socket.socket() as server:
            self.assertEqual(errno.ECONNREFUSED, client.connect_ex(address))
            server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            self.assertRaises(OSError, server.bind, address)
        self.assertEqual(503, self.ask("GET", "/api/overview")[0])
        self.assertEqual("running", self.change(0, "start"))
        self.assertEqual([b"kept"], self.drain())
        self.assertEqual([], list(self.directory.iterdir()))

    def test_a_wait_outlives_a_stop(self):
        self.start()
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.post, "/test/events", kind="publish", count=1,
                                  timeout_ms=LONG_MS)
            channel = self.channel()
            self.change(0, "stop")
            with self.assertRaisesRegex(ConnectionClosedByBroker, "320"):
                channel.connection.sleep(60)
            self.change(0, "start")
            self.fill(0, b"1")
            self.assertEqual("1", waiting.result()["events"][0]["body"])

    def test_a_reset_drops_every_message_for_good(self):
        self.start()
        self.fill(0, b"unacknowledged", b"ready")
        channel = self.channel()
        tag = channel.basic_get("jobs")[0].delivery_tag
        channel.exchange_declare("later", "x-delayed-message", durable=True,
                                 arguments={"x-delayed-type": "fanout"})
        channel.queue_bind("jobs", "later")
        channel.basic_publish("later", "", b"delayed", pika.BasicProperties(
            delivery_mode=2, headers={"x-delay": 600_000}))
        self.post("/test/reset")
        channel.basic_reject(tag)
        self.assertEqual(0, channel.queue_declare("jobs", passive=True).method.message_count)
        self.change(0, "crash")
        self.change(0, "start")
        self.post("/test/clock", advance_ms=700_000)
        self.assertEqual([], self.drain())

    def test_calls_from_many_threads_meet_crashes(self):
        self.start()
        self.fill(0, b"1")
        message = {"routing_key": "jobs", "properties": {"expiration": "500"}, "payload": "1",
                   "payload_encoding": "string"}
        calls = [("/api/exchanges/%2F/amq.default/publish", message),
                 ("/test/clock", {"advance_ms": 1000, "timeout_ms": LONG_MS}),
                 ("/test/nodes/0", {"do": "crash"}), ("/test/events", {}), ("/test/report", {}),
                 ("/test/nodes/0", {"do": "start"}), ("/test/faults", {"do": "block"}),
                 ("/test/settle", {"timeout_ms": LONG_MS}), ("/test/reset", {})]
        with ThreadPoolExecutor(6) as pool:
            for status, reply in pool.map(lambda call: self.ask("POST", *call), calls * 20):
                # A reset may forget a rule before the call that adds it has replied.
                self.assertIn(status, (200, 404, 503), reply)
        self.post("/test/reset")
        self.fill(0, b"2")
        self.assertEqual([b"2"], self.drain())

    def test_it_writes_no_file(self):
        self.start()
        self.fill(0, *[bytes(1_000_000)] * 12)
        self.change(0, "stop")
        self.change(0, "start")
        self.assertEqual(12, len(self.drain()))
        process = Path(f"/proc/{self.process.pid}")
        self.assertEqual([], [os.readlink(one) for one in (process / "fd").iterdir()
                              if int(one.name) > 2 and one.is_file()
                              and not os.readlink(one).startswith(("/proc/", "/sys/"))])
        self.assertEqual([], list(self.directory.iterdir()))

    def test_three_nodes_fail_over(self):
        def leader():
            return self.post("/test/leader", queue="jobs", timeout_ms=LONG_MS)["node"]

        began = time.monotonic()
        self.start("--nodes", "3")
        self.fill(0, b"1")
        first = leader()
        self.change(first, "crash")
        second = leader()
        self.fill(3 - first - second, b"2")
        print(f"start and failover took {time.monotonic() - began:.1f} s", file=sys.stderr)
        self.assertEqual("running", self.change(first, "start"))
        self.fill(first, b"3")
        second = leader()
        self.change(second, "isolate")
        self.assertNotEqual(second, leader())
        self.fill(leader(), b"4")
        self.post("/test/heal")
        self.fill(second, b"5")
        for node in range(3):
            self.change(node, "crash")
        self.assertEqual(["starting", "running"], [self.change(node, "start") for node in (0, 1)])
        self.assertEqual(5, self.channel(leader()).queue_declare(
            "jobs", passive=True).method.message_count)
        self.post("/test/reset")
        self.assertEqual([], self.drain(2))
        self.assertEqual([], list(self.directory.iterdir()))


if __name__ == "__main__":
    unittest.main(verbosity=2)
