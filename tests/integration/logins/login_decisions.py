"""Configurations of login backends, and what a broker decides with each.

login_decisions.json has the decisions of RabbitMQ 4.2.5. This records them again:

    login_decisions.py /PATH/OF/rabbitmq/sbin
"""

import http.client
import json
import sys
import tempfile
from pathlib import Path

import pika

from cluster_nodes import PortHolder, hang_up
from leveret_broker import ROOT
from login_services import GROUPS, PEOPLE, HttpService, Slapd
from management_api import basic

RECORDED = Path(__file__).with_suffix(".json")
EVERYTHING = {"configure": ".*", "write": ".*", "read": ".*"}
DEFINITIONS = {
    "vhosts": [{"name": "/"}, {"name": "team"}],
    "users": [{"name": "inner", "password": "record", "tags": ["monitoring"]},
              {"name": "bob", "password": "record", "tags": ["policymaker"]}],
    "permissions": [{"user": "inner", "vhost": "/", **EVERYTHING},
                    {"user": "bob", "vhost": "/", **EVERYTHING, "configure": "^bob-"}],
}
LOGINS = [("alice", "pw-alice"), ("alice", "wrong"), ("alice", ""), ("bob", "pw-bob"),
          ("bob", "record"), ("Carol", "pw-Carol"), ("inner", "record"), ("nobody", "x"),
          ("*", "pw-alice")]
QUEUES = ["alice-1", "bob-1", "shared", "no", "x-read"]
KEYS = ["public.a", "no"]

HTTP, LDAP, INTERNAL = (f"rabbit_auth_backend_{name}" for name in ("http", "ldap", "internal"))
READER = f'{{"uid=reader,{PEOPLE}", "pw-reader"}}'
PATTERN = {"user_dn_pattern": f'"uid=${{username}},{PEOPLE}"'}
SEARCH = {"dn_lookup_attribute": '"uid"', "dn_lookup_base": f'"{PEOPLE}"',
          "dn_lookup_bind": READER, "other_bind": READER}


def group(name, query="in_group"):
    return f'{{{query}, "cn={name},{GROUPS}"}}'


BY_GROUP = {
    "group_lookup_base": f'"{GROUPS}"',
    "tag_queries": f"[{{administrator, {group('admins')}}}, {{monitoring, {group('missing')}}},"
                   f" {{management, {group('everyone', 'in_group_nested')}}}]",
    "vhost_access_query": f"""{{'or', [{group('vhost-${vhost}')},
        {{equals, "${{vhost}}", "/"}}]}}""",
    "resource_access_query": f"""{{for, [
        {{resource, exchange, {{constant, true}}}},
        {{permission, configure, {{'or', [{group('admins')},
            {{match, {{string, "${{name}}"}}, {{string, "^${{username}}-"}}}}]}}}},
        {{permission, read, {{'and', [{{exists, "${{user_dn}}"}},
            {{'not', {group('admins')}}}]}}}}]}}""",
    "topic_access_query": '{match, {string, "${routing_key}"}, {string, "^public"}}',
}
BY_ATTRIBUTE = {
    "vhost_access_query": f"""{{for, [{{vhost, <<"/">>, {{constant, true}}}},
        {{vhost, <<"team">>, {{'not', {group('missing')}}}}}]}}""",
    "resource_access_query":
        '{match, {string, "${name}"}, {attribute, "${user_dn}", "description"}}',
    "tag_queries": '[{management, {equals, {attribute, "${user_dn}", "cn"}, "bob"}}]',
}
# Each case has a chain, and settings of the LDAP backend.
CASES = {
    "http": (HTTP, {}),
    "internal, http": (f"{INTERNAL}, {HTTP}", {}),
    "cached http": ("rabbit_auth_backend_cache", {}),
    "http authn, internal authz": (f"{{{HTTP}, {INTERNAL}}}", {}),
    "internal authn, http authz": (f"{{{INTERNAL}, {HTTP}}}", {}),
    "ldap by pattern": (LDAP, {**PATTERN, **BY_GROUP}),
    "ldap by search, internal": (f"{LDAP}, {INTERNAL}", {**SEARCH, **BY_GROUP}),
    "ldap by a search after the bind": (LDAP, {
        **SEARCH, **BY_ATTRIBUTE, "dn_lookup_bind": "as_user", "other_bind": "anon",
        "user_bind_pattern": PATTERN["user_dn_pattern"]}),
    "ldap authn, internal authz": (f"{{{LDAP}, {INTERNAL}}}", {**PATTERN, **BY_GROUP}),
    "internal authn, ldap authz": (f"{{{INTERNAL}, {LDAP}}}", {**SEARCH, **BY_GROUP}),
}
# One RabbitMQ runs all cases, so each case sets all keys that any case sets.
LDAP_DEFAULTS = {
    "user_dn_pattern": '"${username}"', "user_bind_pattern": "none", "dn_lookup_base": "none",
    "dn_lookup_attribute": "none", "dn_lookup_bind": "as_user", "other_bind": "as_user",
    "group_lookup_base": "none", "tag_queries": "[]", "servers": '["127.0.0.1"]',
    "timeout": "120000",
    **{f"{kind}_access_query": "{constant, true}" for kind in ("vhost", "resource", "topic")},
}


def terms(case, slapd, service):
    """Returns the case as the content of advanced.config, without the final dot."""
    chain, ldap = CASES[case]
    applications = {
        "rabbit": {"auth_backends": f"[{chain}]"},
        "rabbitmq_auth_backend_ldap": {**LDAP_DEFAULTS, "port": slapd.port, **ldap},
        "rabbitmq_auth_backend_cache": {"cached_backend": HTTP},
        "rabbitmq_auth_backend_http": {
            "http_method": "post", "request_timeout": "120000",
            **{f"{kind}_path": f'"{service.url}/{kind}"'
               for kind in ("user", "vhost", "resource", "topic")}},
    }
    return "[" + ",\n".join(
        f"{{{name}, [{', '.join(f'{{{key}, {value}}}' for key, value in keys.items())}]}}"
        for name, keys in applications.items()) + "]"


def connect(port, user, password, vhost="/"):
    return pika.BlockingConnection(pika.ConnectionParameters(
        "127.0.0.1", port, vhost, pika.PlainCredentials(user, password), heartbeat=0,
        socket_timeout=300, stack_timeout=300))


def opens(port, user, password, vhost="/"):
    """Returns "login refused", "vhost refused", "closed" or "open"."""
    try:
        connect(port, user, password, vhost).close()
    except pika.exceptions.ProbableAuthenticationError:
        return "login refused"
    except pika.exceptions.ProbableAccessDeniedError:
        return "vhost refused"
    except pika.exceptions.AMQPConnectionError:
        return "closed"
    return "open"


def _operations():
    def publish(channel, key):
        channel.confirm_delivery()
        channel.basic_publish("amq.topic", key, b"")

    def use_queue(channel, name, steps):
        channel.queue_declare(name, durable=True)
        steps.append(f"declare {name}")
        channel.basic_get(name)
        steps.append(f"get {name}")

    for name in QUEUES:
        yield lambda channel, steps, name=name: use_queue(channel, name, steps)
    for key in KEYS:
        yield lambda channel, steps, key=key: (publish(channel, key), steps.append(f"send {key}"))


def _allowed(port, user, password):
    steps = []
    for operation in _operations():
        connection = connect(port, user, password)
        try:
            operation(connection.channel(), steps)
        except pika.exceptions.ChannelClosedByBroker as closed:
            if closed.reply_code != 403:
                steps.append(f"error {closed.reply_code}")
        except pika.exceptions.AMQPConnectionError:
            steps.append("closed")
        hang_up(connection)
    return ", ".join(steps)


def _api(port, user, password):
    def get(path):
        client = http.client.HTTPConnection("127.0.0.1", port)
        client.request("GET", "/api/" + path, headers={"Authorization": basic(user, password)})
        response = client.getresponse()
        body = json.load(response) if response.status == 200 else None
        client.close()
        return body

    me = get("whoami")
    if not me:
        return "refused"
    vhosts = sorted({one["vhost"] for one in get("exchanges") or [{"vhost": "an error"}]})
    return f"tags {' '.join(sorted(set(me['tags'])))}; exchanges of {' '.join(vhosts)}"


def decisions(port, http_port):
    out = {}
    for user, password in LOGINS:
        found = out[f"{user}:{password}"] = {"/": opens(port, user, password)}
        found["api"] = _api(http_port, user, password)
        if found["/"] != "login refused":
            found["team"] = opens(port, user, password, "team")
        if found["/"] == "open":
            found["allowed"] = _allowed(port, user, password)
    return out


def record(scripts, directory):
    sys.path.insert(0, str(ROOT / "tests/conformance"))
    from brokers import RabbitMq

    slapd, service, http_port = Slapd(directory), HttpService(), PortHolder()
    (directory / "definitions.json").write_text(json.dumps(DEFINITIONS))
    rabbit = RabbitMq(
        scripts,
        ["management.tcp.ip = 127.0.0.1", f"management.tcp.port = {http_port.number}",
         f"load_definitions = {directory / 'definitions.json'}"],
        terms("cached http", slapd, service) + ".",
        ["rabbitmq_management",
         *(f"rabbitmq_auth_backend_{name}" for name in ("http", "ldap", "cache"))]).start()
    recorded = {}
    try:
        for case in CASES:
            change = f"application:set_env({terms(case, slapd, service)})."
            assert rabbit.ctl("eval", change)[0] == 0
            recorded[case] = decisions(rabbit.address[1], http_port.number)
            RECORDED.write_text(json.dumps(recorded, indent=1) + "\n")
    finally:
        rabbit.stop()
        slapd.close()
        service.close()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        record(Path(sys.argv[1]), Path(scratch))
