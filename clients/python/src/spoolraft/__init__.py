"""Client and worker for the spoolraft message queue.

A send is retried after a lost response, and stores its message once. A request that could take effect twice is
retried only if it certainly had no effect. Every error says what became of the requested change.
"""

from ._async_client import AsyncClient
from ._client import Client
from ._errors import BatchError, Cancelled, Error, NotNow, OutcomeUnknown, Permanent, Refused, Unavailable
from ._messages import Cancellation, Delivery, Inspected, Message, Sent, Settlement
from ._middleware import Middleware, Sending
from ._status import DedupKey, Status, Unsuccessful, WaitTimeout
from ._worker import Worker, run_workers

__version__ = "0.12.0"

__all__ = [
    "AsyncClient",
    "BatchError",
    "Cancellation",
    "Cancelled",
    "Client",
    "DedupKey",
    "Delivery",
    "Error",
    "Inspected",
    "Message",
    "Middleware",
    "NotNow",
    "OutcomeUnknown",
    "Permanent",
    "Refused",
    "Sending",
    "Sent",
    "Settlement",
    "Status",
    "Unavailable",
    "Unsuccessful",
    "WaitTimeout",
    "Worker",
    "run_workers",
]
