"""The HTTP probes of spoolraft_work."""

import contextlib
import socket
from collections.abc import Iterator, Sequence
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from .._threads import start_thread
from .._worker import Worker


@contextlib.contextmanager
def serving_probes(address: str, workers: Sequence[Worker]) -> Iterator[int]:
    """Serves /healthz and /readyz for workers that share a client and stop together. It yields the port."""
    probes = {"/healthz": lambda: any(worker.alive() for worker in workers), "/readyz": workers[0].ready}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if probe := probes.get(self.path):
                self.send_response_only(200 if probe() else 503)
            else:
                self.send_response_only(404)
            self.end_headers()

    class Server(ThreadingHTTPServer):
        address_family = socket.AF_INET6 if address.startswith("[") else socket.AF_INET

    try:
        host, port = address.rsplit(":", 1)
        server = Server((host.strip("[]"), int(port)), Handler)
    except (OSError, OverflowError, ValueError) as e:
        raise ValueError(f"--probes needs a free address like 0.0.0.0:8081, but is {address!r}: {e}") from e
    with server:
        start_thread("probes", server.serve_forever)
        try:
            yield server.server_port
        finally:
            server.shutdown()
