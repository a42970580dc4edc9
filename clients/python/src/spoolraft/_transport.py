"""Single attempts at a request, failover between nodes, and the rules for retries."""

import contextlib
import copy
import json
import math
import random
import ssl
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from typing import Any
from urllib.parse import urlencode, urlsplit

import urllib3

from ._calls import FORGOTTEN, TICKET_HEADER, SendCall, Sessions
from ._errors import Error, OutcomeUnknown, Refused, Unavailable
from ._leader import LEADER_HEADER, SHORTCUT_TIMEOUT, Shortcut
from ._link import LARGE_BODY, MAX_BUFFERED, SLOWEST_LINK, BatchLimit, Upload, download
from ._log import warn
from ._messages import without_none
from ._poll import Poll
from ._process import process_key
from ._sharer import Sharer
from ._steps import Pause, Steps, is_caller_gone, run
from ._tls import in_handshake, shared_context
from ._untraced import UNSAMPLED, is_untraced

CONNECT_TIMEOUT = 3.0  # short, because another node may be reachable
READY_TIMEOUT = 1.0
FIRST_PAUSE, LONGEST_PAUSE = 0.05, 2.0
TRUST_FOR = 1.0  # how long the TLS context is used before the client checks whether the CAs have changed
RECONNECT_EVERY = 30.0  # how often timeouts may close all connections, whose handshakes can cause further timeouts
FIRST_BATCH_BYTES, MAX_BATCH_BYTES = 256 << 10, 4 << 20  # of payloads
UPLOAD_TARGET = 5.0  # how long one request of a batch should take at most
MAX_CARRIERS = 64  # the threads that make the requests of a client's shared calls
RECEIPT_WINDOW = 100.0  # the server keeps the receipt of a settlement for 120 seconds by its own clock
TOO_LARGE_FOR_PROXY = (
    "A proxy refused the request as too large (413), so nothing changed. "
    "Raise its limit on request bodies, or send less."
)


@dataclass
class Response:
    status: int
    headers: Mapping[str, str]
    body: bytes
    began: float  # when its headers arrived, on the monotonic clock

    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def may_be_cut(self) -> bool:
        """Whether the connection may have ended in the headers, which `http.client` takes for a whole response."""
        framed = self.status == 204 or "Content-Length" in self.headers or "Transfer-Encoding" in self.headers
        return not framed and not self.body


@dataclass
class Request[T]:
    """Change a copy. The class is not frozen only because that makes its constructor slow."""

    method: str
    path: str
    read: Callable[[Response], T]  # raises LookupError, TypeError or ValueError if no node sent this 2xx response
    query: Mapping[str, Any] = field(default_factory=dict)
    headers: Mapping[str, Any] = field(default_factory=dict)
    body: bytes | None = None
    idempotent: bool = True  # repeating it cannot make it take effect twice
    wait: float = 0  # how long the server may hold it on purpose
    final_kind: str | None = None  # a temporary error that the caller handles, so that it is not retried
    on_progress: Callable[[Mapping[str, str], float], None] | None = None  # gets the headers of a 200, and `began`
    read_only: bool = False  # it changes nothing, although it is no GET
    stores: bool = False  # it is a send or a publish, whose call is named
    poll: Poll | None = None  # it is a long poll that can be cancelled

    @property
    def target(self) -> str:
        query = self.query and urlencode(without_none(self.query))
        return f"{self.path}?{query}" if query else self.path

    @property
    def is_change(self) -> bool:
        return self.method != "GET" and not self.read_only

    @property
    def suits_shortcut(self) -> bool:
        """Whether it is about messages and does not wait."""
        return self.method == "POST" and not self.wait


class Failure(Exception):
    """One failed attempt."""

    def __init__(self, error: Error, *, final: bool = False) -> None:
        self.error = error
        self.receipt = False  # a success would have left a receipt
        self.retryable = not final and is_retryable(error)

    @property
    def timed_out(self) -> bool:
        cause = self.error.__cause__
        return isinstance(cause, urllib3.exceptions.TimeoutError) and not _never_connected(cause)

    @property
    def too_large_for_proxy(self) -> bool:
        return self.error.status == 413 and not self.error.kind

    @property
    def try_elsewhere(self) -> bool:
        may_be_behind = self.error.kind == FORGOTTEN  # such a node issues old tickets
        return self.error._foreign or self.error.status == 0 or self.error.status >= 500 or may_be_behind


def is_retryable(e: Error) -> bool:
    """Reports whether the same request may succeed in a moment."""
    if e._foreign or e.kind in ("dedup_in_flight", "queue_busy"):
        return True
    return e.status in (0, 408, 429) or (e.status >= 500 and e.status != 507)


def is_temporary(e: Error) -> bool:
    """Reports whether a worker should wait for the cause of an error to go away. 402 is a suspended spool."""
    return is_retryable(e) or e.status in (402, 507)


def error_of(status: int, body: Mapping[str, Any], retry_after: float, *, change: bool = True) -> Error:
    """Returns the error for a node's response, or for an item of a batch."""
    outcome: type[Error] = OutcomeUnknown if change else Unavailable
    if status < 500 or status in (503, 507):
        outcome = Refused
    return outcome(body["message"], status, body.get("kind", ""), body.get("details"), retry_after)


class Pace:
    """Schedules the attempts at one request: a round over all nodes, then exponential backoff with jitter.

    No attempt starts after `deadline`, and none lasts beyond `end`. Both are on the monotonic clock. `on_answer` is
    called before the retry of a failure that another node would not mend.
    """

    def __init__(
        self,
        transport: Transport,
        deadline: Callable[[], float] | None = None,
        first_timeout: float | None = None,
        *,
        end: float | Callable[[], float] = math.inf,
        on_answer: Callable[[], None] = lambda: None,
    ) -> None:
        self._end = end
        self._on_answer = on_answer
        self._transport = transport
        self._start = time.monotonic()
        self._deadline = deadline
        self._pause = FIRST_PAUSE
        self.timeout = min(first_timeout or transport.timeout, transport.timeout)
        self.timed_out = False  # the latest failed attempt did
        self.attempts = 1
        self.shortcut = False  # the first attempt went to the leader, and is not part of a round

    def until(self, end: float) -> Pace:
        """Returns a schedule for one of the calls that have shared the attempts so far."""
        own = copy.copy(self)
        own._end = end
        return own

    @property
    def waited_ms(self) -> int:
        return int(1000 * (time.monotonic() - self._start))

    @property
    def end(self) -> float:
        return -math.inf if is_caller_gone() else self.cut_off()

    def cut_off(self) -> float:
        """Returns when an attempt that has begun is given up."""
        return self._end() if callable(self._end) else self._end

    @property
    def time_left(self) -> float:
        """The longest timeout for a socket, which must not be 0."""
        return max(self.cut_off() - time.monotonic(), 0.001)

    @property
    def over(self) -> bool:
        return time.monotonic() > self._last_start()

    def buffered_for[T](self, request: Request[T]) -> float:
        """Returns how long the body of the next attempt may wait in buffers."""
        limit = min(len(request.body or b"") / SLOWEST_LINK, MAX_BUFFERED)
        if self.attempts == 1 and request.idempotent and self._transport.retry_for >= 4 * self.timeout:
            return min(limit, self._transport.retry_for / 2)  # only this connection may be dead, so a retry must fit
        return limit

    def _last_start(self) -> float:
        return min(self._deadline() if self._deadline else self._start + self._transport.retry_for, self.end)

    @property
    def outlasts_shortcut(self) -> bool:
        """Whether there is time for a retry after giving up on the leader."""
        return self._last_start() > self._start + 2 * SHORTCUT_TIMEOUT

    def next(self, failure: Failure) -> Steps[bool]:
        """Yields the pause before the next attempt, and reports whether there is one."""
        if not failure.try_elsewhere:
            self._on_answer()
        tried = self.attempts - self.shortcut
        if tried == 0 and failure.try_elsewhere and not isinstance(failure.error, OutcomeUnknown):
            self.attempts += 1  # a shortcut without effect does not use up the only attempt
            return True
        resume = self.next_at(failure)
        pause = Pause(resume, lambda: resume > self._last_start())
        if not pause.is_pointless():
            yield pause
        if pause.is_pointless():
            return False
        self.attempts += 1
        return True

    def next_at(self, failure: Failure) -> float:
        """Returns when the next attempt is due."""
        tried, self.timed_out = self.attempts - self.shortcut, failure.timed_out
        if failure.try_elsewhere and (tried == 0 or tried % len(self._transport.nodes) != 0):
            return time.monotonic()
        pause, self._pause = failure.error.retry_after or self._pause, min(2 * self._pause, LONGEST_PAUSE)
        if failure.timed_out:
            self.timeout = min(2 * self.timeout, self._transport.timeout)
        return time.monotonic() + pause * random.uniform(1, 1.5)

    @property
    def within_receipt_window(self) -> bool:
        return time.monotonic() - self._start < RECEIPT_WINDOW


class History:
    """Tracks whether any failed attempt at one change may have taken effect."""

    unknown = False
    _receipts = True

    def record(self, failure: Failure, pace: Pace) -> Error:
        """Returns the error to raise if this attempt is the last."""
        e = failure.error
        self.unknown = self.unknown or isinstance(e, OutcomeUnknown)
        self._receipts = self._receipts and failure.receipt
        if e.kind == "stale_token" and self._receipts and pace.within_receipt_window:
            self.unknown = False  # a successful attempt would have left a receipt
        message = f"Gave up after {pace.attempts} attempts. Last error: {e.message}" if pace.attempts > 1 else e.message
        final = (OutcomeUnknown if self.unknown else type(e))(message, e.status, e.kind, e.details, e.retry_after)
        final.__cause__, final._foreign = e.__cause__, e._foreign
        return final


def may_retry(failure: Failure, *, idempotent: bool, send: SendCall | None = None) -> bool:
    if send and send.may_restart(failure.error):
        return True
    is_named = bool(send and send.name)
    return failure.retryable and (idempotent or is_named or not isinstance(failure.error, OutcomeUnknown))


def _read_ticket(response: Response) -> str:
    if not isinstance(response.json()["features"], list):
        raise TypeError("the features are no list")
    return response.headers.get(TICKET_HEADER, "")


TICKET_REQUEST = Request("GET", "/v1/features", _read_ticket, headers={"Prefer": "wait-for-ticket"})


def _new_sharers() -> dict[bool, Sharer]:
    return {False: Sharer("send", MAX_CARRIERS), True: Sharer("lease", MAX_CARRIERS)}


class Transport:
    """Sends requests to the nodes of one cluster. It is safe for threads and survives a fork."""

    def __init__(
        self,
        nodes: Sequence[str],
        api_key: str,
        *,
        timeout: float,
        retry_for: float,
        in_order: bool,
        prefer_leader: bool,
        pool: urllib3.PoolManager | None,
    ) -> None:
        self.nodes = [_parse_node(node) for node in nodes]
        self.timeout = timeout
        self.retry_for = retry_for
        self.batch_bytes = BatchLimit(LARGE_BODY, FIRST_BATCH_BYTES, MAX_BATCH_BYTES, UPLOAD_TARGET)
        self.proxy_limit = math.inf  # half the weight of the smallest batch that a proxy has refused
        self._api_key = api_key
        self._pool_count = max(10, len(nodes))
        self.pool = pool or urllib3.PoolManager(self._pool_count, maxsize=0)  # 0 keeps every connection for reuse
        is_mock = not isinstance(getattr(self.pool, "connection_pool_kw", None), dict)
        shares_context = pool is None and not is_mock and any(node.startswith("https:") for node in self.nodes)
        self._trust_check = -math.inf if shares_context else math.inf  # when the next one is due
        self._reconnected_at = -math.inf
        self._inherited: list[object] = []
        self._warnings: set[str] = set()  # those that have been logged
        self._process = process_key()
        self._lock = threading.Lock()
        self._node = 0 if in_order else random.randrange(len(nodes))
        self._shortcut = Shortcut(self.nodes if prefer_leader else [], self._leads)
        self._sessions = Sessions()
        self._sharers = _new_sharers()
        self._names_calls = retry_for > 0 and not is_mock
        self.met = False  # a node has responded

    def close(self) -> None:
        self.sharer(of_leases=False).close()
        self.sharer(of_leases=True).close()
        self.pool.clear()

    def sharer(self, *, of_leases: bool) -> Sharer:
        """Writes that end leases have their own threads, so that they never wait behind sends."""
        self._check_fork()
        return self._sharers[of_leases]

    def _check_fork(self) -> None:
        """Replaces the parent's connections, which would mix up responses, and the locks that its threads held."""
        if self._process == process_key():
            return
        self._lock = threading.Lock()
        self._shortcut.after_fork()
        self._sessions = Sessions()  # the parent's calls would end those of the child
        self._inherited.append(self._sharers)  # their garbage collection would continue the parent's pausing requests
        self._sharers = _new_sharers()
        if self._trust_check < math.inf:
            self._trust_check = -math.inf  # gevent needs a context of its own class
        self._inherited.append(self.pool.pools)  # even its garbage collection would take such a lock
        self.pool.pools = type(self.pool.pools)(self._pool_count)
        self._process = process_key()

    def _leave_connections(self) -> None:
        """After a timeout, the idle connections may be dead too, and each would cost another one."""
        if time.monotonic() >= self._reconnected_at + RECONNECT_EVERY:
            self._reconnected_at = time.monotonic()
            self.pool.clear()

    def _check_trust(self) -> None:
        if time.monotonic() >= self._trust_check:
            self.pool.connection_pool_kw["ssl_context"] = shared_context()
            self._trust_check = time.monotonic() + TRUST_FOR

    def call[T](self, request: Request[T], pace: Pace | None = None, history: History | None = None) -> T:
        """Makes a request with its retries in this thread."""
        return run(self.steps(request, pace or Pace(self), history))

    def steps[T](self, request: Request[T], pace: Pace, history: History | None = None) -> Steps[T]:
        """Makes a request, and retries it if that may help and cannot make it take effect twice."""
        with self.send_call(stores=request.stores, keyed=request.idempotent) as send:
            return (yield from self.persist(request, pace, history or History(), send))

    def persist[T](
        self, request: Request[T], pace: Pace, history: History, send: SendCall | None, positions: Sequence[int] = ()
    ) -> Steps[T]:
        """Makes the attempts of a call that has begun."""
        while True:
            try:
                return (yield from self.attempt(request, pace, send, positions))
            except Failure as e:
                failure = e
            error = history.record(failure, pace)
            allowed = error.kind != request.final_kind and may_retry(failure, idempotent=request.idempotent, send=send)
            if not allowed or not (yield from pace.next(failure)):
                raise error from error.__cause__

    @contextlib.contextmanager
    def send_call(self, *, stores: bool, keyed: bool) -> Iterator[SendCall | None]:
        """Begins a call that stores messages, unless its requests are never retried or go to a mock."""
        self._check_fork()
        send = self._sessions.begin(keyed=keyed) if stores and self._names_calls else None
        try:
            yield send
        finally:
            if send:
                self._sessions.end(send)

    def attempt[T](
        self, request: Request[T], pace: Pace, send: SendCall | None = None, positions: Sequence[int] = ()
    ) -> Steps[T]:
        """Makes one attempt, for the messages at `positions` if it is part of a call. It raises only Failure."""
        if send is None:
            return (yield from self._attempt(request, pace))
        if send.needs_name:
            ticket = yield from self._ticket(pace)
            send.choose_name(ticket)
        if pace.attempts > 1:  # a call that an overloaded node has refused keeps its place in line
            request = replace(request, headers={**request.headers, "Spoolraft-Waited-Ms": pace.waited_ms})
        if send.name:  # `idempotent` stays, so that a send without a key waits out a silence patiently
            query = {**request.query, "repeatable": "true"} if send.relies_on_name else request.query
            headers = {**request.headers, "Spoolraft-Call": send.header(positions)}
            request = replace(request, query=query, headers=headers)
        try:
            result = yield from self._attempt(request, pace)
        except Failure as failure:
            send.note(failure.error)
            raise
        for item in _failed_items(result):
            send.note(item.error)
        return result

    def _ticket(self, pace: Pace) -> Steps[str]:
        """Returns a ticket, or "" if it gets none. It raises Failure if the node is unavailable."""
        if self._sessions.wants_ticket:
            try:
                ticket = yield from self._attempt(TICKET_REQUEST, pace)
            except Failure as failure:
                status = failure.error.status
                if status in (0, 408, 429) or (status >= 500 and status != HTTPStatus.NOT_IMPLEMENTED):
                    raise
                ticket = ""  # the send goes ahead, because a proxy may forward only some paths
            self._sessions.note_ticket(ticket)
        return self._sessions.ticket

    def _attempt[T](self, request: Request[T], pace: Pace) -> Steps[T]:
        self._check_fork()
        if pace.end <= time.monotonic():
            raise Failure(Unavailable("The call ran out of time before this request was sent."), final=True)
        node, timeout = self._node, pace.timeout
        address = current = self.nodes[node % len(self.nodes)]
        if pace.attempts == 1 and request.suits_shortcut:
            retriable = request.idempotent and pace.outlasts_shortcut
            address = self._shortcut.address(retriable=retriable) or current
            pace.shortcut = address != current
            if pace.shortcut and retriable:
                timeout = min(timeout, SHORTCUT_TIMEOUT)

        def fail_over() -> None:
            self._shortcut.failed(address)
            with self._lock:
                if address == current and self._node == node:  # once, however many requests it failed
                    self._node += 1

        try:
            if request.poll and request.poll.waits_on_loop:
                response = yield from self._exchange_on_loop(address, request, request.poll, timeout, pace)
            else:
                response = self._exchange(address, request, timeout, pace)
            result = self._read(request, response)
        except Failure as failure:
            self.met = self.met or (failure.error.status != 0 and not failure.error._foreign)
            if failure.try_elsewhere:
                fail_over()
            if failure.error.kind == FORGOTTEN:
                self._sessions.replace_ticket(response.headers.get(TICKET_HEADER, ""))
            failure.receipt = "repeatable" in request.query
            raise
        self.met = True
        if ticket := response.headers.get(TICKET_HEADER):
            self._sessions.note_ticket(ticket)
        if any(item.try_elsewhere for item in _failed_items(result)):
            fail_over()  # a node without a leader responds to a batch with 200 and fails each item
        if request.suits_shortcut:
            self._shortcut.note(address, response.headers.get(LEADER_HEADER))
        self._warn_once(response.headers.get("Spooler-Warning"))
        return result

    def _warn_once(self, warning: str | None) -> None:
        if warning and warning not in self._warnings:
            self._warnings.add(warning)
            warn("%s", warning)

    def _probe(self, node: str, timeout: float) -> Response | None:
        """Returns the response of a node that is alive."""
        try:
            response = self._exchange(node, Request("HEAD", "/v1/features", lambda _: None), timeout, Pace(self))
        except Failure:
            return None
        return response if response.status < 500 else None

    def reaches_ready_node(self) -> bool:
        """Asks the nodes in turn, until one says that it is ready."""
        self._check_fork()
        request = Request("GET", "/readyz", lambda response: response.json()["ready"])
        for node in self.nodes:
            with contextlib.suppress(Failure):
                if self._read(request, self._exchange(node, request, READY_TIMEOUT, Pace(self))):
                    return True
        return False

    def _leads(self, node: str) -> bool:
        response = self._probe(node, min(self.timeout, SHORTCUT_TIMEOUT))
        return response is not None and response.status == 200 and response.headers.get(LEADER_HEADER) == "true"

    def _exchange[T](self, node: str, request: Request[T], timeout: float, pace: Pace) -> Response:
        self._check_trust()
        url = node + request.target
        headers = self._headers(request)

        def send(body: bytes | Iterable[bytes] | None, connect: float, read: float) -> urllib3.BaseHTTPResponse:
            limit = pace.time_left
            return self.pool.request(
                request.method,
                url,
                body=body,
                headers=headers,
                timeout=urllib3.Timeout(limit if limit < math.inf else None, connect=connect, read=read),
                retries=False,
                redirect=False,  # a redirected change could be made twice
                preload_content=False,
            )

        try:
            if request.body and len(request.body) > LARGE_BODY and not request.wait:  # a poll is silent on purpose
                headers["Content-Length"] = str(len(request.body))
                upload = Upload(request.body, pace.buffered_for(request), lambda left: bool(self._probe(node, left)))
                response = upload.send(send, min(timeout, CONNECT_TIMEOUT), timeout, pace.cut_off())
            else:
                with request.poll.watching(self.pool, url) if request.poll else contextlib.nullcontext():
                    response = send(request.body, min(timeout, CONNECT_TIMEOUT), timeout + request.wait)
            return _download(request, response, pace)
        except urllib3.exceptions.HTTPError as cause:
            raise self._connection_failure(node, request, cause) from None

    def _exchange_on_loop[T](
        self, node: str, request: Request[T], poll: Poll, timeout: float, pace: Pace
    ) -> Steps[Response]:
        self._check_trust()
        connect = min(timeout, CONNECT_TIMEOUT, pace.time_left)
        read = min(timeout + request.wait, pace.time_left)
        try:
            response = yield from poll.request(self.pool, node + request.target, self._headers(request), connect, read)
            return _download(request, response, pace)
        except urllib3.exceptions.HTTPError as cause:
            raise self._connection_failure(node, request, cause) from None

    def _headers[T](self, request: Request[T]) -> urllib3.HTTPHeaderDict:
        headers = urllib3.HTTPHeaderDict(self.pool.headers or None)
        for name, value in request.headers.items():
            if value is not None:
                headers[name] = str(value)
        headers["Authorization"] = f"Bearer {self._api_key}"
        if not request.is_change and is_untraced.get():  # the node would begin a trace for a periodic read
            headers["traceparent"] = UNSAMPLED
        return headers

    def _connection_failure[T](self, node: str, request: Request[T], cause: Exception) -> Failure:
        error: Error
        if _never_sent(cause):
            error = Unavailable(f"{node} could not be reached, so nothing happened: {cause}")
        else:
            outcome = OutcomeUnknown if request.is_change else Unavailable
            error = outcome(f"The connection to {node} was lost before the response arrived: {cause}")
            if isinstance(cause, urllib3.exceptions.TimeoutError):
                self._leave_connections()
        error.__cause__ = cause
        return Failure(error)

    def _read[T](self, request: Request[T], response: Response) -> T:
        status, change = response.status, request.is_change
        retry_after = _retry_after(response.headers)
        succeeded = 200 <= status <= 299
        if status == 413 and b'"payload_too_large"' not in response.body:
            raise Failure(Refused(TOO_LARGE_FOR_PROXY, status))
        try:
            if succeeded:
                return request.read(response)
            if status >= 400 and (status != 503 or retry_after):  # gateways send 503 too, but without Retry-After
                raise Failure(error_of(status, response.json(), retry_after, change=change))
        except LookupError, TypeError, ValueError:
            pass
        if succeeded and response.may_be_cut:  # an error needs only its status, but a result needs the missing part
            lost = OutcomeUnknown if change else Unavailable
            raise Failure(lost(f"The connection was lost in the middle of the response ({status})."))
        # A proxy's page says nothing about what a node did. Only its rate limit applies before it forwards.
        outcome = Refused if status == 429 else OutcomeUnknown if change else Unavailable
        text = " ".join(response.body[:200].decode(errors="replace").split())
        message = f"The response ({status}) did not come from spoolraft. Response body: {text!r}."
        wrong_address = not self.met and status < 500 and status not in (408, 429)
        error = outcome(message + " Check the API address." * wrong_address, status, retry_after=retry_after)
        error._foreign = True
        raise Failure(error, final=wrong_address)


def _download[T](request: Request[T], response: urllib3.BaseHTTPResponse, pace: Pace) -> Response:
    def on_progress() -> None:
        if request.on_progress and response.status == 200:
            request.on_progress(response.headers, began)

    began = time.monotonic()
    body = download(response, pace.cut_off, on_progress)
    return Response(response.status, response.headers, body, began)


def _failed_items(result: object) -> list[Failure]:
    return [item for item in result if isinstance(item, Failure)] if isinstance(result, list) else []


def _never_connected(cause: Exception) -> bool:
    return isinstance(cause, urllib3.exceptions.ConnectTimeoutError | urllib3.exceptions.NewConnectionError)


def _never_sent(cause: Exception) -> bool:
    """Reports whether a request failed before its connection was ready."""
    if _never_connected(cause) or in_handshake(cause):
        return True
    return any(isinstance(arg, ssl.SSLCertVerificationError) for arg in cause.args)


def _retry_after(headers: Mapping[str, str]) -> float:
    for name, per_second in (("Retry-After-Ms", 1000), ("Retry-After", 1)):
        if (value := headers.get(name, "")).isdecimal():
            return int(value) / per_second
    return 0


def _parse_node(address: str) -> str:
    url = urlsplit(address.strip())
    if url.scheme not in ("http", "https") or not url.hostname or url.port == 0 or url.query or url.fragment:
        raise ValueError(f"the API address is {address!r}, but it must look like http://127.0.0.1:8080")
    if "@" in url.netloc:
        raise ValueError("an API address cannot carry a user name or password; pass the API key as api_key")
    return f"{url.scheme}://{url.netloc}{url.path.rstrip('/').removesuffix('/v1')}"
