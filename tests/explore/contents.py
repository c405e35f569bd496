"""What a broker has accepted and must keep: its durable definitions and persistent messages."""

import collections
import json
import re

from finding import eventually, short
from http_client import path_of

# A queue with one of these settings loses messages by design.
REMOVES_MESSAGES = re.compile("ttl|expires|max-length|max-age|delivery-limit|poison")
MESSAGES_MAX = 500


def _key(item):
    return item.get("vhost"), item["name"]


def _settings(queue):
    policy = queue.get("effective_policy_definition") or ()
    return " ".join([*queue.get("arguments", ()), *policy])


def _is_lasting(item):
    """Federation links delete their own queues and exchanges."""
    return (item.get("durable") and not item.get("auto_delete") and not item.get("exclusive") and
            not re.search("expires|x-internal-purpose", _settings(item)))


def _texts(export):
    return {json.dumps({section: item}, sort_keys=True) for section, items in export.items()
            if isinstance(items, list) for item in items}


def lasting_definitions(export, queues):
    """Returns the objects of an export that only an operation can remove."""
    lasting = {"queue": {_key(queue) for queue in queues if _is_lasting(queue)},
               "exchange": {_key(one) for one in export["exchanges"] if _is_lasting(one)}}

    def has(kind, vhost, name):
        return (vhost, name) in lasting[kind] or (kind == "exchange" and name.startswith("amq."))

    return _texts({
        **export,
        "queues": [one for one in export["queues"] if _key(one) in lasting["queue"]],
        "exchanges": [one for one in export["exchanges"] if _key(one) in lasting["exchange"]],
        "bindings": [one for one in export["bindings"]
                     if has("exchange", one["vhost"], one["source"]) and
                     has(one["destination_type"], one["vhost"], one["destination"])],
        "parameters": [one for one in export["parameters"] if "delete-after" not in str(one)],
        "global_parameters": [one for one in export["global_parameters"]
                              if one["name"] != "internal_cluster_id"]})


def _messages(node, queue):
    """Returns the persistent messages that do not expire, or None if they cannot be read."""
    found, start = collections.Counter(), 0
    while start is not None:
        reply = node.api("POST", path_of("queues", *queue, "peek"),
                         {"count": 1000, "truncate": 32, "from": start})
        if reply.status != 200:
            return None
        for one in reply.json["messages"]:
            properties = one["properties"] or {}
            if properties.get("delivery_mode") == 2 and "expiration" not in properties:
                found[one["payload"], one["payload_bytes"], one["routing_key"]] += 1
        start = reply.json["next"]
    return found


class Contents:
    """Reads the contents while no generated operation runs. Links and timers still do."""

    def __init__(self, node, has_move_tasks):
        self.queues = {_key(queue): queue for queue in node.require("GET", "/queues")}
        export = node.require("GET", "/definitions")
        self.exported = _texts(export)
        self.definitions = lasting_definitions(export, self.queues.values())
        parameters = [one for one in export["parameters"] if isinstance(one["value"], dict)]
        may_move_any = has_move_tasks or any("federation" in one["component"] for one in parameters)
        sources = [one["value"].get("src-queue") for one in parameters]
        sources += [one["name"] for one in parameters if "Retention" in str(one["value"])]
        self.messages = {
            key: _messages(node, key) for key, queue in self.queues.items()
            if _is_lasting(queue) and not REMOVES_MESSAGES.search(_settings(queue)) and
            not may_move_any and queue["name"] not in sources and not queue.get("consumers") and
            queue.get("messages", 0) <= MESSAGES_MAX}

    def is_replicated(self, key):
        return len(self.queues[key].get("members") or ()) == 3

    def check_definitions(self, node, when):
        def fault():
            present = _texts(node.require("GET", "/definitions"))
            lost = self.definitions - present
            return lost and (f"{when}, {node.name} lacks {short(min(lost), 1500)}\nNew there: "
                             f"{short(' '.join(sorted(present - self.exported)), 1500)}")

        eventually(fault)

    def check_messages(self, node, when, has_queue=lambda key: True):
        def fault(key):
            lost = self.messages[key] - (_messages(node, key) or collections.Counter())
            return lost and f"{when}, queue {short(key)} at {node.name} lacks {short([*lost])}"

        for key, messages in self.messages.items():
            if messages and has_queue(key):
                eventually(lambda: fault(key))
