"""The table of the outbox."""

import functools
import json
import time
from typing import Any
from urllib.parse import unquote

from django.apps.registry import Apps
from django.db import models

from .places import TABLE, table_in

# The spool shares the column of the task, so that existing tables need no migration.
FOR_SPOOL = " for spool "


class Row(models.Model):
    """Times are seconds since the epoch, which depend neither on USE_TZ nor on the database."""

    id = models.CharField(primary_key=True, max_length=32)
    backend = models.CharField(max_length=255)  # its alias in TASKS
    task = models.TextField()  # its dotted path and, if the row names its spool, FOR_SPOOL and that spool
    payload = models.TextField()
    databases = models.TextField()  # a JSON list of the aliases that have a row for the task, if there are several
    created_at = models.FloatField()
    due_at = models.FloatField(db_index=True)  # until then, relays leave it alone
    error = models.TextField()  # why a relay could not send it

    class Meta:
        abstract = True

    def __str__(self) -> str:
        text = f"task {self.id} ({self.path}), enqueued {self.age:.0f} seconds ago"
        return f"{text}: {self.error}" if self.error else text

    @property
    def path(self) -> str:
        return str(self.task).partition(FOR_SPOOL)[0]

    @property
    def owner(self) -> str:
        return f"backend {self.backend}{unquote(self.task.removeprefix(self.path))}"

    @property
    def age(self) -> float:
        return max(time.time() - float(self.created_at), 0)

    @property
    def other_databases(self) -> list[str]:
        return [alias for alias in json.loads(self.databases or "[]") if alias != self._state.db]


class UnsentTask(Row):
    """The model that migrations and routers see."""

    class Meta:
        app_label = "spoolraft"
        db_table = TABLE
        default_permissions = ()


@functools.cache
def _model_of(table: str) -> Any:
    class UnsentTask(Row):
        class Meta:
            apps = Apps()
            app_label = "spoolraft"
            db_table = table
            auto_created = True  # such a model sends no signals, whose receivers might enqueue further tasks

    return UnsentTask


def rows(database: str) -> Any:
    return _model_of(table_in(database)).objects.using(database)
