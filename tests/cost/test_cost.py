"""No workload may cost more than recorded.json says. README.md explains how to record a change."""

import contextlib
import itertools
import json
import unittest

import counts
from leveret_broker import LEVERET
from workloads import WORKLOADS

RECORDED = json.loads(counts.RECORD.read_text())


class Rules(unittest.TestCase):
    def test_every_workload_is_recorded_with_a_reason(self):
        self.assertEqual(set(WORKLOADS), {name for name, one in RECORDED.items() if one["reason"]})

    def test_a_count_fails_only_if_all_measurements_exceed_the_limit(self):
        def excess(*values):
            return counts.excess(
                [{"messages": 1000, "seconds": 0, "instructions": one, "allocations": other}
                 for one, other in values], {"instructions": 100, "allocations": 100})

        self.assertEqual({}, excess((102, 110), (110, 90)))
        self.assertEqual({"allocations": 104}, excess((102, 104), (110, 105)))

    def test_only_a_long_measurement_may_count_more_work_of_timers(self):
        def excess(seconds):
            return counts.excess([{"messages": 100, "seconds": seconds, "instructions": 21_000}],
                                 {"instructions": 20_000})

        self.assertEqual({"instructions": 21_000}, excess(0.3))
        self.assertEqual({}, excess(3))


class Workloads(unittest.TestCase):
    def test_none_costs_more_than_recorded(self):
        toolchain = counts.toolchain(LEVERET)
        for name, row in RECORDED.items():
            recorded = {count: row[count] for count in counts.COUNTS}
            if row["toolchain"] != toolchain:
                del recorded["instructions"]
            with self.subTest(name), contextlib.closing(counts.samples(LEVERET, name)) as samples:
                first = next(samples)
                # A count of zero would mean that callgrind's output was misread.
                self.assertGreater(min(first["instructions"], first["system calls"]), 0)
                too_high = counts.excess(itertools.chain([first], samples), recorded)
                self.assertEqual({}, too_high, f"recorded: {recorded}")
        if any(row["toolchain"] != toolchain for row in RECORDED.values()):
            self.skipTest(f"no instructions are recorded for {toolchain}")
