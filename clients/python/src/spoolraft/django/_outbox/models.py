"""The table of the outbox."""

from __future__ import annotations

import json
import time
from typing import Any

from django.db import connections, models, router


class UnsentTask(models.Model):
    """Times are seconds since the epoch, which depend neither on USE_TZ nor on the database."""

    id = models.CharField(primary_key=True, max_length=32)
    backend = models.CharField(max_length=255)  # its alias in TASKS
    task = models.TextField()  # its dotted path
    payload = models.TextField()
    databases = models.TextField()  # a JSON list of the aliases that have a row for the task, if there are several
    created_at = models.FloatField()
    due_at = models.FloatField(db_index=True)  # until then, relays leave it alone
    error = models.TextField()  # why a relay could not send it

    class Meta:
        app_label = "spoolraft"
        db_table = "spoolraft_outbox"
        default_permissions = ()

    def __str__(self) -> str:
        text = f"task {self.id} ({self.task}), enqueued {self.age:.0f} seconds ago"
        return f"{text}: {self.error}" if self.error else text

    @property
    def age(self) -> float:
        return max(time.time() - float(self.created_at), 0)

    @property
    def other_databases(self) -> list[str]:
        return [alias for alias in json.loads(self.databases or "[]") if alias != self._state.db]


def rows(database: str) -> Any:
    return UnsentTask.objects.using(database)


def outbox_databases() -> list[str]:
    """Returns the aliases of the databases in which `migrate` creates the table."""
    return [
        alias
        for alias, settings in connections.settings.items()
        if settings["ENGINE"] != "django.db.backends.dummy" and router.allow_migrate_model(alias, UnsentTask)
    ]
