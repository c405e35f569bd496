"""Waits for what another process does."""

import time

# This limit only ends a test that hangs. No test measures time against it.
GIVE_UP_S = 240


class GaveUp(AssertionError):
    """`last` is the last value that was read."""

    def __init__(self, message, last):
        super().__init__(message)
        self.last = last


def eventually(read, holds=bool, explain=None, pause_s=0.05, give_up_s=GIVE_UP_S):
    """Returns the first value of read() that satisfies holds(). explain() describes a failure."""
    give_up = time.monotonic() + give_up_s
    while not holds(value := read()):
        if time.monotonic() > give_up:
            raise GaveUp(explain() if explain else f"gave up waiting, with {value!r}", value)
        time.sleep(pause_s)
    return value


def await_true(true, explain=None, pause_s=0.05, give_up_s=GIVE_UP_S):
    return eventually(true, bool, explain, pause_s, give_up_s)
