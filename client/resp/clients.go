package resp

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/ring"
)

// RESET
func reset(r *request) {
	c := r.conn
	c.endTransaction()
	c.options = clientOptions{}
	c.setInfo(func(a *connInfo) { a.name, a.resp3 = "", false })
	r.out.resp3 = false
	if c.server.config.Password != nil {
		c.requireLogin()
	}
	r.out.status("RESET")
}

// QUIT
func quit(r *request) {
	r.out.ok()
	r.closeAfter = true
}

// PING [message]
func ping(r *request) {
	switch n := len(r.args); {
	case n <= 2 && r.conn.server.config.Loading():
		r.fail(stillLoading)
	case n == 1:
		r.out.status("PONG")
	case n == 2:
		r.out.bulk(r.args[1])
	default:
		r.fail("ERR wrong number of arguments for 'ping' command")
	}
}

// ECHO message
func echo(r *request) { r.out.bulk(r.args[1]) }

// SELECT index
func selectDB(r *request) {
	switch n, ok := parseInt(r.args[1]); {
	case !ok:
		r.fail(notAnInteger)
	case n != 0:
		r.fail("ERR SELECT is not allowed in cluster mode")
	default:
		r.out.ok()
	}
}

// READONLY: reads may go to replicas. Here any node answers, so nothing is sent
// elsewhere.
func readOnly(r *request) {
	r.conn.options.readonly = true
	r.out.ok()
}

// READWRITE
func readWrite(r *request) {
	r.conn.options.readonly = false
	r.out.ok()
}

// ASKING: the next command is meant for this node.
func asking(r *request) {
	r.conn.options.asking = true
	r.out.ok()
}

// WAIT numreplicas timeout
//
// What was answered before is on a majority of its replicas, so there is nothing to
// wait for.
func wait(r *request) {
	_, okCount := parseInt(r.args[1])
	timeout, okTimeout := parseInt(r.args[2])
	switch {
	case !okCount:
		r.fail(notAnInteger)
	case !okTimeout:
		r.fail("ERR timeout is not an integer or out of range")
	case timeout < 0:
		r.fail("ERR timeout is negative")
	default:
		r.out.integer(int64(r.conn.ackedReplicas()))
	}
}

// ackedReplicas returns how many replicas beside the leader have each acknowledged write.
func (c *conn) ackedReplicas() int {
	m := c.server.config.Store.Map()
	if m.Partitions() == 0 {
		return 0
	}
	least := len(m.Owners[0])
	for _, o := range m.Owners {
		least = min(least, len(o))
	}
	for _, move := range m.Moves { // the group may be there already
		if move.Partition != ring.Directory {
			least = min(least, len(move.To))
		}
	}
	return least / 2
}

// setInfo changes what CLIENT LIST shows of a client.
func (c *conn) setInfo(change func(*connInfo)) {
	c.info.Lock()
	defer c.info.Unlock()
	change(&c.info)
}

// checkName returns the error if a client cannot have a name.
func checkName(name []byte) string {
	if !printableWord(name) {
		return "ERR Client names cannot contain spaces, newlines or special characters."
	}
	return ""
}

// printableWord reports whether a text can stand in a line of CLIENT LIST.
func printableWord(text []byte) bool {
	for _, c := range text {
		if c < '!' || c > '~' {
			return false
		}
	}
	return len(text) <= MaxNameBytes
}

// CLIENT ID
func clientID(r *request) { r.out.integer(int64(r.conn.id)) }

// CLIENT SETNAME name
func clientSetName(r *request) {
	if problem := checkName(r.args[2]); problem != "" {
		r.fail(problem)
		return
	}
	name := string(r.args[2])
	r.conn.setInfo(func(a *connInfo) { a.name = name })
	r.out.ok()
}

// CLIENT GETNAME
func clientGetName(r *request) {
	r.conn.info.Lock()
	name := r.conn.info.name
	r.conn.info.Unlock()
	if name == "" {
		r.out.null()
		return
	}
	r.out.text(name)
}

// CLIENT SETINFO LIB-NAME|LIB-VER value
func clientSetInfo(r *request) {
	option, value := r.args[2], string(r.args[3])
	library := equalFold(option, "lib-name")
	switch {
	case !library && !equalFold(option, "lib-ver"):
		r.fail("ERR Unrecognized option '" + truncate(option) + "'")
	case !printableWord(r.args[3]):
		r.fail("ERR " + strings.ToLower(string(option)) + " cannot contain spaces, newlines or special characters.")
	default:
		r.conn.setInfo(func(a *connInfo) {
			if library {
				a.library = value
			} else {
				a.version = value
			}
		})
		r.out.ok()
	}
}

// CLIENT INFO
func clientInfo(r *request) { r.out.verbatim(r.conn.infoLine(time.Now())) }

// CLIENT LIST [TYPE type] [ID id [id ...]]
func clientList(r *request) {
	keep := func(*conn) bool { return true }
	switch options := r.args[2:]; {
	case len(options) == 0:
	case equalFold(options[0], "type") && len(options) == 2:
		normal := equalFold(options[1], "normal")
		keep = func(*conn) bool { return normal }
	case equalFold(options[0], "id") && len(options) > 1:
		ids := map[uint64]bool{}
		for _, arg := range options[1:] {
			id, ok := parseInt(arg)
			if !ok || id < 1 {
				r.fail("ERR Invalid client ID")
				return
			}
			ids[uint64(id)] = true
		}
		keep = func(c *conn) bool { return ids[c.id] }
	default:
		r.fail(syntaxError)
		return
	}
	r.out.verbatim(r.conn.server.listClients(keep))
}

// listClients describes connections, a line each, the oldest first.
func (s *Server) listClients(keep func(*conn) bool) string {
	s.mu.Lock()
	conns := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		if keep(c) {
			conns = append(conns, c)
		}
	}
	s.mu.Unlock()
	slices.SortFunc(conns, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
	var b strings.Builder
	now := time.Now()
	for _, c := range conns {
		b.WriteString(c.infoLine(now))
	}
	return b.String()
}

// infoLine is a line of CLIENT LIST.
func (c *conn) infoLine(now time.Time) string {
	c.info.Lock()
	name, library, version, resp3 := c.info.name, c.info.library, c.info.version, c.info.resp3
	c.info.Unlock()
	protocol := 2
	if resp3 {
		protocol = 3
	}
	current := "NULL"
	if spec := c.lastCommand.Load(); spec != nil {
		current = spec.fullName()
	}
	idle := now.Sub(time.Unix(0, c.lastActive.Load()))
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=-1 name=%s age=%d idle=%d flags=N db=0 sub=0 psub=0 ssub=0 "+
		"multi=%d cmd=%s user=default redir=-1 resp=%d lib-name=%s lib-ver=%s\n",
		c.id, c.socket.RemoteAddr(), c.socket.LocalAddr(), name,
		int64(now.Sub(c.created).Seconds()), max(0, int64(idle.Seconds())), c.queued.Load(), current, protocol, library, version)
}

// CLIENT REPLY ON|OFF|SKIP
func clientReply(r *request) {
	switch m := &r.conn.options; {
	case equalFold(r.args[2], "on"):
		m.noReplies, m.skipReplies = false, 0
		r.out.ok()
	case equalFold(r.args[2], "off"):
		m.noReplies = true
	case equalFold(r.args[2], "skip"):
		m.skipReplies = 2 // this command and the next
	default:
		r.fail(syntaxError)
	}
}

// CLIENT NO-EVICT ON|OFF, CLIENT NO-TOUCH ON|OFF: nothing here is evicted.
func clientSwitch(r *request) {
	if !equalFold(r.args[2], "on") && !equalFold(r.args[2], "off") {
		r.fail(syntaxError)
		return
	}
	r.out.ok()
}

// CLIENT TRACKING ON|OFF [option ...]
func clientTracking(r *request) {
	if equalFold(r.args[2], "off") {
		r.out.ok()
		return
	}
	r.fail("ERR client-side caching is not supported by this server: turn it off in the options of the client library")
}

// CLIENT CAPA capability [capability ...]
func clientCapa(r *request) {
	for _, capability := range r.args[2:] {
		if equalFold(capability, "redirect") {
			r.conn.options.clusterAware = true
		}
	}
	r.out.ok()
}
