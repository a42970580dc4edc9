"""Finds what became of a task. Its record is the payload of its message, and later its progress or its result.

Both a stored and a finished message are found by their group, which is the task's id.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from .._client import Client
from .._errors import Error, Permanent
from .._messages import Delivery, Inspected, Json
from ._api import Status
from ._record import Record

DEAD_LETTERS = "tasks-dead"
OLD_RESULTS = "tasks-results"  # where workers up to release 0.11.0 store records, as messages

LEASE_EXPIRED = (
    "The task failed, because the lease of its last attempt expired (failedBy: lease). "
    "Its worker died or lost the cluster, so there is no traceback."
)


class _Stored(NamedTuple):
    message: Inspected
    listed: Json  # only a list says how a message has failed in its queue


def find_task(client: Client, queues: Sequence[str], task_id: str) -> tuple[Record, Any] | None:
    """Returns the task's record and Django's status. It looks in the order in which a task moves."""
    job = next(filter(None, (_read(client, queue, task_id) for queue in queues)), None)
    if job and job.message.state != "failed":
        record = latest_record(client, job.message)
        unfinished = Status.RUNNING if job.message.state == "pending" else Status.READY
        return record, Status.SUCCESSFUL if record.succeeded else unfinished
    failed = job or _read(client, DEAD_LETTERS, task_id)
    facts = job.listed if job else (failed and failed.message.moved_from) or {}
    ids = [id for queue in queues for id in _finished(client, queue, task_id)]
    if job:
        ids.append(job.message.id)
    found = _recorded(client, ids, task_id) or (failed and Record.decode(failed.message))
    if not found:
        return None
    if found.succeeded:
        return found, Status.SUCCESSFUL
    if facts.get("failedBy") == "lease":
        found.add_error(Permanent(LEASE_EXPIRED))
    elif not found.errors:
        found.add_error(_unrecorded_failure(facts))
    return found, Status.FAILED


def latest_record(client: Client, message: Delivery) -> Record:
    """Returns the record of a message in a task's queue, with its earlier attempts."""
    record = Record.decode(message)
    origin = message.moved_from
    earlier_ids = _finished(client, origin["queue"], record.id) if origin else []
    return _recorded(client, [*earlier_ids, message.id], record.id) or record


def _recorded(client: Client, ids: Iterable[str], task_id: str) -> Record | None:
    """Returns the latest record that a worker has stored. During an upgrade, old and new workers take turns."""
    outputs = (_output(client, id) for id in ids)
    records = [Record.parse(output.decode()) for output in outputs if output]
    if not any(record.succeeded for record in records) and (old := _read(client, OLD_RESULTS, task_id)):
        records.append(Record.decode(old.message))
    return max(records, key=lambda record: (record.succeeded, len(record.worker_ids)), default=None)


def _finished(client: Client, queue: str, task_id: str) -> list[str]:
    """Returns the ids of a task's messages that have left a queue. A redrive or a repeated send adds one."""
    try:
        return [listed["id"] for listed in client.list_results(queue, group=task_id)]
    except Error as e:
        if e.kind not in ("queue_not_found", "results_disabled"):
            raise
        return []


def _output(client: Client, id: str) -> bytes | None:
    try:
        status = client.status(id)
    except Error as e:
        if e.kind not in ("message_not_found", "results_disabled"):
            raise
        return None
    return status.raw_result or status.progress


def _read(client: Client, queue: str, task_id: str) -> _Stored | None:
    """Returns a task's last message in a queue."""
    while True:
        try:
            listed = client.list_messages(queue, group=task_id, handles=True)
            return _Stored(client.inspect(listed[-1]["handle"]), listed[-1]) if listed else None
        except Error as e:
            if e.kind == "queue_not_found":
                return None
            if e.kind != "stale_token":
                raise


def _unrecorded_failure(facts: Mapping[str, Any]) -> Permanent:
    """Stands for an error whose record was never stored or has been removed."""
    known = ", ".join(f"{name}: {facts[name]}" for name in ("failedBy", "reason") if facts.get(name))
    return Permanent(f"The task failed, but no traceback is stored ({known or 'the queue knows no reason'}).")
