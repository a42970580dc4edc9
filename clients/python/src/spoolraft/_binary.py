"""The binary batch format, which carries payloads as they are. httpapi/internal/batch/FORMAT.md specifies it."""

import functools
import json
import re
from collections.abc import Callable, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, NamedTuple

from ._messages import Delivery, Json, Message, dedup_forms, whole_seconds
from ._state import LeaseState

MEDIA_TYPE = "application/vnd.spoolraft.batch"
CONTENT_TYPE = f"{MEDIA_TYPE};copies=1;results=1"
ACCEPT = f"{MEDIA_TYPE};traceparent=1;metadata=1;routing=1;stable=1;priority=1"
VERSION = 1

# These are the kinds of items.
OUTCOMES, DELIVERIES, SENDS, DELIVERIES_WITH_PRIORITIES, ACK_AND_SENDS = 3, 7, 8, 9, 11

# These flags announce the optional parts of a send, of an outcome and of a delivery.
DELIVER_AT, PRIORITY = 1, 2
DELAY, KEY, KEY_HASH, TRACE, ATTRIBUTES, GROUP, TENANT = 1, 2, 4, 8, 16, 32, 64
HAS_ID, HAS_ERROR, HAS_COPIES, HAS_RESULT_TOKEN = 1, 8, 16, 32
HAS_TRACE, HAS_ATTRIBUTES, HAS_GROUP, HAS_REASON, HAS_ORIGIN, HAS_TENANT, HAS_TOPIC = 1, 2, 4, 8, 16, 32, 64
HAS_STABLE_ID = 128

EPOCH = datetime.fromtimestamp(0, UTC)
MILLISECOND = timedelta(milliseconds=1)

# A pattern finds the leading numbers of a delivery, for which a loop would take as long as a quick job.
_NUMBER = rb"([\x80-\xff]*+.)"
_DELIVERY_HEAD = re.compile(_NUMBER * 5, re.DOTALL)
_DELIVERY_TAIL = re.compile(_NUMBER + rb"(.)", re.DOTALL)


def _number(value: int) -> bytes:
    encoded = bytearray()
    while value >= 0x80:
        encoded.append(value & 0x7F | 0x80)
        value >>= 7
    encoded.append(value)
    return bytes(encoded)


_length = functools.lru_cache(4096)(_number)


def _text(text: str) -> bytes:
    encoded = text.encode(errors="surrogatepass")  # the node refuses only the message that has such a text
    return _length(len(encoded)) + encoded


def _flagged(parts: dict[int, bytes]) -> bytes:
    """The flags must be in ascending order."""
    return bytes((sum(parts),)) + b"".join(parts.values())


def _options(m: Message) -> bytes:
    parts = {}
    if m.deliver_at:
        parts[DELIVER_AT] = _number(max(-((EPOCH - m.deliver_at) // MILLISECOND), 0))  # it rounds up
    if m.priority:
        parts[PRIORITY] = _number(m.priority)
    return _flagged(parts) if parts else b"\0"


def _send_head(m: Message) -> bytes:
    """Returns all of an item of the kind SENDS but its payload."""
    parts = {}
    key, key_hash = dedup_forms(m)
    if delay := whole_seconds(m.delay):
        parts[DELAY] = _number(delay)
    if key:
        parts[KEY] = _text(key)
    if key_hash:
        parts[KEY_HASH] = bytes.fromhex(key_hash)
    if m.traceparent:
        parts[TRACE] = _text(m.traceparent)
    if m.attributes:
        pairs = b"".join(_text(name) + _text(value) for name, value in m.attributes.items())
        parts[ATTRIBUTES] = _number(len(m.attributes)) + pairs
    if m.group:
        parts[GROUP] = _text(m.group)
    if m.tenant:
        parts[TENANT] = _text(m.tenant)
    return _options(m) + _flagged(parts)


def _batch(kind: int, items: Sequence[tuple[bytes, bytes]]) -> bytes:
    pieces = [bytes((VERSION, kind)), _number(len(items))]
    for head, payload in items:
        pieces += _length(len(head) + len(payload)), head, payload
    return b"".join(pieces)


def encode_sends(messages: Sequence[Message]) -> bytes:
    return _batch(SENDS, [(_send_head(m), m.body) for m in messages])


def encode_ack_and_sends(items: Sequence[tuple[str, Message]]) -> bytes:
    return _batch(ACK_AND_SENDS, [(_text(lease) + _send_head(m), m.body) for lease, m in items])


class _Reader:
    """Reads a body from a position on. A malformed one raises LookupError or ValueError."""

    __slots__ = ("at", "body")

    def __init__(self, body: bytes) -> None:
        self.body = body
        self.at = 0

    def number(self) -> int:
        body, at = self.body, self.at
        value = shift = 0
        while (byte := body[at]) >= 0x80:
            value |= (byte & 0x7F) << shift
            shift += 7
            at += 1
        self.at = at + 1
        return value | byte << shift

    def take(self, size: int) -> bytes:
        self.at += size
        return self.body[self.at - size : self.at]

    def text(self) -> str:
        return self.take(self.number()).decode()

    def id(self) -> str:
        return f"{self.number()}-{self.number()}"

    def groups(self, pattern: re.Pattern[bytes]) -> tuple[bytes, ...]:
        match = pattern.match(self.body, self.at)
        if not match:
            raise ValueError("the batch ends inside an item")
        self.at = match.end()
        return match.groups()

    def kind(self, *expected: int) -> int:
        version, kind = self.take(2)
        if version != VERSION or kind not in expected:
            raise ValueError("the body is no batch of the expected kind")
        return kind

    def items(self) -> Iterator[int]:
        """Moves to the start of each item, and yields its end."""
        for _ in range(self.number()):
            size = self.number()
            end = self.at + size
            yield end
            if self.at > end:
                raise ValueError("an item is too short")
            self.at = end
        if self.at != len(self.body):
            raise ValueError("the batch has the wrong length")


@functools.lru_cache(256)  # the deliveries of a batch have most of their numbers in common
def _common_number(encoded: bytes) -> int:
    return _Reader(encoded).number()


@functools.lru_cache(256)
def _time(encoded: bytes) -> datetime | None:
    ms = _Reader(encoded).number()
    return EPOCH + ms * MILLISECOND if ms else None


class Outcome(NamedTuple):
    """What became of a message."""

    status: int
    id: str
    copies: int | None
    result_token: str | None
    error: Json | None  # as in a JSON batch


def decode_outcomes(body: bytes) -> Iterator[Outcome]:
    reader = _Reader(body)
    reader.kind(OUTCOMES)
    for end in reader.items():
        status = reader.number()
        flags = reader.number()
        id = reader.id() if flags & HAS_ID else ""
        error = _read_error(reader, end) if flags & HAS_ERROR else None
        copies = reader.number() if flags & HAS_COPIES else None
        result_token = reader.text() if flags & HAS_RESULT_TOKEN else None
        yield Outcome(status, id, copies, result_token, error)


def _read_error(reader: _Reader, end: int) -> Json:
    error: Json = {"retryAfterSeconds": reader.number(), "kind": reader.text(), "message": reader.text()}
    if details := reader.take(end - reader.at):
        error["details"] = json.loads(details)
    return error


def decode_deliveries(body: bytes, new_state: Callable[[bool], LeaseState]) -> list[Delivery]:
    """`new_state` is told whether the lease expires. An absent field has its default, from the class Delivery."""
    reader = _Reader(body)
    has_priorities = reader.kind(DELIVERIES, DELIVERIES_WITH_PRIORITIES) == DELIVERIES_WITH_PRIORITIES
    deliveries = []
    for end in reader.items():
        delivery = object.__new__(Delivery)  # the constructor of a frozen class takes longer than a quick job
        fields = vars(delivery)
        if has_priorities:
            fields["priority"] = reader.number()
        queue, number, retries, expiry, lease_size = reader.groups(_DELIVERY_HEAD)
        fields["id"] = f"{_common_number(queue)}-{_Reader(number).number()}"
        fields["retries"] = _common_number(retries)
        fields["_state"] = new_state(expiry != b"\0")
        fields["lease"] = reader.take(_common_number(lease_size)).decode()
        created_at, flags = reader.groups(_DELIVERY_TAIL)
        fields["created_at"] = _time(created_at)
        _read_metadata(reader, flags[0], fields)
        fields["payload"] = body[reader.at : end]
        deliveries.append(delivery)
    return deliveries


def _read_metadata(reader: _Reader, flags: int, fields: dict[str, Any]) -> None:
    if flags & HAS_TRACE:
        fields["traceparent"] = reader.text()
    has_attributes = flags & HAS_ATTRIBUTES
    fields["attributes"] = {reader.text(): reader.text() for _ in range(reader.number())} if has_attributes else {}
    if flags & HAS_GROUP:
        fields["group"] = reader.text()
    if flags & HAS_REASON:
        fields["reason"] = reader.text()
    if flags & HAS_ORIGIN:
        fields["moved_from"] = json.loads(reader.text())
    if flags & HAS_TENANT:
        fields["tenant"] = reader.text()
    if flags & HAS_TOPIC:
        fields["topic"] = reader.text()
        fields["publish_id"] = reader.id()
    if flags & HAS_STABLE_ID:
        digits = reader.take(16).hex()
        fields["raw_stable_id"] = f"{digits[:8]}-{digits[8:12]}-{digits[12:16]}-{digits[16:20]}-{digits[20:]}"
        if first_queue := reader.number():
            fields["first_id"] = f"{first_queue}-{reader.number()}"
            fields["first_created_at"] = EPOCH + reader.number() * MILLISECOND
