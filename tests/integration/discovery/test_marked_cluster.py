"""Clusters without a size hint whose registrations at a real etcd lapse: none
becomes two."""

import base64
import json
import time
import urllib.request

import leveret_broker
from cluster_nodes import Cluster, OperateCase
from discovery_services import Etcd
from leveret_broker import needs_own_broker
from node_network import Loopback
from polling import await_true

TTL_S = 15
PREFIX = b"/leveret/discovery/rabbitmq/clusters/default/"


@needs_own_broker
class MarkedClusterTest(OperateCase):
    def etcd_cluster(self, size, hint=None):
        lack = Etcd.lacks(Loopback())
        if lack:
            self.skipTest(lack)
        cluster = Cluster(self.directory, size, hint)
        self.addCleanup(cluster.close)
        self.etcd = Etcd(self, Loopback())
        cluster.discover_by(self.etcd)
        cluster.discovery.append(f"cluster_formation.etcd.node_ttl={TTL_S}")
        return cluster

    def keys(self, below=b"nodes/"):
        """What etcd says of each key below the cluster's prefix."""
        start = PREFIX + below
        body = json.dumps(
            {
                "key": base64.b64encode(start).decode(),
                "range_end": base64.b64encode(start[:-1] + b"0").decode(),
            }
        )
        server = f"{self.etcd.network.server}:{self.etcd.own_port}"
        url = f"http://{server}/v3/kv/range"
        with urllib.request.urlopen(url, body.encode()) as answer:
            return json.load(answer).get("kvs", [])

    def found_two(self, cluster):
        """Two members of three nodes; their cluster's id."""
        first, second, _ = cluster.nodes
        cluster.start([first])
        cluster.await_members(1, [first])
        cluster.start([second])
        return cluster.await_members(2, [first, second])

    def test_a_node_that_lists_every_second_keeps_its_key(self):
        cluster = self.etcd_cluster(1, hint=3)
        [node] = cluster.nodes
        cluster.start()
        await_true(self.keys, node.log)
        [before] = self.keys()
        listings = node.log().count("/v3/kv/range")
        time.sleep(3 * TTL_S)
        [after] = self.keys()
        self.assertGreater(
            node.log().count("/v3/kv/range"), listings + 2 * TTL_S
        )
        # It was never gone: a key that is made anew counts from 1 again.
        self.assertEqual(before, after, node.log())

    def test_a_newcomer_waits_for_the_majority_and_joins(self):
        cluster = self.etcd_cluster(3)
        first, second, third = cluster.nodes
        found = self.found_two(cluster)
        first.broker.kill()
        await_true(lambda: len(self.keys()) == 1, second.log)
        cluster.start([third])
        third.await_log(
            f"cluster {found} exists but has no majority: "
            f"this node joins when one of "
            f"{self.name(first)} is back"
        )
        cluster.start([first])
        self.assertEqual(found, cluster.await_members(3))

    def test_a_newcomer_that_finds_nobody_waits_for_the_marked_cluster(self):
        cluster = self.etcd_cluster(3)
        first, second, third = cluster.nodes
        found = self.found_two(cluster)
        for node in (first, second):
            node.broker.kill()
        await_true(lambda: not self.keys(), lambda: str(self.keys()))
        cluster.start([third])
        third.await_log(
            f"cluster {found} was founded by {self.name(first)}, "
            f"and none of its "
            "members answers"
        )
        refused = self.ctl(
            third, "forget_cluster", "0123456789abcdef", code=69
        )
        self.assertIn(f"the mark there is of cluster {found}", refused)
        cluster.start([first, second])
        self.assertEqual(found, cluster.await_members(3))
        self.assertIn(
            "is alive", self.ctl(third, "forget_cluster", found, code=69)
        )

    def test_a_cluster_that_is_declared_dead_is_waited_for_no_more(self):
        cluster = self.etcd_cluster(3)
        first, second, third = cluster.nodes
        found = self.found_two(cluster)
        for node in (first, second):
            node.broker.kill()
            node.wipe()
        await_true(lambda: not self.keys(), lambda: str(self.keys()))
        cluster.start([third])
        third.await_log(f"'leveret ctl forget_cluster {found}'")
        self.ctl(third, "forget_cluster", found)
        self.assertNotEqual(found, cluster.await_members(1, [third]))

    def test_the_last_member_takes_the_mark_along(self):
        cluster = self.etcd_cluster(1)
        [node] = cluster.nodes
        cluster.start()
        found = cluster.await_members(1)
        node.await_ready()
        self.ctl(node, "stop_app")
        self.ctl(node, "reset")
        self.ctl(node, "start_app")
        await_true(
            lambda: (node.status() or {}).get("running_nodes"), node.log
        )
        self.assertNotEqual(found, node.status()["leveret"]["cluster_id"])


if __name__ == "__main__":
    leveret_broker.main()
