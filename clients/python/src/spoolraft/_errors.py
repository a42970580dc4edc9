"""Exceptions. The class of a failed request's error says what became of the change."""

import math
from collections.abc import Mapping, Sequence
from typing import Any

from ._sent import Sent

LONGEST_DELAY = 7 * 24 * 3600  # that the server accepts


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


class NotNow(Exception):
    """Raise this in a handler to postpone its message for `delay` seconds, and to pause the worker for as long.

    The message uses no retry, and stores `reason`.
    """

    _delay = 1  # for a subclass that skips the constructor
    reason = ""

    def __init__(self, delay: float, reason: str = "") -> None:
        super().__init__(delay, reason)
        try:
            self._delay = math.ceil(min(delay, LONGEST_DELAY)) if delay > 0 else 1
        except TypeError:
            raise TypeError(f"delay must be a number of seconds, not {type(delay).__name__}") from None
        self.reason = reason

    @property
    def delay(self) -> int:
        """The delay in whole seconds, from one second to one week."""
        return self._delay

    def __str__(self) -> str:
        return str(self.reason)


class Cancelled(BaseException):
    """The worker wants the handler to stop. Like KeyboardInterrupt, it passes through `except Exception`."""
