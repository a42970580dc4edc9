"""Reports of failures. Both functions run the application's code, so they contain whatever it raises."""

import contextlib
import logging

from ._errors import NotNow, Permanent

_log = logging.getLogger("spoolraft")


def warn(message: str, *args: object, error: BaseException | None = None, level: int = logging.WARNING) -> None:
    """Logs a message, with the traceback of `error`."""
    with contextlib.suppress(BaseException):
        _log.log(level, message, *args, exc_info=error, stacklevel=2)


def describe(error: BaseException) -> str:
    """Returns the failure reason for an exception."""
    try:
        text = str(error)
    except BaseException:
        text = ""
    if isinstance(error, (Permanent, NotNow)) and text:
        return text
    return f"{type(error).__name__}: {text}" if text else type(error).__name__
