package resp

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/redis"
)

// RESET
func reset(r *request) {
	c := r.conn
	c.endTransaction()
	c.resetPushes()
	c.options = clientOptions{}
	c.clusterAware.Store(false)
	c.setInfo(func(a *connInfo) { a.name, a.resp3, a.db = "", false, 0 })
	r.out.RESP3 = false
	users := c.access.users
	c.become(users, users.defaultUser())
	if c.server.needsLogin(users) {
		c.requireLogin()
	}
	r.out.Status("RESET")
}

// QUIT
func quit(r *request) {
	r.out.OK()
	r.closeAfter = true
}

// PING [message]
func ping(r *request) {
	switch n := len(r.args); {
	case n <= 2 && r.conn.server.config.Loading():
		r.failLoading(stillLoading)
	case n <= 2 && r.conn.inSubscriberMode():
		writeTexts(&r.out, "pong", string(bytes.Join(r.args[1:], nil)))
	case n == 1:
		r.out.Status("PONG")
	case n == 2:
		r.out.Bulk(r.args[1])
	default:
		r.fail(r.spec.arityError())
	}
}

// ECHO message
func echo(r *request) { r.out.Bulk(r.args[1]) }

// READONLY keeps reads from being redirected. It does not weaken them, because the port determines their consistency.
func readOnly(r *request) {
	r.conn.options.readonly = true
	r.out.OK()
}

// READWRITE
func readWrite(r *request) {
	r.conn.options.readonly = false
	r.out.OK()
}

// ASKING: the next command is meant for this node.
func asking(r *request) {
	r.conn.options.asking = true
	r.out.OK()
}

// setInfo changes what CLIENT LIST shows of a client.
func (c *conn) setInfo(change func(*connInfo)) {
	c.info.Lock()
	defer c.info.Unlock()
	change(&c.info)
}

// checkName returns the error if name is not a valid client name.
func checkName(name []byte) string {
	if !printableWord(name) {
		return "ERR Client names cannot contain spaces, newlines or special characters."
	}
	return ""
}

// printableWord reports whether a text can appear in a line of CLIENT LIST.
func printableWord(text []byte) bool {
	for _, c := range text {
		if c < '!' || c > '~' {
			return false
		}
	}
	return len(text) <= MaxNameBytes
}

// CLIENT ID
func clientID(r *request) { r.out.Integer(int64(r.conn.id)) }

// CLIENT SETNAME name
func clientSetName(r *request) {
	if problem := checkName(r.args[2]); problem != "" {
		r.fail(problem)
		return
	}
	name := string(r.args[2])
	r.conn.setInfo(func(a *connInfo) { a.name = name })
	r.out.OK()
}

// CLIENT GETNAME
func clientGetName(r *request) {
	r.conn.info.Lock()
	name := r.conn.info.name
	r.conn.info.Unlock()
	if name == "" {
		r.out.Null()
		return
	}
	r.out.Text(name)
}

// CLIENT SETINFO LIB-NAME|LIB-VER value
func clientSetInfo(r *request) {
	option, value := r.args[2], string(r.args[3])
	library := redis.EqualFold(option, "lib-name")
	switch {
	case !library && !redis.EqualFold(option, "lib-ver"):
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
		r.out.OK()
	}
}

// CLIENT INFO
func clientInfo(r *request) { r.out.Verbatim(r.conn.infoLine(time.Now())) }

// CLIENT LIST [TYPE type] [ID id [id ...]]
func clientList(r *request) {
	keep := func(*conn) bool { return true }
	var elsewhere []string
	switch options := r.args[2:]; {
	case len(options) == 0:
		elsewhere = r.conn.askOtherNodes(listNamed, "")
	case redis.EqualFold(options[0], "type") && len(options) == 2:
		var filter clientFilter
		if problem := filter.parse(options, r.conn.access.users); problem != "" {
			r.fail(problem)
			return
		}
		keep = filter.matches
		elsewhere = r.conn.askOtherNodes(listNamed, string(filter.kind))
	case redis.EqualFold(options[0], "id") && len(options) > 1:
		ids := map[uint64]bool{}
		for _, arg := range options[1:] {
			id, ok := redis.ParseInt(arg)
			if !ok || id < 1 {
				r.fail("ERR Invalid client ID")
				return
			}
			ids[uint64(id)] = true
		}
		keep = func(c *conn) bool { return ids[c.id] }
	default:
		r.fail(redis.SyntaxError)
		return
	}
	var b strings.Builder
	now := time.Now()
	for _, c := range r.conn.findVisible(keep) {
		if !c.queue.broken.Load() { // a killed client is gone at once, although its goroutines may still run
			b.WriteString(c.infoLine(now))
		}
	}
	for _, line := range elsewhere {
		b.WriteString(line)
	}
	r.out.Verbatim(b.String())
}

// findClients returns the connections for which keep returns true, the oldest first.
func (s *Server) findClients(keep func(*conn) bool) (conns []*conn) {
	s.mu.Lock()
	for c := range s.conns {
		if keep(c) {
			conns = append(conns, c)
		}
	}
	s.mu.Unlock()
	slices.SortFunc(conns, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
	return conns
}

// allClients returns all connections. Their order is fixed, so that a simulation repeats.
func (s *Server) allClients() []*conn { return s.findClients(func(*conn) bool { return true }) }

// infoLine is a line of CLIENT LIST.
func (c *conn) infoLine(now time.Time) string {
	c.info.Lock()
	name, library, version, resp3, db := c.info.name, c.info.library, c.info.version, c.info.resp3, c.info.db
	c.info.Unlock()
	protocol := 2
	if resp3 {
		protocol = 3
	}
	current := "NULL"
	if spec := c.lastCommand.Load(); spec != nil {
		current = spec.Name
	}
	flags, queued, counts := c.flags(), c.queued.Load(), c.subscriptions.counts()
	idle := now.Sub(time.Unix(0, c.lastActive.Load()))
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=-1 name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d "+
		"multi=%d %s cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s\n",
		c.id, c.socket.RemoteAddr(), c.socket.LocalAddr(), name,
		int64(now.Sub(c.created).Seconds()), max(0, int64(idle.Seconds())), flags, db,
		counts[pubsub.Channel], counts[pubsub.Pattern], counts[pubsub.Shard], queued, c.describeMemory(), current, c.userName(),
		c.tracking.mode.Load().redirectID(), protocol, library, version)
}

// describeMemory returns the fields of CLIENT LIST about memory. A connection's small buffers count only in the total.
func (c *conn) describeMemory() string {
	c.queue.mu.Lock()
	arguments, pooled, replies := c.queue.bytes, c.queue.pooledBytes, len(c.queue.waiting)
	c.queue.mu.Unlock()
	held, kept := c.account.holds(), c.account.keptBytes.Load()
	input, output := max(held[pending]-int64(pooled), 0), held[final]
	return fmt.Sprintf("qbuf=%d qbuf-free=0 argv-mem=%d obl=0 oll=%d omem=%d tot-mem=%d",
		input, arguments, replies, output, input+int64(arguments)+output+kept)
}

// flags returns the letters with which CLIENT LIST describes the state of a connection.
func (c *conn) flags() (letters string) {
	mode := c.tracking.mode.Load()
	for i, set := range []bool{
		c.monitoring.Load(), c.subscriptions.counts() != [3]int{}, c.queued.Load() >= 0, c.parkedCall() != nil,
		mode != nil, mode != nil && mode.broken.Load(), mode != nil && mode.broadcast,
	} {
		if set {
			letters += "OPxbtRB"[i : i+1]
		}
	}
	return cmp.Or(letters, "N")
}

// CLIENT KILL address, CLIENT KILL filter value [filter value ...]
func clientKill(r *request) {
	filter, byAddress := clientFilter{skipCaller: true}, len(r.args) == 3
	if byAddress {
		filter = clientFilter{remote: r.args[2]}
	} else if problem := filter.parse(r.args[2:], r.conn.access.users); problem != "" {
		r.fail(problem)
		return
	}
	s := r.conn.server
	found := r.conn.findVisible(func(c *conn) bool { return filter.matches(c) && (c != r.conn || !filter.skipCaller) })
	for _, c := range found {
		if c == r.conn {
			r.closeAfter = true
			continue
		}
		s.kill(c)
	}
	switch {
	case len(r.args) == 4 && r.conn.applyAtOtherNode(killByID, filter.id):
		r.out.Integer(1)
	case !byAddress:
		r.out.Integer(int64(len(found)))
	case len(found) == 0:
		r.fail("ERR No such client")
	default:
		r.out.OK()
	}
}

func (s *Server) kill(c *conn) {
	s.unblock(c.parkedCall(), asClosed) // before the caller can push an element
	c.abort()
}

// A clientFilter selects connections. A zero field matches every connection.
type clientFilter struct {
	id            int64
	remote, local []byte // addresses
	user          *user
	kind          []byte // the TYPE
	skipCaller    bool
	minAge        int64 // in seconds
}

func (f *clientFilter) parse(args [][]byte, users *userSet) (problem string) {
	for ; len(args) > 1; args = args[2:] {
		switch name, value := args[0], args[1]; {
		case redis.EqualFold(name, "id"):
			if f.id, _ = redis.ParseInt(value); f.id < 1 {
				return "ERR client-id should be greater than 0"
			}
		case redis.EqualFold(name, "maxage"):
			var ok bool
			if f.minAge, ok = redis.ParseInt(value); !ok {
				return "ERR maxage is not an integer or out of range"
			} else if f.minAge < 1 {
				return "ERR maxage should be greater than 0"
			}
		case redis.EqualFold(name, "addr"):
			f.remote = value
		case redis.EqualFold(name, "laddr"):
			f.local = value
		case redis.EqualFold(name, "user"):
			if f.user = users.byName[string(value)]; f.user == nil {
				return "ERR No such user '" + truncate(value) + "'"
			}
		case redis.EqualFold(name, "type"):
			f.kind = value
			if !isOneOf(value, "normal", "master", "replica", "slave", "pubsub") {
				return "ERR Unknown client type '" + truncate(value) + "'"
			}
		case redis.EqualFold(name, "skipme") && isOneOf(value, "yes", "no"):
			f.skipCaller = redis.EqualFold(value, "yes")
		default:
			return redis.SyntaxError
		}
	}
	if len(args) > 0 {
		return redis.SyntaxError
	}
	return ""
}

func (f *clientFilter) matches(c *conn) bool {
	kind := "normal"
	if c.subscriptions.counts() != [3]int{} {
		kind = "pubsub"
	}
	kindMatches := f.kind == nil || redis.EqualFold(f.kind, kind)
	idMatches := f.id == 0 || uint64(f.id) == c.id
	userMatches := f.user == nil || f.user.stored.Name == c.userName()
	if !kindMatches || !idMatches || !userMatches {
		return false
	}
	remoteMatches := f.remote == nil || string(f.remote) == c.socket.RemoteAddr().String()
	localMatches := f.local == nil || string(f.local) == c.socket.LocalAddr().String()
	oldEnough := int64(time.Since(c.created)/time.Second) >= f.minAge
	return remoteMatches && localMatches && oldEnough
}

// CLIENT REPLY ON|OFF|SKIP
func clientReply(r *request) {
	m := &r.conn.options
	switch {
	case redis.EqualFold(r.args[2], "on"):
		m.noReplies, m.skipReplies = false, 0
		r.out.OK()
	case redis.EqualFold(r.args[2], "off"):
		m.noReplies = true
	case redis.EqualFold(r.args[2], "skip"):
		m.skipReplies = 2 // this command and the next
	default:
		r.fail(redis.SyntaxError)
	}
}

// CLIENT NO-EVICT ON|OFF, CLIENT NO-TOUCH ON|OFF: connections are never evicted, and their reads always count as uses.
func clientSwitch(r *request) {
	if !isOneOf(r.args[2], "on", "off") {
		r.fail(redis.SyntaxError)
		return
	}
	r.out.OK()
}

// CLIENT CAPA capability [capability ...]
func clientCapa(r *request) {
	for _, capability := range r.args[2:] {
		if redis.EqualFold(capability, "redirect") && r.conn.port != standalonePort {
			r.conn.clusterAware.Store(true)
		}
	}
	r.out.OK()
}
