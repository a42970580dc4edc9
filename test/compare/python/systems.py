"""The same empty job in each system. It writes one byte to a pipe, by which compare.py counts it."""

import os
from typing import Any

import celery
import dramatiq
from dramatiq.brokers.redis import RedisBroker

import spoolraft

_done = os.open(os.environ["DONE_PIPE"], os.O_WRONLY)


def job(payload: dict[str, Any]) -> None:
    assert payload["text"]  # every worker must parse the payload
    os.write(_done, b".")


app = celery.Celery(broker=os.environ["REDIS_URL"])
app.conf.update(task_acks_late=True, task_ignore_result=True)  # like the others, it acks a job after running it
celery_job = app.task(name="job")(job)

dramatiq.set_broker(RedisBroker(url=os.environ["REDIS_URL"]))
dramatiq_job = dramatiq.actor(job)

if __name__ == "__main__":
    spoolraft.Worker(spoolraft.Client(), "q", lambda d: job(d.data), concurrency=int(os.environ["SLOTS"])).run()
