"""A client that is created at import, and Django's outbox, under real web servers and Celery."""

import contextlib
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest
import urllib3
from conftest import ROOT, Spool, until
from test_django import SHOP, UNMIGRATED_SHOP

slow = pytest.mark.skipif(os.environ.get("TEST_TIER") == "ci", reason="needs TEST_TIER=all: starts many servers")

COUNT = 200

# The send at import leaves connections, a ticket and a session for the forked workers to inherit.
PRELUDE = """
import spoolraft
async_client = spoolraft.AsyncClient()
client = async_client.sync
client.send("imports", "")
"""
# An idle thread that blocks all greenlets would otherwise end in time for the requests to succeed.
WSGI = """
spoolraft._sharer.IDLE_FOR = 600

def app(environ, respond):
    body = client.send("q", environ["QUERY_STRING"]).id.encode()
    respond("200 OK", [("Content-Length", str(len(body)))])
    return [body]
"""
ASGI = """
async def app(scope, receive, respond):
    sent = await async_client.send("q", scope["query_string"])
    await async_client.send("echoes", "")
    await async_client.ack(await async_client.receive("echoes", wait=60))
    await respond({"type": "http.response.start", "status": 200})
    await respond({"type": "http.response.body", "body": sent.id.encode()})
"""
CELERY = """
import celery
app = celery.Celery(broker="filesystem://")
app.conf.broker_transport_options = {"data_folder_in": "broker", "data_folder_out": "broker", "polling_interval": 0.05}
"""
CELERY_SENDS = """
from concurrent.futures import ThreadPoolExecutor

@app.task(name="send")
def send(first, last):
    with ThreadPoolExecutor(16) as threads:
        list(threads.map(lambda n: client.send("q", str(n)), range(first, last)))
"""
DJANGO_ASGI = """
from django.core.asgi import get_asgi_application
from django.http import HttpResponse
from django.urls import path

def view(request):
    bill.enqueue()
    return HttpResponse()

urlpatterns = [path("", view)]
django.conf.settings.ROOT_URLCONF, django.conf.settings.ALLOWED_HOSTS = "shop", ["127.0.0.1"]
app = get_asgi_application()
"""
# The pool forks just after its parent has enqueued.
DJANGO_CELERY = """
job = app.task(name="enqueue")(enqueue)
for _ in range(4):
    job.delay()
enqueue()
"""


@contextlib.contextmanager
def running(spool: Spool, path: Path, source: str, *command: str, descriptors: tuple[int, ...] = ()) -> Iterator[None]:
    """Runs a module beside the application `shop`. The responses to some of its sends are lost."""
    for queue in "imports", "echoes":
        spool.client.create_queue(queue)
    spool.client.create_queue("default", dedupWindowSeconds=60)  # for Django's tasks
    spool.fault("500", "send", queue="q", when="after", probability=0.2, seed=1, count=5)
    (path / "shop.py").write_text(PRELUDE + source)
    env = {**os.environ, **spool.variables, "PYTHONPATH": str(ROOT / "clients/python/src")}
    arguments = [sys.executable, "-B", "-m", *command]
    with subprocess.Popen(arguments, cwd=path, env=env, pass_fds=descriptors, start_new_session=True) as server:
        try:
            yield
        finally:
            os.killpg(server.pid, signal.SIGKILL)


@pytest.fixture
def listener() -> Iterator[socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as sock:
        yield sock


def check_concurrent_requests(spool: Spool, listener: socket.socket) -> None:
    def request(n: int) -> str:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}/?{n}"
        response = urllib3.request("GET", url, timeout=60, retries=False)
        assert response.status == 200
        return response.data.decode()

    with ThreadPoolExecutor(32) as threads:
        sent = {message_id: str(n) for n, message_id in enumerate(threads.map(request, range(COUNT)))}
    assert len(sent) == COUNT
    assert sent == {d.id: d.text for d in spool.client.receive_batch("q", 1000)}


@pytest.mark.parametrize(
    "options",
    [
        pytest.param("-k sync", marks=slow),
        pytest.param("-k sync --preload", marks=slow),
        pytest.param("-k gthread --threads 16", marks=slow),
        pytest.param("-k gthread --threads 16 --preload", marks=slow),
        pytest.param("-k gevent", marks=slow),
        "-k gevent --preload",
    ],
)
def test_gunicorn(spool: Spool, tmp_path: Path, listener: socket.socket, options: str) -> None:
    command = f"gunicorn shop:app -w 2 --no-control-socket -b fd://{listener.fileno()} {options}"
    with running(spool, tmp_path, WSGI, *command.split(), descriptors=(listener.fileno(),)):
        check_concurrent_requests(spool, listener)


@slow
def test_uvicorn(spool: Spool, tmp_path: Path, listener: socket.socket) -> None:
    command = f"uvicorn shop:app --workers 2 --lifespan off --no-access-log --fd {listener.fileno()}"
    with running(spool, tmp_path, ASGI, *command.split(), descriptors=(listener.fileno(),)):
        check_concurrent_requests(spool, listener)


@slow
def test_celery_with_its_prefork_pool(spool: Spool, tmp_path: Path) -> None:
    enqueue = f"\nfor first in range(0, {COUNT}, 20):\n    send.delay(first, first + 20)\n"
    command = "celery -A shop worker --pool prefork -c 2 --max-tasks-per-child 2 --without-mingle --without-gossip"
    (tmp_path / "broker").mkdir()
    with running(spool, tmp_path, CELERY + CELERY_SENDS + enqueue, *command.split()):
        until(lambda: spool.stats()["total"] >= COUNT)
    assert sorted(int(d.text) for d in spool.client.receive_batch("q", 1000)) == list(range(COUNT))


def await_sent_tasks(spool: Spool, db: psycopg.Connection, count: int) -> None:
    """No relay runs, so only the threads of the processes that enqueue can have sent them."""
    until(lambda: spool.stats("default")["total"] == count)
    until(lambda: not db.execute("SELECT id FROM spoolraft_outbox").fetchall())


@slow
def test_the_outbox_under_uvicorn(
    spool: Spool, db: psycopg.Connection, tmp_path: Path, listener: socket.socket
) -> None:
    with spool.program(SHOP) as migration:
        assert migration.wait(120) == 0
    command = f"uvicorn shop:app --workers 2 --lifespan off --no-access-log --fd {listener.fileno()}"
    url = f"http://127.0.0.1:{listener.getsockname()[1]}/"
    with running(spool, tmp_path, UNMIGRATED_SHOP + DJANGO_ASGI, *command.split(), descriptors=(listener.fileno(),)):
        with ThreadPoolExecutor(16) as threads:
            responses = threads.map(lambda _: urllib3.request("GET", url, timeout=60, retries=False), range(COUNT))
        assert {response.status for response in responses} == {200}
        await_sent_tasks(spool, db, COUNT)


@slow
def test_the_outbox_in_a_prefork_pool(spool: Spool, db: psycopg.Connection, tmp_path: Path) -> None:
    command = "celery -A shop worker --pool prefork -c 2 --without-mingle --without-gossip"
    (tmp_path / "broker").mkdir()
    with running(spool, tmp_path, SHOP + CELERY + DJANGO_CELERY, *command.split()):
        await_sent_tasks(spool, db, 50)
