from datetime import timedelta

SECRET_KEY = "test"
INSTALLED_APPS = ["django_tasks", "spoolraft.django"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "CONN_MAX_AGE": None}}
TASKS = {"default": {"BACKEND": "spoolraft.django.Backend", "OPTIONS": {"KEEP_RESULTS": timedelta(days=1)}}}
