"""Runs the main paths of Python applications and of Redis's tools. See ../apps_test.go for the protocol."""

import asyncio
import os
import re
import select
import socket
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))


def steps() -> Iterator[int]:
    """Yields 0, 1, 2, ... until the input is closed, and reports each completed step."""
    i = 0
    while not select.select([sys.stdin], [], [], 0.01)[0]:
        yield i
        print("step", flush=True)
        i += 1


def wait_until(what: str, done: Callable[[], object]) -> None:
    deadline = time.monotonic() + 90
    while not done():
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.01)


def worker(*args: str) -> AbstractContextManager[None]:
    return running(sys.executable, "-m", *args)


@contextmanager
def running(*args: str) -> Iterator[None]:
    process = subprocess.Popen(args, cwd=HERE, stdin=subprocess.DEVNULL, stdout=sys.stderr)
    try:
        yield
        assert process.poll() is None, f"{args} has exited"
    finally:
        process.terminate()
        try:
            process.wait(timeout=30)
        except subprocess.TimeoutExpired:  # Gitea can hang while it shuts down
            print(f"killing {args}, which has not exited after SIGTERM", file=sys.stderr)
            process.kill()
            process.wait()


def celery(url: str) -> None:
    os.environ["REDIS_URL"] = url
    from celery import chord
    from celery_tasks import add, app, total

    with worker("celery", "--quiet", "--app", "celery_tasks", "worker", "--concurrency", "2"):
        wait_until("the worker answers a broadcast", app.control.ping)
        results = [add.apply_async((i, 1), countdown=i % 2) for i in steps()]
        assert [r.get(timeout=90) for r in results] == list(range(1, len(results) + 1))
        assert chord(add.s(i, i) for i in range(5))(total.s()).get(timeout=90) == 20


def rq(url: str) -> None:
    from datetime import UTC, datetime, timedelta

    from redis import Redis
    from rq import Queue, Worker
    from rq.job import Job, JobStatus

    queue = Queue(connection=Redis.from_url(url))

    def schedule(i: int) -> Job:
        # Before version 3.0, enqueue_in adds a job to the schedule before it saves the job. If the job becomes due
        # between the two writes, RQ's scheduler discards it, on Redis too. The driver therefore saves the job first.
        job = queue.create_job("operator.add", args=(i, 1), status=JobStatus.SCHEDULED)
        job.save()
        return queue.schedule_job(job, datetime.now(UTC) + timedelta(seconds=1))

    with worker("rq.cli", "worker", "--quiet", "--with-scheduler", "--url", url):
        wait_until("the worker has registered", lambda: Worker.all(queue=queue))
        jobs = [queue.enqueue("operator.add", i, 1) if i % 5 else schedule(i) for i in steps()]
        for i, job in enumerate(jobs):
            wait_until(f"job {i} has its result", lambda: job.return_value(refresh=True) == i + 1)


def django_backend(backend: str, url: str) -> Any:
    from django.conf import settings

    settings.configure(CACHES={"default": {"BACKEND": backend, "LOCATION": url}})
    from django.core.cache import cache

    return cache


def django_cache(url: str) -> None:
    cache = django_backend("django.core.cache.backends.redis.RedisCache", url)
    cache.set("count", 0)
    for i in steps():
        cache.set_many({f"a{i}": i, f"b{i}": [i]})
        assert cache.incr("count") == i + 1 and not cache.add("count", 0) and cache.touch("count")
    for i in range(cache.get("count")):
        assert cache.get_many([f"a{i}", f"b{i}"]) == {f"a{i}": i, f"b{i}": [i]}


def django_redis(url: str) -> None:
    from redis import Redis

    cache = django_backend("django_redis.cache.RedisCache", url + "/1")
    cache.set("count", 0)
    for i in steps():
        with cache.lock("lock", timeout=30):
            cache.set_many({f"a{i}": i, f"b{i}": i})
            assert cache.incr("count") == i + 1 and cache.ttl("count") > 0
    assert Redis.from_url(url).dbsize() == 0, "database 0 has keys"
    assert cache.delete_pattern("a*") == cache.get("count")


def redis_py(url: str) -> None:
    from redis import Redis

    client = Redis.from_url(url)
    for i in steps():
        with client.lock("lock", timeout=30) as lock:
            assert not client.lock("lock").acquire(blocking=False), "the lock has two holders"
            assert client.pipeline().incr("count").rpush("list", i).execute() == [i + 1, i + 1]
            lock.extend(1)


def redis_py_cache(url: str) -> None:
    from redis import Redis
    from redis.cache import CacheConfig

    reader, writer = Redis.from_url(url, protocol=3, cache_config=CacheConfig()), Redis.from_url(url)
    for i in steps():
        writer.set("key", i)
        wait_until("the cache returns the new value", lambda: int(reader.get("key")) == i)
    assert reader.get_cache().size <= 1 and reader.get("key") and reader.get_cache().size == 1, "the cache is not used"


def channels_redis(url: str) -> None:
    from channels_redis.core import RedisChannelLayer

    async def run() -> None:
        layer = RedisChannelLayer(hosts=[url])
        channels = [await layer.new_channel() for _ in range(2)]
        for channel in channels:
            await layer.group_add("room", channel)
        for i in steps():
            await layer.group_send("room", {"type": "chat", "number": i})
            for channel in channels:
                assert (await asyncio.wait_for(layer.receive(channel), 60))["number"] == i
        await layer.flush()

    asyncio.run(run())


def run_tool(*args: str, text: str = "") -> str:
    return subprocess.run(args, input=text, text=True, check=True, stdout=subprocess.PIPE).stdout


def redis_cli(url: str) -> None:
    keys = 0
    for _ in steps():
        commands = "".join(f"SET key:{keys + n} value\r\n" for n in range(100))
        assert "errors: 0, replies: 100" in run_tool("redis-cli", "-u", url, "--pipe", text=commands)
        keys += 100
    assert set(run_tool("redis-cli", "-u", url, "--scan").split()) == {f"key:{n}" for n in range(keys)}
    for option in "--bigkeys", "--memkeys":
        sampled = int(re.findall(r"Sampled (\d+) keys", run_tool("redis-cli", "-u", url, option))[0])
        print(f"{option} sampled {sampled} of {keys} keys", flush=True)
        # These options count a key again if SCAN repeats it, which it may while the partition count changes.
        assert sampled == keys or (sampled > keys and "PARTITION_COUNT_CHANGES" in os.environ)


def redis_benchmark(url: str) -> None:
    for _ in steps():
        assert "MSET" in run_tool("redis-benchmark", "-u", url, "-n", "20", "-c", "4", "-r", "1000", "--csv")


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


def http_get(address: str, path: str) -> str:
    """Returns the body of a page, or the error."""
    try:
        return urllib.request.urlopen(f"http://{address}{path}").read().decode()
    except OSError as error:
        return str(error)


def traefik(url: str) -> None:
    from redis import Redis

    def route(i: int) -> dict[str, str]:
        return {f"traefik/http/routers/r{i}/rule": f"Path(`/{i}`)", f"traefik/http/routers/r{i}/service": "ping@internal"}

    client, address = Redis.from_url(url), free_address()
    client.config_set("notify-keyspace-events", "KEA")  # as Traefik's manual demands
    client.mset(route(0))
    with running(
        os.path.join(os.path.dirname(sys.executable), "traefik"),
        "--global.checknewversion=false",
        "--ping.manualrouting",
        f"--entrypoints.web.address={address}",
        f"--providers.redis.endpoints={url.removeprefix('redis://')}",
        "--providers.providersthrottleduration=10ms",  # only to shorten the test
    ):
        wait_until("the first route is served", lambda: http_get(address, "/0") == "OK")
        for i in steps():
            client.mset(route(i + 1))
            wait_until("the new route is served", lambda: http_get(address, f"/{i + 1}") == "OK")
            client.delete(*route(i))
            wait_until("the old route is gone", lambda: "404" in http_get(address, f"/{i}"))


def exporter(url: str) -> None:
    from redis import Redis

    def reports(*lines: str) -> bool:
        return set(lines) <= set(http_get(address, "/metrics").splitlines())

    client, address = Redis.from_url(url), free_address()
    with running("prometheus-redis-exporter", "-redis.addr", url, "-web.listen-address", address):
        wait_until("the exporter has started", lambda: reports("redis_up 1"))
        for i in steps():
            client.pipeline(transaction=False).psetex(f"key{i}", 10, "x").lpush("list", i).get("list").execute(raise_on_error=False)
            assert reports(f'redis_commands_total{{cmd="lpush"}} {i + 1}', f'redis_errors_total{{err="WRONGTYPE"}} {i + 1}')
        wait_until("all keys count as expired", lambda: reports(f"redis_expired_keys_total {i + 1}", 'redis_db_keys{db="db0"} 1'))


if __name__ == "__main__":
    APPS = celery, rq, django_cache, django_redis, redis_py, redis_py_cache, channels_redis, redis_cli, redis_benchmark
    APPS += traefik, exporter
    {app.__name__.replace("_", "-"): app for app in APPS}[sys.argv[1]](f"redis://127.0.0.1:{sys.argv[2]}")
