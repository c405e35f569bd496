#!/usr/bin/python3 -B
"""Measures the anonymous memory of idle STOMP connections, with and without WebSocket.

The binary is $LEVERET, or build/release/bin/leveret.
"""

import argparse
import resource
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests/integration/helpers"))

# These imports need the path above.
from leveret_broker import Broker  # noqa: E402
from measuring import anonymous_kib  # noqa: E402
from raw_stomp import RawStomp  # noqa: E402

LISTENERS = {"stomp": "stomp.listeners.tcp.1=127.0.0.1:0",
             "ws": "web_stomp.tcp.listener=127.0.0.1:0"}


def measure(scheme: str, count: int) -> None:
    broker = Broker(settings=[LISTENERS[scheme]]).start()
    try:
        before = anonymous_kib(broker)
        clients = []
        for _ in range(count):
            clients.append(RawStomp(broker.ports[scheme], scheme == "ws"))
            clients[-1].login()
        connected = anonymous_kib(broker)
        for number, client in enumerate(clients):
            client.ask("SUBSCRIBE", {"id": "s", "destination": f"/topic/user.{number}"})
        subscribed = anonymous_kib(broker)
        print(f"{scheme:5} {(connected - before) / count:.1f} KiB per connection, "
              f"{(subscribed - before) / count:.1f} KiB with a topic subscription")
        for client in clients:
            client.close()
    finally:
        broker.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--connections", type=int, default=5_000)
    count = parser.parse_args().connections
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    for scheme in LISTENERS:
        measure(scheme, count)


if __name__ == "__main__":
    main()
