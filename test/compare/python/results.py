"""Compares the time from a send to its result, on three nodes of spoolraft and on Celery with one Redis.

Each caller is a thread of this process, and each row has a worker of its own.
"""

import argparse
import contextlib
import functools
import importlib
import importlib.metadata
import itertools
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from servers import cluster, redis_server, running

import spoolraft

CALLERS = 64
PATIENCE = 120  # seconds for one result
POOLS = ("prefork", "threads", "solo")
TEXT = "x" * 100
NUMBERS = itertools.count()

type Call = Callable[[dict[str, Any]], Any]


class Figures(NamedTuple):
    rate: float
    median_ms: float
    p99_ms: float


def load(threads: ThreadPoolExecutor, call: Call, callers: int, seconds: float) -> Figures:
    """Lets each caller make one call at a time. The threads outlast this, because Celery connects once for each."""
    times: list[float] = []
    began = time.monotonic()

    def caller(_: int) -> None:
        while (sent := time.monotonic()) < began + seconds:
            number = next(NUMBERS)
            result = call({"number": number, "text": TEXT})
            times.append(1000 * (time.monotonic() - sent))
            assert result == {"doubled": 2 * number}, result

    list(threads.map(caller, range(callers)))
    rate = len(times) / (time.monotonic() - began)
    return Figures(rate, statistics.median(times), sorted(times)[int(0.99 * len(times))])


def start_workers(stack: contextlib.ExitStack, slots: int) -> dict[str, Call]:
    """Returns each row's call."""
    client = stack.enter_context(spoolraft.Client())
    client.create_queue("q", exist_ok=True, resultRetentionSeconds=3600)
    celery_job = importlib.import_module("results_job").celery_job

    def start(*worker: str) -> None:
        stack.enter_context(running([sys.executable, "-m", *worker], stdout=subprocess.DEVNULL))

    def call_celery(queue: str, payload: dict[str, Any]) -> Any:
        return celery_job.apply_async([payload], queue=queue).get(timeout=PATIENCE)

    start("results_job")
    calls: dict[str, Call] = {"spoolraft": lambda payload: client.send_and_wait("q", payload, timeout=PATIENCE).data}
    quiet = ["--loglevel", "error", "--without-gossip", "--without-mingle", "--without-heartbeat"]
    for pool in POOLS:
        own = ["--pool", pool, "--queues", pool, "--hostname", pool, "--concurrency", str(slots)]
        start("celery", "--app", "results_job", "worker", *own, *quiet)
        calls[f"Celery, {pool}"] = functools.partial(call_celery, pool)
    return calls


def spread(values: Iterable[float], digits: int) -> str:
    ordered = sorted(values)
    return f"{statistics.median(ordered):.{digits}f} ({ordered[0]:.{digits}f} to {ordered[-1]:.{digits}f})"


def print_table(alone: dict[str, list[Figures]], crowd: dict[str, list[Figures]]) -> None:
    print(f"| System | One caller, median ms | p99 ms | {CALLERS} callers, per second | p99 ms | spoolraft ÷ this |")
    print("|---|---|---|---|---|---|")
    for name, runs in crowd.items():
        cells = [
            spread((run.median_ms for run in alone[name]), 2),
            spread((run.p99_ms for run in alone[name]), 2),
            spread((run.rate for run in runs), 0),
            spread((run.p99_ms for run in runs), 0),
            spread((ours.rate / run.rate for ours, run in zip(crowd["spoolraft"], runs, strict=True)), 2),
        ]
        print(f"| {name} | {' | '.join(cells)} |")
    print()


def compare_results(options: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        os.environ["SPOOLER_API"] = stack.enter_context(cluster(options.binary))
        os.environ["REDIS_URL"] = stack.enter_context(redis_server(options.fsync))
        calls = start_workers(stack, options.slots)
        threads = stack.enter_context(ThreadPoolExecutor(CALLERS))
        alone: dict[str, list[Figures]] = {name: [] for name in calls}
        crowd: dict[str, list[Figures]] = {name: [] for name in calls}
        turns = list(calls.items())
        for _, call in turns:
            call({"number": 0})  # its worker has started
            load(threads, call, CALLERS, options.seconds)
        for _ in range(options.rounds):
            for name, call in turns:
                alone[name].append(load(threads, call, 1, options.seconds))
                crowd[name].append(load(threads, call, CALLERS, options.seconds))
            turns.append(turns.pop(0))

    versions = f"Python {sys.version.split()[0]}, celery {importlib.metadata.version('celery')}"
    print(f"From send to result, in {options.rounds} rounds of {options.seconds:g} s with {options.slots} slots.")
    print(f"{versions}, three nodes of spoolraft, Redis with appendfsync {options.fsync}.\n")
    print_table(alone, crowd)
