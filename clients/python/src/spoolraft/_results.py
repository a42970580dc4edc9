"""What a handler gives back: its result and its reports of progress. A worker and a test's drain share these rules."""

import inspect
from collections.abc import Awaitable

from ._errors import Cancelled, Error, Permanent
from ._log import warn
from ._messages import Delivery, Output, Settlement, encode_body
from ._requests import Requests
from ._state import LEASE_GONE
from ._steps import Steps
from ._transport import Pace, Transport, is_temporary

REPORT_FOR = 3.0  # how long a report holds up its job in an outage


def encode_within_limit(delivery: Delivery, value: object, name: str) -> bytes:
    """Checks the size before the upload, which a node may cut off without a response."""
    body = encode_body(value, name)
    limit = delivery._state.max_result
    if limit and len(body) > limit:
        raise ValueError(f"the {name} has {len(body)} bytes, and the limit is {limit}; store it elsewhere")
    return body


def as_result(delivery: Delivery, returned: object) -> object:
    """Encodes what a handler has returned, now or after awaiting it, if its ack will store that."""
    state = delivery._state
    if returned is None or not state.max_result:
        return returned
    if inspect.isawaitable(returned):
        return _as_result_when_done(delivery, returned)
    is_refused_later = inspect.isgenerator(returned) or inspect.isasyncgen(returned)
    if state.settled or is_refused_later:
        return returned
    try:
        return encode_within_limit(delivery, returned, "result")
    except Exception as e:  # another attempt would only repeat the work
        raise Permanent(str(e)) from e


async def _as_result_when_done(delivery: Delivery, returned: Awaitable[object]) -> object:
    while inspect.isawaitable(value := await returned):
        returned = value
    return as_result(delivery, value)


def ack_of(delivery: Delivery, result: object) -> Settlement:
    """Takes what `as_result` has returned."""
    is_kept = bool(delivery._state.max_result)
    return Settlement(delivery, "ack", result=result if is_kept and isinstance(result, bytes) else None)


def instead_of(refused: Settlement, error: Error) -> Settlement | None:
    """Returns what replaces an ack whose result can never be stored."""
    if refused.result is None:
        return None
    if error.kind == "results_disabled":
        return Settlement(refused.delivery, "ack")
    if error.status == 413:
        return Settlement(refused.delivery, "fail", reason=f"the result is too large: {error.message}")
    return None


def report(transport: Transport, requests: Requests, delivery: Delivery, progress: Output, end: float) -> Steps[None]:
    delivery.raise_if_cancelled()
    request = requests.progress(delivery, encode_within_limit(delivery, progress, "progress"))
    try:
        yield from transport.steps(request, Pace(transport, end=end))
    except Error as e:
        if e.kind in LEASE_GONE:
            delivery._state.lose()
            raise Cancelled from e
        if not is_temporary(e):
            raise
        warn("message %s: its progress may be missing: %s", delivery.id, e)
