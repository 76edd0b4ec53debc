package resp

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// A monitorList holds the connections that have sent MONITOR. It is safe for concurrent use.
type monitorList struct {
	mu    sync.Mutex              // for changes
	conns atomic.Pointer[[]*conn] // nil if there are none; replaced, never changed
}

// set adds a connection to the list or removes it.
func (l *monitorList) set(c *conn, listed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	conns := slices.DeleteFunc(slices.Clone(l.all()), func(other *conn) bool { return other == c })
	if listed {
		conns = append(conns, c)
	}
	if len(conns) == 0 {
		l.conns.Store(nil)
	} else {
		l.conns.Store(&conns)
	}
}

func (l *monitorList) all() []*conn {
	if conns := l.conns.Load(); conns != nil {
		return *conns
	}
	return nil
}

// MONITOR
func monitor(r *request) {
	c := r.conn
	if !c.monitoring.Swap(true) { // as in Redis, a second MONITOR gets no reply
		r.out.OK()
		c.queue.pushes.numberRequest(r)
		c.server.monitors.set(c, true)
	}
}

func (c *conn) stopMonitoring() {
	c.queue.pushes.mu.Lock() // a line that is being added must come before the next reply
	wasMonitor := c.monitoring.Swap(false)
	c.queue.pushes.mu.Unlock()
	if wasMonitor {
		c.server.monitors.set(c, false)
	}
}

// maxMonitoredBytes is about how much of one command is sent to a monitor, so that a large value neither delays its
// sender nor disconnects the monitor.
const maxMonitoredBytes = 256 << 10

// showToMonitors reports a command that the connection has accepted. Like Redis, it omits administrative commands.
// A transaction's commands are reported when they are queued.
func (c *conn) showToMonitors(spec *command, args [][]byte) {
	monitors := c.server.monitors.all()
	if len(monitors) == 0 || c.port == sentinelPort || spec.categories()&category.Admin != 0 {
		return
	}
	db := c.options.db
	if c.tx != nil {
		db = c.tx.db
	}
	line := monitorLine(db, c.remoteAddr(), redact(spec, args))
	for _, m := range monitors {
		if m != c || spec.Name != "reset" { // RESET ends monitoring
			m.push(line)
		}
	}
}

// monitorsScripts reports whether scripts should list their calls.
func (s *Server) monitorsScripts() bool {
	return len(s.monitors.all()) > 0 && s.config.Store.Map().Level >= store.StandaloneLevel
}

// showCalls reports the commands that a finished script has called.
// The list covers only the first 16 KiB of the calls.
func (l *monitorList) showCalls(script *store.Result) {
	for db, args := range script.ListedCalls() {
		line := monitorLine(db, "lua", args)
		for _, m := range l.all() {
			m.push(line)
		}
	}
}

func monitorLine(db uint8, client string, args [][]byte) push {
	now := time.Now()
	line := fmt.Appendf(nil, "+%d.%06d [%d %s]", now.Unix(), now.Nanosecond()/1000, db, client)
	for i, arg := range args {
		bytesLeft := maxMonitoredBytes - len(line)
		if bytesLeft <= 0 {
			line = appendEscaped(append(line, ' '), appendOmittedArguments(nil, len(args)-i))
			break
		}
		if len(arg) > bytesLeft {
			arg = appendShortened(nil, arg, bytesLeft)
		}
		line = appendEscaped(append(line, ' '), arg)
	}
	return push{kind: monitorPush, encoded: append(line, '\r', '\n')}
}

// appendEscaped appends an argument in the notation of redis-cli.
func appendEscaped(b, arg []byte) []byte {
	const special, escaped, digits = "\\\"\n\r\t\a\b", `\"nrtab`, "0123456789abcdef"
	b = append(b, '"')
	for _, c := range arg {
		if ' ' <= c && c <= '~' && c != '"' && c != '\\' {
			b = append(b, c)
		} else if i := strings.IndexByte(special, c); i >= 0 {
			b = append(b, '\\', escaped[i])
		} else {
			b = append(b, '\\', 'x', digits[c>>4], digits[c&15])
		}
	}
	return append(b, '"')
}

// appendShortened appends at most limit bytes of an argument, and the number of bytes that it omits.
func appendShortened(b, arg []byte, limit int) []byte {
	if len(arg) <= limit {
		return append(b, arg...)
	}
	return fmt.Appendf(append(b, arg[:limit]...), "... (%d more bytes)", len(arg)-limit)
}

func appendOmittedArguments(b []byte, n int) []byte {
	return fmt.Appendf(b, "... (%d more arguments)", n)
}

// redact returns the arguments of a command with possible passwords replaced.
func redact(spec *command, args [][]byte) [][]byte {
	var isSecret func(i int) bool
	switch spec.Name {
	case "auth":
		isSecret = func(i int) bool { return i > 0 }
	case "hello":
		isSecret = func(i int) bool {
			return i > 1 && (redis.EqualFold(args[i-1], "auth") || redis.EqualFold(args[i-2], "auth"))
		}
	case "acl|setuser", "acl|getuser", "acl|deluser":
		isSecret = func(i int) bool { return i > 1 }
	case "config|set":
		isSecret = func(i int) bool { return i > 2 && isOneOf(args[i-1], "requirepass", "masterauth", "masteruser") }
	default:
		return args
	}
	shown := slices.Clone(args)
	for i := range shown {
		if isSecret(i) {
			shown[i] = []byte("(redacted)")
		}
	}
	return shown
}
