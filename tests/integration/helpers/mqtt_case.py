"""The base of the tests of MQTT on one broker."""

import queue

import paho.mqtt.client as paho

import mqtt_wire as wire
from management_api import ManagementCase
from mqtt_wire import HANGS_S, Message

LASTING = {"session-expiry": 3600}


class Device:
    """It has a Paho client, and a queue of what that receives."""

    def __init__(self, port, version=paho.MQTTv5, web=False, context=None):
        self.events = queue.Queue()
        self.client = paho.Client(protocol=version, transport="websockets" if web else "tcp")
        self.client.on_connect = lambda _, __, ___, code, *more: self.events.put(code)
        self.client.on_subscribe = lambda *_: self.events.put("subscribed")
        self.client.on_message = lambda _, __, message: self.events.put(message)
        self.client.ws_set_options("/ws" if version == paho.MQTTv5 else "/ws/")
        if context:
            self.client.tls_set_context(context)
        self.client.connect("127.0.0.1", port, keepalive=3600)
        self.client.loop_start()
        assert self.take() == 0

    def close(self):
        self.client.disconnect()
        self.client.loop_stop()

    def take(self):
        return self.events.get(timeout=HANGS_S)

    def subscribe(self, topic, qos):
        self.client.subscribe(topic, qos)
        assert self.take() == "subscribed"


class MqttCase(ManagementCase):
    durable = True
    settings = ("management.tcp.port=0", "management.tcp.ip=127.0.0.1",
                "mqtt.listeners.tcp.1=127.0.0.1:0", "web_mqtt.tcp.listener=127.0.0.1:0",
                "stomp.listeners.tcp.1=127.0.0.1:0")

    def port(self, protocol="mqtt"):
        listeners = self.get("/overview")["listeners"]
        return next(one["port"] for one in listeners if one["protocol"] == protocol)

    def restart_with(self, *settings):
        self.assertEqual(0, self.broker.stop())
        self.broker.settings += settings
        self.broker.start()

    def device(self, protocol="mqtt", **options):
        device = Device(self.port(protocol), web="web" in protocol, **options)
        self.addCleanup(device.close)
        return device

    def open(self, level=5):
        client = wire.Connection(self.port(), level)
        self.addCleanup(client.close)
        return client

    def client(self, name, level=5, present=False, **options):
        client = self.open(level)
        self.assertEqual((present, 0), client.connect(name, **options))
        return client

    def publish(self, client, topic, payload="x", retain=False, properties=None):
        """Publishes with QoS 1, and returns the reason code."""
        client.send(client.publish_bytes(Message(topic, payload, 1, retain, 7, properties)))
        return (client.expect(wire.PUBACK).body + b"\0")[2]

    def receive(self, client, acknowledges=True):
        message = client.message_of(client.expect(wire.PUBLISH))
        if message.qos == 1 and acknowledges:
            client.send(wire.acknowledgement(wire.PUBACK, message.packet_id))
        return message

    def is_closed(self, client, reason=None):
        if reason is not None:
            self.assertEqual(reason, client.expect(wire.DISCONNECT).body[0])
        self.assertRaises(ConnectionError, client.read)

    def disconnect(self, client, properties=None):
        body = b"\0" + client.properties(properties) if properties else b""
        client.send(wire.packet(wire.DISCONNECT, body))
        self.is_closed(client)

    def queues(self):
        return {one["name"]: one for one in self.get("/queues") if one["name"].startswith("mqtt-")}
