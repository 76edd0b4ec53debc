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
			if count == changing || *onRedis {
				continue
			}
			name := command[len(command)-1] + "/" + count
			t.Run(name, func(t *testing.T) { testSentinelClient(t, command, count, false) })
			if slices.Contains(command, "drivers/driver.py") {
				t.Run(name+"/deputy", func(t *testing.T) { testSentinelClient(t, command, count, true) })
			}
		}
	}
}

func testSentinelClient(t *testing.T, command []string, count string, killsDeputy bool) {
	password, file := rand.Text(), filepath.Join(t.TempDir(), "password")
	check(t, os.WriteFile(file, []byte(password), 0o600))
	nodes := startCluster(t, count, "--password-file", file)
	sentinel := redis.NewSentinelClient(&redis.Options{Addr: nodes[0].Standalone, Password: password})
	defer sentinel.Close()
	servertest.Await(t, "all standalone ports", func() bool { return len(sentinel.Sentinels(t.Context(), "mymaster").Val()) == len(nodes)-1 })
	address, err := sentinel.GetMasterAddrByName(t.Context(), "mymaster").Result()
	check(t, err)

	// The master comes first, so that the client also loses its first Sentinel.
	master := slices.IndexFunc(nodes, func(n servertest.Node) bool { return n.Standalone == net.JoinHostPort(address[0], address[1]) })
	nodes = slices.Concat(nodes[master:], nodes[:master])
	var ports []string
	for _, n := range nodes {
		_, port, _ := net.SplitHostPort(n.Standalone)
		ports = append(ports, port)
	}
	t.Setenv("SENTINELS", strings.Join(ports, " "))
	t.Setenv("PASSWORD", password)
	if !killsDeputy {
		t.Setenv("LOSES_FIRST_SENTINEL", "1")
	}
	pause := drive(t, command, nodes[0].Standalone, nil, func() {
		victim := nodes[0]
		if killsDeputy {
			victim = nodes[slices.Index(ports, deputyPort(t, victim, password))]
		}
		check(t, victim.Process.Kill())
	})
	t.Logf("the longest pause was %v", pause.Round(time.Millisecond))
	if pause > maxSentinelPause {
		t.Errorf("the pause exceeds %v", maxSentinelPause)
	}
}

// deputyPort returns the port to which the master sends redis-py.
func deputyPort(t *testing.T, master servertest.Node, password string) string {
	c := redis.NewClient(&redis.Options{Addr: master.Standalone, Password: password, PoolSize: 1})
	defer c.Close()
	check(t, c.Do(t.Context(), "CLIENT", "SETINFO", "LIB-NAME", "redis-py").Err())
	check(t, c.Do(t.Context(), "CLIENT", "SETINFO", "LIB-VER", "7.4.0").Err())
	masters, err := c.Do(t.Context(), "SENTINEL", "MASTERS").Slice()
	check(t, err)
	return masters[0].(map[any]any)["port"].(string)
}
