package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/client"
)

// clusterFlags are those of every benchmark: they say what the cluster is like that it starts,
// and how it prints what it measured.
type clusterFlags struct {
	partitions int
	data       string
	program    string // this one if empty
	json       bool
	tls        tlsFlags
	secured    *tls.Config // of these flags
}

func (f *clusterFlags) add(cmd *cobra.Command) {
	cmd.Flags().IntVar(&f.partitions, "partitions", 16, "partitions of its own cluster")
	f.addCommon(cmd)
}

func (f *clusterFlags) addProgram(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.program, "program", "", "another build of understudy, for the nodes to run")
	notFromEnvironment(cmd.Flags(), "program")
}

func (f *clusterFlags) addCommon(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.data, "data-dir", "", "directory for the data of its own cluster (default: a temporary one)")
	setVariables(flags, "data-dir", "UNDERSTUDY_DATA") // UNDERSTUDY_DATA_DIR may name the directory of a real node
	flags.BoolVar(&f.json, "json", false, "print JSON")
	f.tls.add(flags, "of the client and its own nodes")
}

// secure reads the files of TLS. Servers that do not ask for a certificate need only --tls-ca.
func (f *clusterFlags) secure() (err error) {
	f.secured, err = f.tls.loadRedis()
	return err
}

// start starts a cluster of so many processes, with flags for them.
func (f clusterFlags) start(ctx context.Context, nodes int, serve ...string) (*localCluster, error) {
	flags := slices.Concat([]string{"--partitions", strconv.Itoa(f.partitions)}, f.tls.arguments(), serve)
	p := &localCluster{program: f.program, data: f.data, flags: flags, tls: f.secured, errors: os.Stderr, commands: make([]*exec.Cmd, nodes)}
	return p, p.begin(ctx)
}

// with starts a cluster, hands it over with a client of it, and ends both.
func (f clusterFlags) with(ctx context.Context, nodes int, serve []string, do func(*localCluster, *client.Client) error) error {
	cluster, err := f.start(ctx, nodes, serve...)
	if err != nil {
		return err
	}
	defer cluster.stop()
	c, err := cluster.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return do(cluster, c)
}

// A measurement is what a verb of bench is there for. Its fields are set by flags.
type measurement interface {
	validate() error
	secure() error
	measure(ctx context.Context, out, progress io.Writer) error
}

// A cancelingWriter ends a context when a write fails. SIGPIPE cannot tell that nobody reads the
// output any more: a write to a closed socket raises it too.
type cancelingWriter struct {
	io.Writer
	cancel context.CancelCauseFunc
}

func (w cancelingWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil {
		w.cancel(err)
	}
	return n, err
}

// runsMeasurement makes m what a command does when its flags are set.
func runsMeasurement(m measurement) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		if err := cmp.Or(m.validate(), m.secure()); err != nil {
			return usage(err)
		}
		// However it ends, it has to end the nodes that it started: they ignore these signals.
		ctx, stop := untilHangup(cmd.Context())
		defer stop()
		defer ignoreBrokenPipes()()
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		if err := m.measure(ctx, cancelingWriter{cmd.OutOrStdout(), cancel}, cmd.ErrOrStderr()); err != nil {
			return cmp.Or(context.Cause(ctx), err) // a signal closes connections, which is no news
		}
		return nil
	}
}

// printLine prints one line of a table. Its columns have a fixed width, because lines are
// printed before the next ones are known.
func printLine(out io.Writer, width int, cells ...any) {
	w := tabwriter.NewWriter(out, width, 0, 1, ' ', tabwriter.AlignRight)
	for _, c := range cells {
		fmt.Fprintf(w, "%v\t", c)
	}
	fmt.Fprintln(w)
	w.Flush()
}

// localCluster is a cluster of serve processes on this machine, for measuring and for
// tests.
type localCluster struct {
	program  string   // this one if empty
	members  []string // as --members has them
	redis    []string // addresses
	data     string
	own      bool // whether data is ours to remove
	flags    []string
	tls      *tls.Config // to reach them; nil for none
	output   *os.File    // gets their standard output, unless it is nil
	errors   *os.File    // gets their logs, likewise
	commands []*exec.Cmd // by node; nil when it does not run
}

// startNodes starts n nodes and waits until they accept writes. Data is where
// they keep theirs, or empty: in a directory of their own that is removed in the end.
func startNodes(ctx context.Context, n int, data string, flags ...string) (*localCluster, error) {
	p := &localCluster{data: data, flags: flags, errors: os.Stderr, commands: make([]*exec.Cmd, n)}
	return p, p.begin(ctx)
}

// begin starts the nodes, three unless there is room for others, or ends them.
func (p *localCluster) begin(ctx context.Context) (err error) {
	if p.commands == nil {
		p.commands = make([]*exec.Cmd, 3)
	}
	nodes := len(p.commands)
	defer func() {
		if err != nil {
			p.stop()
		}
	}()
	if p.data == "" {
		if p.data, err = os.MkdirTemp("", "understudy-bench-"); err != nil {
			return err
		}
		p.own = true
	}
	if p.program == "" {
		if p.program, err = os.Executable(); err != nil {
			return err
		}
	}
	ports, err := freePorts(2 * nodes)
	if err != nil {
		return err
	}
	for i := range nodes {
		p.redis = append(p.redis, loopback(ports[2*i]))
		p.members = append(p.members, fmt.Sprintf("%d=%s/%s", i+1, loopback(ports[2*i+1]), loopback(ports[2*i])))
	}
	for i := range nodes {
		if err := p.start(i); err != nil {
			return err
		}
	}
	return p.ready(ctx)
}

// freePorts returns unused ports of the loopback interface. They lie below those that
// systems give to outgoing connections: a node that is down for a while must find its port
// free again.
func freePorts(n int) (ports []int, err error) {
	const first, count = 10_000, 20_000
	for range 100 * n {
		if len(ports) == n {
			return ports, nil
		}
		port := first + rand.IntN(count)
		if isFree(port) && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	return nil, fmt.Errorf("found no %d free ports between %d and %d", n, first, first+count)
}

func isFree(port int) bool {
	l, err := net.Listen("tcp", loopback(port))
	return err == nil && l.Close() == nil
}

// dir is where node i keeps its data.
func (p *localCluster) dir(i int) string { return filepath.Join(p.data, strconv.Itoa(i+1)) }

// start runs node i, counted from zero, on the data it has.
func (p *localCluster) start(i int) error {
	return p.startWith(i, "--node", strconv.Itoa(i+1), "--cluster", "bench", "--members", strings.Join(p.members, ","))
}

// startWith is start with the flags that say which member it is.
func (p *localCluster) startWith(i int, member ...string) error {
	serve := []string{"serve", "--log-level", "error", "--data-dir", p.dir(i)}
	cmd := exec.Command(p.program, slices.Concat(serve, member, p.flags)...)
	if p.output != nil {
		cmd.Stdout = p.output
	}
	cmd.Stderr = p.errors
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "UNDERSTUDY_PASSWORD") || strings.HasPrefix(v, "UNDERSTUDY_SECRET")
	})
	cmd.Env = append(cmd.Env, "UNDERSTUDY_HTTP="+noHTTP) // no flag, which the first release would refuse
	if err := cmd.Start(); err != nil {
		return err
	}
	p.commands[i] = cmd
	return nil
}

// ready waits until every node answers a write.
func (p *localCluster) ready(ctx context.Context) error {
	const timeout = 30 * time.Second
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the cluster took no write within %v", timeout))
	defer cancel()
	for i := range p.redis {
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

// awaitLeaders waits until all nodes have caught up and each partition is led by its preferred
// node. After that no leader changes without a failure.
func (p *localCluster) awaitLeaders(ctx context.Context) error {
	const timeout = time.Minute
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the leaders were not on their preferred nodes within %v", timeout))
	defer cancel()
	c, err := p.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	w := observer{cluster: p, client: c}
	for ; ctx.Err() == nil; sleep(ctx, 50*time.Millisecond) {
		v, settled := w.views(ctx), true
		for i := range p.commands {
			settled = settled && v[i].CaughtUp
		}
		for partition, owners := range c.Map().Owners {
			settled = settled && v.leader(partition)+1 == int(owners[0])
		}
		if settled {
			return nil
		}
	}
	return context.Cause(ctx)
}

// answers reports whether node i runs a command.
func (p *localCluster) answers(ctx context.Context, i int, command ...[]byte) bool {
	c, err := dialRedis(ctx, p.redis[i], p.tls)
	if err != nil {
		return false
	}
	defer c.Close()
	return c.do(appendCommand(nil, command...), 1) == nil
}

// cpu returns the CPU time that the processes have used, where the system tells.
func (p *localCluster) cpu() (total time.Duration) {
	for i := range p.commands {
		total += p.cpuOf(i)
	}
	return total
}

// procTick is the unit of times in /proc: USER_HZ is 100 on every Linux port of Go.
const procTick = 10 * time.Millisecond

// cpuOf is [localCluster.cpu] of one node, zero if it does not run.
func (p *localCluster) cpuOf(i int) time.Duration {
	cmd := p.commands[i]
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

// stop kills all processes at once: what they acknowledged is on their disks, and the last
// of them would find no node to hand over to.
func (p *localCluster) stop() {
	for i := range p.commands {
		p.end(i, os.Kill)
	}
	if p.own {
		os.RemoveAll(p.data)
	}
}

// end sends a signal to node i, if it runs, and waits for its end.
func (p *localCluster) end(i int, s os.Signal) {
	cmd := p.commands[i]
	if cmd == nil {
		return
	}
	_ = cmd.Process.Signal(s) // it may have ended by itself
	_ = cmd.Wait()            // how it ended is its own affair
	p.commands[i] = nil
}

// freeze stops node i with its connections open, and waits until it stands still.
func (p *localCluster) freeze(i int) {
	process := p.commands[i].Process
	if process.Signal(syscall.SIGSTOP) == nil {
		_, _ = syscall.Wait4(process.Pid, nil, syscall.WUNTRACED, nil) // it stops either way
	}
}

// resident returns the memory that the process of a node occupies, in bytes, or zero if
// it does not run or the system does not tell.
func (p *localCluster) resident(i int) int64 { return p.procStatus(i, "VmRSS:") }

// procStatus returns a number of bytes from what Linux says about a process.
func (p *localCluster) procStatus(i int, field string) int64 {
	cmd := p.commands[i]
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

// written returns how many bytes the process of a node has written to disks since it
// was started, or zero.
func (p *localCluster) written(i int) int64 {
	cmd := p.commands[i]
	if cmd == nil {
		return 0
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", cmd.Process.Pid))
	if err != nil {
		return 0
	}
	_, rest, _ := bytes.Cut(text, []byte("\nwrite_bytes: "))
	number, _, _ := bytes.Cut(rest, []byte("\n"))
	n, _ := strconv.ParseInt(string(number), 10, 64) // zero if it is no number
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
	journal, err := sizeOfTree(filepath.Join(dir, "logs"))
	snapshots, err2 := sizeOfTree(filepath.Join(dir, "files"))
	f := footprint{Journal: journal, Snapshots: snapshots}
	logs, _ := filepath.Glob(filepath.Join(dir, "logs", "journal-*")) // the pattern is sound
	for _, log := range logs {
		_, digits, _ := strings.Cut(filepath.Base(log), "-")
		number, _ := strconv.Atoi(digits) // zero if it is none of ours
		f.Generation = max(f.Generation, number)
	}
	return f, errors.Join(err, err2)
}

func sizeOfTree(dir string) (bytes int64, err error) {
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
func (p *localCluster) writesSnapshot() bool {
	names, _ := fs.Glob(os.DirFS(p.data), "*/files/snapshot-*.tmp") // the pattern is sound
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

// dial connects a client with the nodes.
func (p *localCluster) dial(ctx context.Context) (*client.Client, error) {
	var addresses []string
	for _, m := range p.members {
		member, err := parseMember(m)
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, member.Address)
	}
	quiet := slog.New(slog.DiscardHandler)
	return client.New(ctx, client.Config{Addresses: addresses, TLS: p.tls, Log: quiet})
}
