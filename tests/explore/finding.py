"""What a check raises, and how long it waits first."""

import operator
import os
import re

import polling

# What has not happened by then does not happen. No check measures time against this.
GIVE_UP_S = int(os.environ.get("LEVERET_GIVE_UP_S", 90))
_RUN = re.compile(r"(.{1,9}?)\1{15,}")


class Finding(Exception):
    """The broker broke one of the rules that the README lists."""


def short(value, limit=600):
    """Returns the value as text, with runs of one character written as a count."""
    text = value if isinstance(value, str) else ascii(value)
    text = _RUN.sub(lambda run: f"<{run[1]}*{len(run[0]) // len(run[1])}>", text[:400_000])
    return text if len(text) <= limit else text[:limit] + "..."


def eventually(fault_of):
    """Polls until `fault_of` returns nothing, and raises its last result if it never does."""
    try:
        polling.eventually(fault_of, operator.not_, pause_s=0.1, give_up_s=GIVE_UP_S)
    except polling.GaveUp as end:
        raise Finding(end.last) from None
