"""A small project with the outbox off. It uses the backport if BACKPORT is set."""

import os
from datetime import timedelta

SECRET_KEY = "test"
TASK_API = "django_tasks" if "BACKPORT" in os.environ else "django.tasks"
INSTALLED_APPS = ["spoolraft.django", "shop", *(["django_tasks"] if TASK_API == "django_tasks" else [])]
DATABASES = {alias: {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"} for alias in ("default", "other")}
TASKS = {
    "default": {
        "BACKEND": "spoolraft.django.Backend",
        "QUEUES": ["default", "mail"],
        "OPTIONS": {"KEEP_RESULTS": timedelta(days=30), "OUTBOX": False},
    }
}
