package hosts

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/reply"
)

const (
	standalonePort = 6379
	redisPort      = 7000
	peerPort       = 7100
	httpPort       = 7200
	replicaPort    = 7300
	sentinelPort   = 26379
)

// A cluster has a node on each host. It implements [blackbox.Cluster].
type cluster struct {
	*network
	processes map[host]*exec.Cmd
}

// startCluster creates a cluster as the manual does, with further flags for init.
func startCluster(n *network, nodes int, flags string) *cluster {
	c := &cluster{network: n, processes: map[host]*exec.Cmd{}}
	n.t.Cleanup(c.showWarnings)
	for range nodes {
		n.addHost()
	}
	first := c.hosts[0]
	c.run(first, "%s init --data-dir %v --advertise %s %s", *program, first, first.address(peerPort), flags)
	for _, h := range c.hosts {
		c.start(h)
	}
	c.run(clientHost, "%s ready --wait 1m --addr %s", *program, c.peers())
	c.run(clientHost, "%s node list --expect %d --wait 2m --addr %s", *program, nodes, c.peers())
	return c
}

func (c *cluster) peers() string {
	var addresses []string
	for _, h := range c.hosts {
		addresses = append(addresses, h.address(peerPort))
	}
	return strings.Join(addresses, ",")
}

func (c *cluster) start(h host) {
	log, err := os.OpenFile(h.String()+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	cmd := h.command(*program, "serve", "--data-dir", h.String(), "--join", c.peers(), "--advertise", h.address(peerPort),
		"--advertise-standalone", h.address(standalonePort), "--advertise-sentinel", h.address(sentinelPort),
		"--advertise-replica", h.address(replicaPort), "--http", h.address(httpPort), "--allow-open-ports")
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.processes[h] = cmd
}

func (c *cluster) signal(h host, s syscall.Signal) {
	if err := c.processes[h].Process.Signal(s); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) stop(h host) {
	c.signal(h, syscall.SIGTERM)
	if err := c.processes[h].Wait(); err != nil {
		c.t.Fatalf("the node on %v has exited with %v", h, err)
	}
}

// showWarnings prints the last warnings of each node if the test has failed, because the logs vanish with it.
func (c *cluster) showWarnings() {
	const shown = 10
	if !c.t.Failed() {
		return
	}
	for _, h := range c.hosts {
		text, _ := os.ReadFile(h.String() + ".log") // the node may never have started
		isRoutine := func(line string) bool { return strings.Contains(line, "level=INFO") }
		lines := slices.DeleteFunc(slices.Collect(strings.Lines(string(text))), isRoutine)
		c.t.Logf("warnings of %v:\n%s", h, strings.Join(lines[max(0, len(lines)-shown):], ""))
	}
}

// Nodes implements [blackbox.Cluster].
func (c *cluster) Nodes() (nodes []blackbox.Node) {
	for _, h := range c.hosts {
		nodes = append(nodes, blackbox.Node{
			Address: h.address(redisPort), ReplicaAddress: h.address(replicaPort),
			StandaloneAddress: h.address(standalonePort), SentinelAddress: h.address(sentinelPort), HealthAddress: h.address(httpPort),
		})
	}
	return nodes
}

// Dial implements [blackbox.Cluster].
func (c *cluster) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// connect opens a connection to the standalone port of a host.
func (c *cluster) connect(h host) *processes.Conn {
	c.t.Helper()
	conn, err := processes.DialAs(c.t.Context(), h.address(standalonePort), nil, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	return conn
}

// ask sends a command, whose words are separated by spaces, and returns the reply.
func (c *cluster) ask(h host, command string) reply.Value {
	c.t.Helper()
	conn := c.connect(h)
	defer conn.Close()
	fmt.Fprintf(conn, "%s\r\n", command)
	v, err := reply.Read(conn.Replies)
	if err != nil {
		c.t.Fatalf("%s at %v: %v", command, h, err)
	}
	return v
}

// roles returns the host of the Sentinel master, and the other hosts.
func (c *cluster) roles() (master host, others []host) {
	named := c.ask(c.hosts[0], "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").Items
	i := slices.IndexFunc(c.hosts, func(h host) bool { return len(named) > 0 && h.ip() == string(named[0].Text) })
	if i < 0 {
		c.t.Fatalf("the Sentinel names no node: %v", named)
	}
	return c.hosts[i], slices.Delete(slices.Clone(c.hosts), i, i+1)
}

// serves reports whether a node passes the health check for load balancers.
func (c *cluster) serves(h host) bool {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + h.address(httpPort) + "/servez")
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// checkStatus runs 'status --check' at a node, and returns its output and whether it has passed.
func (c *cluster) checkStatus(at host) (output string, passed bool) {
	text, err := clientHost.command(*program, "status", "--check", "--addr", at.address(peerPort)).CombinedOutput()
	return string(text), err == nil
}
