"""The worker's side of the outbox: it sends the rows that their own processes could not."""

import logging
import math
import threading
import time
from collections import defaultdict
from collections.abc import Sequence
from typing import Any

from django.db import connections, reset_queries, transaction
from django.db.models import F

from ..._django import close_connections
from ..._log import describe, warn
from ..._messages import Message
from ..._untraced import untraced
from .._record import Record
from . import sql
from .models import Row, rows
from .places import gather_tenants_rows, how_to_migrate, outbox_databases
from .store import Outbox, is_outage, uncommitted_databases

POLL_EVERY = 1.0
BATCH = 100
SEND_FOR = 5.0
CLAIM_FOR = 15.0  # other relays skip a claimed row, which only saves work
SHORTEST_DELAY, LONGEST_DELAY = 60.0, 3600.0  # before a refused row is tried again
LONGEST_TRANSACTION = 24 * 3600.0
UNCOMMITTED = "it has no committed row in the database"
REPORT_EVERY = 60.0
SURVEY_EVERY = 600.0
LATE_AFTER, STUCK_AFTER = 30.0, 600.0  # the ages at which the oldest row is a warning and an error


class Relay:
    """Sends one backend's rows from one database.

    Each update names one row by its key, in the order of the keys. On MySQL, any other statement may wait for the
    uncommitted rows of the application.
    """

    def __init__(self, outbox: Outbox, database: str) -> None:
        self._busy_at = math.inf  # when it last had a row to try
        self._has_backlog = False  # more rows may be due than it has just tried
        self._outbox = outbox
        self._database = database
        self._reported_at = self._surveyed_at = -math.inf

    @property
    def _rows(self) -> Any:
        return rows(self._database).filter(self._outbox.owns)

    @property
    def out_of_work(self) -> bool:
        """Whether every row has been tried, and those that were sent have had time to reach a worker."""
        return time.monotonic() > self._busy_at + POLL_EVERY

    @untraced()
    def run(self, stopped: threading.Event) -> None:
        while not stopped.is_set():
            try:
                self._survey()
                if self._rows.filter(error="").exists():
                    self._busy_at = math.inf
                else:
                    self._busy_at = min(self._busy_at, time.monotonic())
                if self.send_due():
                    self._busy_at = math.inf
                self.report_oldest()
            except Exception as e:
                self._busy_at = min(self._busy_at, time.monotonic())
                self._has_backlog = False
                self._report_failure(e)
                close_connections()
            reset_queries()
            if connections[self._database].settings_dict["OPTIONS"].get("pool"):
                close_connections()  # the pool may have been sized for the tasks alone
            if not self._has_backlog:
                stopped.wait(POLL_EVERY)
        close_connections()

    def _survey(self) -> None:
        """Looks for rows that no relay may be reading."""
        if time.monotonic() < self._surveyed_at + SURVEY_EVERY:
            return
        self._surveyed_at = time.monotonic()
        gather_tenants_rows(self._database)
        neglected = rows(self._database).filter(due_at__lt=time.time() - STUCK_AFTER)
        if row := neglected.exclude(self._outbox.owns).defer("payload").first():
            text = (
                "outbox of database %s: no worker sends the tasks of %s; run spoolraft_outbox --send "
                "with its settings, "
                "or take each out with --discard and pass it to enqueue_again"
            )
            warn(text, self._database, row.owner, level=logging.ERROR)

    def send_all(self) -> int:
        """Sends the rows that exist now, and returns how many remain. It retries for as long as the client would."""
        self._survey()
        present = self._rows.filter(created_at__lte=time.time())
        patience, progress_at = max(self._outbox.client._transport.retry_for, 2 * CLAIM_FOR), time.monotonic()
        while (
            time.monotonic() < progress_at + patience and present.filter(due_at__lte=time.time() + CLAIM_FOR).exists()
        ):
            if self.send_due():
                progress_at = time.monotonic()
            elif not self._has_backlog:
                time.sleep(POLL_EVERY)
        return int(present.count())

    def send_due(self) -> int:
        """Tries one batch of rows, and returns how many were sent."""
        by_queue: defaultdict[str, dict[Row, Message]] = defaultdict(dict)
        for row in self._claim():
            try:
                if uncommitted := uncommitted_databases(row):
                    self._await_commit(row, uncommitted)
                    continue
                record = Record.parse(row.payload)
                by_queue[record.queue][row] = self._outbox.message_of(record)
            except Exception as e:
                self._set_aside(row, e)
        return sum(self._send(queue, messages) for queue, messages in by_queue.items())

    def _claim(self) -> list[Row]:
        now = time.time()
        due = self._rows.filter(due_at__lte=now)
        keys = sorted(due.order_by("due_at").values_list("id", flat=True)[:BATCH])
        self._has_backlog = len(keys) == BATCH
        if not keys:
            return []
        # A plain comparison would let MySQL lock rows through the index of due_at, and so out of order.
        still_due = self._rows.alias(time_left=F("due_at") - now).filter(time_left__lte=0)
        with transaction.atomic(self._database):
            claimed = [key for key in keys if still_due.filter(id=key).update(due_at=now + CLAIM_FOR)]
        return sorted(self._rows.filter(id__in=claimed), key=lambda row: row.created_at)

    def _send(self, queue: str, messages: dict[Row, Message]) -> int:
        errors = self._outbox.send(queue, {row.id: message for row, message in messages.items()}, SEND_FOR)
        sent = [row for row in messages if row.id not in errors]
        self._delete(sent)
        in_outage = False
        for row in [row for row in messages if row.id in errors]:
            if not is_outage(errors[row.id]):
                self._set_aside(row, errors[row.id])
            elif not in_outage:  # one row shows the cause, and the others wait for their claims to end
                self._postpone(row, CLAIM_FOR, describe(errors[row.id]))
                in_outage = True
        return len(sent)

    def _delete(self, done: Sequence[Row]) -> None:
        keys: defaultdict[str, list[str]] = defaultdict(list)
        for row in done:
            for database in self._database, *row.other_databases:
                keys[database].append(row.id)
        for database in keys:
            sql.delete(database, keys[database])

    def _postpone(self, row: Row, delay: float, error: str) -> None:
        storable = error.encode("unicode_escape").decode()  # in any character set
        self._rows.filter(id=row.id).update(due_at=time.time() + delay, error=storable)

    def _set_aside(self, row: Row, error: BaseException) -> None:
        """Keeps a refused row, because an operator can lift a quota or a limit."""
        delay = min(max(row.age, SHORTEST_DELAY), LONGEST_DELAY)
        text = "task %s (%s): it cannot be sent, and stays in the outbox; fix the cause, or see spoolraft_outbox: %s"
        warn(text, row.id, row.path, describe(error), level=logging.ERROR)
        self._postpone(row, delay, describe(error))

    def _await_commit(self, row: Row, databases: Sequence[str]) -> None:
        """A transaction that is still open looks like one that was rolled back, so only time can tell."""
        age, cause = row.age, f"{UNCOMMITTED} {databases[0]}"
        overdue = f"{cause}, whose transaction was probably rolled back or cut off"
        text = "task %s: it is %s, because %s; to send it anyway, pass this to enqueue_again: %s"
        delay = min(max(age, POLL_EVERY), LONGEST_DELAY)
        seen_before = row.error.startswith(UNCOMMITTED)  # if not, another relay may be deleting a sent task's rows
        if age < LATE_AFTER or not seen_before:
            self._postpone(row, min(delay, CLAIM_FOR), cause)
        elif age < LONGEST_TRANSACTION:
            if row.error != overdue:
                warn(text, row.id, "not sent", overdue, row.payload, level=logging.ERROR)
            self._postpone(row, delay, overdue)
        else:
            warn(text, row.id, "removed from the outbox", overdue, row.payload, level=logging.ERROR)
            self._delete([row])

    def report_oldest(self) -> None:
        if time.monotonic() < self._reported_at + REPORT_EVERY:
            return
        oldest = self._rows.exclude(error__startswith=UNCOMMITTED).defer("payload").order_by("created_at").first()
        if oldest and oldest.age >= LATE_AFTER:
            level = logging.ERROR if oldest.age >= STUCK_AFTER else logging.WARNING
            self._report(f"unsent tasks: {self._rows.count()}; the oldest is {oldest}", level)

    def _report_failure(self, error: BaseException) -> None:
        if time.monotonic() >= self._reported_at + REPORT_EVERY:
            advice = f"if the table is missing: {how_to_migrate(self._database)}"
            self._report(f"its tasks wait until it works again: {describe(error)}; {advice}", logging.ERROR)

    def _report(self, text: str, level: int) -> None:
        self._reported_at = time.monotonic()
        warn("outbox of database %s: %s", self._database, text, level=level)


def relays_of(outbox: Outbox) -> list[Relay]:
    return [Relay(outbox, database) for database in outbox_databases()]
