package systemtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/ring"
)

// peerPortOffset is the distance from a dev node's Redis port to its peer port.
const peerPortOffset = 100

// replicaPortOffset is the distance from a node's Redis port to its replica port.
const replicaPortOffset = 300

// standalonePortOffset is the distance from a node's Redis port to its standalone port.
const standalonePortOffset = 400

// sentinelPortOffset is the distance from a node's Redis port to its Sentinel port.
const sentinelPortOffset = 500

// nodeDir returns the data directory of a node in a dev cluster.
func nodeDir(data string, id ring.NodeID) string { return filepath.Join(data, fmt.Sprint("node-", id)) }

// devCluster runs dev on a data directory, calls do with a client, and then stops dev. It returns the error of dev.
func devCluster(t *testing.T, data string, do func(*client.Client)) error {
	t.Helper()
	return devClusterAt(t, data, func(c *client.Client, _ string) { do(c) })
}

// devClusterAt is like devCluster, and also passes the first node's peer address to do.
func devClusterAt(t *testing.T, data string, do func(c *client.Client, address string)) error {
	t.Helper()
	f := devOptions{nodes: 3, port: devPort(t), data: data, partitions: 4, replication: 3}
	return devClusterOf(t, f, do)
}

// devOptions are flags of dev. A zero partition count or replication factor selects the default.
type devOptions struct {
	nodes, port             int
	partitions, replication int
	data                    string
	tls                     cli.TLSFlags
}

// run runs dev until it fails or ctx ends.
func (f devOptions) run(ctx context.Context) error {
	args := []string{"dev", "--http", "off", "--data-dir", f.data, "--nodes", strconv.Itoa(f.nodes), "--port", strconv.Itoa(f.port)}
	if f.partitions > 0 {
		args = append(args, "--partitions", strconv.Itoa(f.partitions))
	}
	if f.replication > 0 {
		args = append(args, "--replication-factor", strconv.Itoa(f.replication))
	}
	var errs bytes.Buffer
	if code := cli.Run(ctx, root.New(), append(args, f.tls.Arguments()...), io.Discard, &errs); code != cli.ExitOK {
		return fmt.Errorf("dev: exit code %d: %s", code, &errs)
	}
	return nil
}

// devClusterOf is like devClusterAt, with the given flags.
func devClusterOf(t *testing.T, f devOptions, do func(c *client.Client, address string)) error {
	t.Helper()
	skipIfShort(t)
	secured, err := f.tls.Load("", nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- f.run(ctx) }()
	address := processes.Loopback(f.port + peerPortOffset)
	connected := make(chan struct{})
	go func() {
		defer close(connected)
		for ctx.Err() == nil {
			c, err := client.New(ctx, client.Config{Addresses: []string{address}, TLS: secured})
			if err != nil {
				time.Sleep(10 * time.Millisecond)
				continue
			}
			defer c.Close()
			do(c, address)
			return
		}
	}()
	select {
	case <-connected:
		cancel()
		return <-ended
	case err := <-ended:
		cancel()
		<-connected
		return err
	}
}

// devPort reserves the ports of a dev cluster below the ephemeral range, and returns the value for --port.
func devPort(t *testing.T) int {
	t.Helper()
	for range 100 {
		if port := 10_000 + rand.IntN(20_000); reserveDevPorts(port) {
			return port
		}
	}
	t.Fatal("no free ports")
	return 0
}

func reserveDevPorts(first int) bool {
	for _, offset := range []int{0, peerPortOffset, replicaPortOffset, standalonePortOffset, sentinelPortOffset} {
		for i := range 3 {
			if !processes.Reserve(first + offset + i) {
				return false
			}
		}
	}
	return true
}

func TestDevRestart(t *testing.T) {
	data := t.TempDir()
	err := devCluster(t, data, func(c *client.Client) {
		if err := c.Put(t.Context(), "k", []byte("v")); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatalf("the first life: %v", err)
	}
	err = devCluster(t, data, func(c *client.Client) {
		if v, found, err := c.Get(t.Context(), "k"); err != nil || !found || string(v) != "v" {
			t.Errorf("the second life read %q, %v, %v", v, found, err)
		}
	})
	if err != nil {
		t.Fatalf("the second life: %v", err)
	}
}

// Scripts rely on the metrics of the first node, and on status fields that earlier releases had with 16 partitions.
func TestDefaultDevCluster(t *testing.T) {
	f := devOptions{nodes: 3, port: devPort(t), data: t.TempDir()}
	err := devClusterOf(t, f, func(c *client.Client, address string) {
		if m := c.Map(); m.Partitions() != 1 || m.Owners[0][0] != 1 {
			t.Errorf("the owners are %v, want one partition that node 1 leads", m.Owners)
		}
		if code, _, errs := understudy(t, "upgrade", "--wait", "30s", "--addr", address); code != cli.ExitOK {
			t.Error(errs)
		}
		if _, out, errs := understudy(t, "status", "--json", "--addr", address); !strings.Contains(out, `"lockWaits"`) {
			t.Errorf("the status has no rounds: %s%s", out, errs)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestDevRefusesForeignDirectory(t *testing.T) {
	data := t.TempDir()
	if err := devCluster(t, data, func(*client.Client) {}); err != nil {
		t.Fatal(err)
	}
	port := strconv.Itoa(devPort(t))
	code, _, errs := understudy(t, "dev", "--data", data, "--port", port, "--partitions", "5")
	if code != cli.ExitFailure || !strings.Contains(errs, "belongs to cluster") || !strings.Contains(errs, "partition count") {
		t.Errorf("another shape: exit code %d, %s", code, errs)
	}
	taken, err := net.Listen("tcp", processes.Loopback(0))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port = strconv.Itoa(taken.Addr().(*net.TCPAddr).Port)
	code, _, errs = understudy(t, "dev", "--data", t.TempDir(), "--port", port)
	if code != cli.ExitFailure || !strings.Contains(errs, "address already in use") {
		t.Errorf("a port in use: exit code %d, %s", code, errs)
	}
}

func TestServeRefusesForeignDirectory(t *testing.T) {
	data := t.TempDir()
	if err := devCluster(t, data, func(*client.Client) {}); err != nil {
		t.Fatal(err)
	}
	c := server.Config{DataDir: nodeDir(data, 1), ID: 2, ClusterName: "dev", Partitions: 4}
	for i, port := 0, devPort(t); i < 3; i++ {
		c.Members = append(c.Members, server.Member{ID: uint64(i + 1), Addr: processes.Loopback(port + peerPortOffset + i), RedisAddr: processes.Loopback(port + i)})
	}
	_, err := server.Start(t.Context(), c)
	if err == nil || !strings.Contains(err.Error(), "belongs to node 1 of this cluster, not to node 2") {
		t.Errorf("Start: %v", err)
	}
	if errors.Is(err, context.Canceled) {
		t.Error("the reason is not told")
	}
}

// Users easily confuse the Redis port and the peer port, so each must explain the mistake.
func TestWrongPort(t *testing.T) {
	f := devOptions{nodes: 1, port: devPort(t), data: t.TempDir(), partitions: 1, replication: 1}
	err := devClusterOf(t, f, func(_ *client.Client, address string) {
		code, _, errs := understudy(t, "get", "k", "--addr", processes.Loopback(f.port))
		if code != cli.ExitFailure || !strings.Contains(errs, "this address is a Redis port") {
			t.Errorf("a Go client at the port for Redis clients: exit code %d, %s", code, errs)
		}
		redis, err := processes.Dial(t.Context(), address, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer redis.Close()
		if err := redis.Do(processes.AppendCommand(nil, []byte("PING")), 1); err == nil || !strings.Contains(err.Error(), "this is the peer port") {
			t.Errorf("a Redis client at the port for Go clients sees %v", err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
