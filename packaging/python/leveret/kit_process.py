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

from .attachment import Attachment, is_attached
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
        self._start(options)
        self._address = urlsplit(self.description["http_url"]).netloc
        atexit.register(self.close)

    def _start(self, options: Sequence[str]) -> None:
        # The new session keeps Ctrl-C in a debugger from ending the broker.
        self._process = subprocess.Popen(
            [binary(), "test", *options], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=None if "--log" in options else subprocess.STDOUT, start_new_session=True)
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            self.description = self._read_description()
            on_failure.pop_all()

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
        for line in self._end().splitlines():
            if line.startswith(_WARNING):
                warning_handlers[-1](line[len(_WARNING):])

    def _end(self) -> str:
        """Returns the process's output the first time, and only to its owner."""
        if os.getpid() == self._owner:
            self._process.terminate()
            self._process.wait()
        # In a forked child, this tells Popen that it has nothing to wait for.
        self._process.poll()
        assert self._process.stdout
        if os.getpid() != self._owner or self._process.stdout.closed:
            self._process.stdout.close()
            return ""
        with self._process.stdout as output:
            return self._last_output + output.read().decode(errors="replace")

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


class AttachedKitProcess(KitProcess):
    """Runs at the kit that LEVERET_KIT_URL names."""

    def _start(self, options: Sequence[str]) -> None:
        self._shows_log = "--log" in options
        self._attachment = Attachment(["test", *options],
                                      sys.stderr.write if self._shows_log else None)
        self.description = self._attachment.result

    def _end(self) -> str:
        self._attachment.close()
        output, self._attachment.output = self._attachment.output, ""
        return "" if self._shows_log else output

    def _explain(self, error: Exception) -> str:
        return (f"the test broker at {self._address} does not reply: {error}. The kit must be "
                "running, and all of its --ports must be reachable under the same numbers")


def start_process(options: Sequence[str]) -> KitProcess:
    """Starts `leveret test`, here or at the kit."""
    return (AttachedKitProcess if is_attached() else KitProcess)(options)


def run_ctl(directory: str, words: Sequence[str]) -> str:
    """Runs `leveret ctl`, here or at the kit, and returns its output. Raises KitError."""
    __tracebackhide__ = True
    arguments = ["ctl", "--data-dir", directory, *words]
    if is_attached():
        with contextlib.closing(Attachment(arguments)) as command:
            status, output, errors = (command.result[key] for key in ("status", "output", "errors"))
    else:
        done = subprocess.run([binary(), *arguments], check=False, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True)
        status, output, errors = done.returncode, done.stdout, done.stderr
    if status != 0:
        raise KitError(f"ctl ended with {status}: {output}{errors}", "ctl")
    return str(output)
