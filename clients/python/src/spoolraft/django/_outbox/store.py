"""The application's side of the outbox: it adds a task's rows, and makes one brief attempt after the commit."""

import contextlib
import json
import math
import time
from collections import defaultdict, deque
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db import DatabaseError, OperationalError, ProgrammingError, connections, router, transaction
from django.db.models import Q

from ... import _django
from ..._client import Client
from ..._errors import BatchError, Error
from ..._log import describe, warn
from ..._messages import Message
from ..._transport import is_retryable
from .._commit import after_commit_together, open_transactions
from .._record import Record
from . import sql
from .courier import courier_to, take_batch
from .models import FOR_SPOOL, Row, UnsentTask, rows
from .places import (
    TABLE,
    MissingOutbox,
    conflict_among,
    how_to_create_table,
    how_to_migrate,
    outbox_databases,
    use_own_connection,
)

HEAD_START = 2.0  # how long relays leave a new row to the process that added it
COURIER_TRIES_FOR, REQUEST_TRIES_FOR = 2.0, 0.5
SHORTEST_REST, LONGEST_REST = 1.0, 30.0
TASK_WEIGHT = 2048  # beside its payload; it also keeps a batch within SQLite's 999 variables of a statement


def is_outage(error: BaseException) -> bool:
    """Reports whether an error says nothing about the task."""
    return isinstance(error, Error) and is_retryable(error)


@dataclass
class _Rest:
    """The time without attempts that follows a failed one, so that tasks do not pile up in an outage."""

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
    has_send_middleware: bool  # of the application's own
    message_of: Callable[[Record], Message] = field(compare=False)
    create_queues: Callable[[float], None] = field(compare=False)  # takes the timeout of each request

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
                error="",
            )
        task = _Task(self, record.id, record.queue, message, databases, announce)
        after_commit_together(_dispatch, task)
        if len(databases) > 1:
            for database in databases:
                connections[database].on_commit(task.remove_if_rolled_back, robust=True)

    def send(self, queue: str, messages: Mapping[str, Message], timeout: float) -> dict[str, Exception]:
        """Takes messages by their tasks' ids, and returns the errors by id. `timeout` applies to each call."""
        errors = self._send_batch(queue, messages, timeout)
        if any(isinstance(error, Error) and error.kind == "queue_not_found" for error in errors.values()):
            try:
                self.create_queues(timeout)
            except Exception as e:
                return dict.fromkeys(errors, e)
            errors = self._send_batch(queue, messages, timeout)
        is_down = len(errors) == len(messages) and all(map(is_outage, errors.values()))
        if len(messages) == 1 or is_down:
            return errors
        own_errors: dict[str, Exception] = {}
        for task_id in list(errors):  # another message may have failed the whole request
            del errors[task_id]
            own_errors |= self._send_batch(queue, {task_id: messages[task_id]}, timeout)
            if task_id in own_errors and is_outage(own_errors[task_id]):
                return own_errors | dict.fromkeys(errors, own_errors[task_id])
        return own_errors

    def _send_batch(self, queue: str, messages: Mapping[str, Message], timeout: float) -> dict[str, Exception]:
        try:
            self.client.send_batch(queue, messages.values(), timeout=timeout)
        except BatchError as e:
            results = zip(messages, e.results, strict=True)
            return {task_id: result for task_id, result in results if isinstance(result, Error)}
        except Exception as e:  # of a middleware
            return dict.fromkeys(messages, e)
        return {}

    def find(self, task_id: str) -> Record | None:
        for database in outbox_databases():
            # One database must not hide all results. The assertion comes from one that a test may not use.
            with contextlib.suppress(DatabaseError, AssertionError):
                row = rows(database).filter(self.owns, id=task_id).first()
                if row and not uncommitted_databases(row):
                    return Record.parse(row.payload)
        return None


@dataclass
class _Task:
    """A task between its enqueue and its first attempt."""

    outbox: Outbox
    id: str
    queue: str
    message: Message
    databases: tuple[str, ...]
    announce: Callable[[], None]
    is_dispatched: bool = False

    @property
    def weight(self) -> int:
        return len(self.message.payload) + TASK_WEIGHT

    def remove_if_rolled_back(self) -> None:
        """Unlike a relay, this thread knows when all of the task's transactions have ended."""
        if not self.is_dispatched and open_transactions().isdisjoint(self.databases):
            _keep_complete(self.databases, [self.id])


def _grouped[K: Hashable](tasks: Iterable[_Task], key: Callable[[_Task], K]) -> dict[K, list[_Task]]:
    groups = defaultdict(list)
    for task in tasks:
        groups[key(task)].append(task)
    return groups


def _dispatch(tasks: list[_Task]) -> None:
    """Follows the commit of tasks that have their rows in the same databases."""
    for outbox, own in _grouped(tasks, lambda task: task.outbox).items():
        if _needs_this_thread(outbox, own[0].databases) or not courier_to(outbox.client, _carry).accept(own):
            waiting = deque(own)
            while batch := take_batch(waiting):
                _attempt(batch, _django.OUTBOX_ATTEMPT_FOR or REQUEST_TRIES_FOR)
    for task in tasks:
        task.is_dispatched = True
        task.announce()


def _needs_this_thread(outbox: Outbox, databases: Iterable[str]) -> bool:
    """Reports whether a courier cannot stand in for the thread that has committed."""
    fixture_expects_tasks = _django.OUTBOX_ATTEMPT_FOR is not None
    commit_is_simulated = bool(open_transactions())  # by a TestCase, whose rows no other connection sees
    # A courier's deletion would fail the writes of a thread that is still reading, as in a loop over iterator().
    has_one_writer = any(connections[database].vendor == "sqlite" for database in databases)
    may_read_request = outbox.has_send_middleware
    return fixture_expects_tasks or commit_is_simulated or has_one_writer or may_read_request


def _carry(tasks: list[_Task]) -> None:
    """Runs in a courier's thread."""
    used = [use_own_connection(database) for database in {alias for task in tasks for alias in task.databases}]
    _attempt(tasks, COURIER_TRIES_FOR)
    for connection in used:
        connection.queries_log.clear()
    if any(connection.errors_occurred for connection in used):
        _django.close_connections()


def _attempt(tasks: Iterable[_Task], timeout: float) -> None:
    """Leaves to the relays whatever it cannot send or delete."""
    for (outbox, databases), batch in _grouped(tasks, lambda task: (task.outbox, task.databases)).items():
        if not _rests[outbox.client].over:
            continue
        try:
            complete = _keep_complete(databases, [task.id for task in batch])
            by_queue = _grouped((task for task in batch if task.id in complete), lambda task: task.queue)
            sent = [task_id for queue, own in by_queue.items() for task_id in _send(outbox, queue, own, timeout)]
            for database in databases:
                sql.delete(database, sent)
        except Exception as e:
            _report_unsent({task.id: e for task in batch})


def _send(outbox: Outbox, queue: str, tasks: Sequence[_Task], timeout: float) -> list[str]:
    """Returns the ids of the tasks that are stored."""
    rest = _rests[outbox.client]
    if not rest.over:
        return []
    errors = outbox.send(queue, {task.id: task.message for task in tasks}, timeout)
    if any(map(is_outage, errors.values())):
        rest.begin()
    else:
        rest.length = SHORTEST_REST
    _report_unsent(errors)
    return [task.id for task in tasks if task.id not in errors]


def _report_unsent(errors: Mapping[str, Exception]) -> None:
    for task_id, error in errors.items():
        warn("task %s: it stays in the outbox, from which spoolraft_work sends it: %s", task_id, describe(error))


def _keep_complete(databases: Sequence[str], ids: Collection[str]) -> set[str]:
    """Returns the tasks that have all of their rows, and deletes the others' rows. Their transactions must have ended.

    A row is missing if a relay has sent its task, or after a rollback, which Django does not always notice.
    """
    found = {database: sql.existing(database, ids) for database in databases}
    complete = set(ids).intersection(*found.values())
    for database in databases:
        sql.delete(database, found[database] - complete)
    return complete


def _insert(database: str, **fields: object) -> None:
    try:
        sql.insert(database, **fields)
    except (OperationalError, ProgrammingError) as e:
        if TABLE not in str(e):
            raise
        raise MissingOutbox(
            f"The task was not enqueued, because the database {database} has no usable table for the outbox. "
            + how_to_migrate(database)
        ) from e


def uncommitted_databases(row: Row) -> list[str]:
    return [database for database in row.other_databases if not rows(database).filter(id=row.id).exists()]


def _databases_for_a_new_task() -> tuple[str, ...]:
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
    return tuple(chosen)
