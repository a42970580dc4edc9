"""The command that runs a project's tasks."""

import contextlib
import copy
from argparse import ArgumentParser
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError

from ...._errors import Error
from ...._worker import Worker
from ..._api import tasks
from ..._backend import Backend
from ..._probes import serving_probes
from ..._results import OLD_RESULTS
from ..._work import Work

REMOVALS_AT_A_TIME = 16


class Command(BaseCommand):
    help = "Creates the missing queues of a spoolraft task backend, and runs its tasks until SIGTERM or SIGINT."

    def add_arguments(self, parser: ArgumentParser) -> None:
        add = parser.add_argument
        add("--backend", default="default", help="The alias in the setting TASKS.")
        add("--queue", action="append", help="A queue to work on. Repeat it for several. The default is all.")
        add("--concurrency", type=int, default=1, help="How many tasks of each queue run at a time. The default is 1.")
        add("--timeout", type=float, help="The seconds after which a task is abandoned, and is delivered again.")
        add(
            "--drain-timeout", type=float, default=30, help="The seconds that tasks get at shutdown. The default is 30."
        )
        add("--no-prefetch", dest="prefetch", action="store_false", help="Lease a task only when it can start at once.")
        add("--max-tasks", type=int, help="Exit after running this many tasks. Each attempt counts.")
        add("--batch", action="store_true", help="Exit once no task is due.")
        add("--probes", metavar="HOST:PORT", help="Serve /healthz and /readyz at this address.")

    def handle(self, *args: Any, **options: Any) -> None:
        try:
            backend = tasks.task_backends[options["backend"]]
            if not isinstance(backend, Backend):
                raise CommandError(f"TASKS[{options['backend']!r}]['BACKEND'] must be 'spoolraft.django.Backend'.")
            queues = sorted(set(options["queue"] or backend.queues))
            if unknown := set(queues) - backend.queues:
                raise CommandError(f"The backend's QUEUES lacks {', '.join(sorted(unknown))}.")
            limits = {name: options[name] for name in ("concurrency", "timeout", "drain_timeout")}
            limits["prefetch"] = options.get("prefetch", True)
            work = Work(backend, queues, limits, options.get("max_tasks"))
            self.stderr.write("Connecting to spoolraft", style_func=str)  # in an outage, the next line takes a minute
            backend.create_queues()
            removers = _removers_of_old_results(backend)
            address = options.get("probes")
            with serving_probes(address, work.task_workers) if address else contextlib.nullcontext():
                work.run(*removers, batch=options.get("batch", False), on_ready=lambda: self._announce(queues))
        except (Error, ImproperlyConfigured, ValueError) as e:
            raise CommandError(str(e)) from e

    def _announce(self, queues: list[str]) -> None:
        self.stdout.write(f"Running the tasks of: {', '.join(queues)}")
        self.stdout.flush()


def _removers_of_old_results(backend: Backend) -> list[Worker]:
    """Such a result comes due when it is time to remove it. The queue's retention would raise an alert first."""
    if not backend.supports_get_result:
        return []
    try:
        if not backend.client.get_queue(OLD_RESULTS)["stats"]["total"]:  # so that the queue can be deleted
            return []
    except Error as e:
        if e.kind != "queue_not_found":
            raise
        return []
    plain = copy.copy(backend.client)
    plain._middleware = ()  # a removal is not the application's work
    return [Worker(plain, OLD_RESULTS, lambda _: None, concurrency=REMOVALS_AT_A_TIME)]
