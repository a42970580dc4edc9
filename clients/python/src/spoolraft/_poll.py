"""Long polls that can be cancelled, and can wait on the event loop.

urllib3 has no interface for either, so this module, and no other, takes connections out of its pools.
"""

import asyncio
import contextlib
import functools
import http.client
import socket
import ssl
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextvars import ContextVar
from typing import Any

import urllib3
from urllib3.util.ssl_match_hostname import CertificateError

from ._instrumented import is_instrumented
from ._process import per_process
from ._steps import Steps
from ._threads import Timer

FAREWELL_WITHIN = 1.0  # how long a node gets to respond to a poll that was cancelled

_timer = per_process(Timer)
_current: ContextVar[Poll | None] = ContextVar("poll", default=None)


def can_wait_on_loop(manager: urllib3.PoolManager) -> bool:
    """Reports whether a request may bypass the manager, which it may not if that adds a proxy, a limit or a trace."""
    is_plain = type(manager) is urllib3.PoolManager and not is_instrumented(manager)
    has_plain_sockets = sys.platform != "win32" and not urllib3.util.IS_PYOPENSSL  # Windows' loop watches no socket
    return is_plain and has_plain_sockets and not manager.connection_pool_kw.get("block")


class Poll:
    """The attempts of one receive or wait. Any thread may cancel it.

    A cancellation closes only the sending half of the connection. The node then ends the poll, and still responds with
    whatever it has leased at that very moment.
    """

    def __init__(self, *, waits_on_loop: bool) -> None:
        self.waits_on_loop = waits_on_loop
        self.cancelled_at: float | None = None
        self._lock = threading.Lock()
        self._awaited: Any = None  # the socket on which a request has been sent

    def cancel(self) -> None:
        with self._lock:
            self.cancelled_at = time.monotonic()
            if self._awaited:
                self._end_request()

    def _end_request(self) -> None:
        def hang_up() -> None:
            with self._lock:
                if self._awaited:
                    _shut_down(self._awaited, socket.SHUT_RDWR)

        _shut_down(self._awaited, socket.SHUT_WR)
        with contextlib.suppress(RuntimeError):  # without a thread, a silent node has the request's timeout
            _timer().call_at(time.monotonic() + FAREWELL_WITHIN, hang_up)

    def request(
        self, manager: urllib3.PoolManager, url: str, headers: Mapping[str, str], connect: float, read: float
    ) -> Steps[urllib3.BaseHTTPResponse]:
        """Sends a request on one of the manager's connections, and yields until its response begins to arrive."""
        pool: Any = manager.connection_from_url(url)
        connection = pool._get_conn()
        try:
            with _errors_of_urllib3():
                connection.timeout = connect
                if connection.is_closed:
                    connection.connect()
                target = urllib3.util.parse_url(url).request_uri
                connection.request("POST", target, headers=headers, preload_content=False)
                with self._awaiting(connection):
                    response = yield from _response_on(connection, read)
        except BaseException:
            connection.close()
            pool._put_conn(None)
            raise
        response._connection = connection
        response._pool = pool
        return response

    @contextlib.contextmanager
    def watching(self, manager: urllib3.PoolManager, url: str) -> Iterator[None]:
        """Lets `cancel` reach the request that this thread makes through the manager."""
        pool: Any = manager.connection_from_url(url)
        if not isinstance(pool._get_conn, functools.partial):
            pool._get_conn = functools.partial(_watched_connection, pool._get_conn)
        with _current.set(self):
            yield

    @contextlib.contextmanager
    def _awaiting(self, connection: Any) -> Iterator[None]:
        with self._lock:
            self._awaited = connection.sock
            if self.cancelled_at:
                self._end_request()
        try:
            yield
        finally:
            with self._lock:
                self._awaited = None
                if self.cancelled_at and connection.sock:  # it cannot be used again, but the body is still readable
                    connection.sock.close()
                    connection.sock = None


class _Arrival:
    """The wait for the first byte of a response, until `end` on the monotonic clock."""

    def __init__(self, sock: socket.socket, end: float) -> None:
        self.response = http.client.HTTPResponse(sock, method="POST")
        self.end = end
        self._sock = sock

    def block(self) -> None:
        """Leaves the waiting to the read that follows."""

    async def wait(self) -> None:
        def on_readable() -> None:
            if self._has_begun():
                arrived.set()

        loop = asyncio.get_running_loop()
        arrived = asyncio.Event()
        descriptor = self._sock.fileno()
        self._sock.setblocking(False)
        loop.add_reader(descriptor, on_readable)
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self.end - time.monotonic()):
                    await arrived.wait()
        finally:
            loop.remove_reader(descriptor)

    def _has_begun(self) -> bool:
        """A readable socket may have only a record of TLS itself, such as a session ticket."""
        try:
            self.response.fp.peek(1)
        except OSError as e:  # the read that follows reports a broken connection
            return not isinstance(e, ssl.SSLWantReadError)
        return True


def _response_on(connection: Any, read: float) -> Steps[urllib3.HTTPResponse]:
    sock = connection.sock
    arrival = _Arrival(sock, time.monotonic() + read)
    connection.response_class = lambda *_, **__: arrival.response
    try:
        yield arrival
        connection.timeout = max(arrival.end - time.monotonic(), 0.001)
        response: urllib3.HTTPResponse = connection.getresponse()
    except BaseException:
        arrival.response.close()
        raise
    finally:
        del connection.response_class
    with contextlib.suppress(OSError):  # a response may close its connection
        sock.settimeout(read)
    return response


def _watched_connection(get_connection: Callable[..., Any], *args: Any, **options: Any) -> Any:
    """Returns a pool's connection. If it is for a poll, that learns when the request has been sent."""
    connection = get_connection(*args, **options)
    if poll := _current.get():

        def getresponse() -> Any:
            del connection.getresponse
            with poll._awaiting(connection):
                return connection.getresponse()

        connection.getresponse = getresponse
    return connection


def _shut_down(sock: Any, how: int) -> None:
    """Works below TLS, whose own `shutdown` would make the response unreadable."""
    lowest = getattr(sock, "socket", sock)  # TLS through a proxy with TLS wraps its socket
    if isinstance(lowest, socket.SocketType):
        with contextlib.suppress(OSError):  # the connection has ended
            socket.SocketType.shutdown(lowest, how)


@contextlib.contextmanager
def _errors_of_urllib3() -> Iterator[None]:
    """Reports the errors of a connection as its pool would."""
    try:
        yield
    except TimeoutError as e:
        raise urllib3.exceptions.TimeoutError("the request timed out") from e
    except (OSError, http.client.HTTPException, CertificateError) as e:
        raise urllib3.exceptions.ProtocolError("Connection aborted.", e) from e
