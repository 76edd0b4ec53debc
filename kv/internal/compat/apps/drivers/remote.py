"""Sends a test's commands through redis-py. See ../libraries_test.go for the protocol."""

import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import redis

output_lock = threading.Lock()


def connect(settings: dict[str, Any]) -> redis.Redis:
    options: dict[str, Any] = {"password": settings["password"], "decode_responses": True}
    if settings["timeout"]:
        options["socket_timeout"] = settings["timeout"] / 1000
    if not settings["sentinels"]:
        return redis.Redis("127.0.0.1", settings["port"], **options)
    sentinels = [(host, settings["port"]) for host in settings["sentinels"]]
    return redis.Sentinel(sentinels, sentinel_kwargs=options).master_for("mymaster", **options)


def execute(client: redis.Redis, commands: list[list[Any]], atomic: bool) -> object:
    if len(commands) == 1:
        return client.execute_command(*commands[0])
    pipeline = client.pipeline(transaction=atomic)
    for command in commands:
        pipeline.execute_command(*command)
    return pipeline.execute()[-1]


def answer(client: redis.Redis, request: dict[str, Any]) -> None:
    response: dict[str, object] = {"id": request["id"]}
    try:
        response["reply"] = execute(client, request["commands"], request["atomic"])
    except Exception as error:  # the test counts whatever reaches an application
        response["error"] = f"{type(error).__name__}: {error}"
    with output_lock:
        print(json.dumps(response), flush=True)


def main() -> None:
    client = connect(json.loads(sys.stdin.readline()))
    with ThreadPoolExecutor(max_workers=32) as threads:
        for line in sys.stdin:
            threads.submit(answer, client, json.loads(line))


main()
