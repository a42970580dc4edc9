"""Transfers that last as long as they make progress, and batch sizes that fit the link."""

import contextvars
import functools
import math
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, wait

import urllib3

from ._threads import start_thread

LARGE_BODY = 32 << 10  # the upload of a larger body may outlast a timeout
# A body that was written may still wait in the buffers of the system or of a proxy. It gets as long to leave them as
# SLOWEST_LINK, in bytes per second, would need, but at most MAX_BUFFERED.
SLOWEST_LINK = 4 << 10
MAX_BUFFERED = 300.0


class BatchLimit:
    """The size of a batch that the link is expected to carry in `target` seconds."""

    def __init__(self, least: int, first: int, most: int, target: float) -> None:
        self.size = first
        self._least, self._first, self._most, self._target = least, first, most, target

    def fit(self, size: int, took: float) -> None:
        """Notes a finished transfer. A quick one never lowers the limit, because its time is mostly latency."""
        fitting = int(size * self._target / max(took, 1e-6))
        if took > self._target or fitting > self.size:
            self.size = min(max(fitting, self._least), self._most)

    def shrink(self, size: int) -> None:
        """Notes a transfer that timed out."""
        self.size = min(max(size // 4, self._least), self._first)


def download(response: urllib3.BaseHTTPResponse, end: Callable[[], float], on_progress: Callable[[], None]) -> bytes:
    """Reads a body, and gives up at `end` even if it is still arriving."""
    pieces = []
    try:
        while response.length_remaining != 0:
            if (left := end() - time.monotonic()) <= 0:
                raise urllib3.exceptions.TimeoutError("the call ran out of time")
            if left < math.inf and (sock := getattr(response.connection, "sock", None)):
                sock.settimeout(min(left, sock.gettimeout() or left))
            if not (piece := response.read1(1 << 20, decode_content=True)):
                break
            pieces.append(piece)
            on_progress()
        return b"".join([*pieces, response.read()]) if pieces else response.data or b""
    except BaseException:
        response.close()
        raise
    finally:
        response.release_conn()


class Upload:
    """Sends a large body from another thread, because urllib3's timeouts cannot follow its progress.

    The client cannot see a body leave the buffers, so for `buffered` seconds it accepts a response to `probe` as a sign
    of life. A hung node is therefore left as soon as with a small request.
    """

    def __init__(self, body: bytes, buffered: float, probe: Callable[[float], bool]) -> None:
        self._body = body
        self._buffered = buffered
        self._probe = probe
        self._lock = threading.Lock()
        self._written_at = -math.inf
        self._abandoned = False

    def __iter__(self) -> Iterator[bytes]:
        for start in range(0, len(self._body), 2 * LARGE_BODY):
            with self._lock:
                if self._abandoned:
                    raise ConnectionAbortedError
                self._written_at = time.monotonic()
            yield self._body[start : start + 2 * LARGE_BODY]

    def send(
        self,
        request: Callable[[Iterable[bytes], float, float], urllib3.BaseHTTPResponse],
        connect: float,
        timeout: float,
        end: float,
    ) -> urllib3.BaseHTTPResponse:
        """`request` takes the body, the timeout for connecting and writing, and the timeout for reading."""
        result: Future[urllib3.BaseHTTPResponse] = Future()

        def run() -> None:
            try:
                result.set_result(request(self, timeout + self._buffered, timeout + self._buffered))
            except BaseException as e:
                result.set_exception(e)

        try:
            start_thread("upload", functools.partial(contextvars.copy_context().run, run))
        except RuntimeError:  # the system has no threads left, or the interpreter is exiting
            run()
        try:
            self._watch(result, time.monotonic() + connect, timeout, end)
        except BaseException:
            self._abandoned = True
            result.add_done_callback(_discard)
            raise
        response = result.result()
        if sock := getattr(response.connection, "sock", None):
            sock.settimeout(timeout)
        return response

    def _watch(self, result: Future[urllib3.BaseHTTPResponse], deadline: float, timeout: float, end: float) -> None:
        while not wait([result], min(timeout / 4, min(deadline, end) - time.monotonic())).done:
            with self._lock:
                now, deadline = time.monotonic(), max(deadline, self._written_at + timeout)
                self._abandoned = (left := min(deadline, end) - now) <= 0
            if self._abandoned and self._written_at == -math.inf:
                raise urllib3.exceptions.ConnectTimeoutError("the connection timed out")
            if self._abandoned:
                raise urllib3.exceptions.TimeoutError("the request timed out")
            if timeout / 8 < now - self._written_at < self._buffered and self._probe(left):
                deadline = time.monotonic() + timeout


def _discard(result: Future[urllib3.BaseHTTPResponse]) -> None:
    if not result.exception():
        result.result().close()
        result.result().release_conn()
