// Package processes runs a cluster of serve processes on this machine, and talks to them. Benchmarks, chaos runs and tests
// use it.
package processes

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/client"
)

// Cluster is a cluster of serve processes on this machine, for measuring and for
// tests.
type Cluster struct {
	Program     string   // this one if empty
	Members     []string // as --members has them
	Redis       []string // addresses
	Data        string
	RemovesData bool // Stop removes Data
	Flags       []string
	TLS         *tls.Config // to reach them; nil for none
	Output      *os.File    // gets their standard output, unless it is nil
	Errors      *os.File    // gets their logs, likewise
	Commands    []*exec.Cmd // by node; nil when it does not run

	ReplicaPorts bool     // whether the nodes open replica ports
	Replica      []string // the addresses of those ports

	HTTPPorts bool     // whether the nodes serve HTTP
	HTTP      []string // the addresses of those ports

	// Prepare, unless it is nil, may change the command of a node before it starts.
	Prepare func(node int, cmd *exec.Cmd)
}

// Begin starts the nodes, three unless there is room for others, or ends them.
func (p *Cluster) Begin(ctx context.Context) (err error) {
	if p.Commands == nil {
		p.Commands = make([]*exec.Cmd, 3)
	}
	nodes := len(p.Commands)
	defer func() {
		if err != nil {
			p.Stop()
		}
	}()
	if p.Data == "" {
		if p.Data, err = os.MkdirTemp("", "understudy-bench-"); err != nil {
			return err
		}
		p.RemovesData = true
	}
	if p.Program == "" {
		if p.Program, err = os.Executable(); err != nil {
			return err
		}
	}
	ports, err := FreePorts(4 * nodes)
	if err != nil {
		return err
	}
	for i := range nodes {
		p.Redis = append(p.Redis, Loopback(ports[2*i]))
		p.Members = append(p.Members, fmt.Sprintf("%d=%s/%s", i+1, Loopback(ports[2*i+1]), Loopback(ports[2*i])))
		if p.ReplicaPorts {
			p.Replica = append(p.Replica, Loopback(ports[2*nodes+i]))
		}
		if p.HTTPPorts {
			p.HTTP = append(p.HTTP, Loopback(ports[3*nodes+i]))
		}
	}
	for i := range nodes {
		if err := p.Start(i); err != nil {
			return err
		}
	}
	return p.Ready(ctx)
}

// Dir is where node i keeps its data.
func (p *Cluster) Dir(i int) string { return filepath.Join(p.Data, strconv.Itoa(i+1)) }

// Start runs node i, counted from zero, on the data it has.
func (p *Cluster) Start(i int) error {
	return p.StartWith(i, "--node", strconv.Itoa(i+1), "--cluster", "bench", "--members", strings.Join(p.Members, ","))
}

// StartWith is start with the flags that say which member it is.
func (p *Cluster) StartWith(i int, member ...string) error {
	serve := []string{"serve", "--log-level", "error", "--data-dir", p.Dir(i)}
	if i < len(p.Replica) {
		serve = append(serve, "--advertise-replica", p.Replica[i])
	}
	if i < len(p.HTTP) {
		serve = append(serve, "--http", p.HTTP[i])
	}
	cmd := exec.Command(p.Program, slices.Concat(serve, member, p.Flags)...)
	if p.Output != nil {
		cmd.Stdout = p.Output
	}
	cmd.Stderr = p.Errors
	cmd.Env = append(WithoutCredentials(os.Environ()), "UNDERSTUDY_HTTP=off") // no flag, which the first release would refuse
	if p.Prepare != nil {
		p.Prepare(i, cmd)
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	p.Commands[i] = cmd
	return nil
}

// WithoutCredentials drops the variables that are meant for a real cluster.
func WithoutCredentials(environment []string) []string {
	return slices.DeleteFunc(environment, func(v string) bool {
		return strings.HasPrefix(v, "UNDERSTUDY_PASSWORD") || strings.HasPrefix(v, "UNDERSTUDY_SECRET")
	})
}

// Ready waits until every node answers a write.
func (p *Cluster) Ready(ctx context.Context) error {
	const timeout = 30 * time.Second
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the cluster accepted no write within %v", timeout))
	defer cancel()
	for i := range p.Redis {
		for !p.Answers(ctx, i, []byte("SET"), []byte("ready"), []byte("yes")) {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-time.After(50 * time.Millisecond):
			}
		}
	}
	return nil
}

// Answers reports whether node i runs a command.
func (p *Cluster) Answers(ctx context.Context, i int, command ...[]byte) bool {
	c, err := Dial(ctx, p.Redis[i], p.TLS)
	if err != nil {
		return false
	}
	defer c.Close()
	return c.Do(AppendCommand(nil, command...), 1) == nil
}

// Stop kills all processes at once: what they acknowledged is on their disks, and the last
// of them would find no node to hand over to.
func (p *Cluster) Stop() {
	for i := range p.Commands {
		p.End(i, os.Kill)
	}
	if p.RemovesData {
		os.RemoveAll(p.Data)
	}
}

// End sends a signal to node i, if it runs, and waits for its end.
func (p *Cluster) End(i int, s os.Signal) {
	cmd := p.Commands[i]
	if cmd == nil {
		return
	}
	_ = cmd.Process.Signal(s) // it may have ended by itself
	_ = cmd.Wait()            // how it ended is its own affair
	p.Commands[i] = nil
}

// Freeze stops node i with its connections open, and waits until it stands still.
func (p *Cluster) Freeze(i int) {
	process := p.Commands[i].Process
	if process.Signal(syscall.SIGSTOP) == nil {
		_, _ = syscall.Wait4(process.Pid, nil, syscall.WUNTRACED, nil) // it stops either way
	}
}

// Dial connects a client with the nodes.
func (p *Cluster) Dial(ctx context.Context) (*client.Client, error) {
	var addresses []string
	for i := range p.Members {
		addresses = append(addresses, p.PeerAddress(i))
	}
	quiet := slog.New(slog.DiscardHandler)
	return client.New(ctx, client.Config{Addresses: addresses, TLS: p.TLS, Log: quiet})
}

func Loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// PeerAddress returns the address of node i for other nodes and Go clients.
func (p *Cluster) PeerAddress(i int) string {
	_, addresses, _ := strings.Cut(p.Members[i], "=")
	address, _, _ := strings.Cut(addresses, "/")
	return address
}
