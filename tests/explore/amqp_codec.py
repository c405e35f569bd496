"""AMQP 0-9-1 from its specification file. It encodes any value, and decodes strictly.

Strings are `str`, with bytes that are not UTF-8 as surrogate escapes.
"""

import collections
import struct
import xml.etree.ElementTree as xml

from leveret_broker import ROOT

SPECIFICATIONS = ("/usr/share/amqp/specs/0-9-1-rabbit/amqp0-9-1.stripped.extended.xml",
                  ROOT / "protocol/amqp/spec/supplement.xml")
METHOD, HEADER, BODY, HEARTBEAT = 1, 2, 3, 8
INTEGERS = {"octet": 1, "short": 2, "long": 4, "longlong": 8, "timestamp": 8}
FIXED_SIZES = {"V": 0, "t": 1, "b": 1, "B": 1, "s": 2, "u": 2, "I": 4, "i": 4, "f": 4, "D": 5,
               "l": 8, "L": 8, "d": 8, "T": 8}

Method = collections.namedtuple("Method", "name ids fields replies has_content from_client")


class Tagged(bytes):
    """A field value that is already encoded, for the types that Python lacks."""


class Malformed(Exception):
    pass


def _read_specifications():
    roots = [xml.parse(path).getroot() for path in SPECIFICATIONS]
    domains = {one.get("name"): one.get("type") for one in roots[0].findall("domain")}

    def fields(element):
        kinds = {one.get("name"): one.get("domain") or one.get("type")
                 for one in element.findall("field")}
        return {name: domains.get(kind, kind) for name, kind in kinds.items()}

    methods = {}
    for group in (group for root in roots for group in root.findall("class")):
        for one in group.findall("method"):
            name = f"{group.get('name')}.{one.get('name')}"
            methods[name] = Method(
                name, (int(group.get("index")), int(one.get("index"))), fields(one),
                [f"{group.get('name')}.{reply.get('name')}" for reply in one.findall("response")],
                one.get("content") == "1", one.find("chassis[@name='server']") is not None)
    return methods, fields(roots[0].find("class[@name='basic']"))


METHODS, PROPERTIES = _read_specifications()
_BY_IDS = {method.ids: method for method in METHODS.values()}


def raw(text):
    return text.encode(errors="surrogateescape")


def _long(data):
    return struct.pack(">I", len(data)) + data


def _field_value(value):
    if isinstance(value, Tagged):
        return value
    if value is None:
        return b"V"
    if isinstance(value, bool):
        return b"t" + bytes([value])
    if isinstance(value, int):
        return b"l" + _encode("longlong", value)
    if isinstance(value, float):
        return b"d" + struct.pack(">d", value)
    if isinstance(value, str):
        return b"S" + _long(raw(value))
    if isinstance(value, list):
        return b"A" + _long(b"".join(map(_field_value, value)))
    return b"F" + _encode("table", value)


def _encode(kind, value):
    """A value that the type cannot hold is cut to fit."""
    if kind in INTEGERS:
        return ((value or 0) % 256 ** INTEGERS[kind]).to_bytes(INTEGERS[kind], "big")
    if kind == "table":
        return _long(b"".join(_encode("shortstr", key) + _field_value(one)
                              for key, one in (value or {}).items()))
    data = raw(value or "")
    return _long(data) if kind == "longstr" else bytes([len(data[:255])]) + data[:255]


def frame(kind, channel, payload):
    return struct.pack(">BHI", kind, channel, len(payload)) + payload + b"\xce"


def encode_method(name, values):
    out = bytearray(struct.pack(">HH", *METHODS[name].ids))
    bits = 0
    for field, kind in METHODS[name].fields.items():
        if kind != "bit":
            bits = 0
            out += _encode(kind, values.get(field))
            continue
        if bits == 0:
            out.append(0)
        out[-1] |= bool(values.get(field)) << bits
        bits += 1
    return bytes(out)


def encode_header(properties, body_size):
    present = [(at, name) for at, name in enumerate(PROPERTIES) if name in properties]
    return (struct.pack(">HHQH", 60, 0, body_size, sum(0x8000 >> at for at, _ in present)) +
            b"".join(_encode(PROPERTIES[name], properties[name]) for _, name in present))


class _Reader:
    def __init__(self, data):
        self.data = data
        self.at = 0

    def take(self, size):
        if self.at + size > len(self.data):
            raise Malformed(f"{size} bytes are missing at byte {self.at}")
        self.at += size
        return self.data[self.at - size:self.at]

    def has_more(self):
        return self.at < len(self.data)

    def finish(self, result):
        if self.has_more():
            raise Malformed(f"{len(self.data) - self.at} bytes are left over")
        return result

    def read(self, kind):
        if kind in INTEGERS:
            return int.from_bytes(self.take(INTEGERS[kind]), "big")
        data = self.take(self.read("octet" if kind == "shortstr" else "long"))
        if kind not in ("table", "array"):
            return data.decode(errors="surrogateescape")
        inner, entries = _Reader(data), []
        while inner.has_more():
            entries.append((inner.read("shortstr") if kind == "table" else None, inner.value()))
        return dict(entries) if kind == "table" else [value for _, value in entries]

    def value(self):
        tag = chr(self.read("octet"))
        if tag in FIXED_SIZES:
            return Tagged(tag.encode() + self.take(FIXED_SIZES[tag]))
        if tag not in "SxAF":
            raise Malformed(f"a field has the unknown type {tag!r}")
        return self.read({"A": "array", "F": "table"}.get(tag, "longstr"))


def decode_method(payload):
    reader = _Reader(payload)
    method = _BY_IDS.get((reader.read("short"), reader.read("short")))
    if not method:
        raise Malformed("the method is unknown")
    values, bits, byte = {}, 0, 0
    for field, kind in method.fields.items():
        if kind == "bit":
            byte = byte >> 1 if bits else reader.read("octet")
        bits = bits + 1 if kind == "bit" else 0
        values[field] = bool(byte & 1) if kind == "bit" else reader.read(kind)
    return reader.finish((method, values))


def decode_header(payload):
    """Returns the properties and the size of the body."""
    reader = _Reader(payload)
    if reader.take(4) != b"\0\x3c\0\0":
        raise Malformed("the content header is not of the class basic")
    size, flags = reader.read("longlong"), reader.read("short")
    return reader.finish(({name: reader.read(kind) for at, (name, kind)
                           in enumerate(PROPERTIES.items()) if flags & 0x8000 >> at}, size))
