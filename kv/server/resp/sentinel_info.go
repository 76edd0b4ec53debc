package resp

import (
	"fmt"
	"maps"
	"strings"

	"github.com/understudy-kv/understudy/kv/pubsub"
)

// sentinelCounters count what the Sentinel port has done. Its clients may have no login, so they learn nothing about the
// other ports.
type sentinelCounters struct{ accepted, rejected, commands counter }

// ROLE at the Sentinel port
func sentinelRole(r *request) {
	r.out.Array(2)
	r.out.Text("sentinel")
	writeTexts(&r.out, r.conn.server.config.Store.Map().Settings.MasterNames()...)
}

// INFO [section [section ...]] at the Sentinel port
func sentinelInfo(r *request) {
	var b strings.Builder
	for _, section := range []struct {
		title string
		write func(*strings.Builder, *conn)
	}{
		{"Server", infoServer}, {"Clients", infoSentinelClients}, {"Stats", infoSentinelStats}, {"CPU", infoCPU}, {"Sentinel", infoSentinel},
	} {
		if !wanted(r.args[1:], strings.ToLower(section.title)) {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString("# " + section.title + "\r\n")
		section.write(&b, r.conn)
	}
	r.out.Text(b.String()) // Sentinel sends a bulk string even in RESP3
}

func infoSentinelClients(b *strings.Builder, c *conn) {
	fmt.Fprintf(b, "connected_clients:%d\r\n", len(c.findVisible(func(*conn) bool { return true })))
	fmt.Fprintf(b, "maxclients:%d\r\n", c.server.clientLimits.maxConnections.Load())
	fmt.Fprintf(b, "blocked_clients:0\r\n")
	fmt.Fprintf(b, "tracking_clients:0\r\n")
}

func infoSentinelStats(b *strings.Builder, c *conn) {
	counters := &c.server.sentinelCounters
	fmt.Fprintf(b, "total_connections_received:%d\r\n", counters.accepted.Load())
	fmt.Fprintf(b, "total_commands_processed:%d\r\n", counters.commands.Load())
	fmt.Fprintf(b, "rejected_connections:%d\r\n", counters.rejected.Load())
	channels, patterns := map[string]struct{}{}, map[string]struct{}{}
	for _, subscriber := range c.server.eventSubscribers() {
		s := &subscriber.subscriptions
		s.mu.Lock()
		maps.Copy(channels, s.names[pubsub.Channel])
		maps.Copy(patterns, s.names[pubsub.Pattern])
		s.mu.Unlock()
	}
	fmt.Fprintf(b, "pubsub_channels:%d\r\n", len(channels))
	fmt.Fprintf(b, "pubsub_patterns:%d\r\n", len(patterns))
}

func infoSentinel(b *strings.Builder, c *conn) {
	v := c.server.sentinel.resolve()
	names := v.Settings.MasterNames()
	if v.Master.ID == 0 {
		names = nil
	}
	fmt.Fprintf(b, "sentinel_masters:%d\r\n", len(names))
	// A node has no TILT mode, runs no scripts and simulates no failures.
	b.WriteString("sentinel_tilt:0\r\nsentinel_tilt_since_seconds:-1\r\nsentinel_running_scripts:0\r\n")
	b.WriteString("sentinel_scripts_queue_length:0\r\nsentinel_simulate_failure_flags:0\r\n")
	status := [...]string{up: "ok", subjectivelyDown: "sdown", objectivelyDown: "odown"}[v.masterInstance().health]
	host, port := c.endpoint(v.Master.ID, v.Master.Standalone)
	for i, name := range names {
		fmt.Fprintf(b, "master%d:name=%s,status=%s,address=%s:%s,slaves=%d,sentinels=%d\r\n",
			i, name, status, host, port, v.countReplicas(), len(v.otherSentinels(c.port))+1)
	}
}
