"""Waits for what another process does."""

import time

# This limit only ends a test that hangs. No test measures time against it.
GIVE_UP_S = 240


def await_true(true, explain=lambda: "gave up waiting", pause_s=0.05, give_up_s=GIVE_UP_S):
    """Returns the first true result of true(), or fails with the text of explain()."""
    give_up = time.monotonic() + give_up_s
    while not (result := true()):
        if time.monotonic() > give_up:
            raise AssertionError(explain())
        time.sleep(pause_s)
    return result


def eventually(read, holds=bool, **timing):
    """Returns the first result of read() that satisfies holds(), or fails with the last one."""
    value = None

    def is_done():
        nonlocal value
        value = read()
        return holds(value)
    await_true(is_done, lambda: f"gave up waiting, with {value!r}", **timing)
    return value
