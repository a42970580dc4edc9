"""The TLS context that all clients share, and the recognition of a failed handshake."""

import functools
import os
import ssl
import threading
import traceback

import urllib3

from ._process import per_process

_lock = per_process(lambda: threading.Lock())


def shared_context() -> ssl.SSLContext:
    """Returns a context that trusts the system's CAs. Reading them is slow, so it is repeated only after a change."""
    paths = ssl.get_default_verify_paths()
    with _lock():
        return _context_for(ssl.SSLContext, _version(paths.cafile), _version(paths.capath))


@functools.lru_cache(maxsize=1)
def _context_for(*_versions: object) -> ssl.SSLContext:
    """urllib3 would use the class that it has imported, which stops working once gevent has replaced it."""
    context = ssl.create_default_context()
    context.hostname_checks_common_name = False
    return context


def _version(path: str | None) -> object:
    try:
        status = os.stat(path or "")
    except OSError:
        return None
    return path, status.st_ino, status.st_mtime_ns, status.st_size


def in_handshake(error: BaseException) -> bool:
    """Reports whether an error of urllib3 arose while it opened a TLS connection.

    The same types report a connection that broke after the request, so only the traceback can tell.
    """
    for frame, _ in traceback.walk_tb(error.__traceback__):
        if (frame.f_globals.get("__name__"), frame.f_code.co_name) == ("urllib3.connection", "connect"):
            return True
    wrapped = (error.__cause__, *error.args) if isinstance(error, urllib3.exceptions.HTTPError) else ()
    return any(isinstance(inner, BaseException) and in_handshake(inner) for inner in wrapped)
