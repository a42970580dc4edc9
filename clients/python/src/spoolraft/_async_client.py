"""The client for asyncio programs. It runs the requests of a Client in threads, so both follow the same rules."""

import asyncio
import contextvars
import functools
import math
import os
import threading
import time
from collections.abc import Callable, Coroutine, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Concatenate

from ._client import Client, _end
from ._errors import Error, OutcomeUnknown, Unavailable
from ._instrumented import is_instrumented
from ._log import warn
from ._messages import Delivery, Message, Payload, Sent, Settlement
from ._shared_send import NOT_SENT, SharedSend, fits_shared_request
from ._steps import run
from ._threads import start_thread
from ._transport import caller_gone

MAX_THREADS = 64  # further calls wait for their turn; receives do not count


def _in_thread[**P, T](
    method: Callable[Concatenate[Client, P], T],
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    @functools.wraps(method)
    async def call(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        timeout: Any = kwargs.get("timeout")
        end = _end(timeout)

        def run() -> T:
            if timeout:  # the wait for a thread counts too
                kwargs["timeout"] = max(end - time.monotonic(), math.ulp(0))
            return method(self.sync, *args, **kwargs)

        late = Unavailable(f"The call ran out of time behind {MAX_THREADS} others, so nothing was sent.")
        return await self._run(run, end, late)

    return call


def _declared_as[**P, T](
    method: Callable[Concatenate[Client, P], T], coroutine: Callable[..., Coroutine[Any, Any, T]]
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    return functools.wraps(method)(coroutine)


class AsyncClient:
    """Has the arguments of Client, and its methods as coroutines. `sync` is the Client that makes the requests.

    A cancelled call is not retried, but an attempt that has begun may still take effect. A cancelled receive releases
    whatever it leases.
    """

    def __init__(self, nodes: str | Sequence[str] | None = None, api_key: str | None = None, **options: Any) -> None:
        self.sync = Client(nodes, api_key, **options)
        self._executors: dict[int, ThreadPoolExecutor] = {}  # by process id, because a fork copies no threads

    create_queue = _in_thread(Client.create_queue)
    update_queue = _in_thread(Client.update_queue)
    get_queue = _in_thread(Client.get_queue)
    delete_queue = _in_thread(Client.delete_queue)
    purge_queue = _in_thread(Client.purge_queue)
    redrive_queue = _in_thread(Client.redrive_queue)
    list_tenants = _in_thread(Client.list_tenants)
    list_messages = _in_thread(Client.list_messages)
    find = _in_thread(Client.find)
    inspect = _in_thread(Client.inspect)
    cancel = _in_thread(Client.cancel)
    run_now = _in_thread(Client.run_now)
    cancel_group = _in_thread(Client.cancel_group)
    create_topic = _in_thread(Client.create_topic)
    update_topic = _in_thread(Client.update_topic)
    get_topic = _in_thread(Client.get_topic)
    list_topics = _in_thread(Client.list_topics)
    delete_topic = _in_thread(Client.delete_topic)
    put_schedule = _in_thread(Client.put_schedule)
    get_schedule = _in_thread(Client.get_schedule)
    list_schedules = _in_thread(Client.list_schedules)
    pause_schedule = _in_thread(Client.pause_schedule)
    resume_schedule = _in_thread(Client.resume_schedule)
    delete_schedule = _in_thread(Client.delete_schedule)
    subscribe = _in_thread(Client.subscribe)
    unsubscribe = _in_thread(Client.unsubscribe)
    send_batch = _in_thread(Client.send_batch)
    publish = _in_thread(Client.publish)
    publish_batch = _in_thread(Client.publish_batch)
    ack = _in_thread(Client.ack)
    nack = _in_thread(Client.nack)
    release = _in_thread(Client.release)
    postpone = _in_thread(Client.postpone)
    fail = _in_thread(Client.fail)
    discard = _in_thread(Client.discard)
    settle_batch = _in_thread(Client.settle_batch)
    ack_and_send = _in_thread(Client.ack_and_send)
    ack_and_publish = _in_thread(Client.ack_and_publish)
    renew = _in_thread(Client.renew)

    async def _send(self, queue: str, payload: Payload, *, timeout: float | None = None, **fields: Any) -> Sent:
        client = self.sync
        to, message = client._requests.to_queue(queue), Message(payload, **fields)
        can_share = fits_shared_request(to, message) and not is_instrumented(client._transport.pool)
        if client._middleware or not can_share:  # middleware may block
            return await self._send_in_thread(to, message, timeout=timeout)
        end = _end(timeout)
        send = SharedSend(client._transport, client._requests, to, message, end)
        await send.wait()
        late = OutcomeUnknown if send.history.unknown else Unavailable
        return send.outcome() or await self._run(lambda: run(send.alone()), end, late(NOT_SENT))

    send = _declared_as(Client.send, _send)
    _send_in_thread = _in_thread(Client._send)

    async def _run[T](self, function: Callable[[], T], end: float, late: Error) -> T:
        """Calls a function in a thread. It raises `late` if there is none before `end`."""
        gone = threading.Event()

        def run() -> T:
            caller_gone.set(gone)
            return function()

        queued = self._executor().submit(contextvars.copy_context().run, run)
        result = asyncio.wrap_future(queued)
        try:
            await asyncio.wait([result], timeout=end - time.monotonic() if end < math.inf else None)
            if queued.cancel():
                raise late
            return await result
        finally:
            gone.set()
            result.cancel()

    def _executor(self) -> ThreadPoolExecutor:
        """An outage would fill the loop's default executor, on which the application's DNS lookups depend."""
        if os.getpid() not in self._executors:
            self._executors[os.getpid()] = ThreadPoolExecutor(MAX_THREADS, "spoolraft-call")
        return self._executors[os.getpid()]

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes idle connections and ends idle threads."""
        self._executors.pop(os.getpid(), None)  # its threads end once it is unreferenced and their calls are over
        self.sync.close()

    async def receive(
        self, queue: str, *, wait: float = 20, lease: float | None = None, timeout: float | None = None
    ) -> Delivery | None:
        """Leases the next message, or returns None if none is delivered within `wait`, which is at most 60."""
        return next(iter(await self.receive_batch(queue, 1, wait=wait, lease=lease, timeout=timeout)), None)

    async def receive_batch(
        self,
        queue: str,
        count: int,
        *,
        wait: float = 20,
        lease: float | None = None,
        per_group: int = 1,
        timeout: float | None = None,
    ) -> list[Delivery]:
        """Leases up to `count` messages."""
        received: Future[list[Delivery]] = Future()
        received.set_running_or_notify_cancel()  # a cancellation must not discard the result

        def poll() -> None:
            try:
                received.set_result(
                    self.sync.receive_batch(queue, count, wait=wait, lease=lease, per_group=per_group, timeout=timeout)
                )
            except BaseException as e:
                received.set_exception(e)

        def release(_: object) -> None:
            if not received.exception() and received.result():
                self._executor().submit(self._release_all, received.result())

        # A long poll has its own thread, so that it delays neither other calls nor the exit of the process.
        start_thread("receive", functools.partial(contextvars.copy_context().run, poll))
        try:
            return await asyncio.wrap_future(received)
        except asyncio.CancelledError:
            received.add_done_callback(release)
            raise

    def _release_all(self, deliveries: list[Delivery]) -> None:
        try:
            self.sync.settle_batch(Settlement(delivery, "release") for delivery in deliveries)
        except Error as e:
            warn("the messages of a cancelled receive may stay leased until their leases expire: %s", e)
