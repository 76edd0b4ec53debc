"""The tasks that driver.py sends to a Celery worker."""

import os

from celery import Celery

app = Celery("celery_tasks", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
if "SENTINELS" in os.environ:
    options = {"master_name": "mymaster", "sentinel_kwargs": {"password": os.environ["PASSWORD"]}}
    app.conf.update(broker_transport_options=options, result_backend_transport_options=options)


@app.task
def add(a: int, b: int) -> int:
    return a + b


@app.task
def total(numbers: list[int]) -> int:
    return sum(numbers)
