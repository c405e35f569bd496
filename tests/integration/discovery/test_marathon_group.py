"""The shipped Marathon group forms a cluster in each network mode of docs/discovery/marathon.md.

Every task gets only the variables that Mesos gives the tasks of an app.
"""

import json
import shlex

import file_faults
import leveret_broker
from discovered_cluster import DiscoveryCase
from leveret_broker import ROOT, needs_own_broker

APP = json.loads((ROOT / "docker/cluster/marathon-group.json").read_text())["apps"][0]
WORDS = shlex.split(APP["cmd"])
SETTINGS = [WORDS[at + 1] for at, word in enumerate(WORDS) if word == "--set"]
PEER_PORT = 25672


@needs_own_broker
class MarathonGroupTest(DiscoveryCase):
    def deploy(self, mode, agent_of, ports, address_source=None):
        """A node's own network stands for its agent, or for its container."""
        if not self.network.has_namespaces:
            self.skipTest("network namespaces cannot be made here")
        cluster = self.cluster("marathon")
        service = cluster.service
        service.start([])
        for node in cluster.nodes:
            service.double.add_task("/mq/leveret", node.number, agent_of(node), ports,
                                    ipAddresses=[{"ipAddress": node.host}])
        app = service.double.apps["/mq/leveret"]
        mappings = [{key: value for key, value in one.items() if ports or key != "hostPort"}
                    for one in APP["container"]["portMappings"]]
        app.update(networks=[{"mode": mode}], container={"portMappings": mappings})
        service.listener = lambda node: PEER_PORT
        service.node_name = lambda number: "rabbit@" + agent_of(cluster.nodes[number])
        service.environment = lambda node: {
            "MARATHON_APP_ID": "/mq/leveret", "MESOS_TASK_ID": app["tasks"][node.number]["id"],
            "HOST": agent_of(node), **({"PORT_PEER": str(ports[1])} if ports else {})}
        self.settings = [one for one in SETTINGS if one.startswith("cluster")]
        if address_source:
            self.settings.append("cluster_formation.marathon.address_source=" + address_source)
        return cluster

    def assert_forms(self, cluster):
        found = cluster.await_one_cluster()
        members = cluster.nodes[0].status()["leveret"]["members"]
        self.assertEqual({f"{node.host}:{PEER_PORT}" for node in cluster.nodes},
                         {one["address"] for one in members})
        return found

    def test_bridge_network(self):
        cluster = self.deploy("container/bridge", lambda node: node.host, [1, PEER_PORT, 2])
        cluster.launch(settings=self.settings)
        self.assert_forms(cluster)

    def test_container_network(self):
        cluster = self.deploy(
            "container", lambda node: f"agent-{node.number}.invalid", [], "container_ip")
        cluster.launch(settings=self.settings)
        found = self.assert_forms(cluster)

        # Marathon learns the address of a new container a moment after its start.
        node = cluster.nodes[1]
        task = cluster.service.double.apps["/mq/leveret"]["tasks"][1]
        node.end()
        addresses = task.pop("ipAddresses")
        cluster.launch([node], self.settings)
        node.await_log("it lists no address of this node")
        self.assertIn("no majority", file_faults.ctl(node.data, "leave_cluster").stderr)
        task["ipAddresses"] = addresses
        self.assertEqual(found, self.assert_forms(cluster))


if __name__ == "__main__":
    leveret_broker.main()
