"""The services behind login backends: a real slapd, and a small HTTP service."""

import http.server
import signal
import socket
import ssl
import subprocess
import threading
import urllib.parse

from cluster_nodes import PortHolder
from leveret_broker import spawn, suspend
from polling import await_true

BASE = "dc=example,dc=org"
PEOPLE = f"ou=people,{BASE}"
GROUPS = f"ou=groups,{BASE}"
# Each user's password is "pw-" and the name.
USERS = {"alice": ["^alice-", "^shared$"], "bob": [], "Carol": [], "a,b+c": [], "d.e": [],
         "reader": []}
MEMBERS = {
    "admins": [f"uid=alice,{PEOPLE}"],
    "staff": [f"uid=bob,{PEOPLE}", f"uid=d.e,{PEOPLE}", f"cn=everyone,{GROUPS}"],
    "everyone": [f"cn=staff,{GROUPS}", f"cn=admins,{GROUPS}"],
    "vhost-team": [f"uid=bob,{PEOPLE}"],
}


def _entries():
    yield f"dn: {BASE}\nobjectClass: dcObject\nobjectClass: organization\no: example\ndc: example"
    for name in ("people", "groups"):
        yield f"dn: ou={name},{BASE}\nobjectClass: organizationalUnit\nou: {name}"
    for name, patterns in USERS.items():
        escaped = name.replace(",", "\\,").replace("+", "\\+")
        yield "\n".join([
            f"dn: uid={escaped},{PEOPLE}", "objectClass: inetOrgPerson", f"uid: {name}",
            f"cn: {name}", "sn: x", f"userPassword: pw-{name}",
            *(f"description: {one}" for one in patterns)])
    for name, members in MEMBERS.items():
        yield "\n".join([f"dn: cn={name},{GROUPS}", "objectClass: groupOfNames", f"cn: {name}",
                         *(f"member: {one}" for one in members)])


class Slapd:
    """It accepts any name with an empty password, as RFC 4513 allows."""

    def __init__(self, directory, certificate=None, settings=()):
        self.holders = PortHolder(), PortHolder()
        self.port, self.tls_port = (one.number for one in self.holders)
        self.file = directory / "slapd.conf"
        self.urls = f"ldap://127.0.0.1:{self.port}"
        lines = [f"include /etc/ldap/schema/{name}.schema"
                 for name in ("core", "cosine", "inetorgperson")]
        if certificate:
            self.urls += f" ldaps://127.0.0.1:{self.tls_port}"
            lines += [f"TLSCertificateFile {certificate[0]}",
                      f"TLSCertificateKeyFile {certificate[1]}"]
        (directory / "ldap").mkdir()
        self.file.write_text("\n".join([
            *lines, *settings, "allow bind_anon_dn",
            "modulepath /usr/lib/ldap", "moduleload back_mdb",
            "database mdb", f"suffix {BASE}", f"directory {directory / 'ldap'}", "dbnosync", ""]))
        subprocess.run(["/usr/sbin/slapadd", "-q", "-f", self.file], check=True, text=True,
                       input="\n\n".join(_entries()) + "\n")
        self.start()

    def start(self):
        self.process = spawn(["/usr/sbin/slapd", "-d", "0", "-f", self.file, "-h", self.urls])
        await_true(self._listens, lambda: "slapd does not listen")

    def _listens(self):
        last = self.tls_port if "ldaps" in self.urls else self.port
        with socket.socket() as one, socket.socket() as other:
            return not (one.connect_ex(("127.0.0.1", self.port))
                        or other.connect_ex(("127.0.0.1", last)))

    def freeze(self):
        suspend(self.process)

    def thaw(self):
        self.process.send_signal(signal.SIGCONT)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def close(self):
        self.kill()
        for holder in self.holders:
            holder.socket.close()


def usual_answer(kind, fields):
    """The password is "pw-" and the name. Names with "no", or the permission, are denied."""
    if kind == "user":
        user = fields["username"]
        tags = {"alice": " administrator", "bob": " management", "inner": " management"}
        is_right = fields.get("password") == f"pw-{user}"
        return "allow" + tags.get(user, "") if is_right else "deny"
    if kind == "vhost":
        return "deny" if fields["vhost"] == "team" and fields["username"] != "alice" else "allow"
    words = fields.get("routing_key", fields["name"]).split("-")
    return "deny" if "no" in words or fields["permission"] in words else "allow"


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        self.reply(self.path.partition("?")[2])

    def do_POST(self):
        self.reply(self.rfile.read(int(self.headers["Content-Length"])).decode())

    def reply(self, form):
        service = self.server.service
        kind = self.path.partition("?")[0].strip("/")
        fields = dict(urllib.parse.parse_qsl(form, keep_blank_values=True))
        service.requests.append((self.command, kind, fields))
        if redirect := service.redirect(self.path):
            self.send_response(redirect[0])
            self.send_header("Location", redirect[1])
            self.send_header("Content-Length", "0")
            return self.end_headers()
        if service.holds(kind, fields):
            service.released.wait()
        answer = service.answer(kind, fields)
        status, body = answer if isinstance(answer, tuple) else (200, answer)
        self.send_response(status)
        self.send_header("Content-Length", str(len(body.encode())))
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_):
        pass


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 256

    def handle_error(self, *_):
        """The broker hangs up on requests that take too long."""


class HttpService:
    """The requests for which `holds` is true are not answered until `released` is set."""

    def __init__(self, certificate=None):
        self.requests = []
        self.answer = usual_answer
        self.holds = lambda kind, fields: False
        # It may return a status and a location.
        self.redirect = lambda path: None
        self.released = threading.Event()
        self.server = _Server(("127.0.0.1", 0), _Handler)
        self.server.service = self
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server.server_port}"
        self.settings = [f"auth_http.{kind}_path={self.url}/{kind}"
                         for kind in ("user", "vhost", "resource", "topic")]
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def count(self, kind):
        return sum(one[1] == kind for one in self.requests)

    def close(self):
        self.released.set()
        self.server.shutdown()
        self.server.server_close()
