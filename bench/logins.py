#!/usr/bin/python3 -B
"""Measures logins per second for each backend, and another client's round trips meanwhile.

32 MQTT clients connect and disconnect as fast as they can, each time with a new client ID. The
services, the clients and the broker share the machine. The binary is $LEVERET, or
build/release/bin/leveret.
"""

import argparse
import asyncio
import contextlib
import multiprocessing
import os
import socket
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

INTEGRATION = Path(__file__).resolve().parents[1] / "tests/integration"
sys.path[:0] = [str(INTEGRATION / "helpers"), str(INTEGRATION / "logins")]

# These imports need the paths above.
from certificates import Authority  # noqa: E402
from leveret_broker import Broker  # noqa: E402
from login_services import PEOPLE, Slapd  # noqa: E402
from login_wave import ACCEPTED, log_in  # noqa: E402
from measuring import round_trips  # noqa: E402
from oauth_provider import Key  # noqa: E402

CLIENTS = 32
# A case has a name, the broker's settings, a user and a password.
Case = tuple[str, list[str], str, str]


async def allow_all(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
        while await reader.readuntil(b"\r\n\r\n"):
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nallow")


async def serve_http(listener: socket.socket) -> None:
    await (await asyncio.start_server(allow_all, sock=listener)).serve_forever()


def cases(directory: Path, cleanups: contextlib.ExitStack) -> Iterator[Case]:
    yield "internal", [], "guest", "guest"
    key = Key("first", "RS256")
    (directory / "key.pem").write_bytes(key.pem)
    yield "oauth2", ["auth_backends.2=oauth2", "auth_oauth2.resource_server_id=rabbitmq",
                     f"auth_oauth2.signing_keys.first={directory / 'key.pem'}"], "bob", key.token()
    listener = cleanups.enter_context(socket.create_server(("127.0.0.1", 0)))
    service = multiprocessing.Process(target=lambda: asyncio.run(serve_http(listener)))
    service.start()
    cleanups.callback(service.kill)
    url = f"http://127.0.0.1:{listener.getsockname()[1]}/"
    paths = [f"auth_http.{kind}_path={url}" for kind in ("user", "vhost", "resource", "topic")]
    yield "http", ["auth_backends.2=http", *paths], "bob", "pw-bob"
    authority = Authority(directory)
    slapd = Slapd(directory, authority.issue("slapd"))
    cleanups.callback(slapd.close)
    # With client_id in a query, the clients cannot share one request.
    ldap = ["auth_backends.2=ldap", "auth_ldap.servers.1=127.0.0.1", f"auth_ldap.port={slapd.port}",
            f"auth_ldap.user_dn_pattern=uid=${{username}},{PEOPLE}",
            'auth_ldap.queries.vhost_access={match, "${client_id}", "^device"}']
    yield "ldap", ldap, "bob", "pw-bob"
    yield "ldap with TLS", [*ldap, "auth_ldap.use_starttls=true",
                            f"auth_ldap.ssl_options.cacertfile={authority.file}"], "bob", "pw-bob"


def count_logins(port: int, user: str, password: str, seconds: float) -> int:
    end = time.monotonic() + seconds

    async def client(number: int) -> int:
        count = 0
        while time.monotonic() < end:
            code = await log_in(port, f"device{number}-{count}", user, password)
            if code != ACCEPTED:
                raise RuntimeError(f"a login has ended with {code}")
            count += 1
        return count

    async def all_clients() -> int:
        return sum(await asyncio.gather(*map(client, range(CLIENTS))))

    return asyncio.run(all_clients())


def cpu_seconds(broker: Broker) -> float:
    fields = Path(f"/proc/{broker.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def p99(times: list[float]) -> float:
    return statistics.quantiles(times, n=100)[98]


def measure(case: Case, seconds: float) -> None:
    name, settings, user, password = case
    broker = Broker(settings=["mqtt.listeners.tcp.1=127.0.0.1:0", "auth_backends.1=internal",
                              "log.console.level=warning", *settings]).start()
    load = (broker.ports["mqtt"], user, password, seconds)
    try:
        with ProcessPoolExecutor(1) as pool:
            before = cpu_seconds(broker)
            count = pool.submit(count_logins, *load).result()
            cpu = cpu_seconds(broker) - before
            alone = p99(round_trips(broker.port, seconds))
            running = pool.submit(count_logins, *load)
            beside = p99(round_trips(broker.port, seconds))
            running.result()
        print(f"{name:14} {count / seconds:6.0f} logins per second, {cpu / count * 1e6:4.0f} µs of "
              f"the broker's CPU each; another client's p99 is {beside:.2f} ms, "
              f"and {alone:.2f} alone")
    finally:
        broker.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=3)
    seconds = parser.parse_args().seconds
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as cleanups:
        for case in cases(Path(directory), cleanups):
            measure(case, seconds)


if __name__ == "__main__":
    main()
