"""`leveret kit`, with the Python package as a platform without a binary has it."""

import contextlib
import io
import json
import os
import shlex
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock
from urllib.parse import urlsplit
from urllib.request import Request, urlopen

import pika
import yaml

from running_kit import BINARY, running_kit
from staged_package import EXAMPLE, ROOT, stage

stage(with_binary=False)
import leveret  # noqa: E402

JOBS = {"queues": [{"vhost": "/", "name": "jobs", "durable": True}]}
FIXTURES = """
import multiprocessing, pika, pytest

@pytest.mark.parametrize("number", range(2))
def test_each_has_its_own_virtual_host(leveret, amqp_url, number):
    with pika.BlockingConnection(pika.URLParameters(amqp_url)) as connection:
        channel = connection.channel()
        assert channel.queue_declare("jobs").method.message_count == 0
        channel.basic_publish("", "jobs", "1")

def test_a_child_uses_the_broker_but_cannot_end_it(mq):
    child = multiprocessing.Process(target=lambda: (mq.publish("", "jobs"), mq.close()))
    child.start()
    child.join()
    assert child.exitcode == 0 and len(mq.published("jobs")) == 1

def test_warned(mq):
    arguments = {"x-delayed-retry-type": "all"}
    mq.define({"queues": [{"vhost": "/", "name": "a", "arguments": arguments}]})
"""
# The child lives until its standard input ends.
KILLED = """
import os, sys, leveret
mq = leveret.test()
if os.fork() == 0:
    sys.stdin.read()
    os._exit(0)
print(mq.url, flush=True)
os.kill(os.getpid(), 9)
"""


def is_open(url):
    with socket.socket() as probe:
        return probe.connect_ex((urlsplit(url).hostname, urlsplit(url).port)) == 0


class Attached(unittest.TestCase):
    def attach(self, *options, host="127.0.0.1"):
        url = self.enterContext(running_kit(*options)).replace("@127.0.0.1", f"@{host}")
        self.enterContext(mock.patch.dict(os.environ, LEVERET_KIT_URL=url))
        return urlsplit(url)

    def test_without_the_variable_each_way_to_start_names_it(self):
        for start in leveret.test, leveret.start:
            self.assertRaisesRegex(RuntimeError, "set LEVERET_KIT_URL", start)

    def test_a_wrong_variable_is_explained(self):
        kit = self.attach()
        with socket.socket() as unused:
            unused.bind(("127.0.0.1", 0))
            for url, reason in (("127.0.0.1:1", "must have the form"),
                                (f"leveret://wrong@127.0.0.1:{kit.port}", "token"),
                                (f"leveret://a@127.0.0.1:{unused.getsockname()[1]}", "no kit")):
                os.environ["LEVERET_KIT_URL"] = url
                self.assertRaisesRegex(RuntimeError, reason, leveret.test)

    def test_a_wrong_request_gets_an_error_and_the_kit_stays(self):
        kit = self.attach()
        good = {"token": kit.username, "host": "localhost"}
        for request, reason in (([], "one line of JSON"), ({**good, "arguments": [1]}, "JSON"),
                                ({**good, "token": "", "arguments": ["test"]}, "token"),
                                ({**good, "host": "a,b", "arguments": ["test"]}, "host"),
                                ({**good, "arguments": ["serve"]}, "test or ctl"),
                                ({**good, "arguments": ["test", "--", "true"]}, "no command"),
                                ({**good, "arguments": ["test", "--nodez"]}, "--nodez")):
            with socket.create_connection((kit.hostname, kit.port), 60) as connection:
                connection.sendall(json.dumps(request).encode() + b"\n")
                with connection.makefile() as reply:
                    self.assertIn(reason, reply.read())
        self.assertRaisesRegex(RuntimeError, "heartbaet", leveret.test, settings={"heartbaet": 1})
        self.assertRaisesRegex(RuntimeError, "lost.json", leveret.test, definitions="lost.json")
        self.assertRaisesRegex(RuntimeError, "in memory", leveret.start, data_dir="data")
        leveret.test().close()

    def test_wrong_options_of_the_kit(self):
        for options in (["--listen", "127.0.0.1"], ["--token", "a@b"], ["--ports", "9-8"],
                        ["--ports", "0-8"], ["--ports", "8"], ["--ports", "1-70000"]):
            done = subprocess.run([BINARY, "kit", *options], capture_output=True, timeout=60)
            self.assertIn(done.returncode, (64, 78), options)

    def test_parallel_tests_have_their_own_queues_clocks_faults_and_nodes(self):
        self.attach("--ports", "21000-21199")
        with ThreadPoolExecutor() as pool:
            brokers = list(pool.map(lambda _: leveret.test(definitions=JOBS), range(4)))
        for number, mq in enumerate(brokers):
            self.addCleanup(mq.close)
            mq.publish("", "jobs", json=number, expiration="3600000")
        brokers[0].advance(hours=2)
        brokers[1].fault("refuse")
        brokers[2].crash()
        with pika.BlockingConnection(pika.URLParameters(brokers[3].url)) as connection:
            self.assertEqual(b"3", connection.channel().basic_get("jobs")[2])
        self.assertEqual([3], [one.json for one in brokers[3].published("jobs")])
        self.assertEqual([], brokers[0].messages("jobs"))
        # A new broker does not take the ports of a node that is down.
        with leveret.test():
            self.assertFalse(is_open(brokers[2].url))
        brokers[2].start()

    def test_ports_stay_in_the_range_and_return_to_it(self):
        self.attach("--ports", "21200-21211")
        for _ in range(3):
            with leveret.test() as mq:
                node = mq.call("GET", "/test")["nodes"][0]
                for url in mq.http_url, *(node[key] for key in node if key.endswith("_url")):
                    self.assertIn(urlsplit(url).port, range(21200, 21212))
                pika.BlockingConnection(pika.URLParameters(mq.url)).close()
                self.assertRaisesRegex(RuntimeError, "21200-21211 are all in use", leveret.test)

    def test_urls_and_certificate_name_the_host_of_the_variable(self):
        self.attach("--listen", "127.0.0.1", "--token", "a-b", host="LocalHost")
        with leveret.test(tls=True, nodes=3) as mq:
            for url in mq.http_url, mq.mqtt_url, mq.node(1).management_url, *mq.urls:
                self.assertEqual("localhost", urlsplit(url).hostname)
            parameters = pika.URLParameters(mq.urls[2])
            context = ssl.create_default_context(cafile=mq.ca_file)
            parameters.ssl_options = pika.SSLOptions(context, parameters.host)
            pika.BlockingConnection(parameters).close()
            with urlopen(Request(mq.sqs_url, b'{"QueueName": "jobs"}', {
                    "X-Amz-Target": "AmazonSQS.CreateQueue",
                    "Content-Type": "application/x-amz-json-1.0"})) as reply:
                self.assertRegex(json.load(reply)["QueueUrl"], f"^{mq.sqs_url}/")
        self.assertFalse(Path(mq.ca_file).exists())

    def test_files_ctl_and_the_log_cross_the_connection(self):
        self.attach()
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "a.json").write_text(json.dumps(JOBS))
        for path in folder, folder / "a.json":
            with contextlib.redirect_stderr(io.StringIO()) as log, \
                    leveret.test(definitions=path, log=True) as mq:
                self.assertIn("jobs\t0", mq.ctl("list_queues"))
                self.assertRaisesRegex(leveret.KitError, "test broker", mq.ctl, "stop")
                pika.BlockingConnection(pika.URLParameters(mq.url)).close()
            self.assertIn("[info]", log.getvalue())

    def test_the_fixtures_in_parallel_workers(self):
        self.attach()
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "test_it.py").write_text(FIXTURES)
        output = subprocess.run(
            [sys.executable, "-B", "-m", "pytest", "-q", "-n", "2", "-p", "no:cacheprovider",
             folder, EXAMPLE], cwd=folder, text=True, stdout=subprocess.PIPE).stdout
        self.assertRegex(output, r"\n12 passed")
        self.assertIn("does not have delayed retry", output)

    def test_a_broker_ends_with_its_program_or_its_kit(self):
        with running_kit() as kit, mock.patch.dict(os.environ, LEVERET_KIT_URL=kit):
            mq = self.enterContext(contextlib.closing(leveret.test()))
            with subprocess.Popen([sys.executable, "-c", KILLED], text=True, stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE) as program:
                url, deadline = program.stdout.readline().strip(), time.monotonic() + 60
                while is_open(url):
                    self.assertLess(time.monotonic(), deadline)
                    time.sleep(0.01)
        self.assertRaisesRegex(leveret.KitError, "does not reply", mq.settle)

    def test_the_compose_file_publishes_the_ports_that_the_workflow_uses(self):
        folder = ROOT / "examples/kit_service"
        service = yaml.safe_load((folder / "compose.yml").read_text())["services"]["kit"]
        words = shlex.split(service["command"])
        options = dict(zip(words[2::2], words[3::2]))
        port, ports = options["--listen"].split(":")[1], options["--ports"]
        self.assertEqual([f"127.0.0.1:{one}:{one}" for one in (port, ports)], service["ports"])
        workflow = yaml.safe_load((folder / "workflow.yml").read_text())
        self.assertEqual(f"leveret://{options['--token']}@127.0.0.1:{port}",
                         workflow["jobs"]["test"]["env"]["LEVERET_KIT_URL"])
        self.attach("--token", options["--token"], "--ports", ports)
        leveret.test().close()


if __name__ == "__main__":
    unittest.main(verbosity=2)
