"""Exceptions. The class of a failed request's error says what became of the change."""

from collections.abc import Mapping, Sequence
from typing import Any

from ._sent import Sent


class Error(Exception):
    """A request failed. `status` is 0 if no response arrived, and `kind` is "" if the response named none."""

    _foreign = False  # the response did not come from a node

    def __init__(
        self,
        message: str,
        status: int = 0,
        kind: str = "",
        details: Mapping[str, Any] | None = None,
        retry_after: float = 0,
    ) -> None:
        super().__init__(message)
        self.message = message
        self.status = status
        self.kind = kind
        self.details = details or {}
        self.retry_after = retry_after

    def __str__(self) -> str:
        return f"{self.message} ({self.kind})" if self.kind else self.message


class Refused(Error):
    """The cluster rejected the request. The change did not happen and never will."""


class Unavailable(Error):
    """No node was reached, or a read failed. Nothing changed."""


class OutcomeUnknown(Error):
    """The change may have happened, or may still happen."""


class BatchError(Error):
    """Some items of a batch failed. `results` has the result or the error of every item, in order."""

    def __init__(self, message: str, results: Sequence[Sent | Error | None] = ()) -> None:
        super().__init__(message)
        self.results = results


class Permanent(Exception):
    """Raise this in a handler to fail its message without further retries."""


class Cancelled(BaseException):
    """The worker wants the handler to stop. Like KeyboardInterrupt, it passes through `except Exception`."""
