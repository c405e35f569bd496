#!/usr/bin/env python3
"""Moves definitions from RabbitMQ 4 to Leveret and back. This is a long run.

    round_trip.py [--record]

RabbitMQ is given every kind of object (every_definition.json) and exports them. Leveret imports
that file and exports it, and a blank RabbitMQ imports the result. Both RabbitMQs must then have the
same definitions. --record keeps the first export in recorded/4.2/, which the quick tests import.
"""

import json
import sys
import time

import brokers
import references

SEED = brokers.ROOT / "tests/conformance/every_definition.json"
RECORDING = references.NEW.recordings / "definitions.json"
PLUGINS = ("rabbitmq_consistent_hash_exchange", "rabbitmq_event_exchange", "rabbitmq_federation",
           "rabbitmq_random_exchange", "rabbitmq_sharding", "rabbitmq_shovel")
KEYS = {"vhosts": ("name",), "users": ("name",), "permissions": ("vhost", "user"),
        "topic_permissions": ("vhost", "user", "exchange"), "global_parameters": ("name",),
        "parameters": ("vhost", "component", "name"), "policies": ("vhost", "name"),
        "exchanges": ("vhost", "name"), "queues": ("vhost", "name"),
        "bindings": ("vhost", "source", "destination", "routing_key")}
# Every cluster has its own.
LOCAL = {("global_parameters", "internal_cluster_id")}


def objects(definitions):
    """Returns the objects of an export by their identities."""
    found = {(kind, *(one[key] for key in keys)): one
             for kind, keys in KEYS.items() for one in definitions.get(kind, [])}
    return {key: one for key, one in found.items() if key not in LOCAL}


def differences(before, after):
    """Returns a line for each object of `before` that `after` lacks or has in another form."""
    first, second = objects(before), objects(after)
    return [f"{key}: {one} became {second.get(key)}" for key, one in first.items()
            if second.get(key) != one]


def import_and_export(broker, definitions, is_complete):
    """RabbitMQ imports in the background, so this exports until `is_complete(export)` holds."""
    given, exported = broker.directory / "in.json", broker.directory / "out.json"
    given.write_text(json.dumps(definitions))
    code, output = broker.ctl("import_definitions", str(given))
    assert code == 0, f"the import failed with {code}: {output}"
    deadline = time.monotonic() + 120
    while True:
        assert broker.ctl("export_definitions", str(exported))[0] == 0
        export = json.loads(exported.read_text())
        if is_complete(export) or time.monotonic() > deadline:
            return export
        time.sleep(2)


def through_rabbitmq(definitions, is_complete):
    broker = brokers.RabbitMq(references.NEW.scripts, plugins=PLUGINS).start()
    try:
        return import_and_export(broker, definitions, is_complete)
    finally:
        broker.stop()


def through_leveret(definitions):
    broker = brokers.Leveret(durable=True).start()
    try:
        return import_and_export(broker, definitions, lambda export: True)
    finally:
        broker.stop()


def main():
    if not (references.NEW.scripts / "rabbitmq-server").exists():
        print(f"skipped: RabbitMQ 4 is not in {references.NEW.scripts}; set RABBITMQ4_BIN")
        return 0
    seed = json.loads(SEED.read_text())

    def has_seed_and_link(export):
        return objects(seed).keys() <= objects(export).keys() and \
            any(one["name"].startswith("federation:") for one in export["queues"])

    first = through_rabbitmq(seed, has_seed_and_link)
    assert has_seed_and_link(first), objects(seed).keys() - objects(first).keys()
    if "--record" in sys.argv:
        RECORDING.write_text(json.dumps(first, indent=1, sort_keys=True) + "\n")
    last = through_rabbitmq(through_leveret(first),
                            lambda export: objects(first).keys() <= objects(export).keys())
    wrong = differences(first, last)
    print("\n".join(wrong) or f"all {len(objects(first))} objects came back unchanged")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
