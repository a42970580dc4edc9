"""The values that a client sends and returns, and their JSON forms."""

import base64
import copy
import hashlib
import json
import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Literal, cast

from ._async_steps import Threads
from ._errors import Cancelled, Permanent
from ._process import per_process
from ._sent import Sent as Sent  # Its pickles name this module.
from ._state import CancelReason, LeaseState
from ._steps import Steps, run
from ._walkable import Walkable

Json = dict[str, Any]
Payload = bytes | str | dict[str, Any] | list[Any]
Output = Payload | float | tuple[Any, ...]  # a result or a progress report
SettleOp = Literal["ack", "nack", "release", "postpone", "fail", "discard"]

MAX_REASON_BYTES = 256
MAX_PRIORITY = 9
MAX_KEY_LENGTH = 256  # of a deduplication key that is sent as text
NOT_IN_KEYS = re.compile(r"[\x00-\x1f\x7f\ud800-\udfff]")

_PAYLOAD_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))

_report_threads = per_process(lambda: Threads("report"))


@dataclass(frozen=True)
class Message:
    """A message to send or publish. Text is sent as UTF-8, and a dict or list as JSON.

    It waits for `delay` seconds, or until `deliver_at`, which needs a time zone. A higher `priority`, from 0 to 9, is
    delivered first.
    """

    payload: Payload
    dedup_key: str | None = None
    delay: float = 0
    attributes: Mapping[str, str] | None = None
    group: str | None = None
    traceparent: str | None = None
    tenant: str | None = None
    deliver_at: datetime | None = None
    priority: int = 0

    def __post_init__(self) -> None:
        object.__setattr__(self, "payload", serialize(self.payload))
        for name in ("dedup_key", "group", "traceparent", "tenant"):
            value = getattr(self, name)
            if value is None:
                continue
            if not isinstance(value, str):
                raise TypeError(f"{name} must be a str, not {type(value).__name__}")
            if not value.strip() or NOT_IN_KEYS.search(value):
                raise ValueError(f"{name} must be text without control characters and not empty, but is {value!r}")
            if name != "dedup_key" and not value.isascii():
                raise ValueError(f"{name} must be ASCII, but is {value!r}")
        for name, value in (self.attributes or {}).items():
            if not isinstance(name, str) or not isinstance(value, str):
                raise TypeError(f"the attribute {name!r} must have a str as its name and as its value")
        check_seconds("delay", self.delay, zero=True)
        check_time("deliver_at", self.deliver_at)
        if self.deliver_at and self.delay:
            raise ValueError("pass either delay or deliver_at, not both")
        check_priority(self.priority)

    @property
    def body(self) -> bytes:
        """The payload as it is stored."""
        return self.payload.encode() if isinstance(self.payload, str) else cast(bytes, self.payload)


@dataclass(frozen=True)
class Cancellation:
    """The result of `Client.cancel_group`, as message ids, newest first.

    `running` messages were leased, and were left alone. `changed` ones were delivered, replaced or removed after they
    were listed, possibly by an attempt of this call whose response was lost. `Client.find` tells which.
    """

    cancelled: list[str] = field(default_factory=list)
    running: list[str] = field(default_factory=list)
    changed: list[str] = field(default_factory=list)


@dataclass(frozen=True, eq=False)
class Delivery(Walkable):
    """A received message, which is leased until it is settled or the lease expires."""

    id: str
    payload: bytes = field(repr=False)
    lease: str = field(repr=False)
    retries: int = 0
    created_at: datetime | None = None
    attributes: Mapping[str, str] = field(default_factory=dict, repr=False)
    group: str | None = None
    reason: str | None = None
    moved_from: Mapping[str, Any] | None = None
    traceparent: str | None = None
    _state: LeaseState = field(default_factory=LeaseState, repr=False)
    tenant: str | None = None
    topic: str | None = None
    publish_id: str | None = None
    first_id: str | None = None  # with first_created_at, describes the first send of a message that has moved
    first_created_at: datetime | None = None
    raw_stable_id: str | None = field(default=None, repr=False)  # for tests that build their own deliveries
    priority: int = 0
    reports: list[Output] | None = field(default=None, repr=False, kw_only=True)  # collects progress, for tests

    @property
    def stable_id(self) -> str:
        """The UUID that the message keeps through retries, dead-lettering, redrives, moves and restores.

        It raises RuntimeError if the server sent none, because an empty id would make all messages look alike.
        """
        if not self.raw_stable_id:
            raise RuntimeError("The message came without a stable id.")
        return self.raw_stable_id

    @property
    def text(self) -> str:
        """The payload, decoded as UTF-8."""
        return self.payload.decode()

    @property
    def data(self) -> Any:
        """The payload, decoded as JSON. It raises Permanent if the payload is not JSON."""
        try:
            return json.loads(self.payload)
        except ValueError as e:
            raise Permanent(f"the payload is not JSON: {e}") from e

    @property
    def cancel_reason(self) -> CancelReason | None:
        """Why the handler was cancelled, if it was: "shutdown", "timeout", or "lost" if the lease ended.

        `Client.cancel` ends a lease, but so does a long outage. `Client.find` tells whether the message was discarded.
        """
        return self._state.cancel_reason

    def raise_if_cancelled(self) -> None:
        """Raises Cancelled after the handler's timeout, the worker's drain timeout or the loss of the lease."""
        self.sleep(0)

    def sleep(self, seconds: float) -> None:
        """Sleeps, but raises Cancelled as soon as `raise_if_cancelled` would."""
        if self._state.await_cancellation(seconds):
            raise Cancelled

    def report(self, progress: Output) -> None:
        """Stores a handler's progress, as `Client.report` does. It raises Cancelled if the handler should stop."""
        run(self._report(progress))

    async def report_async(self, progress: Output) -> None:
        """Is like `report`, but does not block the event loop."""
        await _report_threads().run(self._report(progress), math.inf)

    def _report(self, progress: Output) -> Steps[None]:
        if self._state.report:
            yield from self._state.report(self, progress)
        elif self.reports is None:
            raise RuntimeError("No worker has this delivery, so call Client.report. In a test, pass reports=[].")
        if self.reports is not None:
            self.reports.append(copy.deepcopy(progress))


@dataclass(frozen=True, eq=False)
class Inspected(Delivery):
    """A stored message that was read without being leased, so it cannot be settled."""

    state: str = "visible"  # or "delayed", "pending" or "failed"
    visible_at: datetime | None = None  # when a delayed message is due
    attributes_omitted: bool = False  # they exceed 2 KiB, so only a receive returns them


@dataclass(frozen=True)
class Settlement:
    """One item of `Client.settle_batch`. It takes the `delay`, `reason` or `result` of the method named `op`."""

    delivery: Delivery
    op: SettleOp = "ack"
    delay: float | None = None
    reason: str | None = None
    result: Output | None = field(default=None, repr=False)

    def __post_init__(self) -> None:
        if self.op not in ("ack", "nack", "release", "postpone", "fail", "discard"):
            raise ValueError(f"op must be ack, nack, release, postpone, fail or discard, but is {self.op!r}")
        check_seconds("delay", self.delay, zero=True)
        if self.delay is not None and self.op not in ("nack", "release", "postpone"):
            raise ValueError(f"delay applies only to nack, release and postpone, not to {self.op}")
        if self.reason and not isinstance(self.reason, str):
            raise TypeError(f"reason must be a str, not {type(self.reason).__name__}")
        if self.reason and self.op not in ("nack", "postpone", "fail"):
            raise ValueError(f"reason applies only to nack, postpone and fail, not to {self.op}")
        if self.result is not None:
            if self.op != "ack":
                raise ValueError(f"result applies only to ack, not to {self.op}")
            object.__setattr__(self, "result", encode_body(self.result, "result"))

    @property
    def body(self) -> bytes | None:
        """The result as it is stored."""
        return cast("bytes | None", self.result)

    @property
    def size(self) -> int:
        """The length of `body`."""
        return len(self.body or b"")


def encode_body(value: object, name: str) -> bytes:
    """Encodes a result or a progress report, which unlike a payload may be any value that JSON can hold."""
    if isinstance(value, bytes):
        return value
    try:
        text = value if isinstance(value, str) else _PAYLOAD_ENCODER.encode(value)
    except (TypeError, ValueError) as e:
        raise TypeError(f"JSON cannot hold the {name}: {e}") from e
    return text.encode()


def serialize(payload: Payload) -> bytes | str:
    if isinstance(payload, (bytes, str)):
        return payload
    if not isinstance(payload, (dict, list)):
        raise TypeError(f"the payload must be bytes, str, dict or list, not {type(payload).__name__}; convert it first")
    try:
        return _PAYLOAD_ENCODER.encode(payload)
    except (TypeError, ValueError) as e:
        raise TypeError(f"JSON cannot hold the payload, so nothing was sent: {e}") from e


def check_seconds(name: str, value: float | None, *, zero: bool = False, infinite: bool = False) -> None:
    """Rejects a duration that cannot be applied. The flags allow the two extremes."""
    if value is None:
        return
    try:
        valid = (value >= 0 if zero else value > 0) and (infinite or value < math.inf)
    except TypeError:
        raise TypeError(f"{name} must be a number of seconds, not {type(value).__name__}") from None
    if not valid:
        raise ValueError(f"{name} must be a {'non-negative' if zero else 'positive'} number of seconds, not {value!r}")


def check_time(name: str, value: datetime | None) -> None:
    if value is None:
        return
    if not isinstance(value, datetime):
        raise TypeError(f"{name} must be a datetime with a time zone, not {type(value).__name__}")
    if value.utcoffset() is None:
        raise ValueError(f"{name} must have a time zone, as datetime.now(timezone.utc) has, but is {value}")


def check_priority(priority: int) -> None:
    if isinstance(priority, bool) or not isinstance(priority, int):
        raise TypeError(f"priority must be an int from 0 to {MAX_PRIORITY}, not {type(priority).__name__}")
    if not 0 <= priority <= MAX_PRIORITY:
        raise ValueError(f"priority must be from 0 to {MAX_PRIORITY}, where higher goes first, but is {priority}")


def dedup_forms(m: Message) -> tuple[str | None, str | None]:
    """Returns the deduplication key as text or, if the API does not accept that text, as the equivalent hash."""
    key = m.dedup_key and m.dedup_key.strip(" ")  # as in a header
    if not key or (key.isascii() and len(key) <= MAX_KEY_LENGTH):
        return key, None
    return None, hashlib.sha256(key.encode()).digest()[:16].hex()


def whole_seconds(seconds: float | None) -> int | None:
    """Rounds up, so that a delay is never shorter than requested."""
    return None if seconds is None else math.ceil(seconds)


def without_none(fields: Mapping[str, Any]) -> Json:
    return {name: value for name, value in fields.items() if value is not None}


def truncate_reason(reason: str | None) -> str | None:
    """Keeps what the server would, so that a long error cannot overflow a header."""
    return (reason or "").encode(errors="replace")[:MAX_REASON_BYTES].decode(errors="ignore") or None


def parse_time(text: str) -> datetime:
    return datetime.fromisoformat(text)


def parse_optional_time(text: str | None) -> datetime | None:
    return parse_time(text) if text else None


def format_optional_time(time: datetime | None) -> str | None:
    """Uses UTC, because RFC 3339 cannot hold every offset that Python can."""
    return time.astimezone(UTC).isoformat() if time else None


def encode_message(m: Message) -> Json:
    key, key_hash = dedup_forms(m)
    return without_none(
        {
            "payloadBase64": base64.b64encode(m.body).decode(),
            "dedupString": key,
            "dedupHash": key_hash,
            "delaySeconds": whole_seconds(m.delay) or None,
            "deliverAt": format_optional_time(m.deliver_at),
            "priority": int(m.priority) or None,
            "attributes": dict(m.attributes) if m.attributes else None,
            "group": m.group,
            "tenant": m.tenant,
            "traceparent": m.traceparent,
        }
    )


def encode_settlement(s: Settlement) -> Json:
    item: Json = {"lease": s.delivery.lease, "op": s.op}
    if s.delay is not None:
        item["delaySeconds"] = whole_seconds(s.delay)
    if s.reason:
        item["reason"] = truncate_reason(s.reason)
    if s.body is not None:
        item["payloadBase64"] = base64.b64encode(s.body).decode()
    return item
