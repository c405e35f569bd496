"""Tests examples/pipeline, and `leveret inspect` on its data. PIPELINE and LEVERET name them."""

import collections
import json
import os
import random
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

KILLS = 20
JOBS_PER_RUN = 40
PATIENCE_S = 240


class PipelineCase(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="pipeline-")))
        self.data = self.folder / "queues"
        self.log = self.enterContext(open(self.folder / "log", "a+"))

    def start(self):
        process = self.enterContext(subprocess.Popen(
            [os.environ["PIPELINE"], self.data], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log))
        self.addCleanup(process.kill)
        return process

    def give(self, process, jobs, awaited):
        """Returns the first jobs that the process accepts."""
        process.stdin.write("".join(f"{job}\n" for job in jobs))
        process.stdin.flush()
        lines = [process.stdout.readline() for _ in range(awaited)]
        self.assertTrue(all(lines), (self.folder / "log").read_text())
        return [line.split()[1] for line in lines]

    def run_inspect(self, *words):
        return subprocess.run([os.environ["LEVERET"], "inspect", *words], text=True, check=False,
                              capture_output=True, timeout=PATIENCE_S)

    def inspect(self, *words):
        done = self.run_inspect("--formatter", "json", "--scratch", self.folder, self.data, *words)
        self.assertEqual((0, ""), (done.returncode, done.stderr))
        return json.loads(done.stdout)

    def counts(self):
        return {row["name"]: row["messages_ready"] + row["messages_unacknowledged"]
                for row in self.inspect()}

    def bodies(self, queue):
        return [row["payload"] for row in self.inspect(queue, "1000")]

    def await_empty_stages(self):
        deadline = time.monotonic() + PATIENCE_S
        while any(count for name, count in self.counts().items() if name not in ("outbox", "dead")):
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.05)


class Kills(PipelineCase):
    def test_accounts_for_every_job(self):
        chance = random.Random(111)
        given, accepted = set(), set()
        for run in range(KILLS):
            numbers = range(run * JOBS_PER_RUN, (run + 1) * JOBS_PER_RUN)
            jobs = [f"bad{number}" if number % 13 == 0 else str(number) for number in numbers]
            given.update(jobs)
            process = self.start()
            accepted.update(self.give(process, jobs, chance.randint(1, JOBS_PER_RUN)))
            time.sleep(chance.choice((0, 0, 0.002, 0.01, 0.05)))
            process.kill()
            accepted.update(line.split()[1] for line in process.stdout)
            self.assertEqual(-signal.SIGKILL, process.wait())

        process = self.start()
        given.add("7777")
        accepted.update(self.give(process, ["7777"], 1))
        self.await_empty_stages()
        shipped, dead = self.bodies("outbox"), self.bodies("dead")
        process.stdin.close()
        self.assertEqual(0, process.wait(PATIENCE_S))

        ends = collections.Counter(body.split()[0] for body in shipped + dead)
        self.assertEqual([], [job for job, count in ends.items() if count > 1])
        self.assertEqual(set(), accepted - set(ends))
        self.assertEqual(set(), set(ends) - given)
        self.assertIn("7777 paid shipped", shipped)
        self.assertEqual([], [body for body in shipped
                              if not body.removesuffix(" paid shipped").isdigit()])
        # A kill uses up an attempt of at most one job in each stage, and a good job has three.
        self.assertLessEqual(sum(not body.startswith("bad") for body in dead), KILLS)
        self.assertNotIn("Sanitizer", (self.folder / "log").read_text())

    def test_finishes_its_jobs_at_the_end_of_its_input(self):
        process = self.start()
        process.communicate("17\nbad\n", timeout=PATIENCE_S)
        self.assertEqual(0, process.returncode)
        failures = collections.Counter((self.folder / "log").read_text().splitlines())
        self.assertEqual({"a handler has thrown: bank is busy": 2,
                          "a handler has thrown: no amount": 5}, failures)

    def test_stops_cleanly_at_a_signal(self):
        process = self.start()
        self.give(process, ["1", "bad"], 2)
        deadline = time.monotonic() + PATIENCE_S
        # A signal that comes just before the next read does not interrupt that.
        while process.poll() is None and time.monotonic() < deadline:
            process.terminate()
            time.sleep(0.1)
        self.assertEqual(0, process.returncode)


class Inspect(PipelineCase):
    def files(self):
        return {path: path.read_bytes() for path in self.folder.rglob("*") if path.is_file()}

    def test_shows_the_same_for_a_running_and_a_killed_broker(self):
        process = self.start()
        self.give(process, ["1", "2", "bad"], 3)
        self.await_empty_stages()
        # This job's commits make all earlier steps durable.
        self.give(process, ["3"], 1)
        self.await_empty_stages()
        self.give(process, ["bad again"], 1)
        running = self.bodies("outbox")
        self.assertEqual([f"{job} paid shipped" for job in "123"], running)
        process.kill()
        process.wait()
        before = self.files()
        self.assertEqual(running, self.bodies("outbox"))
        self.assertEqual(5, sum(self.counts().values()))
        self.assertEqual(["2 paid shipped"],
                         [row["payload"] for row in self.inspect("outbox", "5", "2 p")])
        self.assertRegex(self.run_inspect(self.data).stdout, r"outbox\s+3\s+0\s+0")
        self.assertNotEqual(0, self.run_inspect(self.data, "missing").returncode)
        self.assertEqual(before, self.files())

    def test_says_why_it_cannot_look(self):
        done = self.run_inspect(self.folder)
        self.assertEqual(69, done.returncode)
        self.assertIn("not a data directory", done.stderr)
        self.give(self.start(), ["1"], 1)
        (self.data / "leveret.sock").unlink()
        done = self.run_inspect(self.data)
        self.assertEqual(69, done.returncode)
        self.assertIn("control_socket", done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
