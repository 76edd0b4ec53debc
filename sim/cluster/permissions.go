package cluster

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
)

// permissions are one version of a user's rules. They are a model for the commands of the workload, which shares no code with
// the access control of the servers. The zero value permits the whole workload.
type permissions struct {
	deleted  bool
	disabled bool // new logins are refused
	reader   bool // no command that writes is permitted
	// hidden and readOnly hold elements of keyStems.
	hidden, readOnly []string
	deniedCommands   []string
	deniedChannels   []string
}

// keyStems are the prefixes of the threads' keys. All keys of one operation have the same stem.
var keyStems = strings.Fields(`key-0 key-1 key-2 key-3 key-4 key-5 key-6 key-7 key-8 key-9
	{pack {typed {expiring {account {stream {queue {extended {databases <family <bank <jobs <whole`)

// deniableCommands omits the commands that scripts call, because the history has no model of a script that is denied halfway.
var deniableCommands = strings.Fields("set del append incrby strlen scan multi select eval rpush lmove sadd hgetall xadd flushdb")

// commandOfKind names the deniable commands that are typed operations.
var commandOfKind = map[store.Kind]string{
	store.Put: "set", store.PutExpiring: "set", store.Delete: "del", store.Append: "append", store.Add: "incrby", store.Length: "strlen",
	store.Scan: "scan", store.Begin: "multi", store.Eval: "eval",
}

func drawPermissions(chance *sim.Stream) *permissions {
	share := []float64{0, 0.05, 0.15, 0.4}[chance.IntN(4)]
	some := func(all []string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(string) bool { return !chance.Chance(share) })
	}
	return &permissions{
		deleted: chance.Chance(0.1), disabled: chance.Chance(0.05), reader: chance.Chance(0.1),
		hidden: some(keyStems), readOnly: some(keyStems), deniedCommands: some(deniableCommands), deniedChannels: some(channels),
	}
}

// rules returns the arguments of ACL SETUSER, without a password.
func (p *permissions) rules() []string {
	rules := []string{"on", "+@all", "~probe-*", "~foreign-*", "~channel-*"}
	if p.disabled {
		rules[0] = "off"
	}
	if p.reader {
		rules = append(rules, "-@write", "-eval", "-publish", "-spublish")
	}
	for _, command := range p.deniedCommands {
		rules = append(rules, "-"+command)
	}
	for _, stem := range keyStems {
		switch {
		case slices.Contains(p.hidden, stem):
		case slices.Contains(p.readOnly, stem):
			rules = append(rules, "%R~"+stem+"*")
		default:
			rules = append(rules, "~"+stem+"*")
		}
	}
	if len(p.hidden)+len(p.readOnly) == 0 {
		rules = append(rules, "allkeys")
	}
	if len(p.deniedChannels) == 0 {
		return append(rules, "allchannels")
	}
	for _, channel := range channels {
		if p.allowsChannel(channel) {
			rules = append(rules, "&"+channel)
		}
	}
	return rules
}

func (p *permissions) allowsChannel(name string) bool {
	isListed := slices.Contains(channels, name) && !slices.Contains(p.deniedChannels, name)
	return !p.deleted && (isListed || len(p.deniedChannels) == 0)
}

// allowsCall reports whether the user may run all operations of a call.
func (p *permissions) allowsCall(e *operation) bool {
	return !p.deleted && !slices.ContainsFunc(e.ops, func(op store.Op) bool { return !p.allowsCommand(op) || !p.allowsKeys(op, string(e.name)) })
}

// allowsMirror reports whether the user may GET every key that a mirror can hold.
func (p *permissions) allowsMirror(c router.MirrorConfig) bool {
	isReadable := func(stem string) bool { return strings.HasPrefix(c.Prefix, stem) && !slices.Contains(p.hidden, stem) }
	hasKeys := len(p.hidden)+len(p.readOnly) == 0 || slices.ContainsFunc(keyStems, isReadable)
	return !p.deleted && hasKeys && p.allowsCommand(store.Op{Kind: store.Get, DB: c.DB})
}

func (p *permissions) allowsCommand(op store.Op) bool {
	command := commandOfKind[op.Kind]
	switch {
	case op.Kind == store.Swap: // the Go client has no such operation
		return false
	case op.IsWrite() && p.reader, op.DB != 0 && slices.Contains(p.deniedCommands, "select"):
		return false
	case op.Publishes():
		return p.allowsChannel(string(op.Args[1]))
	case op.Kind == store.Do:
		command = strings.ToLower(string(op.Args[0]))
	case op.Kind == store.Clear && op.OnlyDB:
		command = "flushdb"
	}
	return !slices.Contains(p.deniedCommands, command)
}

// allowsKeys reports whether the user may run an operation on keys with the given prefix.
func (p *permissions) allowsKeys(op store.Op, prefix string) bool {
	if op.Kind == store.Begin || (op.Keyless() && !op.WithValues) { // as in Redis, SCAN and FLUSHDB ignore the key patterns
		return true
	}
	isStem := func(stem string) bool { return strings.HasPrefix(prefix, stem) }
	needsWriteAccess := op.IsWrite() && !(op.Kind == store.Do && string(op.Args[0]) == "XREADGROUP") // as in Redis 7.0
	return !slices.ContainsFunc(p.hidden, isStem) && !(needsWriteAccess && slices.ContainsFunc(p.readOnly, isStem))
}
