"""The events, which happen to one node, the victim, while messages are on their way."""

import signal
import time

import released
from backups import Copy
from deployment import api, ctl, eventually
from leveret_broker import LEVERET, suspend
from queues import expire_unused

# This outlasts the election of a new leader.
OUTAGE_S = 2.5
# This is long enough for the publisher and the mover to send something.
STALL_S = 0.3


class Event:
    # The victim's clients lose their connections.
    interrupts = False
    # What was not durable or replicated may be undone.
    is_failure = False
    needs_relays = False
    # This is false if the machine can only imitate the event.
    is_real = True

    def __init__(self, scenario):
        self.scenario = scenario

    def prepare(self, deployment):
        """This precedes the start of the nodes."""

    def happen(self, deployment, victim):
        time.sleep(0.3)

    def check(self):
        """This follows the end of the traffic."""


class Stop(Event):
    interrupts = True

    def happen(self, deployment, victim):
        self.end(victim)
        time.sleep(1 if deployment.cluster else 0)
        deployment.start([victim])

    def end(self, node):
        code = node.stop()
        assert code == 0, f"node {node.name} has stopped with {code}"


class RollingRestart(Stop):
    """Each node stops in turn, while the others have all messages, so every leader changes."""

    def happen(self, deployment, victim):
        first = deployment.nodes.index(victim)
        for node in deployment.nodes[first:] + deployment.nodes[:first]:
            ctl(node, "await_online_quorum_plus_one")
            self.scenario.publisher.burst()
            super().happen(deployment, node)


class Kill(Stop):
    is_failure = True

    def end(self, node):
        node.broker.kill()


class PowerCut(Kill):
    """All nodes lose what they have not synced."""

    def prepare(self, deployment):
        deployment.watch_syncs(self.scenario.seed)

    def happen(self, deployment, victim):
        self.cut(deployment)
        deployment.start(deployment.nodes)

    def cut(self, deployment):
        for node in deployment.nodes:
            node.broker.process.kill()
        for node in deployment.nodes:
            node.broker.process.wait()
            node.power.strike(torn=self.scenario.seed % 2 == 0)


class HangAndKill(Kill):
    """The victim hangs first, so it takes requests with it that it has never read."""

    def end(self, node):
        suspend(node.broker.process)
        time.sleep(STALL_S)
        super().end(node)


class StallAndPowerCut(PowerCut):
    """The disks stop syncing first, so whatever is confirmed too early is lost."""

    def prepare(self, deployment):
        super().prepare(deployment)
        deployment.control_syncs()

    def happen(self, deployment, victim):
        # With an odd seed, only the victim's replica is written, and the others go on without it.
        spares = self.scenario.place.replicates and self.scenario.seed % 2 == 1
        stalled = [node for node in deployment.nodes if not (spares and node is victim)]
        deployment.stall_syncs(stalled)
        time.sleep(STALL_S)
        self.cut(deployment)
        deployment.stall_syncs([])
        deployment.start(stalled)
        if spares:
            time.sleep(OUTAGE_S)
            deployment.start([victim])


class Repair(Kill):
    """The victim's journal is damaged, so it must get its replicas again."""

    def end(self, node):
        super().end(node)
        for path in (node.data / "journal").iterdir():
            with path.open("r+b") as file:
                file.write(b"\xff" * 4096)


class Upgrade(Stop):
    """All nodes stop, and start with this version."""

    is_failure = True

    def prepare(self, deployment):
        binary = released.previous_release().binary(self.scenario.directory)
        self.is_real = bool(binary)
        for node in deployment.nodes:
            node.binary = node.ctl_binary = binary or LEVERET

    def happen(self, deployment, victim):
        for node in sorted(deployment.nodes, key=lambda one: one is not victim):
            self.end(node)
            node.binary = node.ctl_binary = LEVERET
        deployment.start(deployment.nodes)


class Hang(Event):
    interrupts = is_failure = True

    def happen(self, deployment, victim):
        suspend(victim.broker.process)
        time.sleep(OUTAGE_S)
        victim.broker.process.send_signal(signal.SIGCONT)


class Partition(Event):
    """The connections to the victim, or to all nodes, go silent."""

    interrupts = is_failure = needs_relays = True

    def happen(self, deployment, victim):
        relays = [relay for node, relay in zip(deployment.nodes, deployment.cluster.relays)
                  if node is victim or self.scenario.seed % 2 == 0]
        end = time.monotonic() + OUTAGE_S
        while time.monotonic() < end:
            for relay in relays:
                relay.silence()
            time.sleep(0.002)
        for relay in relays:
            relay.cut()


class Backup(Event):
    def happen(self, deployment, victim):
        self.copies = []
        self.back_up(victim)
        self.back_up(victim)
        # Only a backup without traffic must have the very last commits.
        with self.scenario.consumer.paused():
            time.sleep(0.3)
            with self.scenario.publisher.paused():
                self.back_up(victim)

    def back_up(self, victim):
        self.copies.append(Copy(self.scenario, self.scenario.ledgers))
        self.copies[-1].take(victim)

    def check(self):
        for copy in self.copies:
            copy.check()


class Alarm(Event):
    def happen(self, deployment, victim):
        verb, on, off = (("set_vm_memory_high_watermark", "0.00001", "0.4"),
                         ("set_disk_free_limit", "900TB", "1MB"))[self.scenario.seed % 2]
        # The workers fall behind, so that they have jobs while the publisher is blocked.
        with self.scenario.mover.workers_paused():
            time.sleep(0.1)
            ctl(victim, verb, on)
            eventually(lambda: any(one.get("mem_alarm") or one.get("disk_free_alarm")
                                   for one in api(victim, "GET", "/nodes")), "the alarm is on")
        time.sleep(1)
        self.end_alarm(victim, verb, off)

    def end_alarm(self, victim, *command):
        ctl(victim, *command)

    def check(self):
        node = self.scenario.node
        eventually(lambda: api(node, "GET", "/health/checks/alarms"), "the alarm has ended")


class LongAlarm(Alarm):
    """The broker nacks the blocked publishes, or closes their connections."""

    interrupts = True

    def prepare(self, deployment):
        for node in deployment.nodes:
            node.settings.append("publisher_nack_timeout=300")


class AlarmAndStop(Alarm):
    """A restart ends the alarm, while requests are blocked."""

    interrupts = True

    def end_alarm(self, victim, *command):
        Stop(self.scenario).happen(self.scenario.deployment, victim)


class Maintenance(Event):
    """The victim refuses its clients, which must not make their queues count as unused."""

    interrupts = True

    def happen(self, deployment, victim):
        begin, end = (("stop_app", "start_app"),
                      ("enter_maintenance", "revive"))[self.scenario.seed % 2]
        ctl(victim, begin)
        if deployment.cluster or begin == "stop_app":
            # The queues of other nodes would rightly expire, and a stopped node takes no policy.
            time.sleep(1)
        else:
            expire_unused(victim, ".*")
        self.scenario.publisher.note_close()
        ctl(victim, end)


class ChangedPolicy(Event):
    def happen(self, deployment, victim):
        for limit in range(100_000, 100_003):
            api(victim, "PUT", "/operator-policies/%2F/wide",
                {"pattern": "", "apply-to": "queues",
                 "definition": {"max-length": limit, "message-ttl": 100 * limit}})
            time.sleep(0.05)
            api(victim, "DELETE", "/operator-policies/%2F/wide")


EVENTS = {"none": Event, "stop": Stop, "rolling-restart": RollingRestart, "kill": Kill,
          "power-cut": PowerCut, "stall-and-power-cut": StallAndPowerCut, "hang": Hang,
          "hang-and-kill": HangAndKill, "partition": Partition, "repair": Repair,
          "backup": Backup, "upgrade": Upgrade, "alarm": Alarm, "long-alarm": LongAlarm,
          "alarm-and-stop": AlarmAndStop, "maintenance": Maintenance, "policy": ChangedPolicy}
