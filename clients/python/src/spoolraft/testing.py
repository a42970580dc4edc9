"""Tests an application against a real server. pytest provides a Spool as the fixture `spool`."""

import asyncio
import contextlib
import inspect
import os
import secrets
import time
import warnings
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import Any, TypeGuard
from unittest import mock

from . import _django
from ._client import Client
from ._errors import Cancelled, Error, NotNow, Permanent
from ._log import describe
from ._messages import Delivery, Json, Output
from ._results import ack_of, as_result
from ._runner import NO_GENERATORS
from ._test_server import server_url
from ._transport import Request, Response

__all__ = ["Attempt", "Spool"]

_LEASE = 24 * 3600  # outlasts a session in a debugger without renewals
_MAX_DELIVERIES = 100  # of one message, after which a drain is considered endless
_POLL_EVERY = 0.005
_MAX_POLLS = 12_000  # a count, because the test may have frozen the clock


@dataclass
class Attempt:
    """One call of a handler. `error` is None if it succeeded, and a NotNow if it postponed its message.

    `result` is what the handler returned, and `reports` has the progress that it reported.
    """

    delivery: Delivery
    error: BaseException | None = None
    result: object = None

    @property
    def reports(self) -> list[Output]:
        return self.delivery.reports or []


class Spool:
    """One test's own spool, which exists inside a `with` block.

    Inside the block, every Client of this process uses the spool, whatever address it was created with, and the
    variables in `env` are set for child processes.
    """

    def __init__(self) -> None:
        self.url = server_url()
        self.name = f"test-{secrets.token_hex(8)}"
        self.env = {"SPOOLER_API": self.url, "SPOOLER_KEY": "test", "SPOOLER_SPOOL": self.name}
        self.client = Client(self.url, "test", spool=self.name)
        self._path = f"/v1/spools/{self.name}"
        self._cleanup = contextlib.ExitStack()
        self._loop: asyncio.AbstractEventLoop | None = None

    def __enter__(self) -> Spool:
        self.client._transport.call(Request("PUT", self._path, Response.json, body=b"{}"))
        for name in ("_transport", "_requests", "_waiter"):
            override = _override(name, vars(self.client)[name])
            self._cleanup.enter_context(mock.patch.object(Client, name, override, create=True))
        self._cleanup.enter_context(mock.patch.object(_django, "OUTBOX_ATTEMPT_FOR", 60))
        for name, value in self.env.items():
            self._cleanup.callback(_restore_variable, name, os.environ.get(name))
            os.environ[name] = value
        return self

    def __exit__(self, *_: object) -> None:
        """Deletes the spool, which keeps a large suite below the server's limits."""
        with self._cleanup, self.client, contextlib.suppress(Error):  # no other test sees what is left
            for topic in self.client.list_topics():
                self.client.delete_topic(topic["name"])
            for queue in self._list(f"{self._path}/queues"):
                self.client.delete_queue(queue["name"])
            self.client._transport.call(Request("DELETE", self._path, lambda _: None))

    def _list(self, path: str, **query: str) -> Iterator[Json]:
        while True:
            page = self.client._transport.call(Request("GET", path, Response.json, query))
            yield from page["items"]
            if not page.get("next"):
                return
            query["after"] = page["next"]

    def _handles(self, queue: str, **query: str) -> list[str]:
        path = self.client._requests.messages(queue, {}).path
        return [item["handle"] for item in self._list(path, handle="true", **query)]

    def sent(self, queue: str) -> list[Delivery]:
        """Returns the messages that are in a queue, in any state and oldest first, without leasing them."""
        messages = []
        for handle in self._handles(queue):
            with _unless_changed():
                messages.append(self.client.inspect(handle))
        if any(message.attributes_omitted for message in messages):
            warnings.warn("sent() omits attributes above 2 KiB. Use drain() to see them.", stacklevel=1)
        return [*messages]  # to a type checker, a list of Inspected is not a list of Delivery

    def run_now(self, queue: str) -> None:
        """Makes the queue's delayed messages due, including those with a delivery time, so that `drain` gets them."""
        for handle in self._handles(queue, state="delayed"):
            with _unless_changed():
                self.client.run_now(handle)

    def drain(
        self, queue: str, handler: Callable[[Delivery], object], *, twice: bool = False, allow_failures: bool = False
    ) -> list[Attempt]:
        """Calls a handler in this thread until the queue has nothing to deliver, and returns the calls.

        The handler's results mean what they do in a Worker, but retries have no backoff, and NotNow pauses nothing.
        Delayed and postponed messages stay. If a message fails for good, its first error is raised, unless
        `allow_failures` is set. `twice` repeats each successful call, as if its ack had been lost.
        """
        attempts = []
        for attempt in self._attempts(queue, twice):
            attempts.append(attempt)
            result = _call(handler, attempt)
            if inspect.isawaitable(result):
                self._finish_on_loop(result, attempt)
        return attempts if allow_failures else _without_failures(attempts)

    async def drain_async(
        self, queue: str, handler: Callable[[Delivery], object], *, twice: bool = False, allow_failures: bool = False
    ) -> list[Attempt]:
        """Is like `drain`, but awaits the handler on the running event loop."""
        attempts = []
        for attempt in self._attempts(queue, twice):
            attempts.append(attempt)
            await _finish(_call(handler, attempt), attempt)
        return attempts if allow_failures else _without_failures(attempts)

    def _finish_on_loop(self, result: object, attempt: Attempt) -> None:
        if asyncio._get_running_loop():
            raise RuntimeError("An event loop is running in this thread, so use `await spool.drain_async(...)`.")
        if finish := _django.with_this_connection(_finish):
            finish(result, attempt)
            return
        self._loop = self._loop or self._cleanup.enter_context(contextlib.closing(asyncio.new_event_loop()))
        self._loop.run_until_complete(_finish(result, attempt))

    def _attempts(self, queue: str, twice: bool) -> Iterator[Attempt]:
        """Yields each call to make, and settles its message by the error that the caller has recorded."""
        deliveries: Counter[str] = Counter()
        while delivery := self._next(queue):
            state = delivery._state
            state.report = self.client._report
            for _ in range(2 if twice else 1):
                attempt = Attempt(replace(delivery, attributes=dict(delivery.attributes), reports=[]))
                was_settled = state.settled
                yield attempt
                error = attempt.error
                is_stale = isinstance(error, Cancelled) or (isinstance(error, Error) and error.kind == "stale_token")
                if error is state.duplicate or (was_settled and is_stale):
                    attempt.error = None
                if attempt.error is not None:
                    break
            if not state.settled and not state.lost:
                self._settle(attempt)
            deliveries[delivery.id] += 1
            if deliveries[delivery.id] == _MAX_DELIVERIES:
                text = f"Message {delivery.id} was delivered {_MAX_DELIVERIES} times, so the queue may never be empty."
                raise RuntimeError(text) from attempt.error

    def _next(self, queue: str) -> Delivery | None:
        """Returns None only once all dead letters have moved, which may unblock an ordered group."""
        if delivery := self._receive(queue):
            return delivery
        for _ in range(_MAX_POLLS):
            if not self._has_dead_letters(queue):
                return self._receive(queue)
            time.sleep(_POLL_EVERY)
        raise RuntimeError(f"The failed messages of {queue} did not move to its dead-letter queue.")

    def _has_dead_letters(self, queue: str) -> bool:
        """Reports whether the server has yet to move failed messages, which it does in the background."""
        source = self.client.get_queue(queue)
        target = source["settings"].get("deadLetterQueue")
        if not target or not source["stats"]["failed"]:
            return False
        try:
            return bool(self.client.get_queue(target)["state"] == "active")
        except Error as e:
            if e.kind != "queue_not_found":
                raise
            return False

    def _receive(self, queue: str) -> Delivery | None:
        while True:
            request = self.client._requests.receive(queue, secrets.token_hex(16), 1, 0, _LEASE)
            try:
                deliveries = self.client._transport.call(request)
                break
            except Error as e:  # Client.receive would report a rate limit as an empty queue
                if e.kind != "rate_limited":
                    raise
                if not self.client.get_queue(queue)["stats"]["visible"]:
                    return None
                time.sleep(e.retry_after or 1)
        if not deliveries and self.client.get_queue(queue)["settings"].get("paused"):
            raise RuntimeError(f"The queue {queue} is paused, so it cannot be drained.")
        return next(iter(deliveries), None)

    def _ack(self, attempt: Attempt) -> None:
        try:
            ack = ack_of(attempt.delivery, as_result(attempt.delivery, attempt.result))
        except Permanent as e:
            attempt.error = e
            self._settle(attempt)
        else:
            self.client.ack(ack.delivery, result=ack.result)

    def _settle(self, attempt: Attempt) -> None:
        if attempt.error is None:
            self._ack(attempt)
        elif isinstance(attempt.error, Permanent):
            self.client.fail(attempt.delivery, reason=describe(attempt.error))
        elif isinstance(attempt.error, NotNow):
            self.client.postpone(attempt.delivery, reason=describe(attempt.error), delay=attempt.error.delay)
        else:
            self.client.nack(attempt.delivery, reason=describe(attempt.error), delay=0)


@contextlib.contextmanager
def _unless_changed() -> Iterator[None]:
    """Ignores a message that has changed since it was listed."""
    try:
        yield
    except Error as e:
        if e.kind != "stale_token":
            raise


def _override(name: str, value: object) -> property:
    """Returns a class attribute that hides each instance's own value, which applies again after the test."""

    def store(instance: Any, own: object) -> None:
        vars(instance)[name] = own

    return property(lambda _: value, store)


def _restore_variable(name: str, value: str | None) -> None:
    if value is None:
        os.environ.pop(name, None)
    else:
        os.environ[name] = value


def _call(handler: Callable[[Delivery], object], attempt: Attempt) -> object:
    try:
        result = handler(attempt.delivery)
    except (Exception, SystemExit, Cancelled) as e:
        attempt.error = e
        return None
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError(NO_GENERATORS)
    if not inspect.isawaitable(result):
        attempt.result = result
    return result


async def _finish(result: object, attempt: Attempt) -> None:
    try:
        while inspect.isawaitable(result):
            result = await result
        attempt.result = result
    except (Exception, SystemExit, Cancelled) as e:
        attempt.error = e


def _without_failures(attempts: list[Attempt]) -> list[Attempt]:
    """Raises the first error of a message that failed in the end, because later errors often only follow from it."""
    latest = {attempt.delivery.id: attempt.error for attempt in attempts}
    for attempt in attempts:
        if _is_failure(attempt.error) and _is_failure(latest[attempt.delivery.id]):
            raise attempt.error
    return attempts


def _is_failure(error: BaseException | None) -> TypeGuard[BaseException]:
    return error is not None and not isinstance(error, NotNow)
