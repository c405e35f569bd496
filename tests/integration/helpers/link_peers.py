"""Brokers at the ends of shovels and federation links."""

import http.client
import json
import shutil
import subprocess
import tempfile
from pathlib import Path

import pika

from cluster_nodes import PortHolder, hang_up
from leveret_broker import LEVERET, Broker
from management_api import Answer, basic, quoted
from polling import GIVE_UP_S, eventually
from released import Release

PERSISTENT = pika.BasicProperties(delivery_mode=2)


class Peer:
    """One virtual host of a Leveret or a RabbitMQ, reached by AMQP and HTTP on loopback."""

    def __init__(self, case, port, http_port, vhost="/"):
        self.case, self.port, self.http_port, self.vhost = case, port, http_port, vhost
        self.path = quoted(vhost)
        self.uri = f"amqp://guest:guest@127.0.0.1:{port}/{self.path}"

    def ask(self, verb, path, body=None, user="guest"):
        """A user's password is the user's name."""
        connection = http.client.HTTPConnection("127.0.0.1", self.http_port)
        try:
            connection.request(
                verb, "/api" + path, None if body is None else json.dumps(body),
                {"Authorization": basic(user, user), "Content-Type": "application/json"})
            return Answer(connection.getresponse())
        finally:
            connection.close()

    def do(self, verb, path, body=None):
        answer = self.ask(verb, path, body)
        self.case.assertLess(answer.status, 300, f"{verb} {path}: {answer.text}")
        return answer.json if answer.text else None

    def new_vhost(self, name):
        self.do("PUT", f"/vhosts/{name}", {})
        self.do("PUT", f"/permissions/{name}/guest",
                dict.fromkeys(("configure", "write", "read"), ".*"))
        return Peer(self.case, self.port, self.http_port, name)

    def channel(self):
        connection = pika.BlockingConnection(pika.URLParameters(self.uri))
        self.case.addCleanup(hang_up, connection)
        channel = connection.channel()
        channel.confirm_delivery()
        return channel

    def set(self, component, name, value):
        self.do("PUT", f"/parameters/{component}/{self.path}/{name}", {"value": value})

    def federate(self, upstream, kind, **keys):
        """Federates the exchange "x" or the queue "q"."""
        self.set("federation-upstream", "up", {"uri": upstream.uri, "reconnect-delay": 1, **keys})
        self.do("PUT", f"/policies/{self.path}/federate", {
            "pattern": f"^{'x' if kind == 'exchanges' else 'q'}$", "apply-to": kind,
            "definition": {"federation-upstream-set": "all"}})

    def subscribe(self, key, **arguments):
        """Binds the queue "q" to the topic exchange "x", and returns the channel."""
        channel = self.channel()
        channel.exchange_declare("x", "topic", durable=True)
        channel.queue_declare("q", durable=True, arguments=arguments)
        channel.queue_bind("q", "x", key)
        return channel

    def links(self):
        return self.do("GET", f"/federation-links/{self.path}")

    def await_link(self, **fields):
        return eventually(self.links, lambda links: len(links) == 1 and
                          fields.items() <= links[0].items())[0]

    def await_federated_keys(self, *keys):
        """Waits until exactly these keys lead from "x" to the exchanges of links."""
        def read():
            return sorted(one["routing_key"] for one in self.do("GET", f"/bindings/{self.path}")
                          if one["source"] == "x" and one["destination"].startswith("federation"))
        eventually(read, lambda found: found == sorted(keys))

    def link_objects(self):
        return [one["name"] for kind in ("queues", "exchanges")
                for one in self.do("GET", f"/{kind}/{self.path}?columns=name")
                if one["name"].startswith("federation")]


def receive(channel, count=None, until=None):
    """Consumes "q" for `count` messages, or up to the body `until`."""
    messages = []
    for method, properties, body in channel.consume("q", inactivity_timeout=GIVE_UP_S):
        if method is None:
            raise AssertionError(f"only {len(messages)} arrived: {bodies(messages)!s:.2000}")
        channel.basic_ack(method.delivery_tag)
        messages.append((method, properties, body))
        if len(messages) == count or body == until:
            break
    channel.cancel()
    return messages


def bodies(messages):
    return [body for _, _, body in messages]


def numbers(count):
    return [str(number).encode() for number in range(count)]


def depth(channel, queue="q"):
    return channel.queue_declare(queue, passive=True).method.message_count


class Leveret(Peer):
    """A broker that keeps its data and its AMQP port through restarts."""

    def __init__(self, case, name, *settings, binary=LEVERET, stored=None):
        """`stored` names a released version, and its archive with the first data."""
        self.directory = Path(tempfile.mkdtemp(prefix="leveret-links-"))
        case.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        holder = PortHolder()
        case.addCleanup(holder.socket.close)
        self.broker = Broker(self.directory / "data", [
            f"listeners.tcp.default=127.0.0.1:{holder.number}", "management.tcp.ip=127.0.0.1",
            "management.tcp.port=0", f"cluster_name={name}", *settings])
        self.broker.binary = binary
        if stored:
            Release(stored[0]).unpack(stored[1], self.broker.data_dir)
        super().__init__(case, holder.number, None)
        case.addCleanup(self.end)
        self.start()

    def start(self):
        self.http_port = self.broker.start().http_port

    def end(self):
        if self.broker.process.returncode is None:
            self.case.assertEqual(0, self.broker.stop(), self.broker.log_text())
        self.broker.log.close()

    def ctl(self, *words, code=0):
        done = subprocess.run([LEVERET, "ctl", "--data-dir", str(self.broker.data_dir), *words],
                              capture_output=True, text=True)
        self.case.assertEqual(code, done.returncode, done.stdout + done.stderr)
        return done.stdout + done.stderr
