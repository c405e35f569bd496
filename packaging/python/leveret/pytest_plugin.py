"""Fixtures for tests that need a broker. pytest finds them by itself."""

from __future__ import annotations

import contextlib
import os
import warnings
from typing import Any, Callable, Generator, Iterator, Mapping

import pytest

from .broker import Broker, start
from .kit import TestBroker
from .kit_process import warning_handlers


@pytest.fixture(scope="session")
def leveret_settings() -> Mapping[str, object]:
    """Keys and values as in leveret.conf. Define it anew to set some."""
    return {}


@pytest.fixture(scope="session")
def leveret(leveret_settings: Mapping[str, object]) -> Iterator[Broker]:
    """One broker for the session, in memory."""
    with start(leveret_settings) as broker:
        yield broker


@pytest.fixture
def amqp_url(leveret: Broker) -> Iterator[str]:
    """The URL of a virtual host that only this test uses."""
    with leveret.virtual_host() as url:
        yield url


@pytest.fixture
def mq(request: pytest.FixtureRequest) -> Iterator[TestBroker]:
    """A test broker for this test alone. The marker `leveret` passes options to it."""
    broker = TestBroker(**_marked_options(request.node))
    # The hooks below look there, and request.getfixturevalue() alone would leave no entry.
    request.node.funcargs.setdefault("mq", broker)
    yield broker
    broker.close()


@pytest.fixture
def mq_celery(mq: TestBroker) -> Iterator[Callable[..., None]]:
    """A function that connects a Celery application to `mq` until the test ends.

    It also starts a worker in a thread, unless `worker` is false. Other keywords are that worker's.
    """
    from .celery_apps import connected  # Only this fixture needs Celery.

    with contextlib.ExitStack() as stack:
        def connect(app: object, *, worker: bool = True, **options: object) -> None:
            stack.enter_context(connected(app, mq, worker, options))

        yield connect


def _marked_options(item: pytest.Item) -> dict[str, Any]:
    """Merges the markers of module, class and test. The closest one wins."""
    options: dict[str, Any] = {}
    for node in item.listchain():
        for marker in node.own_markers:
            if marker.name != "leveret":
                continue
            if marker.args:
                raise TypeError("the marker leveret takes only keyword arguments")
            settings = {**options.get("settings", {}), **marker.kwargs.get("settings", {})}
            options.update(marker.kwargs, settings=settings)
    definitions = options.get("definitions")
    if isinstance(definitions, (str, os.PathLike)):
        beside_test = os.path.join(os.path.dirname(item.reportinfo()[0]), definitions)
        in_root = os.path.join(item.config.rootpath, definitions)
        options["definitions"] = next(filter(os.path.exists, (beside_test, in_root)), definitions)
    return options


def _brokers_of(item: pytest.Item) -> set[TestBroker]:
    """Returns the open test brokers among the test's fixtures, the user's own included."""
    fixtures = getattr(item, "funcargs", None) or {}
    return {one for one in fixtures.values() if issubclass(type(one), TestBroker)
            and not one.closed}


def pytest_configure(config: pytest.Config) -> None:
    def summarize(text: str) -> None:
        """Adds to pytest's summary of warnings. `-W error` does not make it a failure."""
        test = os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0]
        message = warnings.WarningMessage(UserWarning(text), UserWarning, "leveret", 0)
        config.hook.pytest_warning_recorded.call_historic(kwargs={
            "warning_message": message, "when": "runtest", "nodeid": test, "location": None})

    warning_handlers.append(summarize)
    config.add_cleanup(lambda: warning_handlers.remove(summarize))
    config.addinivalue_line(
        "markers", "leveret(definitions, nodes, like, strict, plugins, settings, tls, "
        "record_bytes, log): options of the test broker in the fixture mq")


@pytest.hookimpl(trylast=True)  # type: ignore[misc]  # Debian's pluggy has no types.
def pytest_runtest_call(item: pytest.Item) -> None:
    """Runs after a test that has passed, and fails it if a fault rule is unfired."""
    __tracebackhide__ = True
    for broker in _brokers_of(item):
        broker.verify()


@pytest.hookimpl(hookwrapper=True)  # type: ignore[misc]
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    """Adds the last events and the queues to the output of a failed test."""
    report = (yield).get_result()
    if report.failed:
        report.sections += [("Leveret", broker.report()) for broker in _brokers_of(item)]
