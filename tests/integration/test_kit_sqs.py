"""The test kit's record, settle, clock and reset, with boto3."""

import json
import unittest

import boto3

from kit_primitives import PrimitivesCase


class Sqs(PrimitivesCase):
    def setUp(self):
        super().setUp()
        self.sqs = boto3.client("sqs", endpoint_url=self.kit["sqs_url"], region_name="eu-west-1",
                                aws_access_key_id="any", aws_secret_access_key="key")
        self.freeze()

    def create(self, name, **attributes):
        attributes = {key: str(value) for key, value in attributes.items()}
        return self.sqs.create_queue(QueueName=name, Attributes=attributes)["QueueUrl"]

    def receive(self, url, **options):
        return self.sqs.receive_message(QueueUrl=url, **options).get("Messages", [])

    def receive_after(self, url, seconds):
        self.advance(seconds * 1000 - 1)
        self.assertEqual([], self.receive(url))
        self.advance(1)
        (message,) = self.receive(url)
        return message

    def test_delay_visibility_redrive_and_retention(self):
        self.create("dead", MessageRetentionPeriod=86400)
        url = self.create("q", VisibilityTimeout=600, RedrivePolicy=json.dumps(
            {"deadLetterTargetArn": "arn:aws:sqs:r:1:dead", "maxReceiveCount": 2}))
        self.sqs.send_message(QueueUrl=url, MessageBody="poison", DelaySeconds=900)
        self.receive_after(url, 900)
        self.assert_busy("a client of SQS holds 1 unacknowledged message of queue 'q'")
        self.receive_after(url, 600)
        self.advance(600_000)
        # A long poll keeps real time, although the clock is frozen.
        self.assertEqual([], self.receive(url, WaitTimeSeconds=1))
        self.settle()
        self.assertEqual({"q": 0, "dead": 1}, self.ready())
        self.advance(86400_000)
        self.assertEqual(
            "publish delay_end deliver reject deliver reject dead_letter expire drop".split(),
            [event["kind"] for event in self.events(body="poison")])
        self.assert_has(self.expect("publish"), exchange="", routing_key="q", delayed=True)

        for waits in 0, 600_000:
            self.sqs.send_message(QueueUrl=url, MessageBody=f"after {waits}")
            (message,) = self.receive(url)
            self.advance(waits)
            self.sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
            self.settle(empty=["q"])
        self.assertEqual(["after 0", "after 600000"], self.bodies("ack", protocol="sqs", queue="q"))

    def test_fifo_queues_and_reset(self):
        fifo = self.create("q.fifo", FifoQueue="true", ContentBasedDeduplication="true")
        standard = self.create("q")

        def send(*bodies):
            for body in bodies:
                self.sqs.send_message(QueueUrl=fifo, MessageBody=body, MessageGroupId="g")

        send("a", "b", "a")
        self.receive(fifo)
        self.assertEqual("a", self.receive_after(fifo, 30)["Body"])
        self.assertEqual(["a", "a"], self.bodies("deliver"))
        self.advance(270_000 - 1)
        send("a")
        self.advance(1)
        send("a")
        self.assertEqual(["a", "b", "a"], self.bodies("publish", routing_key="q.fifo"))

        self.sqs.send_message(QueueUrl=standard, MessageBody="in flight")
        self.receive(standard)
        self.post("/test/reset")
        self.settle(empty=["q", "q.fifo"])
        self.advance(60_000)
        send("a")
        self.assertEqual([], self.receive(standard))
        self.assertEqual(["a"], [one["Body"] for one in self.receive(fifo, MaxNumberOfMessages=10)])


if __name__ == "__main__":
    unittest.main(verbosity=2)
