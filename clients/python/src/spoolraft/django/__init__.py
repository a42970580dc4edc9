"""A backend for Django's tasks, and the management command spoolraft_work. Only this package needs Django."""

from ._backend import Backend

__all__ = ["Backend"]
