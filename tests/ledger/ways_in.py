"""The ways in. Each is a connection that publishes a batch, and reports every confirm."""

import collections

import amqp

import mqtt_wire as wire
from client_host import BorrowedClient, LibraryClient
from deployment import REPLY_S, Refused, amqp_connection, api, one_write
from raw_stomp import RawStomp

# SQS sends to `queue`, and the others to amq.topic with `key`. `delay_ms` may be 0.
Target = collections.namedtuple("Target", "key queue delay_ms", defaults=(0,))


def urls_of(nodes):
    return [f"amqp://guest:guest@127.0.0.1:{node.ports['amqp']}" for node in nodes]


def sqs_client(node):
    # boto3 takes half a second to load.
    import boto3
    import botocore.config
    return boto3.session.Session().client(
        "sqs", endpoint_url=f"http://127.0.0.1:{node.ports['sqs']}", region_name="eu-west-1",
        aws_access_key_id="any", aws_secret_access_key="key",
        config=botocore.config.Config(retries={"max_attempts": 0}, read_timeout=REPLY_S))


def stomp_connection(node):
    stomp = RawStomp(node.ports["stomp"])
    stomp.socket.settimeout(REPLY_S)
    expect_frame(stomp.login(login="guest", passcode="guest"), "CONNECTED")
    return stomp


def expect_frame(frame, command):
    if not frame or frame.command != command:
        raise Refused(f"{frame} instead of {command}")
    return frame


def mqtt_connection(node, client_id, level, will=None):
    """Returns a connection with a persistent session, and whether that was present."""
    mqtt = wire.Connection(node.ports["mqtt"], level)
    mqtt.socket.settimeout(REPLY_S)
    present, code = mqtt.connect(client_id, clean=False, will=will,
                                 properties={"session-expiry": 3600})
    if code != 0:
        mqtt.close()
        raise Refused(f"CONNACK {code}")
    return mqtt, present


class WayIn:
    """One object serves all connections of a publisher. `nodes` begins with the one to use."""

    has_note = True
    # The broker recognises a message that is sent again.
    is_exactly_once = False
    # The client sends messages again without telling.
    resends_by_itself = False
    # The client does so once if a broker that keeps running closes its connection.
    resends_after_close = False

    @staticmethod
    def headers(target, message):
        return {"note": message.note} | ({"x-delay": target.delay_ms} if target.delay_ms else {})

    def open(self, nodes):
        self.node = nodes[0]

    def close(self):
        """This may follow a failed open()."""


class Confirms(WayIn):
    def open(self, nodes):
        self.connection = amqp_connection(nodes[0].ports["amqp"])
        self.channel = self.connection.channel()
        self.select()

    def select(self):
        self.count, self.unconfirmed, self.acked = 0, {}, []
        self.channel.confirm_select()
        self.channel.events["basic_ack"].add(lambda *tags: self.acked.extend(self.take(*tags)))
        self.channel.events["basic_nack"].add(self.take)

    def take(self, tag, multiple):
        return [self.unconfirmed.pop(one) for one in list(self.unconfirmed)
                if one == tag or (multiple and one < tag)]

    def write(self, target, message):
        # CC matches no binding, but makes a copy if a mover lets the default exchange route it.
        headers = self.headers(target, message) | {"CC": ["first"]}
        self.channel.basic_publish(
            amqp.Message(message.body, delivery_mode=2, application_headers=headers),
            "amq.topic", target.key)

    def publish(self, target, batch, confirm):
        for message in batch:
            self.count += 1
            self.unconfirmed[self.count] = message
            self.write(target, message)
        while self.unconfirmed:
            self.connection.drain_events(timeout=REPLY_S)
            while self.acked:
                confirm(self.acked.pop(0))

    def close(self):
        self.connection.collect()


class Transactions(Confirms):
    def select(self):
        self.channel.tx_select()

    def publish(self, target, batch, confirm):
        for message in batch:
            self.write(target, message)
        self.channel.tx_commit()
        for message in batch:
            confirm(message)


class MqttQos1(WayIn):
    def open(self, nodes):
        self.mqtt, _ = mqtt_connection(nodes[0], "writer", 5)

    def publish(self, target, batch, confirm):
        for at, message in enumerate(batch):
            self.mqtt.send(self.mqtt.publish_bytes(wire.Message(
                target.key, message.body, 1, False, at + 1,
                {"user-property": ("note", message.note)})))
        for _ in batch:
            reply = self.mqtt.expect(wire.PUBACK)
            if (reply.body + b"\0")[2] < 0x80:
                confirm(batch[reply.packet_id - 1])

    def close(self):
        self.mqtt.close()


class MqttQos2(MqttQos1):
    """It speaks MQTT 3.1.1, in which a rejected publish must be sent again. It has a will."""

    has_note = False
    is_exactly_once = True

    def __init__(self):
        self.releasing = set()

    def open(self, nodes):
        self.mqtt, _ = mqtt_connection(nodes[0], "writer", 4, wire.Message("will", "offline"))
        for packet_id in self.releasing:
            self.mqtt.send(wire.acknowledgement(wire.PUBREL, packet_id))

    def publish(self, target, batch, confirm):
        waiting = {message.number % 65_535 + 1: message for message in batch}
        with one_write(self.mqtt.socket):
            for packet_id, message in waiting.items():
                self.mqtt.send(self.mqtt.publish_bytes(
                    wire.Message(target.key, message.body, 2, False, packet_id)))
        while waiting or self.releasing:
            reply = self.mqtt.read()
            if reply.type == wire.PUBREC:
                confirm(waiting.pop(reply.packet_id))
                self.releasing.add(reply.packet_id)
                self.mqtt.send(wire.acknowledgement(wire.PUBREL, reply.packet_id))
            else:
                self.releasing.remove(reply.packet_id)


class Stomp(WayIn):
    def open(self, nodes):
        self.stomp = stomp_connection(nodes[0])

    def destination(self, target):
        return f"/exchange/amq.topic/{target.key}"

    def publish(self, target, batch, confirm):
        for at, message in enumerate(batch):
            self.stomp.send("SEND", {"destination": self.destination(target),
                                     "persistent": True, "receipt": at,
                                     **self.headers(target, message)}, message.body)
        for _ in batch:
            confirm(batch[int(expect_frame(self.stomp.read(), "RECEIPT").headers["receipt-id"])])

    def close(self):
        self.stomp.close()


class Sqs(WayIn):
    # A node repeats the request at the queue's next leader.
    resends_by_itself = True

    def open(self, nodes):
        self.sqs = sqs_client(nodes[0])

    def publish(self, target, batch, confirm):
        entries = [{"Id": str(at), "MessageBody": message.body.decode(),
                    "DelaySeconds": 1 if target.delay_ms else 0,
                    "MessageAttributes": {
                        "note": {"DataType": "String", "StringValue": message.note}}}
                   for at, message in enumerate(batch)]
        url = self.sqs.get_queue_url(QueueName=target.queue)["QueueUrl"]
        for one in self.sqs.send_message_batch(QueueUrl=url, Entries=entries).get("Successful", []):
            confirm(batch[int(one["Id"])])


class Http(WayIn):
    def publish(self, target, batch, confirm):
        for message in batch:
            reply = api(self.node, "POST", "/exchanges/%2F/amq.topic/publish", {
                "routing_key": target.key, "payload": message.body.decode(),
                "payload_encoding": "string",
                "properties": {"delivery_mode": 2, "headers": self.headers(target, message)}})
            if reply["routed"]:
                confirm(message)


class NetworkClient(WayIn):
    resends_by_itself = True
    client = None

    def open(self, nodes):
        self.client = LibraryClient(urls_of(nodes))

    def publish(self, target, batch, confirm):
        messages = [(message.body, self.headers(target, message)) for message in batch]
        confirmed = self.client.publish("amq.topic", target.key, messages)
        for at in confirmed:
            confirm(batch[at])
        if not confirmed:
            raise Refused("nothing is confirmed")

    def close(self):
        client, self.client = self.client, None
        client.close()


class EmbeddedClient(NetworkClient):
    resends_by_itself = False
    resends_after_close = True

    def open(self, nodes):
        self.client = BorrowedClient(nodes[0])


WAYS_IN = {"confirms": Confirms, "transactions": Transactions, "mqtt-qos1": MqttQos1,
           "mqtt-qos2": MqttQos2, "stomp": Stomp, "sqs": Sqs, "http": Http,
           "client": NetworkClient, "embedded": EmbeddedClient}
