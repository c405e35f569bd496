"""Operations over STOMP, with and without WebSocket. Each has a connection of its own."""

import contextlib

import tables
from alarms import alarm_of
from amqp_codec import raw
from finding import GIVE_UP_S, Finding
from raw_stomp import RawStomp, encode

ROWS = ["SEND", "SEND", "SUBSCRIBE", "SUBSCRIBE", "COMMIT"]
# Values knows these headers under other names.
FIELDS = {"persistent": "durable", "amqp-message-id": "message-id"}


def _destination(values):
    kind = values.rng.choice(["queue", "queue", "amq/queue", "reply-queue", "topic", "exchange"])
    if kind == "exchange":
        return f"/exchange/{values.text('exchange')}/{values.text('routing-key')}"
    return f"/{kind}/{values.text('routing-key' if kind == 'topic' else 'queue')}"


def _headers(values):
    names = values.some("STOMP headers", [*tables.stomp_headers(), *tables.headers()], 4)
    return {"destination": _destination(values),
            **{name: values.text(FIELDS.get(name, name)) for name in names}}


def _frames(values, row):
    send = ("SEND", _headers(values), raw(values.text("body")))
    if values.chance(0.2):
        send[1]["reply-to"] = "/temp-queue/" + values.text("temporary-name")
    if row == "SEND":
        return [send]
    if row == "COMMIT":
        name = {"transaction": values.text("transaction")}
        return [("BEGIN", name), ("SEND", {**send[1], **name}, send[2]),
                (values.rng.choice(["COMMIT", "COMMIT", "ABORT"]), name)]
    mode = values.rng.choice(["auto", "client", "client-individual"])
    return [send, ("SUBSCRIBE", {**_headers(values), "destination": send[1]["destination"],
                                 "id": values.text("consumer-tag"), "ack": mode})]


def _converse(client, values, frames):
    """Returns the first error, or an empty string."""
    error = ""
    for at, (command, headers, *body) in enumerate([*frames, ("DISCONNECT", {})]):
        with contextlib.suppress(ConnectionError):
            client.write(encode(command, {**headers, "receipt": at}, *body))
        # The receipt of a SEND in a transaction comes with the COMMIT.
        while command != "SEND" or "transaction" not in headers:
            frame = client.read()
            if frame is None:
                return error or "closed"
            if frame.command == "ERROR":
                error = error or f"{frame.headers['message']}: {frame.body[:200]}"
                if frame.headers["message"] in ("Malformed frame", "Frame too large"):
                    return error
            if "ack" in frame.headers and command != "DISCONNECT":
                with contextlib.suppress(ConnectionError):
                    client.send(values.rng.choice(["ACK", "NACK"]),
                                {"id": frame.headers["ack"], "requeue": False})
            if frame.command != "MESSAGE" and frame.headers.get("receipt-id") == str(at):
                break
    return error


def perform(run, row):
    values, node, (user, password) = run.values, run.node(), run.user()
    values.subject = "queue"
    port, vhost = values.rng.choice(["stomp", "web-stomp"]), values.text("vhost")
    frames = _frames(values, row)
    run.record(node.name, port, vhost, user, *frames)
    # During an alarm a SEND waits for its end.
    if alarm_of(run.nodes):
        return False
    try:
        with contextlib.closing(RawStomp(node.ports[port], port == "web-stomp")) as client:
            client.socket.settimeout(GIVE_UP_S)
            answer = client.login(login=user, passcode=password, host=vhost)
            is_open = answer and answer.command == "CONNECTED"
            error = _converse(client, values, frames) if is_open else "the login is refused"
    except ConnectionError as failure:
        error = str(failure)
    except Exception as failure:
        if not alarm_of(run.nodes):
            raise Finding(f"STOMP at {node.name}: {failure!r}") from failure
        error = "blocked"
    run.outcome("stomp " + row, not error, error)
    return False
