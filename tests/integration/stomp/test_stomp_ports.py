"""What STOMP and MQTT share: listeners, TLS, limits and listings."""

import json
import socket
import ssl
import subprocess
import urllib.request

import websocket

from certificates import Authority
from cluster_nodes import PortHolder
from leveret_broker import LEVERET, Broker, main, needs_own_broker
from management_api import basic
from polling import await_true
from raw_stomp import encode
from stomp_case import LISTENERS, StompCase

JOBS = {"destination": "/queue/jobs"}
TRANSPORTS = ("stomp", "http/web-stomp")


@needs_own_broker
class Limits(StompCase):
    def test_oversized_frames(self):
        self.restart_with("stomp.max_frame_size=1000")
        before_login = b"CONNECT\n" + b"a" * 10_000
        for protocol in TRANSPORTS:
            self.does(self.client(protocol), "SEND", JOBS, b"x" * 1000)
            for data in (before_login, b"SEND\ncontent-length:1001\n\nx", b"SEND\n\n" + b"x" * 1001,
                         b"SEND\n" + b"a:b\n" * 300 + b"\n"):
                client = self.open(protocol) if data is before_login else self.client(protocol)
                client.write(data)
                self.fails(client.read(), "Frame too large")

    def test_the_frames_before_a_websocket_s_close_frame_take_effect(self):
        self.does(self.client(), "SEND", JOBS, b"first")
        client = self.client("http/web-stomp")
        within = {"transaction": "t"}
        frames = (encode("BEGIN", within) + encode("SEND", JOBS | within, b"second")
                  + encode("COMMIT", within) + encode("SEND", JOBS, b"third"))
        frame = websocket.ABNF.create_frame
        client.socket.sendall(frame(frames, websocket.ABNF.OPCODE_BINARY).format()
                              + frame(b"\x03\xe8", websocket.ABNF.OPCODE_CLOSE).format())
        self.assertIsNone(client.read())
        await_true(lambda: self.ready("jobs") == 3)

    def test_clients_that_do_not_log_in_are_closed(self):
        self.restart_with("handshake_timeout=200")
        for protocol, data in zip(TRANSPORTS, (b"CONNECT\n", b"GET /ws HTTP/1.1\r\n")):
            with socket.create_connection(("127.0.0.1", self.ports()[protocol])) as client:
                try:
                    client.sendall(data)
                    self.assertEqual(b"", client.recv(1))
                except ConnectionError:
                    pass  # The timeout came before the data, which caused a reset.

    def test_heart_beats_come_and_a_silent_client_is_closed(self):
        client = self.open()
        self.assertEqual("1000,1000", client.login(**{"heart-beat": "1,1"}).headers["heart-beat"])
        self.assertEqual(b"", b"".join(iter(client.receive, b"")).strip(b"\n"))
        self.broker.await_log("missed heart-beats")
        beating = self.client(**{"heart-beat": "0,1000"})
        self.assertEqual(b"\n", beating.receive()[:1])

    def test_a_subscriber_that_does_not_read_leaves_messages_in_the_queue(self):
        sender = self.client()
        for protocol in TRANSPORTS:
            name = protocol.replace("/", "-")
            stalled = self.client(protocol)
            stalled.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65_536)
            self.does(stalled, "SUBSCRIBE", {"destination": name, "id": "s"})
            for _ in range(32):
                self.does(sender, "SEND", {"destination": name}, b"x" * 1_000_000)
            self.assertGreater(self.ready(name), 0)

    def test_connections_are_refused_while_memory_is_short(self):
        self.restart_with("vm_memory_high_watermark.absolute=1")
        for _ in range(100):
            self.client()
        self.assertEqual(b"", self.open().receive())
        self.broker.await_log("memory is near its limit")
        self.assertTrue(self.connect().is_open)

    def test_the_limits_of_rabbitmq_4_4(self):
        self.restart_with("stomp.max_connections=1", "stomp.max_prefetch_count=5",
                          "stomp.max_frame_size_unauthenticated=200")
        self.connect()
        self.fails(self.open().login(padding="x" * 200), "Frame too large")
        client = self.client()
        for protocol in TRANSPORTS:
            self.assertIn(b"connection limit (1)", self.open(protocol).login().body)
        self.assertEqual("ERROR", client.ask("SUBSCRIBE", JOBS | {"prefetch-count": "6"}).command)
        self.does(client, "SUBSCRIBE", JOBS | {"prefetch-count": "5"})

    def test_upgrades_that_are_refused(self):
        self.restart_with("web_stomp.max_connections=1")
        self.client("http/web-stomp")
        for path, status in (("/other", 404), ("/ws", 503)):
            with self.assertRaises(websocket.WebSocketBadStatusException) as raised:
                websocket.create_connection(
                    f"ws://127.0.0.1:{self.ports()['http/web-stomp']}{path}")
            self.assertEqual(status, raised.exception.status_code)


@needs_own_broker
class Logins(StompCase):
    def test_tls_and_certificates(self):
        authority = Authority(self.directory)
        certificate, key = authority.issue("server")
        self.restart_with(
            "stomp.listeners.ssl.1=127.0.0.1:0", "web_stomp.ssl.listener=127.0.0.1:0",
            "stomp.ssl_cert_login=true", "ssl_cert_login_from=common_name",
            *(f"{prefix}.{setting}" for prefix in ("ssl_options", "web_stomp.ssl") for setting in (
                f"certfile={certificate}", f"keyfile={key}", f"cacertfile={authority.file}",
                "verify=verify_peer")))
        self.add_user("device")
        context = ssl.create_default_context(cafile=authority.file)
        context.load_cert_chain(*authority.issue("device"))
        for protocol in ("stomp/ssl", "https/web-stomp"):
            client = self.open(protocol, context=context)
            client.login()
            self.does(client, "SEND", {**JOBS, "user-id": "device"}, b"x" * 100_000)

    def test_http_authorization_and_implicit_logins(self):
        self.restart_with("web_stomp.use_http_auth=true", "stomp.implicit_connect=true")
        self.add_user("browser")
        client = self.open("http/web-stomp", header={"Authorization": basic("browser", "pw")})
        client.login()
        self.does(client, "SEND", {**JOBS, "user-id": "browser"})
        self.does(self.open(), "SEND", {**JOBS, "user-id": "guest"}, b"body")

    def test_the_default_user_is_only_for_loopback(self):
        self.restart_with("stomp.proxy_protocol=true")
        for source, answer in (("127.0.0.1", "CONNECTED"), ("192.0.2.1", "ERROR")):
            client = self.open()
            client.write(f"PROXY TCP4 {source} 127.0.0.1 1 2\r\n".encode())
            self.assertEqual(answer, client.login().command)

    def test_a_page_of_another_host_is_no_loopback_client(self):
        for origin, answer in (("http://localhost:3000", "CONNECTED"), ("null", "ERROR"),
                               ("http://127.0.0.1.invalid", "ERROR")):
            client = self.open("http/web-stomp", origin=origin)
            self.assertEqual(answer, client.login().command, origin)

    def test_a_forwarded_websocket_is_no_loopback_client(self):
        client = self.open("http/web-stomp", header=["X-Forwarded-For: 192.0.2.1"])
        self.assertEqual("ERROR", client.login().command)

    def test_frames_in_the_body_of_an_http_request_are_ignored(self):
        client = self.open()
        client.write(b"POST / HTTP/1.1\r\nHost: localhost\r\n\r\n\0CONNECT\n\n\0")
        self.fails(client.read(), "Illegal command")
        self.assertIsNone(client.read())


@needs_own_broker
class Operators(StompCase):
    durable = True
    settings = (*LISTENERS, "prometheus.tcp.port=0", "prometheus.tcp.ip=127.0.0.1")

    def ctl(self, *words):
        return subprocess.run([LEVERET, "ctl", "--data-dir", self.broker.data_dir, *words],
                              check=True, capture_output=True, text=True).stdout

    def test_listings(self):
        self.connect()
        web = self.open("http/web-stomp")
        session = web.login().headers["session"]
        self.assertEqual({"AMQP 0-9-1", "Web STOMP 1.2"},
                         {one["protocol"] for one in self.get("/connections")})
        row, = json.loads(self.ctl("list_stomp_connections", "--formatter", "json"))
        self.assertEqual(session, row["session_id"])
        self.assertEqual([], json.loads(self.ctl("list_mqtt_connections", "--formatter", "json")))
        self.assertIn("http/web-stomp, purpose: STOMP over WebSockets", self.ctl("listeners"))
        self.ctl("check_protocol_listener", "web-stomp")
        self.get("/health/checks/protocol-listener/web-stomp")
        url = f"http://127.0.0.1:{self.ports()['http/prometheus']}/metrics"
        with urllib.request.urlopen(url) as metrics:
            self.assertIn(b'rabbitmq_protocol_connections{protocol="stomp"} 1\n', metrics.read())
        self.ctl("close_all_connections", "enough")
        self.fails(web.read(), "connection_forced")

    def test_a_stop_tells_the_clients(self):
        clients = [self.client(protocol) for protocol in TRANSPORTS]
        self.assertEqual(0, self.broker.stop())
        for client in clients:
            self.fails(client.read(), "connection_forced")

    def test_a_wrong_value_or_a_busy_port_stops_the_start(self):
        holder = PortHolder()
        self.addCleanup(holder.socket.close)
        holder.socket.listen()
        for key, value in (("stomp.listeners.tcp.1", f"127.0.0.1:{holder.number}"),
                           ("mqtt.listeners.tcp.1", f"127.0.0.1:{holder.number}"),
                           ("stomp.max_frame_size", "much")):
            broker = Broker(settings=["stomp.listeners.tcp.2=127.0.0.1:0", f"{key}={value}"])
            self.addCleanup(broker.log.close)
            self.assertRaisesRegex(RuntimeError, f"(?s)exit 78.*{key}: ", broker.start)


if __name__ == "__main__":
    main()
