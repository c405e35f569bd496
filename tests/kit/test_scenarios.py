"""Plays scenarios.json over plain HTTP, and through the methods of the Python binding."""

import base64
import http.client
import json
import subprocess
import unittest
from contextlib import closing, contextmanager
from pathlib import Path
from urllib.parse import unquote, urlsplit

from staged_package import stage

stage()
import leveret  # noqa: E402

SCENARIOS = json.loads(Path(__file__).with_name("scenarios.json").read_bytes())


def project(value, pattern):
    """Returns the parts of the value that the pattern names."""
    if isinstance(value, dict) and isinstance(pattern, dict):
        return {key: project(value[key], pattern[key]) for key in pattern if key in value}
    if isinstance(value, list) and isinstance(pattern, list) and len(value) == len(pattern):
        return list(map(project, value, pattern))
    return value


@contextmanager
def over_http(strict):
    def call(method, path, body):
        with closing(http.client.HTTPConnection(urlsplit(kit["http_url"]).netloc)) as connection:
            connection.request(method, path, json.dumps(body) if body else None,
                               {"Authorization": f"Bearer {kit['token']}"})
            response = connection.getresponse()
            reply = json.loads(response.read() or "null")
        if response.status >= 400:
            raise leveret.KitError(reply["reason"], reply["error"])
        return reply

    command = [leveret.binary(), "test", *["--strict"] * strict]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        try:
            kit = json.loads(process.stdout.readline())
            yield call
        finally:
            process.terminate()


def body_text(message):
    try:
        return message.text
    except UnicodeDecodeError:
        return base64.b64encode(message.body).decode()


def event_fields(event):
    if not event.message:
        return vars(event)
    return {**vars(event), "body": body_text(event.message),
            "properties": {**event.message.properties, "headers": event.message.headers}}


def call_method(mq, faults, words, body):
    if "timeout_ms" in body:
        body["timeout"] = body.pop("timeout_ms") / 1000
    match words:
        case ["POST", "api", "definitions"]:
            return mq.define(body)
        case ["POST", "api", "exchanges", _, name, "publish"]:
            binary = body["payload_encoding"] == "base64"
            data = base64.b64decode(body["payload"]) if binary else body["payload"]
            return {"routed": mq.publish(name.removeprefix("amq.default"), body["routing_key"],
                                         data, **body["properties"])}
        case ["POST", "test", "messages"]:
            return {"messages": [{"body": body_text(one)} for one in mq.messages(**body)]}
        case ["POST", "test", "consumers"]:
            return mq.wait_for_consumer(**body)
        case ["POST", "test", "events"]:
            found = mq.expect(**body) if "count" in body else mq.events(**body)
            return {"events": [event_fields(event) for event in found]}
        case ["POST", "test", "clock"] if "freeze" in body:
            return mq.freeze(body["freeze"])
        case ["POST", "test", "clock"]:
            return mq.advance(milliseconds=body.pop("advance_ms"), **body)
        case ["POST", "test", "faults"]:
            fault = mq.fault(**body)
            faults[str(fault.id)] = fault
            return {"id": fault.id, "fired": fault.fired}
        case ["DELETE", "test", "faults", identifier]:
            return faults[identifier].release()
        case ["POST", "test", "nodes", _]:
            return getattr(mq, body["do"])()
        case ["POST", "test", "leader"]:
            return {"node": mq.leader_of(**body).index}
        case ["POST", "test", name]:
            return getattr(mq, name)(**body)
    return mq.call(words[0], "/" + "/".join(words[1:]))


@contextmanager
def through_python(strict):
    faults = {}
    with leveret.test(strict=strict) as mq:
        yield lambda method, path, body: call_method(
            mq, faults, [method, *map(unquote, path.split("/")[1:])], dict(body))


class Scenarios(unittest.TestCase):
    maxDiff = None

    def play(self, player):
        for scenario in SCENARIOS:
            with self.subTest(scenario["name"]), player(scenario.get("strict", False)) as call:
                for step in scenario["steps"]:
                    self.check(step, lambda: call(*step["call"].split(), step.get("body", {})))

    def check(self, step, perform):
        if "error" in step:
            with self.assertRaises(leveret.KitError, msg=step) as caught:
                perform()
            self.assertIn(step["error"], f"{caught.exception.code} {caught.exception}")
            return
        reply = perform()
        if "reply" in step:
            self.assertEqual(step["reply"], project(reply, step["reply"]), step)

    def test_http(self):
        self.play(over_http)

    def test_python(self):
        self.play(through_python)
