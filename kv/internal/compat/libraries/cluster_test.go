package libraries_test

import (
	"bufio"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

var (
	clusterMode = flag.String("cluster-mode", "strict", "the nodes' --cluster-mode in the tests of cluster clients")
	python      = flag.String("python", "../../../../bin/apps/python/bin/python", "a Python interpreter that has redis-py")
)

func startForClusterClients(t *testing.T, nodes, partitions int, replicaPorts bool) []servertest.Node {
	return servertest.StartCluster(t, servertest.ClusterConfig{
		Program: program, Nodes: nodes, ReplicaPorts: replicaPorts,
		Flags: []string{"--cluster-mode", *clusterMode, "--partitions", fmt.Sprint(partitions)},
	})
}

func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v: %s", name, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func TestClusterClientsCountOnce(t *testing.T) {
	servertest.NeedProgram(t, "node")
	nodes := startForClusterClients(t, 6, 16, true)
	run(t, program, "rules", "add", "ruled:", "--addr", nodes[0].Peer, "--wait=1m")
	for task, want := range map[string]string{"glide-keys": "200 200", "socket.io": "2 2"} {
		t.Run(task, func(t *testing.T) {
			if got := run(t, "node", "cluster.js", task, nodes[0].Address); got != want {
				t.Errorf("counted %s, want %s", got, want)
			}
		})
	}
}

// The nodes that lead nothing are listed as replicas, and must add nothing to a library's sums.
func TestStandbysAddNothing(t *testing.T) {
	servertest.NeedProgram(t, "node")
	for _, mode := range clusterModes {
		nodes := startDefaultCluster(t, mode)
		for task, want := range map[string]string{"glide-keys": "200 200", "glide-subscribers": "1", "socket.io": "2 2"} {
			if task == "glide-subscribers" && mode != "strict" { // its connections to standbys look like those of an ordinary client
				continue
			}
			t.Run(mode+"/"+task, func(t *testing.T) {
				if got := run(t, "node", "cluster.js", task, nodes[0].Address); got != want {
					t.Errorf("counted %s, want %s", got, want)
				}
			})
		}
	}
}

// A rolling restart fails no more writes than in a Redis Cluster whose masters stop three seconds after CLUSTER FAILOVER.
func TestRollingRestart(t *testing.T) {
	const downtime = 3 * time.Second
	// Redis syncs nothing here. All nodes share one disk, whose stalls can exceed valkey-glide's timeout of 250 ms.
	if _, err := os.Stat("/dev/shm"); err == nil && os.Getenv("TMPDIR") == "" {
		t.Setenv("TMPDIR", "/dev/shm")
	}
	limits := map[string]int{}
	t.Run("Redis", func(t *testing.T) {
		nodes := startRedisCluster(t)
		limits = countFailures(t, nodes[0].address, func() {
			for _, n := range nodes {
				n.failOver(t)
				n.stop()
				time.Sleep(downtime)
				n.start(t)
				n.awaitReplication(t)
			}
		})
	})
	for _, shape := range []struct {
		nodes, partitions int
		replicaPorts      bool
	}{{3, 1, false}, {6, 16, true}} {
		t.Run(fmt.Sprint(shape.nodes, " nodes"), func(t *testing.T) {
			nodes := startForClusterClients(t, shape.nodes, shape.partitions, shape.replicaPorts)
			failures := countFailures(t, nodes[0].Address, func() {
				for _, n := range nodes {
					n.Restart(t, downtime)
				}
			})
			for library, failed := range failures {
				if failed > limits[library] {
					t.Errorf("%s failed %d writes, but %d with Redis", library, failed, limits[library])
				}
			}
		})
	}
}

// A writer starts 50 writes per second, and reports "ok" or the error of each. Its stop function waits for all outcomes.
type writer func(t *testing.T, addresses []string, keyPrefix string, report func(outcome string)) (stop func())

func clusterWriters(pythonThreads int) map[string]writer {
	return map[string]writer{
		"go-redis":     writeWithGoRedis,
		"ioredis":      writeWith("node", "cluster.js", "ioredis"),
		"node-redis":   writeWith("node", "cluster.js", "node-redis"),
		"valkey-glide": writeWith("node", "cluster.js", "valkey-glide"),
		"redis-py":     writeWith(*python, "cluster.py", fmt.Sprint(pythonThreads)),
	}
}

// countFailures returns how many writes of each library fail during some work.
func countFailures(t *testing.T, address string, work func()) map[string]int {
	writers := clusterWriters(16)
	delete(writers, "node-redis") // TestFailover covers it
	var mu sync.Mutex
	succeeded, failed := map[string]int{}, map[string]int{}
	defer func() { t.Logf("succeeded: %v; failed: %v", succeeded, failed) }()
	for library, start := range writers {
		stop := start(t, []string{address}, "", func(outcome string) {
			mu.Lock()
			defer mu.Unlock()
			if outcome == "ok" {
				succeeded[library]++
				return
			}
			failed[library]++
			if failed[library] <= 3 {
				t.Logf("%s after %d writes: %s", library, succeeded[library], outcome)
			}
		})
		defer stop()
	}
	awaitWrites := func() {
		for library := range writers {
			count := func() int {
				mu.Lock()
				defer mu.Unlock()
				return succeeded[library]
			}
			before := count()
			await(t, library+" writes", func() bool { return count() >= before+rounds })
		}
	}
	awaitWrites()
	work()
	awaitWrites()
	return failed
}

func writeWithGoRedis(t *testing.T, addresses []string, keyPrefix string, report func(string)) (stop func()) {
	c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses})
	var writes sync.WaitGroup
	stopped, ticks := make(chan struct{}), time.Tick(20*time.Millisecond)
	writes.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stopped:
				return
			case <-ticks:
			}
			writes.Go(func() {
				outcome := "ok"
				if err := c.Incr(t.Context(), fmt.Sprint(keyPrefix, "go-redis-", i%500)).Err(); err != nil {
					outcome = err.Error()
				}
				report(outcome)
			})
		}
	})
	return func() {
		close(stopped)
		writes.Wait()
		c.Close()
	}
}

// writeWith returns a writer that runs a program until its input is closed.
func writeWith(name string, args ...string) writer {
	return func(t *testing.T, addresses []string, keyPrefix string, report func(string)) (stop func()) {
		servertest.NeedProgram(t, name)
		cmd := exec.CommandContext(t.Context(), name, append(args, strings.Join(addresses, ","), keyPrefix)...)
		in, err := cmd.StdinPipe()
		check(t, err)
		out, err := cmd.StdoutPipe()
		check(t, err)
		servertest.Start(t, cmd)
		var reading sync.WaitGroup
		reading.Go(func() {
			for lines := bufio.NewScanner(out); lines.Scan(); {
				report(lines.Text())
			}
		})
		return func() {
			in.Close()
			reading.Wait()
		}
	}
}

// A redisNode is a process of a real Redis Cluster.
type redisNode struct {
	config  servertest.RedisConfig
	address string
	stop    func()
}

// startRedisCluster starts three masters with one replica each.
func startRedisCluster(t *testing.T) (nodes []*redisNode) {
	create := []string{"--cluster-replicas", "1", "--cluster-yes", "--cluster", "create"}
	for range 6 {
		settings := []string{"cluster-enabled yes", "cluster-port " + servertest.FreePort(t), "repl-diskless-sync-delay 0"}
		n := &redisNode{config: servertest.RedisConfig{Dir: t.TempDir(), Port: servertest.FreePort(t), Settings: settings}}
		n.start(t)
		nodes, create = append(nodes, n), append(create, n.address)
	}
	run(t, "redis-cli", create...)
	for _, n := range nodes {
		n.awaitReplication(t)
		// Masters refuse to vote for a replica until they have heard of its role.
		c := servertest.Dial(t, n.address)
		await(t, "Redis knows all replicas", func() bool { return strings.Count(c.DoInline("CLUSTER NODES"), "slave") == 3 })
	}
	return nodes
}

func (n *redisNode) start(t *testing.T) { n.address, n.stop = servertest.StartRedis(t, n.config) }

func (n *redisNode) awaitReplication(t *testing.T) {
	c := servertest.Dial(t, n.address)
	await(t, "Redis replicates", func() bool {
		info := c.DoInline("INFO replication")
		isLinked := strings.Contains(info, "state=online") || strings.Contains(info, "master_link_status:up")
		return isLinked && strings.Contains(c.DoInline("CLUSTER INFO"), "cluster_state:ok")
	})
}

// failOver promotes the node's replica if the node is a master, and then waits for three seconds.
func (n *redisNode) failOver(t *testing.T) {
	c := servertest.Dial(t, n.address)
	if string(c.Do("ROLE").Items[0].Text) == "master" {
		n.awaitReplication(t) // a replica that has just restarted reports its link before the master does
		replica := c.Do("ROLE").Items[2].Items[0].Items
		servertest.Dial(t, net.JoinHostPort(string(replica[0].Text), string(replica[1].Text))).Expect("CLUSTER FAILOVER", "+OK\r\n")
		time.Sleep(3 * time.Second)
	}
}
