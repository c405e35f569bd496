"""A RedrivePolicy and the move tasks lose no message, and grant no further permission."""

import json
import subprocess

import boto3
import botocore.exceptions

from kit_case import LONG_MS, KitCase, request
from leveret_broker import LEVERET, main
from link_peers import depth
from polling import eventually

HOUR_MS = 3_600_000
QUORUM = {"x-queue-type": "quorum"}
FULL = {"x-max-length": 0, "x-overflow": "reject-publish"}


def arn(queue):
    return f"arn:aws:sqs:us-east-1:000000000000:{queue}"


def redrive_to(queue):
    return {"RedrivePolicy": json.dumps({"deadLetterTargetArn": arn(queue), "maxReceiveCount": 1})}


class Redrive(KitCase):
    def setUp(self):
        super().setUp()
        self.start("--like", "leveret")
        self.post("/test/clock", freeze=True)
        self.amqp = self.channel()

    def call(self, action, queue=None, key="any", status=200, **fields):
        if queue:
            fields["QueueUrl"] = f"{self.kit['sqs_url']}/000000000000/{queue}"
        found, reply = request(self.kit["sqs_url"], "POST", "/", fields, {
            "X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0",
            "Authorization": f"AWS4-HMAC-SHA256 Credential={key}/20250101/us-east-1/sqs/"
                             "aws4_request, SignedHeaders=host, Signature=0"})
        self.assertEqual(status, found, reply)
        return reply

    def declare(self, work=None, dead=None):
        """Declares the queue `work` and its dead-letter queue `dead` with these arguments."""
        self.amqp.queue_declare("work", durable=True, arguments=work)
        self.amqp.queue_declare("dead", durable=True, arguments=dead)
        self.call("SetQueueAttributes", "work", Attributes=redrive_to("dead"))

    def create(self, suffix="", **attributes):
        self.call("CreateQueue", QueueName="dead" + suffix, Attributes=attributes)
        self.call("CreateQueue", QueueName="work" + suffix,
                  Attributes=attributes | redrive_to("dead" + suffix))

    def ctl(self, *words):
        subprocess.run([LEVERET, "ctl", "--data-dir", self.kit["nodes"][0]["ctl_dir"], *words],
                       check=True, stdout=subprocess.DEVNULL)

    def advance(self, time_ms):
        self.post("/test/clock", advance_ms=time_ms, timeout_ms=LONG_MS)

    def receive(self, queue):
        reply = self.call("ReceiveMessage", queue, VisibilityTimeout=1)
        return [one["Body"] for one in reply.get("Messages", [])]

    def fail_job(self, queue="work"):
        """Uses up the job's only receive. The second call moves it to the dead-letter queue."""
        self.assertEqual(["job"], self.receive(queue))
        self.advance(2000)
        self.receive(queue)
        self.advance(2000)

    def move(self, queue="dead", **fields):
        """Runs a move task, and returns its status and the number of moved messages."""
        def read():
            self.advance(1000)
            return self.call("ListMessageMoveTasks", SourceArn=arn(queue))["Results"][0]

        self.call("StartMessageMoveTask", SourceArn=arn(queue), **fields)
        task = eventually(read, lambda one: one["Status"] != "RUNNING")
        return task["Status"], task["ApproximateNumberOfMessagesMoved"]

    def test_a_redrive_restarts_the_retention_period(self):
        self.create(MessageRetentionPeriod=str(4 * 3600))
        self.call("SendMessage", "work", MessageBody="job")
        self.fail_job()
        self.advance(3 * HOUR_MS)
        self.assertEqual(("COMPLETED", 1), self.move())
        self.advance(2 * HOUR_MS)
        self.fail_job()
        self.assertEqual(["job"], self.receive("dead"))

    def test_a_redrive_makes_no_full_queue_drop_messages(self):
        self.declare(work={"x-max-length": 3})
        for number in range(8):
            self.call("SendMessage", "dead", MessageBody=str(number))
        self.assertEqual(("FAILED", 3), self.move(DestinationArn=arn("work")))
        self.assertEqual((3, 5), (depth(self.amqp, "work"), depth(self.amqp, "dead")))

    def test_a_full_dead_letter_queue_does_not_use_up_the_delivery_limit(self):
        self.declare(work=QUORUM | {"x-max-length": 9}, dead=FULL)
        self.call("SendMessage", "work", MessageBody="job")
        self.fail_job()
        for _ in range(3):
            self.advance(6000)
            self.assertEqual(1, depth(self.amqp, "work"))
            self.assertEqual([], self.receive("work"))

    def test_a_missing_dead_letter_queue_does_not_use_up_the_delivery_limit(self):
        self.declare(work=QUORUM | {"x-dead-letter-strategy": "at-most-once"})
        self.call("DeleteQueue", "dead")
        self.call("SendMessage", "work", MessageBody="job")
        for _ in range(5):
            self.assertEqual(["job"], self.receive("work"))
            self.advance(2000)

    def test_a_queue_with_a_length_limit_keeps_messages_for_a_missing_dead_letter_queue(self):
        self.declare(work=QUORUM | {"x-max-length": 9})
        self.call("DeleteQueue", "dead")
        self.call("SendMessage", "work", MessageBody="job")
        for _ in range(5):
            self.receive("work")
            self.advance(2000)
        self.amqp.queue_declare("dead", durable=True)
        self.advance(180_000)
        self.assertEqual(["job"], self.receive("dead"))

    def test_a_failing_message_leaves_its_queue_during_an_alarm(self):
        self.declare(work=QUORUM | {"x-max-length": 9})
        self.call("SendMessage", "work", MessageBody="job")
        self.ctl("set_vm_memory_high_watermark", "absolute", "1")
        eventually(lambda: self.ask("GET", "/api/nodes")[1][0]["mem_alarm"])
        self.fail_job()
        self.assertEqual([], self.receive("work"))
        self.assertEqual(["job"], self.receive("dead"))

    def test_failed_move_tasks_do_not_use_up_the_delivery_limit(self):
        self.declare(dead=QUORUM | {"x-delivery-limit": 2})
        self.amqp.queue_declare("full", durable=True, arguments=FULL)
        self.call("SendMessage", "dead", MessageBody="job")
        for _ in range(4):
            self.assertEqual(("FAILED", 0), self.move(DestinationArn=arn("full")))
        self.assertEqual(["job"], self.receive("dead"))

    def test_a_fifo_dead_letter_that_was_received_is_redriven(self):
        self.create(".fifo", FifoQueue="true", ContentBasedDeduplication="true")
        self.call("SendMessage", "work.fifo", MessageBody="job", MessageGroupId="g")
        self.fail_job("work.fifo")
        self.assertEqual(["job"], self.receive("dead.fifo"))
        self.advance(2000)
        self.assertEqual(("COMPLETED", 1), self.move("dead.fifo"))

    def test_removing_a_policy_whose_target_is_deleted_keeps_the_messages(self):
        self.declare(work=QUORUM)
        self.call("DeleteQueue", "dead")
        self.call("SendMessage", "work", MessageBody="job")
        self.fail_job()
        self.call("SetQueueAttributes", "work", Attributes={"RedrivePolicy": ""})
        self.advance(HOUR_MS)
        self.assertEqual(["job"], self.receive("work"))

    def test_a_queue_with_its_own_dead_letter_exchange_keeps_its_routing_keys(self):
        self.declare(work={"x-dead-letter-exchange": "amq.direct"})
        self.amqp.queue_bind("dead", "amq.direct", "work")
        self.amqp.basic_publish("", "work", b"job")
        self.amqp.basic_reject(self.amqp.basic_get("work")[0].delivery_tag, requeue=False)
        self.post("/test/settle", timeout_ms=LONG_MS)
        self.assertEqual(["job"], self.receive("dead"))

    def test_an_own_exchange_that_is_bound_by_the_targets_name_gets_that_key(self):
        self.amqp.queue_declare("dead", durable=True)
        self.amqp.queue_bind("dead", "amq.direct", "dead")
        self.declare(work={"x-dead-letter-exchange": "amq.direct"})
        # Every change of the queue rewrites its policy.
        self.call("TagQueue", "work", Tags={"team": "shop"})
        self.amqp.basic_publish("", "work", b"job")
        self.amqp.basic_reject(self.amqp.basic_get("work")[0].delivery_tag, requeue=False)
        self.post("/test/settle", timeout_ms=LONG_MS)
        self.assertEqual(["job"], self.receive("dead"))

    def test_a_user_who_reads_the_target_must_be_allowed_to_read_the_queue(self):
        for queue in ("work", "dead"):
            self.call("CreateQueue", QueueName=queue)
        self.ctl("add_user", "app", "pw")
        self.ctl("add_sqs_key", "app", "AKIAAPP", "secret")
        self.call("ListQueues", key="AKIAAPP", status=403)
        sqs = boto3.client("sqs", endpoint_url=self.kit["sqs_url"], region_name="us-east-1",
                           aws_access_key_id="AKIAAPP", aws_secret_access_key="secret")
        for readable, status in (("^dead$", 403), ("^$", 200), (".*", 200)):
            self.ctl("set_permissions", "app", ".*", "^$", readable)
            try:
                reply = sqs.set_queue_attributes(QueueUrl=f"{self.kit['sqs_url']}/0/work",
                                                 Attributes=redrive_to("dead"))
            except botocore.exceptions.ClientError as error:
                reply = error.response
            self.assertEqual(status, reply["ResponseMetadata"]["HTTPStatusCode"])

    def test_a_local_client_needs_a_key_once_the_default_user_has_a_real_password(self):
        self.call("ListQueues")
        self.ctl("change_password", "guest", "long-and-random")
        self.call("ListQueues", status=403)


if __name__ == "__main__":
    main()
