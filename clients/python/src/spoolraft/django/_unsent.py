"""Without the outbox, logs each committed task that may never be sent.

A web server kills a process that waits too long, so a thread logs the tasks while their send is still being retried.
"""

import atexit
import contextlib
import logging
import threading
import time
from collections.abc import Callable

from .._log import describe, warn
from .._process import per_process
from .._threads import start_thread
from ._commit import after_commit, first_after_commit
from ._record import Record

STALLED_AFTER = 3.0  # longer than an election, and shorter than a web server's timeout
CHECK_EVERY = 0.25


class _Commit:
    """The tasks of one transaction."""

    def __init__(self) -> None:
        self.unsent: dict[str, str] = {}  # the JSON of those that are committed, by id and in reverse order
        self.reported: set[str] = set()
        self.progress_at: float | None = None  # the time of the commit or of the latest send

    def report(self, fate: str) -> None:
        for task_id, text in reversed(self.unsent.copy().items()):
            self.reported.add(task_id)
            warn("task %s: %s; to send it, pass this to enqueue_again: %s", task_id, fate, text, level=logging.ERROR)


class _Watch:
    """Reports the commits whose sends have stalled. Its thread ends when there is nothing to watch."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._commits: set[_Commit] = set()
        self._thread: threading.Thread | None = None

    def add(self, commit: _Commit) -> None:
        with self._lock, contextlib.suppress(RuntimeError):  # the system has no threads left
            self._commits.add(commit)
            self._thread = self._thread or start_thread("unsent", self._run)

    def _run(self) -> None:
        while True:
            threading.Event().wait(CHECK_EVERY)  # the application's tests may have mocked time.sleep
            self.report(STALLED_AFTER)
            with self._lock:
                if not self._commits:
                    self._thread = None
                    return

    def report(self, patience: float) -> None:
        with self._lock:
            stalled = {c for c in self._commits if (c.progress_at or 0) + patience <= time.monotonic()}
            self._commits = {c for c in self._commits - stalled if c.unsent}
        for commit in stalled:
            commit.report("it has not been sent, and is lost unless a later line says otherwise")


_watch = per_process(_Watch)
_this_thread = per_process(lambda: threading.local())
atexit.register(lambda: _watch().report(0))


def _next_commit() -> _Commit:
    commit: _Commit | None = getattr(_this_thread(), "commit", None)
    if commit is None or commit.progress_at is not None:
        commit = _Commit()
        _this_thread().commit = commit
    return commit


def send_after_commit(record: Record, send: Callable[[], None], announce: Callable[[], None]) -> None:
    """Calls `send` and then `announce`. If either fails, Django skips the transaction's later tasks too."""
    commit, text = _next_commit(), record.encode()

    def committed() -> None:
        commit.unsent[record.id], commit.progress_at = text, time.monotonic()
        _watch().add(commit)

    def send_or_report() -> None:
        try:
            send()
            commit.unsent.pop(record.id, None)
            commit.progress_at = time.monotonic()
            if record.id in commit.reported:
                warn("task %s: it was sent after all, so do not enqueue it again", record.id)
            announce()
        except BaseException as e:  # gunicorn's timeout raises SystemExit
            commit.report(f"sending was given up, so it may be lost ({describe(e)})")
            commit.unsent.clear()
            raise

    first_after_commit(committed)
    after_commit(send_or_report)
