"""Many MQTT clients that log in at once, and a relay that makes a login service misbehave."""

import asyncio
import collections
import random
import resource

from mqtt_wire import packet, text

ACCEPTED, UNAVAILABLE = 0, 3
CLOSED = "closed"


def raise_descriptor_limit():
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


async def log_in(port, client_id, user, password):
    """Connects with MQTT 3.1.1 and disconnects. Returns the code of CONNACK, or CLOSED."""
    head = text("MQTT") + bytes([4, 0xC2, 0, 0])
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    try:
        writer.write(packet(1, head + text(client_id) + text(user) + text(password)))
        code = (await reader.readexactly(4))[3]
        writer.write(packet(14))
        return code
    except (asyncio.IncompleteReadError, ConnectionError):
        return CLOSED
    finally:
        writer.close()


async def wave(port, count, user, password, retries):
    """Returns how often each result occurred. With `retries`, each client tries until it is in."""
    results = collections.Counter()
    pauses = random.Random(1)

    async def client(number):
        await asyncio.sleep(number / count)
        while True:
            code = await log_in(port, f"device{number}", user, password)
            results[code] += 1
            if code not in (UNAVAILABLE, CLOSED) or not retries:
                return
            await asyncio.sleep(pauses.uniform(0.5, 1.5))

    await asyncio.gather(*map(client, range(count)))
    return results


class Relay:
    """Passes connections on to a port. `state` is "working", "slow", "hung" or "failing"."""

    SLOW_S = 0.1

    def __init__(self, target):
        self.target = target
        self.state = "working"
        self.port = None

    async def start(self):
        self._server = await asyncio.start_server(self._serve, "127.0.0.1", 0, backlog=256)
        self.port = self._server.sockets[0].getsockname()[1]

    def close(self):
        self._server.close()

    async def _serve(self, reader, writer):
        from_service, to_service = await asyncio.open_connection("127.0.0.1", self.target)
        await asyncio.gather(
            self._pass(reader, to_service, True), self._pass(from_service, writer, False),
            return_exceptions=True)

    async def _pass(self, reader, writer, has_requests):
        try:
            while (data := await reader.read(65536)) and self.state != "failing":
                if self.state == "slow" and has_requests:
                    await asyncio.sleep(self.SLOW_S)
                if self.state != "hung":
                    writer.write(data)
        finally:
            writer.close()
