package bench

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/ring"
)

// A target is a server or cluster that is measured. Facts about it are queried through the Redis protocol, so that
// Understudy and other servers are measured alike.
type target struct {
	facts
	addresses []string
	replicas  []string // the addresses of its replica ports, if they are known
	tls       *tls.Config
	password  []byte
	cluster   *processes.Cluster // nil unless the benchmark has started it as an Understudy cluster
	rival     *Rival             // nil for a server that speaks the Redis protocol
	stop      func()             // nil unless it was started for the benchmark

	sharded   bool              // it supports CLUSTER NODES
	forwards  bool              // any node answers for any key
	processes []*processes.Conn // for INFO: a connection to each process that answers it
	pids      []int             // the ID of each of these processes, if the benchmark has started them
	used      []float64         // each process's CPU seconds at the last call of activity

	benchmarkValueBytes int // the size of the values that redis-benchmark has filled it with, or zero
	hasIdleKeys         bool
}

// facts are the properties of a target that decide whether a comparison is fair. A zero value means unknown.
type facts struct {
	Name       string `json:"name"`
	Version    string `json:"version,omitempty"`
	Processes  int    `json:"processes,omitempty"` // the processes whose CPU time is counted
	Partitions int    `json:"partitions,omitempty"`
	Copies     int    `json:"copies,omitempty"` // the number of copies of each key
	// Sync is the setting appendfsync, or "off" without a log.
	Sync string `json:"appendfsync,omitempty"`
	// Majority is true if a write is acknowledged only after a majority of the copies have it.
	Majority bool `json:"waitsForMajority"`
	Local    bool `json:"onThisMachine"`
}

// inspect queries the target's version and configuration. Facts that the target refuses to report stay unknown.
func (t *target) inspect(ctx context.Context) error {
	c, err := processes.DialAs(ctx, t.addresses[0], t.tls, t.password)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Do(processes.AppendCommand(nil, []byte("GET"), keyNumber(0)), 1); err != nil && strings.Contains(err.Error(), "NOAUTH") {
		return fmt.Errorf("%w: see --password-file and --against-password-file", err)
	} else if err != nil && !errors.Is(err, processes.ErrRefused) {
		return err
	}
	info, err := c.Ask("INFO")
	if err != nil && !errors.Is(err, processes.ErrRefused) {
		return err
	}
	here, there := c.LocalAddr().(*net.TCPAddr).IP, c.RemoteAddr().(*net.TCPAddr).IP
	name := cmp.Or(processes.InfoField(info, "server_name"), "redis")
	if version := processes.InfoField(info, name+"_version"); version != "" {
		t.Version = terminal.Printable(name + " " + version)
	}
	t.Local, t.Majority = there.IsLoopback() || there.Equal(here), name == "understudy"
	t.sharded = processes.InfoField(info, "cluster_enabled") == "1"
	isStrict := processes.InfoField(info, "understudy_cluster_mode") == "strict"
	t.forwards = (t.Majority && !isStrict) || !t.sharded
	if n, err := strconv.Atoi(processes.InfoField(info, "connected_slaves")); err == nil && !t.Majority {
		t.Copies = 1 + n
	}
	if processes.InfoField(info, "aof_enabled") == "0" {
		t.Sync = "off"
	} else if sync, err := c.Ask("CONFIG GET appendfsync"); err == nil {
		t.Sync = terminal.Printable(sync)
	}
	return nil
}

// watch opens a connection to each of the target's processes, which lasts until ctx ends. If any process does not
// report its CPU time, none is watched, because a partial sum would be mistaken for the total.
func (t *target) watch(ctx context.Context) {
	addresses := t.addresses
	if t.sharded {
		nodes, err := t.clusterNodes(ctx)
		if err != nil {
			return
		}
		addresses = nodes.addresses
	}
	var watched []*processes.Conn
	var pids []int
	seen := map[[2]string]bool{}
	for _, address := range addresses {
		c, err := processes.DialAs(ctx, address, t.tls, t.password)
		if err != nil {
			return
		}
		info, _ := c.Ask("INFO")
		if processes.InfoField(info, "used_cpu_user") == "" {
			return
		}
		host, _, _ := net.SplitHostPort(address)
		if id := [2]string{host, processes.InfoField(info, "process_id")}; !seen[id] { // the nodes of dev share a process
			seen[id] = true
			watched = append(watched, c)
			if pid, err := strconv.Atoi(id[1]); err == nil && t.stop != nil {
				pids = append(pids, pid)
			}
		}
	}
	t.processes, t.pids, t.Processes = watched, pids, len(watched)
}

// written returns how many bytes each process has written to the disk, including its exited child processes.
func (t *target) written() (bytes []int64) {
	for _, pid := range t.pids {
		bytes = append(bytes, processes.Written(pid))
	}
	return bytes
}

// activity returns the CPU seconds that the target has used, including its exited child processes. It also reports
// whether the target is rewriting its log or writing a snapshot.
func (t *target) activity() (cpu float64, background bool, err error) {
	if t.rival != nil {
		t.used, cpu = t.rival.cpu()
		return cpu, false, nil
	}
	t.used = make([]float64, len(t.processes))
	for i, c := range t.processes {
		persistence, err := c.Ask("INFO persistence") // asked first, so that INFO cpu includes a child that has just exited
		if err != nil {
			return 0, false, err
		}
		for _, name := range []string{"aof_rewrite_in_progress", "aof_rewrite_scheduled", "rdb_bgsave_in_progress"} {
			background = background || processes.InfoField(persistence, name) == "1"
		}
		info, err := c.Ask("INFO cpu")
		if err != nil {
			return 0, false, err
		}
		for _, name := range []string{"used_cpu_user", "used_cpu_sys", "used_cpu_user_children", "used_cpu_sys_children"} {
			used, _ := time.ParseDuration(processes.InfoField(info, name) + "s") // zero if it is absent
			cpu += used.Seconds()
			t.used[i] += used.Seconds()
		}
	}
	return cpu, background || (t.cluster != nil && writesSnapshot(t.cluster)), nil
}

// A target is idle when each process uses less than idleShare of a core for idleWindow. The window is longer than the
// 100 ms interval at which Redis decides whether to rewrite its log.
const (
	idleWindow  = 110 * time.Millisecond
	idleShare   = 0.1
	idleTimeout = 5 * time.Second
)

// awaitIdle waits until the target has finished its background work, and reports whether that happened within the
// timeout. It also returns the target's total CPU seconds.
func (t *target) awaitIdle(ctx context.Context, timeout time.Duration) (cpu float64, idle bool, err error) {
	if t.hasIdleKeys && t.cluster != nil {
		sleep(ctx, idleCompactionDelay)
	}
	cpu, _, err = t.activity()
	for end := time.Now().Add(timeout); err == nil && time.Now().Before(end); {
		sleep(ctx, idleWindow)
		before, background := cpu, false
		cpu, background, err = t.activity()
		if !background && cpu-before <= idleShare*idleWindow.Seconds()*float64(len(t.used)) {
			return cpu, true, err
		}
	}
	return cpu, false, err
}

// slotOwners is the reply to CLUSTER NODES.
type slotOwners struct {
	addresses []string // the nodes that are up
	leaders   [ring.Slots]string
}

// clusterNodes sends CLUSTER NODES on a separate connection, because that command makes a connection receive MOVED
// replies afterwards.
func (t *target) clusterNodes(ctx context.Context) (*slotOwners, error) {
	if t.cluster != nil {
		return ownersOf(ctx, t.cluster)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := processes.DialAs(ctx, t.addresses[0], t.tls, t.password)
	if err != nil {
		return nil, err
	}
	text, err := c.Ask("CLUSTER NODES")
	if err != nil {
		return nil, err
	}
	return parseClusterNodes(text, t.addresses[0])
}

// ownersOf returns what CLUSTER NODES reports in strict mode. In the default mode, that command names only one master.
func ownersOf(ctx context.Context, cluster *processes.Cluster) (*slotOwners, error) {
	c, err := cluster.Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	w := observer{cluster: cluster, client: c}
	nodes, v, m := &slotOwners{}, w.views(ctx), c.Map()
	for _, i := range slices.Sorted(maps.Keys(v)) {
		nodes.addresses = append(nodes.addresses, cluster.Redis[i])
	}
	for p := range m.Partitions() {
		leader := v.leader(p)
		for first, last := m.SlotsOf(p); leader >= 0 && first <= last; first++ {
			nodes.leaders[first] = cluster.Redis[leader]
		}
	}
	return nodes, nil
}

// parseClusterNodes parses the reply to CLUSTER NODES from the node at the address asked.
func parseClusterNodes(text, asked string) (*slotOwners, error) {
	nodes := &slotOwners{}
	for line := range strings.Lines(text) {
		words := strings.Fields(terminal.Printable(strings.TrimSpace(line)))
		if len(words) < 8 || !strings.Contains(words[1], ":") {
			return nil, fmt.Errorf("CLUSTER NODES: invalid line %.200q", line)
		}
		if words[7] != "connected" {
			continue
		}
		address, _, _ := strings.Cut(words[1], "@")
		if strings.Contains(words[2], "myself") {
			address = asked
		} else if ip, port, ok := strings.CutLast(address, ":"); ok {
			host, _, _ := net.SplitHostPort(asked)
			address = net.JoinHostPort(cmp.Or(ip, host), port)
		}
		nodes.addresses = append(nodes.addresses, address)
		for _, slots := range words[8:] {
			from, to, _ := strings.Cut(slots, "-")
			first, err1 := strconv.Atoi(from)
			last, err2 := strconv.Atoi(cmp.Or(to, from))
			if err1 != nil || err2 != nil || last >= ring.Slots {
				return nil, fmt.Errorf("CLUSTER NODES: invalid slot range %.200q", slots)
			}
			for slot := first; slot <= last; slot++ {
				nodes.leaders[slot] = address
			}
		}
	}
	return nodes, nil
}

// leaderRoutes divides the keys numbered 0 to keys-1 by their leader, and returns a route for each leader.
func (t *target) leaderRoutes(ctx context.Context, keys int) (routes []route, err error) {
	nodes, err := t.clusterNodes(ctx)
	if err != nil {
		return nil, err
	}
	var key []byte
	for n := range keys {
		key = appendKey(key[:0], n)
		leader := nodes.leaders[ring.Slot(key)]
		if leader == "" {
			return nil, fmt.Errorf("no node leads %s", key)
		}
		i := slices.IndexFunc(routes, func(r route) bool { return r.address == leader })
		if i < 0 {
			i, routes = len(routes), append(routes, route{address: leader})
		}
		routes[i].keys = append(routes[i].keys, n)
	}
	return routes, nil
}

// follower returns the node that comes after a leader, which is a follower if all nodes hold all partitions.
func (t *target) follower(leader string) string {
	return t.addresses[(slices.Index(t.addresses, leader)+1)%len(t.addresses)]
}

// flush deletes all keys of a target that was started for the benchmark, except for its idle keys.
func (t *target) flush(ctx context.Context) error {
	if t.stop == nil {
		return errors.New("only a server that the benchmark has started may be emptied")
	}
	c, err := processes.DialAs(ctx, t.addresses[0], t.tls, t.password)
	if err != nil {
		return err
	}
	defer c.Close()
	t.benchmarkValueBytes = 0
	if err := c.Do(commandOf("FLUSHDB"), 1); err != nil {
		return err
	}
	_, _, err = t.awaitIdle(ctx, idleTimeout)
	return err
}

// delete deletes keys. If the target does not forward commands, they must be in the slot of key:0.
func (t *target) delete(ctx context.Context, keys []string) error {
	address := t.addresses[0]
	if !t.forwards {
		routes, err := t.leaderRoutes(ctx, 1)
		if err != nil {
			return err
		}
		address = routes[0].address
	}
	c, err := processes.DialAs(ctx, address, t.tls, t.password)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Ask("DEL " + strings.Join(keys, " "))
	return err
}

// fill writes each key of a workload.
func (t *target) fill(ctx context.Context, w workload, progress func(int)) error {
	if t.rival != nil {
		return t.rival.fill(ctx, w, progress)
	}
	writer := keyWriter{addresses: t.addresses, keys: w.Keys, valueBytes: w.ValueBytes, tls: t.tls, password: t.password}
	if t.forwards {
		return writer.write(ctx, w.Keys, progress)
	}
	routes, err := t.leaderRoutes(ctx, w.Keys)
	if err != nil {
		return err
	}
	for _, r := range routes {
		writer.addresses, writer.numbers, writer.keys = []string{r.address}, r.keys, len(r.keys)
		if err := writer.write(ctx, len(r.keys), progress); err != nil {
			return err
		}
	}
	return nil
}
