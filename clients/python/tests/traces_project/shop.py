"""A view, and the task that it enqueues."""

from django.http import HttpRequest, HttpResponse
from django.urls import path
from django_tasks import task
from traced import client


@task()
def charge() -> None:
    client.publish("paid", "order", dedup_key="order")


def order(_: HttpRequest) -> HttpResponse:
    return HttpResponse(charge.enqueue().id)


urlpatterns = [path("orders", order)]
