package apps_test

import (
	"crypto/rand"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// These drivers find their server through the Sentinels at the ports in the variable SENTINELS, and log in with PASSWORD.
// Their own node is killed, so a step may fail. They then repeat it, and report only the steps that were acknowledged.
var sentinelDrivers = [][]string{
	{built("apps/python/bin/python"), "drivers/driver.py", "sentinel-redis-py"},
	{built("apps/python/bin/python"), "drivers/driver.py", "sentinel-celery"},
	{built("apps/driver"), "sentinel-go-redis"},
	{"node", "drivers/driver.js", "sentinel-ioredis"},
	{"ruby", "drivers/sentinel.rb", "sentinel-redis-rb"},
	{"ruby", "drivers/sentinel.rb", "sentinel-sidekiq"},
}

const maxSentinelPause = 3 * time.Second

func TestAppsWithSentinel(t *testing.T) {
	for _, command := range sentinelDrivers {
		for count := range strings.FieldsSeq(*partitions) {
			if count != changing && !*onRedis {
				t.Run(command[len(command)-1]+"/"+count, func(t *testing.T) { testSentinelClient(t, command, count) })
			}
		}
	}
}

func testSentinelClient(t *testing.T, command []string, count string) {
	password, file := rand.Text(), filepath.Join(t.TempDir(), "password")
	check(t, os.WriteFile(file, []byte(password), 0o600))
	nodes := startCluster(t, count, "--password-file", file)
	client := redis.NewClient(&redis.Options{Addr: nodes[0].Address, Password: password})
	defer client.Close()
	slots, err := client.ClusterSlots(t.Context()).Result()
	check(t, err)

	// The leader comes first, so that a client whose master is the leader also loses its Sentinel.
	leader := slices.IndexFunc(nodes, func(n servertest.Node) bool { return n.Address == slots[0].Nodes[0].Addr })
	nodes = slices.Concat(nodes[leader:], nodes[:leader])
	var ports []string
	for _, n := range nodes {
		_, port, _ := net.SplitHostPort(n.Standalone)
		ports = append(ports, port)
	}
	t.Setenv("SENTINELS", strings.Join(ports, " "))
	t.Setenv("PASSWORD", password)
	pause := drive(t, command, nodes[0].Standalone, nil, func() {
		sentinel := redis.NewSentinelClient(&redis.Options{Addr: nodes[0].Standalone, Password: password})
		defer sentinel.Close()
		master, err := sentinel.GetMasterAddrByName(t.Context(), "mymaster").Result()
		check(t, err)
		check(t, nodes[slices.Index(ports, master[1])].Process.Kill())
	})
	t.Logf("the longest pause was %v", pause.Round(time.Millisecond))
	if pause > maxSentinelPause {
		t.Errorf("the pause exceeds %v", maxSentinelPause)
	}
}
