package apps_test

import (
	"regexp"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

func startCluster(t *testing.T, count string) []servertest.Node {
	if count == changing {
		count = "1"
	}
	return servertest.StartCluster(t, servertest.ClusterConfig{
		Program: *program, StandalonePorts: true, Flags: []string{"--partitions", count},
	})
}

func startRedis(t *testing.T) string {
	address, _ := servertest.StartRedis(t, servertest.RedisConfig{Port: servertest.FreePort(t)})
	return address
}

// roles returns the node that leads the first partition, and another node.
func roles(t *testing.T, nodes []servertest.Node) (leader, follower servertest.Node) {
	c := redis.NewClient(&redis.Options{Addr: nodes[0].Address})
	defer c.Close()
	table, err := c.ClusterNodes(t.Context()).Result()
	check(t, err)
	i := slices.IndexFunc(nodes, func(n servertest.Node) bool {
		return regexp.MustCompile(n.Address + "@.* connected 0-").MatchString(table)
	})
	if i < 0 {
		t.Fatalf("no node leads slot 0:\n%s", table)
	}
	return nodes[i], nodes[(i+1)%len(nodes)]
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
