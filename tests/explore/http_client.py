"""HTTP requests that require a reply, and that the reply decodes."""

import base64
import collections
import http.client
import json
import urllib.parse
import xml.etree.ElementTree as xml

from amqp_codec import raw
from finding import GIVE_UP_S, Finding, short

Reply = collections.namedtuple("Reply", "status body json")
# The broker may close the connection before it has read a request line of this size.
HEAD_MAX = 32_000


def quote(text):
    return urllib.parse.quote(raw(text), safe="")


def path_of(*names):
    return "".join("/" + quote(name) for name in names)


def to_json(value):
    return json.dumps(value, ensure_ascii=False, default=bytes.hex).replace("Infinity", "1e999")


def from_json(data, what):
    def reject(constant):
        raise ValueError(f"{constant} is not JSON")

    try:
        return json.loads(data.decode(), parse_constant=reject)
    except ValueError as error:
        at = getattr(error, "pos", getattr(error, "start", 0))
        raise Finding(f"{what} is not JSON: {short(str(error))}: "
                      f"{short(data[max(at - 80, 0):at + 80])}") from None


def login(user, password):
    return {"Authorization": "Basic " + base64.b64encode(raw(f"{user}:{password}")).decode()}


def request(port, verb, target, body=None, headers=None):
    what = f"the reply to {verb} {short(target)}"
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=GIVE_UP_S)
    try:
        connection.connect()
        try:
            connection.request(verb, target, body, headers or {})
        except ConnectionError:
            pass  # The broker may reject a request before it has read all of it.
        response = connection.getresponse()
        data = response.read()
    except (OSError, http.client.HTTPException) as error:
        if len(target) > HEAD_MAX and isinstance(error, ConnectionResetError):
            return Reply(431, b"", None)
        raise Finding(f"{what} does not arrive: {error!r}") from None
    finally:
        connection.close()
    if response.status == 500:
        raise Finding(f"{what} is an internal error: {short(data)}")
    kind = response.headers.get("Content-Type", "") if data else ""
    if "xml" in kind:
        try:
            xml.fromstring(data)
        except xml.ParseError as error:
            raise Finding(f"{what} is not XML: {error}: {short(data)}") from None
    return Reply(response.status, data, from_json(data, what) if "json" in kind else None)
