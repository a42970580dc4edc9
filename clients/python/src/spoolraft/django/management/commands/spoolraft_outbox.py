"""The command that shows and changes the unsent tasks of the outbox."""

import time
from argparse import ArgumentParser
from typing import Any

from django.apps import apps
from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError
from django.db import DatabaseError

from ..._backend import backends_with_outbox

SHOWN = 10


class Command(BaseCommand):
    help = "Shows the oldest unsent tasks in the outbox of each database."

    def add_arguments(self, parser: ArgumentParser) -> None:
        add = parser.add_mutually_exclusive_group().add_argument
        add("--retry", action="store_true", help="Make the workers try the refused tasks again now.")
        add("--send", action="store_true", help="Send the waiting tasks without running any, and fail if some remain.")
        add("--discard", metavar="ID", help="Remove a task, and print the JSON that enqueue_again accepts.")

    def handle(self, *args: Any, **options: Any) -> None:
        if not apps.get_app_config("spoolraft").models_module:
            raise CommandError("There is no outbox, because each backend in TASKS has set OUTBOX to False.")
        from ..._outbox.models import rows
        from ..._outbox.places import gather_tenants_rows, outbox_databases

        failures, discarded = [], False
        for database in outbox_databases():
            try:
                gather_tenants_rows(database)
                if options["discard"] is not None:
                    for row in rows(database).filter(id=options["discard"]):
                        if not discarded:
                            self.stdout.write(row.payload)
                        row.delete()
                        discarded = True
                    continue
                if options["retry"]:
                    rows(database).exclude(error="").update(due_at=time.time(), error="")
                if options.get("send") and (left := self._send(database)):
                    failures.append(
                        f"Tasks that could not be sent stay in the database {database}: {left}. "
                        "Fix the cause, and use --retry before the next --send."
                    )
                self._show(database, rows(database))
            except (DatabaseError, ImproperlyConfigured) as e:
                failures.append(f"The outbox of the database {database} cannot be used: {e}")
        if options["discard"] is not None and not discarded:
            failures.append(f"The task {options['discard']} was not found. It may have been sent.")
        if failures:
            raise CommandError("\n".join(failures))

    def _send(self, database: str) -> int:
        """Returns how many of this project's tasks remain."""
        from ..._outbox.relay import Relay

        return sum(Relay(outbox, database).send_all() for b in backends_with_outbox() if (outbox := b._outbox))

    def _show(self, database: str, unsent: Any) -> None:
        self.stdout.write(f"Unsent tasks in the database {database}: {unsent.count()}")
        for row in unsent.defer("payload").order_by("created_at")[:SHOWN]:
            self.stdout.write(f"  {row.owner}, {row}")
