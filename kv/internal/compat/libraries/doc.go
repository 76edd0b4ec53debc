// Package libraries tests Redis client libraries against three server processes. It is a separate module so that the product does not
// depend on the libraries. Run it with "make libraries", which needs Debian 12, Node.js 26 and micromamba. CI does not run it.
//
// TestLibraries runs redis-cli, go-redis, rueidis, ioredis and node-redis, as standalone and as cluster clients, while the leader is
// killed. No acknowledged write may be lost or repeated, and a standalone client at a follower must see no errors. Other tests cover
// replica reads, Nchan and strict mode, and need Debian's libnginx-mod-nchan.
//
// TestFailover kills or gracefully stops the leader under the cluster clients of go-redis, ioredis, node-redis, redis-py and
// valkey-glide, with their default settings. The tests use the redis-py that "make apps" installs. Debian 12's version 4.3 fails even in
// a Redis Cluster: it never leaves a dead master of slot 0, and with one shard, a late redirect makes it raise IndexError.
package libraries
