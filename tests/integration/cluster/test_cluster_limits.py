"""Limits of users and virtual hosts hold for the clients of all nodes."""

import json
import unittest

import pika

from cluster_nodes import OperateCase, connect, hang_up
from leveret_broker import needs_own_broker
from polling import await_true


@needs_own_broker
class ClusterLimitsTest(OperateCase):
    def setUp(self):
        super().setUp()
        self.nodes = self.cluster(2).nodes

    def limit(self, verb, *whom, **limits):
        limits = {name.replace("_", "-"): n for name, n in limits.items()}
        self.ctl(self.nodes[0], verb, *whom, json.dumps(limits))

    def connect(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        return connection

    def refusal(self, node):
        """Of one more connection; empty: it is let in."""
        try:
            hang_up(connect(node))
            return ""
        except pika.exceptions.AMQPConnectionError as refused:
            return repr(refused)

    def await_refusal(self, text):
        """Nodes tell each other soon, not at once."""
        for node in self.nodes:
            await_true(lambda node=node: text in self.refusal(node), node.log)

    def await_entry(self):
        for node in self.nodes:
            await_true(lambda node=node: not self.refusal(node), node.log)

    def test_connections_of_a_virtual_host_and_of_a_user(self):
        self.limit("set_vhost_limits", "-p", "/", max_connections=2)
        self.connect(self.nodes[0])
        last = self.connect(self.nodes[1])
        self.await_refusal("connection limit (2) is reached")
        last.close()
        self.await_entry()
        self.limit("set_user_limits", "guest", max_connections=1)
        self.await_refusal("user connection limit (1) is reached")

    def test_channels_of_a_user(self):
        self.connect(self.nodes[0]).channel()
        self.limit("set_user_limits", "guest", max_channels=1)

        def refused():
            connection = connect(self.nodes[1])
            try:
                connection.channel()
                return False
            except pika.exceptions.AMQPError as error:
                return "user limit of (1)" in repr(error)
            finally:
                hang_up(connection)
        await_true(refused, self.nodes[1].log)

    def test_clients_of_a_node_that_is_killed_count_no_more(self):
        self.limit("set_vhost_limits", "-p", "/", max_connections=1)
        self.connect(self.nodes[1])
        self.await_refusal("connection limit (1) is reached")
        self.nodes[1].broker.kill()
        await_true(lambda: not self.refusal(self.nodes[0]), self.nodes[0].log)


if __name__ == "__main__":
    unittest.main()
