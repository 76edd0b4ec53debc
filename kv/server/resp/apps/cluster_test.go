package apps_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// A node is a server process with its Redis port.
type node struct {
	process *os.Process
	port    string
}

func startCluster(t *testing.T) (nodes []node) {
	ports := freePorts(t, 6)
	peers, fronts := ports[:3], ports[3:]
	var members []string
	for i := range peers {
		members = append(members, fmt.Sprintf("%d=127.0.0.1:%s/127.0.0.1:%s", i+1, peers[i], fronts[i]))
	}
	for i, port := range fronts {
		nodes = append(nodes, node{start(t, built("understudy"), "serve", "--node", strconv.Itoa(i+1),
			"--members", strings.Join(members, ","), "--partitions", strconv.Itoa(*partitions),
			"--data-dir", t.TempDir(), "--http", "off", "--log-level", "error"), port})
	}
	await(t, "the cluster has settled", built("understudy"), "node", "list", "--addr", "127.0.0.1:"+peers[0], "--wait", "30s")
	return nodes
}

func startRedis(t *testing.T) (port string) {
	port = freePorts(t, 1)[0]
	start(t, "redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", t.TempDir())
	await(t, "Redis answers", "redis-cli", "-p", port, "ping")
	return port
}

// roles returns the node that leads the first partition, and another node.
func roles(t *testing.T, nodes []node) (leader, follower node) {
	c := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + nodes[0].port})
	defer c.Close()
	table, err := c.ClusterNodes(t.Context()).Result()
	check(t, err)
	i := slices.IndexFunc(nodes, func(n node) bool { return regexp.MustCompile(":" + n.port + "@.* connected 0-").MatchString(table) })
	if i < 0 {
		t.Fatalf("no node leads slot 0:\n%s", table)
	}
	return nodes[i], nodes[(i+1)%len(nodes)]
}

func freePorts(t *testing.T, n int) (ports []string) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		defer l.Close()
		ports = append(ports, strconv.Itoa(l.Addr().(*net.TCPAddr).Port))
	}
	return ports
}

// start runs a process until the test ends.
func start(t *testing.T, program string, args ...string) *os.Process {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = t.Output()
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return cmd.Process
}

// await repeats a command until it succeeds.
func await(t *testing.T, what, program string, args ...string) {
	t.Helper()
	for began := time.Now(); exec.Command(program, args...).Run() != nil; time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
