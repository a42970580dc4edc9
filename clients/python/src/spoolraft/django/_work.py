"""What spoolraft_work runs: a worker for each queue, the outbox's relays, and the log of dead letters."""

import functools
import math
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from django.core.exceptions import ImproperlyConfigured

from .._errors import Permanent
from .._log import describe
from .._messages import Delivery
from .._threads import start_thread
from .._worker import Worker, run_workers
from ._backend import Backend, backends_with_outbox
from ._dead_letters import DeadLetterLog
from ._outbox.courier import await_couriers
from ._reason import with_place

if TYPE_CHECKING:
    from ._outbox.relay import Relay

IDLE_CHECK_EVERY = 0.25
FINISH_WITHIN = 2.0  # for the background threads, whose work the next worker can repeat


def _shares_spool(a: Backend, b: Backend) -> bool:
    try:
        first, second = a.client, b.client
    except ImproperlyConfigured:  # this machine may lack the other backend's API key
        return False
    same_cluster = not set(first._transport.nodes).isdisjoint(second._transport.nodes)
    return same_cluster and first._requests.quoted_spool == second._requests.quoted_spool


class Work:
    def __init__(
        self, backend: Backend, queues: Sequence[str], limits: Mapping[str, Any], max_tasks: int | None
    ) -> None:
        if max_tasks is not None and max_tasks < 1:
            raise ValueError("--max-tasks must be at least 1")
        self._backend = backend
        self._queues = queues
        self._tasks_left = max_tasks or math.inf
        self._retired = False  # it has run out of tasks, rather than been stopped
        self._retires_when_idle = False
        self._lock = threading.Lock()
        self.task_workers = [Worker(backend.client, queue, self._handle, **limits) for queue in queues]
        self._workers = [*self.task_workers]
        self._relays: list[Relay] = []
        for sender in backends_with_outbox():  # another alias may send to these queues, and have no worker of its own
            if not sender.queues.isdisjoint(queues) and _shares_spool(sender, backend) and (outbox := sender._outbox):
                from ._outbox.relay import relays_of

                self._relays += relays_of(outbox)

    def run(self, *others: Worker, batch: bool, on_ready: Callable[[], None]) -> None:
        """The other workers run as long as those of the tasks."""
        self._workers += others
        self._retires_when_idle = batch
        dead_letters = DeadLetterLog(self._backend.client, self._queues)
        loops = [relay.run for relay in self._relays]
        if batch:
            loops.append(self._retire_when_idle)
        stopped = threading.Event()
        threads = [start_thread("tasks", functools.partial(loop, stopped)) for loop in loops]
        start_thread("tasks", functools.partial(dead_letters.run, stopped))  # a stop does not wait for this one
        try:
            on_ready()
            run_workers(*self._workers)
            if self._retired:  # the next worker may start much later
                dead_letters.report_new()
        finally:
            stopped.set()
            end = time.monotonic() + FINISH_WITHIN
            for thread in threads:
                thread.join(end - time.monotonic())

    def _handle(self, delivery: Delivery) -> bytes | None:
        with self._lock:
            self._tasks_left = left = self._tasks_left - 1
        if left <= 0:
            self._retire()
        if left < 0:  # it arrived together with the last task
            self._backend.client.release(delivery)
            return None
        try:
            return self._backend.handle(delivery)
        except Permanent as e:
            cause = e.__cause__ or e
            raise Permanent(with_place(describe(e), cause)) from cause
        finally:
            if self._retires_when_idle:  # the queues must not seem empty while this task's own tasks are on their way
                await_couriers()

    def _retire_when_idle(self, stopped: threading.Event) -> None:
        while not stopped.wait(IDLE_CHECK_EVERY):
            if all(r.out_of_work for r in self._relays) and all(w._receiver.out_of_work for w in self.task_workers):
                self._retire()

    def _retire(self) -> None:
        self._retired = True
        for worker in self._workers:
            worker._shutdown.retire()
