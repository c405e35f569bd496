"""The pytest plugin, the Python binding without pytest, and the examples of the manual."""

import ast
import contextlib
import io
import os
import re
import select
import shutil
import ssl
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path

import pika
import pytest

from staged_package import EXAMPLE, ROOT, stage

stage()
import leveret  # noqa: E402

# Debian's kombu and Celery use a deprecated interface to find their extensions.
STRICT = ["-W", "error", "-W", "ignore:SelectableGroups:DeprecationWarning"]
FAILING = """
import pytest

def test_mistyped(mq):
    mq.define({"queues": [{"vhost": "/", "name": "backlog", "durable": True}]})
    assert mq.publish("amq.direct", "craeted")

def test_unfired(request):
    request.getfixturevalue("mq").fault("lose_confirm")

def test_skipped(mq):
    mq.fault("nack")
    pytest.skip()

def test_timeout(mq):
    mq.expect("ack", timeout=0.01)

def test_warned(mq):
    arguments = {"x-delayed-retry-type": "all"}
    mq.define({"queues": [{"vhost": "/", "name": name, "arguments": arguments} for name in "ab"]})
"""
MARKED = """
import multiprocessing, pytest
from leveret import TestBroker, test

pytestmark = pytest.mark.leveret(settings={"default_user": "shop", "default_vhost": "outer"})

@pytest.mark.leveret(settings={"default_vhost": "a/b", "close_barrier.enabled": False})
@pytest.mark.parametrize("number", range(4))
def test_each_has_its_own_broker(mq, number):
    assert mq.url.startswith("amqp://shop:") and mq.url.endswith("/a%2Fb")
    mq.publish("amq.topic", "key", json=number)
    assert [message.json for message in mq.published("amq.topic")] == [number]

def test_a_child_uses_the_broker_but_cannot_end_it(mq):
    child = multiprocessing.Process(target=lambda: (mq.publish("", "jobs"), mq.close()))
    child.start()
    child.join()
    assert child.exitcode == 0 and len(mq.published("jobs")) == 1
"""
KILLED = """
import os, sys, leveret
print(leveret.test()._process._process.pid, flush=True)
sys.stdin.read()
os.kill(os.getpid(), 9)
"""


def shown(language):
    text = (ROOT / "docs/testing.md").read_text()
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.M | re.S)


class Plugin(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.directory / "tests").mkdir()

    def pytest(self, code, *options):
        (self.directory / "tests/test_it.py").write_text(code)
        return subprocess.run(
            [sys.executable, "-m", "pytest", "-q", "--strict-markers", *STRICT, *options],
            cwd=self.directory, text=True, check=False,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout

    def test_the_manual(self):
        shutil.copy(EXAMPLE / "shop.py", self.directory)
        (self.directory / "tests/topology.json").write_text(*shown("json"))
        self.assertRegex(self.pytest("\n".join(shown("python"))), r"\n5 passed")

    def test_failures_explain_themselves(self):
        output = self.pytest(FAILING)
        self.assertRegex(output, r"\n3 failed, 1 passed, 1 skipped, 1 warning in")
        self.assertRegex(output, r"test_warned\n.*does not have delayed retry")
        mistyped, unfired, timeout = re.split(r"_+ test_\w+ _+", output)[1:]
        self.assertRegex(mistyped, r"(?s)- Leveret -.*publish .*craeted.*backlog")
        self.assertRegex(unfired, "a fault rule never fired: .*lose_confirm")
        self.assertIn("- Leveret -", timeout)
        self.assertNotIn("kit_process.py", timeout)

    def test_markers_and_forks_in_parallel_workers(self):
        self.assertRegex(self.pytest(MARKED, "-n", "2"), r"\n5 passed")

    def test_the_examples_are_short_and_never_sleep(self):
        code = (EXAMPLE / "test_shop.py").read_text()
        lengths = [node.end_lineno - node.lineno + 1 for node in ast.parse(code).body
                   if isinstance(node, ast.FunctionDef) and node.name.startswith("test_")]
        self.assertEqual(8, len(lengths))
        self.assertLess(max(lengths), 15)
        self.assertNotIn("sleep(", code)


class WithoutPytest(unittest.TestCase):
    def test_a_block_reports_an_exception_or_an_unfired_rule(self):
        for action, failure in ((lambda mq: 1 / 0, ZeroDivisionError),
                                (lambda mq: pytest.fail(), pytest.fail.Exception),
                                (lambda mq: mq.fault("nack"), leveret.KitError)):
            with contextlib.redirect_stderr(io.StringIO()) as printed, self.assertRaises(failure):
                with leveret.test() as mq:
                    mq.publish("amq.direct", "craeted")
                    action(mq)
            self.assertIn("craeted", printed.getvalue())
            self.assertRaisesRegex(leveret.KitError, "closed", mq.settle)

    def test_a_failed_start_names_the_cause(self):
        with self.assertRaisesRegex(RuntimeError, "heartbaet"):
            leveret.test(settings={"heartbaet": 1})
        with self.assertRaisesRegex(RuntimeError, "missing.json"):
            leveret.test(definitions=Path("missing.json"))

    def test_the_report_of_the_manual(self):
        with leveret.test() as mq:
            parameters = pika.URLParameters(mq.url)
            parameters.client_properties = {"connection_name": "checkout"}
            with pika.BlockingConnection(parameters) as connection:
                channel = connection.channel()
                channel.exchange_declare("orders")
                channel.queue_declare("orders")
                channel.queue_bind("orders", "orders", "created")
                channel.basic_publish("orders", "craeted", b'{"id": 1}')
                self.assertEqual(shown("text"), [mq.report()])

    def test_a_mistake_is_named(self):
        with leveret.test() as mq:
            with self.assertRaisesRegex(leveret.KitError, "no queue 'jbos'") as caught:
                mq.messages("jbos")
            self.assertEqual("not_found", caught.exception.code)
            self.assertRaisesRegex(TypeError, "contenttype", mq.publish, "", "k", contenttype="a")
            self.assertRaisesRegex(TypeError, "json=", mq.publish, "", "k", {"id": 1})
            self.assertRaisesRegex(TypeError, "expect", mq.published, "orders", count=1)
            self.assertRaisesRegex(leveret.KitError, "headers", mq.publish, "", "k", headers=[1])
            self.assertRaisesRegex(TypeError, "name", mq.published, ["orders"])
            self.assertRaisesRegex(TypeError, "did you mean 'minutes'", mq.advance, minute=5)
            self.assertRaisesRegex(TypeError, "count", mq.expect, "publish", None)
        self.assertRaisesRegex(TypeError, "definitions", leveret.test, definitions=[{}])
        with self.assertRaisesRegex(RuntimeError, "did you mean 'rabbitmq_shovel'"):
            leveret.test(plugins=["shovel"])

    def test_a_predicate_filters_events_and_is_waited_for(self):
        def is_large(event):
            return event.message.json > 1

        with leveret.test() as mq, ThreadPoolExecutor() as pool:
            mq.publish("", "jobs", json=1)
            self.assertRaises(leveret.KitError, mq.expect, predicate=is_large, timeout=0.01)
            self.assertRaises(leveret.KitError, mq.expect, "publish", 0)
            waiting = pool.submit(mq.expect, "publish", predicate=is_large, timeout=60)
            mq.publish("", "jobs", json=2)
            self.assertEqual([2], [event.message.json for event in waiting.result()])
            self.assertEqual(1, len(mq.published("jobs", predicate=lambda one: one.json < 2)))

    def test_a_predicate_that_is_always_true_is_rejected(self):
        async def never(_):
            return False

        with leveret.test() as mq:
            self.assertRaisesRegex(TypeError, "async", mq.events, predicate=never)
            self.assertRaisesRegex(TypeError, "async", mq.published, predicate=never)
            mq.publish("", "jobs")
            with contextlib.closing(never(None)) as coroutine:
                for predicate in lambda _: coroutine, lambda _: (one for one in ()):
                    for call in mq.expect, mq.published:
                        self.assertRaisesRegex(TypeError, "always true", call, predicate=predicate)

    def test_tls(self):
        with leveret.test(tls=True) as mq:
            self.assertRegex(mq.url, "^amqps://")
            context = ssl.create_default_context(cafile=mq.ca_file)
            context.verify_flags |= ssl.VERIFY_X509_STRICT
            parameters = pika.URLParameters(mq.url)
            parameters.ssl_options = pika.SSLOptions(context, parameters.host)
            with pika.BlockingConnection(parameters) as connection:
                connection.channel().basic_publish("", "jobs", "1")
                self.assertEqual(1, len(mq.published("jobs")))
        self.assertFalse(Path(mq.ca_file).parent.exists())

    def test_ctl_reaches_each_node(self):
        with leveret.test(nodes=3) as mq:
            mq.define({"queues": [{"vhost": "/", "name": "jobs", "durable": True}]})
            mq.publish("", "jobs")
            mq.node(2).crash()
            self.assertRaises(leveret.KitError, mq.node(2).ctl, "status")
            mq.node(2).start()
            mq.leader_of("jobs", timeout=60)
            self.assertIn("jobs\t1", mq.node(2).ctl("list_queues"))
            self.assertRaisesRegex(leveret.KitError, "test broker", mq.ctl, "stop")
        done = subprocess.run([leveret.binary(), "test", "--", leveret.binary(), "ctl",
                               "list_users"], capture_output=True, text=True, check=True)
        self.assertIn("guest", done.stdout)

    def test_a_duration_is_seconds_or_a_timedelta(self):
        with leveret.test() as mq:
            mq.freeze()
            before = mq.call("POST", "/test/clock")["now_ms"]
            mq.advance(1.5, minutes=1)
            mq.advance(timedelta(hours=1), settle=True, timeout=timedelta(minutes=1))
            self.assertEqual(3_661_500, mq.call("POST", "/test/clock")["now_ms"] - before)

    def test_a_call_says_that_the_process_has_ended(self):
        with contextlib.closing(leveret.test()) as mq:
            mq._process._process.kill()
            mq._process._process.wait()
            self.assertRaisesRegex(leveret.KitError, "ended with status -9", mq.settle)

    def test_threads_share_a_broker_that_outlives_its_own_thread(self):
        with ThreadPoolExecutor() as pool:
            mq = pool.submit(leveret.test).result()
        with mq, ThreadPoolExecutor() as pool:
            waiting = pool.submit(mq.expect, "publish", timeout=60)
            mq.publish("", "jobs", b"\xff", headers={"key": 1})
            message = waiting.result()[0].message
            self.assertEqual((b"\xff", {"key": 1}), (message.body, message.headers))

    def test_the_broker_ends_with_a_killed_program(self):
        with subprocess.Popen([sys.executable, "-c", KILLED], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as program:
            broker = os.pidfd_open(int(program.stdout.readline()))
        with os.fdopen(broker) as gone:
            self.assertTrue(select.select([gone], [], [], 60)[0])
