"""The client for asyncio programs. It runs the steps of a Client's calls, so both follow the same rules."""

import functools
import inspect
import math
import time
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Concatenate, Literal

from ._async_steps import ThreadForEachStep, Threads
from ._client import Client, _end
from ._errors import Error
from ._instrumented import is_instrumented
from ._log import warn
from ._messages import Delivery, Message, Payload, Sent, Settlement
from ._poll import Poll, can_wait_on_loop
from ._process import per_process
from ._shared_send import SharedSend, fits_shared_request
from ._steps import Steps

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
        timeout: Any = kwargs.get("timeout")
        end = _end(timeout)

        def steps() -> Steps[T]:
            if timeout:  # the wait for a thread counts too
                kwargs["timeout"] = max(end - time.monotonic(), math.ulp(0))
            return (yield from steps_of(self.sync, *args, **kwargs))

        return await self._threads()[kind].run(steps(), end)

    return call


def _declared_as[**P, T](
    method: Callable[Concatenate[Client, P], T], coroutine: Callable[..., Coroutine[Any, Any, T]]
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    return functools.wraps(method)(coroutine)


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
    publish = _awaited(Client.publish)
    publish_batch = _awaited(Client.publish_batch)
    ack = _awaited(Client.ack, "lease")
    nack = _awaited(Client.nack, "lease")
    release = _awaited(Client.release, "lease")
    postpone = _awaited(Client.postpone, "lease")
    fail = _awaited(Client.fail, "lease")
    discard = _awaited(Client.discard, "lease")
    settle_batch = _awaited(Client.settle_batch, "lease")
    ack_and_send = _awaited(Client.ack_and_send, "lease")
    ack_and_publish = _awaited(Client.ack_and_publish, "lease")
    renew = _awaited(Client.renew, "lease")

    async def _send(self, queue: str, payload: Payload, *, timeout: float | None = None, **fields: Any) -> Sent:
        client = self.sync
        to, message = client._requests.to_queue(queue), Message(payload, **fields)
        can_share = fits_shared_request(to, message) and not is_instrumented(client._transport.pool)
        if client._middleware or not can_share:  # middleware may block
            return await self._send_in_steps(queue, payload, timeout=timeout, **fields)
        end = _end(timeout)
        send = SharedSend(client._transport, client._requests, to, message, end)
        await send.wait()
        return send.outcome() or await self._threads()["call"].run(send.alone(), end)

    send = _declared_as(Client.send, _send)
    _send_in_steps = _awaited(Client.send)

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
