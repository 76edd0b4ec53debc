package resp

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"regexp"
	"runtime"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/kv/wire"
)

// INFO [section [section ...]]
//
// It is a barrier, so it can wait for the partitions.
func info(r *request) { r.out.Verbatim(r.conn.infoReport(r.args[1:])) }

func (c *conn) infoReport(sections [][]byte) string {
	var b strings.Builder
	for _, section := range infoSections {
		if !wanted(sections, section.name) {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString("# " + section.title + "\r\n")
		if section.name == "replication" {
			if special, isSpecial := c.specialReplication(sections); isSpecial {
				c.writeReplication(&b, special)
				continue
			}
		}
		section.write(&b, c)
	}
	return b.String()
}

// measuredField matches the lines of INFO that describe the real process or machine.
var measuredField = regexp.MustCompile(`(?m)^((?:process_id|os|used_|mem_fragmentation|total_system|allocator_)\w*):[^\r]*`)

// scriptInfo returns the report for a script. It enters the log, so a simulation must get the same bytes in every run.
func (c *conn) scriptInfo(sections [][]byte) string {
	report := c.infoReport(sections)
	if c.server.config.Simulated {
		return measuredField.ReplaceAllString(report, "$1:0")
	}
	return report
}

// infoSections lists the sections of INFO in order.
var infoSections = []struct {
	name, title string
	write       func(b *strings.Builder, c *conn)
}{
	{"server", "Server", infoServer},
	{"clients", "Clients", infoClients},
	{"memory", "Memory", infoMemory},
	{"persistence", "Persistence", infoPersistence},
	{"stats", "Stats", infoStats},
	{"replication", "Replication", infoReplication},
	{"cpu", "CPU", infoCPU},
	{"commandstats", "Commandstats", infoCommandStats},
	{"errorstats", "Errorstats", infoErrorStats},
	{"cluster", "Cluster", infoCluster},
	{"keyspace", "Keyspace", infoKeyspace},
}

// infoTimeout is how long INFO waits for partitions to count their keys. Libraries
// ask for INFO before they do anything else, so one partition without a leader must
// not hold them up for long.
const infoTimeout = 500 * time.Millisecond

// wanted reports whether a section is requested, either by name or as part of all sections.
func wanted(asked [][]byte, name string) bool {
	isDefault := name != "commandstats"
	return (len(asked) == 0 && isDefault) || slices.ContainsFunc(asked, func(arg []byte) bool {
		return isOneOf(arg, name, "all", "everything") || (isDefault && isOneOf(arg, "default"))
	})
}

// infoKeyspace counts the keys of each database. It writes nothing if a partition does not answer.
func infoKeyspace(b *strings.Builder, c *conn) {
	m := c.server.config.Store.Map()
	ops := sizeOps(m.Level)
	var calls []*router.Call
	for _, p := range c.shard(m).countedPartitions(m) {
		calls = append(calls, &router.Call{Ops: ops, Partition: p, Timeout: infoTimeout})
	}
	if len(calls) == 0 || !c.awaitAll(calls) || slices.ContainsFunc(calls, func(call *router.Call) bool { return call.Err != nil }) {
		return
	}
	for db := range ops {
		if keys, expiring := countKeys(calls, db); keys > 0 {
			fmt.Fprintf(b, "db%d:keys=%d,expires=%d,avg_ttl=0\r\n", db, keys, expiring)
		}
	}
}

func infoServer(b *strings.Builder, c *conn) {
	s := c.server
	uptime := int64(time.Since(s.started).Seconds())
	_, port, _ := net.SplitHostPort(c.socket.LocalAddr().String())
	fmt.Fprintf(b, "redis_version:%s\r\n", redisVersion)
	fmt.Fprintf(b, "redis_mode:%s\r\n", c.mode())
	fmt.Fprintf(b, "server_name:understudy\r\n")
	fmt.Fprintf(b, "understudy_version:%s\r\n", s.config.Version)
	fmt.Fprintf(b, "os:%s %s\r\n", runtime.GOOS, runtime.GOARCH)
	fmt.Fprintf(b, "arch_bits:%d\r\n", 32<<(^uint(0)>>63))
	fmt.Fprintf(b, "process_id:%d\r\n", os.Getpid())
	fmt.Fprintf(b, "run_id:%s\r\n", c.serverName())
	fmt.Fprintf(b, "tcp_port:%s\r\n", port)
	fmt.Fprintf(b, "uptime_in_seconds:%d\r\n", uptime)
	fmt.Fprintf(b, "uptime_in_days:%d\r\n", uptime/(24*60*60))
}

func infoClients(b *strings.Builder, c *conn) {
	fmt.Fprintf(b, "connected_clients:%d\r\n", c.server.Stats().Connections)
	fmt.Fprintf(b, "maxclients:%d\r\n", c.server.clientLimits.maxConnections.Load())
	fmt.Fprintf(b, "blocked_clients:%d\r\n", c.server.blocked.Load())
	fmt.Fprintf(b, "pubsub_clients:%d\r\n", c.server.subscribers.Load())
	fmt.Fprintf(b, "tracking_clients:%d\r\n", c.server.trackers.Load())
}

// infoPersistence reports whether the node is loading. Libraries wait until it has finished.
func infoPersistence(b *strings.Builder, c *conn) {
	loading := 0
	if c.server.config.Loading() {
		loading = 1
	}
	fmt.Fprintf(b, "loading:%d\r\n", loading)
	fmt.Fprintf(b, "rdb_changes_since_last_save:0\r\n") // every write is on disk
	fmt.Fprintf(b, "rdb_bgsave_in_progress:0\r\n")
	fmt.Fprintf(b, "rdb_last_save_time:%d\r\n", c.server.lastSave())
	fmt.Fprintf(b, "aof_enabled:1\r\n")
	fmt.Fprintf(b, "aof_rewrite_in_progress:0\r\n")
	status := c.server.diskStatus()
	for _, name := range []string{"rdb_last_bgsave_status", "aof_last_bgrewrite_status", "aof_last_write_status"} {
		fmt.Fprintf(b, "%s:%s\r\n", name, status)
	}
}

// lastSave returns the Unix time of the last backup. Like Redis, it begins with the time of the start.
func (s *Server) lastSave() int64 {
	return cmp.Or(int64(s.config.Store.Map().LastBackup), s.started.Unix())
}

// diskStatus returns "err" while the node's disk is full or does not respond, and otherwise "ok".
func (s *Server) diskStatus() string {
	if s.config.Directory == nil {
		return "ok"
	}
	ctx, cancel := context.WithTimeout(context.Background(), infoTimeout)
	defer cancel()
	node, _ := s.config.Directory.Status(ctx, actors.NodeID(s.config.Self)) // a busy node is no failure of its disk
	if node.Stuck || node.Disk.State >= wire.DiskFull {
		return "err"
	}
	return "ok"
}

func infoStats(b *strings.Builder, c *conn) {
	s := c.server
	fmt.Fprintf(b, "total_connections_received:%d\r\n", s.accepted.sinceReset())
	fmt.Fprintf(b, "total_commands_processed:%d\r\n", s.commands.sinceReset())
	infoRates(b, s)
	fmt.Fprintf(b, "total_net_input_bytes:%d\r\n", s.received.sinceReset())
	fmt.Fprintf(b, "total_net_output_bytes:%d\r\n", s.sent.sinceReset())
	fmt.Fprintf(b, "rejected_connections:%d\r\n", s.rejected.sinceReset())
	evicted := s.evictedKeys()
	fmt.Fprintf(b, "evicted_keys:%d\r\n", evicted-min(evicted, s.settings.evictedAtReset.Load()))
	fmt.Fprintf(b, "total_direct_reads:%d\r\n", s.directReads.sinceReset())
	fmt.Fprintf(b, "keyspace_hits:%d\r\n", s.hits.sinceReset())
	fmt.Fprintf(b, "keyspace_misses:%d\r\n", s.misses.sinceReset())
	unread := s.closes[unreadMessages].sinceReset() + s.closes[unreadReplies].sinceReset()
	fmt.Fprintf(b, "client_output_buffer_limit_disconnections:%d\r\n", unread)
	fmt.Fprintf(b, "evicted_clients:%d\r\n", s.closes[memoryNeeded].sinceReset())
	infoTotals(b, c)
	infoHub(b, c)
}

func infoCluster(b *strings.Builder, c *conn) {
	enabled := 1
	if c.hidesCluster() {
		enabled = 0
	}
	fmt.Fprintf(b, "cluster_enabled:%d\r\n", enabled)
	if c.isStrict() {
		fmt.Fprintf(b, "understudy_cluster_mode:strict\r\n")
	}
}

// infoMemory reports as used what the memory limit counts, because tools compare the two. The other figures describe the process.
func infoMemory(b *strings.Builder, c *conn) {
	heap := heapInUse()
	used := heap
	if data := c.server.config.DataBytes; data != nil {
		used = max(data(), 1) // tools divide by it
	}
	fmt.Fprintf(b, "used_memory:%d\r\n", used)
	fmt.Fprintf(b, "used_memory_human:%s\r\n", humanBytes(used))
	if peak := procKiB("/proc/self/status", "VmHWM:") << 10; peak > 0 { // Go does not record the peak of its heap
		peak = max(peak, used)
		fmt.Fprintf(b, "used_memory_peak:%d\r\n", peak)
		fmt.Fprintf(b, "used_memory_peak_human:%s\r\n", humanBytes(peak))
		fmt.Fprintf(b, "used_memory_peak_perc:%.2f%%\r\n", 100*float64(used)/float64(peak))
	}
	c.server.scripts.describe(b)
	if libraries := c.server.config.LibraryBytes; libraries != nil {
		fmt.Fprintf(b, "used_memory_functions:%d\r\n", libraries())
	}
	if data := c.server.config.DataBytes; data != nil {
		fmt.Fprintf(b, "used_memory_dataset:%d\r\n", data())
	}
	if rss := procKiB("/proc/self/status", "VmRSS:") << 10; rss > 0 {
		fmt.Fprintf(b, "used_memory_rss:%d\r\n", rss)
		fmt.Fprintf(b, "used_memory_rss_human:%s\r\n", humanBytes(rss))
		fmt.Fprintf(b, "mem_fragmentation_ratio:%.2f\r\n", float64(rss)/float64(max(heap, 1)))
	}
	if total := procKiB("/proc/meminfo", "MemTotal:") << 10; total > 0 {
		fmt.Fprintf(b, "total_system_memory:%d\r\n", total)
		fmt.Fprintf(b, "total_system_memory_human:%s\r\n", humanBytes(total))
	}
	fmt.Fprintf(b, "maxmemory:%d\r\n", c.server.config.MaxMemory)
	fmt.Fprintf(b, "maxmemory_human:%s\r\n", humanBytes(uint64(c.server.config.MaxMemory)))
	fmt.Fprintf(b, "maxmemory_policy:%v\r\n", c.readPolicy())
	fmt.Fprintf(b, "allocator_allocated:%d\r\n", heap)
	fmt.Fprintf(b, "mem_allocator:go\r\n")
}

// heapInUse returns the size of all heap objects, including garbage that has not been collected yet.
func heapInUse() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// procKiB returns a number from a file in Linux's /proc, or zero on other systems.
func procKiB(file, name string) uint64 {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0
	}
	_, rest, _ := bytes.Cut(text, []byte(name))
	fields := bytes.Fields(rest[:min(len(rest), parser.MaxHeaderBytes)])
	if len(fields) == 0 {
		return 0
	}
	n, _ := strconv.ParseUint(string(fields[0]), 10, 64)
	return n
}

// humanBytes formats a number of bytes as Redis does.
func humanBytes(n uint64) string {
	if n < 1<<10 {
		return fmt.Sprintf("%dB", n)
	}
	size, unit := float64(n)/(1<<10), 0
	for ; size >= 1<<10 && unit < len("KMGT")-1; unit++ {
		size /= 1 << 10
	}
	return fmt.Sprintf("%.2f%c", size, "KMGT"[unit])
}

func infoCPU(b *strings.Builder, _ *conn) {
	var used syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &used) != nil {
		return
	}
	fmt.Fprintf(b, "used_cpu_sys:%d.%06d\r\n", used.Stime.Sec, used.Stime.Usec)
	fmt.Fprintf(b, "used_cpu_user:%d.%06d\r\n", used.Utime.Sec, used.Utime.Usec)
	fmt.Fprintf(b, "used_cpu_sys_children:0.000000\r\nused_cpu_user_children:0.000000\r\n") // a node never forks
}

// emptyList answers tools that ask for logs that are not kept.
func emptyList(r *request) { r.out.Array(0) }

// TIME
func timeOfDay(r *request) {
	now := time.Now()
	writeTexts(&r.out, strconv.FormatInt(now.Unix(), 10), strconv.Itoa(now.Nanosecond()/1000))
}

// MEMORY STATS
func memoryStats(r *request) {
	r.out.Map(1)
	r.out.Text("total.allocated")
	r.out.Integer(int64(heapInUse()))
}
