from unittest import mock

from django.db import transaction
from django_tasks import task
from django_tenants.models import DomainMixin, TenantMixin

from spoolraft import Unavailable


class Customer(TenantMixin):
    pass


class Domain(DomainMixin):
    pass


@task()
def note(text: str) -> None:
    print("ran", text)


def enqueue_in_an_outage(schema: str, text: str) -> None:
    outage = mock.patch("spoolraft._transport.Transport.call", side_effect=Unavailable("The cluster is down."))
    with outage, Customer.objects.get_or_create(schema_name=schema)[0], transaction.atomic():
        note.enqueue(text)
