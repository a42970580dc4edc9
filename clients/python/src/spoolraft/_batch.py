"""Batches: splitting them into requests, and retrying single items."""

import math
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from ._calls import SendCall
from ._errors import Error, Refused, Unavailable
from ._messages import Json
from ._sharer import MAX_ITEMS
from ._steps import Steps
from ._transport import Failure, History, Pace, Request, Response, Transport, error_of, may_retry

ITEM_WEIGHT = 128  # stands for the bytes that an item takes beside its payload and attributes
NOT_SENT = "Not sent, because an earlier request of the batch failed"

Outcomes = list[Any]  # the result of each item, or its Failure


type GroupKey = tuple[str | None, str]  # the tenant, and the name of one of its groups


@dataclass(eq=False)
class Item:
    """What a batch needs to know about an item, and what became of it."""

    index: int
    size: int = 0
    idempotent: bool = True
    ordered_group: GroupKey | None = None
    result: Any = None  # or its Error
    history: History = field(default_factory=History)
    attempted: bool = False  # `result` comes from a request

    def join_attempt(self) -> bool:
        """Is called before each attempt, and reports whether anyone still wants the item."""
        return True


def failed_item(status: int, fields: Json, *, repeatable: bool) -> Failure:
    failure = Failure(error_of(status, fields, fields.get("retryAfterSeconds", 0)))
    failure.receipt = repeatable
    return failure


def read_outcomes(response: Response, count: int, *, repeatable: bool = False) -> Outcomes:
    """Reads the response to a batch in JSON."""
    items = response.json()["items"]
    if len(items) != count:
        raise ValueError("the response has the wrong number of items")
    return [
        item if item["status"] < 300 else failed_item(item["status"], item, repeatable=repeatable) for item in items
    ]


class Batch:
    """Runs items in as many requests as they need, and stores the result in each item."""

    def __init__(
        self,
        transport: Transport,
        request: Callable[[Sequence[Item]], Request[Outcomes]],
        new_pace: Callable[[], Pace],
        *,
        stores: bool = False,
    ) -> None:
        """`stores` marks items as messages."""
        self._stores = stores
        self._new_pace = new_pace
        self._transport = transport
        self._request = request
        self._failed_groups: set[GroupKey | None] = set()

    def steps(self, items: Sequence[Item]) -> Steps[None]:
        start, outage = 0, None
        while start < len(items) and outage is None:
            part = self._fitting(items[start : start + MAX_ITEMS], self._transport.batch_bytes.size)
            start += len(part)
            with self._transport.send_call(stores=self._stores, keyed=all(item.idempotent for item in part)) as send:
                outage = yield from self.one_call(part, send)
        for item in items[start:]:
            item.result = Unavailable(f"{NOT_SENT}: {outage}")

    def _fitting(self, items: Sequence[Item], limit: float) -> Sequence[Item]:
        """Returns the leading items that fit into `limit` bytes and pass the proxy, and always at least one."""
        size = 0
        for count, item in enumerate(items):
            size += item.size
            if count and (size > limit or size + (count + 1) * ITEM_WEIGHT > self._transport.proxy_limit):
                return items[:count]
        return items

    def _without_failed_groups(self, items: Sequence[Item]) -> list[Item]:
        if not self._failed_groups:
            return list(items)
        for item in items:
            if item.ordered_group in self._failed_groups and not item.attempted:
                message = "Not sent, because an earlier message of its group failed. Send that message first."
                item.result = Refused(message, 409, "predecessor_failed")
        return [item for item in items if item.ordered_group not in self._failed_groups]

    def one_call(
        self,
        part: Sequence[Item],
        send: SendCall | None,
        on_progress: Callable[[Sequence[Item]], None] = lambda _: None,
    ) -> Steps[Error | None]:
        """Runs items under one name. After each attempt, `on_progress` gets those that are not finished, if any.

        It returns an error if it gave up on a cluster that accepts no requests.
        """
        transport, pending, pace = self._transport, self._without_failed_groups(part), self._new_pace()
        while pending := [item for item in pending if item.join_attempt()]:
            # A request that has failed may have been too large for the link.
            sent = self._fitting(pending, math.inf if pace.attempts == 1 else transport.batch_bytes.size)
            positions = [item.index - part[0].index for item in sent]
            outcomes, whole = yield from self._attempt(sent, pace, send, positions)
            if whole and whole.too_large_for_proxy and len(sent) > 1:
                weight = sum(item.size + ITEM_WEIGHT for item in sent)
                transport.proxy_limit = min(transport.proxy_limit, weight / 2)
                continue
            repeat, last = self._record(sent, outcomes, pace, send)
            rest = self._without_failed_groups(pending[len(sent) :])
            late = pace.over and any(item.history.unknown for item in rest)  # it could miss the deduplication window
            pending = repeat + rest
            if pending:
                on_progress(pending)
            if late or (last is not None and not (yield from pace.next(last))):
                self._give_up(pending)
                return whole.error if whole else None
        return None

    def _give_up(self, items: Sequence[Item]) -> None:
        for item in items:
            if item.ordered_group:
                self._failed_groups.add(item.ordered_group)
            if not item.attempted:
                item.result = Unavailable(f"{NOT_SENT}.")

    def _attempt(
        self, items: Sequence[Item], pace: Pace, send: SendCall | None, positions: Sequence[int]
    ) -> Steps[tuple[Outcomes, Failure | None]]:
        """Also returns the failure of a request that failed as a whole."""
        began, size = time.monotonic(), sum(item.size for item in items)
        try:
            outcomes = yield from self._transport.attempt(self._request(items), pace, send, positions)
        except Failure as failure:
            if size and (failure.timed_out or failure.error.status == 408):
                self._transport.batch_bytes.shrink(size)
            return [failure] * len(items), failure
        if size:
            self._transport.batch_bytes.fit(size, time.monotonic() - began)
        return outcomes, None

    def _record(
        self, items: Sequence[Item], outcomes: Outcomes, pace: Pace, send: SendCall | None
    ) -> tuple[list[Item], Failure | None]:
        """Returns the items to retry, and the failure that decides when."""
        repeat, last = [], None
        for item, outcome in zip(items, outcomes, strict=True):
            item.attempted = True
            if not isinstance(outcome, Failure):
                item.result = outcome
                continue
            item.result = item.history.record(outcome, pace)
            if item.ordered_group in self._failed_groups:
                continue
            if may_retry(outcome, idempotent=item.idempotent, send=send):
                repeat.append(item)
                last = outcome
            elif outcome.error.kind == "predecessor_failed" and last:  # its predecessor is being retried
                repeat.append(item)
            elif item.ordered_group:
                self._failed_groups.add(item.ordered_group)
        return repeat, last
