"""The JSON form of a task. A task's payload, its progress and its result all have it."""

import json
import traceback
from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any

from django.utils import timezone
from django.utils.module_loading import import_string

from .._errors import Permanent
from .._messages import Delivery, parse_optional_time
from ._api import Status, base


def now() -> str:
    """Returns the time as Django would store it, which is without a time zone if USE_TZ is off."""
    time: datetime = timezone.now()
    return time.isoformat()


@dataclass
class Record:
    task: str  # its dotted path; with the arguments, it comes first because lists show only the start of a payload
    args: list[Any]
    kwargs: dict[str, Any]
    id: str
    queue: str
    priority: int = 0  # Django's
    run_after: str | None = None
    enqueued_at: str | None = None
    started_at: str | None = None
    last_attempted_at: str | None = None
    finished_at: str | None = None
    worker_ids: list[str] = field(default_factory=list)  # one for each attempt
    errors: list[dict[str, str]] = field(default_factory=list)
    succeeded: bool = False
    value: Any = None
    traceparent: str | None = None  # only with TRACING

    @classmethod
    def decode(cls, message: Delivery) -> Record:
        return cls._of(message.data)

    @classmethod
    def parse(cls, text: str) -> Record:
        return cls._of(json.loads(text))

    @classmethod
    def _of(cls, data: Any) -> Record:
        """Ignores unknown fields, which a later release may add while this one still runs."""
        try:
            return cls(**{f.name: data[f.name] for f in fields(cls) if f.name in data})
        except TypeError:
            raise Permanent("the message is not a Django task") from None

    def encode(self) -> str:
        data = {name: value for name, value in vars(self).items() if name != "traceparent" or value}
        return json.dumps(data, separators=(",", ":"))

    def begin_attempt(self, worker_id: str, retries: int) -> None:
        self.worker_ids += ["unknown"] * (retries - len(self.worker_ids))  # for attempts that left no record
        self.worker_ids.append(worker_id)
        self.last_attempted_at = now()
        self.started_at = self.started_at or self.last_attempted_at
        self.finished_at = None

    def add_error(self, error: BaseException) -> None:
        path = f"{type(error).__module__}.{type(error).__qualname__}"
        self.errors.append({"exception_class_path": path, "traceback": "".join(traceback.format_exception(error))})

    def load_task(self, backend: str) -> Any:
        """Accepts only a declared task, so that a message cannot call any other function."""
        task = import_string(self.task)
        if not isinstance(task, base.Task):
            raise Permanent(f"{self.task} is not a Django task")
        run_after = parse_optional_time(self.run_after)
        return task.using(backend=backend, queue_name=self.queue, priority=self.priority, run_after=run_after)

    def to_result(self, task: Any, status: Any) -> Any:
        """Returns Django's TaskResult."""
        result = base.TaskResult(
            task=task,
            id=self.id,
            status=status,
            args=self.args,
            kwargs=self.kwargs,
            backend=task.backend,
            enqueued_at=parse_optional_time(self.enqueued_at),
            started_at=parse_optional_time(self.started_at),
            last_attempted_at=parse_optional_time(self.last_attempted_at),
            finished_at=parse_optional_time(self.finished_at if status in (Status.SUCCESSFUL, Status.FAILED) else None),
            worker_ids=list(self.worker_ids),
            errors=[base.TaskError(**error) for error in self.errors],
        )
        object.__setattr__(result, "_return_value", self.value)  # Django has no other way for a backend to set it
        return result
