#!/usr/bin/env python3
"""Takes the README's screenshot of the web page.

The script starts its own broker on loopback, sends a small shop's traffic through it, and opens
the first screen in Chromium. LEVERET names the binary; the default is build/release/bin/leveret.
"""

import argparse
import contextlib
import faulthandler
import importlib
import math
import sys
import time
import types
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
WIDTH, HEIGHT = 1200, 890
TICK_S = 0.25
# Each queue has its mean publish rate and its highest consume rate, in messages per second.
TRAFFIC = {
    "orders": (240, 280), "emails": (90, 100), "thumbnails": (60, 62), "invoices": (4, 0)}

sys.path.insert(0, str(ROOT / "tests/integration/helpers"))
# These modules have no type annotations.
brokers: Any = importlib.import_module("leveret_broker")
browsers: Any = importlib.import_module("browser")
pika: Any = importlib.import_module("pika")


class Worker:
    """A consumer that acknowledges its messages at a limited rate."""

    def __init__(self, connection: Any, queue: str, rate: int) -> None:
        self.rate = rate
        self.tags: list[int] = []
        self.channel = connection.channel()
        self.channel.basic_qos(prefetch_count=round(rate * TICK_S))
        self.channel.basic_consume(queue, self.receive)

    def receive(self, _channel: Any, method: Any, _properties: Any, _body: bytes) -> None:
        self.tags.append(method.delivery_tag)

    def work(self) -> None:
        if self.tags:
            self.channel.basic_ack(self.tags[-1], multiple=True)
            self.tags.clear()


def run_shop(connection: Any, seconds: float) -> None:
    """Publishes in waves, so that the queues fill and drain."""
    channel = connection.channel()
    for queue in TRAFFIC:
        channel.queue_declare(queue, durable=True)
    workers = [Worker(connection, queue, rate) for queue, (_, rate) in TRAFFIC.items() if rate]
    began = time.monotonic()
    for tick in range(round(seconds / TICK_S)):
        wave = 1 + 0.4 * math.sin(tick * TICK_S / 24)
        for queue, (rate, _) in TRAFFIC.items():
            for _ in range(round(rate * wave * TICK_S)):
                channel.basic_publish("", queue, b'{"id": 17}')
        for worker in workers:
            worker.work()
        connection.sleep(max(0.01, began + (tick + 1) * TICK_S - time.monotonic()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--output", type=Path, default=ROOT / "docs/web-page.png")
    parser.add_argument("--seconds", type=float, default=600, help="the charts show 600")
    options = parser.parse_args()
    # The watchdog of the tests' module would end a run of this length.
    faulthandler.cancel_dump_traceback_later()
    with contextlib.ExitStack() as cleanup:
        browser = browsers.Browser(types.SimpleNamespace(addCleanup=cleanup.callback))
        browser.driver.set_window_size(WIDTH, HEIGHT)
        broker = brokers.Broker(settings=[
            "management.tcp.ip=127.0.0.1", "management.tcp.port=0", "heartbeat=0",
            "node_name=rabbit@shop"]).start()
        cleanup.callback(broker.stop)
        browser.driver.get(f"http://127.0.0.1:{broker.http_port}/")
        browser.fill("name", "guest")
        browser.fill("password", "guest")
        browser.click("Log in")
        browser.reads("Log out")
        connection = cleanup.enter_context(pika.BlockingConnection(pika.URLParameters(broker.url)))
        run_shop(connection, options.seconds)
        browser.reads("invoices")
        options.output.write_bytes(browser.driver.get_screenshot_as_png())
    print(options.output)


if __name__ == "__main__":
    main()
