"""Recognizes an HTTP layer that may add something of the caller's context, such as its trace, to a request."""

import functools
import http.client
from types import FunctionType

import urllib3
from urllib3.connection import HTTPConnection

_OWN_MODULES = ("urllib3.", "http.client")


def is_instrumented(pool: urllib3.PoolManager) -> bool:
    """Reports whether a subclass, a mock or a patch has replaced a method on the way of a request."""
    return not _are_original(
        getattr(pool.request, "__func__", None),
        getattr(pool.urlopen, "__func__", None),
        urllib3.HTTPConnectionPool.urlopen,
        HTTPConnection.request,
        HTTPConnection.putrequest,
        http.client.HTTPConnection.putrequest,
    )


@functools.lru_cache(8, typed=True)  # a wrapper may equal its function
def _are_original(*methods: object) -> bool:
    return all(map(_is_original, methods))


def _is_original(method: object) -> bool:
    """A wrapper copies the name and the module of its function, but not its type and globals."""
    return type(method) is FunctionType and method.__globals__.get("__name__", "").startswith(_OWN_MODULES)
