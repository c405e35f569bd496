"""An identity provider on loopback, whose tokens come from PyJWT, and clients that use them."""

import base64
import hashlib
import http.client
import http.server
import json
import secrets
import ssl
import struct
import threading
import time
import urllib.parse

import jwt
import pika
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

import raw_amqp
from management_api import Answer

ALL = "rabbitmq.configure:*/* rabbitmq.write:*/* rabbitmq.read:*/*"
# With these settings, no login fails because the machine is slow.
PATIENT = ("auth_oauth2.jwks_timeout=3600", "handshake_timeout=500000")
CURVES = {"ES256": ec.SECP256R1, "ES384": ec.SECP384R1, "ES512": ec.SECP521R1}


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def claims_with(**changes):
    """The claims of a valid token. A claim that is None is left out."""
    claims = {"sub": "ann", "aud": "rabbitmq", "exp": int(time.time()) + 3600, "scope": ALL,
              **changes}
    return {name: value for name, value in claims.items() if value is not None}


def unsigned(header, claims):
    """The first two parts of a token."""
    return ".".join(base64url(json.dumps(part).encode()) for part in (header, claims))


class Key:
    def __init__(self, kid, algorithm="ES256", bits=2048):
        self.kid, self.algorithm = kid, algorithm
        if algorithm in CURVES:
            self.private = ec.generate_private_key(CURVES[algorithm]())
        elif algorithm == "EdDSA":
            self.private = ed25519.Ed25519PrivateKey.generate()
        else:
            self.private = rsa.generate_private_key(65537, bits)
        public = self.private.public_key()
        self.pem = public.public_bytes(serialization.Encoding.PEM,
                                       serialization.PublicFormat.SubjectPublicKeyInfo)
        encoder = jwt.algorithms.get_default_algorithms()[algorithm]
        self.jwk = {**json.loads(encoder.to_jwk(public)), "kid": kid}
        if algorithm in CURVES:
            # PyJWT omits leading zeros, and RabbitMQ needs them.
            numbers, size = public.public_numbers(), (public.key_size + 7) // 8
            self.jwk.update(x=base64url(numbers.x.to_bytes(size, "big")),
                            y=base64url(numbers.y.to_bytes(size, "big")))

    def token(self, algorithm=None, header=None, **changes):
        return jwt.encode(claims_with(**changes), self.private, algorithm or self.algorithm,
                          {"kid": self.kid} if header is None else header)


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        self.serve(url.path, url.query)

    def do_POST(self):
        self.serve(self.path, self.rfile.read(int(self.headers["content-length"])).decode())

    def serve(self, path, form):
        provider = self.server.provider
        fields = dict(urllib.parse.parse_qsl(form))
        status, value = provider.reply(path, fields)
        body = json.dumps(value).encode()
        self.send_response(status)
        if status == 302:
            self.send_header("location", value)
        self.send_header("access-control-allow-origin", "*")
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    def handle_error(self, *_):
        """A broker may hang up at any time."""


class Provider:
    """Publishes `keys`. With `identity`, a certificate and its key, it speaks HTTPS."""

    def __init__(self, keys, identity=None):
        self.keys = list(keys)
        self.requests = []
        self.is_down = False
        # Requests wait while this is cleared.
        self.responds = threading.Event()
        self.responds.set()
        # These decide what a browser's login yields.
        self.claims = {}
        self.lifetime = 3600
        self.denies = False
        self.id_token = "the-id-token"
        self._codes = {}
        self._refresh_tokens = set()
        self._server = Server(("127.0.0.1", 0), Handler)
        self._server.provider = self
        if identity:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*identity)
            self._server.socket = context.wrap_socket(
                self._server.socket, server_side=True, do_handshake_on_connect=False)
        origin = "https://localhost" if identity else "http://127.0.0.1"
        self.url = f"{origin}:{self._server.server_port}/realm"
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def close(self):
        self.responds.set()
        self._server.shutdown()
        self._server.server_close()

    def asked(self, name):
        """The fields of each request to that endpoint."""
        return [fields for path, fields in self.requests if path == f"/realm/{name}"]

    def reply(self, path, fields):
        self.requests.append((path, fields))
        self.responds.wait()
        if self.is_down:
            return 503, {}
        if path == "/realm/.well-known/openid-configuration":
            return 200, {"issuer": self.url, "jwks_uri": f"{self.url}/keys",
                         "access_token_issuer": "http://adfs.invalid/trust",
                         "authorization_endpoint": f"{self.url}/authorize",
                         "token_endpoint": f"{self.url}/token",
                         "end_session_endpoint": f"{self.url}/logout"}
        if path == "/realm/moved":
            return 302, "keys"
        if path == "/realm/keys":
            return 200, {"keys": [key.jwk for key in self.keys]}
        if path == "/realm/authorize":
            code = secrets.token_urlsafe() + "+/="
            self._codes[code] = fields
            reply = {"error": "access_denied"} if self.denies else {"code": code}
            query = urllib.parse.urlencode({**reply, "state": fields["state"]})
            return 302, f"{fields['redirect_uri']}?{query}"
        if path == "/realm/token":
            return self._issue() if self._redeem(fields) else (400, {"error": "invalid_grant"})
        if path == "/realm/logout":
            return 302, fields["post_logout_redirect_uri"]
        return 404, {}

    def _redeem(self, fields):
        """Codes and refresh tokens work once."""
        if fields["grant_type"] == "refresh_token":
            is_known = fields["refresh_token"] in self._refresh_tokens
            self._refresh_tokens.discard(fields["refresh_token"])
            return is_known
        asked = self._codes.pop(fields["code"], {})
        challenge = base64url(hashlib.sha256(fields["code_verifier"].encode()).digest())
        expected = {"code_challenge": challenge, "code_challenge_method": "S256",
                    "response_type": "code", "client_id": fields["client_id"],
                    "redirect_uri": fields["redirect_uri"]}
        return expected.items() <= asked.items()

    def _issue(self):
        refresh_token = secrets.token_urlsafe()
        self._refresh_tokens.add(refresh_token)
        return 200, {"access_token": self.keys[0].token(**self.claims), "token_type": "Bearer",
                     "expires_in": self.lifetime, "refresh_token": refresh_token,
                     "id_token": self.id_token}


def connect(port, token, vhost="/", user="ignored"):
    return pika.BlockingConnection(pika.ConnectionParameters(
        "127.0.0.1", port, vhost, pika.PlainCredentials(user, token), stack_timeout=None,
        socket_timeout=None))


def login_code(port, token, vhost="/", user="ignored"):
    """200, or the code with which the broker closes the connection."""
    try:
        connect(port, token, vhost, user).close()
    except pika.exceptions.AMQPConnectionError as refusal:
        return next(code for code in (320, 403, 530) if f"({code})" in repr(refusal))
    return 200


def ask_api(port, authorization, path="/whoami", verb="GET", body=None):
    connection = http.client.HTTPConnection("127.0.0.1", port)
    try:
        connection.request(verb, "/api" + path, None if body is None else json.dumps(body),
                           {"Authorization": authorization, "Content-Type": "application/json"})
        return Answer(connection.getresponse())
    finally:
        connection.close()


class Renewing(raw_amqp.RawConnection):
    """Debian's pika cannot send connection.update-secret."""

    def __init__(self, port, token, vhost="/"):
        super().__init__(f"127.0.0.1:{port}", "ignored", token, vhost)

    def send_renewal(self, token):
        self.send(raw_amqp.method(
            0, 10, 70, raw_amqp.long_string(token) + raw_amqp.short_string("it expires")))

    def renew(self, token):
        self.send_renewal(token)
        return self.next_event()

    def next_event(self):
        """The next method: "renewed", or a close as "channel CODE TEXT" or "connection ..."."""
        payload = self.read_frame().payload
        method = struct.unpack_from(">HH", payload)
        if method in ((10, 50), (20, 40)):
            code, size = struct.unpack_from(">HB", payload, 4)
            kind = "connection" if method == (10, 50) else "channel"
            return f"{kind} {code} {payload[7:7 + size].decode()}"
        return "renewed" if method == (10, 71) else f"method {method}"
