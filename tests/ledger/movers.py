"""The movers, which take messages from the publisher's queue, `first`, to the consumer's."""

import contextlib
import json
import time
import urllib.request

import amqp

from clients import Reconnecting
from deployment import REPLY_S, Deployment, api, ctl, eventually, one_write
from queues import clear_policy, expire_unused, set_policy
from ways_in import Target, urls_of
from ways_out import PREFETCH, Acks, Gets, Transactions, WayOut

TO_LAST = {"dead-letter-exchange": "amq.topic", "dead-letter-routing-key": "out"}
SOON_FULL = {"max-length": 15, "overflow": "reject-publish"}
HERE = "amqp://"
# No consumer has room for so many messages. The client library's prefetch count is 100.
BEYOND_PREFETCH = 250


class Worker(Reconnecting):
    """It calls `handle` with its channel, each message of `first`, and whether it has seen that."""

    def __init__(self, scenario, way, handle):
        super().__init__(way("first"), scenario.deployment.nodes, scenario.ledger)
        self.handle = handle
        self.seen = set()

    def step(self):
        for delivery in self.way.receive():
            is_known = delivery.body in self.seen
            self.seen.add(delivery.body)
            self.handle(self.way.channel, delivery.receipt, is_known)


class Operator(Reconnecting):
    """It repeats a command of `leveret ctl`."""

    def __init__(self, scenario, *words):
        super().__init__(WayOut(None), scenario.deployment.nodes, scenario.ledger)
        self.words = words

    def step(self):
        ctl(self.way.node, *self.words)
        time.sleep(0.1)


class MoveTasks(Reconnecting):
    """It starts one SQS move task after the other."""

    def __init__(self, scenario, source, destination):
        super().__init__(WayOut(None), scenario.deployment.nodes, scenario.ledger)
        self.source, self.destination = (f"arn:aws:sqs:us-east-1:000000000000:{name}"
                                         for name in (source, destination))

    def call(self, action, **fields):
        """Debian's boto3 is older than these actions."""
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.way.node.ports['sqs']}/",
            json.dumps({"SourceArn": self.source, **fields}).encode(),
            {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"})
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(request, timeout=REPLY_S) as reply:
            return json.load(reply)

    def step(self):
        tasks = self.call("ListMessageMoveTasks").get("Results", [])
        if not any(task["Status"] == "RUNNING" for task in tasks):
            self.call("StartMessageMoveTask", DestinationArn=self.destination)
        time.sleep(0.1)


def reject(channel, message, _is_known):
    channel.basic_reject(message.delivery_tag, requeue=False)


def forward(channel, message, _is_known, key="out"):
    with one_write(channel.connection.sock):
        channel.basic_publish(message, "amq.topic", key)
        channel.basic_ack(message.delivery_tag)
        channel.send_method(amqp.spec.Tx.Commit)
    channel.wait(amqp.spec.Tx.CommitOk)


class Mover:
    """This one moves nothing: the publisher writes to the consumer's queue."""

    has_first_queue = False
    keeps_order = True
    # A failure can repeat a message even on a single node.
    is_at_least_once = False
    # The test interrupts it, whatever the event is.
    is_restarted = False

    def __init__(self, scenario):
        self.scenario = scenario
        self.node = scenario.node
        self.threads = []

    def prepare(self):
        """Returns the publisher's target. The test starts `threads` afterwards."""
        return Target("out", self.scenario.last)

    def release(self, node):
        """Makes the messages readable that wait for this mover in a restored backup."""

    def after_event(self):
        pass

    @contextlib.contextmanager
    def workers_paused(self):
        with contextlib.ExitStack() as pauses:
            for thread in self.threads:
                if isinstance(thread, Worker):
                    pauses.enter_context(thread.paused())
            yield

    def set_parameter(self, component, value):
        api(self.node, "PUT", f"/parameters/{component}/%2F/mover",
            {"value": {"reconnect-delay": 1, **value}})


class Delays(Mover):
    keeps_order = False

    def prepare(self):
        api(self.node, "PUT", "/exchanges/%2F/delayed", {
            "type": "x-delayed-message", "durable": True,
            "arguments": {"x-delayed-type": "fanout"}})
        api(self.node, "POST", "/bindings/%2F/e/amq.topic/e/delayed", {"routing_key": "in"})
        self.scenario.bind(self.scenario.last, "in", "delayed")
        return Target("in", self.scenario.last, 300)


class FederatedExchange(Mover):
    is_at_least_once = True

    def prepare(self):
        api(self.node, "PUT", "/exchanges/%2F/federated", {"type": "topic", "durable": True})
        self.scenario.bind(self.scenario.last, "in", "federated")
        self.set_parameter("federation-upstream", {"uri": HERE, "exchange": "amq.topic"})
        api(self.node, "PUT", "/policies/%2F/federated",
            {"pattern": "^federated$", "definition": {"federation-upstream": "mover"}})
        eventually(lambda: any(
            one["routing_key"] == "in"
            for one in api(self.node, "GET", "/exchanges/%2F/amq.topic/bindings/source")
        ) and api(self.node, "GET", "/federation-links")[0]["status"] == "running", "the link runs")
        return Target("in", None)


class Drain(Mover):
    """The publisher writes to another broker."""

    is_at_least_once = True

    def prepare(self):
        scenario = self.scenario
        old = scenario.add_deployment(Deployment(scenario.directory / "old"))
        old.start()
        api(old.nodes[0], "PUT", f"/queues/%2F/{scenario.last}", {"durable": True})
        api(old.nodes[0], "POST", f"/bindings/%2F/e/amq.topic/q/{scenario.last}",
            {"routing_key": "out"})
        scenario.publisher.disconnect()
        scenario.publisher.nodes = old.nodes
        self.connect(old.nodes)
        return super().prepare()

    def connect(self, old_nodes):
        self.threads = [Operator(self.scenario, "drain", "--from", urls_of(old_nodes)[0] + "/%2F")]


class RemoteShovel(Drain):
    """The other broker runs a shovel, which outlives its destination."""

    def connect(self, old_nodes):
        self.node = old_nodes[0]
        self.set_parameter("shovel", {"src-uri": HERE, "src-queue": self.scenario.last,
                                      "dest-uri": urls_of(self.scenario.deployment.nodes),
                                      "dest-exchange": "amq.topic", "dest-exchange-key": "out"})


class FromFirst(Mover):
    has_first_queue = True

    def prepare(self):
        self.scenario.declare("first", 0, is_entry=True)
        self.scenario.bind("first", "in")
        self.connect()
        return Target("in", "first")


class DeadLetters(FromFirst):
    def connect(self):
        set_policy(self.node, "first", TO_LAST)
        self.threads = [Worker(self.scenario, Acks, reject)]


class Expiry(FromFirst):
    def connect(self):
        set_policy(self.node, "first", {"message-ttl": 100, **TO_LAST})


class WaitingDeadLetters(FromFirst):
    """The consumer's queue rejects at-least-once dead letters until the event is over."""

    keeps_order = False
    is_at_least_once = True

    def __init__(self, scenario):
        super().__init__(scenario)
        # By default, an MQTT subscriber has room for all messages, so that none would wait.
        for node in scenario.deployment.nodes:
            node.settings.append(f"mqtt.prefetch={PREFETCH}")

    def connect(self):
        set_policy(self.node, self.scenario.last, SOON_FULL | {"max-length": 0})
        set_policy(self.node, "first", {"message-ttl": 0, "overflow": "reject-publish",
                                        "dead-letter-strategy": "at-least-once", **TO_LAST})
        self.scenario.is_under_way = lambda: True

    def after_event(self):
        # A consumer with room gets messages despite the limit, and then `first` may expire.
        with self.scenario.consumer.paused():
            ledger = self.scenario.ledger
            eventually(lambda: len(ledger.outstanding()) > BEYOND_PREFETCH or ledger.faults,
                       "dead letters wait")
            expire_unused(self.node, "^first$")
        assert "first" in self.scenario.deployment.lengths(), "the dead letters' queue has expired"
        clear_policy(self.node, self.scenario.last)

    def release(self, node):
        set_policy(node, self.scenario.last, {"max-length": 1_000_000})
        eventually(lambda: not api(node, "GET", "/queues/%2F/first").get("messages_dlx"),
                   "no dead letter waits")


class Retries(FromFirst):
    keeps_order = False

    def connect(self):
        set_policy(self.node, "first",
                   {"delayed-retry-type": "all", "delayed-retry-min": 100, **TO_LAST})
        self.threads = [Worker(self.scenario, Acks, lambda channel, message, is_known:
                               channel.basic_reject(message.delivery_tag, requeue=not is_known))]


class Results(FromFirst):
    """A worker publishes each job's result, and acknowledges the job, in one transaction."""

    def connect(self):
        self.threads = [Worker(self.scenario, Transactions, forward)]


class PolledResults(FromFirst):
    """The worker uses basic.get, and begins at the node that has its jobs."""

    def connect(self):
        worker, home = Worker(self.scenario, Gets, forward), self.scenario.place.homes[0]
        worker.nodes = worker.nodes[home:] + worker.nodes[:home]
        self.threads = [worker]


class RejectedResults(Results):
    """The consumer's queue is soon full, so that commits fail."""

    keeps_order = False

    def connect(self):
        set_policy(self.node, self.scenario.last, SOON_FULL)
        super().connect()


class Move(FromFirst):
    def connect(self):
        self.threads = [Operator(self.scenario, "move_messages", "first", self.scenario.last)]


class RejectedMove(FromFirst):
    """Until the event is over, the target is full, and would drop a message for a publish."""

    keeps_order = False

    def connect(self):
        # The consumer's queue cannot have this limit, because a requeue would rightly overflow it.
        self.scenario.declare("full", 1)
        set_policy(self.node, "full", SOON_FULL | {"overflow": "drop-head"})
        self.threads = [Operator(self.scenario, "move_messages", "first", "full")]
        self.scenario.is_under_way = lambda: self.scenario.deployment.lengths()["full"]

    def after_event(self):
        clear_policy(self.node, "full")
        self.threads.append(Operator(self.scenario, "move_messages", "full", self.scenario.last))
        self.threads[-1].start()


class Redrive(FromFirst):
    """Each message dies once, and returns to `first`."""

    keeps_order = False

    def connect(self):
        self.scenario.declare("dead", 1)
        set_policy(self.node, "first",
                   {"dead-letter-exchange": "", "dead-letter-routing-key": "dead"})
        self.threads = [Worker(self.scenario, Transactions, self.handle),
                        Operator(self.scenario, "retry_messages", "dead")]

    @staticmethod
    def handle(channel, message, is_known):
        if is_known:
            return forward(channel, message, is_known)
        reject(channel, message, is_known)
        channel.tx_commit()


class Shovel(FromFirst):
    is_at_least_once = True
    key = "out"

    def connect(self):
        self.set_parameter("shovel", {"src-uri": HERE, "src-queue": "first", "dest-uri": HERE,
                                      "dest-exchange": "amq.topic", "dest-exchange-key": self.key})


class QueueShovel(Shovel):
    def connect(self):
        self.set_parameter("shovel", {"src-uri": HERE, "src-queue": "first", "dest-uri": HERE,
                                      "dest-queue": self.scenario.last})


class RejectedShovel(Shovel):
    """The consumer's queue is soon full, so that the shovel gets nacks."""

    keeps_order = False

    def connect(self):
        set_policy(self.node, self.scenario.last, SOON_FULL)
        super().connect()


class Parking(Shovel):
    """The shovel's messages are unroutable until the event is over."""

    keeps_order = False
    is_restarted = True
    key = "late"

    def connect(self):
        super().connect()
        self.scenario.is_under_way = lambda: self.scenario.deployment.lengths().get(
            "shovel-parked.mover")

    def after_event(self):
        eventually(lambda: self.scenario.bind(self.scenario.last, self.key) is None, "it is bound")
        self.scenario.deployment.await_agreement()
        eventually(lambda: ctl(self.node, "restart_shovel", "mover") or True, "the shovel restarts")


class FederatedQueue(FromFirst):
    is_at_least_once = True
    keeps_order = False

    def connect(self):
        self.set_parameter("federation-upstream", {"uri": HERE, "queue": "first"})
        set_policy(self.node, self.scenario.last, {"federation-upstream": "mover"})


class RoundTrip(FromFirst):
    """A worker sends each message on a detour, and passes it on when it is back in `first`."""

    keeps_order = False
    key = "detour"
    way = Transactions

    def connect(self):
        self.scenario.declare("detour", 1)
        self.scenario.bind("detour", "detour")
        self.threads = [Worker(self.scenario, self.way, self.handle)]
        self.lead_back()

    def lead_back(self):
        pass

    def handle(self, channel, message, is_known):
        forward(channel, message, is_known, "out" if is_known else self.key)


class NextJob(RoundTrip):
    key = "in"


class RejectedJob(RoundTrip):
    """The worker rejects each job once, and publishes it again. `detour` drops the dead letter."""

    is_at_least_once = True
    way = Acks

    def lead_back(self):
        set_policy(self.node, "detour", {"message-ttl": 0})
        set_policy(self.node, "first", TO_LAST | {"dead-letter-routing-key": "detour"})

    def handle(self, channel, message, is_known):
        if is_known:
            channel.basic_publish_confirm(message, "amq.topic", "out")
            return channel.basic_ack(message.delivery_tag)
        try:
            reject(channel, message, is_known)
            channel.basic_publish_confirm(message, "amq.topic", "in")
        except Exception:
            # Without a confirm, the worker may have had the only copy.
            ledger = self.scenario.ledger
            job = ledger.entry_of(bytes(message.body)).message
            ledger.removed([job], "its worker", may_return=True)
            raise


class MoveBack(RoundTrip):
    def lead_back(self):
        self.threads.append(Operator(self.scenario, "move_messages", "detour", "first"))


class SqsMoveBack(RoundTrip):
    is_at_least_once = True

    def lead_back(self):
        # The source of a move task must be a dead-letter queue.
        set_policy(self.node, "first",
                   {"dead-letter-exchange": "", "dead-letter-routing-key": "detour"})
        self.threads.append(MoveTasks(self.scenario, "detour", "first"))


class ShovelBack(RoundTrip):
    is_at_least_once = True

    def lead_back(self):
        self.set_parameter("shovel", {"src-uri": HERE, "src-queue": "detour", "dest-uri": HERE,
                                      "dest-exchange": "amq.topic", "dest-exchange-key": "in"})


class FederationBack(RoundTrip):
    is_at_least_once = True

    def lead_back(self):
        self.set_parameter("federation-upstream", {"uri": HERE, "queue": "detour"})
        set_policy(self.node, "first", {"federation-upstream": "mover"})


MOVERS = {"none": Mover, "dead-letters": DeadLetters, "expiry": Expiry, "delays": Delays,
          "retries": Retries, "results": Results, "rejected-results": RejectedResults,
          "move": Move, "redrive": Redrive, "shovel": Shovel, "rejected-shovel": RejectedShovel,
          "parking": Parking, "federated-exchange": FederatedExchange,
          "federated-queue": FederatedQueue, "drain": Drain, "remote-shovel": RemoteShovel,
          "queue-shovel": QueueShovel, "polled-results": PolledResults,
          "rejected-move": RejectedMove,
          "waiting-dead-letters": WaitingDeadLetters,
          "next-job": NextJob, "rejected-job": RejectedJob,
          "move-back": MoveBack, "sqs-move-back": SqsMoveBack, "shovel-back": ShovelBack,
          "federation-back": FederationBack}
