"""A base for tests of shovels: a broker with the HTTP API, and queues of numbered messages."""

import pika

from management_api import ManagementCase
from polling import await_true

PERSISTENT = pika.BasicProperties(delivery_mode=2)


def numbered(first, end):
    return [str(number) for number in range(first, end)]


def publish(channel, queue, bodies, properties=PERSISTENT):
    for body in bodies:
        channel.basic_publish("", queue, body, properties)


def receive(channel, queue, count, **options):
    """Waits for `count` messages, and returns (method, properties, body) of each."""
    messages = []
    for message in channel.consume(queue, inactivity_timeout=240, **options):
        if message[0] is None:
            raise AssertionError(f"only {len(messages)} of {count} messages came to {queue}")
        channel.basic_ack(message[0].delivery_tag)
        messages.append(message)
        if len(messages) == count:
            break
    channel.cancel()
    return messages


def bodies(channel, queue, count):
    return [body.decode() for _, _, body in receive(channel, queue, count)]


class ShovelCase(ManagementCase):
    def setUp(self):
        super().setUp()
        self.open_channel()

    def open_channel(self):
        self.channel = self.connect().channel()
        self.channel.confirm_delivery()

    def declare(self, *queues, **arguments):
        for queue in queues:
            self.channel.queue_declare(queue, durable=True, arguments={
                "x-" + name.replace("_", "-"): value for name, value in arguments.items()})

    @staticmethod
    def value(**keys):
        """A key with the value None is left out."""
        keys = {"src_uri": "amqp://", "src_queue": "in", "dest_uri": "amqp://",
                "dest_queue": "out", "reconnect_delay": 0.1, **keys}
        return {key.replace("_", "-"): value for key, value in keys.items() if value is not None}

    def shovel(self, name="s", **keys):
        answer = self.ask("PUT", f"/parameters/shovel/%2F/{name}", {"value": self.value(**keys)})
        self.assertIn(answer.status, (201, 204), answer.text)

    def status(self, name="s"):
        return next((row for row in self.get("/shovels") if row["name"] == name), {})

    def wait(self, true):
        await_true(true, lambda: f"{self.get('/shovels')}\n{self.broker.log_text()}")

    def await_error(self, text, name="s"):
        self.wait(lambda: text in str(self.status(name)))

    def await_running(self, name="s"):
        self.wait(lambda: self.status(name).get("state") == "running")

    def ready(self, queue):
        return self.channel.queue_declare(queue, passive=True).method.message_count
