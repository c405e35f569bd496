"""Checks that the contents survive an export, a backup, a failover and a restart."""

import contextlib

import bystander
import nodes
from contents import Contents
from finding import Finding, eventually, short


def restart(run):
    kill = run.values.chance(0.5)
    run.record("all nodes are", "killed" if kill else "stopped", "and start again")
    for node in run.nodes:
        node.stop(kill)
    nodes.start(run.nodes)


class Survival:
    def __init__(self, run, witness, directory):
        self.run = run
        self.witness = witness
        self.directory = directory
        self.rng = run.values.rng
        self.is_cluster = len(run.nodes) > 1
        if self.is_cluster:
            self._restore_replicas()
        self.contents = Contents(run.nodes[0], bool(run.receipts["TaskHandle"]))
        # A confirm at each node shows that its journal has what the contents were read from.
        self._publish(run.nodes)

    def check_all(self):
        self.check_export()
        self.check_backup()
        if self.is_cluster:
            self.check_failover()
        self.check_restart()

    def check_export(self):
        node = self.rng.choice(self.run.nodes)
        self.run.record(node.name, "exports its definitions to a new broker")
        node.require_ctl("report")
        if self.rng.random() < 0.5:
            export = node.api("GET", "/definitions").body
        else:
            node.require_ctl("export_definitions", "exported.json")
            export = (node.directory / "exported.json").read_bytes()
        # An import keeps what an existing virtual host has, so "/" must not exist.
        with self._extra_node("imported", "default_vhost=blank") as blank:
            reply = blank.launch().await_ready().api("POST", "/definitions", export)
            if reply.status >= 300:
                raise Finding(f"an export does not import: {reply.status} {short(reply.body)}")
            self.contents.check_definitions(blank, "after an export and an import")

    def check_backup(self):
        node = self.rng.choice(self.run.nodes)
        self.run.record(node.name, "is backed up, and the backup is opened")

        def has_queue(key):
            queue = self.contents.queues[key]
            return self.contents.is_replicated(key) or queue["node"].startswith(node.name)

        with self._extra_node("restored") as copy:
            node.require_ctl("backup", str(copy.data))
            self._check(copy.launch().await_ready(), "in a backup", has_queue)

    def check_failover(self):
        victim = self.rng.choice(self.run.nodes)
        self.run.record(victim.name, "is killed")
        victim.stop(kill=True)
        survivor = self.rng.choice([node for node in self.run.nodes if node is not victim])
        self._check(survivor, "after a failover", self.contents.is_replicated)
        self.run.record(victim.name, "starts again")
        victim.launch().await_ready()
        self._publish([victim])

    def check_restart(self):
        restart(self.run)
        self._publish(self.run.nodes)
        self._check(self.rng.choice(self.run.nodes), "after a restart", lambda key: True)

    def _check(self, node, when, has_queue):
        self.contents.check_definitions(node, when)
        self.contents.check_messages(node, when, has_queue)
        self.witness.check(node, [queue for queue in bystander.QUEUES
                                  if has_queue((bystander.VHOST, queue))])

    def _publish(self, at):
        for node in at:
            eventually(lambda: self.witness.publish(node, "check"))

    def _restore_replicas(self):
        """Generated operations may have removed replicas, and a failover needs three."""
        def is_ready(queue):
            members = len(queue.get("members") or ())
            # A queue with one member may be one that the cluster does not replicate.
            may_be_alone = members <= 1 and queue["vhost"] != bystander.VHOST
            return may_be_alone or len(queue.get("online") or ()) == 3

        def fault():
            queues = self.run.nodes[0].require("GET", "/queues?columns=vhost,name,members,online")
            late = [queue for queue in queues if not is_ready(queue)]
            for node in self.run.nodes if late else ():
                node.ctl("grow", node.name, "all")
            return late and f"a queue does not get three replicas again: {short(late[0])}"

        eventually(fault)

    @contextlib.contextmanager
    def _extra_node(self, name, *settings):
        node = nodes.Node(self.run.nodes[0].broker.binary, self.directory / name,
                          [*self.run.settings, *settings]).isolate()
        try:
            yield node
            node.check_running()
        except Finding:
            node.check_running(wait_s=1)
            raise
        finally:
            node.close()
