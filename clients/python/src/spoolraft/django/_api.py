"""Selects Django's task API or its backport, django-tasks. Each has its own classes and signals."""

import importlib
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

_uses_backport = any(app.split(".")[0] == "django_tasks" for app in settings.INSTALLED_APPS)
_package = "django_tasks" if _uses_backport else "django.tasks"

try:
    tasks: Any = importlib.import_module(_package)
    base: Any = importlib.import_module(f"{_package}.base")
    exceptions: Any = importlib.import_module(f"{_package}.exceptions")
    signals: Any = importlib.import_module(f"{_package}.signals")
    BaseTaskBackend: Any = importlib.import_module(f"{_package}.backends.base").BaseTaskBackend
    normalize_json: Any = base.normalize_json
    Status: Any = base.TaskResultStatus
except (ImportError, AttributeError) as e:
    raise ImproperlyConfigured("spoolraft.django needs Django 6, or django-tasks 0.12 or later.") from e
