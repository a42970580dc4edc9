"""A real cluster of this checkout, and a scripted server for what it never does."""

import contextlib
import itertools
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import psycopg
import pytest
import urllib3

import spoolraft

ROOT = Path(__file__).resolve().parents[3]
# The commit of each release, by name.
RELEASES = dict(
    line.split()[:2]
    for line in (ROOT / "test/support/releases/releases.txt").read_text().splitlines()
    if line[0] != "#"
)

_spools = itertools.count()


def until(done: Callable[[], object], pause: float = 0.05) -> None:
    deadline = time.monotonic() + 120
    while not done():
        assert time.monotonic() < deadline, "the awaited state did not come"
        time.sleep(pause)


@dataclass
class Spool:
    """A test's own spool, with the queue "q"."""

    nodes: list[str]
    name: str

    def __post_init__(self) -> None:
        self.client = self.connect()
        self.http("PUT", f"/v1/spools/{self.name}", {})
        self.client.create_queue("q", dedupWindowSeconds=3600)

    @property
    def variables(self) -> dict[str, str]:
        return {"SPOOLER_API": ",".join(self.nodes), "SPOOLER_KEY": "test", "SPOOLER_SPOOL": self.name}

    def connect(self, nodes: list[str] | None = None, **options: Any) -> spoolraft.Client:
        return spoolraft.Client(nodes or self.nodes, "test", spool=self.name, **options)

    def http(self, method: str, path: str, body: Any = None) -> Any:
        headers = {"Authorization": "Bearer test"}
        response = urllib3.request(method, self.nodes[0] + path, json=body, headers=headers, timeout=60)
        assert response.status < 300, response.data
        return response.json()

    def fault(self, fault: str, operation: str, **rule: Any) -> None:
        self.http("POST", "/faults", {"fault": fault, "operation": operation, "spool": self.name, **rule})

    def injected(self) -> int:
        return sum(
            rule.get("injected", 0) for rule in self.http("GET", "/faults")["items"] if rule["spool"] == self.name
        )

    def stats(self, queue: str = "q") -> dict[str, Any]:
        return self.client.get_queue(queue)["stats"]

    def messages(self) -> list[dict[str, Any]]:
        return self.http("GET", f"/v1/spools/{self.name}/queues/q/messages")["items"]

    def receive(self, queue: str = "q") -> spoolraft.Delivery:
        delivery = self.client.receive(queue, wait=60)
        assert delivery is not None
        return delivery

    @contextlib.contextmanager
    def program(self, source: str, *args: object, **options: Any) -> Iterator[subprocess.Popen[str]]:
        """Runs Python source in a process whose clients use this spool, and kills its process group afterward."""
        env = {**os.environ, **self.variables, "PYTHONPATH": str(ROOT / "clients/python/src")}
        command = [sys.executable, "-B", "-c", source, *map(str, args)]
        with subprocess.Popen(command, env=env, text=True, start_new_session=True, **options) as process:
            try:
                yield process
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)


@contextlib.contextmanager
def working(spool: Spool, handler: Callable[[spoolraft.Delivery], object], **options: Any) -> Iterator[None]:
    worker = spoolraft.Worker(spool.client, "q", handler, **options)
    with ThreadPoolExecutor() as pool:
        running = pool.submit(worker.run)
        try:
            yield
        finally:
            worker.stop()
        running.result()


def run_once(spool: Spool, handler: Callable[[spoolraft.Delivery], object], **options: Any) -> None:
    """Processes one message."""

    def once(delivery: spoolraft.Delivery) -> object:
        worker.stop()
        return handler(delivery)

    spool.client.send("q", "order")
    worker = spoolraft.Worker(spool.client, "q", once, **options)
    worker.run()


def outcomes(*items: dict[str, Any]) -> bytes:
    """Encodes the response to a batch of sends. A success has the id "1-N", with the item's `number` or 1."""
    body = bytes([1, 3, len(items)])
    for item in items:
        status, kind = item["status"], item.get("kind", "").encode()
        rest = [1, 1, item.get("number", 1)] if status < 300 else [8, 0, len(kind), *kind, 3, *b"No."]
        body += bytes([len(rest) + 2, status & 0x7F | 0x80, status >> 7, *rest])
    return body


class Observed(urllib3.PoolManager):
    """A connection pool that calls a function before each request, with the last segment of the request's path.

    A receive that carries acks is called "refill".
    """

    def __init__(self, observe: Callable[[str], object]) -> None:
        super().__init__(maxsize=100)
        self._observe = observe

    def urlopen(self, method: str, url: str, redirect: bool = True, **options: Any) -> urllib3.BaseHTTPResponse:
        route = url.partition("?")[0].rpartition("/")[2]
        self._observe("refill" if route == "recv-batch" and options.get("body") else route)
        return super().urlopen(method, url, redirect, **options)


class Preferences(urllib3.PoolManager):
    """A connection pool that records the last segment of each request's path, with the request's preferences."""

    def __init__(self) -> None:
        super().__init__(maxsize=100)
        self.seen: list[tuple[str, str]] = []

    def urlopen(self, method: str, url: str, redirect: bool = True, **options: Any) -> urllib3.BaseHTTPResponse:
        self.seen.append((url.partition("?")[0].rpartition("/")[2], options["headers"].get("Prefer", "")))
        return super().urlopen(method, url, redirect, **options)

    def of(self, *routes: str) -> list[str]:
        return [preferences for route, preferences in self.seen if route in routes]


CALL = "Spoolraft-Call"


class Meddler(urllib3.PoolManager):
    """Applies one step to each send, and lets the later ones pass."""

    def __init__(self, *steps: str, denials: int = 0) -> None:
        super().__init__()
        self.steps, self.denials, self.calls = list(steps), denials, []
        self.waits: list[int] = []

    def urlopen(self, method: str, url: str, redirect: bool = True, **options: Any) -> urllib3.BaseHTTPResponse:
        headers, step = options["headers"], ""
        if "/send" in url:
            self.calls.append(headers.get(CALL, ""))
            self.waits.append(int(headers.get("Spoolraft-Waited-Ms", 0)))
            step = self.steps.pop(0) if self.steps else ""
        if step == "forget":
            headers[CALL] = "ticket=1-0; id=unrecorded"
        elif step == "strip":
            del headers[CALL]
        elif step == "413":
            return urllib3.HTTPResponse(b"", status=413, preload_content=False)
        elif step == "400":
            return urllib3.HTTPResponse(b'{"message": "No."}', status=400, preload_content=False)
        response = super().urlopen(method, url, redirect, **options)
        if step == "lose":
            response.drain_conn()
            raise urllib3.exceptions.ProtocolError("lost")
        if method == "GET" and self.denials:
            self.denials -= 1
            del response.headers["Spoolraft-Ticket"]
        return response


def recipe(page: str, name: str) -> str:
    """Returns a file from a guide of the manual."""
    [text] = re.findall(rf"file={name}\n(.*?)```", (ROOT / "docs/guides" / page).read_text(), re.DOTALL)
    return text


def unpack_release(name: str, to: Path) -> None:
    archive = subprocess.run(["git", "archive", RELEASES[name]], cwd=ROOT, check=False, capture_output=True)
    if archive.returncode:
        pytest.skip(f"release {name} is not in the Git history: {archive.stderr.decode().strip()}")
    subprocess.run(["tar", "-x"], cwd=to, input=archive.stdout, check=True)


def build(source: Path, work: Path) -> Path:
    """Copies the server from Go's cache, in which go run keeps the linked program for all suites."""
    subprocess.run(["go", "run", "-exec", "cp", "./cmd/spoolraft", work / "spoolraft"], cwd=source, check=True)
    return work / "spoolraft"


@contextlib.contextmanager
def dev_cluster(binary: Path, work: Path, size: int) -> Iterator[list[str]]:
    log = work / "log"
    command = [binary, "dev", "--nodes", str(size), "--faults", "--listen", "127.0.0.1:0", "--data", work / "data"]
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as process:
        try:
            until(lambda: "SPOOLER_KEY" in log.read_text() or process.poll() is not None)
            nodes = [line.strip() for line in log.read_text().splitlines() if line.startswith("  http://")]
            assert len(nodes) == size, log.read_text()
            yield nodes
        finally:
            process.kill()


@pytest.fixture(scope="session")
def binary(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build(ROOT, tmp_path_factory.mktemp("binary"))


@pytest.fixture(scope="session")
def cluster(binary: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[str]]:
    with dev_cluster(binary, tmp_path_factory.mktemp("current"), 3) as nodes:
        yield nodes


@pytest.fixture
def spool(cluster: list[str]) -> Spool:
    return Spool(cluster, f"spool-{next(_spools)}")


def need(tool: str) -> str:
    """Returns the path of an outside tool, or skips the test."""
    command = ["go", "run", "./test/support/testtool/need", tool]
    program = subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()
    return program or pytest.skip(f"{tool} is missing")


@pytest.fixture(scope="session")
def postgres() -> Iterator[str]:
    """Returns the directory of the server's socket. The server opens no port."""
    program = need("postgres")
    with tempfile.TemporaryDirectory() as work:  # another user could not enter pytest's directories
        user = "nobody" if os.geteuid() == 0 else None  # PostgreSQL does not run as root
        if user:
            shutil.chown(work, user)
        initdb = [Path(program).with_name("initdb"), "-D", "data", "-U", "postgres", "-A", "trust", "-E", "UTF8"]
        subprocess.run([*initdb, "--no-locale", "--no-sync"], cwd=work, user=user, check=True)
        command = [program, "-D", "data", "-k", work, "-p", "5432", "-h", "", "-F"]
        ready = [Path(program).with_name("pg_isready"), "-q", "-h", work, "-p", "5432", "-U", "postgres"]
        with subprocess.Popen(command, cwd=work, user=user) as server:
            try:
                until(lambda: subprocess.run(ready).returncode == 0 or server.poll() is not None)
                yield work
            finally:
                server.send_signal(signal.SIGQUIT)


@pytest.fixture
def db(postgres: str, monkeypatch: pytest.MonkeyPatch) -> Iterator[psycopg.Connection]:
    for name, value in {"PGHOST": postgres, "PGPORT": "5432", "PGUSER": "postgres", "PGDATABASE": "postgres"}.items():
        monkeypatch.setenv(name, value)
    with psycopg.connect(autocommit=True) as connection:
        connection.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        yield connection


Reply = tuple[int, dict[str, str], bytes | None]  # Without a body, the reply has no Content-Length either.


NOT_FOUND: Reply = (404, {}, b'{"message": "Not found."}')


class Scripted(ThreadingHTTPServer):
    """Gives its replies in turn and then repeats the last one. A request for a ticket gets `features` instead."""

    def __init__(self, replies: tuple[Reply, ...], features: Reply) -> None:
        self.paths: list[str] = []
        paths = self.paths

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                self.rfile.read(int(self.headers.get("Content-Length", 0)))
                status, headers, body = features
                if self.headers.get("Prefer") != "wait-for-ticket":
                    status, headers, body = replies[min(len(paths), len(replies) - 1)]
                    paths.append(self.path)
                self.send_response_only(status)
                length = {} if body is None else {"Content-Length": str(len(body))}
                for name, value in {**length, **headers}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body or b"")

            do_GET = do_HEAD = do_PUT = do_PATCH = do_POST

        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"


@pytest.fixture
def scripted() -> Iterator[Callable[..., Scripted]]:
    with contextlib.ExitStack() as cleanup:

        def start(*replies: Reply, features: Reply = NOT_FOUND) -> Scripted:
            server = cleanup.enter_context(Scripted(replies, features))
            threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
            cleanup.callback(server.shutdown)
            return server

        yield start
