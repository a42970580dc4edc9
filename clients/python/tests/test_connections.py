"""TLS contexts, handshakes that fail, and connections that go silent."""

import asyncio
import contextlib
import os
import shutil
import socket
import ssl
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import urllib3
from conftest import ROOT, until

import spoolraft


class Node(ThreadingHTTPServer):
    """Accepts sends over HTTPS. Its connections are numbered from 0."""

    def __init__(self, certificates: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(certificates / "n1/tls.crt", certificates / "n1/tls.key")
        self.connections: list[object] = []
        self.polls: list[object] = []
        self.end_polls = threading.Event()
        self.faults: dict[int, str] = {}
        self.together = threading.Barrier(1)

    def finish_request(self, request: Any, address: Any) -> None:
        self.connections.append(address)
        with contextlib.suppress(OSError):
            if self.fault_of(address) == "silent handshake":
                ignore(request)
            elif self.fault_of(address) != "closed handshake":
                with self.context.wrap_socket(request, server_side=True) as secure:
                    super().finish_request(secure, address)

    def fault_of(self, address: object) -> str | None:
        return self.faults.get(self.connections.index(address))

    def connect(self, **options: Any) -> spoolraft.Client:
        return spoolraft.Client(f"https://127.0.0.1:{self.server_port}", "test", **options)

    def open_connections(self, client: spoolraft.Client, count: int) -> None:
        self.together = threading.Barrier(count)
        with ThreadPoolExecutor(count) as threads:
            list(threads.map(lambda _: client.send("q", "a"), range(count)))
        self.together = threading.Barrier(1)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Node

    def do_GET(self) -> None:
        self.wfile.write(b"HTTP/1.1 501 Not Implemented\r\nContent-Length: 0\r\n\r\n")

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        fault = self.server.fault_of(self.client_address)
        self.close_connection = fault is not None
        if fault == "silent":
            ignore(self.connection)
        elif fault is None and "/recv" in self.path:
            if "/empty/" not in self.path:
                self.server.polls.append(self.client_address)
                self.server.end_polls.wait(120)
            self.wfile.write(b"HTTP/1.1 204 No Content\r\n\r\n")
        elif fault is None:
            self.server.together.wait(60)
            self.wfile.write(b"HTTP/1.1 201 Created\r\nSpooler-Message-Id: 1-1\r\nContent-Length: 0\r\n\r\n")


def ignore(connection: socket.socket) -> None:
    while connection.recv(4096):
        pass


@pytest.fixture
def node(binary: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Node]:
    for name in "ours", "other":
        subprocess.run([binary, "cert", "dev", tmp_path / name], check=True, capture_output=True)
    monkeypatch.setenv("SSL_CERT_FILE", str(shutil.copy(tmp_path / "ours/ca.crt", tmp_path)))
    with Node(tmp_path / "ours") as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield server
        server.shutdown()


def test_all_connections_share_one_context(node: Node) -> None:
    load = ssl.SSLContext.load_default_certs
    with mock.patch.object(ssl.SSLContext, "load_default_certs", autospec=True, side_effect=load) as loads:
        for _ in range(2):
            node.open_connections(node.connect(), 3)
    assert loads.call_count == 1


PATCHED_LATE = """
import sys, spoolraft
client = spoolraft.Client(sys.argv[1], "test", retry_for=0)
client.send("q", "before")
import gevent.monkey, gevent.pool
gevent.monkey.patch_all()
gevent.pool.Pool().map(lambda _: client.send("q", "after"), range(2))
"""


def test_tls_works_after_gevent_has_patched_the_process(node: Node) -> None:
    command = [sys.executable, "-B", "-c", PATCHED_LATE, f"https://127.0.0.1:{node.server_port}"]
    subprocess.run(command, env={**os.environ, "PYTHONPATH": str(ROOT / "clients/python/src")}, check=True, timeout=120)


def test_a_changed_ca_file_needs_no_restart(node: Node, tmp_path: Path) -> None:
    (tmp_path / "other/ca.crt").replace(tmp_path / "ca.crt")
    client = node.connect(retry_for=0)
    with pytest.raises(spoolraft.Unavailable, match="certificate"):
        client.send("q", "a")
    (tmp_path / "ours/ca.crt").replace(tmp_path / "ca.crt")

    def sends() -> object:
        with contextlib.suppress(spoolraft.Unavailable):
            return client.send("q", "a")

    until(sends)


@pytest.mark.parametrize("own_pool", [False, True])
@pytest.mark.parametrize("size", [1, 100_000])
def test_a_closed_handshake_has_sent_nothing(node: Node, own_pool: bool, size: int) -> None:
    node.faults = {0: "closed handshake"}
    node.connect(pool=urllib3.PoolManager() if own_pool else None).send("q", "a" * size)


def test_a_silent_handshake_has_sent_nothing(node: Node) -> None:
    node.faults = {0: "silent handshake"}
    with pytest.raises(spoolraft.Unavailable):
        node.connect(timeout=0.2, retry_for=0).send("q", "a")


def test_a_loss_after_the_handshake_is_an_unknown_outcome(node: Node) -> None:
    node.faults = {0: "closed handshake", 1: "closed"}
    with pytest.raises(spoolraft.OutcomeUnknown):
        node.connect().send("q", "a")
    assert len(node.connections) == 2


def test_one_timeout_leaves_all_idle_connections(node: Node) -> None:
    client = node.connect(timeout=3)
    node.open_connections(client, 3)
    node.faults = dict.fromkeys(range(len(node.connections)), "silent")
    with pytest.raises(spoolraft.OutcomeUnknown):
        client.send("q", "a")
    client.send("q", "a")


def test_a_second_timeout_keeps_the_new_connections(node: Node) -> None:
    client = node.connect(timeout=3)
    for _ in range(2):
        node.open_connections(client, 3)
        node.faults = dict.fromkeys(range(len(node.connections)), "silent")
        with pytest.raises(spoolraft.OutcomeUnknown):
            client.send("q", "a")
    node.faults, opened = {}, len(node.connections)
    node.open_connections(client, 3)
    assert len(node.connections) == opened + 1


def test_a_session_ticket_is_not_taken_for_the_response_to_a_poll(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> None:
        waiting = asyncio.create_task(client.receive("q", wait=60))
        await asyncio.to_thread(until, lambda: node.polls)
        for _ in range(3):
            assert await client.receive("empty", wait=0) is None
        assert not waiting.done()
        node.end_polls.set()
        assert await waiting is None

    monkeypatch.setattr("spoolraft._async_steps.MAX_THREADS", 1)
    client = spoolraft.AsyncClient(f"https://127.0.0.1:{node.server_port}", "test")
    asyncio.run(main())
    assert len(node.connections) == 2


def test_a_poll_checks_the_certificate(node: Node, tmp_path: Path) -> None:
    pool = urllib3.PoolManager(ca_certs=str(tmp_path / "other/ca.crt"))
    client = spoolraft.AsyncClient(f"https://127.0.0.1:{node.server_port}", "test", pool=pool, retry_for=0)
    with pytest.raises(spoolraft.Unavailable, match="certificate"):
        asyncio.run(client.receive("empty"))


@pytest.mark.parametrize("kind", [{"autospec": True}, {"new_callable": mock.Mock}, {}])
def test_a_mocked_pool_manager_gets_the_requests(node: Node, kind: dict[str, Any]) -> None:
    with mock.patch("urllib3.PoolManager", **kind) as manager:
        manager.return_value.headers = {}
        manager.return_value.request.return_value = urllib3.HTTPResponse(b"", {"Spooler-Message-Id": "7-7"}, 201)
        assert node.connect().send("q", "a").id == "7-7"
    assert not node.connections
