#!/usr/bin/env python3
"""Adds and processes empty Celery jobs in three queues, for make placement. The worker process loads this file too.

`understudy help bench workloads` describes the protocol of a driver.
"""

import json
import os
import select
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import IO

from celery import Celery

QUEUES = ["high", "celery", "low"]
WARM_UP_JOBS = 100

app = Celery("celery_queues")
completed: set[int] = set()


@app.task(name="job")
def job(number: int, total: int) -> None:
    """Sends no command. The worker prints a line when it has run the expected total."""
    completed.add(number)
    if len(completed) == total:
        print("completed", file=sys.__stdout__, flush=True)


def run(worker_output: IO[bytes], concurrency: int, numbers: range) -> list[float]:
    """Adds jobs, waits until they have completed, and returns the seconds that it took to add each job."""

    def add(number: int) -> float:
        sent = time.perf_counter()
        job.apply_async((number, numbers.stop), queue=QUEUES[number % len(QUEUES)])
        return time.perf_counter() - sent

    with ThreadPoolExecutor(concurrency) as producers:
        latencies = list(producers.map(add, numbers))
    readable, _, _ = select.select([worker_output], [], [], 90)
    if not readable or worker_output.readline() != b"completed\n":
        raise RuntimeError("the worker did not complete all jobs")
    return latencies


def main(port: int, concurrency: int, jobs: int) -> None:
    os.environ["CELERY_BROKER_URL"] = f"redis://127.0.0.1:{port}"
    command = [sys.executable, "-B", "-m", "celery", "--quiet", "--app", "celery_queues", "worker", "--pool", "solo"]
    command += ["--queues", ",".join(QUEUES), "--without-mingle"]
    with subprocess.Popen(command, cwd=Path(__file__).parent, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as worker:
        try:
            assert worker.stdout
            run(worker.stdout, 1, range(WARM_UP_JOBS))
            print("ready", flush=True)
            sys.stdin.read()

            began = time.perf_counter()
            latencies = run(worker.stdout, concurrency, range(WARM_UP_JOBS, WARM_UP_JOBS + jobs))
            print(json.dumps({"seconds": time.perf_counter() - began, "latencies": latencies}))
        finally:
            worker.kill()


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
