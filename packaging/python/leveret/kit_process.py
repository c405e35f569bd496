"""The process `leveret test`, and calls of its JSON protocol."""

from __future__ import annotations

import atexit
import contextlib
import http.client
import json
import os
import subprocess
import sys
from typing import Any, Callable, Sequence
from urllib.parse import urlsplit

from .broker import binary

_WARNING = "leveret: warning: "
# The last function gets the warnings of a test broker when that ends. The pytest plugin adds one.
warning_handlers: list[Callable[[str], None]] = [
    lambda text: print(_WARNING + text, file=sys.stderr)]


class KitError(AssertionError):
    """A call has failed. `code` is the protocol's name for the error, such as `timeout`."""

    def __init__(self, reason: str, code: str = "") -> None:
        super().__init__(reason)
        self.code = code


def _parse(text: bytes) -> Any:
    try:
        return json.loads(text)
    except ValueError:
        return text.decode(errors="replace") or None


def _failure(request: str, status: int, text: bytes) -> KitError:
    """The kit's reasons are complete. Those of the HTTP API can be as short as "Not Found"."""
    reply = _parse(text)
    fields = reply if isinstance(reply, dict) else {}
    reason = fields.get("reason", f"status {status}")
    return KitError(reason if " /test" in request else f"{request}: {reason}",
                    "not_found" if status == 404 else fields.get("error", ""))


class KitProcess:
    """Runs from the constructor's return until close(), or until this process ends.

    Threads and forked children may call it at the same time.
    """

    def __init__(self, options: Sequence[str]) -> None:
        self.closed = False
        self._owner = os.getpid()
        self._last_output = ""
        # The new session keeps Ctrl-C in a debugger from ending the broker.
        self._process = subprocess.Popen(
            [binary(), "test", *options], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=None if "--log" in options else subprocess.STDOUT, start_new_session=True)
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            self.description = self._read_description()
            on_failure.pop_all()
        self._address = urlsplit(self.description["http_url"]).netloc
        atexit.register(self.close)

    def call(self, method: str, path: str, body: object = None) -> Any:
        """Returns the parsed reply, its text if it is not JSON, or None. Raises KitError."""
        __tracebackhide__ = True
        if self.closed:
            raise KitError("the test broker is closed", "unavailable")
        headers = {"Authorization": f"Bearer {self.description['token']}",
                   "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        try:
            with contextlib.closing(http.client.HTTPConnection(self._address)) as connection:
                connection.request(method, path, data, headers)
                with connection.getresponse() as response:
                    status, text = response.status, response.read()
        except (OSError, http.client.HTTPException) as error:
            raise KitError(self._explain(error), "unavailable") from None
        if status >= 400:
            raise _failure(f"{method} {path}", status, text)
        return _parse(text)

    def close(self) -> None:
        """Returns when the process has ended. A forked child leaves it running."""
        self.closed = True
        atexit.unregister(self.close)
        if os.getpid() == self._owner:
            self._process.terminate()
            self._process.wait()
        # In a forked child, this tells Popen that it has nothing to wait for.
        self._process.poll()
        assert self._process.stdout
        if os.getpid() == self._owner and not self._process.stdout.closed:
            self._last_output += self._process.stdout.read().decode(errors="replace")
            for line in self._last_output.splitlines():
                if line.startswith(_WARNING):
                    warning_handlers[-1](line[len(_WARNING):])
        self._process.stdout.close()

    def _explain(self, error: Exception) -> str:
        """Says why a call got no reply. If the process has ended, this includes its last output."""
        assert self._process.stdout
        if os.getpid() == self._owner and not self.closed:
            with contextlib.suppress(subprocess.TimeoutExpired):
                status = self._process.wait(1)
                self._last_output += self._process.stdout.read().decode(errors="replace")
                return f"the test broker has ended with status {status}\n{self._last_output}"
        return f"the test broker does not reply: {error}"

    def _read_description(self) -> dict[str, Any]:
        assert self._process.stdout
        for line in self._process.stdout:
            if line.startswith(b"{"):
                return dict(json.loads(line))
            self._last_output += line.decode(errors="replace")
        raise RuntimeError(f"the test broker did not start\n{self._last_output}")
