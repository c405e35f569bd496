"""Queues that three nodes keep, for clients of the nodes that are left."""

import json
import re
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pika

import leveret_broker
from cluster_nodes import Cluster, OperateCase, connect, hang_up
from leveret_broker import needs_own_broker
from polling import await_true

PERSISTENT = pika.BasicProperties(delivery_mode=2)
REPLICATED = "Number of replicated classic queues"


def numbers(first, last):
    return [str(number).encode() for number in range(first, last)]


@needs_own_broker
class ReplicatedTest(OperateCase):
    # Nobody has to ask for them.
    settings = ()

    def cluster(self, size=3, replicate=None, **options):
        return super().cluster(size, replicate=replicate, **options)

    def setUp(self):
        super().setUp()
        self.refused = set()
        self.taken = set()

    def connect(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        return connection

    def channel(self, node):
        """Of a publisher that hears what became of its messages."""
        channel = self.connect(node).channel()
        channel.confirm_delivery()
        return channel

    def publish(self, channel, bodies):
        """What was on its way to a lost node is refused, and sent again."""
        for body in bodies:
            while True:
                try:
                    channel.basic_publish("", "q", body, PERSISTENT)
                    break
                except pika.exceptions.NackError:
                    # The node may have had it all the same.
                    self.refused.add(body)

    def take(self, channel, count, queue="q"):
        """So many messages of the queue, acknowledged."""
        bodies = []
        for method, _, body in channel.consume(queue, inactivity_timeout=60):
            if method is None:
                break
            if body not in self.refused or body not in self.taken:
                bodies.append(body)
            self.taken.add(body)
            channel.basic_ack(method.delivery_tag)
            if len(bodies) == count:
                break
        channel.cancel()
        return bodies

    def rows(self, node, *arguments):
        """What a verb of rabbitmq-queues answers."""
        return json.loads(
            self.ctl(node, "-q", *arguments, "--formatter", "json")
        )

    def await_states(self, node, *states):
        """Until the queue has these members, as their logs say."""

        def seen():
            rows = self.rows(node, "quorum_status", "q")
            return sorted(str(row["Raft State"]) for row in rows)

        await_true(
            lambda: seen() == sorted(states),
            lambda: str(self.rows(node, "quorum_status", "q")) + node.log(),
        )

    def use_tools(self, cluster):
        """The verbs of rabbitmq-queues, while the queue is in use."""
        home, other, third = cluster.nodes
        self.await_states(home, "leader", "follower", "follower")
        for node in cluster.nodes:
            rows = self.rows(node, "quorum_status", "q")
            leader = next(r for r in rows if r["Raft State"] == "leader")
            self.assertGreater(leader["Commit Index"], 1)
            self.assertGreaterEqual(leader["Term"], 1)
            peeked = self.rows(node, "peek", "q", "2")["message"]
            self.assertEqual("1", peeked["payload (max 64 bytes)"])
            self.assertEqual(2, peeked["delivery_mode"])
        self.assertIn(
            "does not have a message at that position",
            self.ctl(other, "peek", "q", "1000", code=69),
        )
        self.ctl(other, "delete_member", "q", self.name(third))
        self.await_member_count(home, 2)
        self.ctl(other, "add_member", "q", self.name(third))
        self.await_states(home, "leader", "follower", "follower")
        # The one that serves the queue goes, too.
        shrunk = self.rows(other, "shrink", self.name(home))
        self.assertEqual(
            [{"vhost": "/", "name": "q", "size": 2, "result": "ok"}], shrunk
        )
        grown = self.rows(other, "grow", self.name(home), "all")
        self.assertEqual(
            [{"vhost": "/", "name": "q", "size": 3, "result": "ok"}], grown
        )
        self.await_states(other, "leader", "follower", "follower")
        self.ctl(other, "reclaim_quorum_memory", "q")
        self.assertIn(
            "node_not_running",
            self.ctl(other, "add_member", "q", "rabbit@nowhere", code=69),
        )

    def test_a_killed_node_costs_no_message_nor_the_queue(self):
        cluster = self.cluster()
        home, other, third = cluster.nodes
        at_home = self.channel(home)
        at_home.queue_declare("q", durable=True)
        away = self.channel(other)
        self.publish(at_home, numbers(0, 100))
        self.publish(away, numbers(100, 150))
        self.use_tools(cluster)
        self.publish(away, numbers(150, 200))
        home.broker.kill()
        self.publish(away, numbers(200, 300))
        self.assertEqual(
            numbers(0, 150), self.take(self.connect(third).channel(), 150)
        )
        # It comes back, and another one goes.
        cluster.start([home])
        home.await_ready()
        cluster.await_members(3)
        time.sleep(1)

        def count_led():
            leaders = self.rows(other, "rebalance", "all")["value"]
            return sum(dict(row)[REPLICATED] for row in leaders)

        # The table leaves out a queue that is between two leaders.
        await_true(lambda: count_led() == 1, other.log)
        third.broker.kill()
        self.assertEqual(
            numbers(150, 300), self.take(self.connect(home).channel(), 150)
        )

    def test_a_node_that_stops_cancels_no_consumer_of_another(self):
        home, other, _ = self.cluster().nodes
        at_home = self.channel(home)
        at_home.queue_declare("q", durable=True)
        self.publish(at_home, numbers(0, 3))
        # It ends with a cancel.
        coming = self.connect(other).channel().consume("q")
        bodies = [next(coming)[2] for _ in range(3)]
        self.assertEqual(0, home.stop())
        self.publish(self.channel(other), numbers(3, 4))
        bodies.append(next(coming)[2])
        self.assertEqual(numbers(0, 4), bodies)

    def test_a_node_that_stops_hands_the_definitions_over_first(self):
        # Its queues would otherwise wait for an election.
        cluster = self.cluster()
        for _ in range(5):
            leader = self.leader(cluster)
            # The node waits briefly for this client, and mostly learns of its successor meanwhile.
            self.connect(leader)
            before = len(leader.log())
            self.assertEqual(0, leader.stop())
            if re.search(r"node \w+ leads the cluster", leader.log()[before:]):
                return
            cluster.start([leader])
            cluster.await_members(3)
        self.fail("no other node took over while the leader was stopping")

    def test_a_message_larger_than_a_frame_between_nodes(self):
        home, other, third = self.cluster().nodes
        self.channel(home).queue_declare("q", durable=True)
        away = self.channel(other)
        # Entries that are much smaller come before it.
        self.publish(away, numbers(0, 100))
        large = bytes(range(251)) * 280_000
        self.publish(away, [large])
        home.broker.kill()
        taken = self.take(self.connect(third).channel(), 101)
        self.assertTrue(taken == [*numbers(0, 100), large])

    def members(self, node, name="q"):
        """Of the queue, by their names."""
        rows = json.loads(
            self.ctl(
                node,
                "-q",
                "list_queues",
                "name",
                "members",
                "online",
                "--formatter",
                "json",
            )
        )
        row = next(row for row in rows if row["name"] == name)
        return row["members"], row["online"]

    def await_member_count(self, node, count, name="q"):
        """A node may hear of a change after the node that was asked for it."""
        await_true(
            lambda: list(map(len, self.members(node, name))) == [count] * 2,
            lambda: str(self.members(node, name)) + node.log(),
        )

    def test_who_is_forgotten_or_leaves_is_replaced(self):
        cluster = self.cluster(4)
        home, other, third, last = cluster.nodes
        at_home = self.channel(home)
        at_home.queue_declare("q", durable=True)
        self.publish(at_home, numbers(0, 1000))
        home.broker.kill()
        cluster.await_members(4, [other, third, last], 3)
        self.ctl(other, "forget_cluster_node", self.name(home))
        self.await_member_count(other, 3)
        self.publish(self.channel(last), numbers(1000, 1100))
        # The new member is listed at once, and votes when it has all.
        self.ctl(other, "await_online_quorum_plus_one")
        self.assertIn(
            "no quorum queues with minimum quorum",
            self.ctl(other, "check_if_node_is_quorum_critical"),
        )
        self.ctl(other, "leave_cluster")
        self.await_member_count(last, 2)
        self.assertIn(
            "queue 'q' in vhost '/' would lose quorum if node",
            self.ctl(last, "check_if_node_is_quorum_critical", code=69),
        )
        self.assertEqual(
            numbers(0, 1100), self.take(self.connect(third).channel(), 1100)
        )

    def test_a_leaving_node_hands_over_a_replica_that_it_gets_meanwhile(self):
        cluster = self.cluster(4)
        home = cluster.nodes[0]
        self.channel(home).queue_declare("q", durable=True)
        self.await_member_count(home, 3)
        members = self.members(home)[0]
        leaving, stalled = [node for node in cluster.nodes[1:] if self.name(node) in members]
        # Another shard must be copied to the stalled node, so the handover cannot end.
        leveret_broker.suspend(stalled.broker.process)
        with ThreadPoolExecutor() as pool:
            left = pool.submit(self.ctl, leaving, "leave_cluster")
            await_true(lambda: self.name(leaving) not in self.members(home)[0], home.log)
            self.ctl(home, "delete_member", "q", self.name(stalled))
            # The command times out if the node hands the replica over before it votes.
            subprocess.run(
                [leveret_broker.LEVERET, "ctl", "--data-dir", home.data, "--timeout=3"]
                + ["add_member", "q", self.name(leaving)],
                capture_output=True,
            )
            stalled.broker.process.send_signal(signal.SIGCONT)
            left.result()
        self.await_member_count(home, 3)
        self.assertNotIn(self.name(leaving), self.members(home)[0])

    def test_a_node_stays_if_it_gets_a_message_during_its_handover(self):
        cluster = self.cluster(4)
        home = cluster.nodes[0]
        self.channel(home).queue_declare("q", durable=True)
        self.await_member_count(home, 3)
        members = self.members(home)[0]
        leaving, stalled = [node for node in cluster.nodes[1:] if self.name(node) in members]
        channel = self.channel(leaving)
        channel.queue_declare("local")
        # Another shard must be copied to the stalled node, so the handover cannot end.
        leveret_broker.suspend(stalled.broker.process)
        with ThreadPoolExecutor() as pool:
            left = pool.submit(self.ctl, leaving, "leave_cluster", code=69)
            await_true(lambda: self.name(leaving) not in self.members(home)[0], home.log)
            channel.basic_publish("", "local", b"m")
            stalled.broker.process.send_signal(signal.SIGCONT)
            self.assertIn("would be lost: 1 in queue 'local'", left.result())

    def test_a_node_that_joins_gets_its_share_and_may_replace_another(self):
        cluster = Cluster(self.directory, 4, 3, replicate=None)
        self.addCleanup(cluster.close)
        *founders, later = cluster.nodes
        # The founders know only each other.
        cluster.discovery.pop()
        cluster.start(founders)
        cluster.await_members(3, founders)
        queues = [f"q{i}" for i in range(3)]
        for node, queue in zip(founders, queues):
            node.await_ready()
            channel = self.channel(node)
            channel.queue_declare(queue, durable=True)
            for body in numbers(0, 100):
                channel.basic_publish("", queue, body, PERSISTENT)
        cluster.start([later])
        cluster.await_members(4)
        later.await_ready()

        def has_its_share():
            members = [self.members(later, queue)[0] for queue in queues]
            return all(len(one) == 3 for one in members) and any(
                self.name(later) in one for one in members
            )

        await_true(has_its_share, later.log)
        self.ctl(founders[0], "leave_cluster")
        for queue in queues:
            self.await_member_count(later, 3, queue)
        for node in cluster.nodes[1:]:
            self.ctl(node, "await_online_quorum_plus_one")
        founders[1].broker.kill()
        for queue in queues:
            channel = self.connect(later).channel()
            self.assertEqual(numbers(0, 100), self.take(channel, 100, queue))

    def test_a_later_member_keeps_its_queues_when_all_start_anew(self):
        cluster = Cluster(self.directory, 3, 3, replicate="quorum")
        self.addCleanup(cluster.close)
        *founders, later = cluster.nodes
        cluster.start(founders)
        cluster.await_members(2, founders)
        cluster.start([later])
        cluster.await_members(3)
        cluster.await_ready()
        channel = self.channel(later)
        channel.queue_declare("q", durable=True)
        channel.queue_declare(
            "kept", durable=True, arguments={"x-queue-type": "quorum"}
        )
        self.publish(channel, numbers(0, 10))
        self.ctl(later, "await_online_quorum_plus_one")
        cluster.stop()
        cluster.start()
        cluster.await_members(3)
        cluster.await_ready()
        self.assertEqual(
            numbers(0, 10), self.take(self.connect(later).channel(), 10)
        )
        self.await_member_count(later, 3, "kept")

    def test_the_cluster_agrees_on_which_queues(self):
        cluster = self.cluster(replicate="none")
        home, other, third = cluster.nodes
        at_home = self.channel(home)
        at_home.queue_declare("q", durable=True)
        self.publish(at_home, numbers(0, 500))
        change = ["set_global_parameter", "cluster_replicate"]
        self.assertIn("durable", self.ctl(other, *change, '"all"', code=69))
        self.ctl(other, *change, '"durable"')
        # The queue from before moves in, too.
        self.await_member_count(third, 3)
        self.publish(at_home, numbers(500, 600))
        # Until its new members have all, it would be lost with its home.
        self.ctl(home, "await_online_quorum_plus_one")
        home.broker.kill()
        self.assertEqual(
            numbers(0, 600), self.take(self.connect(third).channel(), 600)
        )
        cluster.start([home])
        home.await_log("the file says cluster.replicate = none")


if __name__ == "__main__":
    leveret_broker.main()
