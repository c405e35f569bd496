"""The fixture mq_celery, with several tests of one application."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import celery

from staged_package import stage

stage()

STOCK = """
import os, pytest
from celery import Celery

app = Celery(broker="amqp://127.0.0.1:1", backend="rpc://", task_acks_late=True)

@app.task(bind=True)
def double(self, number):
    if not self.request.retries:
        raise self.retry(countdown=0.01)
    return 2 * number

@pytest.mark.parametrize("number", range(3))
def test_results_timers_and_control_reach_this_tests_broker(mq, mq_celery, number):
    mq_celery(app)
    assert double.delay(number).get(timeout=60) == 2 * number
    assert app.control.ping(timeout=60, limit=1)
    assert len(mq.published("celery")) == 2

def test_without_a_worker(mq, mq_celery, monkeypatch):
    monkeypatch.setenv("OF_ONE_TEST", "1")
    mq_celery(app, worker=False)
    double.delay(1)
    assert len(mq.messages("celery")) == 1

def test_a_countdown_in_the_worker_is_explained(mq, mq_celery):
    mq_celery(app)
    double.apply_async([1], countdown=300)
    mq.expect("deliver", queue="celery", timeout=60)
    with pytest.raises(AssertionError, match="waits for a countdown"):
        mq.advance(minutes=5, settle=True, timeout=0.1)
    with pytest.raises(RuntimeError, match="only one Celery worker"):
        mq_celery(Celery())

def test_afterwards_the_application_has_its_own_url():
    assert app.conf.broker_write_url == "amqp://127.0.0.1:1"
    assert "OF_ONE_TEST" not in os.environ
"""
DELAYED = """
import pytest
from celery import Celery

app = Celery(task_acks_late=True, task_default_queue_type="quorum",
             task_default_exchange_type="topic")
attempts = []

@app.task(bind=True)
def charge(self):
    attempts.append(self.request.retries)
    if self.request.retries < 2:
        raise self.retry(countdown=600)

@pytest.mark.parametrize("again", range(2))
def test_the_clock_moves_countdowns_and_retries(mq, mq_celery, again):
    attempts.clear()
    mq_celery(app)
    mq.freeze()
    charge.apply_async(countdown=300)
    mq.advance(seconds=299, settle=True, timeout=60)
    assert attempts == []
    mq.advance(seconds=1, settle=True, timeout=60)
    assert attempts == [0]
    mq.advance(minutes=20, settle=True, timeout=60)
    assert attempts == [0, 1, 2]
"""


class Fixture(unittest.TestCase):
    def pytest(self, code):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (directory / "test_tasks.py").write_text(code)
        return subprocess.run([sys.executable, "-m", "pytest", "-q"], cwd=directory, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=500).stdout

    def test_each_test_has_its_own_broker_and_worker(self):
        self.assertRegex(self.pytest(STOCK), r"\n6 passed")

    @unittest.skipIf(celery.VERSION[:2] < (5, 5), "this Celery keeps all delays in the worker")
    def test_delays_in_the_broker_follow_the_clock(self):
        self.assertRegex(self.pytest(DELAYED), r"\n2 passed")


if __name__ == "__main__":
    unittest.main(verbosity=2)
