"""The tasks that driver.py sends to a Celery worker."""

import os
import socket

from celery import Celery

app = Celery("celery_tasks", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
if "SENTINELS" in os.environ:
    # A worker recovers by opening more than ten connections in turn, and each one first tries the unreachable Sentinel.
    sentinel_timeouts = {"socket_timeout": 0.5, "socket_connect_timeout": 0.1}
    sentinel_kwargs = sentinel_timeouts | {"password": os.environ["SENTINEL_PASSWORD"], "retry": None}
    options = {"master_name": "mymaster", "sentinel_kwargs": sentinel_kwargs}
    timeouts = {"socket_timeout": 2, "socket_connect_timeout": 1}
    # The worker waits for tasks without a timeout, so only the kernel notices a silent host.
    keepalive = {socket.TCP_KEEPIDLE: 1, socket.TCP_KEEPINTVL: 1, socket.TCP_USER_TIMEOUT: 3000}
    app.conf.update(
        broker_transport_options=options | timeouts | {"socket_keepalive": True, "socket_keepalive_options": keepalive},
        result_backend_transport_options=options,
        redis_socket_timeout=2,
        result_backend_always_retry=True,
        redis_socket_connect_timeout=1,
    )


@app.task
def add(a: int, b: int) -> int:
    return a + b


@app.task
def total(numbers: list[int]) -> int:
    return sum(numbers)
