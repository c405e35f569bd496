"""Amazon SQS's API over HTTPS, and with Amazon's SDK for JavaScript."""

import filecmp
import os
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

import boto3
import botocore.config
import botocore.exceptions

import certificates
from leveret_broker import BrokerCase, needs_own_broker

JAVASCRIPT = Path(__file__).parent / "sqs_javascript"


@needs_own_broker
class Https(BrokerCase):
    def new_broker(self):
        self.authority = certificates.Authority(self.directory)
        certificate, key = self.authority.issue("server")
        self.settings = (
            "sqs.tcp.port=0",
            "sqs.ssl.port=0",
            f"sqs.ssl.certfile={certificate}",
            f"sqs.ssl.keyfile={key}",
        )
        return super().new_broker()

    def boto(self, endpoint, verify):
        return boto3.client(
            "sqs",
            endpoint_url=endpoint,
            region_name="eu-west-1",
            aws_access_key_id="any",
            aws_secret_access_key="key",
            verify=verify,
            config=botocore.config.Config(retries={"max_attempts": 0}),
        )

    def test_beside_http(self):
        ports = self.broker.ports
        secure = f"https://127.0.0.1:{ports['sqss']}"
        over_tls = self.boto(secure, self.authority.file)
        url = over_tls.create_queue(QueueName="orders")["QueueUrl"]
        self.assertEqual(f"{secure}/000000000000/orders", url)
        over_tls.send_message(QueueUrl=url, MessageBody="hello")
        plain = self.boto(f"http://127.0.0.1:{ports['sqs']}", None)
        url = plain.get_queue_url(QueueName="orders")["QueueUrl"]
        (got,) = plain.receive_message(QueueUrl=url, WaitTimeSeconds=20)[
            "Messages"
        ]
        self.assertEqual("hello", got["Body"])

    def test_clients_see_whose_certificate_it_is(self):
        endpoint = f"https://127.0.0.1:{self.broker.ports['sqss']}"
        client = self.boto(endpoint, True)
        with self.assertRaises(botocore.exceptions.SSLError):
            client.list_queues()


def install():
    """What package-lock.json names; false where npm does not give it."""
    lock = JAVASCRIPT / "package-lock.json"
    seen = JAVASCRIPT / "node_modules/.installed-lock"
    if seen.exists() and filecmp.cmp(lock, seen, shallow=False):
        return True
    command = "npm ci --ignore-scripts --no-audit --no-fund"
    if (
        shutil.which("npm") is None
        or subprocess.run(command.split(), cwd=JAVASCRIPT).returncode != 0
    ):
        return False
    shutil.copy(lock, seen)
    return True


class Javascript(BrokerCase):
    settings = ("sqs.tcp.port=0",)

    @needs_own_broker
    def test_amazons_sdk(self):
        if not install():
            print("the SDK was not tried", file=sys.stderr)
            self.skipTest("npm does not give the SDK")
        endpoint = f"http://127.0.0.1:{self.broker.ports['sqs']}"
        done = subprocess.run(
            ["node", str(JAVASCRIPT / "client.mjs"), endpoint],
            env={**os.environ, "NODE_NO_WARNINGS": "1"},
            capture_output=True,
            text=True,
            check=False,
        )
        self.assertEqual(
            (0, "all answers were right\n"),
            (done.returncode, done.stdout),
            done.stderr,
        )


if __name__ == "__main__":
    unittest.main(verbosity=2)
