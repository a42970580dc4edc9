"""Compares the Python worker with Celery and Dramatiq on Redis.

One thread sends a backlog, one job at a time, and a worker then drains it with an empty handler. Each system has one
server.
"""

import argparse
import contextlib
import importlib
import importlib.metadata
import os
import select
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import redis
from servers import redis_server, running, server

import spoolraft

PAYLOAD = {"text": "x" * 256}
PATIENCE = 120  # seconds without a finished job


def cpu_seconds(session: int) -> float:
    """Adds up all processes of a worker."""
    ticks = 0
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):  # the process has ended
            fields = stat.read_text().rpartition(")")[2].split()
            if int(fields[3]) == session:
                ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def await_jobs(pipe: int, count: int) -> None:
    while count > 0:
        if not select.select([pipe], [], [], PATIENCE)[0]:
            sys.exit("The worker has stalled.")
        count -= len(os.read(pipe, count))
        time.sleep(0.005)  # waking for each job would take CPU time from the worker


def measure(send: Callable[[Any], object], worker: list[str], pipe: int, jobs: int) -> tuple[float, float, float]:
    """Returns the sends per second, the jobs per second, and the worker's milliseconds of CPU time per job."""
    warmup, began = jobs // 4, time.monotonic()
    for _ in range(warmup + jobs):
        send(PAYLOAD)
    sends = (warmup + jobs) / (time.monotonic() - began)
    with running([sys.executable, "-m", *worker], stdout=subprocess.DEVNULL) as process:
        await_jobs(pipe, warmup)
        began, cpu = time.monotonic(), cpu_seconds(process.pid)
        await_jobs(pipe, jobs)
        return sends, jobs / (time.monotonic() - began), 1000 * (cpu_seconds(process.pid) - cpu) / jobs


def compare(pipe: int, options: argparse.Namespace) -> None:
    systems, client, slots = importlib.import_module("systems"), spoolraft.Client(), str(options.slots)
    client.create_queue("q")
    celery = ["celery", "--app", "systems", "worker", "--concurrency", slots, "--loglevel", "error", "--pool"]
    rows = {
        "spoolraft": (lambda payload: client.send("q", payload), ["systems"]),
        "Celery, threads": (systems.celery_job.delay, [*celery, "threads"]),
        "Celery, prefork": (systems.celery_job.delay, [*celery, "prefork"]),
        "Dramatiq": (systems.dramatiq_job.send, ["dramatiq", "systems", "--processes", "1", "--threads", slots]),
    }
    results: dict[str, list[tuple[float, float, float]]] = {name: [] for name in rows}
    for _ in range(options.rounds):
        for name, (send, worker) in rows.items():
            results[name].append(measure(send, worker, pipe, options.jobs))
            client.purge_queue("q")  # the killed worker may not have acked its last jobs
            redis.Redis.from_url(os.environ["REDIS_URL"]).flushall()

    versions = ", ".join(f"{name} {importlib.metadata.version(name)}" for name in ("celery", "dramatiq"))
    print(f"The medians of {options.rounds} rounds of {options.jobs} jobs, with {slots} slots.")
    print(f"Python {sys.version.split()[0]}, {versions}, Redis with appendfsync {options.fsync}.\n")
    print("| Worker | Jobs per second | Range | Worker CPU per job | Sends per second |\n|---|---|---|---|---|")
    for name, runs in results.items():
        sends, rate, cpu = map(statistics.median, zip(*runs, strict=True))
        rates = sorted(run[1] for run in runs)
        print(f"| {name} | {rate:.0f} | {rates[0]:.0f} to {rates[-1]:.0f} | {cpu:.2f} ms | {sends:.0f} |")
    print()


def compare_backlogs(options: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory() as work:
        node = [options.binary, "dev", "--listen", "127.0.0.1:0", "--data", f"{work}/spoolraft"]
        with server(node, r"http://127\.0\.0\.1:\d+") as url, redis_server(options.fsync) as redis_url:
            os.mkfifo(pipe := f"{work}/done")
            os.environ.update(SPOOLER_API=url, REDIS_URL=redis_url, DONE_PIPE=pipe)
            compare(os.open(pipe, os.O_RDWR), options)
