"""A project with django-tenants. OUTBOX_IN says whether the outbox is a "shared" app, a "tenant" app or both."""

import os

SECRET_KEY = "test"
_common = ["django_tenants", "customers", "django.contrib.contenttypes", "django_tasks"]
INSTALLED_APPS = [*_common, "spoolraft.django"]
SHARED_APPS = INSTALLED_APPS if "shared" in os.environ["OUTBOX_IN"] else _common
TENANT_APPS = ["django.contrib.contenttypes", *["spoolraft.django"] * ("tenant" in os.environ["OUTBOX_IN"])]
TENANT_MODEL, TENANT_DOMAIN_MODEL = "customers.Customer", "customers.Domain"
DATABASE_ROUTERS = ["django_tenants.routers.TenantSyncRouter"]
DATABASES = {"default": {"ENGINE": "django_tenants.postgresql_backend", "NAME": "postgres"}}
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
TASKS = {"default": {"BACKEND": "spoolraft.django.Backend"}}
