"""The programs and commands of docs/tutorial.md do what the page says."""

import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import leveret_broker
from cluster_nodes import PortHolder
from dev_tree import dev_tree
from leveret_broker import LEVERET, ROOT, Broker, needs_own_broker, spawn
from manual_blocks import blocks

sys.path.append(str(ROOT / "tests/kit"))
import staged_package  # noqa: E402
from polling import await_true  # noqa: E402

PAGE = ROOT / "docs/tutorial.md"
PUBLISH, WORK, SEND_BACK, *FAIL_OVER = (
    block.text for block in blocks("sh", of=PAGE) if block.needs == "tutorial")


@needs_own_broker
class Tutorial(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="lvt-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)
        self.output = self.directory / "output"
        self.url = None
        for block in blocks("python", of=PAGE):
            name = re.match(r"# (\w+\.py)\n", block.text)[1]
            (self.directory / name).write_text(block.text)

    def type(self, command):
        done = subprocess.run(
            ["bash", "-ec", command], cwd=self.directory, capture_output=True, text=True,
            env={**os.environ, "AMQP_URLS": self.url}, check=False)
        self.assertEqual(0, done.returncode, done.stderr)
        return done.stdout

    def start_worker(self):
        with self.output.open("w") as output:
            worker = spawn(shlex.split(WORK), cwd=self.directory, stdout=output,
                           stderr=subprocess.DEVNULL, env={**os.environ, "AMQP_URLS": self.url})
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)

    def await_output(self, text, count=1):
        await_true(lambda: self.output.read_text().count(text) >= count, self.output.read_text)

    def start_kit(self):
        os.environ["LEVERET"] = os.path.abspath(LEVERET)
        staged_package.stage()
        import leveret
        mq = self.enterContext(leveret.test(like="leveret"))
        self.url = mq.url
        return mq

    def retry_until_dead(self, mq, deaths):
        def is_dead():
            mq.advance(seconds=1)
            return len(mq.events("dead_letter")) == deaths and mq.messages("mails.dead")
        await_true(is_dead, mq.report)

    def test_a_bad_job_is_retried_and_can_be_sent_back(self):
        mq = self.start_kit()
        mq.freeze()
        self.assertEqual("confirmed nobody\nconfirmed ann@example.com\n", self.type(PUBLISH))
        self.start_worker()
        # The clock stands still, so the good job gets past a retry that is still waiting.
        self.await_output("sent to")
        self.assertNotIn("attempt 2", self.output.read_text())
        self.retry_until_dead(mq, 1)
        self.assertEqual(blocks("text", of=PAGE)[-1].text, self.output.read_text())
        dead, = mq.messages("mails.dead")
        self.assertEqual(("nobody", "mails"), (dead.text, dead.headers["x-death"][0]["queue"]))

        self.type(SEND_BACK.replace("http://127.0.0.1:15672", mq.http_url))
        self.retry_until_dead(mq, 2)
        self.assertEqual(6, self.output.read_text().count("failed"))

    def test_the_publisher_repeats_what_is_not_confirmed(self):
        mq = self.start_kit()
        mq.fault("nack")
        mq.fault("lose_confirm")
        self.type("/usr/bin/python3 publish.py ann@example.com")
        first, second = mq.messages("mails")
        self.assertEqual(first.properties["message_id"], second.properties["message_id"])

    def test_jobs_and_the_worker_survive_a_killed_broker(self):
        port = PortHolder()
        self.addCleanup(port.socket.close)
        broker = Broker(self.directory / "data",
                        [f"listeners.tcp.default=127.0.0.1:{port.number}"]).start()
        self.addCleanup(broker.kill)
        self.url = broker.url
        self.type("/usr/bin/python3 publish.py before@example.com")
        broker.kill()
        self.start_worker()
        broker.start()
        self.await_output("sent to before@example.com")
        broker.kill()
        broker.start()
        self.type("/usr/bin/python3 publish.py after@example.com")
        self.await_output("sent to after@example.com")

    def test_dev_cluster_fails_over(self):
        tree = self.directory / "tree"
        environment = dev_tree(tree)
        with self.output.open("w") as output:
            shell = spawn([tree / "dev", "cluster"], cwd=self.directory, env=environment,
                          stdin=subprocess.PIPE, stdout=output, stderr=subprocess.STDOUT,
                          text=True, start_new_session=True)
        self.addCleanup(self.end_session, shell)
        shell.stdin.write(f"set -e\n{''.join(FAIL_OVER)}echo all typed\n")
        shell.stdin.flush()
        for text in ("all typed", "sent to before@example.com", "sent to after@example.com"):
            self.await_output(text)
        shell.communicate("kill %1\nexit\n")
        self.assertEqual(0, shell.returncode)
        self.assertEqual(3, self.output.read_text().count('"management_url":"http://127.0.0.1:'))
        leaders = re.findall(r"rabbit\S*@\S+(?=\W+leader)", self.output.read_text())
        self.assertEqual(2, len(leaders), self.output.read_text())
        self.assertRegex(leaders[1], "@node[12]")

    @staticmethod
    def end_session(shell):
        if shell.poll() is None:
            os.killpg(shell.pid, signal.SIGKILL)
            shell.communicate()


if __name__ == "__main__":
    leveret_broker.main()
