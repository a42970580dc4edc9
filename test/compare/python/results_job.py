"""The same job with a small result in each system, for results.py."""

import os
from typing import Any

import celery

import spoolraft


def job(payload: dict[str, Any]) -> dict[str, int]:
    return {"doubled": 2 * payload["number"]}


app = celery.Celery(broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
app.conf.update(
    task_acks_late=True,  # like spoolraft, it acks a job after running it
    broker_pool_limit=100,  # no caller waits for a connection
    worker_prefetch_multiplier=128,  # as Celery's guide to optimizing advises for short tasks
    worker_disable_rate_limits=True,
)
celery_job = app.task(name="job-with-result")(job)

if __name__ == "__main__":
    spoolraft.Worker(spoolraft.Client(), "q", lambda d: job(d.data), concurrency=int(os.environ["SLOTS"])).run()
