"""A loopback proxy whose traffic can be cut."""

import contextlib
import socket
import threading
from collections.abc import Callable, Iterator

from .sandbox import Sandbox


def _start(work: Callable[..., None], *args: object) -> threading.Thread:
    thread = threading.Thread(target=work, args=args, daemon=True)
    thread.start()
    return thread


class Link:
    """Forwards `count` consecutive ports, from self.port to `target`."""

    def __init__(self, sandbox: Sandbox, target: int, count: int = 1) -> None:
        self.port = sandbox.port(count)
        self._is_up = threading.Event()
        self._is_up.set()
        self._listeners = [socket.create_server(("127.0.0.1", self.port + i))
                           for i in range(count)]
        for i, listener in enumerate(self._listeners):
            _start(self._accept, listener, target + i)
        sandbox.on_exit(self._close)

    @contextlib.contextmanager
    def cut(self) -> Iterator[None]:
        """Holds back all data and even disconnects, as lost packets would."""
        self._is_up.clear()
        try:
            yield
        finally:
            self._is_up.set()

    def intercept(self, data: bytes, source: socket.socket,
                  target: socket.socket) -> bytes:
        """Returns what to forward. A subclass can observe or drop data here."""
        return data

    def _close(self) -> None:
        for listener in self._listeners:
            listener.shutdown(socket.SHUT_RDWR)  # This ends _accept().

    def _accept(self, listener: socket.socket, port: int) -> None:
        with listener, contextlib.suppress(OSError):
            while True:
                _start(self._serve, listener.accept()[0], port)

    def _serve(self, client: socket.socket, port: int) -> None:
        self._is_up.wait()
        with client, socket.socket() as server, contextlib.suppress(OSError):
            server.connect(("127.0.0.1", port))
            replies = _start(self._forward, server, client)
            self._forward(client, server)
            replies.join()

    def _forward(self, source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                self._is_up.wait()
                target.sendall(self.intercept(data, source, target))
        self._is_up.wait()
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
