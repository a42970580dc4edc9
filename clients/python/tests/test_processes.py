"""Workers that start processes and receive signals."""

import signal
import subprocess

import pytest
from conftest import Spool, recipe, until

from spoolraft import Message

FORKING = """
import asyncio, multiprocessing, os, signal, sys, time
import spoolraft

fork = multiprocessing.get_context("fork")

def size(delivery):
    return len(delivery.payload)

def handler(delivery):
    with fork.Pool(2) as pool:  # leaving the block terminates the children, one of which is busy
        pool.apply_async(time.sleep, (600,))
        assert pool.apply(size, (delivery,)) == 5
    for _ in range(5):
        child = fork.Process(target=time.sleep, args=(600,))
        child.start()
        child.terminate()  # possibly before the child has run at all
        child.join()
        assert child.exitcode == -signal.SIGTERM
    if (pid := os.fork()) == 0:
        sys.exit()
    os.waitpid(pid, 0)

worker = spoolraft.Worker(spoolraft.Client(), "q", handler)
if sys.argv[1] == "worker":
    worker.run()
else:
    signal.signal(signal.SIGTERM, lambda *_: worker.stop())  # as a web server has its own
    asyncio.run(worker.run_async())
"""


@pytest.mark.parametrize("signals_go_to", ["worker", "host"])
def test_a_handler_can_use_multiprocessing(spool: Spool, signals_go_to: str) -> None:
    spool.client.update_queue("q", maxRetries=0)
    spool.client.send_batch("q", [Message("order")] * 3)
    with spool.program(FORKING, signals_go_to):
        until(lambda: spool.stats()["ackedTotal"] + spool.stats()["failed"] == 3)
    assert spool.messages() == []


SIGNALLED_TWICE = """
import signal, sys, threading
import spoolraft, spoolraft._worker

spoolraft._worker.SAME_STOP_WITHIN = float(sys.argv[1])
proceed = threading.Event()

def signal_twice(*_):
    signal.raise_signal(signal.SIGINT)
    signal.raise_signal(signal.SIGTERM)
    proceed.set()

def handler(delivery):
    print(flush=True)
    proceed.wait()
    delivery.sleep(float(sys.argv[2]))

signal.signal(signal.SIGUSR1, signal_twice)
spoolraft.Worker(spoolraft.Client(), "q", handler, drain_timeout=600).run()
"""


@pytest.mark.parametrize(
    ("window", "work", "code", "outcome"), [(600, 0.2, 0, "ackedTotal"), (-1, 600, -signal.SIGTERM, "releasedTotal")]
)
def test_signals_that_arrive_together_count_as_one(
    spool: Spool, window: int, work: float, code: int, outcome: str
) -> None:
    spool.client.send("q", "order")
    with spool.program(SIGNALLED_TWICE, window, work, stdout=subprocess.PIPE) as worker:
        worker.stdout.readline()
        worker.send_signal(signal.SIGUSR1)
        assert worker.wait(120) == code
    until(lambda: spool.stats()[outcome] == 1)


SEVERAL = """
import os, sys, threading, time
import spoolraft

def handler(delivery):
    os.write(1, b"started\\n")
    while not all(worker._shutdown.begun for worker in workers):
        time.sleep(0.05)

workers = [spoolraft.Worker(spoolraft.Client(), "q", handler) for _ in range(3)]
threading.Thread(target=workers[0].run, daemon=True).start()
spoolraft.run_workers(*workers[1:])
"""


def test_a_signal_shuts_down_every_worker_of_the_process(spool: Spool) -> None:
    spool.client.send_batch("q", [Message("order")] * 4)
    with spool.program(SEVERAL, stdout=subprocess.PIPE) as program:
        for _ in range(3):
            program.stdout.readline()
        program.terminate()
        assert program.wait(120) == 0
    assert (spool.stats()["ackedTotal"], spool.stats()["visible"]) == (3, 1)


WEB_SERVER = """
import asyncio, signal, sys
from unittest.mock import Mock

sys.modules["fastapi"] = Mock()
exec(sys.argv[1])

async def ship(delivery):
    pass

async def serve():  # as uvicorn does
    stopped = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopped.set)
    async with lifespan(app):
        await stopped.wait()

asyncio.run(serve())
"""


def test_the_fastapi_recipe_ends_if_its_queue_is_missing(spool: Spool) -> None:
    source = recipe("../reference/python-client.md", "shop.py")
    with spool.program(WEB_SERVER, source, stderr=subprocess.PIPE) as server:
        assert "queue orders: the worker cannot continue" in server.communicate(timeout=120)[1]
        assert server.returncode == 1
    spool.client.create_queue("orders")
    spool.client.send("orders", "7")
    with spool.program(WEB_SERVER, source) as server:
        until(lambda: spool.stats("orders")["ackedTotal"] == 1)
        server.terminate()
        assert server.wait(120) == 0


DJANGO_COMMAND = """
import sys
import django, spoolraft
from django.conf import settings
from django.core.cache import caches
from django.core.management import BaseCommand, call_command
from django.db import connection

settings.configure(DEBUG=True, DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
django.setup()
clients = set()

def use_cache(delivery):
    clients.add(caches["default"])
    assert len(clients) <= 4
    if delivery.text == "bad":
        raise spoolraft.Permanent("no such customer")

def plain(delivery):
    connection.cursor().execute("SELECT 1")
    assert len(connection.queries) == 1
    use_cache(delivery)

async def coroutine(delivery):
    use_cache(delivery)

ship = globals()[sys.argv[2]]
exec(sys.argv[1])
call_command(Command())
"""


@pytest.mark.parametrize("handler", ["plain", "coroutine"])
def test_the_django_recipe_keeps_cache_clients_and_resets_the_query_log(spool: Spool, handler: str) -> None:
    spool.client.create_queue("orders", maxRetries=0)
    spool.client.send_batch("orders", [Message("bad"), Message("good")] * 10)
    with spool.program(DJANGO_COMMAND, recipe("../reference/python-client.md", "work.py"), handler):
        until(lambda: (stats := spool.stats("orders"))["total"] == stats["failed"])
    assert spool.stats("orders")["ackedTotal"] == 10
