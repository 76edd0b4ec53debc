"""The tasks that driver.py sends to a Celery worker."""

import os

from celery import Celery

app = Celery("celery_tasks", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
if "SENTINELS" in os.environ:
    sentinel_kwargs: dict[str, str | None] = {"password": os.environ["PASSWORD"]}
    if "LOSES_FIRST_SENTINEL" in os.environ:  # each new connection would retry the dead node: see docs/standalone.md
        sentinel_kwargs["retry"] = None
    options = {"master_name": "mymaster", "sentinel_kwargs": sentinel_kwargs}
    app.conf.update(broker_transport_options=options, result_backend_transport_options=options)


@app.task
def add(a: int, b: int) -> int:
    return a + b


@app.task
def total(numbers: list[int]) -> int:
    return sum(numbers)
