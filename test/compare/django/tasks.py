"""The task that shop.py enqueues. No worker runs it."""

from django.tasks import task


@task
def bill(order: int, note: str) -> None:
    pass
