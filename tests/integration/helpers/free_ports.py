"""Finds ports for servers that cannot be told to listen on port 0."""

import random
import socket

# The kernel assigns only higher ports by itself, so one of these is still free a moment later.
_CANDIDATES = list(range(10_000, 32_000))
_random = random.SystemRandom()


def free_port():
    """Returns a port of loopback that is free for TCP and UDP, and never the same one twice."""
    while True:
        port = _CANDIDATES.pop(_random.randrange(len(_CANDIDATES)))
        try:
            for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
                with socket.socket(socket.AF_INET, kind) as probe:
                    probe.bind(("127.0.0.1", port))
        except OSError:
            continue
        return port
