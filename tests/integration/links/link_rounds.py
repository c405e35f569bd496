"""Runs shovels and both kinds of federation between Leveret and RabbitMQ, in both directions.

RABBITMQ_BIN names the directory of RabbitMQ's scripts; the default is Debian's.
"""

import os
import sys
import unittest
import uuid
from pathlib import Path

import test_federation
from cluster_nodes import PortHolder
from leveret_broker import ROOT, main
from link_peers import Leveret, Peer

sys.path.insert(0, str(ROOT / "tests/conformance"))
from brokers import RabbitMq  # noqa: E402

SCRIPTS = Path(os.environ.get("RABBITMQ_BIN", "/usr/lib/rabbitmq/bin"))
PORTS = []


def setUpModule():
    if not (SCRIPTS / "rabbitmq-server").exists():
        raise unittest.SkipTest(f"RabbitMQ is not in {SCRIPTS}; set RABBITMQ_BIN")
    http = PortHolder()
    unittest.addModuleCleanup(http.socket.close)
    rabbit = RabbitMq(
        SCRIPTS, ["management.tcp.ip = 127.0.0.1", f"management.tcp.port = {http.number}"],
        plugins=("rabbitmq_federation_management", "rabbitmq_shovel")).start()
    unittest.addModuleCleanup(rabbit.stop)
    PORTS.extend((rabbit.address[1], http.number))


def rabbit_vhost(case):
    peer = Peer(case, *PORTS).new_vhost(uuid.uuid4().hex[:8])
    case.addCleanup(peer.do, "DELETE", f"/vhosts/{peer.vhost}")
    return peer


class LeveretRunsTheLinks(test_federation.Between):
    def setUp(self):
        self.up, self.down = rabbit_vhost(self), Leveret(self, "down")


class RabbitMqRunsTheLinks(test_federation.Between):
    def setUp(self):
        self.up, self.down = Leveret(self, "up"), rabbit_vhost(self)


if __name__ == "__main__":
    main()
