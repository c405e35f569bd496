"""Plays random histories of shovels and federation links, with what operators do besides crashes.

    LEVERET=BINARY python3 link_histories.py [--rounds N] [--steps N] [--links N] [--seed N]

The source is a test broker, whose clock makes outages last for hours. The destination is a real
broker. Every confirmed message must end at the destination or parked, and each fault may repeat at
most a prefetch of messages per link, apart from the progress that a crash or a restore undoes.
"""

import argparse
import collections
import json
import random
import shutil
import subprocess
import sys
import unittest
from urllib.parse import urlsplit

import pika

import leveret_broker
from kit_case import request
from link_peers import PERSISTENT, Leveret, Peer
from polling import eventually

PREFETCH = 5
SIZE_LIMIT = 2_000_000
HOUR_MS = 3_600_000
KINDS = ("quorum", "exchange", "stream", "federation", "classic")
# A restart requeues what a link holds, so the limit must leave room for the restarts of one step.
DELIVERY_LIMIT = 4


class Kit(Peer):
    """A test broker that times consumers out after 30 minutes."""

    def __init__(self, case, timeouts_close):
        rabbitmq = ["4.2", "--plugins", "rabbitmq_shovel,rabbitmq_federation"]
        profile = rabbitmq if timeouts_close else ["leveret"]
        process = leveret_broker.spawn(
            [leveret_broker.LEVERET, "test", "--like", *profile,
             "--set", "consumer_timeout=1800000", "--record-bytes", "1000000"],
            stdout=subprocess.PIPE)
        case.enterContext(process)
        case.addCleanup(process.terminate)
        self.kit = json.loads(process.stdout.readline())
        super().__init__(case, urlsplit(self.kit["amqp_url"]).port,
                         urlsplit(self.kit["http_url"]).port)

    def post(self, path, **body):
        status, reply = request(self.kit["http_url"], "POST", path, body,
                                {"Authorization": f"Bearer {self.kit['token']}"})
        self.case.assertLess(status, 300, reply)


class Link:
    """Moves the messages of the exchange `name` into the destination's queue `name`."""

    def __init__(self, name, kind, owner):
        self.name, self.kind, self.owner = name, kind, owner
        self.confirmed = set()
        self.arrived = collections.Counter()
        self.repeats_allowed = 0


class History:
    STEPS = ("outage", "full_queues", "alarm", "crash_source", "crash_destination",
             "change_parameters", "delete_destinations", "replace_streams", "restore_destination",
             "undeliverable_messages", "large_messages")

    def __init__(self, case, seed, links):
        self.case, self.random, self.count = case, random.Random(seed), 0
        self.source = Kit(case, timeouts_close=seed % 2 == 1)
        self.destination = Leveret(case, "destination", f"max_message_size={SIZE_LIMIT}")
        self.links = []
        for index in range(links):
            kind = KINDS[index % len(KINDS)]
            pulls = kind == "federation" or self.random.random() < 0.5
            self.links.append(Link(f"{kind}{index}", kind,
                                   self.destination if pulls else self.source))
        self.shovels = [link for link in self.links if link.kind != "federation"]
        for link in self.links:
            self.declare_source(link)
            self.declare_destination(link)
            self.define(link)
        eventually(self.states, lambda states: states == ["running"] * links)

    def states(self):
        return [row.get("state") or row["status"] for peer in (self.source, self.destination)
                for path in ("/shovels", "/federation-links") for row in peer.do("GET", path)]

    def declare_source(self, link):
        self.source.do("PUT", f"/exchanges/%2F/{link.name}", {"type": "topic", "durable": True})
        if link.kind in ("exchange", "federation"):
            return
        limit = {"x-delivery-limit": DELIVERY_LIMIT} if link.kind == "quorum" else {}
        self.source.do("PUT", f"/queues/%2F/{link.name}",
                       {"durable": True, "arguments": {"x-queue-type": link.kind, **limit}})
        self.source.do("POST", f"/bindings/%2F/e/{link.name}/q/{link.name}", {"routing_key": "#"})

    def declare_destination(self, link):
        there = self.destination
        there.do("PUT", f"/exchanges/%2F/{link.name}", {"type": "topic", "durable": True})
        there.do("PUT", f"/queues/%2F/{link.name}", {"durable": True})
        there.do("POST", f"/bindings/%2F/e/{link.name}/q/{link.name}", {"routing_key": "known"})

    def define(self, link):
        prefetch, delay = self.random.randint(2, PREFETCH), self.random.uniform(0.1, 0.3)
        if link.kind == "federation":
            link.owner.set("federation-upstream", link.name, {
                "uri": self.source.uri, "prefetch-count": prefetch, "reconnect-delay": 1})
            link.owner.do("PUT", f"/policies/%2F/{link.name}", {
                "pattern": f"^{link.name}$", "apply-to": "exchanges",
                "definition": {"federation-upstream": link.name}})
            return
        value = {"src-prefetch-count": prefetch, "reconnect-delay": delay}
        for key, peer in (("src-uri", self.source), ("dest-uri", self.destination)):
            is_local = peer is link.owner and self.random.random() < 0.7
            value[key] = "amqp://" if is_local else peer.uri
        if link.kind == "exchange":
            value.update({"src-exchange": link.name, "src-exchange-key": "#"})
        else:
            value.update({"src-queue": link.name, "src-predeclared": True})
        if link.kind == "stream":
            value["src-consumer-args"] = {"x-stream-offset": "first"}
        link.owner.set("shovel", link.name, value)

    def send(self, links=None, count=None, size=0, key="known"):
        channel = self.source.channel()
        for link in self.links if links is None else links:
            for _ in range(count or self.random.randint(1, 2 * PREFETCH)):
                self.count += 1
                name = f"{link.name} {self.count}"
                channel.basic_publish(link.name, key, name.ljust(size), PERSISTENT)
                link.confirmed.add(name)
        channel.connection.close()

    def fault(self):
        for link in self.links:
            link.repeats_allowed += PREFETCH

    def pass_hours(self):
        """More consumer timeouts pass than the delivery limit allows."""
        eventually(lambda: [row for row in self.source.do("GET", "/consumers")
                            if row["messages_unacknowledged"] and
                            not row["queue"]["name"].startswith("stream")], lambda rows: not rows)
        for _ in range(2 * DELIVERY_LIMIT):
            self.source.post("/test/clock", advance_ms=HOUR_MS)

    def outage(self):
        self.send()
        self.destination.broker.stop()
        self.send()
        self.pass_hours()
        self.destination.start()
        self.fault()

    def full_queues(self):
        self.destination.do("PUT", "/policies/%2F/full", {
            "pattern": "^[a-z]+[0-9]+$", "apply-to": "queues",
            "definition": {"max-length": 1, "overflow": "reject-publish"}})
        self.send()
        self.pass_hours()
        self.destination.do("DELETE", "/policies/%2F/full")
        self.fault()

    def alarm(self):
        self.destination.ctl("set_disk_free_limit", "100000GB")
        self.send()
        self.pass_hours()
        self.destination.ctl("set_disk_free_limit", "1MB")
        self.fault()

    def crash_source(self):
        self.send()
        for action in ("crash", "start"):
            self.source.post("/test/nodes/0", do=action)
        self.crashed(self.source)

    def crash_destination(self):
        self.send()
        self.destination.broker.kill()
        self.send()
        self.destination.start()
        self.crashed(self.destination)

    def crashed(self, peer):
        """How many messages a stream's stored offset lags depends on the machine's speed."""
        self.fault()
        for link in self.links:
            if link.kind == "stream" and link.owner is peer:
                link.repeats_allowed += len(link.confirmed)
            elif peer is self.source:
                # The source forgets the acknowledgements of its last 200 ms.
                link.repeats_allowed += 2 * PREFETCH

    def change_parameters(self):
        self.send()
        for link in self.links:
            self.define(link)
        self.send()
        self.fault()

    def delete_destinations(self):
        """An exchange drops what no binding matches, so federation is left out."""
        for link in self.shovels:
            self.destination.do("DELETE", f"/queues/%2F/{link.name}")
            if self.random.random() < 0.5:
                self.destination.do("DELETE", f"/exchanges/%2F/{link.name}")
        self.send(self.shovels)
        for link in self.shovels:
            self.declare_destination(link)
        self.fault()

    def replace_streams(self):
        """The queues are replaced too, while they are empty."""
        replaced = [link for link in self.shovels if link.kind != "exchange"]
        for link in replaced:
            self.source.do("DELETE", f"/queues/%2F/{link.name}")
            self.declare_source(link)
        self.send(replaced, count=self.random.randint(1, 6 * PREFETCH))
        self.fault()

    def restore_destination(self):
        """The copy has older offsets, and lacks the messages that have been collected since."""
        broker = self.destination.broker
        copy = self.destination.directory / "copy"
        broker.stop()
        shutil.copytree(broker.data_dir, copy)
        self.destination.start()
        self.send()
        self.settle()
        broker.stop()
        shutil.rmtree(broker.data_dir)
        copy.rename(broker.data_dir)
        self.destination.start()
        self.crashed(self.destination)

    def undeliverable_messages(self):
        self.send(self.shovels, count=1, key="unknown")
        some = self.random.sample(self.links, min(4, len(self.links)))
        self.send(some, count=1, size=SIZE_LIMIT + 1)
        self.send()
        self.fault()

    def large_messages(self):
        self.send(count=2, size=SIZE_LIMIT // 2)

    def collect(self, peer):
        """Takes all that has arrived or is parked. A body starts with the name of its link."""
        links = {link.name: link for link in self.links}
        with pika.BlockingConnection(pika.URLParameters(peer.uri)) as connection:
            channel = connection.channel()
            for queue in peer.do("GET", "/queues?columns=name,messages_ready"):
                name = queue["name"]
                if not queue["messages_ready"] or not (
                        "-parked." in name or (peer is self.destination and name in links)):
                    continue
                while (body := channel.basic_get(name, auto_ack=True)[2]) is not None:
                    text = body[:40].decode().rstrip()
                    links[text.split()[0]].arrived[text] += 1

    def missing(self):
        for peer in (self.source, self.destination):
            self.collect(peer)
        return sorted(name for link in self.links for name in link.confirmed - set(link.arrived))

    def settle(self):
        try:
            eventually(self.missing, lambda names: not names)
        except AssertionError as error:
            statuses = [peer.do("GET", "/shovels") for peer in (self.source, self.destination)]
            raise AssertionError(f"{error}\n{statuses}") from None

    def play(self, steps, say=print):
        order = []
        while len(order) < steps:
            order += self.random.sample(self.STEPS, len(self.STEPS))
        for step in order[:steps]:
            say(step)
            getattr(self, step)()
            self.settle()
            for link in self.links:
                self.case.assertLessEqual(link.arrived.total() - len(link.arrived),
                                          link.repeats_allowed, f"{link.name} after {step}")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--steps", type=int, default=22)
    parser.add_argument("--links", type=int, default=40)
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000))
    options = parser.parse_args()
    leveret_broker.faulthandler.cancel_dump_traceback_later()
    for seed in range(options.seed, options.seed + options.rounds):
        print(f"seed {seed}", flush=True)
        case = unittest.TestCase()
        try:
            History(case, seed, options.links).play(options.steps)
        except AssertionError as error:
            sys.exit(f"seed {seed}: {error}")
        finally:
            case.doCleanups()


if __name__ == "__main__":
    main()
