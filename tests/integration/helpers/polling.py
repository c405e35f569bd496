"""Waits for what another process does."""

import time

# This limit only ends a test that hangs. No test measures time against it.
GIVE_UP_S = 240
PAUSE_MIN_S, PAUSE_MAX_S = 0.05, 0.4


class GaveUp(AssertionError):
    """`last` is the last value that was read."""

    def __init__(self, message, last):
        super().__init__(message)
        self.last = last


def eventually(read, holds=bool, explain=None, pause_s=None, give_up_s=GIVE_UP_S):
    """Returns the first value of read() that satisfies holds(). explain() describes a failure.

    A read often starts a process, so by default the pauses grow with the wait. Give `pause_s` to
    catch a state that soon passes.
    """
    began = time.monotonic()
    while not holds(value := read()):
        waited_s = time.monotonic() - began
        if waited_s > give_up_s:
            raise GaveUp(explain() if explain else f"gave up waiting, with {value!r}", value)
        time.sleep(pause_s or min(PAUSE_MIN_S + waited_s / 4, PAUSE_MAX_S))
    return value


def await_true(true, explain=None, pause_s=None, give_up_s=GIVE_UP_S):
    return eventually(true, bool, explain, pause_s, give_up_s)
