"""Middleware consists of context managers, so it can neither repeat nor skip what it surrounds."""

import functools
import inspect
from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager, ExitStack, nullcontext
from dataclasses import dataclass, replace
from typing import Any, Literal

from ._errors import BatchError, Error
from ._log import warn
from ._messages import Delivery, Message, Sent
from ._steps import Steps

NEEDS_CONTEXT_MANAGER = "a middleware's method must return a context manager; use contextlib.contextmanager"


@dataclass
class Sending:
    """A call that sends or publishes. Middleware may replace the items of `messages`, but not change their number."""

    operation: Literal["send", "publish"]
    destination: str  # the name of the queue or topic
    messages: list[Message]
    results: Sequence[Sent | Error | None] = ()  # one for each message, after a success or a BatchError


class Middleware:
    """Surrounds a client's sends and the handlers of its workers. It cannot suppress their exceptions.

    Override either method, usually with `contextlib.contextmanager`.
    """

    def send(self, sending: Sending) -> AbstractContextManager[object]:
        """Surrounds one call with its retries. An exception before it prevents the send, and a later one is logged."""
        return nullcontext()

    def handle(self, queue: str, delivery: Delivery) -> AbstractContextManager[object]:
        """Surrounds one call of a plain or async handler. An exception counts as the handler's."""
        return nullcontext()


def check_middleware(middleware: Sequence[Middleware]) -> None:
    if not isinstance(middleware, Sequence) or not all(isinstance(m, Middleware) for m in middleware):
        raise TypeError(f"middleware must be a list of instances of spoolraft.Middleware, but is {middleware!r}")
    undecorated = (inspect.isgeneratorfunction, inspect.iscoroutinefunction, inspect.isasyncgenfunction)
    if any(test(method) for m in middleware for method in (m.send, m.handle) for test in undecorated):
        raise TypeError(NEEDS_CONTEXT_MANAGER)


def around_handler(middleware: Sequence[Middleware], queue: str, delivery: Delivery) -> ExitStack:
    if not middleware:
        return ExitStack()
    entered = _enter(m.handle(queue, delivery) for m in middleware)
    entered.callback(_fail_if_abandoned, delivery)
    return entered


def _fail_if_abandoned(delivery: Delivery) -> None:
    """Middleware must not see a success that the worker has not seen."""
    if delivery._state.abandoned:
        raise TimeoutError("the handler ended after the worker had abandoned it")


def send_through(
    middleware: Sequence[Middleware], sending: Sending, send: Callable[[list[Message]], Steps[list[Sent]]]
) -> Steps[list[Sent]]:
    if not middleware:
        return (yield from send(sending.messages))
    sending.messages = [_with_own_attributes(m) for m in sending.messages]
    count = len(sending.messages)
    entered = _enter(m.send(sending) for m in middleware)
    try:
        if len(sending.messages) != count:
            raise ValueError("middleware must not add or remove messages, so nothing was sent")
        results = yield from send(sending.messages)
    except BaseException as e:
        sending.results = tuple(e.results) if isinstance(e, BatchError) else ()
        _exit_after_send(entered, type(e), e, e.__traceback__)
        raise
    sending.results = tuple(results)
    _exit_after_send(entered, None, None, None)
    return results


def send_one_through(
    middleware: Sequence[Middleware], sending: Sending, send: Callable[[Message], Steps[Sent]]
) -> Steps[Sent]:
    def send_only(final: list[Message]) -> Steps[list[Sent]]:
        return [(yield from send(final[0]))]

    [sent] = yield from send_through(middleware, sending, send_only)
    return sent


def _with_own_attributes(m: Message) -> Message:
    return m if m.attributes is None else replace(m, attributes=dict(m.attributes))


def _enter(managers: Iterable[AbstractContextManager[object]]) -> ExitStack:
    with ExitStack() as stack:
        for manager in managers:
            if not isinstance(manager, AbstractContextManager):
                raise TypeError(NEEDS_CONTEXT_MANAGER)
            manager.__enter__()
            stack.push(functools.partial(_exit_without_suppressing, manager))
        entered = stack.pop_all()
    return entered


def _exit_without_suppressing(manager: AbstractContextManager[object], *exc_info: Any) -> None:
    manager.__exit__(*exc_info)


def _exit_after_send(entered: ExitStack, *exc_info: Any) -> None:
    """The caller must get the send's own outcome, or it might send a stored message again."""
    try:
        entered.__exit__(*exc_info)
    except Exception as e:
        warn("a middleware failed after a send, whose outcome stands", error=e)
