"""Workers that start processes and receive signals."""

import signal
import subprocess

import pytest
from conftest import Spool, until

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
