"""Reads AMQP's methods from the specification, and cuts any value to fit the shared encoder.

Strings are `str`, with bytes that are not UTF-8 as surrogate escapes.
"""

import collections
import xml.etree.ElementTree as xml

import amqp_wire as wire
from leveret_broker import ROOT

SPECIFICATIONS = ("/usr/share/amqp/specs/0-9-1-rabbit/amqp0-9-1.stripped.extended.xml",
                  ROOT / "protocol/amqp/spec/supplement.xml")
INTEGERS = {"octet": 1, "short": 2, "long": 4, "longlong": 8, "timestamp": 8}

Method = collections.namedtuple("Method", "name fields replies has_content from_client")


class Tagged(bytes):
    """A field value that is already encoded, for the types that Python lacks."""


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
                name, fields(one),
                [f"{group.get('name')}.{reply.get('name')}" for reply in one.findall("response")],
                one.get("content") == "1", one.find("chassis[@name='server']") is not None)
    return methods, fields(roots[0].find("class[@name='basic']"))


METHODS, PROPERTIES = _read_specifications()


def raw(text):
    return text.encode(errors="surrogateescape")


def _field(value):
    if isinstance(value, Tagged):
        return wire.Field("", value)
    if isinstance(value, str):
        return wire.Field("S", raw(value))
    if isinstance(value, int) and not isinstance(value, bool):
        return wire.Field("l", (value + 2 ** 63) % 2 ** 64 - 2 ** 63)
    if isinstance(value, dict):
        return wire.Field("F", _fit("table", value))
    return list(map(_field, value)) if isinstance(value, list) else value


def _fit(kind, value):
    if kind == "bit":
        return value
    if kind in INTEGERS:
        return (value or 0) % 256 ** INTEGERS[kind]
    if kind == "table":
        return [(_fit("shortstr", key), _field(one)) for key, one in (value or {}).items()]
    return raw(value or "")[:255 if kind == "shortstr" else None]


def _fitted(values, kinds, wire_names):
    """The specification and the encoder have the same fields in order, under different names."""
    return {wire_name: _fit(kind, values[name])
            for (name, kind), wire_name in zip(kinds.items(), wire_names, strict=True)
            if name in values}


def fitted_fields(method, values):
    return _fitted(values, METHODS[method].fields,
                   [name for _, name in wire.METHODS[method].fields])


def fitted_properties(values):
    return _fitted(values, PROPERTIES, [name for name, _ in wire.PROPERTIES])
