#!/usr/bin/env python3
"""How soon the web page stands there, and who waits for its screens.

    /usr/bin/python3 bench/web_page.py [--binary build/release/bin/leveret]
        [--queues 10000] [--connections 1000] [--many 100000] [--rounds 3]

First the page alone in Debian's Chromium: without a cache, and loaded anew.
Then each screen with so many queues and connections: the time from the click
to the last answer of the HTTP API. Then a page of 100 of --many queues, put
in order by several columns. A neighbour publishes and gets messages beside
it all; its longest wait is told without the time in which the machine gave
it or the broker no processor. Each figure is the best of --rounds.
"""

import argparse
import contextlib
import os
import sys
import time
import types
from pathlib import Path
from typing import Any, Callable, Dict, List, Tuple

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests/integration/helpers"))

import browser as chromium  # noqa: E402
from fairness import wire  # noqa: E402
from fairness.preparing import declare  # noqa: E402
from fairness.stage import Options, Stage  # noqa: E402

Browser: Any = chromium.Browser
SETTLED_S = 2.0
SCREENS = {
    "Overview": "#/", "Queues": "#/queues",
    "Queues by age": "#/queues?sort=oldest_message_age&reverse=true",
    "Queues by name": "#/queues?name=99", "A queue": "#/queues/%2F/orders-7",
    "Exchanges": "#/exchanges", "Connections": "#/connections",
    "Channels": "#/channels",
    "Nodes": "#/nodes", "Log": "#/log", "Users": "#/users",
    "Virtual hosts": "#/vhosts", "Policies": "#/policies"}
ORDERS = ("name", "messages", "oldest_message_age",
          "message_stats.publish_details.rate")
# Of what the user did nothing for; and octets of files and of answers.
SEEN = """
    const done = arguments[0];
    const paint = performance.getEntriesByName('first-contentful-paint')[0];
    const all = [...performance.getEntriesByType('navigation'),
                 ...performance.getEntriesByType('resource')];
    const observer = new PerformanceObserver(list => {});
    observer.observe({type: 'layout-shift', buffered: true});
    setTimeout(() => done({
        paint_ms: paint.startTime,
        bytes: all.reduce((sum, one) => sum + one.transferSize, 0),
        shift: observer.takeRecords().filter(one => !one.hadRecentInput)
            .reduce((sum, one) => sum + one.value, 0)}), 100);
"""
GO = """
    performance.clearResourceTimings();
    window.wentAt = performance.now();
    location.hash = arguments[0];
"""
ANSWERED = """
    return Math.max(0, ...performance.getEntriesByType('resource')
        .filter(one => one.name.includes('/api/'))
        .map(one => one.responseEnd - window.wentAt));
"""


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", default=os.environ.get(
        "LEVERET", str(ROOT / "build/release/bin/leveret")))
    parser.add_argument("--queues", type=int, default=10_000)
    parser.add_argument("--connections", type=int, default=1_000)
    parser.add_argument("--many", type=int, default=100_000)
    parser.add_argument("--rounds", type=int, default=3)
    return parser.parse_args()


@contextlib.contextmanager
def window(stage: Stage) -> Any:
    """A browser without a cache, logged in."""
    with contextlib.ExitStack() as ending:
        browser = Browser(types.SimpleNamespace(addCleanup=ending.callback))
        browser.driver.get(f"http://127.0.0.1:{stage.broker.http_port}/")
        browser.fill("name", "guest")
        browser.fill("password", "guest")
        browser.click("Log in")
        browser.reads("Log out")
        yield browser


def seen(browser: Any) -> Dict[str, float]:
    time.sleep(SETTLED_S)
    return dict(browser.driver.execute_async_script(SEEN))


def waited(stage: Stage) -> float:
    """The neighbour, since it was told to begin."""
    told = stage.ask()
    return max(0.0, float(told["wait_ms"] - told["jitter_ms"]))


def tell(what: str, times: List[Tuple[float, float]]) -> None:
    answered, neighbour = (min(column) for column in zip(*times))
    print(f"{what:46} {answered:6.0f} ms, neighbour {neighbour:5.1f} ms",
          flush=True)


def measure_page(stage: Stage, rounds: int) -> None:
    """Where there is little in the broker."""
    loads: Dict[str, List[Dict[str, float]]] = {"first": [], "again": []}
    for _ in range(rounds):
        with window(stage) as browser:
            loads["first"].append(seen(browser))
            browser.driver.refresh()
            browser.reads("Log out")
            loads["again"].append(seen(browser))
    for name, all_of_it in loads.items():
        best = {key: min(one[key] for one in all_of_it)
                for key in all_of_it[0]}
        print(f"the page, loaded {name}: paints after "
              f"{best['paint_ms']:.0f} ms, {best['bytes'] / 1000:.1f} kB, "
              f"layout shift {best['shift']:.3f}", flush=True)


def measure_screens(stage: Stage, rounds: int) -> None:
    times: Dict[str, List[Tuple[float, float]]] = {
        name: [] for name in SCREENS}
    with window(stage) as browser:
        for _ in range(rounds):
            browser.driver.execute_script(GO, "#/nowhere")
            for name, address in SCREENS.items():
                stage.ask("begin")
                browser.driver.execute_script(GO, address)
                time.sleep(SETTLED_S)
                answered = browser.driver.execute_script(ANSWERED)
                times[name].append((answered, waited(stage)))
        errors = browser.errors()
    for name, all_of_it in times.items():
        tell(name, all_of_it)
    if errors:
        print("the console says:", *errors, sep="\n    ")


def measure_pages(stage: Stage, rounds: int) -> None:
    for order in ORDERS:
        path = ("/api/queues?page=1&page_size=100&sort_reverse=true"
                f"&sort={order}")
        times = []
        for _ in range(rounds):
            stage.ask("begin")
            began = time.perf_counter()
            stage.http("GET", path)
            times.append(((time.perf_counter() - began) * 1000,
                          waited(stage)))
        tell(f"100 queues by {order}", times)


def on_stage(options: Options, prepare: Callable[[Stage], None],
             *measures: Callable[[Stage, int], None], rounds: int) -> None:
    with Stage(options) as stage:
        stage.start()
        prepare(stage)
        stage.begin()
        for measure in measures:
            measure(stage, rounds)


def main() -> None:
    asked = arguments()
    options = Options(asked.binary, 2048, 3600, None, [])
    rounds = asked.rounds

    def crowd(stage: Stage) -> None:
        declare(stage.client(), "orders", asked.queues)
        sender = stage.client()
        for number in range(0, asked.queues, 10):
            sender.send(wire.publish("", f"orders-{number}", b"o" * 100))
        sender.sync()
        for _ in range(asked.connections):
            stage.client()

    on_stage(options, lambda stage: None, measure_page, rounds=rounds)
    print(f"with {asked.queues:,} queues and {asked.connections:,} "
          "connections:")
    on_stage(options, crowd, measure_screens, rounds=rounds)
    print(f"with {asked.many:,} queues:")
    on_stage(options,
             lambda stage: declare(stage.client(), "orders", asked.many),
             measure_pages, rounds=rounds)


if __name__ == "__main__":
    main()
