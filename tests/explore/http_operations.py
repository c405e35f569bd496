"""Operations over the HTTP API, from the table of routes."""

import functools
import re

import http_client
import tables
from finding import Finding, short
from http_client import quote
from operation import field_for, subject_of


@functools.cache
def rows():
    return {f"{route.verb} {route.path}": route for route in tables.routes()}


def generated_object(values, kinds, required, share):
    names = {field: field_for(values.subject, field) for field in kinds}
    made = values.fields({names[field]: kind for field, kind in kinds.items()},
                         [names[field] for field in required if field in names], share)
    return {field: made[name] for field, name in names.items() if name in made}


def definitions(values):
    """Returns a definitions file with one or two objects."""
    sections, out = tables.definition_sections(), {}
    for name in values.rng.sample(sorted(sections), values.rng.randint(1, 2)):
        values.subject, values.component = subject_of(name), None
        kinds = sections[name]
        out[name] = [generated_object(values, kinds, ("name", "vhost", "value"), 0.9)]
    return out


def _segment(run, placeholder):
    if placeholder in ("connection", "channel") and run.values.chance(0.8):
        listed = run.nodes[0].api("GET", f"/{placeholder}s?columns=name").json
        if isinstance(listed, list) and listed:
            return listed[0]["name"]
    return run.values.text(field_for(run.values.subject, placeholder))


def _query(values, route):
    names = [name for name in route.query if values.chance(0.4)]
    if route.verb == "GET" and values.chance(0.4):
        names += values.some("list options", tables.list_options(), 4, 0.8)
    hints = ["true", "1", "name", "messages"]
    return "&".join(f"{name}={quote(values.text('query-' + name + '-option', hints))}"
                    for name in names)


def generate(run, route):
    """Returns the path and the body of a request."""
    values = run.values
    values.subject = subject_of(route.path.split("/")[1])
    path = re.sub(r"\{(\w+)\}", lambda found: quote(_segment(run, found[1])), route.path)
    body = None
    if route.verb == "POST" and route.path.startswith(("/definitions", "/all-configuration")):
        body = definitions(values)
    elif route.verb != "GET" and (route.verb != "DELETE" or route.required):
        required = [*route.required, "durable", "arguments", "password"]
        body = generated_object(values, route.fields, required, 0.5)
    return path, body


def perform(run, row):
    """Returns whether the operation has created an object."""
    route = rows()[row]
    path, body = generate(run, route)
    query = _query(run.values, route)
    node, user = run.node(), run.user()
    target = path + ("?" + query if query else "")
    run.record(node.name, user[0], route.verb, target, body)
    reply = node.api(route.verb, target, body, user)
    run.outcome("http " + row, reply.status < 300,
                f"{reply.status} {reply.body[:200] if reply.status >= 300 else ''}")
    is_created = route.verb == "PUT" and reply.status == 201
    # A queue can expire at once, and a shovel can delete itself.
    if is_created and "GET " + route.path in rows() and not re.match("/queues|.*/shovel/", path):
        # As in RabbitMQ, a declaration removes line breaks from the name of an exchange.
        is_exchange = path.startswith("/exchanges")
        stored = node.api("GET", re.sub("%0[AD](?!.*/)", "", path) if is_exchange else path)
        if stored.status == 404 or (body.get("value") and stored.status == 200 and
                                    stored.json.get("value", True) is None):
            raise Finding(f"PUT {short(path)} was accepted, but GET finds {short(stored.body)}")
    return is_created


def use_exchange(run):
    """Binds a queue to an exchange, publishes to the exchange, and reads the queue."""
    values = run.values
    for kind in ("vhost", "exchange", "queue"):
        values.pinned.setdefault(kind, values.text(kind))
    for row in rows():
        if re.match(r"POST /(bindings|exchanges)/", row):
            perform(run, row)
    use_queue(run)


def use_queue(run):
    run.values.pinned.setdefault("queue", run.values.text("queue"))
    below_queue = [row for row in rows() if "/queues/{vhost}/{queue}/" in row]
    perform(run, run.values.rng.choice(below_queue))


def scrape(run):
    node, path = run.node(), run.values.rng.choice(["/metrics", "/metrics/per-object"])
    run.record(node.name, "GET", path)
    reply = http_client.request(node.ports["prometheus"], "GET", path)
    run.outcome("http GET " + path, reply.status == 200, str(reply.status))
    try:
        reply.body.decode()
    except UnicodeDecodeError as error:
        raise Finding(f"{path} is not UTF-8, so Prometheus rejects all of it: "
                      f"{reply.body[max(error.start - 80, 0):error.start + 20]}") from None
