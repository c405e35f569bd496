"""Tests of needs.py, report.py and timing.py. The reports are made from runs of the real ctest."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent


class ScratchCase(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-runner-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)

    def script(self, name, *arguments):
        return subprocess.run([sys.executable, "-B", HERE / name, *arguments],
                              capture_output=True, text=True, check=False)


class Needs(ScratchCase):
    def setUp(self):
        super().setUp()
        ring, queue = self.directory / "ring.cc", self.directory / "queue.cc"
        ring.write_text("TEST(Ring, Wraps) {}\nTEST_F(\n    RingSimulation, Runs) {}\n")
        queue.write_text("TEST_P(Queue, Grows) {}\n"
                         "INSTANTIATE_TEST_SUITE_P(\n    Lanes, Queue, Values(0, 3));\n")
        entries = [
            {"sources": [str(ring)], "seeded": ["RingSimulation.Runs"],
             "labels": ["storage", "unit"], "targets": ["ring_test"]},
            {"sources": [str(queue)], "labels": ["core", "unit"], "targets": ["queue_test"]},
            {"names": ["pika"], "labels": ["integration", "quick"], "targets": ["leveret"]},
            {"names": ["crash"], "labels": ["integration", "storage"], "targets": ["leveret"]},
            {"names": ["page"], "labels": ["integration", "web"], "targets": ["leveret"]}]
        (self.directory / "test_index.json").write_text(json.dumps(
            [{"names": [], "sources": [], "seeded": [], **entry} for entry in entries]))

    def needs(self, *options):
        done = self.script("needs.py", self.directory, *options)
        self.assertEqual(0, done.returncode, done.stderr)
        return done.stdout.splitlines()

    def test_a_unit_test_needs_its_program_alone(self):
        self.assertEqual(["ring_test", ""], self.needs("-R", "Ring.Wraps"))
        self.assertEqual(["ring_test", ""], self.needs("-R", "^seeds.RingSimulation"))
        self.assertEqual(["queue_test", ""], self.needs("--tests-regex", "^Lanes/Queue"))

    def test_the_name_of_a_parameter_selects_the_parameterised_programs(self):
        self.assertEqual(["queue_test", ""], self.needs("-R", "Grows/3"))

    def test_every_label_must_match(self):
        self.assertEqual(["leveret ring_test", "client service"], self.needs("-L", "storage"))
        self.assertEqual(["ring_test", ""], self.needs("-L", "storage", "-L", "quick"))

    def test_other_options_are_left_to_ctest(self):
        self.assertEqual(["queue_test", ""], self.needs("-V", "-LE", "web", "-L", "core", "-j1"))

    def test_only_the_web_page_needs_a_browser(self):
        self.assertEqual(["leveret", "client"], self.needs("-R", "pika"))
        self.assertEqual(["leveret", "browser client service"], self.needs("-R", "page"))

    def test_a_selection_of_nothing_is_an_error(self):
        done = self.script("needs.py", self.directory, "-R", "Mistyped")
        self.assertEqual((1, "no test matches -R Mistyped\n"), (done.returncode, done.stderr))

    def test_a_malformed_pattern_is_an_error(self):
        done = self.script("needs.py", self.directory, "-R", "(")
        self.assertEqual(64, done.returncode)
        self.assertIn("not a regular expression", done.stderr)


class Report(ScratchCase):
    PASSES = "add_test(passes true)\n"

    def report(self, tests):
        (self.directory / "CTestTestfile.cmake").write_text(tests)
        results = self.directory / "run.xml"
        subprocess.run(["ctest", "--test-dir", self.directory, "--output-junit", results],
                       capture_output=True, check=False)
        done = self.script("report.py", results)
        return done.returncode, done.stdout

    def test_a_skipped_test_is_named_with_its_reason(self):
        code, text = self.report(
            self.PASSES + "add_test(skips echo \"skipped 'needs root'\")\n"
            "set_tests_properties(skips PROPERTIES SKIP_REGULAR_EXPRESSION skipped)\n")
        self.assertEqual(0, code)
        self.assertIn("run: skips: needs root\n", text)
        self.assertIn(" s  run: passes\n", text)
        self.assertTrue(text.endswith("\n1 passed, 0 failed, 1 skipped\n"), text)

    def test_a_failed_test_is_shown_with_its_output(self):
        code, text = self.report(self.PASSES + "add_test(fails sh -c \"echo why && false\")\n")
        self.assertEqual(1, code)
        self.assertIn("FAILED run: fails\nwhy\n", text)

    def test_a_test_that_cannot_start_has_failed(self):
        code, text = self.report(self.PASSES + "add_test(absent /nonexistent)\n")
        self.assertEqual(1, code)
        self.assertTrue(text.endswith("\n1 passed, 1 failed, 0 skipped\n"), text)

    def test_a_run_without_tests_has_failed(self):
        self.assertEqual(1, self.report("")[0])

    def test_a_run_without_results_has_failed(self):
        self.assertEqual(1, self.script("report.py", self.directory / "absent.xml").returncode)


class Timing(ScratchCase):
    def test_every_stage_is_reported_and_keeps_its_exit_code(self):
        file = self.directory / "results" / "stages"
        busy = "import time\nwhile time.process_time() < 1: pass"
        self.assertEqual(0, self.script("timing.py", "run", file, "busy", "sh", "-c",
                                        f"{sys.executable} -c '{busy}'; true").returncode)
        self.assertEqual(3, self.script("timing.py", "run", file, "broken",
                                        "sh", "-c", "exit 3").returncode)
        *_, first, second, total = self.script("timing.py", "report", file).stdout.splitlines()
        self.assertEqual(["0:01", "busy"], first.split()[2::2])
        self.assertEqual(["0:00", "broken"], second.split()[2:5:2])
        self.assertTrue(second.endswith("(FAILED)"))
        self.assertEqual(["0:01", "in", "all"], total.split()[1:])


if __name__ == "__main__":
    unittest.main()
