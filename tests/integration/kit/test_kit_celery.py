"""The test kit's settle, with a stock Celery worker."""

import os
import subprocess
import sys
import unittest

from kit_case import LONG_MS
from kit_primitives import PrimitivesCase
from leveret_broker import spawn

TASKS = """
import os
from celery import Celery

app = Celery(broker=os.environ["AMQP_URL"], backend="rpc://")

@app.task(name="double")
def double(number):
    return 2 * number
"""
CLIENT = """
from tasks import app, double
assert double.delay(2).get() == 4
assert app.control.ping(timeout=60, limit=1)
"""


class StockWorker(PrimitivesCase):
    def python(self, *words, **options):
        process = spawn([sys.executable, "-B", *words], cwd=self.directory,
                        env={**os.environ, "AMQP_URL": self.url()}, **options)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def test_settle_ignores_housekeeping_and_explains_a_countdown(self):
        (self.directory / "tasks.py").write_text(TASKS)
        self.python("-m", "celery", "-A", "tasks", "worker", "--pool", "solo",
                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.post("/test/consumers", queue="celery", timeout_ms=LONG_MS)
        self.assertEqual(0, self.python("-c", CLIENT).wait())
        self.expect("deliver", exchange="celeryev")
        self.settle()
        self.python("-c", "from tasks import double; double.apply_async([1], countdown=300)").wait()
        self.events("deliver", queue="celery", count=2)
        self.assert_busy("Celery worker waits for a countdown")


if __name__ == "__main__":
    unittest.main(verbosity=2)
