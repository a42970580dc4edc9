"""The application's side of the outbox: it adds a task's rows, and makes one brief attempt after the commit."""

import contextlib
import json
import math
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db import DatabaseError, OperationalError, ProgrammingError, connections, router, transaction
from django.db.models import Q

from ... import _django
from ..._client import Client
from ..._errors import Error
from ..._log import describe, warn
from ..._messages import Message, Sent
from ..._steps import Steps, run
from ..._transport import FIRST_PAUSE, Pace, is_retryable
from .._commit import after_commit, open_transactions
from .._record import Record
from .models import FOR_SPOOL, Row, UnsentTask, rows
from .places import TABLE, MissingOutbox, conflict_among, how_to_create_table, how_to_migrate, outbox_databases

HEAD_START = 2.0  # how long relays leave a new row to the process that added it
SHORTEST_REST, LONGEST_REST = 1.0, 30.0


def is_outage(error: BaseException) -> bool:
    """Reports whether an error says nothing about the task."""
    return isinstance(error, Error) and is_retryable(error)


@dataclass
class _Rest:
    """The time without attempts that follows a failed one, so that few web requests notice an outage."""

    until: float = -math.inf
    length: float = SHORTEST_REST

    @property
    def over(self) -> bool:
        return time.monotonic() >= self.until

    def begin(self) -> None:
        if self.over:  # attempts that fail together count once
            self.until, self.length = time.monotonic() + self.length, min(2 * self.length, LONGEST_REST)


_rests: defaultdict[Client, _Rest] = defaultdict(_Rest)


@dataclass(frozen=True)
class Outbox:
    """The outbox of one backend."""

    backend: str
    client: Client
    message_of: Callable[[Record], Message]
    create_queues: Callable[[float], None]  # takes the timeout of each request

    @property
    def _destination(self) -> str:
        return FOR_SPOOL + self.client._requests.quoted_spool

    @property
    def owns(self) -> Any:
        """The condition for its rows. Only a regular expression is case-sensitive in every database."""
        return Q(backend=self.backend, task__regex=f"^[^ ]*({self._destination})?$")

    def add(self, record: Record, message: Message, announce: Callable[[], None]) -> None:
        databases, now = _databases_for_a_new_task(), time.time()
        for database in databases:
            _insert(
                database,
                id=record.id,
                backend=self.backend,
                task=record.task + self._destination,
                payload=message.payload,
                databases=json.dumps(databases) if len(databases) > 1 else "",
                created_at=now,
                due_at=now + HEAD_START if _rests[self.client].over else now,
            )

        def committed() -> None:
            if _rests[self.client].over:
                self._attempt(record, message, databases)
            announce()

        after_commit(committed)
        if len(databases) > 1:
            for database in databases:
                connections[database].on_commit(lambda: _remove_if_rolled_back(record.id, databases), robust=True)

    def _attempt(self, record: Record, message: Message, databases: Sequence[str]) -> None:
        try:
            copies = [rows(database).filter(id=record.id) for database in databases]
            if not all(copy.exists() for copy in copies):
                return  # a relay has sent it, or it was rolled back in a way that Django does not notice
            self.send(record.queue, message, _django.OUTBOX_ATTEMPT_FOR)
            _rests[self.client].length = SHORTEST_REST
            for copy in copies:
                copy.delete()
        except Exception as e:
            if is_outage(e):
                _rests[self.client].begin()
            warn("task %s: it stays in the outbox, from which spoolraft_work sends it: %s", record.id, describe(e))

    def send(self, queue: str, message: Message, timeout: float) -> None:
        """Fails over from a node that fails at once, but waits for no backoff."""
        transport, requests = self.client._transport, self.client._requests
        to = requests.to_queue(queue)

        def attempt(final: Message) -> Steps[Sent]:
            start = time.monotonic()
            pace = Pace(transport, lambda: start + FIRST_PAUSE, end=start + timeout)
            return transport.steps(requests.send(to, final), pace)

        try:
            run(self.client._wrap_send(to, message, attempt))
        except Error as e:
            if e.kind != "queue_not_found":
                raise
            self.create_queues(timeout)
            run(self.client._wrap_send(to, message, attempt))

    def find(self, task_id: str) -> Record | None:
        for database in outbox_databases():
            # One database must not hide all results. The assertion comes from one that a test may not use.
            with contextlib.suppress(DatabaseError, AssertionError):
                row = rows(database).filter(self.owns, id=task_id).first()
                if row and not uncommitted_databases(row):
                    return Record.parse(row.payload)
        return None


def _insert(database: str, **fields: object) -> None:
    try:
        rows(database).create(**fields)
    except (OperationalError, ProgrammingError) as e:
        if TABLE not in str(e):
            raise
        raise MissingOutbox(
            f"The task was not enqueued, because the database {database} has no usable table for the outbox. "
            + how_to_migrate(database)
        ) from e


def uncommitted_databases(row: Row) -> list[str]:
    return [database for database in row.other_databases if not rows(database).filter(id=row.id).exists()]


def _remove_if_rolled_back(task_id: str, databases: Sequence[str]) -> None:
    """Unlike a relay, this thread knows when all of the task's transactions have ended."""
    if open_transactions().isdisjoint(databases):
        copies = [rows(database).filter(id=task_id) for database in databases]
        if len(left := [copy for copy in copies if copy.exists()]) < len(copies):
            for copy in left:
                copy.delete()


def _databases_for_a_new_task() -> list[str]:
    in_transaction, with_table = open_transactions(), outbox_databases()
    if not all(connections[alias].in_atomic_block for alias in in_transaction):
        raise transaction.TransactionManagementError("The task was not enqueued. Use atomic, not a manual transaction.")
    if in_transaction:
        chosen = [alias for alias in with_table if alias in in_transaction]
    else:
        routed = router.db_for_write(UnsentTask)
        chosen = [routed] if routed in with_table else with_table[:1]
    if not chosen:
        raise MissingOutbox(
            "The task was not enqueued, because the database of its transaction has no outbox. "
            + how_to_create_table(min(in_transaction, default="default"))
        )
    if conflict := conflict_among(chosen):
        raise ImproperlyConfigured(f"The task was not enqueued. {conflict}")
    return chosen
