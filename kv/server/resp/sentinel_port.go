package resp

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/redis"
)

// To its clients, the Sentinel port is a server of its own, with its own commands, channels and list of clients.

// ServeSentinel is [Server.Serve] for a Sentinel port. It answers as Redis Sentinel does, serves no data, and sends its
// clients to a standalone port. All ports of a server share its users and its limits.
func (s *Server) ServeSentinel(l net.Listener) error { return s.serve(l, sentinelPort) }

// The commands of the Sentinel port. A container stands for itself and its HELP, without its subcommands.
var (
	// guestCommands need no login under [Config.SentinelLoginOptional].
	guestCommands = strings.Fields(`auth hello quit ping role info subscribe psubscribe unsubscribe punsubscribe
		client client|caching client|getname client|id client|info client|no-evict client|no-touch
		client|reply client|setinfo client|setname client|tracking
		command command|count command|docs command|getkeys command|getkeysandflags command|info command|list
		sentinel sentinel|ckquorum sentinel|get-master-addr-by-name sentinel|master sentinel|masters sentinel|myid
		sentinel|replicas sentinel|sentinels sentinel|slaves sentinel|get-primary-addr-by-name sentinel|primary sentinel|primaries`)
	// The port cannot change users. A script that restricts the users of a Sentinel would restrict the whole cluster.
	loginCommands = strings.Fields(`publish client|kill client|list
		acl acl|cat acl|dryrun acl|genpass acl|getuser acl|list acl|log acl|users acl|whoami
		sentinel|config sentinel|failover sentinel|flushconfig sentinel|is-master-down-by-addr sentinel|pending-scripts
		sentinel|reset`)
)

// sentinelTable and sentinelByName are table and byName for the Sentinel port.
var (
	sentinelTable  []*command
	sentinelByName = map[string]*command{}
)

// fillSentinelTable copies rows of the complete table, and replaces the handlers that differ.
func fillSentinelTable() {
	handlers := map[string]func(*request){
		"role":         sentinelRole,
		"info":         sentinelInfo,
		"publish":      func(r *request) { r.fail("ERR Only HELLO messages are accepted by Sentinel instances.") },
		"subscribe":    func(r *request) { subscribeToEvents(r, pubsub.Channel) },
		"psubscribe":   func(r *request) { subscribeToEvents(r, pubsub.Pattern) },
		"unsubscribe":  func(r *request) { unsubscribeFromEvents(r, pubsub.Channel) },
		"punsubscribe": func(r *request) { unsubscribeFromEvents(r, pubsub.Pattern) },
		// Some libraries turn tracking on for every connection. This port has no keys to track.
		"client|tracking": func(r *request) { r.okUnless(checkTrackingSwitch(r.args[2])) },
		"client|caching":  func(r *request) { r.out.OK() },
	}
	for _, name := range slices.Sorted(slices.Values(slices.Concat(guestCommands, loginCommands))) {
		c := *byName[name]
		c.subs, c.shortWrite = nil, false
		c.Flags &^= redis.Write | redis.Typed // PUBLISH does not reach the store
		if run := handlers[name]; run != nil {
			c.run = run
		}
		sentinelByName[name] = &c
		if container, _, isSub := strings.Cut(name, "|"); isSub {
			sentinelByName[container].subs = append(sentinelByName[container].subs, &c)
		} else {
			sentinelTable = append(sentinelTable, &c)
		}
	}
}

func checkTrackingSwitch(arg []byte) (problem string) {
	if !isOneOf(arg, "on", "off") {
		return redis.SyntaxError
	}
	return ""
}

// commands returns the table of the connection's port, and its index.
func (c *conn) commands() ([]*command, map[string]*command) {
	if c.port == sentinelPort {
		return sentinelTable, sentinelByName
	}
	return table, byName
}

// isGuest reports whether the connection may use guestCommands without a login, whatever the default user may do. Any
// goroutine may call it. If the cluster requires a login, a guest still counts as unauthenticated, so guests cannot
// use up the connections of other clients.
func (c *conn) isGuest() bool {
	return c.port == sentinelPort && c.server.config.SentinelLoginOptional && !c.access.loggedIn.Load()
}

// isOpenToGuest reports whether the connection is a guest that needs no login for a command, which is nil if it is unknown.
func (c *conn) isOpenToGuest(spec *command) bool {
	return c.isGuest() && (spec == nil || slices.Contains(guestCommands, spec.Name))
}

// attachingCommands are the commands after whose success a library keeps a Sentinel. Some libraries try the next Sentinel
// only if their handshake fails.
var attachingCommands = []string{"hello", "ping", "subscribe", "psubscribe"}

// checkSentinelPort turns libraries away while the node cannot follow the master. Monitoring tools can still ask why.
func (c *conn) checkSentinelPort(spec *command) (problem string) {
	if c.server.isolated.Load() && slices.Contains(attachingCommands, spec.Name) {
		return hangUp
	}
	return ""
}

// sees reports whether another connection is a client of the same server, as far as the client of c can tell.
func (c *conn) sees(other *conn) bool {
	return (c.port == sentinelPort) == (other.port == sentinelPort)
}

// findVisible is [Server.findClients] for the connections that c sees.
func (c *conn) findVisible(keep func(*conn) bool) []*conn {
	return c.server.findClients(func(other *conn) bool { return c.sees(other) && keep(other) })
}

// sentinelName is the ID of a node's Sentinel port. It differs from [nodeName] in the first digit.
func sentinelName(id uint64) string { return fmt.Sprintf("2%039x", id) }
