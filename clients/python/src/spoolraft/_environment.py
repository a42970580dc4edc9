"""Reads our environment variables, and refuses a near miss of one by the rule of the server's package nearmiss."""

import os


def variable(name: str) -> str | None:
    """Returns a variable. It fails if that is unset or empty while a near miss of it has a value."""
    if value := os.environ.get(name):
        return value
    right = _plain(name)
    for given, value in os.environ.items():
        typed = _plain(given)
        has_other_prefix = typed == right.replace("SPOOLER", "SPOOLRAFT")
        if value and (has_other_prefix or _is_one_mistake(typed, right)):
            raise ValueError(f"the environment variable {given} would be ignored: rename it to {name}, or unset it")
    return None


def _plain(name: str) -> str:
    return name.upper().replace("_", "").replace("-", "")


def _is_one_mistake(typed: str, right: str) -> bool:
    """Compares what is left of both names without their common beginning and end."""
    while typed and typed[0] == right[:1]:
        typed = typed[1:]
        right = right[1:]
    while typed and typed[-1] == right[-1:]:
        typed = typed[:-1]
        right = right[:-1]
    is_swap = len(typed) == 2 and typed == right[::-1]
    return is_swap or max(len(typed), len(right)) <= 1
