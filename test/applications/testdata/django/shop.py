"""A shop that enqueues a task in the transaction of each order."""

import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from django.db import connection, transaction
from django_tasks import task

FATAL_ORDER = 11


def sql(statement: str, *values: object) -> list[Any]:
    with connection.cursor() as cursor:
        cursor.execute(statement, values)
        return cursor.fetchall() if cursor.description else []


@task
def bill(number: int) -> int:
    sql("INSERT INTO runs SELECT %s, EXISTS (SELECT FROM orders WHERE number = %s)", number, number)
    if number == FATAL_ORDER and sql("SELECT count(*) FROM runs WHERE number = %s", number) == [(1,)]:
        os.kill(os.getpid(), signal.SIGKILL)
    return 3 * number


def order(count: int) -> None:
    """Holds the last quarter back until the leader has been killed, so that some sends must fail over."""

    def place(number: int) -> None:
        while number > 0.75 * count and sql("SELECT to_regclass('leader_was_killed')") == [(None,)]:
            time.sleep(0.05)
        with transaction.atomic():
            result = bill.enqueue(number)
            sql("INSERT INTO orders VALUES (%s, %s)", number, result.id)
            transaction.set_rollback(number % 5 == 0)

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(place, range(count)))


def count_right_results() -> None:
    print(sum(bill.get_result(id).return_value == 3 * number for number, id in sql("SELECT number, task FROM orders")))
