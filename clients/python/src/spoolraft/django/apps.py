"""Lets Django find the management commands, the outbox and its system check."""

import importlib
from collections.abc import Collection
from typing import Any

from django.apps import AppConfig
from django.conf import settings
from django.core import checks

from ._outbox.places import missing_tables
from ._outbox.sqlite import begin_transactions_as_writers


class SpoolraftConfig(AppConfig):
    name = "spoolraft.django"
    label = "spoolraft"

    def import_models(self) -> None:
        """The model and its migration are not in their usual places, so that a project can turn the outbox off."""
        super().import_models()
        backends = getattr(settings, "TASKS", {}).values()
        if any(backend.get("OPTIONS", {}).get("OUTBOX", True) for backend in backends):
            self.models_module = importlib.import_module(f"{self.name}._outbox.models")
            if self.label not in settings.MIGRATION_MODULES:
                own = {self.label: f"{self.name}._outbox.migrations"}
                settings.MIGRATION_MODULES = {**settings.MIGRATION_MODULES, **own}

    def ready(self) -> None:
        if self.models_module:
            checks.register(_check_tables)
            if _uses_outbox():
                begin_transactions_as_writers()


def _uses_outbox() -> bool:
    """Reads only the settings, because creating the backends at startup would report their mistakes too early."""
    backends = getattr(settings, "TASKS", {}).values()
    others = ("django.tasks.", "django_tasks.")
    return any(
        not b.get("BACKEND", "").startswith(others) and b.get("OPTIONS", {}).get("OUTBOX", True) for b in backends
    )


def _check_tables(databases: Collection[str] | None = None, **kwargs: Any) -> list[Any]:
    """Only warns, because an error would also stop `migrate`."""
    from ._backend import backends_with_outbox  # it imports Django's tasks, which need the loaded apps

    if not backends_with_outbox():
        return []
    return [
        checks.Warning(
            f"The database {alias} has no table for the outbox, so an enqueue in its transactions fails.",
            hint=remedy,
            id="spoolraft.W002",
        )
        for alias, remedy in missing_tables(databases).items()
    ]
