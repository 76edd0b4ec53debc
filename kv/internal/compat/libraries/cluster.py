"""Starts 50 writes per second with redis-py's default cluster client until the input ends, and prints the outcome of each."""

import itertools
import select
import sys
from concurrent.futures import ThreadPoolExecutor

from redis.cluster import ClusterNode, RedisCluster


def write(client: RedisCluster, key: str) -> None:
    outcome = "ok"
    try:
        client.incr(key)
    except Exception as error:  # its errors have no common base class
        outcome = repr(error)
    print(outcome + "\n", end="", flush=True)


def main(threads: int, addresses: str, prefix: str) -> None:
    nodes = [ClusterNode(host, int(port)) for host, port in (address.split(":") for address in addresses.split(","))]
    client = RedisCluster(startup_nodes=nodes)
    with ThreadPoolExecutor(threads) as pool:
        for i in itertools.count():
            if select.select([sys.stdin], [], [], 0.02)[0]:
                pool.shutdown(cancel_futures=True)
                return
            pool.submit(write, client, f"{prefix}redis-py-{i % 500}")


if __name__ == "__main__":
    main(int(sys.argv[1]), sys.argv[2], sys.argv[3])
