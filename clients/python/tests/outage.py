"""Web requests with the outbox, while everything but the database fails. "make test-django-outage" runs this.

The nodes use nine ports from PORT on.
"""

import contextlib
import os
import signal
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import psycopg
import pytest
import urllib3
from conftest import ROOT, until

import spoolraft

OUTAGE = 120
PORT = int(os.environ.get("PORT", 26200))
NODES = [f"http://127.0.0.1:{PORT + i}" for i in range(3)]


class Program:
    def __init__(self, *command: object, **options: Any) -> None:
        self._command, self._options = list(map(str, command)), options
        self.start()

    def start(self) -> None:
        self._process = subprocess.Popen(self._command, start_new_session=True, **self._options)

    def kill(self) -> None:
        if self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()

    def crash(self) -> None:
        self.kill()
        self.start()


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Callable[..., Program]]:
    with contextlib.ExitStack() as cleanup:

        def start(name: str, *command: object, **options: Any) -> Program:
            log = cleanup.enter_context((tmp_path / f"{name}.log").open("a"))
            program = Program(*command, stdout=log, stderr=log, **options)
            cleanup.callback(program.kill)
            return program

        yield start


@pytest.fixture
def nodes(binary: Path, tmp_path: Path, start: Callable[..., Program]) -> list[Program]:
    at = [f"127.0.0.1:{PORT + i}" for i in range(9)]
    serve = [binary, "serve", "--join", ",".join(at[6:]), "--expect", 3, "--insecure-any-key"]
    own = [["--http", at[i], "--peer", at[3 + i], "--gossip", at[6 + i]] for i in range(3)]
    return [start(f"n{i}", *serve, *own[i], "--node-id", f"n{i}", "--data", tmp_path / f"n{i}") for i in range(3)]


@pytest.fixture
def shop(db: psycopg.Connection, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = os.pathsep.join(str(ROOT / "clients/python" / part) for part in ("src", "tests/outage_project"))
    variables = {"SPOOLER_API": ",".join(NODES), "SPOOLER_KEY": "test", "SPOOLER_SPOOL": "default"}
    variables |= {"PYTHONPATH": path, "DJANGO_SETTINGS_MODULE": "settings", "HOME": str(tmp_path)}
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    for table in "orders", "runs", "samples":
        db.execute(f"CREATE TABLE {table} (number int)")
    subprocess.run([sys.executable, "-B", "-m", "django", "migrate", "-v0"], check=True)


def post(url: str) -> float | None:
    """Returns the milliseconds that a request took, or None if the web server died."""
    began = time.monotonic()
    try:
        assert urllib3.request("POST", url, retries=False, timeout=120).status == 200
    except urllib3.exceptions.ProtocolError:
        return None
    return 1000 * (time.monotonic() - began)


def place_orders(url: str, numbers: range, seconds: float, faults: list[Callable[[], None]]) -> list[float | None]:
    """Spreads the orders over the time, and the faults among the orders."""
    began = time.monotonic()
    fault_at = {len(numbers) * (i + 1) // (len(faults) + 1): fault for i, fault in enumerate(faults)}

    def place(index: int) -> float | None:
        time.sleep(max(began + seconds * index / len(numbers) - time.monotonic(), 0))
        if index in fault_at:
            fault_at[index]()
        return post(f"{url}/order/{numbers[index]}")

    with ThreadPoolExecutor(4) as threads:
        return list(threads.map(place, range(len(numbers))))


def report(name: str, times: list[float]) -> None:
    p99 = statistics.quantiles(times, n=100)[-1]
    print(f"{name}: {len(times)} requests, p50 {statistics.median(times):.1f} ms, p99 {p99:.1f} ms")


@pytest.mark.usefixtures("shop")
def test_each_committed_task_is_stored_once(
    db: psycopg.Connection, nodes: list[Program], start: Callable[..., Program]
) -> None:
    client, python = spoolraft.Client(), [sys.executable, "-B", "-m"]
    work = [*python, "django", "spoolraft_work", "--queue", "default", "--concurrency", 4]
    workers = [start("worker", *work) for _ in range(2)]

    def crash_leader() -> None:
        leaders: list[int] = []
        until(lambda: leaders.extend(i for i, url in enumerate(NODES) if client._transport._leads(url)) or leaders)
        nodes[leaders[0]].crash()

    def column(query: str) -> list[Any]:
        return [value for (value,) in db.execute(query)]

    with socket.create_server(("127.0.0.1", 0)) as listener:
        url, fd = f"http://127.0.0.1:{listener.getsockname()[1]}", listener.fileno()
        gunicorn = [*python, "gunicorn", "--workers", 2, "--bind", f"fd://{fd}"]
        web = start("web", *gunicorn, "django.core.wsgi:get_wsgi_application()", pass_fds=[fd])
        samples = [(post(f"{url}/cost/direct"), post(f"{url}/cost/default")) for _ in range(350)][50:]
        report("Without the outbox", [direct for direct, _ in samples])
        report("With the outbox", [outbox for _, outbox in samples])

        faults = [web.crash, workers[0].crash, crash_leader, web.crash, workers[1].crash]
        before = place_orders(url, range(1500), 0, faults)
        for node in nodes:
            node.kill()
        during = place_orders(url, range(1500, 4000), OUTAGE, [])
        assert None not in during
        report("During the outage", during)
        for node in nodes:
            node.start()
        after = place_orders(url, range(4000, 5000), 0, faults)

    until(lambda: not column("SELECT id FROM spoolraft_outbox"))
    until(lambda: not client.get_queue("default")["stats"]["total"])
    orders, runs = column("SELECT number FROM orders"), column("SELECT number FROM runs")
    stored, times = client.get_queue("default")["stats"]["addedTotal"], before + during + after
    print(f"{times.count(None)} requests were cut off. Committed: {len(orders)}, stored: {stored}, runs: {len(runs)}.")
    assert {number for number, took in enumerate(times) if took and number % 5} <= set(orders)
    assert all(number % 5 for number in orders)
    assert (stored, set(runs)) == (len(orders), set(orders))
