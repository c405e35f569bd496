#!/usr/bin/env python3
"""The web page from this folder, with the data of a broker that runs.

An edit is seen when the browser loads the page anew.

    python3 broker/web/preview.py [--api http://127.0.0.1:15672]
                                  [--port 15670] [--below /some/path]
"""

import argparse
import http.client
import http.server
import mimetypes
import urllib.parse
from pathlib import Path

PAGE = Path(__file__).resolve().parent / "page"
# Of one connection only.
HOP_BY_HOP = {"connection", "keep-alive", "transfer-encoding",
              "content-length"}
Headers = list[tuple[str, str]]


class Handler(http.server.BaseHTTPRequestHandler):
    """Answers from the folder; what is below api/ goes to the broker."""

    protocol_version = "HTTP/1.1"
    api = ""
    below = ""

    def do_GET(self) -> None:
        """Files, or the broker's answer."""
        path = urllib.parse.urlsplit(self.path).path
        if path.startswith(self.below + "/api/"):
            return self.forward()
        is_page = path == self.below + "/"
        file = PAGE / ("index.html" if is_page else Path(path).name)
        if not file.is_file() or not path.startswith(self.below + "/"):
            return self.answer(404, [], b"")
        content = file.read_bytes()
        headers = [("content-type", f"{mimetypes.guess_type(file.name)[0]}; charset=utf-8"),
                   ("cache-control", "no-store")]
        return self.answer(
            200, headers, content.replace(b"{folder}", b"page") if is_page else content)

    def forward(self) -> None:
        """Asks the broker the same."""
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        connection = http.client.HTTPConnection(self.api)
        connection.request(
            self.command, self.path[len(self.below):], body,
            {name: value for name, value in self.headers.items()
             if name.lower() not in HOP_BY_HOP})
        response = connection.getresponse()
        content = response.read()
        kept = [(name, value) for name, value in response.getheaders()
                if name.lower() not in HOP_BY_HOP]
        connection.close()
        self.answer(response.status, kept, content)

    do_POST = do_PUT = do_DELETE = forward

    def answer(self, status: int, headers: Headers, body: bytes) -> None:
        """Sends it whole."""
        self.send_response(status)
        for name, value in headers:
            self.send_header(name, value)
        if status != 204:
            self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        """Says nothing: the browser shows what it asked."""


def main() -> None:
    """Serves on loopback until it is interrupted."""
    parser = argparse.ArgumentParser(
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--api", default="http://127.0.0.1:15672")
    parser.add_argument("--port", type=int, default=15670)
    parser.add_argument("--below", default="")
    options = parser.parse_args()
    Handler.api = urllib.parse.urlsplit(options.api).netloc
    Handler.below = options.below.rstrip("/")
    server = http.server.ThreadingHTTPServer(
        ("127.0.0.1", options.port), Handler)
    print(f"http://127.0.0.1:{server.server_port}{Handler.below}/", flush=True)
    try:
        server.serve_forever()
    except KeyboardInterrupt:
        pass


if __name__ == "__main__":
    main()
