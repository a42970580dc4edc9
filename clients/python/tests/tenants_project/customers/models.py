from django.db import transaction
from django_tasks import task
from django_tenants.models import DomainMixin, TenantMixin


class Customer(TenantMixin):
    pass


class Domain(DomainMixin):
    pass


@task()
def note(text: str) -> None:
    print("ran", text)


def enqueue_as(schema: str, text: str) -> None:
    with Customer.objects.get_or_create(schema_name=schema)[0], transaction.atomic():
        note.enqueue(text)
