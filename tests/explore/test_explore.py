"""Plays a sample of seeds, and shows that each check of the exploring test can fail."""

import re
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import explore  # It comes first, because it makes the integration tests' helpers available.
import alarms
import amqp_wire
import bystander
import ctl_operations
import finding
import http_operations
import mqtt_operations
import nodes
import released
import tables
from contents import Contents
from finding import Finding
from http_client import to_json
from leveret_broker import LEVERET
from operation import Run
from steps import furnish
from volumes import sized

nodes.enter_own_network()


class ExploreCase(unittest.TestCase):
    def directory(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-explore-")
        self.addCleanup(scratch.cleanup)
        return Path(scratch.name)

    def new_run(self):
        run = Run(1, nodes.make_nodes(Path(LEVERET).resolve(), self.directory(), 1, ()))
        self.addCleanup(run.nodes[0].close)
        return run


class Sample(ExploreCase):
    def play(self, seed, node_count):
        result = explore.play(LEVERET, seed, node_count, self.directory())
        self.assertIsNone(result.finding, "\n".join(["", *result.run.last(20), f"seed {seed}"]))
        accepted = {row.split()[0] for row, is_accepted in result.run.counts if is_accepted}
        self.assertLessEqual({"amqp", "http"}, accepted)

    def test_one_node(self):
        for seed in sized((1,), (1, 2, 3)):
            self.play(seed, 1)

    def test_three_nodes(self):
        self.play(4, 3)

    def test_every_row_of_mqtt_is_accepted(self):
        run = self.new_run()
        nodes.start(run.nodes)
        furnish(run)
        for step, row in enumerate(mqtt_operations.ROWS * 12):
            run.values.begin(step)
            mqtt_operations.perform(run, row)
        run.nodes[0].stop(kill=False)
        self.assertEqual([], [row for row in mqtt_operations.ROWS
                              if not run.counts["mqtt " + row, True]])

    def test_finds_a_crash_of_version_0_3_0(self):
        binary = released.Release("ca987cf").binary(self.directory())
        if not binary:
            self.skipTest("this machine cannot run the released binary")
        # A new row in a table changes what a seed does. About every third seed finds a crash.
        findings = (explore.play(binary, seed, 1, self.directory(), exits_only=True).finding
                    for seed in range(2, 40))
        self.assertRegex(next(filter(None, findings), "no finding"), r"exits with \d+")


class Checks(ExploreCase):
    def test_malformed_frames_do_not_decode(self):
        good = amqp_wire.content_header(5, {"headers": {"k": [1]}, "type": "t"})
        self.assertEqual(5, amqp_wire.decode_header(good)[0])
        for bad in (good[:-1], good + b"\0", good.replace(b"A", b"?")):
            with self.assertRaises(amqp_wire.Malformed):
                amqp_wire.decode_header(bad)

    def test_losses_and_a_lasting_alarm_are_findings(self):
        run = self.new_run()
        node, = run.nodes
        nodes.start(run.nodes)
        witness = bystander.Bystander(node)
        self.assertIsNone(witness.publish(node, "label"))
        furnish(run)
        witness.check(node)
        contents = Contents(node, has_move_tasks=False)
        node.require("DELETE", "/queues/bystander/quorum/contents")
        node.require("DELETE", "/exchanges/v1/e1")
        node.require_ctl("set_vm_memory_high_watermark", "0")
        finding.eventually(lambda: not alarms.alarm_of(run.nodes) and "there is no alarm")

        for text, check in (
                ("has 0 of 1 confirmed", lambda: witness.check(node)),
                ("'quorum'.* lacks", lambda: contents.check_messages(node, "now")),
                ("lacks .*e1", lambda: contents.check_definitions(node, "now")),
                ("does not end", lambda: alarms.check_alarms_end(run, witness))):
            with mock.patch("finding.GIVE_UP_S", 0), self.assertRaisesRegex(Finding, text):
                check()

    def test_an_unreadable_table_is_an_error(self):
        with mock.patch("tables.source", return_value=""):
            for read in (tables.sqs_actions, tables.headers, tables.routes):
                with self.assertRaises(tables.UnreadableTable):
                    read.__wrapped__()

    def test_addresses_and_paths_are_the_tests_own(self):
        """Generates operations without sending them."""
        run = self.new_run()
        node, values, texts = run.nodes[0], run.values, []
        values.base_rate = 0.3
        for step in range(300):
            values.begin(step)
            values.component = values.rng.choice(["shovel", "federation-upstream"])
            texts += [to_json(values.parameter_value()),
                      to_json(http_operations.definitions(values))]
            texts += ctl_operations.generate(values, "drain")
            for verb in ("backup", "export_definitions", "import_definitions"):
                path = Path(ctl_operations.generate(values, verb)[0])
                self.assertEqual(node.directory, path.parent)
            self.assertIn(node.name, ctl_operations.generate(values, "shrink"))
        hosts = set(re.findall(r"://(?:[^/@]*@)?([^/]*)/", "\n".join(texts)))
        self.assertEqual({"", f"127.0.0.1:{node.ports['amqp']}"}, hosts)


if __name__ == "__main__":
    unittest.main(verbosity=2)
