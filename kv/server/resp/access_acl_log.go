package resp

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/redis"
)

// A denialLog holds the commands and logins that this node has denied recently, for ACL LOG.
type denialLog struct {
	mu      sync.Mutex
	entries []denialEntry // the newest last
	nextID  int64
	total   uint64
}

// A denialEvent is what equal denials have in common.
type denialEvent struct{ reason, context, object, user string }

type denialEntry struct {
	denialEvent
	id, count        int64
	created, updated time.Time
	client           string // as in CLIENT LIST
}

// Where a command was denied.
const (
	atTopLevel = "toplevel"
	inMulti    = "multi"
	inScript   = "lua"
)

const (
	// A denial is counted in an equal entry if that is among the latest groupedEntries, and not older than groupedTime.
	groupedEntries = 10
	groupedTime    = time.Minute
	// maxDenialEntries limits the setting acllog-max-len.
	maxDenialEntries = 1 << 14
	maxLoggedBytes   = 1 << 10 // the limit for a name, key or channel
)

func (c *conn) logDenial(d acl.Denial, context string) {
	c.logEvent(denialEvent{d.Reason.String(), context, d.Object, c.userName()})
}

func (c *conn) logFailedLogin(name []byte) {
	c.logEvent(denialEvent{"auth", atTopLevel, "AUTH", string(name)})
}

// logEvent may be called by any goroutine.
func (c *conn) logEvent(e denialEvent) {
	c.server.logEvent(e, strings.TrimSuffix(c.infoLine(time.Now()), "\n"))
}

// LogDenial adds an entry to ACL LOG for a Go client at the peer port.
func (s *Server) LogDenial(reason, context, object, user, address string) {
	s.logEvent(denialEvent{reason, context, object, user}, "id=0 addr="+address+" lib-name=understudy")
}

func (s *Server) logEvent(e denialEvent, client string) {
	shorten := func(text string) string { return strings.Clone(text[:min(len(text), maxLoggedBytes)]) }
	e.object, e.user = shorten(e.object), shorten(e.user)
	settings, now := s.settings.all(), time.Now()
	limit, _ := strconv.Atoi(settings[slices.IndexFunc(settings, func(s setting) bool { return s.name == "acllog-max-len" })].value)
	s.denials.add(e, client, now, min(max(limit, 0), maxDenialEntries))
}

func (l *denialLog) add(e denialEvent, client string, now time.Time, limit int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total++
	entry := denialEntry{denialEvent: e, id: l.nextID, created: now}
	recent := max(len(l.entries)-groupedEntries, 0)
	equal := func(old denialEntry) bool { return old.denialEvent == e && now.Sub(old.updated) <= groupedTime }
	if i := slices.IndexFunc(l.entries[recent:], equal); i >= 0 {
		entry = l.entries[recent+i]
		l.entries = slices.Delete(l.entries, recent+i, recent+i+1)
	} else {
		l.nextID++
	}
	entry.count, entry.updated, entry.client = entry.count+1, now, client
	l.entries = append(l.entries, entry)
	l.entries = l.entries[max(len(l.entries)-limit, 0):]
}

// count returns how many denials there have been since the server started.
func (l *denialLog) count() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// ACL LOG [count | RESET]
func aclLog(r *request) {
	l, count, ok := &r.conn.server.denials, int64(10), true
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(r.args) > 2 {
		count, ok = redis.ParseInt(r.args[2])
	}
	switch {
	case len(r.args) > 3:
		r.fail(r.subcommandSyntaxError())
	case len(r.args) == 3 && redis.EqualFold(r.args[2], "reset"):
		l.entries = nil
		r.out.OK()
	case !ok:
		r.fail(redis.NotAnInteger)
	default:
		shown := int(min(max(count, 0), int64(len(l.entries))))
		r.out.Array(shown)
		for _, entry := range slices.Backward(l.entries[len(l.entries)-shown:]) {
			r.encodeDenial(entry)
		}
	}
}

func (r *request) encodeDenial(e denialEntry) {
	w := &r.out
	w.Map(10)
	w.Text("count")
	w.Integer(e.count)
	for _, text := range []string{"reason", e.reason, "context", e.context, "object", e.object, "username", e.user, "age-seconds"} {
		w.Text(text)
	}
	w.Double(float64(time.Since(e.updated).Milliseconds()) / 1000)
	w.Text("client-info")
	w.Text(e.client)
	w.Text("entry-id")
	w.Integer(e.id)
	w.Text("timestamp-created")
	w.Integer(e.created.UnixMilli())
	w.Text("timestamp-last-updated")
	w.Integer(e.updated.UnixMilli())
}
