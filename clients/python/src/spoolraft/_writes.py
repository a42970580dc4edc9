"""The calls that can share a request with others of their kind."""

import abc
from collections.abc import Sequence
from dataclasses import replace
from typing import Self

from ._batch import Outcomes
from ._messages import Delivery, Message, Sent, Settlement
from ._requests import Destination, Requests, fits_headers, size_of
from ._transport import Request

MAX_SHARED_MESSAGE = 64 << 10


class Write[T](abc.ABC):
    """One caller's change, whose result is a T."""

    lane: str  # only writes of one lane share a request
    size = 0
    may_share = True
    idempotent = True
    ends_lease = True  # otherwise it is a send, whose call is named

    @abc.abstractmethod
    def request(self) -> Request[T]:
        """Returns the request on its own route."""

    @abc.abstractmethod
    def batch(self, writes: Sequence[Self]) -> Request[Outcomes]:
        """Returns the request for writes of its lane."""


class _WithMessage(Write[Sent]):
    def __init__(self, requests: Requests, to: Destination, message: Message) -> None:
        self._requests = requests
        self._to = to
        self._message = replace(message, attributes=dict(message.attributes)) if message.attributes else message
        self.size = size_of(message)
        self.may_share = self.size <= MAX_SHARED_MESSAGE and fits_headers(message) and not _is_sampled(message)


def _is_sampled(message: Message) -> bool:
    """The nodes add spans only to the trace of a request. The lowest bit of the last hex digit marks a sampled one."""
    return message.traceparent is not None and message.traceparent[-1] in "13579bdf"


class Send(_WithMessage):
    """A send or a publish. Only a request whose messages all have keys may leave a silent node early."""

    ends_lease = False

    def __init__(self, requests: Requests, to: Destination, message: Message) -> None:
        super().__init__(requests, to, message)
        self.idempotent = bool(message.dedup_key)
        self.lane = f"{to.path} with keys" if self.idempotent else to.path

    def request(self) -> Request[Sent]:
        return self._requests.send(self._to, self._message)

    def batch(self, writes: Sequence[Self]) -> Request[Outcomes]:
        return self._requests.send_batch(self._to, [write._message for write in writes])


class AckAndSend(_WithMessage):
    def __init__(self, requests: Requests, delivery: Delivery, to: Destination, message: Message) -> None:
        super().__init__(requests, to, message)
        self._delivery = delivery
        self._lease = delivery.lease
        self.lane = to.path

    def request(self) -> Request[Sent]:
        return self._requests.ack_and_send(self._delivery, self._to, self._message)

    def batch(self, writes: Sequence[Self]) -> Request[Outcomes]:
        return self._requests.ack_and_send_batch(self._to, [(write._lease, write._message) for write in writes])


class Settle(Write[object]):
    lane = "settle"

    def __init__(self, requests: Requests, settlement: Settlement) -> None:
        self._requests = requests
        self._settlement = settlement
        self.size = settlement.size
        self.may_share = self.size <= MAX_SHARED_MESSAGE

    def request(self) -> Request[object]:
        return self._requests.settle(self._settlement)

    def batch(self, writes: Sequence[Self]) -> Request[Outcomes]:
        return self._requests.settle_batch([write._settlement for write in writes])
