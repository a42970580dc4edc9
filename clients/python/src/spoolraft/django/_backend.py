"""The task backend: it sends tasks, runs them for a worker, and reads their results."""

import bisect
import contextlib
import functools
import importlib
import inspect
import logging
import math
import os
import re
import socket
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import timedelta
from typing import TYPE_CHECKING, Any, NoReturn

import django.conf
from django.apps import apps
from django.core import checks
from django.core.exceptions import ImproperlyConfigured

from .._client import Client
from .._errors import Error, NotNow, Permanent, Refused
from .._log import describe, warn
from .._messages import Delivery, Json, Message, parse_optional_time
from .._middleware import Middleware
from .._results import encode_within_limit
from .._state import LEASE_GONE
from ._api import BaseTaskBackend, Status, base, exceptions, normalize_json, signals, tasks
from ._call import call
from ._commit import open_transactions
from ._outbox import places
from ._record import Record, now
from ._results import DEAD_LETTERS, OLD_RESULTS, find_task, latest_record
from ._unsent import send_after_commit

if TYPE_CHECKING:
    from ._outbox.store import Outbox

OPTIONS = ("CLIENT", "RETRIES", "KEEP_RESULTS", "OUTBOX", "MAX_PAYLOAD", "SHARED_LOOP", "TRACING")
QUEUE_NAME = re.compile(r"[A-Za-z0-9_:-]{1,128}")
TASK_ID = re.compile(r"[0-9a-f]{32}")
CRASH_RETRIES = 10  # for the attempts that end without an exception
DEDUP_WINDOW = 600  # outlasts the client's retries
OUTBOX_DEDUP_WINDOW = 3600  # outlasts most outages, after which a row whose send was unconfirmed is sent again
LEASE = 60
GROUP_BYTES = 48  # a task's id with its framing, rounded up
MAX_PAYLOAD = 1 << 20  # the server's default
LONGEST_RETENTION = 365 * 24 * 3600  # that the server accepts
ACK_FOR = 1.0  # less than the time that a cancelled handler gets to return
DEAD_LETTERS_RETENTION = 30 * 24 * 3600  # only for a cluster in which every queue has a retention

NOT_INSTALLED = "The outbox needs its table. Add 'spoolraft.django' to INSTALLED_APPS, and run migrate."

# The lowest Django priority of each level from 1 to 9. Tasks without a priority get level 3, so that a negative
# priority can put bulk work behind them.
LEVEL_STARTS = (-49, -9, 0, 1, 2, 5, 10, 50, 100)

_clients: dict[str, Client] = {}  # by their arguments, because Django creates a backend for each thread


class Backend(BaseTaskBackend):
    """The value of BACKEND in Django's setting TASKS."""

    supports_defer = True
    supports_async_task = True
    supports_priority = True

    def __init__(self, alias: str, params: Mapping[str, Any]) -> None:
        super().__init__(alias, params)
        self._misplaced = [name for name in OPTIONS if name in params]
        self._retries: int = self.options.get("RETRIES", 0)
        self._keep_results: timedelta = self.options.get("KEEP_RESULTS") or timedelta(0)
        self._uses_outbox: bool = self.options.get("OUTBOX", bool(places.real_databases()))
        self._max_payload: int = self.options.get("MAX_PAYLOAD", MAX_PAYLOAD)
        self._shares_loop: bool = self.options.get("SHARED_LOOP", False)
        self._traces: bool = self.options.get("TRACING", False)
        self.supports_get_result = bool(self._keep_results)

    def check(self, **kwargs: Any) -> list[Any]:
        errors = [checks.Error(f"TASKS[{self.alias!r}]: {text}", id="spoolraft.E001") for text in self._mistakes()]
        if errors or not self._uses_outbox:
            return errors
        conflict = places.conflict_in_requests()
        return [checks.Warning(f"TASKS[{self.alias!r}]: {conflict}", id="spoolraft.W001")] if conflict else []

    def _mistakes(self) -> Iterator[str]:
        if not self.queues:
            yield "QUEUES must name every queue, because workers and searches go through them."
        for queue in sorted(self.queues):
            if not QUEUE_NAME.fullmatch(queue):
                yield f"The queue name {queue!r} is invalid. Use up to 128 of A-Z, a-z, 0-9, _, : and -."
            elif queue in (DEAD_LETTERS, OLD_RESULTS):
                yield f"The backend itself uses the queue {queue!r}. Choose another name."
        for name in self._misplaced:
            yield f"{name} has no effect here. Move it into OPTIONS."
        for name in sorted(set(self.options).difference(OPTIONS)):
            yield f"The option {name!r} is unknown. Use one of: {', '.join(OPTIONS)}."
        if type(self._retries) is not int or self._retries < 0:
            yield f"RETRIES must be an int of at least 0, but is {self._retries!r}."
        if not isinstance(self._keep_results, timedelta) or self._keep_results < timedelta(0):
            yield f"KEEP_RESULTS must be a positive timedelta, but is {self._keep_results!r}."
        for name, value in ("OUTBOX", self._uses_outbox), ("SHARED_LOOP", self._shares_loop), ("TRACING", self._traces):
            if type(value) is not bool:
                yield f"{name} must be True or False, but is {value!r}."
        if self._traces:
            try:
                importlib.import_module("spoolraft.otel")
            except ImportError as e:
                yield str(e)
        if self._uses_outbox and not apps.is_installed("spoolraft.django"):
            yield NOT_INSTALLED
        elif self._uses_outbox:
            yield from places.mistakes()
        if type(self._max_payload) is not int or self._max_payload < 1:
            yield f"MAX_PAYLOAD must be a positive number of bytes, but is {self._max_payload!r}."

    @property
    def _outbox(self) -> Outbox | None:
        if not self._uses_outbox:
            return None
        if not apps.is_installed("spoolraft.django"):
            raise places.MissingOutbox(NOT_INSTALLED)
        from ._outbox.store import Outbox  # importing it registers its model, which other projects must not see

        client, middleware = self.client, self.options.get("CLIENT", {}).get("middleware", ())
        has_send_middleware = any(type(m).send is not Middleware.send for m in middleware)
        return Outbox(self.alias, client, has_send_middleware, self._message, self._create_queues)

    @property
    def client(self) -> Client:
        """The client that all threads share. It is created on first use, so that `migrate` needs no address."""
        arguments = self.options.get("CLIENT", {})
        if (key := repr((arguments, self._traces))) not in _clients:
            try:
                if self._traces:
                    from ..otel import Tracing

                    arguments = {**arguments, "middleware": [Tracing(), *arguments.get("middleware", ())]}
                _clients.setdefault(key, Client(**arguments))
            except (TypeError, ValueError) as e:
                raise ImproperlyConfigured(f"TASKS[{self.alias!r}]['OPTIONS']['CLIENT']: {e}") from e
        return _clients[key]

    def create_queues(self) -> None:
        """Creates the queues that are missing. The others keep their settings, but get the retention of results."""
        self._create_queues(None)
        if self.supports_get_result:
            for queue in sorted(self.queues):
                self._keep_results_in(queue)

    def _create_queues(self, timeout: float | None) -> None:
        created = self._create_queue(DEAD_LETTERS, timeout)
        if created and created["retentionSeconds"]:  # the cluster has not adopted log version 34
            with contextlib.suppress(Refused):  # the spool may have a lower limit
                self.client.update_queue(DEAD_LETTERS, timeout=timeout, retentionSeconds=DEAD_LETTERS_RETENTION)
        settings = {
            "deadLetterQueue": DEAD_LETTERS,
            "deadLetterExpired": True,
            "leaseTimeoutSeconds": LEASE,
            "maxRetries": self._retries + CRASH_RETRIES,
            "dedupWindowSeconds": OUTBOX_DEDUP_WINDOW if self._uses_outbox else DEDUP_WINDOW,
        }
        for queue in sorted(self.queues):
            create = functools.partial(self._create_queue, queue, timeout, **settings)
            if self.supports_get_result:
                self._with_result_retention(create)
            else:
                create()

    @property
    def _result_retention(self) -> int:
        return min(math.ceil(self._keep_results.total_seconds()), LONGEST_RETENTION)

    def _with_result_retention(self, change: Callable[..., object]) -> None:
        """Creates or updates a queue with KEEP_RESULTS, or with the spool's limit if that is lower."""
        try:
            change(resultRetentionSeconds=self._result_retention)
        except Refused as e:
            if e.kind != "retention_limit":
                raise
            change(resultRetentionSeconds=e.details["maxSeconds"])

    def _keep_results_in(self, queue: str) -> None:
        """Only raises the retention, because lowering it would lose results."""
        settings = self.client.get_queue(queue)["settings"]
        seconds = settings.get("resultRetentionSeconds", 0)
        if seconds >= min(self._result_retention, _spool_limit(settings)):
            return
        try:
            self._with_result_retention(functools.partial(self.client.update_queue, queue))
        except Refused as e:
            e.message += (
                f" KEEP_RESULTS needs resultRetentionSeconds={self._result_retention} on the queue {queue},"
                f" which has {seconds}. Set that, or shorten KEEP_RESULTS if the spool allows less."
            )
            raise

    def _create_queue(self, queue: str, timeout: float | None, **settings: Any) -> Json | None:
        """Returns the queue's settings, or None if it existed."""
        try:
            try:
                self.client.get_queue(queue, timeout=timeout)  # unlike a creation, this needs no admin key
                return None
            except Error as e:
                if e.kind != "queue_not_found":
                    raise
                return dict(self.client.create_queue(queue, exist_ok=True, timeout=timeout, **settings)["settings"])
        except Refused as e:
            if e.status == 403:
                e.message += f" Looking up the queue {queue} needs the scope read, and creating it needs admin."
            raise

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        """Sends a task once the open transactions have committed. Its arguments are checked and copied now."""
        self.validate_task(task)
        record = Record(
            id=uuid.uuid4().hex,
            task=task.module_path,
            args=normalize_json(args),
            kwargs=normalize_json(kwargs),
            queue=task.queue_name,
            priority=task.priority,
            run_after=task.run_after and task.run_after.isoformat(),
            enqueued_at=now(),
        )
        if self._traces:
            from ..otel import _creation_context

            record.traceparent = _creation_context(record.queue)
        client, message, result = self.client, self._message(record), record.to_result(task, Status.READY)

        def announce() -> None:
            signals.task_enqueued.send(type(self), task_result=result)

        try:
            if outbox := self._outbox:
                self._check_size(record, message)
                places.even_in_async_code(lambda: outbox.add(record, message, announce))
                return result
        except places.MissingOutbox:
            if open_transactions():  # otherwise the error would undo nothing, and only lose the task
                raise
        send_after_commit(record, lambda: self._send(client, record.queue, message), announce)
        return result

    def enqueue_again(self, logged: str) -> None:
        """Sends a task from the JSON in a log line. It keeps its id, so a recent copy is not stored twice."""
        record = Record.parse(logged)
        self._send(self.client, record.queue, self._message(record))

    def _message(self, record: Record) -> Message:
        run_after = parse_optional_time(record.run_after)
        return Message(
            record.encode(),
            dedup_key=record.id,
            group=record.id if self.supports_get_result else None,  # unlike a key, it lasts as long as the message
            deliver_at=run_after and run_after.astimezone(),  # without USE_TZ, it is in local time
            priority=bisect.bisect_right(LEVEL_STARTS, record.priority),
            traceparent=record.traceparent,
        )

    def _check_size(self, record: Record, message: Message) -> None:
        if (size := _size(message)) > self._max_payload:
            raise Refused(
                f"The task {record.task} was not enqueued, because it has {size} bytes with its arguments, and "
                f"MAX_PAYLOAD is {self._max_payload}. Pass an id instead of the data.",
                413,
                "payload_too_large",
            )

    def _send(self, client: Client, queue: str, message: Message) -> None:
        options = {
            name: getattr(message, name) for name in ("dedup_key", "group", "deliver_at", "priority", "traceparent")
        }
        try:
            client.send(queue, message.payload, **options)
        except Error as e:
            if e.kind != "queue_not_found":
                raise
            self._create_queues(None)  # no worker has started yet
            client.send(queue, message.payload, **options)

    def handle(self, delivery: Delivery) -> bytes | None:
        """Runs the task of a message, and returns its result. This is the handler for a Worker, or for `drain`."""
        subject = f"message {delivery.id}"
        try:
            record = Record.decode(delivery)
            subject = f"task {record.id} ({record.task})"
            return self._run(delivery, record)
        except Permanent as e:
            warn("%s: it failed and becomes a dead letter: %s", subject, e, error=e.__cause__, level=logging.ERROR)
            raise

    def _run(self, delivery: Delivery, record: Record) -> bytes | None:
        task = record.load_task(self.alias)  # an ImportError is retried, because this worker may have older code
        was_attempted = delivery.retries or delivery.first_id or delivery.reason
        if was_attempted and self.supports_get_result:
            record = latest_record(self.client, delivery)
        record.begin_attempt(f"{socket.gethostname()}:{os.getpid()}", delivery.retries)
        try:
            with self._span(record):
                value = self._call(record.to_result(task, Status.RUNNING), delivery)
        except NotNow:  # the worker postpones the task, which has not failed
            raise
        except BaseException as e:
            self._fail(delivery, record, task, e, retry=delivery.retries < self._retries)
            raise
        record.succeeded, record.finished_at = True, now()
        result = None
        if self.supports_get_result:
            result = self._store_value(delivery, record, task, value)
        else:
            with contextlib.suppress(Exception):  # only the signal's receivers could see the value
                record.value = normalize_json(value)
        signals.task_finished.send_robust(type(self), task_result=record.to_result(task, Status.SUCCESSFUL))
        return result

    def _span(self, record: Record) -> contextlib.AbstractContextManager[object]:
        if not self._traces:
            return contextlib.nullcontext()
        from ..otel import _task_span

        return _task_span(record.task)

    def _call(self, result: Any, delivery: Delivery) -> Any:
        signals.task_started.send(type(self), task_result=result)
        context = [base.TaskContext(task_result=result)] if result.task.takes_context else []
        value = call(result.task, [*context, *result.args], result.kwargs, delivery, shares_loop=self._shares_loop)
        if inspect.iscoroutine(value) or inspect.isgenerator(value) or inspect.isasyncgen(value):
            raise Permanent(f"the task returned an object of type {type(value).__name__}, whose work was never done")
        return value

    def _store_value(self, delivery: Delivery, record: Record, task: Any, value: Any) -> bytes | None:
        """Acks with the result, so that the signal's receivers can read it. If that fails, the worker repeats it."""
        try:
            record.value = normalize_json(value)
            result = encode_within_limit(delivery, record.encode(), "result")
        except Exception as e:
            if value is not None:
                self._reject_value(delivery, record, task, e)
            warn("task %s (%s): it succeeded, but its result is missing: %s", record.id, record.task, e)
            return None
        try:
            self.client.ack(delivery, result=result, timeout=ACK_FOR)
        except Error as e:
            if isinstance(e, Refused) and e.kind in LEASE_GONE:
                raise
            if e.status == 413:
                self._reject_value(delivery, record, task, e)
            if e.kind == "results_disabled":
                warn("task %s (%s): it succeeded, but its result is missing: %s", record.id, record.task, e)
        return result

    def _reject_value(self, delivery: Delivery, record: Record, task: Any, error: Exception) -> NoReturn:
        """A value that is not JSON or is too large fails its task for good, because another run would not help."""
        if delivery._state.lost:
            raise error
        record.succeeded = False
        record.value = None
        self._fail(delivery, record, task, error, retry=False)
        raise Permanent(describe(error)) from error  # it was cancelled, but has finished nevertheless

    def _fail(self, delivery: Delivery, record: Record, task: Any, error: BaseException, *, retry: bool) -> None:
        """Records an attempt's error, and raises Permanent unless the task gets another attempt."""
        if delivery.cancel_reason:
            return  # the task may be running elsewhere, whose record must not be replaced
        record.add_error(error)
        record.finished_at = now()
        if self.supports_get_result:
            try:
                self.client.report(delivery, record.encode(), timeout=LEASE)
            except (Error, ValueError) as e:
                warn("task %s: its error could not be stored as its result: %s", record.id, e)
        if retry and not isinstance(error, Permanent):
            return
        signals.task_finished.send_robust(type(self), task_result=record.to_result(task, Status.FAILED))
        raise Permanent(describe(error)) from error

    def get_result(self, result_id: str) -> Any:
        if not self.supports_get_result:
            raise NotImplementedError(f"To keep results, set TASKS[{self.alias!r}]['OPTIONS']['KEEP_RESULTS'].")
        if not TASK_ID.fullmatch(result_id := str(result_id)):
            raise exceptions.TaskResultDoesNotExist(result_id)
        outbox = self._outbox
        if outbox and (unsent := places.even_in_async_code(lambda: outbox.find(result_id))):
            return unsent.to_result(unsent.load_task(self.alias), Status.READY)
        if not (found := find_task(self.client, sorted(self.queues), result_id)):
            raise exceptions.TaskResultDoesNotExist(result_id)
        record, status = found
        return record.to_result(record.load_task(self.alias), status)


def backends_with_outbox() -> list[Backend]:
    aliases = [
        alias
        for alias, params in getattr(django.conf.settings, "TASKS", {}).items()
        if params.get("OPTIONS", {}).get("OUTBOX", True)
    ]
    backends = [tasks.task_backends[alias] for alias in aliases]
    return [backend for backend in backends if isinstance(backend, Backend) and backend._uses_outbox]


def _spool_limit(settings: Json) -> int:
    """Returns the spool's maxRetentionSeconds as far as a queue shows it, because only an admin key can read it."""
    effective: int = settings.get("effectiveRetentionSeconds", 0)
    is_limited = effective not in (0, settings["retentionSeconds"])
    return effective if is_limited else LONGEST_RETENTION


def _size(message: Message) -> int:
    """Returns the bytes that count toward the server's limit."""
    return len(message.body) + (GROUP_BYTES if message.group else 0)
