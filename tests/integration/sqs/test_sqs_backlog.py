"""A receipt handle stays valid while another queue's backlog makes the broker page."""

import unittest

from leveret_broker import main, needs_own_broker
from link_peers import Leveret, depth
from polling import eventually
from sqs_client import client_of

JOB_COUNT = 10


@needs_own_broker
class Backlog(unittest.TestCase):
    def test_a_delete_after_the_visibility_timeout_removes_the_message(self):
        peer = Leveret(self, "one", "sqs.tcp.ip=127.0.0.1", "sqs.tcp.port=0",
                       "vm_memory_high_watermark.absolute=128MiB")
        sqs, channel = client_of(peer.broker), peer.channel()
        self.addCleanup(sqs.close)
        url = sqs.create_queue(QueueName="q")["QueueUrl"]
        handles = []
        for _ in range(JOB_COUNT):
            sqs.send_message(QueueUrl=url, MessageBody="x" * 150_000)
            reply = sqs.receive_message(QueueUrl=url, VisibilityTimeout=600, WaitTimeSeconds=20)
            handles.append(reply["Messages"][0]["ReceiptHandle"])
        for handle in handles:
            sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=handle, VisibilityTimeout=1)
        eventually(lambda: depth(channel) == JOB_COUNT)
        # The broker pages out queues in the order of their names.
        channel.queue_declare("unread")
        for _ in range(100):
            channel.basic_publish("", "unread", bytes(200_000))
        eventually((peer.broker.data_dir / "scratch").exists)
        for handle in reversed(handles):
            sqs.delete_message(QueueUrl=url, ReceiptHandle=handle)
        eventually(lambda: depth(channel), lambda count: count == 0)


if __name__ == "__main__":
    main()
