"""The decisions of a broker about OAuth 2 tokens. oauth_decisions.json has those of RabbitMQ
4.2.5, with which test_oauth2.py compares Leveret's. This script records them again:

    tests/integration/run helpers/oauth_decisions.py
"""

import hashlib
import hmac
import json
import sys
import tempfile
import time
from pathlib import Path

import pika

from certificates import Authority
from cluster_nodes import PortHolder
from management_api import basic
from oauth_provider import (
    ALL, Key, Provider, Renewing, ask_api, base64url, claims_with, connect, login_code, unsigned)
from polling import await_true

RECORDED = Path(__file__).with_suffix(".json")
# Leveret decides these cases otherwise on purpose. docs/oauth2.md lists the differences.
DIFFERENCES = {
    "expired with a fraction": "/ 403, shop 403, http 401",
    "not yet valid": "/ 403, shop 403, http 401",
    "another issuer": "/ 403, shop 403, http 401",
    "static: no preferred name": "/ 200, shop 200, http ann management, get ann-1, get a.b",
    "renewal: expired": "connection 530 NOT_ALLOWED",
    "renewal: no access to the vhost": "connection 530 NOT_ALLOWED",
}
CHAIN = ["auth_backends.1=rabbit_auth_backend_oauth2", "auth_backends.2=internal"]
MANAGER = f"{ALL} rabbitmq.tag:management"

# Each operation returns only when the broker has decided.
OPERATIONS = {
    "declare ann-1": lambda channel: channel.queue_declare("ann-1", durable=True),
    "declare a.b": lambda channel: channel.queue_declare("a.b", durable=True),
    "get ann-1": lambda channel: channel.basic_get("ann-1"),
    "get a.b": lambda channel: channel.basic_get("a.b"),
    "publish default": lambda channel: channel.basic_publish("", "nowhere", b""),
    "publish direct": lambda channel: channel.basic_publish("amq.direct", "a.x", b""),
    "publish topic a.x": lambda channel: channel.basic_publish("amq.topic", "a.x", b""),
    "publish topic b": lambda channel: channel.basic_publish("amq.topic", "b", b""),
    "bind topic a.y": lambda channel: channel.queue_bind("ann-1", "amq.topic", "a.y"),
}


def forged(key, **changes):
    """A token whose HMAC has the public key as its secret."""
    text = unsigned({"alg": "HS256", "kid": key.kid}, claims_with(**changes))
    return f"{text}.{base64url(hmac.digest(key.pem, text.encode(), hashlib.sha256))}"


def scope_tokens(key):
    def scoped(*scopes, **claims):
        return key.token(scope=" ".join(f"rabbitmq.{one}" for one in scopes), **claims)

    def detail(location, *actions, kind="broker"):
        return key.token(scope=None, authorization_details=[
            {"type": kind, "locations": [location], "actions": list(actions)}])

    return {
        "scopes as a list": key.token(scope=MANAGER.split()),
        "no scope": key.token(scope=None),
        "scopes without the prefix": key.token(scope="read:*/* other.write:*/*"),
        "only tags": scoped("tag:monitoring", "tag:policymaker"),
        "only read": scoped("read:*/*"),
        "another vhost": scoped("read:shop/*", "configure:shop/a.*"),
        "encoded vhost": scoped("configure:%2F/ann*", "read:%2f/a.b"),
        "a dot is no wildcard": scoped("configure:*/ann.1", "read:*/.*"),
        "several wildcards": scoped("configure:*/*n*-*", "read:*/*.b", "write:*/amq.*t"),
        "encoded star": scoped("configure:*/%2A", "read:*/a%2Eb"),
        "routing keys": scoped("write:*/*/a.*", "read:*/amq.topic/*.y"),
        "all routing keys": scoped("write:*/*/*", "read:*/*/*"),
        "one part": scoped("read:*"),
        "four parts": scoped("read:*/*/*/*"),
        "claim variable": scoped("configure:*/{sub}-*", "read:*/{team}.b", team="a"),
        "vhost variable": scoped("read:*/{vhost}", "configure:shop/*{vhost}*"),
        "missing variable": scoped("configure:*/*", "read:*/{team}*"),
        "alias": key.token(scope="reader"),
        "alias with a URL": key.token(scope="api://admin"),
        "alias in another claim": key.token(scope=None, roles=["reader"]),
        "nested claim": key.token(scope=None, realm_access={"roles": ["rabbitmq.write:*/*"]}),
        "claim by audience": key.token(scope=None, roles={"rabbitmq": ["read:*/a.b"]}),
        "requesting party token": key.token(scope=None, authorization={"permissions": [
            {"scopes": ["rabbitmq.read:*/*"]}, {"scopes": ["rabbitmq.tag:management"]}]}),
        "rich request": detail("cluster:rabbit*/vhost:%2F/queue:ann-*", "read", "monitoring"),
        "rich request with a key": detail("cluster:rabbitmq/routing-key:a.*", "write"),
        "rich request of another cluster": detail("cluster:other", "read", "administrator"),
        "rich request of another type": detail("cluster:rabbitmq", "read", kind="bank"),
        "second audience": key.token(aud="billing", scope="bill:read:*/* rabbitmq.write:*/*"),
        "both audiences": key.token(aud=["billing", "rabbitmq"]),
    }


def static_part(directory):
    """Returns the settings and tokens of the audience "plant", whose keys are in files."""
    first, second = Key("first", "RS256"), Key("second")
    for key in (first, second):
        (directory / key.kid).write_bytes(key.pem)
    settings = [f"auth_oauth2.resource_servers.2.{line}" for line in (
        "id=plant", "oauth_provider_id=files", "scope_prefix=api://",
        "preferred_username_claims.1=user_name", "preferred_username_claims.2=email")]
    settings += [f"auth_oauth2.oauth_providers.files.{line}" for line in (
        f"signing_keys.first={directory / 'first'}", f"signing_keys.second={directory / 'second'}",
        "default_key=first", "algorithms.1=RS256", "algorithms.2=ES256")]
    nameless = {"aud": "plant", "scope": "api://read:*/* api://tag:management"}
    usual = {**nameless, "email": "ann@shop"}
    return settings, {
        "static: first key": first.token(**usual),
        "static: second key": second.token(**usual),
        "static: default key": first.token(header={}, **usual),
        "static: not the default key": second.token(header={}, **usual),
        "static: algorithm that is not listed": first.token("RS512", **usual),
        "static: public key as a secret": forged(first, **usual),
        "static: audience of another provider": first.token(),
        "static: default prefix": first.token(aud="plant", scope="plant.read:*/*"),
        "static: both preferred names": first.token(user_name="Ann", **usual),
        "static: no preferred name": first.token(**nameless)}


def scenario(directory):
    """Returns the settings, the tokens, the renewals and the provider."""
    keys = {name: Key(name, name) for name in ("RS256", "ES256", "ES384", "ES512", "EdDSA")}
    rsa, key = keys["RS256"], keys["ES256"]
    authority = Authority(directory)
    provider = Provider(keys.values(), authority.issue("provider"))
    now = int(time.time())
    header, _, signature = key.token().split(".")
    settings = [f"auth_oauth2.{line}" for line in (
        "resource_server_id=rabbitmq", "resource_server_type=broker", f"issuer={provider.url}",
        f"https.cacertfile={authority.file}", "additional_scopes_key=roles realm_access.roles",
        "scope_aliases.reader=rabbitmq.read:*/* rabbitmq.tag:management",
        "scope_aliases.1.alias=api://admin", "scope_aliases.1.scope=rabbitmq.tag:administrator",
        "resource_servers.1.id=billing", "resource_servers.1.scope_prefix=bill:")]
    tokens = {
        **{name: one.token(scope=MANAGER) for name, one in keys.items()},
        **{name: rsa.token(name) for name in ("RS384", "RS512", "PS256", "PS512")},
        "audience in a list": key.token(aud=["other", "rabbitmq"]),
        "wrong audience": key.token(aud="other"),
        "no audience": key.token(aud=None),
        "expired": key.token(exp=now - 10),
        "expired with a fraction": key.token(exp=now - 10.5),
        "no expiry": key.token(exp=None),
        "not yet valid": key.token(nbf=now + 3000),
        "valid since": key.token(nbf=now - 10),
        "this issuer": key.token(iss=provider.url),
        "another issuer": key.token(iss="https://localhost/other"),
        "unsigned": unsigned({"alg": "none", "kid": "ES256"}, claims_with()) + ".",
        "signed by another key": Key("ES256").token(),
        "claims changed": f"{header}.{key.token(sub='bob').split('.')[1]}.{signature}",
        "public key as a secret": forged(rsa),
        "key of another type": key.token(header={"kid": "RS256"}),
        "unknown key": Key("unknown").token(),
        "no key ID": key.token(header={}),
        "not a token": "a.b.c",
        "named by client_id": key.token(sub=None, client_id="app", scope=MANAGER),
        "no name": key.token(sub=None, scope=MANAGER),
        **scope_tokens(key)}
    renewals = {
        "fresh": key.token(), "not a token": "nonsense", "expired": key.token(exp=now - 10),
        "another user": key.token(sub="bob"), "signed by another key": Key("ES256").token(),
        "fewer scopes": key.token(scope="rabbitmq.read:*/*"),
        "no access to the vhost": key.token(scope="rabbitmq.read:shop/*")}
    static_settings, static_tokens = static_part(directory)
    return ([*CHAIN, *settings, *static_settings], {**tokens, **static_tokens},
            (key.token(), renewals), provider)


def is_allowed(connection, operation):
    channel = connection.channel()
    channel.confirm_delivery()
    try:
        operation(channel)
    except pika.exceptions.ChannelClosedByBroker as refusal:
        assert refusal.reply_code == 403, refusal
        return False
    channel.close()
    return True


def decision(port, http_port, token):
    # The rate of fetches is limited, so a key that none has looked for is unavailable until the
    # next one. A client then tries again.
    await_true(lambda: login_code(port, token, "/") != 320, lambda: "the keys stay unavailable")
    codes = [login_code(port, token, vhost) for vhost in ("/", "shop")]
    answer = ask_api(http_port, f"Bearer {token}")
    user = answer.json if answer.status == 200 else None
    parts = [f"/ {codes[0]}", f"shop {codes[1]}",
             f"http {user['name']} {' '.join(sorted(user['tags']))}" if user
             else f"http {answer.status}"]
    if codes[0] == 200:
        with connect(port, token) as connection:
            parts += [name for name, one in OPERATIONS.items() if is_allowed(connection, one)]
    return ", ".join(parts)


def decisions(port, http_port, tokens, renewals):
    assert ask_api(http_port, basic("guest", "guest"), "/vhosts/shop", "PUT", {}).status == 201
    with connect(port, "guest", user="guest") as connection:
        for name in ("ann-1", "a.b"):
            connection.channel().queue_declare(name, durable=True)
    out = {name: decision(port, http_port, token) for name, token in tokens.items()}
    for name, token in renewals[1].items():
        connection = Renewing(port, renewals[0])
        out[f"renewal: {name}"] = connection.renew(token).partition(" - ")[0]
        connection.socket.close()
    return out


def of_rabbitmq():
    sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "conformance"))
    from brokers import RabbitMq
    from references import NEW
    with tempfile.TemporaryDirectory() as directory:
        settings, tokens, renewals, provider = scenario(Path(directory))
        http = PortHolder()
        lines = [*settings, f"management.tcp.port={http.number}",
                 "management.tcp.ip=127.0.0.1"]
        rabbit = RabbitMq(NEW.scripts, [line.replace("=", " = ", 1) for line in lines],
                          plugins=("rabbitmq_auth_backend_oauth2", "rabbitmq_management")).start()
        try:
            return decisions(rabbit.address[1], http.number, tokens, renewals)
        finally:
            rabbit.stop()
            provider.close()


if __name__ == "__main__":
    RECORDED.write_text(json.dumps(of_rabbitmq(), indent=1) + "\n")
