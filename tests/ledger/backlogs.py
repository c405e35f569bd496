"""The backlogs, which rest in a queue of their own while the event happens."""

import collections
import itertools
import time

from backups import Copy
from clients import BATCH, Consumer, Publisher, Reconnecting
from deployment import api, ctl, eventually
from deletions import PREFIX, RACING_WAYS, Race
from ledger import Delivery, Message, Promises
from login_services import HttpService
from movers import Operator
from queues import clear_policy, set_policy
from scripts import SCRIPTS
from ways_in import Confirms, Target
from ways_out import Acks, Gets

QUEUE = "backlog"
FIRST_NUMBER = 1_000_001
# The broker stores the two largest sizes in pieces. Together the messages outgrow the journal, so
# the oldest ones move to RocksDB, and the shard's log is shortened.
SIZES = (10, 300, 300_000, 10, 3000, 20_000, 900_000)
COUNT = 70
# So many requeues move a message to the tail of its queue.
REQUEUES = 6


class UnlimitedAcks(Acks):
    prefetch = 0


class Picker(Reconnecting):
    """It acknowledges every other message, requeues a few repeatedly, and holds the rest."""

    def __init__(self, nodes, ledger):
        super().__init__(UnlimitedAcks(QUEUE), nodes, ledger)
        self.requeues = collections.Counter()

    def wants(self, number):
        return number % 2 == 0 or (number % 14 == 11 and self.requeues[number] < REQUEUES)

    def is_done(self):
        return not any(self.wants(entry.message.number) for entry in self.ledger.outstanding())

    def step(self):
        asked_at = self.ledger.now()
        while not self.is_done() and (deliveries := self.way.receive()):
            entry = self.ledger.entry_of(deliveries[0].body)
            if not entry or not self.wants(entry.message.number):
                continue
            if entry.message.number % 2 == 0:
                self.ledger.delivered(deliveries[0], len(self.failures), asked_at)
                self.ledger.settled(self.way.acknowledge(deliveries))
            else:
                self.requeues[entry.message.number] += 1
                self.way.channel.basic_reject(deliveries[0].receipt.delivery_tag, requeue=True)

    def leave(self):
        self.way.channel.close()
        self.ledger.settled(self.way.acked)


class PlainGets(Gets):
    def select(self):
        pass


class Holder(Reconnecting):
    """It takes some jobs at one node, and keeps them. Once started, it acknowledges them."""

    def __init__(self, node, ledger, count):
        super().__init__(PlainGets(QUEUE), [node], ledger)
        self.jobs, self.acked = [], []
        # The broker has confirmed the removal of so many bytes.
        self.freed = 0
        eventually(lambda: self.attempt(lambda: self.take(count)) or len(self.jobs) == count,
                   "a worker has its jobs")

    def take(self, count):
        while len(self.jobs) < count and (deliveries := self.way.receive()):
            self.jobs += deliveries

    def disconnect(self):
        self.jobs = []
        self.acked = []
        super().disconnect()

    def step(self):
        if not self.jobs:
            self.stopping.set()
            self.way.channel.close()
            self.ledger.settled(self.acked)
            self.freed = sum(len(job.body) for job in self.acked)
            return
        job = self.jobs.pop(0)
        # A new leader may have given the job to the reader before it learned of this worker.
        if (entry := self.ledger.entry_of(job.body)) and not entry.first_seen_at:
            self.ledger.delivered(job, "of a worker", self.ledger.now())
            self.acked.append(job)
        self.way.channel.basic_ack(job.receipt.delivery_tag)
        time.sleep(0.005)

    def requeue(self):
        for job in self.jobs:
            self.way.channel.basic_reject(job.receipt.delivery_tag, requeue=True)
        self.way.channel.close()
        self.disconnect()


class Backlog:
    """This one is empty."""

    def __init__(self, scenario):
        self.scenario = scenario
        self.threads = []

    def prepare(self):
        """This precedes the traffic."""

    def before_event(self):
        pass

    def after_event(self):
        pass

    def start_reader(self):
        reader = Consumer(Acks(QUEUE), self.scenario.deployment.nodes, self.ledger)
        reader.hurries = True
        self.scenario.consumers.append(reader)
        reader.start()
        return reader


class OldBacklog(Backlog):
    """It has small and large messages, with gaps between them, in the journal and in RocksDB."""

    def prepare(self):
        scenario, nodes = self.scenario, self.scenario.deployment.nodes
        self.ledger = scenario.ledger.split_off(
            QUEUE, Promises(keeps_acks=len(nodes) == 1, keeps_order=False))
        scenario.ledgers.append(self.ledger)
        scenario.declare(QUEUE, 1)
        scenario.bind(QUEUE, QUEUE)
        scenario.deployment.await_agreement()
        publisher = Publisher(Confirms(), nodes, self.ledger, scenario.random)
        publisher.messages = map(Message, itertools.count(FIRST_NUMBER), itertools.cycle(SIZES))
        picker = Picker(nodes, self.ledger)
        while publisher.confirmed < COUNT:
            publisher.publish_now(Target(QUEUE, QUEUE), publisher.confirmed + 1)
            eventually(lambda: picker.attempt(picker.step) or picker.is_done()
                       or self.ledger.faults, "the backlog is delivered")
        picker.attempt(picker.leave)
        picker.disconnect()
        publisher.disconnect()

    def after_event(self):
        scenario, ledger = self.scenario, self.ledger
        if scenario.place.replicates and scenario.event.interrupts:
            # A consumer reads the leader's replica, so only a backup shows what the victim has.
            copy = Copy(scenario, [ledger])
            eventually(lambda: copy.take(scenario.victim), "the victim has its replicas")
            copy.check()
        self.start_reader()


class LimitedBacklog(Backlog):
    """The victim leads its queue, which has a limit with drop-head that must drop nothing."""

    makes_no_copies = True

    def create(self, policy):
        scenario, nodes = self.scenario, self.scenario.deployment.nodes
        self.others = [node for node in nodes if node is not scenario.victim]
        self.ledger = scenario.ledger.split_off(QUEUE, Promises(
            makes_no_copies=self.makes_no_copies, keeps_acks=False, keeps_order=False))
        scenario.ledgers.append(self.ledger)
        self.numbers = itertools.count(FIRST_NUMBER)
        self.publisher = Publisher(Confirms(), self.others, self.ledger, scenario.random)
        self.declare(scenario.victim, QUEUE)
        set_policy(scenario.victim, QUEUE, policy)

    def declare(self, node, queue):
        self.scenario.declare_at(node, queue)
        self.scenario.bind(queue, queue)
        self.scenario.deployment.await_agreement()

    def aim(self, size, queue=QUEUE):
        self.publisher.messages = map(Message, self.numbers, itertools.repeat(size))
        self.publisher.target = Target(queue, queue)

    def publish(self, count, size, queue=QUEUE):
        self.aim(size, queue)
        return self.publisher.publish_now(self.publisher.target, self.publisher.confirmed + count)

    def await_replicas(self):
        ctl(self.scenario.victim, "await_online_quorum_plus_one")

    def read(self, held=()):
        """Returns the reader when it has all but the `held` deliveries, or gets no more."""
        reader, bodies = self.start_reader(), {job.body for job in held}
        received, quiet_since = 0, time.monotonic()
        while (any(entry.message.body not in bodies for entry in self.ledger.outstanding())
               and not self.ledger.faults
               and time.monotonic() < quiet_since + self.scenario.quiet_s):
            if received != reader.received:
                received, quiet_since = reader.received, time.monotonic()
            time.sleep(0.05)
        return reader


class AckedBacklog(LimitedBacklog):
    """A worker acknowledges jobs during the event, and new messages then take their room."""

    limit = 6_000_000
    jobs = 40
    job_size = size = 50_000

    def prepare(self):
        self.create({"max-length-bytes": self.limit})
        self.publish(self.jobs, self.job_size)
        self.worker = Holder(self.others[0], self.ledger, self.jobs)
        self.threads = [self.worker]
        self.fill()
        self.await_replicas()

    def room(self):
        """The limit also has room for every held job and every resend, as the manual advises."""
        sent = sum(entry.sends * len(entry.message.body) for entry in self.ledger.entries.values())
        return self.limit - sent + self.worker.freed

    def fill(self):
        self.aim(self.size)
        eventually(lambda: self.room() < (BATCH + 1) * self.size
                   or self.publisher.attempt(self.publisher.step), "the backlog is nearly full")

    def before_event(self):
        self.worker.start()

    def after_event(self):
        self.worker.join()
        self.fill()
        self.start_reader()


class UnevenBacklog(AckedBacklog):
    """The worker's jobs are larger than the other messages, so no average tells their size."""

    job_size, size = 80_000, 20_000


class HeldBacklog(LimitedBacklog):
    """A worker holds jobs from the middle of the queue, which is paged out after the event."""

    def __init__(self, scenario):
        super().__init__(scenario)
        # The queues may keep an eighth of this in memory.
        for node in scenario.deployment.nodes:
            node.settings.append("vm_memory_high_watermark.absolute=100MB")

    def prepare(self):
        self.create({"max-length": 100_000})
        self.publish(80, 10_000)
        # The claim of this worker makes a new leader read the head before the victim claims more.
        early = Holder(self.others[0], self.ledger, 1)
        leaving = Holder(self.others[0], self.ledger, 30)
        self.threads = [early, Holder(self.scenario.victim, self.ledger, 40)]
        leaving.attempt(leaving.requeue)
        self.await_replicas()

    def after_event(self):
        self.publish(160, 100_000)
        self.read([job for worker in self.threads for job in worker.jobs])
        for worker in self.threads:
            worker.start()
            worker.join()


class CrowdedBacklog(LimitedBacklog):
    """Operators move messages to the full queue, in which some jobs wait for a retry."""

    makes_no_copies = False

    def prepare(self):
        self.create({"max-length": 20, "delayed-retry-type": "all", "delayed-retry-min": 3_600_000})
        self.ledger.removed(self.publish(BATCH, 10), "a retry in an hour", may_return=True)
        worker = Holder(self.scenario.victim, self.ledger, BATCH)
        worker.attempt(worker.requeue)
        # Either node may become the leader, and its own move arrives first.
        self.sources = [f"surplus-{node.name}" for node in self.others]
        for node, source in zip(self.others, self.sources):
            self.declare(node, source)
            self.publish(40, 300, source)
            self.threads.append(Operator(self.scenario, "move_messages", source, QUEUE))
            self.threads[-1].nodes = [node]
        self.await_replicas()
        for operator in self.threads:
            operator.start()

    def after_event(self):
        scenario = self.scenario
        clear_policy(scenario.node, QUEUE)
        eventually(lambda: all(scenario.deployment.lengths()[one] == 0 for one in self.sources),
                   "the surplus has moved")
        for thread in (*self.threads, self.read()):
            thread.stop()
        # Only a deletion removes the waiting jobs.
        api(scenario.node, "DELETE", f"/queues/%2F/{QUEUE}")


class DeletedBacklog(Backlog):
    """Each message has a queue of its own, which a janitor deletes as empty at the same moment."""

    def prepare(self):
        scenario = self.scenario
        self.ledger = scenario.ledger.split_off(PREFIX, Promises(
            makes_no_copies=False, keeps_acks=False, keeps_order=False))
        scenario.ledgers.append(self.ledger)
        numbers = itertools.count(FIRST_NUMBER)
        self.threads = self.clients(numbers)

    def clients(self, numbers):
        return [Race(self.scenario, way(), self.ledger, numbers) for way in RACING_WAYS]

    def before_event(self):
        for race in self.threads:
            race.start()
        eventually(lambda: all(race.confirmed for race in self.threads), "each way has won a race")

    def after_event(self):
        for race in self.threads:
            race.stop()
        eventually(self.collect, "the queues of the races are gone")

    def collect(self):
        """Takes the messages of the remaining queues. Returns true if no queue is left."""
        node = self.scenario.node
        queues = [name for name in self.scenario.deployment.lengths() if name.startswith(PREFIX)]
        for queue in queues:
            for one in api(node, "POST", f"/queues/%2F/{queue}/get",
                           {"count": 10, "ackmode": "ack_requeue_true", "encoding": "auto"}):
                delivery = Delivery(one["payload"].encode(), one["properties"]["headers"]["note"])
                self.ledger.delivered(delivery, queue, self.ledger.now())
            api(node, "DELETE", f"/queues/%2F/{queue}")
        return not queues


class ScriptedBacklog(DeletedBacklog):
    """Scripts purge and delete queues without awaiting the replies."""

    login = {}

    def clients(self, numbers):
        return [script(self.scenario, self.ledger, numbers, self.login) for script in SCRIPTS]


class BackendScriptedBacklog(ScriptedBacklog):
    """The scripts need their permissions from an HTTP service."""

    login = {"userid": "bob", "password": "pw-bob"}

    def __init__(self, scenario):
        super().__init__(scenario)
        service = HttpService()
        service.answer = lambda kind, fields: "allow"
        for node in scenario.deployment.nodes:
            node.settings += ["auth_backends.1=internal", "auth_backends.2=http", *service.settings]


BACKLOGS = {"none": Backlog, "old": OldBacklog, "acked": AckedBacklog, "uneven": UnevenBacklog,
            "held": HeldBacklog, "crowded": CrowdedBacklog, "deleted": DeletedBacklog,
            "scripts": ScriptedBacklog, "backend-scripts": BackendScriptedBacklog}
