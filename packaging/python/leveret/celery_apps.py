"""Connects Celery applications to a test broker, with a worker in a thread."""

from __future__ import annotations

import contextlib
import threading
from typing import Any, Iterator

import pytest
from celery import signals
from celery.contrib.testing.worker import start_worker, test_worker_started
from kombu import pools
from kombu.asynchronous import set_event_loop

from .kit import TestBroker

_STOP_SECONDS = 60
_WAKE_SECONDS = 0.02
_worker_lock = threading.Lock()


def _forget_broker(app: Any) -> None:
    """Celery keeps its pools, and the reply queue of `rpc://`, for the first URL that it used."""
    for group in (pools.producers, pools.connections):
        for key, pool in list(group.items()):
            if pool is app.amqp._producer_pool or pool is app._pool:
                dict.pop(group, key).force_close_all()
    app.amqp._producer_pool = app._pool = None
    vars(app.control.mailbox).pop("producer_pool", None)
    backend = vars(app._local).pop("backend", None)
    if hasattr(backend, "result_consumer"):
        backend.result_consumer.on_after_fork()


def _keep_awake(worker: Any, **_: object) -> None:
    """An idle worker would take seconds to notice that it should stop."""
    worker.timer.call_repeatedly(_WAKE_SECONDS, lambda: None)


def _end_delay(request: Any, **_: object) -> None:
    """A task that has waited in the broker still has its `eta`, which is on the worker's clock."""
    deaths = request.message.headers.get("x-death") or ()
    if any(death["queue"].startswith("celery_delayed_") for death in deaths):
        request._eta = None


@contextlib.contextmanager
def connected(app: Any, mq: TestBroker, worker: bool, options: dict[str, Any]) -> Iterator[None]:
    """Within the block, `app` uses only `mq`. `options` are for its worker."""
    with pytest.MonkeyPatch.context() as patch, contextlib.ExitStack() as stack:
        # These variables override every setting, and child processes inherit them.
        for name in "URL", "READ_URL", "WRITE_URL":
            patch.setenv(f"CELERY_BROKER_{name}", mq.url)
        _forget_broker(app)
        stack.callback(_forget_broker, app)
        if worker:
            if not _worker_lock.acquire(blocking=False):
                raise RuntimeError("a process can run only one Celery worker; pass worker=False")
            stack.callback(_worker_lock.release)
            # The worker would take over the event loop of an earlier one, and lose its own timers.
            set_event_loop(None)
            for signal, receiver in ((signals.task_received, _end_delay),
                                     (test_worker_started, _keep_awake)):
                signal.connect(receiver)
                stack.callback(signal.disconnect, receiver)
            stack.enter_context(start_worker(
                app, perform_ping_check=False, shutdown_timeout=_STOP_SECONDS, **options))
        yield
