"""The test kit's record, settle, clock and reset, with boto3."""

import json
import unittest

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError, ConnectionClosedError

from kit_case import LONG_MS
from kit_primitives import PrimitivesCase


class Sqs(PrimitivesCase):
    def setUp(self):
        super().setUp()
        self.connect_sqs(0)
        self.freeze()

    def connect_sqs(self, node):
        self.sqs = boto3.client("sqs", endpoint_url=self.kit["nodes"][node]["sqs_url"],
                                region_name="eu-west-1", aws_access_key_id="any",
                                aws_secret_access_key="key",
                                config=Config(retries={"total_max_attempts": 1}))
        self.addCleanup(self.sqs.close)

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

    def test_errors_and_lost_replies(self):
        url, other = self.create("q"), self.create("other")
        for rule, code, status in (({"do": "throttle"}, "RequestThrottled", 403),
                                   ({"do": "fail"}, "InternalFailure", 500),
                                   ({"do": "fail", "code": 503}, "ServiceUnavailable", 503)):
            self.fault(on="sqs.SendMessage", queue="q", **rule)
            self.sqs.send_message(QueueUrl=other, MessageBody="passes")
            self.assertEqual([], self.receive(url))
            with self.assertRaisesRegex(ClientError, code) as caught:
                self.sqs.send_message(QueueUrl=url, MessageBody="rejected")
            metadata = caught.exception.response["ResponseMetadata"]
            self.assertEqual(status, metadata["HTTPStatusCode"])
        self.fault("lose_reply", times=2)
        self.assertEqual([], self.receive(url))
        with self.assertRaises(ConnectionClosedError):
            self.sqs.send_message(QueueUrl=url, MessageBody="stored")
        self.assertRaises(ConnectionClosedError, self.receive, url)
        self.assertEqual("stored", self.receive_after(url, 30)["Body"])
        self.assertEqual(5, len(self.events("fault", protocol="sqs", queue="q")))
        self.post("/test/verify")
        for rule in {"do": "cut", "on": "sqs"}, {"do": "fail_entry", "on": "sqs.SendMessage"}:
            self.assertIn("cannot be done", self.refusal("/test/faults", **rule))

    def test_partly_failed_batches_and_duplicates(self):
        url = self.create("q")
        self.fault("fail_entry", skip=1)
        reply = self.sqs.send_message_batch(
            QueueUrl=url, Entries=[{"Id": name, "MessageBody": name} for name in "abc"])
        self.assertEqual(["b"], [one["Id"] for one in reply["Failed"]])
        self.fault("duplicate", skip=1, times=2)
        first, second = self.receive(url, MaxNumberOfMessages=10)
        reply = self.sqs.delete_message_batch(QueueUrl=url, Entries=[
            {"Id": one["Body"], "ReceiptHandle": one["ReceiptHandle"]} for one in (first, second)])
        self.assertEqual(["a", "c"], [one["Id"] for one in reply["Successful"]])
        for _ in range(2):
            (again,) = self.receive(url, MaxNumberOfMessages=10)
            self.assertEqual(second["MessageId"], again["MessageId"])
            self.sqs.delete_message(QueueUrl=url, ReceiptHandle=again["ReceiptHandle"])
        self.settle(empty=["q"])

    def delete(self, url, message):
        self.sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])

    def fill_fifo(self, *bodies):
        url = self.create("q.fifo", FifoQueue="true", ContentBasedDeduplication="true")
        for body in bodies:
            self.sqs.send_message(QueueUrl=url, MessageBody=body, MessageGroupId=body)
        return url

    def test_only_a_valid_delete_causes_a_duplicate(self):
        url = self.create("q")
        self.sqs.send_message(QueueUrl=url, MessageBody="a")
        (message,) = self.receive(url)
        self.delete(url, message)
        self.fault("duplicate")
        self.delete(url, message)
        self.assertRaises(ClientError, self.delete, url, {"ReceiptHandle": "wrong"})
        self.assertIn("never fired", self.refusal("/test/verify"))

    def test_the_messages_that_a_fifo_queue_has_fetched_are_visible(self):
        def look(**options):
            reply = self.post("/test/messages", queue="q.fifo", timeout_ms=LONG_MS, **options)
            return [(one["body"], one["redelivered"]) for one in reply["messages"]]

        url = self.fill_fifo("a", "b", "c")
        self.receive(url)
        self.assertEqual([("b", False), ("c", False)], look())
        self.advance(30_000)
        self.assertEqual([("a", True), ("b", False)], look(count=2))
        self.assertEqual({"q.fifo": 3}, self.ready())
        self.settle()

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


class StrictCluster(Sqs):
    """The same at a node that does not lead the queues, in a profile without delay exchanges."""

    options = "--nodes", "3", "--strict", "--set", "cluster.replicate=durable"
    test_delay_visibility_redrive_and_retention = test_fifo_queues_and_reset = None

    def create(self, name, **attributes):
        url = super().create(name, **attributes)
        leader = self.post("/test/leader", queue=name, timeout_ms=LONG_MS)["node"]
        self.connect_sqs((leader + 1) % 3)
        return url

    def test_settle_waits_for_each_duplicate(self):
        standard = self.create("q")
        for body in "abc":
            self.sqs.send_message(QueueUrl=standard, MessageBody=body)
        for url in standard, self.fill_fifo("a", "b", "c"):
            self.fault("duplicate", times=2)
            for message in self.receive(url, MaxNumberOfMessages=2):
                self.delete(url, message)
            due = {"a", "b"}
            while due:
                self.assert_busy("a client of SQS has not returned")
                (message,) = self.receive(url)
                self.delete(url, message)
                due.discard(message["Body"])
            self.settle()
            self.post("/test/verify")

    def test_a_delay(self):
        url = self.create("q")
        self.sqs.send_message(QueueUrl=url, MessageBody="late", DelaySeconds=900)
        self.receive_after(url, 900)


if __name__ == "__main__":
    unittest.main(verbosity=2)
