"""Without a majority, the HTTP API asks its client to try again, and does not blame the request."""

import json
import unittest
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from cluster_nodes import OperateCase
from leveret_broker import needs_own_broker
from management_api import basic
from polling import await_true

CHANGES = (
    ("PUT", "queues/%2F/new", {"durable": True}),
    ("PUT", "exchanges/%2F/new", {"type": "topic", "durable": True}),
    ("POST", "bindings/%2F/e/amq.topic/e/amq.direct", {}),
    ("PUT", "vhosts/new", {}))


def status_of(node, verb, path, body):
    request = urllib.request.Request(
        f"http://127.0.0.1:{node.broker.http_port}/api/{path}",
        None if body is None else json.dumps(body).encode(),
        {"Authorization": basic("guest", "guest")}, method=verb)
    try:
        with urllib.request.urlopen(request) as answer:
            return answer.status
    except urllib.error.HTTPError as error:
        return error.code


@needs_own_broker
class WithoutAMajority(OperateCase):
    settings = ("management.tcp.ip=127.0.0.1", "management.tcp.port=0")

    def test_every_change_gets_503(self):
        survivor, *others = self.cluster().nodes
        for node in others:
            node.broker.kill()
        with ThreadPoolExecutor(len(CHANGES)) as pool:
            statuses = list(pool.map(lambda change: status_of(survivor, *change), CHANGES))
        self.assertEqual([503] * len(CHANGES), statuses)

    def test_no_login_is_checked_by_old_definitions(self):
        cluster = self.cluster()
        survivor, *others = cluster.nodes
        self.assertEqual(200, status_of(survivor, "GET", "definitions", None))
        for node in others:
            node.broker.kill()
        await_true(lambda: status_of(survivor, "GET", "definitions", None) == 503, survivor.log)
        self.assertIn("guest", self.ctl(survivor, "list_users"))
        cluster.start(others)
        await_true(lambda: status_of(survivor, "GET", "definitions", None) == 200, survivor.log)


if __name__ == "__main__":
    unittest.main()
