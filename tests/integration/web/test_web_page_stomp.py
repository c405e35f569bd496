"""A page in Chromium talks STOMP over WebSocket, and the broker's own page lists it."""

import http.server
import threading

from browser import blank_tab
from leveret_broker import main, needs_own_broker
from page_case import log_in
from stomp_case import StompCase

PAGE = rb"""<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><body><script>
const socket = new WebSocket(`ws://127.0.0.1:${location.hash.slice(1)}/ws`, ['v12.stomp']);
socket.binaryType = 'arraybuffer';
socket.onopen = () => socket.send('CONNECT\naccept-version:1.2\n\n\0');
socket.onclose = event => document.body.append(`closed ${event.code};`);
socket.onmessage = ({data}) => {
  if (typeof data !== 'string') return document.body.append('binary;');
  const [head, body] = data.split('\n\n');
  if (head.startsWith('CONNECTED')) {
    socket.send('SUBSCRIBE\nid:s\ndestination:/topic/chat\n\n\0');
    socket.send(`SEND\ndestination:/topic/chat\n\n${'\u00e9'.repeat(100000)}\0`);
  }
  if (head.startsWith('MESSAGE')) document.body.append(`text of ${body.indexOf('\0')};`);
};
</script>"""


class PageHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(PAGE)


@needs_own_broker
class InChromium(StompCase):
    def test_a_page_sends_and_receives(self):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), PageHandler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        browser = blank_tab(self)
        browser.driver.get(
            f"http://127.0.0.1:{server.server_port}/#{self.ports()['http/web-stomp']}")
        browser.reads("text of 100000;")
        self.connect().channel().basic_publish("amq.topic", "chat", b"\xff")
        browser.reads("binary;")
        self.assertEqual([], browser.errors())

        page = browser.driver.current_window_handle
        browser.driver.switch_to.new_window("tab")
        log_in(browser, f"http://127.0.0.1:{self.broker.http_port}/#/connections")
        browser.reads("Web STOMP 1.2")
        browser.click("STOMP client")
        browser.click("Close the connection")
        browser.reads("The connection is closed.")
        browser.driver.switch_to.window(page)
        browser.reads("closed 1000;")


if __name__ == "__main__":
    main()
