"""Runs Python libraries, HAProxy and Gitea through Sentinels. See ../sentinel_test.go for the protocol."""

import os
import sys
import time
from collections.abc import Callable
from typing import Any

from redis import Redis, RedisError, Sentinel

from driver import running, steps, wait_until, worker
from gitea import Gitea

HOSTS, PORT = os.environ["SENTINELS"].split(), int(sys.argv[2])
PASSWORD = os.environ["PASSWORD"]
# A fault begins in this interval between two jobs. A queue loses a job if the fault drops the reply that carries it.
JOB_INTERVAL = 0.2


def repeat_until_served(call: Callable[[], Any], *errors: type[Exception]) -> Any:
    while True:
        try:
            return call()
        except (RedisError, *errors) as error:
            print(repr(error), flush=True)
            time.sleep(0.05)


def write_keys(client: Redis) -> None:
    writes = [repeat_until_served(lambda: client.set(i, i)) for i in steps()]
    assert client.dbsize() == len(writes), "a write is lost"


def master() -> Redis:
    sentinel_kwargs = {"password": os.environ["SENTINEL_PASSWORD"], "socket_timeout": 0.5, "retry": None}
    sentinel = Sentinel([(host, PORT) for host in HOSTS], sentinel_kwargs=sentinel_kwargs)
    return sentinel.master_for("mymaster", password=PASSWORD, socket_timeout=4, socket_connect_timeout=1)


def redis_py() -> None:
    write_keys(master())


def celery() -> None:
    os.environ["REDIS_URL"] = ";".join(f"sentinel://:{PASSWORD}@{host}:{PORT}" for host in HOSTS)
    from celery_tasks import add, app
    from kombu.exceptions import OperationalError

    with worker("celery", "--quiet", "--app", "celery_tasks", "worker", "--concurrency", "1"):
        wait_until("the worker answers a broadcast", app.control.ping)
        results = []
        for i in steps():  # a step ends with its result, so the pause includes the worker's failover
            time.sleep(JOB_INTERVAL)
            results.append(repeat_until_served(lambda: add.delay(i, 1), OperationalError))
            wait_until(f"task {i} is done", lambda: repeat_until_served(results[i].ready))
        assert [app.AsyncResult(r.id).result for r in results] == list(range(1, len(results) + 1)), "a result is lost"


def write_through_haproxy(config: str) -> None:
    os.environ.update({f"HOST{i + 1}": host for i, host in enumerate(HOSTS)})
    with running("haproxy", "-db", "-f", config):
        time.sleep(5)  # all servers count as up until they have failed their first checks
        write_keys(Redis("127.0.0.1", password=PASSWORD, socket_timeout=4, retry=None))


def haproxy_role() -> None:
    write_through_haproxy("haproxy-role.cfg")


def haproxy_sentinels() -> None:
    write_through_haproxy("haproxy-sentinels.cfg")


def gitea() -> None:
    sentinels = ",".join(f"{host}:{PORT}" for host in HOSTS)
    site = Gitea(f"redis+sentinel://:{PASSWORD}@{sentinels}/0?mastername=mymaster&dialtimeout=1s&readtimeout=2s&maxretries=1")
    with running(*site.command("web")):
        site.log_in()
        assert master().exists(site.session_id()), "the session is not in Redis"
        site.create_repository()
        for i in steps():
            time.sleep(JOB_INTERVAL)
            wait_until("the session is valid", site.is_logged_in)
            wait_until("the cache works", site.cache_works)
            site.create_issue(i)
            wait_until(f"the queue has indexed issue {i}", lambda: site.finds_issue(i))


if __name__ == "__main__":
    APPS = redis_py, celery, haproxy_role, haproxy_sentinels, gitea
    {"sentinel-" + app.__name__.replace("_", "-"): app for app in APPS}[sys.argv[1]]()
