"""The result of a send, which an error of a batch also carries."""

from dataclasses import dataclass, field


@dataclass(frozen=True)
class Sent:
    """A stored message. `duplicate` means that an earlier request or attempt had stored one with its key.

    For a publish, `id` is the publish id and `copies` is the number of queues that it reached. It is None for a
    repeat. A queue that keeps results adds a `result_token`, with which the sender can wait for the message.
    """

    id: str
    duplicate: bool
    copies: int | None = field(default=None, repr=False)
    result_token: str | None = field(default=None, repr=False, compare=False)


Sent.__module__ = "spoolraft._messages"  # Stored pickles name this module.
