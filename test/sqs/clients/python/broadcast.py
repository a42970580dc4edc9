"""The Celery application of topics.py. Every worker receives every task."""

from celery.signals import worker_ready
from kombu.common import Broadcast
from tasks import app

news = Broadcast("news")
app.conf.broker_transport_options["supports_fanout"] = True
app.conf.update(
    task_queues=[news],
    task_routes={"announce": {"queue": "news", "exchange": "news"}},
)


@worker_ready.connect
def report_ready(**_: object) -> None:
    print("ready", flush=True)


@app.task(name="announce")
def announce(body: str) -> None:
    print(body, flush=True)
