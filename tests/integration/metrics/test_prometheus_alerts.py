"""The alert rules that the packages ship are valid, fire when they should, and use real metrics."""

import re
import shutil
import subprocess
import tempfile
import unittest
import urllib.request
from pathlib import Path

import yaml

import leveret_broker
from cluster_nodes import OperateCase, await_true
from leveret_broker import ROOT, needs_own_broker

FILE = ROOT / "packaging/share/alerts.yml"
RULES = {rule["alert"]: rule for group in yaml.safe_load(FILE.read_text())["groups"]
         for rule in group["rules"]}

# Each series has one sample per minute for an hour. A healthy node has short incidents too.
HEALTHY = {
    "up": "1x58 0 1",
    "rabbitmq_unreachable_cluster_peers_count": "0x59 1",
    "rabbitmq_alarms_memory_used_watermark": "0x59 1",
    "rabbitmq_alarms_free_disk_space_watermark": "0x59 1",
    "rabbitmq_disk_space_available_bytes": "10000-1x60",
    "rabbitmq_disk_space_available_limit_bytes": "50x60",
    "rabbitmq_process_open_tcp_sockets": "800x60",
    "rabbitmq_process_max_tcp_sockets": "1000x60",
    "rabbitmq_queue_messages_unacked": "5x60",
    "rabbitmq_global_messages_acknowledged_total": "0+10x60",
    "rabbitmq_global_messages_unroutable_dropped_total": "7x60",
    "rabbitmq_global_messages_redelivered_total": "0+60x60",
    'rabbitmq_shovel_dynamic,status="running"': "2x60",
    'rabbitmq_shovel_dynamic,status="starting"': "_x59 1 1",
    'rabbitmq_federation_links,status="running"': "2x60",
}
# These are the series that differ from a healthy node's when only that alert must fire.
INCIDENTS = {
    "LeveretNodeDown": {"up": "1x57 0 0 0"},
    "LeveretNodeLost": {"rabbitmq_unreachable_cluster_peers_count": "0x57 1 1 1"},
    "LeveretMemoryAlarm": {"rabbitmq_alarms_memory_used_watermark": "0x57 1 1 1"},
    "LeveretDiskAlarm": {"rabbitmq_alarms_free_disk_space_watermark": "0x57 1 1 1"},
    "LeveretDiskFillingUp": {"rabbitmq_disk_space_available_bytes": "10000-50x60"},
    "LeveretFileDescriptorsLow": {"rabbitmq_process_open_tcp_sockets": "950x60"},
    "LeveretConsumersStuck": {"rabbitmq_global_messages_acknowledged_total": "0+10x30 300x29"},
    "LeveretUnroutableMessages": {"rabbitmq_global_messages_unroutable_dropped_total": "7x59 8"},
    "LeveretRequeueLoop": {"rabbitmq_global_messages_redelivered_total": "0+6000x60"},
    # A link that keeps failing changes its status, which must not restart the alert's timer.
    "LeveretShovelDown": {'rabbitmq_shovel_dynamic,status="starting"': "0 1 " * 31,
                          'rabbitmq_shovel_dynamic,status="terminated"': "1 0 " * 31},
    "LeveretFederationLinkDown": {'rabbitmq_federation_links,status="error"': "1x60"},
}


def scenario(name, series, alerts):
    """Returns a case for `promtool test rules` in which exactly these alerts fire at the end."""
    inputs = [{"series": f'{{job="leveret",instance="mq1",__name__="{metric}"{comma}{labels}}}',
               "values": values.strip()}
              for key, values in series.items() for metric, comma, labels in [key.partition(",")]]
    return {"name": name, "interval": "1m", "input_series": inputs, "promql_expr_test": [{
        "expr": 'count by (alertname, instance) (ALERTS{alertstate="firing"})',
        "eval_time": "60m",
        "exp_samples": [{"labels": f'{{alertname="{alert}",instance="mq1"}}', "value": 1}
                        for alert in alerts]}]}


@unittest.skipUnless(shutil.which("promtool"), "Debian's prometheus is not installed")
class Rules(unittest.TestCase):
    def promtool(self, *arguments):
        done = subprocess.run(["promtool", *arguments], capture_output=True, text=True,
                              check=False)
        self.assertEqual(0, done.returncode, done.stdout + done.stderr)

    def test_each_alert_fires_for_its_incident_only(self):
        self.promtool("check", "rules", "--lint-fatal", FILE)
        self.assertEqual(set(RULES), set(INCIDENTS))
        tests = [scenario("healthy", HEALTHY, [])] + [
            scenario(alert, {**HEALTHY, **series}, [alert]) for alert, series in INCIDENTS.items()]
        with tempfile.TemporaryDirectory() as scratch:
            path = Path(scratch, "tests.yml")
            path.write_text(yaml.safe_dump({"rule_files": [str(FILE)], "tests": tests}))
            self.promtool("test", "rules", path)


@needs_own_broker
class Metrics(OperateCase):
    settings = ("prometheus.tcp.listener=127.0.0.1:0",)

    def scrape(self, node):
        url = f"http://127.0.0.1:{node.broker.ports['prometheus']}/metrics"
        with urllib.request.urlopen(url) as response:
            return response.read().decode()

    def test_the_metrics_exist_and_show_a_lost_node(self):
        survivor, _, lost = self.cluster().nodes
        named = {name for rule in RULES.values()
                 for name in re.findall(r"rabbitmq_\w+", rule["expr"])}
        sampled = set(re.findall(r"^\w+", self.scrape(survivor), re.M))
        self.assertGreater(len(named), 10)
        self.assertEqual(set(), named - sampled)

        def await_unreachable(count):
            line = f"\nrabbitmq_unreachable_cluster_peers_count {count}\n"
            await_true(lambda: line in self.scrape(survivor), lambda: self.scrape(survivor))

        await_unreachable(0)
        lost.broker.kill()
        await_unreachable(1)


if __name__ == "__main__":
    leveret_broker.main()
