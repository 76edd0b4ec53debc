package bench

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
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
	"github.com/understudy-kv/understudy/kv/directory"
)

// Cluster is a cluster of serve processes on this machine, for measuring and for
// tests.
type Cluster struct {
	Program  string   // this one if empty
	Members  []string // as --members has them
	Redis    []string // addresses
	Data     string
	own      bool // whether data is ours to remove
	Flags    []string
	TLS      *tls.Config // to reach them; nil for none
	Output   *os.File    // gets their standard output, unless it is nil
	Errors   *os.File    // gets their logs, likewise
	Commands []*exec.Cmd // by node; nil when it does not run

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
		p.own = true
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
		p.Redis = append(p.Redis, loopback(ports[2*i]))
		p.Members = append(p.Members, fmt.Sprintf("%d=%s/%s", i+1, loopback(ports[2*i+1]), loopback(ports[2*i])))
		if p.ReplicaPorts {
			p.Replica = append(p.Replica, loopback(ports[2*nodes+i]))
		}
		if p.HTTPPorts {
			p.HTTP = append(p.HTTP, loopback(ports[3*nodes+i]))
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
	cmd.Env = append(withoutCredentials(os.Environ()), "UNDERSTUDY_HTTP=off") // no flag, which the first release would refuse
	if p.Prepare != nil {
		p.Prepare(i, cmd)
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	p.Commands[i] = cmd
	return nil
}

// withoutCredentials drops the variables that are meant for a real cluster.
func withoutCredentials(environment []string) []string {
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
		for !p.answers(ctx, i, []byte("SET"), []byte("ready"), []byte("yes")) {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-time.After(50 * time.Millisecond):
			}
		}
	}
	return nil
}

// awaitLeaders waits until all nodes have caught up and each partition is led by its assigned
// node. After that no leader changes without a failure.
func (p *Cluster) awaitLeaders(ctx context.Context) error {
	const timeout = time.Minute
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the leaders were not on their assigned nodes within %v", timeout))
	defer cancel()
	c, err := p.Dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	w := observer{cluster: p, client: c}
	for ; ctx.Err() == nil; sleep(ctx, 50*time.Millisecond) {
		v, settled := w.views(ctx), true
		for i := range p.Commands {
			settled = settled && v[i].CaughtUp
		}
		m := c.Map().Map
		for partition := range m.Owners {
			leader, assigned := v.leader(partition)+1, int(directory.AssignedLeader(m, partition))
			settled = settled && leader > 0 && (assigned == 0 || leader == assigned)
		}
		if settled {
			return nil
		}
	}
	return context.Cause(ctx)
}

// answers reports whether node i runs a command.
func (p *Cluster) answers(ctx context.Context, i int, command ...[]byte) bool {
	c, err := Dial(ctx, p.Redis[i], p.TLS)
	if err != nil {
		return false
	}
	defer c.Close()
	return c.Do(AppendCommand(nil, command...), 1) == nil
}

// cpu returns the CPU time that the processes have used, where the system tells.
func (p *Cluster) cpu() (total time.Duration) {
	for i := range p.Commands {
		total += p.cpuOf(i)
	}
	return total
}

// procTick is the unit of times in /proc: USER_HZ is 100 on every Linux port of Go.
const procTick = 10 * time.Millisecond

// cpuOf is [Cluster.cpu] of one node, zero if it does not run.
func (p *Cluster) cpuOf(i int) time.Duration {
	cmd := p.Commands[i]
	if cmd == nil {
		return 0
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cmd.Process.Pid))
	if err != nil {
		return 0
	}
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	user, _ := strconv.Atoi(string(fields[11]))
	system, _ := strconv.Atoi(string(fields[12]))
	return time.Duration(user+system) * procTick
}

// Stop kills all processes at once: what they acknowledged is on their disks, and the last
// of them would find no node to hand over to.
func (p *Cluster) Stop() {
	for i := range p.Commands {
		p.End(i, os.Kill)
	}
	if p.own {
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

// freeze stops node i with its connections open, and waits until it stands still.
func (p *Cluster) freeze(i int) {
	process := p.Commands[i].Process
	if process.Signal(syscall.SIGSTOP) == nil {
		_, _ = syscall.Wait4(process.Pid, nil, syscall.WUNTRACED, nil) // it stops either way
	}
}

// Resident returns the memory that the process of a node occupies, in bytes, or zero if
// it does not run or the system does not tell.
func (p *Cluster) Resident(i int) int64 { return p.procStatus(i, "VmRSS:") }

// procStatus returns a number of bytes from what Linux says about a process.
func (p *Cluster) procStatus(i int, field string) int64 {
	cmd := p.Commands[i]
	if cmd == nil {
		return 0
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(text), field)
	words := strings.Fields(rest)
	if len(words) == 0 {
		return 0
	}
	kib, _ := strconv.ParseInt(words[0], 10, 64) // zero if it is no number
	return kib << 10
}

// written returns how many bytes the process of a node has written to disks since it was started, by the kernel's
// count, or zero. The kernel counts whole pages of its cache, so the disk may receive less.
func (p *Cluster) written(i int) int64 { return p.procIO(i, "write_bytes") }

// procIO returns one of the I/O counters that Linux keeps for a process, or zero.
func (p *Cluster) procIO(i int, counter string) int64 {
	cmd := p.Commands[i]
	if cmd == nil {
		return 0
	}
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", cmd.Process.Pid))
	n, _ := strconv.ParseInt(InfoField(string(text), counter), 10, 64)
	return n
}

// A footprint is what a node has on its disk, in bytes.
type footprint struct {
	Journal   int64 `json:"journalBytes"`
	Snapshots int64 `json:"snapshotBytes"`
	// Generation is the number of the newest generation of the journal.
	Generation int `json:"generation"`
}

// footprintOf measures a data directory. Files may vanish meanwhile.
func footprintOf(dir string) (footprint, error) {
	journal, err := SizeOfTree(filepath.Join(dir, "logs"))
	snapshots, err2 := SizeOfTree(filepath.Join(dir, "files"))
	f := footprint{Journal: journal, Snapshots: snapshots}
	logs, _ := filepath.Glob(filepath.Join(dir, "logs", "journal-*")) // the pattern is sound
	for _, log := range logs {
		_, digits, _ := strings.Cut(filepath.Base(log), "-")
		number, _ := strconv.Atoi(digits) // zero if it is none of ours
		f.Generation = max(f.Generation, number)
	}
	return f, errors.Join(err, err2)
}

func SizeOfTree(dir string) (bytes int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			var info fs.FileInfo
			if info, err = d.Info(); err == nil {
				bytes += info.Size()
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return bytes, err
}

// writesSnapshot reports whether any node has a snapshot that is not complete.
func (p *Cluster) writesSnapshot() bool {
	names, _ := fs.Glob(os.DirFS(p.Data), "*/files/snapshot-*.tmp") // the pattern is sound
	return len(names) > 0
}

// A snapshotFile is a snapshot of a group on the disk of a node.
type snapshotFile struct {
	index    uint64 // of the last entry that is in it
	bytes    int64
	complete bool // or being written
}

// snapshotsOf lists the snapshots of a group in a data directory.
func snapshotsOf(dir string, group uint64) (list []snapshotFile) {
	entries, err := os.ReadDir(filepath.Join(dir, "files"))
	if err != nil {
		return nil
	}
	prefix := fmt.Sprintf("snapshot-%d-", group)
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		name, writing := strings.CutSuffix(e.Name(), ".tmp")
		index, _, _ := strings.Cut(strings.TrimPrefix(name, prefix), "-")
		f := snapshotFile{bytes: info.Size(), complete: !writing}
		f.index, _ = strconv.ParseUint(index, 10, 64) // the node wrote a number
		list = append(list, f)
	}
	return list
}

// Dial connects a client with the nodes.
func (p *Cluster) Dial(ctx context.Context) (*client.Client, error) {
	var addresses []string
	for i := range p.Members {
		addresses = append(addresses, p.peerAddress(i))
	}
	quiet := slog.New(slog.DiscardHandler)
	return client.New(ctx, client.Config{Addresses: addresses, TLS: p.TLS, Log: quiet})
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// peerAddress returns the address of node i for other nodes and Go clients.
func (p *Cluster) peerAddress(i int) string {
	_, addresses, _ := strings.Cut(p.Members[i], "=")
	address, _, _ := strings.Cut(addresses, "/")
	return address
}
