"""The names of the calls that store messages, by which a cluster recognizes their retries.

The rules are those of docs/reference/http-calls.md.
"""

import math
import secrets
import time
from collections.abc import Sequence
from dataclasses import dataclass, field

from ._errors import Error, OutcomeUnknown

TICKET_HEADER = "Spoolraft-Ticket"
FORGOTTEN = "call_forgotten"
TICKET_FRESH_FOR = 1.0  # the cluster refuses an older ticket if other clients have made many calls since
TICKET_PAUSE = 0.25  # keeps a client from asking before every send if a proxy blocks the request for a ticket


@dataclass
class Session:
    """Makes one call at a time. The cluster remembers only its latest."""

    name: str = field(default_factory=lambda: secrets.token_hex(16))
    number: int = 0


class Sessions:
    """Holds what a client needs to name its calls. It needs no lock, because appends and pops are atomic."""

    def __init__(self) -> None:
        self.ticket = ""
        self._received_at = -math.inf  # on the wall clock, which alone runs while the machine is suspended
        self._not_before = -math.inf
        self._free: list[Session] = []

    @property
    def wants_ticket(self) -> bool:
        is_fresh = bool(self.ticket) and abs(time.time() - self._received_at) <= TICKET_FRESH_FOR
        return not is_fresh and time.monotonic() >= self._not_before

    def note_ticket(self, ticket: str) -> None:
        """Records the ticket that a node has issued. If it has issued none, the previous one stays in use."""
        if ticket:
            self.ticket = ticket
            self._received_at = time.time()
        else:
            self._not_before = time.monotonic() + TICKET_PAUSE

    def replace_ticket(self, ticket: str) -> None:
        """Drops a ticket that the cluster has refused, even if it has issued no other."""
        self.ticket = ticket
        self.note_ticket(ticket)

    def begin(self, *, keyed: bool) -> SendCall:
        try:
            session = self._free.pop()
        except IndexError:
            session = Session()
        return SendCall(session, keyed)

    def end(self, call: SendCall) -> None:
        """Lets a later call use the session, and so replace the cluster's record of this one."""
        self._free.append(call.session)


@dataclass
class SendCall:
    """A send, a publish or one part of a batch of them. All attempts have the same name.

    The first unknown outcome fixes that name, or its absence. Until then, a name that the cluster refuses is replaced.
    Afterwards, only a call whose messages all have keys can go on without it.
    """

    session: Session
    keyed: bool  # every message has a key
    name: str = ""
    in_doubt: bool = False  # an attempt has had an unknown outcome

    @property
    def needs_name(self) -> bool:
        return not self.name and not self.in_doubt

    @property
    def relies_on_name(self) -> bool:
        """Whether the node must refuse the next attempt if a proxy has removed its name."""
        return self.in_doubt and not self.keyed

    def choose_name(self, ticket: str) -> None:
        if ticket:
            self.session.number += 1
            session = f"session={self.session.name}; number={self.session.number}"
            self.name = f"ticket={ticket}; id={secrets.token_hex(16)}; {session}"

    def lend_name(self) -> str:
        """Lets one of the messages go on alone. No later call may use the session, whose record that message needs."""
        self.session = Session()
        return self.name

    def continue_under(self, name: str, *, in_doubt: bool) -> None:
        """Takes the name that another call has lent."""
        self.name = name
        self.in_doubt = in_doubt

    def header(self, positions: Sequence[int]) -> str:
        """Names a request with the messages at these ascending positions of the call."""
        if not positions or positions[-1] == len(positions) - 1:
            return self.name
        present = set(positions)
        firsts = [position for position in positions if position - 1 not in present]
        lasts = [position for position in positions if position + 1 not in present]
        runs = (str(first) if first == last else f"{first}-{last}" for first, last in zip(firsts, lasts, strict=True))
        return f"{self.name}; items={','.join(runs)}"

    def may_restart(self, error: Error) -> bool:
        """Reports whether an attempt failed only because of its name, and the next can do without that name."""
        return error.kind == FORGOTTEN and not self.relies_on_name

    def note(self, error: Error) -> None:
        """Records the failure of an attempt, or of one of its messages."""
        self.in_doubt = self.in_doubt or isinstance(error, OutcomeUnknown)
        if self.may_restart(error):
            self.name = ""
            self.session = Session()  # a copy of this process may be using the old one
