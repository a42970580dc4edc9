"""The status of a message in a queue that keeps results, and the ways to name such a message."""

import base64
import json
import re
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal

from ._messages import Json, Message, dedup_forms, parse_optional_time, without_none
from ._sent import Sent
from ._walkable import Walkable

State = Literal["waiting", "running", "succeeded", "failed", "cancelled", "expired", "replaced", "gone"]

# A token's first byte is its sort. In base64, that of a result token gives these two characters, and a handle's others.
_ID_OR_RESULT_TOKEN = re.compile(r"[0-9]+-[0-9]+|[0-9A-Fa-f-]{36}|A[w-z0-9_-][A-Za-z0-9_-]{1,64}")

_ENDINGS = {
    "cancelled": "was cancelled",
    "replaced": "was replaced by a later one of its group",
    "gone": "has ended, but it was purged, its queue was deleted, or its status is too old",
    "waiting": "is still waiting",
    "running": "is still running",
}


@dataclass(frozen=True)
class DedupKey:
    """Names the message that was sent to a queue with this deduplication key, within the queue's window."""

    queue: str
    key: str


Ref = str | Sent | DedupKey


@dataclass(frozen=True)
class Status(Walkable):
    """How far a message has got. It describes the last stage of one that was moved or acked with a send.

    `payload`, `text` and `data` are the result. They raise Unsuccessful unless the message has succeeded.
    """

    id: str
    state: State
    queue: str | None = None
    tenant: str | None = None
    attempts: int = 0
    reason: str | None = None
    failed_by: str | None = None
    last_id: str | None = None
    next_id: str | None = None
    created_at: datetime | None = None
    started_at: datetime | None = None
    finished_at: datetime | None = None
    expires_at: datetime | None = None
    result_token: str | None = field(default=None, repr=False)
    raw_result: bytes | None = field(default=None, repr=False)  # None if the message has no result
    progress: bytes | None = field(default=None, repr=False)  # the last report

    @property
    def ended(self) -> bool:
        """Whether a wait for the message is over."""
        return self.state not in ("waiting", "running")

    def raise_if_unsuccessful(self) -> None:
        """Raises Unsuccessful unless the message has succeeded."""
        if self.state != "succeeded":
            raise Unsuccessful(self)

    @property
    def payload(self) -> bytes:
        """The result, which is empty if the handler returned None."""
        self.raise_if_unsuccessful()
        return self.raw_result or b""

    @property
    def text(self) -> str:
        """The result, decoded as UTF-8."""
        return self.payload.decode()

    @property
    def data(self) -> Any:
        """The result, decoded as JSON, or None if the handler returned None."""
        self.raise_if_unsuccessful()
        return None if self.raw_result is None else json.loads(self.raw_result)

    @property
    def progress_text(self) -> str | None:
        """The last report, decoded as UTF-8."""
        return None if self.progress is None else self.progress.decode()

    @property
    def progress_data(self) -> Any:
        """The last report, decoded as JSON, or None."""
        return None if self.progress is None else json.loads(self.progress)


class Unsuccessful(Exception):
    """A message has not succeeded. `status` is its Status. This is no Error, because no request has failed."""

    def __init__(self, status: Status) -> None:
        super().__init__(status)
        self.status = status

    def __str__(self) -> str:
        status = self.status
        text = f"The message {status.id} {_ENDINGS.get(status.state, status.state)}"
        return f"{text}: {status.reason}" if status.reason else f"{text}."


class WaitTimeout(TimeoutError):
    """A wait ran out of time, and left its messages alone. `ref` is the argument with which to resume it."""

    ref: Any  # a list of references after `wait_all`


def id_of(ref: object) -> str | None:
    """Returns the id or the result token that a value is or has."""
    if isinstance(ref, Sent):
        return ref.result_token or ref.id
    return ref if isinstance(ref, str) and _ID_OR_RESULT_TOKEN.fullmatch(ref) else None


def encode_ref(ref: Ref) -> Json:
    """Rejects a mistake here, because the request may carry other callers' references too."""
    if isinstance(ref, DedupKey):
        key, key_hash = dedup_forms(Message(b"", ref.key))
        if not isinstance(ref.queue, str) or not ref.queue.isascii():
            raise ValueError(f"queue must be the name of a queue, but is {ref.queue!r}")
        return without_none({"queue": ref.queue, "dedupString": key, "dedupHash": key_hash})
    if id := id_of(ref):
        return {"id": id}
    mistake = ValueError if isinstance(ref, str) else TypeError
    raise mistake(f"a message is named by its id, its stable id, a result token, a Sent or a DedupKey, not by {ref!r}")


def decode_status(item: Json) -> Status:
    return Status(
        id=item["id"],
        state=item["state"],
        queue=item.get("queue"),
        tenant=item.get("tenant"),
        attempts=item.get("attempts", 0),
        reason=item.get("reason"),
        failed_by=item.get("failedBy"),
        last_id=item.get("lastId"),
        next_id=item.get("nextId"),
        created_at=parse_optional_time(item.get("createdAt")),
        started_at=parse_optional_time(item.get("startedAt")),
        finished_at=parse_optional_time(item.get("finishedAt")),
        expires_at=parse_optional_time(item.get("expiresAt")),
        result_token=item.get("resultToken"),
        raw_result=_bytes_in(item, "result"),
        progress=_bytes_in(item, "progress"),
    )


def _bytes_in(item: Json, name: str) -> bytes | None:
    if name in item:
        return str(item[name]).encode()
    encoded = item.get(f"{name}Base64")
    return None if encoded is None else base64.b64decode(encoded)
