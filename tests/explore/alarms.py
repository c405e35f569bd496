"""Fills a broker's memory, and checks that every alarm ends once the queues are emptied."""

import bystander
import http_operations
from amqp_client import Refused
from finding import eventually, short
from http_client import path_of

VHOST = "flood"
# So many values of 64 KiB are more than the watermark of the nodes.
LARGE = "f" * 65_536
LARGE_COUNT = 1800
SMALL_COUNT = 30_000


def _publish(connection, count):
    connection.call("queue.declare", {"queue": "flood", "durable": True})
    for _ in range(count):
        connection.call("basic.publish", {"routing-key": "flood"}, {}, LARGE)


def _transaction(connection):
    connection.call("tx.select")
    _publish(connection, LARGE_COUNT // 2)


def _unacknowledged(connection):
    _publish(connection, LARGE_COUNT)
    for _ in range(LARGE_COUNT):
        connection.call("basic.get", {"queue": "flood"})


def _small_queues(connection):
    for number in range(SMALL_COUNT):
        connection.call("queue.declare", {"queue": f"small{number}"})


def _large_queues(connection):
    for number in range(LARGE_COUNT):
        connection.call("queue.declare", {"queue": f"large{number}", "arguments": {"k": LARGE}})


def _repeat_route(run, row):
    """Repeats a request that creates something, with new names and with its texts enlarged."""
    route, values = http_operations.rows()[row], run.values
    for number in range(LARGE_COUNT):
        values.begin(f"flood {number}")
        values.pinned = {**dict.fromkeys(values.names, f"flood{number}"), "vhost": VHOST}
        path, body = http_operations.generate(run, route)
        body = {field: {**value, "k": LARGE} if isinstance(value, dict) else
                LARGE if field in ("value", "description", "tags") else value
                for field, value in (body or {}).items()}
        run.nodes[0].api(route.verb, path, body)


def flood(run):
    """Sends two kinds of load, each until it is refused or larger than the watermark."""
    node, rng = run.nodes[0], run.values.rng
    node.require("PUT", path_of("vhosts", VHOST), {})
    routes = [row for row, route in http_operations.rows().items() if route.verb == "PUT" and
              {"arguments", "value", "description", "tags"} & set(route.fields)]
    loads = [_transaction, _unacknowledged, _small_queues, _large_queues, rng.choice(routes)]
    for load in rng.sample(loads, 2):
        run.record(node.name, "is flooded by", getattr(load, "__name__", load))
        if isinstance(load, str):
            _repeat_route(run, load)
            continue
        try:
            run.connections[load] = node.connect(VHOST)
            load(run.connections[load])
        except Refused as refusal:
            run.outcome("flood", False, str(refusal))


def alarm_of(nodes):
    for node in nodes:
        reply = node.api("GET", "/health/checks/local-alarms")
        if reply.status != 200:
            return f"an alarm at {node.name} does not end: {short(reply.body)}"
    return None


def _empty_queues(node):
    """Links would fill the queues again, and a stream cannot be purged, so both are deleted."""
    for component in ("shovel", "federation-upstream"):
        for one in _rows(node, f"/parameters/{component}?columns=vhost,name"):
            node.api("DELETE", path_of("parameters", component, one["vhost"], one["name"]))
    for queue in _rows(node, "/queues?columns=vhost,name,type,messages"):
        if queue["vhost"] != bystander.VHOST and queue.get("messages"):
            path = path_of("queues", queue["vhost"], queue["name"])
            node.api("DELETE", path if queue["type"] == "stream" else path + "/contents")


def _rows(node, path):
    reply = node.api("GET", path)
    return reply.json if reply.status == 200 else []


def check_alarms_end(run, witness):
    run.record("the clients disconnect, and the queues are emptied")
    run.close_connections()

    def fault():
        _empty_queues(run.nodes[0])
        return alarm_of(run.nodes) or witness.publish(run.nodes[-1], "emptied")

    eventually(fault)
