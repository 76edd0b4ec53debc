"""Keeps a Celery worker busy through Sentinels. See ../jobs_test.go for the protocol. The worker process loads this file too."""

import json
import os
import select
import sys
import time
from contextlib import suppress
from typing import Any

from kombu.exceptions import OperationalError
from redis import Redis, RedisError, Sentinel

from driver import wait_until, worker

HOSTS, PASSWORD = os.environ["SENTINELS"].split(), os.environ["PASSWORD"]
BACKLOG = 50

if __name__ == "__main__":
    os.environ["REDIS_URL"] = ";".join(f"sentinel://:{PASSWORD}@{host}:{sys.argv[1]}" for host in HOSTS)

from celery_tasks import app  # noqa: E402, because it reads REDIS_URL


def record(event: str, job: str) -> None:
    with open(os.environ["JOB_LOG"], "a") as log:
        log.write(f"{event} {job}\n")


def recorded_response(client: Redis, connection: Any, command: str, **options: Any) -> Any:
    """Only observes what BRPOP has returned to the library."""
    response = parse_response(client, connection, command, **options)
    if command == "BRPOP" and response and response[0] == b"celery":
        record("received", json.loads(response[1])["headers"]["id"])
    return response


parse_response, Redis.parse_response = Redis.parse_response, recorded_response


@app.task(name="recorded", bind=True, ignore_result=True)
def recorded(task: Any) -> None:
    record("ran", task.request.id)
    time.sleep(0.05)


def main() -> None:
    options = app.conf.broker_transport_options
    sentinel = Sentinel([(host, int(sys.argv[1])) for host in HOSTS], sentinel_kwargs=options["sentinel_kwargs"])
    master = sentinel.master_for("mymaster", password=PASSWORD, socket_timeout=1)
    with worker("celery", "--quiet", "--app", "jobs", "worker", "--concurrency", "2", "--loglevel", "critical"):
        while not select.select([sys.stdin], [], [], 0.2)[0]:
            with suppress(RedisError, OperationalError):
                for _ in range(BACKLOG - master.llen("celery")):
                    record("pushed", recorded.delay().id)
        wait_until("the queue is empty", lambda: master.llen("celery") == 0)
        time.sleep(3)


if __name__ == "__main__":
    main()
