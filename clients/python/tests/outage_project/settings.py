"""A web shop on PostgreSQL. The backend "direct" has no outbox, and shows what that costs."""

import os

SECRET_KEY, ALLOWED_HOSTS, ROOT_URLCONF = "test", ["127.0.0.1"], "shop"
INSTALLED_APPS = ["spoolraft.django"]
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": os.environ["PGDATABASE"],
        "ATOMIC_REQUESTS": True,
        "CONN_MAX_AGE": None,
    }
}
TASKS = {
    "default": {"BACKEND": "spoolraft.django.Backend", "QUEUES": ["default", "cost"]},
    "direct": {"BACKEND": "spoolraft.django.Backend", "QUEUES": ["cost"], "OPTIONS": {"OUTBOX": False}},
}
