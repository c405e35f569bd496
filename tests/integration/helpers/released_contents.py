"""One of everything that a broker stores, and whether a broker still has it.

The digests cover what clients see, so they do not depend on how it is stored.
"""

import base64
import functools
import hashlib
import json
import urllib.request

import pika

from polling import eventually
from raw_amqp import RawConnection

WORKER = ("second", "worker", "secret ü")
PERSISTENT = pika.BasicProperties(delivery_mode=2)
QUEUES = {
    "plain": {},
    "lazy": {"x-queue-mode": "lazy"},
    "priorities": {"x-max-priority": 5},
    "quorum": {"x-queue-type": "quorum", "x-delivery-limit": 9},
    "dead": {},
    "ttl": {"x-message-ttl": 2_000_000_000, "x-dead-letter-exchange": "",
            "x-dead-letter-routing-key": "dead"},
    "limited": {"x-max-length": 50, "x-overflow": "reject-publish"},
    "single": {"x-single-active-consumer": True},
    "großer Käse ✓": {"x-max-length-bytes": 100_000_000},
    "backlog": {},
}
# Virtual host and queue.
PLACES = [*(f"/ {queue}" for queue in (*QUEUES, "delayed")), "second work"]
BACKLOG = 30_000
# The exporting broker describes itself with these.
ABOUT_THE_BROKER = {
    "rabbit_version", "rabbitmq_version", "product_name", "product_version",
    "original_vhost_name", "explanation", "rabbitmq_definition_format"}
# A message that has not come by then does not come.
GIVE_UP_S = 60


def ask(broker, verb, path, body=None):
    request = urllib.request.Request(
        f"http://127.0.0.1:{broker.http_port}/api/{path}", method=verb,
        data=None if body is None else json.dumps(body).encode())
    login = base64.b64encode(b"guest:guest").decode()
    request.add_header("Authorization", f"Basic {login}")
    request.add_header("Content-Type", "application/json")
    with urllib.request.urlopen(request) as answer:
        text = answer.read()
    return json.loads(text) if text else None


def connect(broker, vhost="/", user="guest", password="guest"):
    return pika.BlockingConnection(pika.ConnectionParameters(
        "127.0.0.1", broker.port, vhost,
        pika.PlainCredentials(user, password), heartbeat=0))


def await_message(channel, queue):
    """Returns the result of the first basic.get that finds a message."""
    return eventually(lambda: channel.basic_get(queue), lambda got: got[0],
                      lambda: f"'{queue}' is empty")


def fill(broker):
    """For a blank broker."""
    _define(broker)
    connection = connect(broker)
    channel = connection.channel()
    channel.confirm_delivery()
    _declare(channel)
    for name in QUEUES:
        if name != "backlog":
            for number in range(40):
                _publish(channel, name, number,
                         f"{name} {number} ".encode() * (1 + number % 7))
    _fill_backlog(broker, channel)
    for body, delay_ms in ((b"in a thousand days", 86_400_000_000),
                           (b"now", 1)):
        channel.basic_publish("later", "", body, pika.BasicProperties(
            delivery_mode=2, headers={"x-delay": delay_ms}))
    _use(channel)
    connection.close()
    with connect(broker, *WORKER) as other:
        channel = other.channel()
        channel.confirm_delivery()
        channel.queue_declare("work", durable=True)
        channel.basic_publish("", "work", b"w" * 300_000, PERSISTENT)


def _define(broker):
    everything = {"configure": ".*", "write": ".*", "read": ".*"}
    limit = {"max-length": 100_000}
    for path, body in {
            "vhosts/second": {"description": "another", "tags": "a,b"},
            "users/worker": {"password": WORKER[2], "tags": "monitoring"},
            "permissions/second/worker": {**everything, "configure": "^w"},
            "permissions/%2F/worker": everything,
            "topic-permissions/%2F/worker": {
                "exchange": "topics", "write": "^a", "read": ".*"},
            "policies/%2F/limits": {
                "pattern": "^plain$", "definition": limit, "priority": 3,
                "apply-to": "queues"},
            "operator-policies/%2F/op": {
                "pattern": "^lazy$", "definition": limit,
                "apply-to": "queues"},
            "vhost-limits/second/max-queues": {"value": 7},
            "global-parameters/mine": {"value": {"a": [1, 2]}},
    }.items():
        ask(broker, "PUT", path, body)


def _declare(channel):
    for kind in ("direct", "fanout", "topic", "headers", "x-consistent-hash"):
        channel.exchange_declare(
            kind + "s", kind, durable=True,
            arguments={"alternate-exchange": "fanouts"}
            if kind == "direct" else None)
    channel.exchange_declare("later", "x-delayed-message", durable=True,
                             arguments={"x-delayed-type": "fanout"})
    for name, arguments in QUEUES.items():
        channel.queue_declare(name, durable=True, arguments=arguments)
    channel.queue_declare("delayed", durable=True)
    channel.queue_bind("delayed", "later")
    channel.exchange_bind("topics", "fanouts", "x")
    channel.queue_bind("plain", "topics", "a.#")
    channel.queue_bind("lazy", "headerss", arguments={
        "x-match": "any", "k": 1, "t": {"n": [True, None, "x"]}})


def _publish(channel, queue, number, body):
    channel.basic_publish("", queue, body, pika.BasicProperties(
        delivery_mode=2, priority=number % 6, content_type="text/plain",
        message_id=str(number), timestamp=1_700_000_000 + number,
        headers={"n": number, "s": "ü", "l": [1, "two", {"three": 3}]}))


def _fill_backlog(broker, channel):
    """More than the journal keeps. Most of it is not confirmed one by one."""
    with connect(broker) as connection:
        fast = connection.channel()
        for number in range(BACKLOG):
            body = f"{number} ".encode() * 300
            if number % 500:
                fast.basic_publish("", "backlog", body, PERSISTENT)
            else:
                _publish(channel, "backlog", number, body)


def _use(channel):
    """Counted deliveries, acks amid a queue, a dead letter."""
    for queue, times in (("quorum", 3), ("plain", 2)):
        for _ in range(times):
            channel.basic_nack(channel.basic_get(queue)[0].delivery_tag)
    taken = [channel.basic_get("single")[0] for _ in range(10)]
    for method in taken[::2]:
        channel.basic_ack(method.delivery_tag)
    channel.basic_reject(channel.basic_get("ttl")[0].delivery_tag,
                         requeue=False)


def contents(broker, places):
    """As `expected.json` has it: definitions, and these queues' messages."""
    exported = ask(broker, "GET", "definitions")
    definitions = {
        key: sorted(value, key=lambda entry: json.dumps(entry, sort_keys=True))
        if isinstance(value, list) else value
        for key, value in exported.items() if key not in ABOUT_THE_BROKER}
    held = {place: _held(broker, *place.split(" ", 1)) for place in places}
    return {"definitions": definitions, "held": held}


def _held(broker, vhost, queue):
    """Number and digest of a queue's messages, which return to it."""
    login = WORKER[1:] if vhost == WORKER[0] else ("guest", "guest")
    # pika takes ten times as long to read the backlog.
    connection = RawConnection(f"127.0.0.1:{broker.port}", *login, vhost)
    connection.socket.settimeout(GIVE_UP_S)
    # Without it deliveries start slowly.
    connection.qos(65_535)
    count = connection.message_count(queue)
    digest = hashlib.sha256()
    if count:
        connection.consume(queue)
    for _ in range(count):
        connection.expect(60, 60)
        header = connection.read_frame().payload
        body = b""
        while len(body) < int.from_bytes(header[4:12], "big"):
            body += connection.read_frame().payload
        text = hashlib.sha1(body).hexdigest() if queue == "backlog" else body.hex()
        digest.update(f'["{text}", {_shown(header[12:])}]'.encode())
    count += connection.message_count(queue)
    connection.close()
    return [count, digest.hexdigest()]


@functools.lru_cache(maxsize=16)
def _shown(encoded):
    """Returns a message's properties as the elements of a JSON array."""
    properties = pika.BasicProperties().decode(encoded)
    headers = {key: value for key, value in (properties.headers or {}).items()
               if key not in ("x-delivery-count", "x-acquired-count")}
    for death in headers.get("x-death", []):
        death.pop("time", None)
    return json.dumps([properties.priority, properties.message_id, properties.timestamp,
                       repr(sorted(headers.items(), key=str))])[1:-1]


def _after_link_restart(entry):
    """A federation link alternates between the internal exchanges A and B at every start."""
    return json.loads(json.dumps(entry).replace(':federated A"', ':federated B"'))


def _is_internal(entry):
    """The broker keeps MQTT sessions and SQS delays as it likes, so their clients check those."""
    return isinstance(entry, dict) and any(
        entry.get(key, "").startswith(("mqtt-subscription-", "sqs.delay."))
        for key in ("name", "source", "destination"))


def changes(expected, broker):
    """What is missing or different; definitions may have gained fields."""
    found = contents(broker, expected["held"])
    out = []
    for key, was in expected["definitions"].items():
        have = found["definitions"].get(key)
        if not isinstance(was, list):
            was, have = [was], [have]
        out += [f"{key}: {json.dumps(entry, ensure_ascii=False)}"
                for entry in was if not _is_internal(entry)
                if not any(_covers(one, entry) or _covers(one, _after_link_restart(entry))
                           for one in have or [])]
    return out + [
        f"{queue}: {found['held'].get(queue)} instead of {was}"
        for queue, was in expected["held"].items()
        if found["held"].get(queue) != was]


def _covers(found, entry):
    if isinstance(found, dict) and isinstance(entry, dict):
        return all(found.get(key) == value for key, value in entry.items())
    return found == entry
