"""Support for tools that read every attribute of an object, such as `Mock(spec=...)` and `inspect.getmembers`."""

from typing import TYPE_CHECKING, Any


class ListedName(str):
    """The name of an attribute, as `dir` returned it."""

    __slots__ = ()


class Walkable:
    """An object whose properties may raise an error, and which such a tool can still read.

    The tools skip only an AttributeError. A property must not raise that to a handler, which might catch it and ack
    its message. Hiding the property from `dir` would remove it from a mock. So the error becomes an AttributeError
    only for a caller that took the name from `dir`.
    """

    def __dir__(self) -> list[str]:
        return [ListedName(name) for name in super().__dir__()]

    if not TYPE_CHECKING:  # A type checker would take this method to mean that every attribute exists.

        def __getattribute__(self, name: str) -> Any:
            try:
                return object.__getattribute__(self, name)
            except Exception as e:
                if isinstance(name, ListedName):
                    raise AttributeError(f"{name} has no value: {e}") from e
                raise
