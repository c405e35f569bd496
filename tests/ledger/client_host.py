#!/usr/bin/python3 -B
"""leveret::Client through its C interface. As a program, this file takes the place of `leveret
serve`: it embeds the broker, and lends in-process clients over a socket."""

import ctypes
import os
import queue
import signal
import sys
import threading
from multiprocessing.connection import Client, Listener
from pathlib import Path

POINTER, TEXT = ctypes.c_void_p, ctypes.c_char_p
STRING = 5
CALLBACK = ctypes.CFUNCTYPE(None, POINTER, ctypes.c_int, TEXT)
HANDLER = ctypes.CFUNCTYPE(None, POINTER, POINTER)


class Field(ctypes.Structure):
    _fields_ = [("name", TEXT), ("type", ctypes.c_int), ("integer", ctypes.c_int64),
                ("real", ctypes.c_double), ("string", TEXT), ("size", ctypes.c_size_t),
                ("scale", ctypes.c_uint8), ("fields", POINTER)]


class CMessage(ctypes.Structure):
    _fields_ = [("exchange", TEXT), ("routing_key", TEXT), ("body", POINTER),
                ("size", ctypes.c_size_t), ("transient", ctypes.c_bool),
                ("may_be_unroutable", ctypes.c_bool), ("headers", ctypes.POINTER(Field)),
                ("other_properties", POINTER * 11)]


def load_library():
    library = ctypes.CDLL(os.environ["LEVERET_LIBRARY"])
    library.leveret_start.restype = POINTER
    library.leveret_last_error.restype = TEXT
    library.leveret_delivery_message.restype = ctypes.POINTER(CMessage)
    library.leveret_find_field.restype = ctypes.POINTER(Field)
    library.leveret_delivery_redelivered.restype = ctypes.c_bool
    return library


class LibraryClient:
    """It connects to `urls`, or to the embedded `broker`."""

    def __init__(self, urls=(), broker=None):
        self.library = load_library()
        self.handle = POINTER()
        self.arrived = queue.Queue()
        self.handler = HANDLER(lambda _, delivery: self.arrived.put(delivery))
        if broker:
            self._check(self.library.leveret_connect(broker, None, ctypes.byref(self.handle)))
        else:
            self._check(self.library.leveret_connect_urls(
                (TEXT * len(urls))(*map(str.encode, urls)), ctypes.c_size_t(len(urls)), None,
                ctypes.byref(self.handle)))

    def _check(self, status):
        if status != 0:
            raise ConnectionError(self.library.leveret_last_error().decode())

    def publish(self, exchange, key, messages):
        """`messages` has pairs of a body and headers. Returns the indexes of the confirmed ones."""
        results = queue.Queue()
        done = CALLBACK(lambda context, status, _: results.put((context - 1, status)))
        started = 0
        for at, (body, headers) in enumerate(messages):
            fields = (Field * (len(headers) + 1))(*(
                Field(name.encode(), STRING, string=str(value).encode())
                for name, value in headers.items()))
            message = CMessage(exchange.encode(), key.encode(), ctypes.cast(body, POINTER),
                               len(body), headers=fields)
            started += 0 == self.library.leveret_publish_async(
                self.handle, ctypes.byref(message), done, POINTER(at + 1))
        return [at for at, status in [results.get() for _ in range(started)] if status == 0]

    def consume(self, name):
        self._check(self.library.leveret_consume(
            self.handle, name.encode(), None, self.handler, None, ctypes.byref(POINTER())))

    def receive(self, wait_s):
        """Returns the body, note, redelivered flag and address of a delivery, or None."""
        try:
            delivery = POINTER(self.arrived.get(timeout=wait_s))
        except queue.Empty:
            return None
        message = self.library.leveret_delivery_message(delivery).contents
        note = self.library.leveret_find_field(message.headers, b"note")
        return (ctypes.string_at(message.body, message.size),
                note.contents.string.decode() if note else None,
                self.library.leveret_delivery_redelivered(delivery), delivery.value)

    def ack(self, address):
        self.library.leveret_ack(POINTER(address))

    def close(self):
        self.library.leveret_close(self.handle)


class BorrowedClient:
    """It has the methods of a LibraryClient in the program that embeds the node."""

    def __init__(self, node):
        self.connection = Client(str(node.directory / "clients"))

    def __getattr__(self, name):
        def call(*arguments):
            self.connection.send((name, arguments))
            return self.connection.recv()
        return call

    def close(self):
        self.connection.close()


def lend(connection, broker):
    client = None
    try:
        client = LibraryClient(broker=broker)
        while True:
            name, arguments = connection.recv()
            connection.send(getattr(client, name)(*arguments))
    except (EOFError, OSError):
        connection.close()
    if client:
        client.close()


def accept(listener, broker, stopping):
    while True:
        connection = listener.accept()
        if not stopping.is_set():
            threading.Thread(target=lend, args=(connection, broker), daemon=True).start()


def main():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    words = sys.argv[2:]
    directory = Path(words[1])
    settings = dict(word.split("=", 1) for word in words[3::2])
    settings |= {"data_dir": directory, "control_socket": "true"}
    library, error = load_library(), ctypes.create_string_buffer(1024)
    text = "".join(f"{key} = {value}\n" for key, value in settings.items())
    broker = POINTER(library.leveret_start(text.encode(), error, ctypes.c_size_t(len(error))))
    if not broker:
        sys.exit(error.value.decode())
    path, stopping = directory.parent / "clients", threading.Event()
    path.unlink(missing_ok=True)
    threading.Thread(target=accept, args=(Listener(str(path)), broker, stopping),
                     daemon=True).start()
    print(f"listening amqp://{settings['listeners.tcp.default']}\nServer startup complete",
          flush=True)
    signal.sigwait([signal.SIGTERM])
    stopping.set()
    library.leveret_stop(broker)
    os._exit(0)


if __name__ == "__main__":
    main()
