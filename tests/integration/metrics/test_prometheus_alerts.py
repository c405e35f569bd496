"""Each alert rule that the packages ship fires for a real broker in that state, and only then.

Prometheus would have to watch for an hour. So two real scrapes become an hour of samples, in which
the counters and ages keep their rates and all other values stay as they are.
"""

import re
import shutil
import socket
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

import pika
import yaml

import certificates
import leveret_broker
from cluster_nodes import OperateCase, PortHolder, hang_up
from disk_damage import damage
from file_faults import ctl, publish, take_all
from leveret_broker import ROOT, BrokerCase, needs_own_broker
from polling import await_true

FILE = ROOT / "packaging/share/alerts.yml"
RULES = [rule for group in yaml.safe_load(FILE.read_text())["groups"] for rule in group["rules"]]
USED = {name for rule in RULES for name in re.findall(r"rabbitmq_\w+", rule["expr"])}
LISTENER = "prometheus.tcp.listener=127.0.0.1:0"

needs_promtool = unittest.skipUnless(shutil.which("promtool"), "prometheus is not installed")


def scrape(broker):
    """Maps the name and labels of each sample that a rule uses to its value."""
    try:
        with urllib.request.urlopen(
                f"http://127.0.0.1:{broker.ports['prometheus']}/metrics") as response:
            found = re.findall(r"^(\w+)\{?(.*?)\}? (\S+)$", response.read().decode(), re.M)
    except urllib.error.URLError:
        return {("up", ""): 0}
    return {("up", ""): 1} | {
        (name, labels): float(value) for name, labels, value in found if name in USED}


def values_of(name, before, after, minutes):
    """The series begins now, which is the time 0 for promtool. `after` is a second later."""
    if name.endswith("_timestamp_seconds") and after:
        after = after - time.time() - 0.5
    grows = name.endswith(("_total", "_age_seconds"))
    return f"{after:f}+{60 * max(0, after - before) if grows else 0:f}x{minutes}"


def expect_alerts(case, broker, alerts, action=lambda: None, hours=1):
    """Checks which alerts fire if the broker stays as it is, and `action` runs every second."""
    before = scrape(broker)
    action()
    time.sleep(1.1)
    series = [{"series": f'{name}{{job="leveret",instance="mq1",{labels}}}',
               "values": values_of(name, before.get((name, labels), 0), value, hours * 60)}
              for (name, labels), value in scrape(broker).items()]
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [{
        "expr": 'group by (alertname, instance) (ALERTS{alertstate="firing"})',
        "eval_time": f"{hours}h",
        "exp_samples": [{"labels": f'{{alertname="{alert}",instance="mq1"}}', "value": 1}
                        for alert in alerts]}]}
    with tempfile.TemporaryDirectory() as scratch:
        path = Path(scratch, "tests.yml")
        path.write_text(yaml.safe_dump({"rule_files": [str(FILE)], "tests": [test]}))
        done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True)
    case.assertEqual(0, done.returncode, f"{done.stdout}{done.stderr}{series}")


@needs_promtool
class Rules(unittest.TestCase):
    def test_are_valid_and_each_has_a_case(self):
        subprocess.run(["promtool", "check", "rules", "--lint-fatal", FILE], check=True)
        cases = Path(__file__).read_text()
        self.assertEqual([], [rule["alert"] for rule in RULES if f'"{rule["alert"]}"' not in cases])


@needs_promtool
@needs_own_broker
class OneNode(BrokerCase):
    durable = True
    settings = (LISTENER, "journal.size=4MB")

    def fires(self, *alerts, **options):
        expect_alerts(self, self.broker, alerts, **options)

    def ctl(self, *words):
        done = ctl(self.broker.data_dir, *words)
        self.assertEqual(0, done.returncode, done.stderr)

    def await_metric(self, name, labels=""):
        await_true(lambda: scrape(self.broker).get((name, labels)), lambda: scrape(self.broker))

    def channel(self, *queues):
        connection = pika.BlockingConnection(pika.URLParameters(self.url))
        self.addCleanup(hang_up, connection)
        channel = connection.channel()
        channel.confirm_delivery()
        for queue in queues:
            channel.queue_declare(queue)
            channel.basic_publish("", queue, b"job")
        return channel

    def test_alarms_and_a_node_that_is_down(self):
        self.fires()
        self.ctl("set_vm_memory_high_watermark", "absolute", "1MB")
        self.fires("LeveretMemoryAlarm")
        self.ctl("set_vm_memory_high_watermark", "0.4")
        self.ctl("set_disk_free_limit", "900TB")
        self.fires("LeveretDiskAlarm", "LeveretDiskFillingUp")
        self.broker.stop()
        self.fires("LeveretNodeDown")

    def test_one_stuck_consumer_beside_a_busy_one(self):
        stuck, busy = self.channel("stuck"), self.channel("busy")

        def work():
            busy.basic_publish("", "busy", b"job")
            busy.basic_ack(busy.basic_get("busy")[0].delivery_tag)

        self.fires(action=work)
        next(stuck.consume("stuck"))
        self.fires("LeveretConsumersStuck", action=work)

    def test_unroutable_and_requeued_messages(self):
        channel = self.channel("failing")
        self.fires("LeveretUnroutableMessages",
                   action=lambda: channel.basic_publish("", "nowhere", b"lost"))

        def fail():
            for _ in range(30):
                channel.basic_nack(channel.basic_get("failing")[0].delivery_tag)

        self.fires("LeveretRequeueLoop", action=fail)

    def test_links_whose_peer_is_absent(self):
        absent = PortHolder()
        self.addCleanup(absent.socket.close)
        uri = f"amqp://127.0.0.1:{absent.number}"
        self.ctl("set_parameter", "shovel", "away", f'{{"src-uri": "{uri}", "src-queue": "a", '
                 '"dest-uri": "amqp://", "dest-queue": "b"}')
        self.ctl("set_parameter", "federation-upstream", "away", f'{{"uri": "{uri}"}}')
        self.ctl("set_policy", "away", "^amq.topic$", '{"federation-upstream": "away"}')
        self.await_metric("rabbitmq_federation_links", 'status="error"')
        self.fires("LeveretShovelDown", "LeveretFederationLinkDown")

    def test_as_many_connections_as_the_broker_accepts(self):
        self.broker.stop()
        self.broker.prefix = ("prlimit", "--nofile=300")
        self.broker.settings.append("handshake_timeout=300000")
        self.broker.start()
        self.fires()
        for _ in range(300):
            self.addCleanup(socket.create_connection(("127.0.0.1", self.broker.port)).close)
        await_true(lambda: scrape(self.broker).get(("rabbitmq_process_open_fds", ""), 0) > 240,
                   self.broker.log_text)
        self.fires("LeveretFileDescriptorsLow")

    def test_a_certificate_that_expires(self):
        authority = certificates.Authority(self.directory)
        for days, alerts in ((20, ()), (10, ("LeveretCertificateExpiring",))):
            self.broker.stop()
            self.broker.settings += certificates.settings(*authority.issue(f"{days}", days=days))
            self.broker.start()
            self.fires(*alerts)

    def test_the_certificate_for_peers_and_its_renewal(self):
        authority = certificates.Authority(self.directory)
        files = authority.issue("peer", days=10)
        self.broker.stop()
        self.broker.settings += [
            "cluster.listener=127.0.0.1:0", "cluster.secret=secret", "cluster.tls.mode=required",
            f"cluster.tls.cacertfile={authority.file}",
            f"cluster.tls.certfile={files[0]}", f"cluster.tls.keyfile={files[1]}"]
        self.broker.start()
        self.fires("LeveretCertificateExpiring")
        for old, new in zip(files, authority.issue("renewed", days=20)):
            Path(new).replace(old)
        await_true(lambda: "renewed" in ctl(self.broker.data_dir, "certificates").stdout,
                   self.broker.log_text)
        self.fires()

    def test_the_time_of_a_backup_survives_a_restart(self):
        self.fires(hours=27)
        self.ctl("backup", str(self.directory / "backup"))
        self.await_metric("rabbitmq_last_backup_timestamp_seconds")
        self.broker.stop()
        self.broker.start()
        self.fires(hours=25)
        self.fires("LeveretBackupOld", hours=27)

    def test_a_damaged_table(self):
        def tables():
            sizes = subprocess.run(["find", self.broker.data_dir / "store", "-name", "*.sst",
                                    "-size", "+1000k"], capture_output=True, text=True)
            return sorted(map(Path, sizes.stdout.split()))

        publish(self.broker, range(100))
        await_true(tables, self.broker.log_text)
        self.broker.stop()
        damage(tables()[0], tables()[0].stat().st_size // 2)
        self.broker.start()
        self.assertRaises(pika.exceptions.ChannelClosedByBroker, take_all, self.broker, [])
        self.await_metric("rabbitmq_storage_problems")
        self.fires("LeveretDataDamaged")


@needs_promtool
@needs_own_broker
class ThreeNodes(OperateCase):
    settings = (LISTENER,)

    def test_a_lost_node(self):
        survivor, _, lost = (node.broker for node in self.cluster().nodes)
        self.assertEqual(USED, {name for name, _ in scrape(survivor)} - {"up"})
        for count, alerts in ((0, []), (1, ["LeveretNodeLost"])):
            await_true(
                lambda: scrape(survivor)["rabbitmq_unreachable_cluster_peers_count", ""] == count,
                lambda: scrape(survivor))
            expect_alerts(self, survivor, alerts)
            lost.kill()


if __name__ == "__main__":
    leveret_broker.main()
