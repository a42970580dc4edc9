"""Compares Django's enqueue through the outbox with django-tasks-db, which also keeps a committed task through a crash.

One thread runs transactions with 1 or 100 tasks. The clock stops when every task is in its queue and the outbox is
empty. PostgreSQL and three nodes fsync their data under TMPDIR, which must be on a real disk.
"""

import argparse
import contextlib
import importlib.metadata
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

OURS, PEER = "spoolraft", "django-tasks-db"
ROWS = {"One task": 1, "100 tasks": 100}
PATIENCE = 60


class Run(NamedTuple):
    rate: float
    milliseconds: float


@contextlib.contextmanager
def serving(
    command: Sequence[str | Path], work: Path, is_ready: Callable[[str], bool], user: str | None = None
) -> Iterator[str]:
    """Returns the server's output once that shows it to be ready."""
    log, end = work / "log", time.monotonic() + PATIENCE
    with (
        log.open("w") as output,
        subprocess.Popen(command, cwd=work, user=user, stdout=output, stderr=output) as server,
    ):
        try:
            while not is_ready(text := log.read_text()):
                if server.poll() is not None or time.monotonic() > end:
                    sys.exit(f"{command[0]} did not start:\n{text}")
                time.sleep(0.05)
            yield text
        finally:
            server.send_signal(signal.SIGINT)


@contextlib.contextmanager
def postgres(program: Path) -> Iterator[dict[str, str]]:
    """Returns the variables for its clients. The server opens no port."""
    with tempfile.TemporaryDirectory() as work:
        user = "nobody" if os.geteuid() == 0 else None  # PostgreSQL does not run as root
        if user:
            shutil.chown(work, user)
        options = ["-D", "data", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"]
        subprocess.run(
            [program.with_name("initdb"), *options], cwd=work, user=user, check=True, stdout=subprocess.DEVNULL
        )
        command = [str(program), "-D", "data", "-k", work, "-p", "5432", "-h", ""]
        with serving(command, Path(work), lambda text: "ready to accept connections" in text, user):
            yield {"PGHOST": work, "PGPORT": "5432", "PGUSER": "postgres"}


@contextlib.contextmanager
def cluster(binary: Path) -> Iterator[dict[str, str]]:
    """Returns the variables for its clients."""
    with tempfile.TemporaryDirectory() as work:
        command = [str(binary), "dev", "--nodes", "3", "--listen", "127.0.0.1:0", "--data", "data"]
        with serving(command, Path(work), lambda text: "SPOOLER_KEY" in text) as text:
            nodes = re.findall(r"^  (http://\S+)$", text, re.MULTILINE)
            yield {"SPOOLER_API": ",".join(nodes), "SPOOLER_KEY": "dev", "SPOOLER_SPOOL": "default"}


def measure(system: str, each: int, seconds: float, variables: dict[str, str]) -> Run:
    command = [sys.executable, str(Path(__file__).with_name("shop.py")), system, str(each), str(seconds)]
    return Run(*map(float, subprocess.check_output(command, env=os.environ | variables).split()))


def with_range(values: Sequence[float], form: str) -> str:
    return f"{statistics.median(values):{form}} ({min(values):{form}} to {max(values):{form}})"


def table_row(name: str, ours: Sequence[Run], peer: Sequence[Run]) -> str:
    rates = [with_range([run.rate for run in runs], ",.0f") for runs in (ours, peer)]
    ratio = with_range([a.rate / b.rate for a, b in zip(ours, peer, strict=True)], ".2f")
    times = [f"{statistics.median(run.milliseconds for run in runs):.1f}" for runs in (ours, peer)]
    return f"| {name} | {' | '.join(rates)} | {ratio} | {' and '.join(times)} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=lambda path: Path(path).resolve())
    parser.add_argument("--postgres", type=Path, required=True, help="the server program, beside initdb")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=3, help="of each measurement")
    options = parser.parse_args()
    runs: dict[str, dict[str, list[Run]]] = {name: {OURS: [], PEER: []} for name in ROWS}
    with postgres(options.postgres) as database, cluster(options.binary) as nodes:
        for number in range(options.rounds):
            for name, each in ROWS.items():
                for system in (PEER, OURS) if number % 2 else (OURS, PEER):
                    runs[name][system].append(measure(system, each, options.seconds, database | nodes))

    versions = ", ".join(f"{name} {importlib.metadata.version(name)}" for name in ("Django", PEER))
    server = subprocess.check_output([options.postgres, "--version"], text=True).split()[2]
    print(f"Tasks per second, as the medians and ranges of {options.rounds} rounds of {options.seconds:g} seconds.")
    print(f"Python {sys.version.split()[0]}, {versions}, PostgreSQL {server}.\n")
    print(f"| In a transaction | {OURS} | {PEER} | Ratio | Milliseconds of a transaction |\n|---|---|---|---|---|")
    for name, by_system in runs.items():
        print(table_row(name, by_system[OURS], by_system[PEER]))


if __name__ == "__main__":
    main()
