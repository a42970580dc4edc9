"""Lets Django find the management commands and, if a backend uses it, the outbox."""

import importlib

from django.apps import AppConfig
from django.conf import settings


class SpoolraftConfig(AppConfig):
    name = "spoolraft.django"
    label = "spoolraft"

    def import_models(self) -> None:
        """The model and its migration are not in their usual places, so that only a project with OUTBOX has them."""
        super().import_models()
        backends = getattr(settings, "TASKS", {}).values()
        if any(backend.get("OPTIONS", {}).get("OUTBOX") for backend in backends):
            self.models_module = importlib.import_module(f"{self.name}._outbox.models")
            if self.label not in settings.MIGRATION_MODULES:
                own = {self.label: f"{self.name}._outbox.migrations"}
                settings.MIGRATION_MODULES = {**settings.MIGRATION_MODULES, **own}
