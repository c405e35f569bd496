"""A message races with the deletion of its queue as empty. At most one of them may succeed."""

import random
import time
from concurrent.futures import ThreadPoolExecutor

from pika.exceptions import ChannelClosedByBroker, NackError, UnroutableError

from kit_case import PERSISTENT, KitCase, request
from leveret_broker import main

ROUNDS = 60


class Races(KitCase):
    """Node 0 has the queues. They are unreplicated, so that no election can cancel a deletion."""

    def setUp(self):
        super().setUp()
        self.start("--like", "leveret", "--nodes", "3", "--set", "cluster.replicate=none")
        self.janitor = self.channel()
        self.connections = [self.channel(node).connection for node in range(3)]

    def sqs(self, node, action, **fields):
        return request(self.kit["nodes"][node]["sqs_url"], "POST", "/", fields,
                       {"X-Amz-Target": f"AmazonSQS.{action}",
                        "Content-Type": "application/x-amz-json-1.0"})

    def delete(self, queue, after_s=0):
        time.sleep(after_s)
        try:
            self.janitor.queue_delete(queue, if_empty=True)
        except ChannelClosedByBroker as error:
            self.assertEqual(406, error.reply_code)
            self.janitor = self.janitor.connection.channel()
            return False
        return True

    def race(self, send, ending=""):
        """`send` takes a node and a queue, and returns whether the broker accepted the message."""
        pauses = random.Random(1)
        self.janitor.queue_declare("control" + ending, durable=True)
        self.assertTrue(send(0, "control" + ending))
        with ThreadPoolExecutor(1) as pool:
            for number in range(ROUNDS):
                queue = f"jobs-{number}{ending}"
                self.janitor.queue_declare(queue, durable=True)
                deletion = pool.submit(self.delete, queue, pauses.uniform(0, 0.002))
                is_accepted = send(number % 3, queue)
                self.assertFalse(deletion.result() and is_accepted, f"{queue} has lost a message")

    def test_a_mandatory_publish(self):
        def send(node, queue):
            with self.connections[node].channel() as channel:
                channel.confirm_delivery()
                try:
                    channel.basic_publish("", queue, b"job", PERSISTENT, mandatory=True)
                except (NackError, UnroutableError):
                    return False
            return True

        self.race(send)

    def test_a_mandatory_publish_in_a_transaction(self):
        def send(node, queue):
            returns = []
            with self.connections[node].channel() as channel:
                channel.add_on_return_callback(lambda *returned: returns.append(returned))
                channel.tx_select()
                channel.basic_publish("", queue, b"job", PERSISTENT, mandatory=True)
                try:
                    channel.tx_commit()
                except ChannelClosedByBroker:
                    return False
                channel.connection.process_data_events(0)
            return not returns

        self.race(send)

    def sqs_sender(self, **fields):
        return lambda node, queue: self.sqs(
            node, "SendMessage", QueueUrl=queue, MessageBody="job", **fields)[0] == 200

    def test_an_sqs_send(self):
        self.race(self.sqs_sender())

    def test_a_delayed_sqs_send(self):
        self.race(self.sqs_sender(DelaySeconds=900))

    def test_a_send_to_a_fifo_queue(self):
        self.race(self.sqs_sender(MessageGroupId="g", MessageDeduplicationId="1"), ".fifo")

    def test_a_transient_message_in_flight_does_not_prevent_the_deletion(self):
        for queue in ("jobs", "jobs.fifo"):
            self.janitor.queue_declare(queue, durable=True)
            self.janitor.basic_publish("", queue, b"job")
            reply = self.sqs(0, "ReceiveMessage", QueueUrl=queue, VisibilityTimeout=900)[1]
            self.assertEqual(1, len(reply["Messages"]))
            self.assertTrue(self.delete(queue), queue)


if __name__ == "__main__":
    main()
