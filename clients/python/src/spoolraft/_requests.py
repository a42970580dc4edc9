"""The requests of the HTTP API, and how to read their responses."""

from __future__ import annotations

import json
import math
import time
from collections.abc import Sequence
from dataclasses import replace
from email.utils import parsedate_to_datetime
from typing import Any, TypeVar
from urllib.parse import quote

from ._batch import Outcomes, read_outcomes
from ._errors import OutcomeUnknown
from ._messages import (
    Delivery,
    Json,
    Message,
    Sent,
    Settlement,
    decode_delivery,
    dedup_forms,
    encode_message,
    encode_settlement,
    parse_time,
    truncate_reason,
    whole_seconds,
)
from ._state import LeaseState
from ._transport import Failure, Request, Response

T = TypeVar("T")

LONGEST_LEASE = 365 * 24 * 3600
JSON_HEADERS = {"Content-Type": "application/json"}


def attributes_header(m: Message) -> str | None:
    return json.dumps(dict(m.attributes), separators=(",", ":")) if m.attributes else None


class Requests:
    """Builds the requests for one spool."""

    def __init__(self, spool: str) -> None:
        self._spool = f"/v1/spools/{quote(spool, safe='')}"

    def _queue(self, queue: str) -> str:
        return f"{self._spool}/queues/{quote(queue, safe='')}"

    def queue(self, method: str, queue: str, settings: Json | None = None) -> Request[Json]:
        body = None if settings is None else _encode(settings)
        headers = JSON_HEADERS if body else {}
        return Request(method, self._queue(queue), _read_queue, headers=headers, body=body, idempotent=method == "GET")

    def delete_queue(self, queue: str) -> Request[None]:
        return Request("DELETE", self._queue(queue), _read_accepted, {"mode": "force"}, idempotent=False)

    def purge(self, queue: str, job: str) -> Request[int | None]:
        """Starts a purge or, if repeated, reads its progress. The result is None while the purge is running."""
        body = _encode({"action": "discard"})
        return Request("PUT", f"{self._queue(queue)}/jobs/{job}", _read_purged, headers=JSON_HEADERS, body=body)

    def send(self, queue: str, m: Message) -> Request[Sent]:
        key, key_hash = dedup_forms(m)
        headers = {
            "Content-Type": "application/octet-stream",
            "Spooler-Dedup-String": key,
            "Spooler-Dedup-Hash": key_hash,
            "Spooler-Delay-Seconds": whole_seconds(m.delay) or None,
            "Spooler-Attributes": attributes_header(m),
            "Spooler-Group": m.group,
            "traceparent": m.traceparent,
        }
        path = f"{self._queue(queue)}/send"
        return Request("POST", path, _read_sent, headers=headers, body=m.body, idempotent=bool(m.dedup_key))

    def ack_and_send(self, d: Delivery, queue: str, m: Message) -> Request[Sent]:
        send = self.send(queue, m)
        headers = {**send.headers, "Spooler-Lease": d.lease, "Spooler-Queue": quote(queue, safe=":")}
        return _repeatable(replace(send, path=f"{self._spool}/ack-and-send", headers=headers, idempotent=True))

    def send_batch(self, queue: str, messages: Sequence[Message]) -> Request[Outcomes]:
        return Request(
            "POST",
            f"{self._queue(queue)}/send-batch",
            lambda response: read_outcomes(response, len(messages)),
            headers=JSON_HEADERS,
            body=_encode({"items": [encode_message(m) for m in messages]}),
            idempotent=all(m.dedup_key for m in messages),
        )

    def receive(
        self, queue: str, key: str, count: int, wait: float, lease: float | None = None, per_group: int = 1
    ) -> Request[list[Delivery]]:
        """Always receives a batch, because headers cannot carry large attributes."""
        query = {
            "max": count,
            "waitSeconds": whole_seconds(wait),
            "leaseSeconds": whole_seconds(lease),
            "perGroup": None if per_group == 1 else per_group,
        }
        path, headers = f"{self._queue(queue)}/recv-batch", {"Prefer": "wait-for-rate-limit"}
        plain = Request("POST", path, _read_deliveries, query, headers, wait=wait, final_kind="rate_limited")
        return replace(plain, query={**query, "receiveKey": key}, fallback=plain)

    def settle(self, s: Settlement) -> Request[None]:
        headers = {"Spooler-Lease": s.delivery.lease, "Spooler-Delay-Seconds": whole_seconds(s.delay)}
        request = _repeatable(Request("POST", f"{self._spool}/{s.op}", _read_nothing, headers=headers))
        reason = truncate_reason(s.reason)
        return replace(request, headers={**headers, "Spooler-Reason": reason and quote(reason, safe="")})

    def settle_batch(self, settlements: Sequence[Settlement]) -> Request[Outcomes]:
        def body(*, with_reason: bool) -> bytes:
            return _encode({"items": [encode_settlement(s, with_reason=with_reason) for s in settlements]})

        plain = Request(
            "POST",
            f"{self._spool}/settle-batch",
            lambda response: read_outcomes(response, len(settlements), repeatable=True),
            headers=JSON_HEADERS,
            body=body(with_reason=False),
        )
        return replace(_repeatable(plain), body=body(with_reason=True))

    def renew(self, d: Delivery, lease: float | None) -> Request[float]:
        """The result is the lease's new deadline on the monotonic clock."""

        def read(response: Response) -> float:
            _read_nothing(response)
            return _lease_deadline(response, response.headers.get("Spooler-Lease-Expires-At"))

        query = {"leaseSeconds": whole_seconds(lease)}
        return Request("POST", f"{self._spool}/renew", read, query, {"Spooler-Lease": d.lease})


def _encode(value: Any) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


def _repeatable(plain: Request[T]) -> Request[T]:
    return replace(plain, query={"repeatable": "true"}, fallback=plain)


def _read_nothing(response: Response) -> None:
    if response.status != 204:
        raise ValueError("a node responds with 204")


def _read_accepted(response: Response) -> None:
    if response.status != 202:
        raise ValueError("a node responds with 202")


def _read_purged(response: Response) -> int | None:
    job = response.json()
    if job["status"] == "stopped":
        message = f"The purge was stopped after it had discarded {job['done']} messages. Purge again for the rest."
        raise Failure(OutcomeUnknown(message, response.status), final=True)
    return None if job["status"] == "running" else int(job["done"])


def _read_queue(response: Response) -> Json:
    queue: Json = response.json()
    if "uid" not in queue:
        raise ValueError("a queue has a uid")
    return queue


def _read_sent(response: Response) -> Sent:
    return Sent(response.headers["Spooler-Message-Id"], duplicate=response.status == 200)


def _read_deliveries(response: Response) -> list[Delivery]:
    if response.status == 204:
        return []
    backoff = response.headers.get("Spooler-Retry-Backoff") == "true"
    return [
        decode_delivery(
            item, LeaseState(_lease_deadline(response, item.get("leaseExpiresAt")), response.legacy, backoff)
        )
        for item in response.json()["items"]
    ]


def _lease_deadline(response: Response, expires_at: str | None) -> float:
    """Uses the server's clock only, because the client's may differ."""
    if not expires_at:
        return math.inf
    left = int(response.headers.get("Spooler-Lease-Remaining-Ms", -1)) / 1000
    if not 0 <= left <= LONGEST_LEASE:  # older servers report decades just after a restart
        left = max((parse_time(expires_at) - parsedate_to_datetime(response.headers["Date"])).total_seconds(), 1)
    return time.monotonic() + left
