#!/usr/bin/env python3
"""Measure how long a node with a large backlog takes from its start until it is ready.

The first run fills the data directory with messages of the given kind and kills the node. Later
runs reuse the directory. To compare two versions, give each its own directory and alternate them.
"""

import argparse
import http.client
import json
import random
import resource
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

QUEUE = "/v1/spools/default/queues/backlog"
BATCH = 1000
KINDS = ["keyed", "plain", "priority", "time", "group"]


def call(port: int, method: str, path: str, body: str | None = None) -> tuple[int, bytes]:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=120)
    try:
        connection.request(method, path, body, {"Authorization": "Bearer restart"})
        response = connection.getresponse()
        return response.status, response.read()
    except OSError:
        return 0, b""
    finally:
        connection.close()


@contextmanager
def ready_node(args: argparse.Namespace) -> Iterator[None]:
    """Start a node, wait until it is ready, and kill it afterwards."""
    command = [args.binary, "serve", "--node-id", "n1", "--expect", "1", "--data", args.data, "--insecure-any-key"]
    for offset, flag in enumerate(["--http", "--peer", "--gossip"]):
        socket.create_server(("127.0.0.1", args.port + offset)).close()  # Fail if the port is taken.
        command += [flag, f"127.0.0.1:{args.port + offset}"]
    if args.memory:
        command += ["--memory", args.memory]
    with open(f"{args.data}.log", "a") as log, subprocess.Popen(command, stderr=log) as node:
        try:
            while call(args.port, "GET", "/readyz")[0] != 200:
                if node.poll() is not None:
                    sys.exit(f"The node exited. See {log.name}.")
                time.sleep(0.02)
            yield
        finally:
            node.kill()


def stored(port: int) -> int:
    return int(json.loads(call(port, "GET", QUEUE)[1])["stats"]["total"])


def item(kind: str, number: int, dice: random.Random) -> dict[str, object]:
    """Return a keyed message of 256 bytes, or a short one with the options of all kinds up to the given one."""
    if kind == "keyed":
        return {"payload": "x" * 256, "dedupString": str(number)}
    due = datetime.now(UTC) + timedelta(days=dice.uniform(1, 365))
    fields = [("payload", f"remind {number}"), ("priority", 5), ("deliverAt", due.isoformat()), ("group", f"g{number}")]
    return dict(fields[: KINDS.index(kind)])


def cpu_of_ended_nodes() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def fill(port: int, messages: int, kind: str) -> None:
    call(port, "PUT", QUEUE, json.dumps({"dedupWindowSeconds": 604_800}))
    dice = random.Random(1)
    for first in range(0, messages, BATCH):
        numbers = range(first, min(first + BATCH, messages))
        items = [item(kind, n, dice) for n in numbers]
        status, body = call(port, "POST", f"{QUEUE}/send-batch", json.dumps({"items": items}))
        if status != 200:
            sys.exit(f"A batch got {status}: {body[:200]!r}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", help="the spoolraft executable")
    parser.add_argument("data", help="the node's data directory")
    parser.add_argument("--messages", type=int, default=5_000_000)
    parser.add_argument("--kind", choices=KINDS, default="keyed")
    parser.add_argument("--memory", help="the node's memory budget, such as 2GiB")
    parser.add_argument("--port", type=int, default=18080, help="the first of three free ports")
    parser.add_argument("--rest", type=float, default=0, help="seconds between the last send and the first kill")
    parser.add_argument("--runs", type=int, default=3)
    args = parser.parse_args()
    if not Path(args.data).exists():
        with ready_node(args):
            fill(args.port, args.messages, args.kind)
            time.sleep(args.rest)
    for _ in range(args.runs):
        begun, cpu = time.monotonic(), cpu_of_ended_nodes()
        with ready_node(args):
            ready = time.monotonic() - begun
            count = stored(args.port)
            print(f"ready after {ready:.2f} s, counted {count} messages after {time.monotonic() - begun:.2f} s")
        print(f"the node used {cpu_of_ended_nodes() - cpu:.2f} CPU seconds")
        if count != args.messages:
            sys.exit(f"The queue should have {args.messages} messages.")


if __name__ == "__main__":
    main()
