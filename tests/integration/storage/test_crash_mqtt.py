"""MQTT's promises on one node, through broken connections, restarts and power cuts."""

import random
import subprocess

import durable_files
import leveret_broker
from cluster_nodes import PortHolder
from leveret_broker import LEVERET, Broker, BrokerCase, needs_own_broker
from mqtt_devices import Fleet, read_retained
from test_crash import ROUNDS, SEED


@needs_own_broker
class MqttCrash(BrokerCase):
    durable = True

    def setUp(self):
        holder = PortHolder()
        self.addCleanup(holder.socket.close)
        self.port = holder.number
        self.settings = [f"mqtt.listeners.tcp.1=127.0.0.1:{self.port}", "journal.size=4MB"]
        super().setUp()
        print(f"LEVERET_SEED={SEED}")

    def test_broken_connections_and_a_restart(self):
        fleet = Fleet(self, self.port, self.port)
        for _ in range(2 * ROUNDS):
            fleet.burst()
            fleet.drop()
        fleet.burst()
        self.assertEqual(0, self.broker.stop())
        self.broker.start()
        fleet.check_nothing_is_lost(self.port)
        fleet.check_qos_2_came_once()

    def test_power_cuts(self):
        self.assertEqual(0, self.broker.stop())
        cut = durable_files.PowerCut(durable_files.compile_library(self.directory),
                                     self.broker.data_dir, self.directory / "shadow", SEED)
        self.broker.env = cut.environment
        cut.begin()
        self.broker.start()
        fleet, choice = Fleet(self, self.port, self.port), random.Random(SEED)
        for _ in range(ROUNDS):
            fleet.burst()
            self.broker.kill()
            cut.strike(torn=choice.random() < 0.5)
            cut.begin()
            self.broker.start()
        fleet.check_nothing_is_lost(self.port)
        fleet.check_qos_2_came_once()

    def test_a_backup_has_the_retained_messages(self):
        subprocess.run(["mosquitto_pub", "-h", "127.0.0.1", "-p", str(self.port), "-q", "1", "-r",
                        "-t", "room/1", "-m", "warm"], check=True)
        subprocess.run([LEVERET, "ctl", "-q", "--data-dir", self.broker.data_dir, "backup",
                        self.directory / "backup"], check=True)
        copy = Broker(self.directory / "backup", ["mqtt.listeners.tcp.1=127.0.0.1:0"])
        self.addCleanup(self.end_broker, copy)
        self.assertEqual({"room/1": "warm"}, read_retained(copy.start().ports["mqtt"], "+/+", 1))


if __name__ == "__main__":
    leveret_broker.main()
