"""The client."""

import contextlib
import functools
import math
import secrets
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any, Literal, cast

import urllib3

from ._batch import Batch, Item, Outcomes
from ._environment import variable
from ._errors import BatchError, Error, OutcomeUnknown
from ._lease import Receive
from ._messages import (
    Cancellation,
    Delivery,
    Inspected,
    Message,
    Output,
    Payload,
    Sent,
    Settlement,
    check_seconds,
    check_time,
    format_optional_time,
    without_none,
)
from ._middleware import Middleware, Sending, check_middleware, send_one_through, send_through
from ._poll import Poll
from ._process import per_process
from ._requests import MAX_PAGE, Destination, Page, Requests, as_item, fits_headers, flag, losing_only_if, size_of
from ._results import REPORT_FOR, report
from ._shared_call import make_or_share
from ._status import DedupKey, Ref, Status, WaitTimeout, encode_ref, id_of
from ._steps import TICK, Pause, Steps, blocking, caller_gone, run
from ._transport import Failure, History, Pace, Request, Transport
from ._waiter import Waiter, Waiting
from ._writes import AckAndSend, Send, Settle, Write

ABANDON_FOR = 1.0  # limits the cleanup after an interrupted receive
ABANDON_CANCELLED_FOR = 5.0  # nobody waits for the cleanup after a cancelled one, so it can outlast an election
MAX_JOB_PAUSE = 1.0  # between two looks at a running job

_EVERY_TENANT = "every tenant"  # no tenant's name has a space
_EVERY_NAME = "every name"  # nor does a schedule's


class Client:
    """Makes requests to one spool of a cluster, and fails over between its nodes. Share one between threads.

    `nodes`, `api_key` and `spool` default to the variables SPOOLER_API, SPOOLER_KEY and SPOOLER_SPOOL. `timeout` limits
    a silence, and `retry_for` is how long temporary failures are retried. The `timeout` of a method limits the whole
    call, with its retries. All times are in seconds. Unless `prefer_leader` is false, a client that writes through a
    follower looks for the leader among `nodes` in the background and uses it. `middleware` surrounds its sends and the
    handlers of its workers, and the first is the outermost.
    """

    def __init__(
        self,
        nodes: str | Sequence[str] | None = None,
        api_key: str | None = None,
        *,
        spool: str | None = None,
        timeout: float = 10,
        retry_for: float = 60,
        in_order: bool = False,
        prefer_leader: bool = True,
        pool: urllib3.PoolManager | None = None,
        middleware: Sequence[Middleware] = (),
    ) -> None:
        nodes = variable("SPOOLER_API") if nodes is None else nodes
        api_key = variable("SPOOLER_KEY") if api_key is None else api_key
        if not nodes:
            raise ValueError("no API address: pass nodes or set SPOOLER_API")
        if not api_key:
            raise ValueError("no API key: pass api_key or set SPOOLER_KEY")
        if not (api_key.isascii() and api_key.isprintable()) or " " in api_key:
            raise ValueError("the API key contains a space or a special character, probably copied by accident")
        if spool == "":
            raise ValueError("spool must not be empty")
        check_seconds("timeout", timeout)
        check_seconds("retry_for", retry_for, zero=True, infinite=True)
        check_middleware(middleware)
        self._middleware = tuple(middleware)
        nodes = nodes.split(",") if isinstance(nodes, str) else nodes
        self._transport = Transport(
            nodes,
            api_key,
            timeout=timeout,
            retry_for=retry_for,
            in_order=in_order,
            prefer_leader=prefer_leader,
            pool=pool,
        )
        self._requests = Requests(spool or variable("SPOOLER_SPOOL") or "default")
        self._waiter = per_process(functools.partial(Waiter, self._transport, self._requests))

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes idle connections and ends idle threads."""
        self._waiter().close()
        self._transport.close()

    def _call[T](self, request: Request[T], end: float) -> Steps[T]:
        return self._transport.steps(request, Pace(self._transport, end=end))

    @blocking
    def create_queue(
        self, /, queue: str, *, exist_ok: bool = False, timeout: float | None = None, **settings: Any
    ) -> Steps[dict[str, Any]]:
        """Creates a queue. Settings have their names in the HTTP API, such as `maxRetries`.

        With `exist_ok`, an existing queue gets the given settings and keeps its others. If that would delete
        messages or forget deduplication keys, it raises `queue_exists`, and `update_queue` has to force the change.
        """
        end = _end(timeout)
        try:
            request = replace(self._requests.queue("PUT", queue, settings), idempotent=exist_ok)
            return (yield from self._call(request, end))
        except Error as e:
            if e.kind != "queue_exists":
                raise
            if not exist_ok:
                e.message += " To create or update it, pass exist_ok=True."
                raise
            if losses := settings and (yield from self._losses(queue, settings, end)):
                e.message += f" Changing it {', and '.join(losses)}. To accept that, call update_queue with force=True."
                raise
        update = self._requests.queue("PATCH", queue, settings) if settings else self._requests.queue("GET", queue)
        return (yield from self._call(replace(update, idempotent=True), end))

    def _losses(self, queue: str, settings: dict[str, Any], end: float) -> Steps[list[str]]:
        try:
            return (yield from self._call(self._requests.queue_losses(queue, settings), end))
        except Error as e:
            e.message += " The queue exists, and was not changed, because the request for its losses failed."
            e.message += " To change it without that check, call update_queue with force=True."
            raise

    @blocking
    def update_queue(
        self, /, queue: str, *, force: bool = False, timeout: float | None = None, **settings: Any
    ) -> Steps[dict[str, Any]]:
        """Changes the given settings, and removes those that are `None`.

        Without `force`, it raises `would_lose` rather than delete messages or results, or forget deduplication keys.
        """
        return self._call(losing_only_if(force, self._requests.queue("PATCH", queue, settings)), _end(timeout))

    @blocking
    def get_queue(self, queue: str, *, timeout: float | None = None) -> Steps[dict[str, Any]]:
        """Returns a queue with its `settings` and `stats`."""
        return self._call(self._requests.queue("GET", queue), _end(timeout))

    @blocking
    def delete_queue(self, queue: str, *, missing_ok: bool = False, timeout: float | None = None) -> Steps[None]:
        """Deletes a queue with its messages and deduplication keys."""
        return self._delete(self._requests.delete_queue(queue), "queue_not_found" if missing_ok else None, timeout)

    def _delete(self, request: Request[None], accepted_kind: str | None, timeout: float | None) -> Steps[None]:
        """A deletion is safe to retry if the caller accepts the error that a repeat gets."""
        try:
            yield from self._call(replace(request, idempotent=bool(accepted_kind)), _end(timeout))
        except Error as e:
            if e.kind != accepted_kind:
                raise

    @blocking
    def purge_queue(self, queue: str, *, tenant: str = _EVERY_TENANT, timeout: float | None = None) -> Steps[int]:
        """Discards all messages or one tenant's, even leased ones, and returns their number.

        A tenant's purge also removes its kept results, which it does not count. Keys stay.
        """
        job = yield from self._run_job("purge", queue, {"action": "discard"}, tenant, timeout)
        return int(job["done"])

    @blocking
    def redrive_queue(
        self, queue: str, *, tenant: str = _EVERY_TENANT, per_second: int | None = None, timeout: float | None = None
    ) -> Steps[dict[str, Any]]:
        """Moves all dead letters or one tenant's back to the queues that they failed in, and waits for the end.

        The result is the job. Its `done` counts the moved messages, and `skipped` is present if any had to stay.
        """
        order = {"action": "move", "toOrigin": True, "perSecond": per_second}
        return self._run_job("redrive", queue, order, tenant, timeout)

    def _run_job(
        self, name: str, queue: str, order: dict[str, Any], tenant: str, timeout: float | None
    ) -> Steps[dict[str, Any]]:
        if not tenant:  # an unset variable must not select every tenant
            raise ValueError(f"tenant must not be empty or None: omit it to {name} the messages of all tenants")
        selected = None if tenant is _EVERY_TENANT else tenant
        request = self._requests.job(name, queue, {**order, "tenant": selected})
        end = _end(timeout)
        history = History()
        pause = TICK
        while (job := (yield from self._transport.steps(request, Pace(self._transport, end=end), history))) is None:
            history.unknown = True  # the job continues even if a later request fails
            yield Pause(min(time.monotonic() + pause, end))
            pause = min(1.5 * pause, MAX_JOB_PAUSE)
        return job

    @blocking
    def list_tenants(
        self, queue: str, *, limit: int = 100, timeout: float | None = None
    ) -> Steps[list[dict[str, Any]]]:
        """Returns the tenants that have the most waiting messages, largest first. `limit` is at most 1,000."""
        tenants, _ = yield from self._call(self._requests.tenants(queue, limit), _end(timeout))
        return tenants

    @blocking
    def list_messages(
        self,
        queue: str,
        *,
        tenant: str | None = None,
        group: str | None = None,
        state: str | None = None,
        limit: int = 100,
        after: str | None = None,
        handles: bool = False,
        timeout: float | None = None,
    ) -> Steps[list[dict[str, Any]]]:
        """Lists up to 1,000 messages without payloads or leases. For the next page, pass the last id as `after`.

        With `handles`, each has a `handle` for `inspect`, `cancel` and `run_now`. A `group` is that of the `tenant`.
        """
        query = {"tenant": tenant, "group": group, "state": state, "limit": limit, "after": after}
        messages, _ = yield from self._call(
            self._requests.messages(queue, {**query, "handle": flag(handles)}), _end(timeout)
        )
        return messages

    @blocking
    def find(
        self,
        id: str | None = None,
        *,
        dedup_key: str | None = None,
        handles: bool = False,
        timeout: float | None = None,
    ) -> Steps[dict[str, Any]]:
        """Searches the spool for a message, follows it through its moves, and says how it ended.

        It takes a message id, a stable id or a publish id, or a key whose window has not ended.

        The result's `items` has an entry for each queue that a message has been in. One whose `state` is "gone" has
        `ended`, unless the server no longer knows. `publishes` has the publishes with the id or key. If one
        has lost copies, they are in `lostCopies`, and `otherCopiesAcked` is present if no loss can be missing. With
        `handles`, a message that is still stored has a `handle`.
        """
        if (id is None) == (dedup_key is None):
            raise ValueError("pass either id or dedup_key")
        return self._call(self._requests.find(id, dedup_key, handles), _end(timeout))

    @blocking
    def inspect(self, handle: str, *, timeout: float | None = None) -> Steps[Inspected]:
        """Reads a stored message without leasing it. After the error `stale_token`, look for the message again."""
        return self._call(self._requests.inspect(handle), _end(timeout))

    @blocking
    def cancel(self, handle: str | Sent, *, timeout: float | None = None) -> Steps[Status | None]:
        """Discards a stored message, even a leased one, whose worker notices that within five seconds.

        Given an id, a result token or a Sent, it returns the Status, without the progress. A message that has
        ended stays as it is, so check `state`. Given a handle, it returns None. If a response is then lost, the retry
        gets `stale_token` and raises OutcomeUnknown, and `find` tells what happened.
        """
        if isinstance(handle, DedupKey):
            raise TypeError("cancel takes no DedupKey; pass the id of its status instead")
        if id := id_of(handle):
            return self._call(self._requests.cancel(id), _end(timeout))
        return self._call(self._requests.discard_by_handle(cast(str, handle)), _end(timeout))

    @blocking
    def run_now(self, handle: str, *, timeout: float | None = None) -> Steps[None]:
        """Ends a message's backoff, delay or wait for its delivery time. It keeps its retry count."""
        return self._call(self._requests.run_now(handle), _end(timeout))

    @blocking
    def cancel_group(
        self, queue: str, group: str, *, tenant: str | None = None, timeout: float | None = None
    ) -> Steps[Cancellation]:
        """Discards the messages of a group that are not leased, including delayed and failed ones.

        A group belongs to its tenant, so pass the `tenant` with which the messages were sent.

        It lists the group once and discards by handle, so its retries cannot remove a later send. Another call lists
        the group again, and is therefore a new cancellation.
        """
        if not group:  # without the filter, the listing would have every message
            raise ValueError("group must not be empty")
        query = {"tenant": tenant, "group": group, "handle": "true", "limit": MAX_PAGE}
        end, result = _end(timeout), Cancellation()
        listed = yield from self._list(lambda after: self._requests.messages(queue, {**query, "after": after}), end)
        history = History()
        for message in reversed(listed):  # discarding a group's first message would make the next one deliverable
            if message["state"] == "pending":
                result.running.append(message["id"])
                continue
            request = self._requests.discard_by_handle(message["handle"])
            try:
                yield from self._transport.steps(request, Pace(self._transport, end=end), history)
            except Error as e:
                if e.kind != "stale_token":
                    raise
                result.changed.append(message["id"])
            else:
                result.cancelled.append(message["id"])
                history.unknown = True  # the cancellation has taken effect in part, even if a later request fails
        return result

    @blocking
    def create_topic(self, /, topic: str, *, timeout: float | None = None, **settings: Any) -> Steps[dict[str, Any]]:
        """Creates a topic, or accepts an existing one with equal settings."""
        return self._call(self._requests.topic("PUT", topic, settings), _end(timeout))

    @blocking
    def update_topic(
        self, /, topic: str, *, force: bool = False, timeout: float | None = None, **settings: Any
    ) -> Steps[dict[str, Any]]:
        """Changes the given settings. Without `force`, it raises `would_lose` rather than forget deduplication keys."""
        return self._call(losing_only_if(force, self._requests.topic("PATCH", topic, settings)), _end(timeout))

    @blocking
    def get_topic(self, topic: str, *, timeout: float | None = None) -> Steps[dict[str, Any]]:
        """Returns a topic with its `settings`, `stats` and `subscriptions`."""
        return self._call(self._requests.topic("GET", topic), _end(timeout))

    @blocking
    def list_topics(self, *, timeout: float | None = None) -> Steps[list[dict[str, Any]]]:
        """Returns all topics by name, without their subscriptions."""
        return self._list(self._requests.topics, _end(timeout))

    def _list(self, request: Callable[[str | None], Request[Page]], end: float) -> Steps[list[dict[str, Any]]]:
        items, after = yield from self._call(request(None), end)
        while after:
            page, after = yield from self._call(request(after), end)
            items += page
        return items

    @blocking
    def delete_topic(self, topic: str, *, missing_ok: bool = False, timeout: float | None = None) -> Steps[None]:
        """Deletes a topic with its subscriptions and deduplication keys. Its copies stay in their queues."""
        return self._delete(self._requests.delete_topic(topic), "topic_not_found" if missing_ok else None, timeout)

    @blocking
    def subscribe(
        self,
        topic: str,
        queue: str,
        *,
        filter: Mapping[str, Any] | None = None,
        filter_on: Literal["attributes", "payload"] | None = None,
        sns_envelope: bool | None = None,
        dead_letter_queue: str | None = None,
        unordered: bool | None = None,
        remove_filter: bool = False,
        replace: bool = False,
        timeout: float | None = None,
    ) -> Steps[dict[str, Any]]:
        """Copies later publishes that match `filter` to a queue. It replaces that queue's earlier subscription.

        It fails rather than remove an option that you omit, unless `replace` is true. `remove_filter` allows that
        only for the filter.
        """
        if not isinstance(filter, Mapping | None):
            raise TypeError(f"filter must be a mapping, not {type(filter).__name__}")
        fields = {
            "filter": dict(filter) if filter else None,
            "filterOn": filter_on,
            "snsEnvelope": sns_envelope,
            "deadLetterQueue": dead_letter_queue,
            "unordered": unordered,
        }
        request = self._requests.subscribe(topic, queue, without_none(fields), remove_filter=remove_filter or replace)
        return self._call(losing_only_if(replace, request), _end(timeout))

    @blocking
    def unsubscribe(
        self, topic: str, queue: str, *, missing_ok: bool = False, timeout: float | None = None
    ) -> Steps[None]:
        """Stops copying a topic's messages to a queue. The queue keeps the copies that it has."""
        request = self._requests.unsubscribe(topic, queue)
        return self._delete(request, "subscription_not_found" if missing_ok else None, timeout)

    @blocking
    def put_schedule(
        self,
        name: str,
        payload: Payload = b"",
        *,
        cron: str | None = None,
        time_zone: str | None = None,
        every: float | None = None,
        start_at: datetime | None = None,
        end_at: datetime | None = None,
        queue: str | None = None,
        topic: str | None = None,
        missed: Literal["latest", "all", "skip"] | None = None,
        delay: float | None = None,
        priority: int | None = None,
        attributes: Mapping[str, str] | None = None,
        group: str | None = None,
        tenant: str | None = None,
        replace: bool = False,
        timeout: float | None = None,
    ) -> Steps[dict[str, Any]]:
        """Makes the cluster send a message to `queue` or `topic` at each tick of `cron`, or `every` so many seconds.

        It ticks from `start_at` on, from which an interval counts, and only before `end_at`. Both need a time zone.
        An equal schedule is left unchanged and a pause stays in effect, so call it at every start.
        It raises `would_lose` rather than remove a setting that you omit, unless `replace` is true.
        """
        check_seconds("every", every)
        if every is not None and every != int(every):
            raise ValueError(f"every must be a whole number of seconds, not {every!r}")
        check_time("start_at", start_at)
        check_time("end_at", end_at)
        period = {"startAt": format_optional_time(start_at), "endAt": format_optional_time(end_at)}
        timing = {"cron": cron, "timeZone": time_zone, "everySeconds": every and int(every), "missed": missed}
        message = Message(
            payload, delay=delay or 0, priority=priority or 0, attributes=attributes, group=group, tenant=tenant
        )
        explicit = {"delaySeconds": delay, "priority": priority, "attributes": attributes}
        given = {field: value for field, value in explicit.items() if not value}  # A message omits empty values.
        fields = {**timing, **period, **given, "queue": queue, "topic": topic}
        request = self._requests.put_schedule(name, fields, message)
        return self._call(losing_only_if(replace, request), _end(timeout))

    @blocking
    def get_schedule(self, name: str, *, timeout: float | None = None) -> Steps[dict[str, Any]]:
        """Returns a schedule with its `state`, `lastTick` and `nextTicks`."""
        return self._call(self._requests.schedule(name), _end(timeout))

    @blocking
    def list_schedules(
        self, *, prefix: str = _EVERY_NAME, tenant: str = _EVERY_TENANT, timeout: float | None = None
    ) -> Steps[list[dict[str, Any]]]:
        """Returns the schedules by name: all, or those whose names have a `prefix`, or those of a `tenant`."""
        if not tenant:  # an unset variable must not select every tenant's schedules
            raise ValueError("tenant must not be empty or None: omit it to list the schedules of all tenants")
        if not prefix:
            raise ValueError("prefix must not be empty or None: omit it to list the schedules with any name")
        beginning = None if prefix is _EVERY_NAME else prefix
        selected = None if tenant is _EVERY_TENANT else tenant
        return self._list(lambda after: self._requests.schedules(beginning, selected, after), _end(timeout))

    @blocking
    def pause_schedule(self, name: str, *, timeout: float | None = None) -> Steps[dict[str, Any]]:
        """Stops a schedule until it is resumed. It stores no message after this has returned."""
        return self._call(self._requests.change_schedule(name, "pause"), _end(timeout))

    @blocking
    def resume_schedule(self, name: str, *, timeout: float | None = None) -> Steps[dict[str, Any]]:
        """Ends a pause, without sending the ticks that fell into it. Those that were due before it are sent."""
        return self._call(self._requests.change_schedule(name, "resume"), _end(timeout))

    @blocking
    def delete_schedule(self, name: str, *, missing_ok: bool = False, timeout: float | None = None) -> Steps[None]:
        """Deletes a schedule, which stores no message after that. Those that it has sent stay in their queues."""
        return self._delete(self._requests.delete_schedule(name), "schedule_not_found" if missing_ok else None, timeout)

    @blocking
    def send(
        self,
        queue: str,
        payload: Payload,
        *,
        dedup_key: str | None = None,
        delay: float = 0,
        deliver_at: datetime | None = None,
        priority: int = 0,
        attributes: Mapping[str, str] | None = None,
        group: str | None = None,
        traceparent: str | None = None,
        tenant: str | None = None,
        timeout: float | None = None,
    ) -> Steps[Sent]:
        """Stores a message once, and retries until the outcome is known. A `dedup_key` also covers a repeated call."""
        message = Message(payload, dedup_key, delay, attributes, group, traceparent, tenant, deliver_at, priority)
        return self._send(self._requests.to_queue(queue), message, timeout)

    @blocking
    def send_and_wait(
        self,
        queue: str,
        payload: Payload,
        *,
        dedup_key: str | None = None,
        delay: float = 0,
        deliver_at: datetime | None = None,
        priority: int = 0,
        attributes: Mapping[str, str] | None = None,
        group: str | None = None,
        traceparent: str | None = None,
        tenant: str | None = None,
        timeout: float | None = None,
    ) -> Steps[Status]:
        """Calls `send` and then `wait`. A repeat with the same `dedup_key` gets the first call's result."""
        message = Message(payload, dedup_key, delay, attributes, group, traceparent, tenant, deliver_at, priority)
        end = _end(timeout)
        sent = yield from self._send(self._requests.to_queue(queue), message, timeout)
        return (yield from self._wait_for_sent(sent, end))

    def _wait_for_sent(self, sent: Sent, end: float) -> Steps[Status]:
        try:
            return (yield from self._wait(sent, end))
        except Error as e:
            message = f"The message {sent.id} is stored, but the wait for it failed. {e.message}"
            raise OutcomeUnknown(message, e.status, e.kind, {"id": sent.id}) from e

    @blocking
    def wait(self, ref: Ref, *, timeout: float | None = None) -> Steps[Status]:
        """Waits until a message has succeeded, and raises Unsuccessful if it ends in any other way.

        `ref` is an id, a stable id, a result token, a Sent or a DedupKey. The queue needs `resultRetentionSeconds`.
        The wait outlasts outages. After `timeout`, it raises WaitTimeout and leaves the message alone.
        """
        return self._wait(ref, _end(timeout))

    def _wait(self, ref: Ref, end: float) -> Steps[Status]:
        waiting = Waiting(self._waiter(), [ref], "any", end)
        yield waiting
        if not (statuses := waiting.statuses()):
            name = ref.id if isinstance(ref, Sent) else ref
            raise _timed_out(f"the message {name}, which was left alone", "wait", waiting.refs()[0])
        statuses[0].raise_if_unsuccessful()
        return statuses[0]

    @blocking
    def wait_all(self, refs: Iterable[Ref], *, timeout: float | None = None) -> Steps[list[Status]]:
        """Waits until any number of messages have ended, and returns their statuses in order, whatever the endings."""
        listed = list(refs)
        waiting = Waiting(self._waiter(), listed, "all", _end(timeout))
        yield waiting
        if len(statuses := waiting.statuses()) < len(listed):
            raise _timed_out(f"{len(listed)} messages, which were left alone", "wait_all", waiting.refs())
        return statuses

    @blocking
    def status(self, ref: Ref, *, timeout: float | None = None) -> Steps[Status]:
        """Returns a message's status, with its progress or its result, without waiting."""
        [outcome] = yield from self._call(self._requests.wait([encode_ref(ref)], 0, "all"), _end(timeout))
        if isinstance(outcome, Failure):
            raise outcome.error
        return cast(Status, outcome)

    @blocking
    def list_results(
        self,
        queue: str,
        *,
        tenant: str | None = None,
        group: str | None = None,
        state: str | None = None,
        limit: int = 100,
        timeout: float | None = None,
    ) -> Steps[list[dict[str, Any]]]:
        """Lists up to `limit` finished messages, newest first, without their results."""
        end = _end(timeout)
        query = {"tenant": tenant, "group": group, "state": state, "limit": min(limit, MAX_PAGE)}
        items, after = yield from self._call(self._requests.results(queue, query), end)
        while after and len(items) < limit:
            page, after = yield from self._call(self._requests.results(queue, {**query, "after": after}), end)
            items += page
        return items[:limit]

    @blocking
    def publish(
        self,
        topic: str,
        payload: Payload,
        *,
        dedup_key: str | None = None,
        delay: float = 0,
        deliver_at: datetime | None = None,
        priority: int = 0,
        attributes: Mapping[str, str] | None = None,
        group: str | None = None,
        traceparent: str | None = None,
        tenant: str | None = None,
        timeout: float | None = None,
    ) -> Steps[Sent]:
        """Atomically stores a copy in every subscribed queue whose filter matches. It is retried like `send`.

        A topic without an active subscription refuses it with the kind "no_subscription".
        """
        message = Message(payload, dedup_key, delay, attributes, group, traceparent, tenant, deliver_at, priority)
        return self._send(self._requests.to_topic(topic), message, timeout)

    def _send(self, to: Destination, message: Message, timeout: float | None) -> Steps[Sent]:
        return self._wrap_send(to, message, lambda final: self._send_one(to, final, timeout))

    def _wrap_send(self, to: Destination, message: Message, send: Callable[[Message], Steps[Sent]]) -> Steps[Sent]:
        """Calls `send` inside the middleware. Without any, it adds no generator, which would slow every send."""
        if not self._middleware:
            return send(message)
        return send_one_through(self._middleware, Sending(to.operation, to.name, [message]), send)

    def _send_one(self, to: Destination, message: Message, timeout: float | None) -> Steps[Sent]:
        if fits_headers(message):
            return make_or_share(self._transport, Send(self._requests, to, message), _end(timeout))
        return self._send_as_batch(to, message, timeout)

    def _send_as_batch(self, to: Destination, message: Message, timeout: float | None) -> Steps[Sent]:
        [result] = yield from self._send_batch(to, [message], _end(timeout))
        if isinstance(result, Error):
            raise result
        return result

    @blocking
    def send_batch(self, queue: str, messages: Iterable[Message], *, timeout: float | None = None) -> Steps[list[Sent]]:
        """Stores any number of messages, each as `send` would. If any fails, it raises BatchError."""
        return self._send_all(self._requests.to_queue(queue), messages, timeout)

    @blocking
    def publish_batch(
        self, topic: str, messages: Iterable[Message], *, timeout: float | None = None
    ) -> Steps[list[Sent]]:
        """Publishes any number of messages, each as `publish` would. If any fails, it raises BatchError."""
        return self._send_all(self._requests.to_topic(topic), messages, timeout)

    def _send_all(self, to: Destination, messages: Iterable[Message], timeout: float | None) -> Steps[list[Sent]]:
        def send(final: list[Message]) -> Steps[list[Sent]]:
            results = yield from self._send_batch(to, final, end)
            return _all_sent(results)

        sending = Sending(to.operation, to.name, list(messages))
        for message in sending.messages:
            if not isinstance(message, Message):
                raise TypeError(f"each item must be a Message, such as Message(payload), not {type(message).__name__}")
        end = _end(timeout)
        return send_through(self._middleware, sending, send)

    def _send_batch(self, to: Destination, messages: Sequence[Message], end: float) -> Steps[list[Sent | Error]]:
        def request(part: Sequence[Item]) -> Request[Outcomes]:
            return self._requests.send_batch(to, [messages[item.index] for item in part])

        items = [
            Item(i, size_of(m), bool(m.dedup_key), (m.tenant, m.group) if m.group else None)
            for i, m in enumerate(messages)
        ]
        batch = Batch(self._transport, request, lambda: Pace(self._transport, end=end), stores=True)
        yield from batch.steps(items)
        return [item.result for item in items]

    @blocking
    def receive(
        self, queue: str, *, wait: float = 20, lease: float | None = None, timeout: float | None = None
    ) -> Steps[Delivery | None]:
        """Leases the next message, or returns None if none is delivered within `wait`, which is at most 60."""
        deliveries = yield from self._receive(queue, 1, wait, lease, 1, timeout)
        return next(iter(deliveries), None)

    @blocking
    def receive_batch(
        self,
        queue: str,
        count: int,
        *,
        wait: float = 20,
        lease: float | None = None,
        per_group: int = 1,
        timeout: float | None = None,
    ) -> Steps[list[Delivery]]:
        """Leases up to `count` messages. If a response is lost, the retry returns the same leases.

        It waits out the queue's rate limit within `wait`. The `timeout` is in addition to `wait`.
        """
        return self._receive(queue, count, wait, lease, per_group, timeout)

    def _receive(
        self,
        queue: str,
        count: int,
        wait: float,
        lease: float | None,
        per_group: int,
        timeout: float | None,
        poll: Poll | None = None,
    ) -> Steps[list[Delivery]]:
        check_seconds("wait", wait, zero=True)
        check_seconds("lease", lease)
        wait_end, end = time.monotonic() + wait, _end(timeout) + (wait and wait + 1)  # a poll lasts whole seconds
        while True:
            key = secrets.token_hex(16)
            request = self._requests.receive(queue, key, count, wait, lease, per_group)
            receive = Receive(self._transport, self._requests, replace(request, poll=poll))
            try:
                return (yield from receive.steps(Pace(self._transport, end=end)))
            except Error as e:
                if e.kind == "rate_limited":
                    yield Pause(min(time.monotonic() + (e.retry_after or 1), wait_end))
                    if time.monotonic() >= wait_end:
                        return []
                elif e.kind != "receive_key_spent":
                    if poll and poll.cancelled_at and isinstance(e, OutcomeUnknown):
                        self._try_to_abandon(queue, key, poll.cancelled_at + ABANDON_CANCELLED_FOR)
                    elif receive.granted:
                        self._try_to_abandon(queue, key, time.monotonic() + ABANDON_FOR)
                    raise
                wait = max(wait_end - time.monotonic(), 0)
            except KeyboardInterrupt, SystemExit:
                self._try_to_abandon(queue, key, time.monotonic() + ABANDON_FOR)
                raise

    def _try_to_abandon(self, queue: str, key: str, deadline: float) -> None:
        with caller_gone.set(None), contextlib.suppress(Error):  # after an error, the leases expire
            self._abandon_receive(queue, key, deadline, ABANDON_FOR)

    def _abandon_receive(self, queue: str, key: str, deadline: float, timeout: float) -> None:
        """Releases whatever was leased under a receive key."""
        pace = Pace(self._transport, lambda: deadline, timeout, end=deadline + timeout)
        request = self._requests.leases_of(self._requests.receive(queue, key, 1, 0))
        try:
            deliveries = self._transport.call(request, pace)
            run(self._settle_batch([Settlement(d, "release") for d in deliveries], deadline + timeout, timeout))
        except Error as e:
            if e.kind not in ("receive_key_spent", "rate_limited"):
                raise

    @blocking
    def report(self, delivery: Delivery, progress: Output, *, timeout: float | None = None) -> Steps[None]:
        """Stores the progress of a leased message, in place of its last report.

        It raises Cancelled if the lease has ended. If the cluster is down or full, it only logs a warning, after
        `timeout` or three seconds.
        """
        return self._report(delivery, progress, timeout)

    def _report(self, delivery: Delivery, progress: Output, timeout: float | None = None) -> Steps[None]:
        end = _end(REPORT_FOR if timeout is None else timeout)
        return report(self._transport, self._requests, delivery, progress, end)

    @blocking
    def ack(self, delivery: Delivery, *, result: Output | None = None, timeout: float | None = None) -> Steps[None]:
        """Removes a processed message, and atomically stores its `result`. That needs a queue that keeps results."""
        return self._settle(Settlement(delivery, "ack", result=result), timeout)

    @blocking
    def nack(
        self, delivery: Delivery, *, reason: str | None = None, delay: float | None = None, timeout: float | None = None
    ) -> Steps[None]:
        """Retries a message, or fails it if it has no retries left. `delay` overrides the queue's backoff."""
        return self._settle(Settlement(delivery, "nack", delay, reason), timeout)

    @blocking
    def release(self, delivery: Delivery, *, delay: float | None = None, timeout: float | None = None) -> Steps[None]:
        """Returns a message to its queue without counting a retry."""
        return self._settle(Settlement(delivery, "release", delay), timeout)

    @blocking
    def postpone(
        self, delivery: Delivery, *, reason: str | None = None, delay: float | None = None, timeout: float | None = None
    ) -> Steps[None]:
        """Works like `release`, but stores the reason and does not restart the message's retention.

        If the queue has a retention, the message moves to the dead-letter queue, if there is one, when that ends.
        """
        return self._settle(Settlement(delivery, "postpone", delay, reason), timeout)

    @blocking
    def fail(self, delivery: Delivery, *, reason: str | None = None, timeout: float | None = None) -> Steps[None]:
        """Fails a message without further retries."""
        return self._settle(Settlement(delivery, "fail", reason=reason), timeout)

    @blocking
    def discard(self, delivery: Delivery, *, timeout: float | None = None) -> Steps[None]:
        """Removes a message that was not processed."""
        return self._settle(Settlement(delivery, "discard"), timeout)

    def _settle(self, settlement: Settlement, timeout: float | None) -> Steps[None]:
        yield from self._end_lease(settlement.delivery, Settle(self._requests, settlement), timeout)

    def _end_lease[T](self, delivery: Delivery, write: Write[T], timeout: float | None) -> Steps[T]:
        with delivery._state.ending():
            return (yield from make_or_share(self._transport, write, _end(timeout)))

    @blocking
    def settle_batch(self, settlements: Iterable[Settlement], *, timeout: float | None = None) -> Steps[None]:
        """Settles any number of deliveries. If any fails, it raises BatchError."""
        return self._settle_batch(list(settlements), _end(timeout))

    def _settle_batch(
        self, listed: Sequence[Settlement], end: float, first_timeout: float | None = None
    ) -> Steps[None]:
        def request(part: Sequence[Item]) -> Request[Outcomes]:
            settlements = [listed[item.index] for item in part]
            if len(part) == 1 and part[0].size:  # in base64, the result might not fit into a request
                return as_item(self._requests.settle(settlements[0]))
            return self._requests.settle_batch(settlements)

        items = [Item(i, s.size) for i, s in enumerate(listed)]
        states = [s.delivery._state for s in listed]
        with contextlib.ExitStack() as in_flight:
            for state in states:
                in_flight.enter_context(state.settling())
            batch = Batch(self._transport, request, lambda: Pace(self._transport, None, first_timeout, end=end))
            yield from batch.steps(items)
            errors = [item.result if isinstance(item.result, Error) else None for item in items]
            for state, error in zip(states, errors, strict=True):
                state.settled |= error is None
        for state, error in zip(states, errors, strict=True):
            if error:
                state.note(error)
        _raise_failures(errors)

    @blocking
    def ack_and_send(
        self, delivery: Delivery, queue: str, message: Message, *, timeout: float | None = None
    ) -> Steps[Sent]:
        """Atomically acks a delivery and stores a message. It is safe to retry even without a deduplication key."""
        return self._ack_and_send(delivery, self._requests.to_queue(queue), message, timeout)

    @blocking
    def ack_and_publish(
        self, delivery: Delivery, topic: str, message: Message, *, timeout: float | None = None
    ) -> Steps[Sent]:
        """Atomically acks a delivery and publishes a message. It is safe to retry even without a deduplication key."""
        return self._ack_and_send(delivery, self._requests.to_topic(topic), message, timeout)

    def _ack_and_send(
        self, delivery: Delivery, to: Destination, message: Message, timeout: float | None
    ) -> Steps[Sent]:
        def send(final: Message) -> Steps[Sent]:
            return self._end_lease(delivery, AckAndSend(self._requests, delivery, to, final), timeout)

        return self._wrap_send(to, message, send)

    @blocking
    def renew(self, delivery: Delivery, *, lease: float | None = None, timeout: float | None = None) -> Steps[None]:
        """Restarts a lease, for `lease` seconds or the queue's lease timeout."""
        check_seconds("lease", lease)
        try:
            delivery._state.deadline = yield from self._call(self._requests.renew(delivery, lease), _end(timeout))
        except Error as e:
            delivery._state.note(e)
            raise


def _end(timeout: float | None) -> float:
    """Returns when a call that starts now must be over, on the monotonic clock."""
    check_seconds("timeout", timeout, infinite=True)
    return time.monotonic() + (timeout or math.inf)


def _timed_out(subject: str, method: str, ref: Ref | list[Ref]) -> WaitTimeout:
    error = WaitTimeout(f"The time ran out while waiting for {subject}. To resume, pass this error's ref to {method}.")
    error.ref = ref
    return error


def _all_sent(results: Sequence[Sent | Error]) -> list[Sent]:
    _raise_failures(results)
    return [result for result in results if isinstance(result, Sent)]


def _raise_failures(results: Sequence[Sent | Error | None]) -> None:
    if errors := [result for result in results if isinstance(result, Error)]:
        message = f"{len(errors)} of {len(results)} items of the batch failed. First error: {errors[0]}"
        raise BatchError(message, results) from errors[0]
