"""Logs the tasks that the cluster gave up on, of which no handler learns."""

import logging
import threading
from collections.abc import Sequence
from datetime import datetime, timedelta

from .._client import Client
from .._errors import Error, Permanent
from .._log import describe, warn
from .._messages import Json, parse_time
from .._requests import MAX_PAGE
from .._untraced import untraced
from ._record import Record

POLL_EVERY = 5.0
TIMEOUT = 10.0
SHORTEST_STRIDE = 100  # fewer letters are quicker to list than to skip

CAUSES = {  # the handler itself logs the remaining cause, "fail"
    "nack": "its last attempt failed",
    "lease": "its worker died or lost the cluster during its last attempt",
    "expiry": "it expired before a worker finished it",
}


class DeadLetterLog:
    """Follows the dead letters of some queues.

    Workers share no state, so each logs a letter. A new worker begins shortly before a queue's latest delivery, which
    is the last time at which another is known to have watched. So create this before receiving.
    """

    def __init__(self, client: Client, queues: Sequence[str]) -> None:
        self._client = client
        self._since: dict[str, datetime] = {}  # by queue
        self._cursors: dict[str, str | None] = {}  # by dead-letter queue
        self._failing = False
        self._following = threading.Lock()
        with_letters = []
        for name in queues:
            queue = client.get_queue(name)
            watched_at = parse_time(queue["stats"].get("lastReceiveAt") or queue["createdAt"])
            self._since[name] = watched_at - timedelta(seconds=2 * POLL_EVERY)
            if queue["stats"].get("deadLetteredTotal"):
                with_letters.append(self._since[name])
            if target := queue["settings"].get("deadLetterQueue"):
                self._cursors[target] = None
        self._earliest = min(with_letters) if with_letters else max(self._since.values(), default=datetime.max)

    @untraced()
    def run(self, stopped: threading.Event) -> None:
        self.report_new()
        while not stopped.wait(POLL_EVERY):
            self.report_new()

    def report_new(self) -> None:
        failure = None
        for target in self._cursors:
            try:
                with self._following:
                    self._follow(target)
            except Exception as e:
                failure = e
                if isinstance(e, Error) and e.status in (400, 404):  # a new queue with that name has other ids
                    self._cursors[target] = None
        if failure and not self._failing:
            warn("new dead letters will be logged once they can be listed: %s", describe(failure))
        self._failing = failure is not None

    def _skip_old(self, target: str) -> str | None:
        """Returns a cursor near the end of the letters that are too old to report. Ids grow with time."""

        def old_letter(after: str | None) -> str | None:
            page = self._client.list_messages(target, after=after, limit=1, timeout=TIMEOUT)
            return page[0]["id"] if page and parse_time(page[0]["createdAt"]) < self._earliest else None

        cursor, stride = old_letter(None), SHORTEST_STRIDE
        while cursor and stride >= SHORTEST_STRIDE:
            queue, number = cursor.split("-")
            if further := old_letter(f"{queue}-{int(number) + stride}"):
                cursor, stride = further, stride * 2
            else:
                stride //= 2
        return cursor

    def _follow(self, target: str) -> None:
        self._cursors[target] = self._cursors[target] or self._skip_old(target)
        while letters := self._client.list_messages(
            target, after=self._cursors[target], limit=MAX_PAGE, handles=True, timeout=TIMEOUT
        ):
            for letter in letters:
                if self._is_unreported(letter):
                    self._report(target, letter)
                self._cursors[target] = letter["id"]

    def _is_unreported(self, letter: Json) -> bool:
        origin = letter.get("movedFrom", {})
        if origin.get("queue") not in self._since or origin.get("failedBy") not in CAUSES:
            return False
        return parse_time(letter["createdAt"]) >= self._since[origin["queue"]]

    def _report(self, target: str, letter: Json) -> None:
        origin = letter["movedFrom"]
        try:
            record = Record.decode(self._client.inspect(letter["handle"], timeout=TIMEOUT))
            subject = f"task {record.id} ({record.task})"
        except Error, Permanent, KeyError:  # it has been redriven meanwhile, is no task, or cannot be read
            subject = f"message {letter['id']}"
        cause = ": ".join(filter(None, [CAUSES[origin["failedBy"]], origin.get("reason")]))
        warn("%s: it is a dead letter in %s, because %s", subject, target, cause, level=logging.ERROR)
