"""The requests of the HTTP API, and how to read their responses."""

import json
import math
import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache, partial
from typing import Any, Literal, NamedTuple
from urllib.parse import quote, unquote

from ._batch import Outcomes, failed_item, read_outcomes
from ._binary import ACCEPT, CONTENT_TYPE, decode_deliveries, decode_outcomes, encode_ack_and_sends, encode_sends
from ._errors import OutcomeUnknown
from ._messages import (
    Delivery,
    Inspected,
    Json,
    Message,
    Sent,
    Settlement,
    dedup_forms,
    encode_message,
    encode_settlement,
    format_optional_time,
    parse_optional_time,
    parse_time,
    truncate_reason,
    whole_seconds,
    without_none,
)
from ._state import LeaseState
from ._status import Status, decode_status
from ._transport import Failure, Request, Response

Page = tuple[list[Json], str | None]  # the items, and the cursor of the next page if there is one

MAX_ATTRIBUTES_HEADER = 2048
MAX_PAGE = 1000
JSON_HEADERS = {"Content-Type": "application/json"}
BINARY_HEADERS = {"Content-Type": CONTENT_TYPE}
BYTES_HEADERS = {"Content-Type": "application/octet-stream"}
GUARD = "guard-last-attempt"


def attributes_header(m: Message) -> str | None:
    return json.dumps(dict(m.attributes), separators=(",", ":")) if m.attributes else None


def fits_headers(m: Message) -> bool:
    return len(attributes_header(m) or "") <= MAX_ATTRIBUTES_HEADER


def size_of(m: Message) -> int:
    return len(m.body) + len(attributes_header(m) or "")


def flag(value: bool) -> str | None:
    """Returns a query parameter that is left out if it is false."""
    return "true" if value else None


class Destination(NamedTuple):
    """The queue or topic that a message goes to."""

    path: str  # of a single send or publish
    header: str  # names the destination in an ack-and-send
    name: str
    operation: Literal["send", "publish"]

    def as_header(self) -> dict[str, str]:
        return {self.header: quote(self.name, safe=":")}


@lru_cache(1024)  # every receive needs one
def _segment(name: str) -> str:
    return quote(name, safe="")


@lru_cache(1024)
def _to_queue(spool_path: str, queue: str) -> Destination:
    return Destination(f"{spool_path}/queues/{_segment(queue)}/send", "Spooler-Queue", queue, "send")


@lru_cache(1024)
def _to_topic(spool_path: str, topic: str) -> Destination:
    return Destination(f"{spool_path}/topics/{_segment(topic)}/publish", "Spooler-Topic", topic, "publish")


class Requests:
    """Builds the requests for one spool."""

    def __init__(self, spool: str) -> None:
        self.quoted_spool = quote(spool, safe="")
        self._spool = f"/v1/spools/{self.quoted_spool}"

    def _queue(self, queue: str) -> str:
        return f"{self._spool}/queues/{_segment(queue)}"

    def _topic(self, topic: str) -> str:
        return f"{self._spool}/topics/{_segment(topic)}"

    def _schedule(self, name: str) -> str:
        return f"{self._spool}/schedules/{_segment(name)}"

    def _subscription(self, topic: str, queue: str) -> str:
        return f"{self._topic(topic)}/subscriptions/{_segment(queue)}"

    def to_queue(self, queue: str) -> Destination:
        return _to_queue(self._spool, queue)

    def to_topic(self, topic: str) -> Destination:
        return _to_topic(self._spool, topic)

    def queue(self, method: str, queue: str, settings: Json | None = None) -> Request[Json]:
        return _resource(method, self._queue(queue), settings)

    def queue_losses(self, queue: str, settings: Json) -> Request[list[str]]:
        path = f"{self._queue(queue)}/losses"
        return Request("POST", path, _read_losses, headers=JSON_HEADERS, body=_encode(settings), read_only=True)

    def schedule(self, name: str) -> Request[Json]:
        return Request("GET", self._schedule(name), _read_schedule)

    def put_schedule(self, name: str, fields: Json, message: Message) -> Request[Json]:
        body = _encode(without_none(fields) | encode_message(message))
        return Request("PUT", self._schedule(name), _read_schedule, headers=JSON_HEADERS, body=body)

    def schedules(self, prefix: str | None, tenant: str | None, after: str | None) -> Request[Page]:
        query = {"prefix": prefix, "tenant": tenant, "limit": MAX_PAGE, "after": after}
        path = "find-schedules" if prefix or tenant else "schedules"
        return Request("GET", f"{self._spool}/{path}", _read_page, query)

    def change_schedule(self, name: str, verb: str) -> Request[Json]:
        return Request("POST", f"{self._schedule(name)}/{verb}", _read_schedule)

    def delete_schedule(self, name: str) -> Request[None]:
        return Request("DELETE", self._schedule(name), _read_nothing, idempotent=False)

    def topic(self, method: str, topic: str, settings: Json | None = None) -> Request[Json]:
        """Creating a topic is idempotent, because the server accepts an existing one with equal settings."""
        return replace(_resource(method, self._topic(topic), settings), idempotent=method != "PATCH")

    def delete_topic(self, topic: str) -> Request[None]:
        return Request("DELETE", self._topic(topic), _read_nothing, idempotent=False)

    def subscribe(self, topic: str, queue: str, fields: Json, *, remove_filter: bool) -> Request[Json]:
        path = self._subscription(topic, queue)
        headers = {**JSON_HEADERS, "Prefer": None if remove_filter else "keep-filter"}
        body = {"filter": None, **fields} if remove_filter else fields
        return Request("PUT", path, _read_subscription, headers=headers, body=_encode(body))

    def unsubscribe(self, topic: str, queue: str) -> Request[None]:
        return Request("DELETE", self._subscription(topic, queue), _read_nothing, idempotent=False)

    def topics(self, after: str | None) -> Request[Page]:
        return Request("GET", f"{self._spool}/topics", _read_page, {"limit": MAX_PAGE, "after": after})

    def tenants(self, queue: str, limit: int) -> Request[Page]:
        return Request("GET", f"{self._queue(queue)}/tenants", _read_page, {"limit": limit, "order": "backlog"})

    def messages(self, queue: str, query: dict[str, Any]) -> Request[Page]:
        return Request("GET", f"{self._queue(queue)}/messages", _read_page, query)

    def find(self, id: str | None, dedup_key: str | None, handles: bool) -> Request[Json]:
        key, key_hash = dedup_forms(Message(b"", dedup_key))
        headers = {"Spooler-Dedup-String": key, "Spooler-Dedup-Hash": key_hash}
        return Request("GET", f"{self._spool}/trail", _read_trail, {"id": id, "handle": flag(handles)}, headers)

    def results(self, queue: str, query: dict[str, Any]) -> Request[Page]:
        return Request("GET", f"{self._queue(queue)}/results", _read_page, query)

    def wait(self, items: Sequence[Json], seconds: int, until: str) -> Request[Outcomes]:
        """Each outcome is a Status, a Failure, or None if the response had no room for it."""
        read = partial(_read_statuses, count=len(items))
        query = {"waitSeconds": seconds, "until": until}
        body = _encode({"items": items})
        return Request("POST", f"{self._spool}/wait", read, query, JSON_HEADERS, body, wait=seconds, read_only=True)

    def cancel(self, id: str) -> Request[Status]:
        return Request("POST", f"{self._spool}/cancel", lambda response: decode_status(response.json()), {"id": id})

    def progress(self, d: Delivery, body: bytes) -> Request[None]:
        return self._with_output("progress", d, body)

    def _with_output(self, route: str, d: Delivery, body: bytes) -> Request[None]:
        headers = {**BYTES_HEADERS, "Spooler-Lease": d.lease}
        return Request("POST", f"{self._spool}/{route}", _read_nothing, headers=headers, body=body)

    def discard_by_handle(self, handle: str) -> Request[None]:
        return self._with_handle("discard", handle, _read_nothing)

    def run_now(self, handle: str) -> Request[None]:
        return self._with_handle("run-now", handle, _read_nothing)

    def inspect(self, handle: str) -> Request[Inspected]:
        return replace(self._with_handle("inspect", handle, _read_inspected), read_only=True)

    def _with_handle[T](self, route: str, handle: str, read: Callable[[Response], T]) -> Request[T]:
        if not isinstance(handle, str):
            raise TypeError(f"the handle must be a str, not {type(handle).__name__}; get one with handles=True")
        return Request("POST", f"{self._spool}/{route}", read, headers={"Spooler-Handle": handle})

    def delete_queue(self, queue: str) -> Request[None]:
        return Request("DELETE", self._queue(queue), _read_accepted, {"mode": "force"}, idempotent=False)

    def job(self, name: str, queue: str, order: Json) -> Request[Json | None]:
        """Starts a job or, if repeated, reads its progress. The result is None while the job is running."""
        path = f"{self._queue(queue)}/jobs/{name}-{secrets.token_hex(8)}"
        body = _encode(without_none(order))
        return Request("PUT", path, partial(_read_ended_job, name), headers=JSON_HEADERS, body=body)

    def send(self, to: Destination, m: Message) -> Request[Sent]:
        key, key_hash = dedup_forms(m)
        headers = {
            **BYTES_HEADERS,
            "Spooler-Dedup-String": key,
            "Spooler-Dedup-Hash": key_hash,
            "Spooler-Delay-Seconds": whole_seconds(m.delay) or None,
            "Spooler-Deliver-At": format_optional_time(m.deliver_at),
            "Spooler-Priority": int(m.priority) or None,
            "Spooler-Attributes": attributes_header(m),
            "Spooler-Group": m.group,
            "Spooler-Tenant": m.tenant,
            "traceparent": m.traceparent,
            "Message-Traceparent": m.traceparent,  # HTTP instrumentation replaces the standard header
        }
        keyed = bool(m.dedup_key)
        read = partial(_read_sent, keyed=keyed)
        return Request("POST", to.path, read, headers=headers, body=m.body, idempotent=keyed, stores=True)

    def ack_and_send(self, d: Delivery, to: Destination, m: Message) -> Request[Sent]:
        send = self.send(to, m)
        headers = {**send.headers, "Spooler-Lease": d.lease, **to.as_header()}
        return _repeatable(Request("POST", f"{self._spool}/ack-and-send", send.read, headers=headers, body=send.body))

    def send_batch(self, to: Destination, messages: Sequence[Message]) -> Request[Outcomes]:
        keyed = [bool(m.dedup_key) for m in messages]
        read = partial(_read_all_sent, keyed=keyed, repeatable=False)
        body = encode_sends(messages)
        return Request("POST", f"{to.path}-batch", read, headers=BINARY_HEADERS, body=body, idempotent=all(keyed))

    def ack_and_send_batch(self, to: Destination, items: Sequence[tuple[str, Message]]) -> Request[Outcomes]:
        """Each item has a lease and a message."""
        read = partial(_read_all_sent, keyed=[bool(m.dedup_key) for _, m in items], repeatable=True)
        headers = BINARY_HEADERS | to.as_header()
        body = encode_ack_and_sends(items)
        return _repeatable(Request("POST", f"{self._spool}/ack-and-send-batch", read, headers=headers, body=body))

    def receive(
        self,
        queue: str,
        key: str,
        count: int,
        wait: float,
        lease: float | None = None,
        per_group: int = 1,
        ahead: int = 0,
        *,
        brief: bool = False,
        guard: bool = False,
    ) -> Request[list[Delivery]]:
        """Always receives a batch, because headers cannot carry large attributes."""
        query = {
            "max": count,
            "waitSeconds": whole_seconds(wait),
            "leaseSeconds": whole_seconds(lease),
            "perGroup": None if per_group == 1 else per_group,
            "receiveKey": key,
        }
        path = f"{self._queue(queue)}/recv-batch"
        preferences = {"wait-for-rate-limit": True, "brief-lease": brief, GUARD: guard}
        prefer = ", ".join(name for name, is_wanted in preferences.items() if is_wanted)
        headers = {"Accept": ACCEPT, "Prefer": prefer, "Spoolraft-Ahead": ahead or None}
        read = partial(_read_deliveries, brief=brief)
        return Request("POST", path, read, query, headers, wait=wait, final_kind="rate_limited")

    def leases_of(self, receive: Request[list[Delivery]]) -> Request[list[Delivery]]:
        """Repeats a receive without its payloads."""
        query = {"max": 1, "waitSeconds": 0, "receiveKey": receive.query["receiveKey"], "leasesOnly": "true"}
        return replace(receive, query=query, wait=0, poll=None, body=None)

    def settle(self, s: Settlement) -> Request[None]:
        if s.body is not None:
            return _repeatable(self._with_output("ack-with-result", s.delivery, s.body))
        reason = truncate_reason(s.reason)
        headers = {
            "Spooler-Lease": s.delivery.lease,
            "Spooler-Delay-Seconds": whole_seconds(s.delay),
            "Spooler-Reason": reason and quote(reason, safe=""),
        }
        return _repeatable(Request("POST", f"{self._spool}/{s.op}", _read_nothing, headers=headers))

    def settle_batch(self, settlements: Sequence[Settlement]) -> Request[Outcomes]:
        return _repeatable(self._lease_batch([encode_settlement(s) for s in settlements], read_outcomes))

    def renew_batch(self, deliveries: Sequence[Delivery], lease: float | None) -> Request[Outcomes]:
        """Each outcome has the lease's new `deadline` on the monotonic clock."""
        renewal = without_none({"op": "renew", "leaseSeconds": whole_seconds(lease)})
        return self._lease_batch([{"lease": d.lease, **renewal} for d in deliveries], _read_renewals)

    def _lease_batch(self, items: Sequence[Json], read: Callable[..., Outcomes]) -> Request[Outcomes]:
        return Request(
            "POST",
            f"{self._spool}/settle-batch",
            lambda response: read(response, len(items), repeatable=True),
            headers=JSON_HEADERS,
            body=_encode({"items": items}),
        )

    def renew(self, d: Delivery, lease: float | None) -> Request[float]:
        """The result is the lease's new deadline on the monotonic clock."""

        def read(response: Response) -> float:
            _read_nothing(response)
            return _lease_deadline(response) if "Spooler-Lease-Expires-At" in response.headers else math.inf

        query = {"leaseSeconds": whole_seconds(lease)}
        return Request("POST", f"{self._spool}/renew", read, query, {"Spooler-Lease": d.lease})


def _encode(value: Any) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


def _resource(method: str, path: str, settings: Json | None) -> Request[Json]:
    """Returns a request whose response is a queue or a topic."""
    body = None if settings is None else _encode(settings)
    headers = JSON_HEADERS if body else {}
    return Request(method, path, _read_resource, headers=headers, body=body, idempotent=method == "GET")


def losing_only_if[T](accepted: bool, request: Request[T]) -> Request[T]:
    """Has the cluster refuse a change with `would_lose` if it has losses, unless the caller accepts them."""
    if accepted:
        return request
    earlier = request.headers.get("Prefer")
    return replace(request, headers={**request.headers, "Prefer": f"{earlier}, no-loss" if earlier else "no-loss"})


def _repeatable[T](request: Request[T]) -> Request[T]:
    return replace(request, query={"repeatable": "true"})


def as_item[T](request: Request[T]) -> Request[Outcomes]:
    """Returns a single request that reads like a batch of one."""

    def read(response: Response) -> Outcomes:
        return [request.read(response)]

    return Request(request.method, request.path, read, request.query, request.headers, request.body, request.idempotent)


def carrying(
    receive: Request[list[Delivery]], acks: Sequence[Settlement], on_stored: Callable[[], None]
) -> Request[list[Delivery]]:
    """Returns a receive that first stores acks, in the same commit."""

    def read(response: Response) -> list[Delivery]:
        if response.headers.get("Spoolraft-Settled") == "true":
            on_stored()
        return receive.read(response)

    body = _encode({"items": [encode_settlement(ack) for ack in acks]})
    return replace(receive, read=read, headers={**receive.headers, **JSON_HEADERS}, body=body)


def guarding[T](renewal: Request[T]) -> Request[T]:
    """Any other renewal makes a last attempt count."""
    return replace(renewal, headers={**renewal.headers, "Prefer": GUARD})


def _read_nothing(response: Response) -> None:
    if response.status != 204:
        raise ValueError("a node responds with 204")


def _read_accepted(response: Response) -> None:
    if response.status != 202:
        raise ValueError("a node responds with 202")


def _read_ended_job(name: str, response: Response) -> Json | None:
    job: Json = response.json()
    if job["status"] == "stopped":
        message = f"The {name} was stopped after {job['done']} messages. Repeat it for the rest."
        raise Failure(OutcomeUnknown(message, response.status), final=True)
    return None if job["status"] == "running" else job


def _read_resource(response: Response) -> Json:
    resource: Json = response.json()
    if "uid" not in resource:
        raise ValueError("a queue or topic has a uid")
    return resource


def _read_subscription(response: Response) -> Json:
    subscription: Json = response.json()
    if "queue" not in subscription:
        raise ValueError("a subscription names its queue")
    return subscription


def _read_losses(response: Response) -> list[str]:
    losses = response.json()["update"]
    if not isinstance(losses, list):
        raise TypeError("the losses are no list")
    return losses


def _read_schedule(response: Response) -> Json:
    schedule: Json = response.json()
    if "nextTicks" not in schedule:
        raise ValueError("a schedule has its next ticks")
    return schedule


def _read_page(response: Response) -> Page:
    page = response.json()
    return page["items"], page.get("next")


def _read_trail(response: Response) -> Json:
    trail = response.json()
    fates = {name: trail[name] for name in ("lostCopies", "otherCopiesAcked") if name in trail}
    return {"items": trail["items"], "publishes": trail.get("publishes", []), **fates}


def _read_sent(response: Response, *, keyed: bool) -> Sent:
    copies = response.headers.get("Spooler-Copies")
    id = response.headers["Spooler-Message-Id"]
    result_token = response.headers.get("Spoolraft-Result-Token")
    return Sent(id, keyed and response.status == 200, int(copies) if copies else None, result_token)


def _read_all_sent(response: Response, *, keyed: Sequence[bool], repeatable: bool) -> Outcomes:
    return [
        failed_item(status, error, repeatable=repeatable)
        if error
        else Sent(id, has_key and status == 200, copies, token)
        for (status, id, copies, token, error), has_key in zip(decode_outcomes(response.body), keyed, strict=True)
    ]


def _read_statuses(response: Response, *, count: int) -> Outcomes:
    def read(item: Json) -> Status | None:
        return None if item.get("omitted") else decode_status(item)

    return [item if isinstance(item, Failure) else read(item) for item in read_outcomes(response, count)]


def _read_inspected(response: Response) -> Inspected:
    headers = response.headers
    return Inspected(
        id=headers["Spooler-Message-Id"],
        payload=response.body,
        lease="",
        retries=int(headers["Spooler-Message-Retries"]),
        created_at=parse_time(headers["Spooler-Message-Created-At"]),
        attributes=json.loads(headers.get("Spooler-Attributes", "{}")),
        group=headers.get("Spooler-Group"),
        reason=unquote(headers.get("Spooler-Reason", "")) or None,
        moved_from=json.loads(headers.get("Spooler-Moved-From", "null")),
        traceparent=headers.get("traceparent"),
        tenant=headers.get("Spooler-Tenant"),
        topic=headers.get("Spooler-Topic"),
        publish_id=headers.get("Spooler-Publish-Id"),
        first_id=headers.get("Spooler-First-Id"),
        first_created_at=parse_optional_time(headers.get("Spooler-First-Created-At")),
        raw_stable_id=headers.get("Spooler-Stable-Id"),
        priority=int(headers.get("Spooler-Priority", 0)),
        state=headers["Spooler-Message-State"],
        visible_at=parse_optional_time(headers.get("Spooler-Message-Visible-At")),
        attributes_omitted="Spooler-Attributes-Omitted" in headers,
    )


def _read_deliveries(response: Response, *, brief: bool) -> list[Delivery]:
    if response.status == 204:
        return []
    backoff = response.headers.get("Spooler-Retry-Backoff") == "true"
    alone_for = int(response.headers.get("Spoolraft-Alone-Ms", 0)) / 1000
    follows_expiry = "Spoolraft-Expired" in response.headers
    full_length = math.inf if brief else lease_remaining(response.headers)
    deadline = _lease_deadline(response)
    max_result = int(response.headers.get("Spoolraft-Max-Result-Bytes", 0))

    def new_state(expires: bool) -> LeaseState:
        end = deadline if expires else math.inf
        return LeaseState(end, backoff, full_length, brief, alone_for, follows_expiry, max_result)

    return decode_deliveries(response.body, new_state)


def _read_renewals(response: Response, count: int, *, repeatable: bool) -> Outcomes:
    """The remaining time is that of the first lease that expires, and the others differ from it as their ends do."""
    outcomes = read_outcomes(response, count, repeatable=repeatable)
    renewed = [outcome for outcome in outcomes if not isinstance(outcome, Failure)]
    ends = [parse_optional_time(outcome.get("leaseExpiresAt")) for outcome in renewed]
    first_end = next(filter(None, ends), None)
    first_deadline = _lease_deadline(response)
    for outcome, end in zip(renewed, ends, strict=True):
        outcome["deadline"] = first_deadline + (end - first_end).total_seconds() if end and first_end else math.inf
    return outcomes


def _lease_deadline(response: Response) -> float:
    """Uses the server's clock only, because the client's may differ."""
    return response.began + lease_remaining(response.headers)


def lease_remaining(headers: Mapping[str, str]) -> float:
    """The header is absent if the lease never expires."""
    text = headers.get("Spooler-Lease-Remaining-Ms", "")
    return int(text) / 1000 if text.isdecimal() else math.inf
