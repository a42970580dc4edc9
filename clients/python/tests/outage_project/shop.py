"""Each order enqueues a task, and every fifth is rolled back."""

from django.db import connection, transaction
from django.http import HttpRequest, HttpResponse
from django.tasks import task
from django.urls import path


def insert(table: str, number: int) -> None:
    with connection.cursor() as cursor:
        cursor.execute(f"INSERT INTO {table} VALUES (%s)", [number])


@task
def bill(number: int) -> None:
    insert("runs", number)


def order(request: HttpRequest, number: int) -> HttpResponse:
    insert("orders", number)
    bill.enqueue(number)
    transaction.set_rollback(number % 5 == 0)
    return HttpResponse()


def cost(request: HttpRequest, backend: str) -> HttpResponse:
    insert("samples", 0)
    bill.using(backend=backend, queue_name="cost").enqueue(0)
    return HttpResponse()


urlpatterns = [path("order/<int:number>", order), path("cost/<backend>", cost)]
