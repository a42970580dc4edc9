"""Batches: splitting them into requests, and retrying single items."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import TypeVar

from ._errors import Error, Refused, Unavailable
from ._messages import Json
from ._transport import Failure, History, Pace, Request, Response, Transport, error_of, may_retry

T = TypeVar("T")

MAX_ITEMS = 1000
MAX_BYTES = 4 << 20  # of payloads, which base64 enlarges by a third

Outcomes = list[Json | Failure]


@dataclass
class Item:
    """What a batch needs to know about an item, and what became of it."""

    index: int
    size: int = 0
    idempotent: bool = True
    group: str | None = None
    result: Json | Error = field(default_factory=dict)
    history: History = field(default_factory=History)


def read_outcomes(response: Response, count: int, *, repeatable: bool = False) -> Outcomes:
    outcomes: Outcomes = []
    for item in response.json()["items"]:
        if item["status"] < 300:
            outcomes.append(item)
        else:
            failure = Failure(error_of(item["status"], item, item.get("retryAfterSeconds", 0)))
            failure.receipt = repeatable and not response.legacy
            outcomes.append(failure)
    if len(outcomes) != count:
        raise ValueError("the response has the wrong number of items")
    return outcomes


def attempt_batch(
    transport: Transport, request_for: Callable[[Sequence[T]], Request[Outcomes]], items: Sequence[T], pace: Pace
) -> Outcomes:
    """Makes one attempt at items that fit into one request. It raises Failure if the request fails as a whole."""
    request, was_legacy = request_for(items), transport.legacy
    outcomes = transport.attempt(request, pace)
    # A half-upgraded cluster accepts the request and rejects its items one by one.
    rejected = [i for i, o in enumerate(outcomes) if isinstance(o, Failure) and o.error.kind == "upgrade_pending"]
    if rejected and request.fallback and not was_legacy:
        transport.mark_legacy()
        try:
            again = attempt_batch(transport, request_for, [items[i] for i in rejected], pace)
        except Failure as failure:
            again = [failure] * len(rejected)
        for i, outcome in zip(rejected, again, strict=True):
            outcomes[i] = outcome
    return outcomes


class Batch:
    """Runs items in as many requests as they need, and stores the result in each item."""

    def __init__(
        self,
        transport: Transport,
        request: Callable[[Sequence[Item]], Request[Outcomes]],
        end: float,
        first_timeout: float | None = None,
    ) -> None:
        self._first_timeout = first_timeout
        self._end = end
        self._transport = transport
        self._request = request
        self._failed_groups: set[str | None] = set()

    def run(self, items: Sequence[Item]) -> None:
        outage: Error | None = None
        for part in _split(items):
            if outage is None:
                outage = self._run_part(part)
                continue
            for item in part:
                item.result = Unavailable(f"Not sent, because an earlier request of the batch failed: {outage}")

    def _run_part(self, part: Sequence[Item]) -> Error | None:
        """Returns an error if it gave up on a cluster that accepts no requests."""
        pending = []
        for item in part:
            if item.group in self._failed_groups:
                message = "Not sent, because an earlier message of its group failed. Send that message first."
                item.result = Refused(message, 409, "predecessor_failed")
            else:
                pending.append(item)
        pace = Pace(self._transport, None, self._first_timeout, end=self._end)
        while pending:
            whole = None
            try:
                outcomes = attempt_batch(self._transport, self._request, pending, pace)
            except Failure as failure:
                outcomes, whole = [failure] * len(pending), failure.error
            pending, last = self._record(pending, outcomes, pace)
            if last is not None and not pace.next(last):
                self._failed_groups.update(item.group for item in pending if item.group)
                return whole
        return None

    def _record(self, items: Sequence[Item], outcomes: Outcomes, pace: Pace) -> tuple[list[Item], Failure | None]:
        """Returns the items to retry, and the failure that decides when."""
        repeat, last = [], None
        for item, outcome in zip(items, outcomes, strict=True):
            if not isinstance(outcome, Failure):
                item.result = outcome
                continue
            item.result = item.history.record(outcome, pace)
            if item.group in self._failed_groups:
                continue
            if may_retry(outcome, idempotent=item.idempotent):
                repeat.append(item)
                last = outcome
            elif outcome.error.kind == "predecessor_failed" and last:  # its predecessor is being retried
                repeat.append(item)
            elif item.group:
                self._failed_groups.add(item.group)
        return repeat, last


def _split(items: Sequence[Item]) -> Iterator[list[Item]]:
    part: list[Item] = []
    size = 0
    for item in items:
        if len(part) == MAX_ITEMS or (part and size + item.size > MAX_BYTES):
            yield part
            part, size = [], 0
        part.append(item)
        size += item.size
    if part:
        yield part
