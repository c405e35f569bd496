"""The values at the edges of each type.

No text here is a host name, an absolute path or a command-line option.
"""

import struct

from amqp_codec import Tagged

LONG_TEXTS = ["a" * 255, "b" * 256, "c" * 300, "d" * 65_536, "é" * 127, "é" * 128, "\udcff" * 255]
# Half of all edges are long, because every format has a limit.
TEXTS = [*LONG_TEXTS, *LONG_TEXTS[:4] * 3, "", " ", "\0", "a\0b", "a\udcff\udcfe", "\udcc3",
         "\udced\udca0\udc80", "🐇 ", "a\r\nb", '"\\<&\'', "{}{0}%s%n", "a/b", "%2F", "#.*.#", "(",
         "amq.x", "amq.rabbitmq.reply-to", "amq.rabbitmq.reply-to.x", "18446744073709551616",
         "amq.mqtt.retained", "amq.mqtt.sessions", "null"]
INTEGERS = [-1, 0, 1, 255, 256, 65_535, 65_536, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 53,
            2 ** 63 - 1, 2 ** 63 - 1, 2 ** 63, 2 ** 64 - 1, -2 ** 63]


def _nested(depth, wrap):
    value = 1
    for _ in range(depth):
        value = wrap(value)
    return value


TABLES = [{}, {"": ""}, {"k" * 255: 1}, {"k" * 256: 1}, {"\udcff\0": "\udcff"}, {"k": "d" * 65_536},
          {"k": Tagged(b"d" + struct.pack(">d", float("nan")))},
          _nested(28, lambda inner: {"k": inner}), _nested(100, lambda inner: {"k": inner})]
LISTS = [[], [""], [None], [{}], [[]], [1], ["b" * 256], ["k"] * 1000,
         _nested(100, lambda inner: [inner])]
OTHERS = [None, True, 0.5, -0.0, 1e308, float("inf"), Tagged(b"x\0\0\0\2\xff\0"), Tagged(b"b\x80"),
          Tagged(b"u\xff\xff"), Tagged(b"T" + b"\xff" * 8), Tagged(b"D\xff\xff\xff\xff\xff"),
          Tagged(b"f" + struct.pack(">f", float("inf")))]
BY_TYPE = {str: TEXTS, int: INTEGERS, bool: [True, False], dict: TABLES, list: LISTS}


def edge_like(rng, ordinary, keep_type):
    """Returns an edge of the ordinary value's type, or sometimes of a wrong type."""
    if type(ordinary) in BY_TYPE and (keep_type or rng.random() < 0.8):
        return rng.choice(BY_TYPE[type(ordinary)])
    return rng.choice(rng.choice([*BY_TYPE.values(), OTHERS, OTHERS]))
