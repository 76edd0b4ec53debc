package resp_test

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

func TestThePolicyOfEvictionBelongsToTheCluster(t *testing.T) {
	servertest.SkipIfShort(t, "starts a real cluster")
	c := startLocal(t, 3, 4)
	dialEndpoint(t, c.StandaloneAddrs()[0]).expect(
		"CONFIG SET maxmemory-policy allkeys-lru hz fast", "integer",
		"CONFIG GET maxmemory-policy", "noeviction",
		"CONFIG SET maxmemory-policy Volatile-TTL maxmemory-samples 10", "OK")
	dialEndpoint(t, c.RedisAddrs()[2]).expect(
		"CONFIG GET maxmemory-policy", "volatile-ttl",
		"INFO memory", "maxmemory_policy:volatile-ttl")
}
