"""Retries, dead letters, SQS messages and MQTT sessions that wait, which are recorded since 0.6.0.

Each exists twice, with its place in its name. Those in the place `store` were written before the
backlog, which has pushed them out of the journal. Those in the place `journal` were written last.

`contents` counts them, and can be repeated. `play_out` lets their waits end, and consumes them.
"""

import json
import time
import urllib.request

import mqtt_wire as wire
from mqtt_wire import Message
from polling import await_true, eventually
from released_contents import GIVE_UP_S, PERSISTENT, ask, await_message, connect
from released_keys import mqtt_client, publish, take

LISTENERS = ("sqs.tcp.ip=127.0.0.1", "sqs.tcp.port=0")
PLACES = ("store", "journal")
# No test lasts as long as the shortest wait, and SQS allows none above 900 seconds.
SHORT_S, LONG_S = 750, 900
# Each queue's messages with their delays, in the order in which they must arrive.
RETRIES_S = {"failed 1": SHORT_S, "failed 2": 2 * SHORT_S}
DELAYS_S = {"retries-classic": RETRIES_S, "retries-quorum": RETRIES_S,
            "sqs": {"short": SHORT_S, "long": LONG_S},
            "sqs.fifo": {"first": LONG_S, "second": LONG_S}}
LETTERS = ("letter 1", "letter 2", "letter 3")
# Each source of dead letters, with its target. One target is full, and the other does not exist.
TARGETS = {"letters-classic": "full", "letters-quorum": "missing"}
# The first message was delivered to the session `late`, which has not acknowledged it.
NEWS = {b"sent": None, b"expires": {"message-expiry": LONG_S}, b"stays": None}


def fill(broker, place):
    """Returns two times in seconds, between which all waits of this place have begun."""
    began = time.time()
    with connect(broker) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        _fill_retries(channel, place)
        _fill_letters(channel, place)
    _fill_sqs(broker, place)
    _fill_sessions(broker, place)
    return [int(began), int(time.time()) + 1]


def _fill_retries(channel, place):
    for kind in ("classic", "quorum"):
        queue = f"{place}-retries-{kind}"
        # A nack only counts, and a reject also starts a delay of SHORT_S for each failure so far.
        channel.queue_declare(queue, durable=True, arguments={
            "x-queue-type": kind, "x-delayed-retry-type": "failed",
            "x-delayed-retry-min": SHORT_S * 1000, "x-delayed-retry-max": 86_400_000})
        # The older message is due later.
        for failures in (2, 1):
            channel.basic_publish("", queue, f"failed {failures}", PERSISTENT)
            for _ in range(failures - 1):
                channel.basic_nack(await_message(channel, queue)[0].delivery_tag)
            channel.basic_reject(await_message(channel, queue)[0].delivery_tag)


def _fill_letters(channel, place):
    channel.queue_declare(f"{place}-full", durable=True,
                          arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
    channel.basic_publish("", f"{place}-full", b"in the way", PERSISTENT)
    strict = {"x-queue-type": "quorum", "x-dead-letter-strategy": "at-least-once",
              "x-overflow": "reject-publish"}
    for (source, target), arguments in zip(TARGETS.items(), ({}, strict)):
        queue = f"{place}-{source}"
        channel.queue_declare(queue, durable=True, arguments={
            "x-dead-letter-exchange": "", "x-dead-letter-routing-key": f"{place}-{target}",
            **arguments})
        for body in LETTERS:
            channel.basic_publish("", queue, body, PERSISTENT)
            channel.basic_reject(await_message(channel, queue)[0].delivery_tag, requeue=False)


def _fill_sqs(broker, place):
    def send(queue, body, **fields):
        _sqs(broker, "SendMessage", f"{place}-{queue}", MessageBody=body, **fields,
             MessageAttributes={"copy": {"DataType": "String", "StringValue": body}})

    _sqs(broker, "CreateQueue", QueueName=f"{place}-sqs")
    for body, delay_s in reversed(DELAYS_S["sqs"].items()):
        send("sqs", body, DelaySeconds=delay_s)
    _sqs(broker, "CreateQueue", QueueName=f"{place}-sqs.fifo",
         Attributes={"FifoQueue": "true", "DelaySeconds": str(LONG_S)})
    for body in DELAYS_S["sqs.fifo"]:
        send("sqs.fifo", body, MessageGroupId="group", MessageDeduplicationId=body)


def _fill_sessions(broker, place):
    sent, *others = (Message(f"news/{place}", payload, 1, properties=properties)
                     for payload, properties in NEWS.items())
    with mqtt_client(broker, f"{place}-early") as (client, _):
        client.subscribe({sent.topic: 1})
    with mqtt_client(broker, "", clean=True) as (sender, _):
        with mqtt_client(broker, f"{place}-late") as (client, _):
            client.subscribe({sent.topic: 1})
            publish(sender, sent)
            client.expect(wire.PUBLISH)
        for message in others:
            publish(sender, message)


def contents(broker):
    """Returns what `expected.json` has under `waiting`: how many messages wait in each queue."""
    counts = {**{queue: len(delays) for queue, delays in DELAYS_S.items()},
              **dict.fromkeys(TARGETS, len(LETTERS))}
    wanted = {f"{place}-{queue}": count for place in PLACES for queue, count in counts.items()}
    # The statistics of a queue can lag behind its recovery.
    return eventually(lambda: {queue: _waiting(broker, queue) for queue in wanted},
                      lambda found: found == wanted, give_up_s=GIVE_UP_S)


def _waiting(broker, queue):
    if "sqs" in queue:
        name = "ApproximateNumberOfMessagesDelayed"
        reply = _sqs(broker, "GetQueueAttributes", queue, AttributeNames=[name])
        return int(reply["Attributes"][name])
    row = ask(broker, "GET", f"queues/%2F/{queue}")
    return row.get("messages_dlx" if "letters" in queue else "messages_delayed")


def play_out(case, since, start_at):
    """Checks that each wait ends at its time. `since` has the result of fill() for each place.

    `start_at(seconds)` stops the broker if it runs, starts it with that time, and returns it.
    """
    windows = {f"{place}-{queue}": {body: [one + delay_s for one in since[place]]
                                    for body, delay_s in delays.items()}
               for place in PLACES for queue, delays in DELAYS_S.items()}
    arrived = {queue: [] for queue in windows}

    def visit(moment):
        launched = time.monotonic()
        broker = start_at(moment)
        due = [(queue, body) for queue in windows
               for body, (_, latest) in windows[queue].items() if latest <= moment]

        def have_all_arrived():
            for queue, bodies in arrived.items():
                for body in _take_due(case, broker, queue):
                    now = moment + 1 + time.monotonic() - launched
                    case.assertGreaterEqual(now, windows[queue][body][0], (queue, body))
                    bodies.append(body)
            return all(body in arrived[queue] for queue, body in due)

        await_true(have_all_arrived, lambda: f"{due} are due, but only {arrived} have arrived",
                   give_up_s=GIVE_UP_S)
        return broker

    began, ended = since["store"][0], since["journal"][1]
    broker = visit(began + SHORT_S - 10)
    for place in PLACES:
        case.assertEqual(list(NEWS), _resume(broker, f"{place}-early"))
    visit(ended + SHORT_S)
    broker = visit(ended + 2 * SHORT_S)
    case.assertEqual({queue: list(bodies) for queue, bodies in windows.items()}, arrived)
    for place in PLACES:
        case.assertEqual([b"sent", b"stays"], _resume(broker, f"{place}-late"))
    _release_letters(case, broker)


def _take_due(case, broker, queue):
    """Yields the bodies of the ready messages, checks their counts, and deletes them."""
    if "sqs" in queue:
        reply = _sqs(broker, "ReceiveMessage", queue, MaxNumberOfMessages=10,
                     AttributeNames=["All"], MessageAttributeNames=["All"])
        for message in reply.get("Messages", []):
            case.assertEqual("1", message["Attributes"]["ApproximateReceiveCount"])
            case.assertEqual(message["Body"], message["MessageAttributes"]["copy"]["StringValue"])
            _sqs(broker, "DeleteMessage", queue, ReceiptHandle=message["ReceiptHandle"])
            yield message["Body"]
        return
    with connect(broker) as connection:
        channel = connection.channel()
        while (got := channel.basic_get(queue))[0]:
            case.assertEqual(f"failed {got[1].headers['x-delivery-count']}", got[2].decode())
            channel.basic_ack(got[0].delivery_tag)
            yield got[2].decode()


def _resume(broker, client_id):
    """Returns the payloads that have waited in a session."""
    with mqtt_client(broker, client_id) as (client, present):
        payloads = []
        while present and b"stays" not in payloads:
            payloads.append(take(client).payload)
        return payloads


def _release_letters(case, broker):
    with connect(broker) as connection:
        channel = connection.channel()
        for place in PLACES:
            case.assertEqual(b"in the way", channel.basic_get(f"{place}-full", auto_ack=True)[2])
            channel.queue_declare(f"{place}-missing", durable=True)
        for source, target in ((f"{place}-{source}", f"{place}-{target}")
                               for place in PLACES for source, target in TARGETS.items()):
            for body in LETTERS:
                method, properties, found = await_message(channel, target)
                channel.basic_ack(method.delivery_tag)
                death, = properties.headers["x-death"]
                case.assertEqual((body, source, "rejected", 1),
                                 (found.decode(), death["queue"], death["reason"], death["count"]))
            await_true(lambda: not _waiting(broker, source), give_up_s=GIVE_UP_S)
            case.assertIsNone(channel.basic_get(target)[2])


def _sqs(broker, action, queue=None, **fields):
    """Calls SQS without boto3, which takes longer to load than these checks take to run."""
    address = f"http://127.0.0.1:{broker.ports['sqs']}/"
    if queue:
        fields["QueueUrl"] = f"{address}000000000000/{queue}"
    request = urllib.request.Request(address, json.dumps(fields).encode(), {
        "Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": f"AmazonSQS.{action}"})
    with urllib.request.urlopen(request) as reply:
        return json.loads(reply.read() or "{}")
