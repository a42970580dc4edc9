"""Starts the servers of a comparison. They keep their data under TMPDIR, which must be on a real disk."""

import contextlib
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any


@contextlib.contextmanager
def running(command: list[str], **options: Any) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(command, cwd=Path(__file__).parent, text=True, start_new_session=True, **options) as process:
        try:
            yield process
        finally:
            os.killpg(process.pid, signal.SIGKILL)


@contextlib.contextmanager
def server(command: list[str], ready: str) -> Iterator[str]:
    """Returns the output that matches `ready`, once it has appeared."""
    with running(command, stdout=subprocess.PIPE) as process:
        found = next(filter(None, (re.search(ready, line) for line in process.stdout)), None)
        if not found:
            sys.exit(f"{command[0]} did not start")
        yield found[0]


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as probes:
        return [probes.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


@contextlib.contextmanager
def redis_server(fsync: str) -> Iterator[str]:
    """Returns its URL."""
    port = str(free_ports(1)[0])
    with tempfile.TemporaryDirectory() as data:
        durable = ["--dir", data, "--appendonly", "yes", "--appendfsync", fsync, "--save", ""]
        with server(["redis-server", "--bind", "127.0.0.1", "--port", port, *durable], "Ready to accept"):
            yield f"redis://127.0.0.1:{port}"


@contextlib.contextmanager
def cluster(binary: str) -> Iterator[str]:
    """Starts three nodes with default settings, and returns their URLs. They may not have a leader yet."""
    addresses = [f"127.0.0.1:{port}" for port in free_ports(9)]
    http, peer, gossip = addresses[:3], addresses[3:6], addresses[6:]
    common = ["--join", ",".join(gossip), "--expect", "3", "--insecure-any-key", "--log-level", "error"]
    with tempfile.TemporaryDirectory() as data, contextlib.ExitStack() as nodes:
        for i in range(3):
            own = ["--node-id", f"n{i + 1}", "--http", http[i], "--peer", peer[i], "--gossip", gossip[i]]
            nodes.enter_context(running([binary, "serve", "--data", f"{data}/{i}", *own, *common]))
        yield ",".join(f"http://{address}" for address in http)
