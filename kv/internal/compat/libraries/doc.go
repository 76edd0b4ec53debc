// Package libraries tests Redis client libraries against three server processes. It is a separate module so that the product does not
// depend on the libraries. Run it with "make libraries", which needs redis-cli, Node.js 26 and npm. CI does not run it.
//
// TestLibraries runs redis-cli, go-redis, rueidis, ioredis and node-redis, as standalone and as cluster clients, while the leader is
// killed. No acknowledged write may be lost or repeated, and a standalone client at a follower must see no errors. Other tests cover
// replica reads, Nchan and strict mode, and need Debian's libnginx-mod-nchan and python3-redis.
//
// TestFailover kills or gracefully stops the leader under the cluster clients of go-redis, ioredis, node-redis, redis-py and
// valkey-glide, with their default settings. Debian 12's redis-py 4.3 never leaves a dead master of slot 0, even in a Redis Cluster,
// so give the flag -python an interpreter with version 4.4 or later.
package libraries
