"""Adds the file and line of an error to a failure reason, which is too short for a traceback."""

import sys
import traceback
from pathlib import PurePath

from .._messages import MAX_REASON_BYTES

MAX_PLACE_BYTES = 100
_CALLERS = {"spoolraft", "django", "django_tasks", "asgiref"}


def with_place(reason: str, error: BaseException) -> str:
    """Shortens the reason if the place would not fit. The console recognizes this suffix."""
    if not (place := _place_of(error)):
        return reason
    suffix = b" (at %s)" % place.encode(errors="replace")[-MAX_PLACE_BYTES:]
    return (reason.encode(errors="replace")[: MAX_REASON_BYTES - len(suffix)] + suffix).decode(errors="ignore")


def _place_of(error: BaseException) -> str | None:
    """Returns the innermost line of the project, or else that of the installed package which the backend called."""
    in_project: list[str] = []
    installed: dict[str, str] = {}  # by package, outermost first
    for frame, line in traceback.walk_tb(error.__traceback__):
        module, path = str(frame.f_globals.get("__name__")).split("."), PurePath(frame.f_code.co_filename)
        if module[0] in _CALLERS or module[0] in sys.stdlib_module_names:
            continue
        depth = len(module) + (path.stem == "__init__")
        place = f"{'/'.join(path.parts[-depth:])}:{line}"
        if {"site-packages", "dist-packages"}.isdisjoint(path.parts):
            in_project.append(place)
        else:
            installed[module[0]] = place
    return in_project[-1] if in_project else next(iter(installed.values()), None)
