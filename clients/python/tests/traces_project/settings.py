"""A traced project with the outbox."""

SECRET_KEY = "test"
ALLOWED_HOSTS = ["127.0.0.1"]
ROOT_URLCONF = "shop"
INSTALLED_APPS = ["spoolraft.django", "django_tasks"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db", "ATOMIC_REQUESTS": True}}
TASKS = {"default": {"BACKEND": "spoolraft.django.Backend", "OPTIONS": {"TRACING": True}}}
