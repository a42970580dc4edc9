"""The client for asyncio programs. It runs the steps of a Client's calls, so both follow the same rules."""

import functools
import inspect
import math
import time
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Concatenate, Literal

from ._async_steps import ThreadForEachStep, Threads, run_on_loop
from ._client import Client, _end
from ._errors import Error
from ._instrumented import is_instrumented
from ._log import warn
from ._messages import Delivery, Message, Payload, Sent, Settlement, SettleOp
from ._poll import Poll, can_wait_on_loop
from ._process import per_process
from ._requests import Destination
from ._shared_call import SharedCall
from ._status import Status
from ._steps import Steps
from ._writes import AckAndSend, Send, Settle, Write

# Each kind of call has its own threads, so that none waits behind another kind. A "poll" cannot wait on the loop.
type Kind = Literal["call", "lease", "receive", "poll"]


def _new_threads() -> dict[Kind, Threads]:
    return {
        "call": Threads("call"),
        "lease": Threads("lease"),
        "receive": Threads("receive"),
        "poll": Threads("poll", ThreadForEachStep()),
    }


def _awaited[**P, T](
    method: Callable[Concatenate[Client, P], T], kind: Kind = "call"
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    steps_of: Callable[..., Steps[T]] = inspect.unwrap(method)

    @functools.wraps(method)
    async def call(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        def steps_within(left: float | None) -> Steps[T]:
            return steps_of(self.sync, *args, **(kwargs | {"timeout": left} if left else kwargs))

        timeout: Any = kwargs.get("timeout")
        return await self._in_threads(kind, steps_within, timeout)

    return call


def _waiting[**P, T](
    method: Callable[Concatenate[Client, P], T],
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    steps_of: Callable[..., Steps[T]] = inspect.unwrap(method)

    @functools.wraps(method)
    async def call(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await run_on_loop(steps_of(self.sync, *args, **kwargs))

    return call


def _declared_as[**P, T](
    method: Callable[Concatenate[Client, P], T], coroutine: Callable[..., Coroutine[Any, Any, T]]
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    return functools.wraps(method)(coroutine)


def _settling[**P](
    method: Callable[Concatenate[Client, P], None], op: SettleOp
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, None]]:
    async def settle(self: AsyncClient, delivery: Delivery, *, timeout: float | None = None, **options: Any) -> None:
        settlement = Settlement(delivery, op, **options)
        write = Settle(self.sync._requests, settlement)
        if not write.may_share or is_instrumented(self.sync._transport.pool):
            return await self._in_threads("lease", functools.partial(self.sync._settle, settlement), timeout)
        with delivery._state.ending():
            await self._share(write, timeout)

    return _declared_as(method, settle)


class AsyncClient:
    """Has the arguments of Client, and its methods as coroutines. `sync` is the Client that makes the requests.

    A cancelled call is not retried, but an attempt that has begun may still take effect. A cancelled receive stops
    polling, and releases whatever it has leased.
    """

    def __init__(self, nodes: str | Sequence[str] | None = None, api_key: str | None = None, **options: Any) -> None:
        self.sync = Client(nodes, api_key, **options)
        self._threads = per_process(_new_threads)

    create_queue = _awaited(Client.create_queue)
    update_queue = _awaited(Client.update_queue)
    get_queue = _awaited(Client.get_queue)
    delete_queue = _awaited(Client.delete_queue)
    purge_queue = _awaited(Client.purge_queue)
    redrive_queue = _awaited(Client.redrive_queue)
    list_tenants = _awaited(Client.list_tenants)
    list_messages = _awaited(Client.list_messages)
    find = _awaited(Client.find)
    inspect = _awaited(Client.inspect)
    status = _awaited(Client.status)
    list_results = _awaited(Client.list_results)
    report = _awaited(Client.report)
    cancel = _awaited(Client.cancel)
    run_now = _awaited(Client.run_now)
    cancel_group = _awaited(Client.cancel_group)
    create_topic = _awaited(Client.create_topic)
    update_topic = _awaited(Client.update_topic)
    get_topic = _awaited(Client.get_topic)
    list_topics = _awaited(Client.list_topics)
    delete_topic = _awaited(Client.delete_topic)
    put_schedule = _awaited(Client.put_schedule)
    get_schedule = _awaited(Client.get_schedule)
    list_schedules = _awaited(Client.list_schedules)
    pause_schedule = _awaited(Client.pause_schedule)
    resume_schedule = _awaited(Client.resume_schedule)
    delete_schedule = _awaited(Client.delete_schedule)
    subscribe = _awaited(Client.subscribe)
    unsubscribe = _awaited(Client.unsubscribe)
    send_batch = _awaited(Client.send_batch)
    publish_batch = _awaited(Client.publish_batch)
    settle_batch = _awaited(Client.settle_batch, "lease")
    renew = _awaited(Client.renew, "lease")

    wait = _waiting(Client.wait)
    wait_all = _waiting(Client.wait_all)

    ack = _settling(Client.ack, "ack")
    nack = _settling(Client.nack, "nack")
    release = _settling(Client.release, "release")
    postpone = _settling(Client.postpone, "postpone")
    fail = _settling(Client.fail, "fail")
    discard = _settling(Client.discard, "discard")

    async def _send(self, queue: str, payload: Payload, *, timeout: float | None = None, **fields: Any) -> Sent:
        return await self._store(self.sync._requests.to_queue(queue), Message(payload, **fields), timeout)

    async def _send_and_wait(
        self, queue: str, payload: Payload, *, timeout: float | None = None, **fields: Any
    ) -> Status:
        end = _end(timeout)
        sent = await self._send(queue, payload, timeout=timeout, **fields)
        return await run_on_loop(self.sync._wait_for_sent(sent, end))

    async def _publish(self, topic: str, payload: Payload, *, timeout: float | None = None, **fields: Any) -> Sent:
        return await self._store(self.sync._requests.to_topic(topic), Message(payload, **fields), timeout)

    async def _ack_and_send(
        self, delivery: Delivery, queue: str, message: Message, *, timeout: float | None = None
    ) -> Sent:
        return await self._pass_on(delivery, self.sync._requests.to_queue(queue), message, timeout)

    async def _ack_and_publish(
        self, delivery: Delivery, topic: str, message: Message, *, timeout: float | None = None
    ) -> Sent:
        return await self._pass_on(delivery, self.sync._requests.to_topic(topic), message, timeout)

    send = _declared_as(Client.send, _send)
    send_and_wait = _declared_as(Client.send_and_wait, _send_and_wait)
    publish = _declared_as(Client.publish, _publish)
    ack_and_send = _declared_as(Client.ack_and_send, _ack_and_send)
    ack_and_publish = _declared_as(Client.ack_and_publish, _ack_and_publish)

    async def _store(self, to: Destination, message: Message, timeout: float | None) -> Sent:
        write = Send(self.sync._requests, to, message)
        if not self._shares_on_loop(write):
            return await self._in_threads("call", functools.partial(self.sync._send, to, message), timeout)
        return await self._share(write, timeout)

    async def _pass_on(self, delivery: Delivery, to: Destination, message: Message, timeout: float | None) -> Sent:
        write = AckAndSend(self.sync._requests, delivery, to, message)
        if not self._shares_on_loop(write):
            steps = functools.partial(self.sync._ack_and_send, delivery, to, message)
            return await self._in_threads("lease", steps, timeout)
        with delivery._state.ending():
            return await self._share(write, timeout)

    def _shares_on_loop(self, write: Write[Sent]) -> bool:
        """Middleware may block, and so needs a thread."""
        return write.may_share and not self.sync._middleware and not is_instrumented(self.sync._transport.pool)

    async def _in_threads[T](
        self, kind: Kind, steps_within: Callable[[float | None], Steps[T]], timeout: float | None
    ) -> T:
        end = _end(timeout)

        def steps() -> Steps[T]:
            left = timeout and max(end - time.monotonic(), math.ulp(0))  # the wait for a thread counts too
            return (yield from steps_within(left))

        return await self._threads()[kind].run(steps(), end)

    async def _share[T](self, write: Write[T], timeout: float | None) -> T:
        end = _end(timeout)
        shared = SharedCall(self.sync._transport, write, end)
        await shared.wait()
        if shared.must_go_alone:
            return await self._threads()["lease" if write.ends_lease else "call"].run(shared.alone(), end)
        return shared.outcome()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes idle connections and ends idle threads."""
        self._threads = per_process(_new_threads)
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
        poll = Poll(waits_on_loop=can_wait_on_loop(self.sync._transport.pool))
        steps = self.sync._receive(queue, count, wait, lease, per_group, timeout, poll)
        threads = self._threads()["receive" if poll.waits_on_loop else "poll"]
        return await threads.run(steps, _end(timeout), poll.cancel, self._release_all)

    def _release_all(self, deliveries: list[Delivery]) -> None:
        try:
            self.sync.settle_batch(Settlement(delivery, "release") for delivery in deliveries)
        except Error as e:
            warn("the messages of a cancelled receive may stay leased until their leases expire: %s", e)
