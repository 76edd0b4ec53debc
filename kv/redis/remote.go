package redis

import (
	"iter"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A Remote lets a command whose keys lie in several partitions run as smaller commands, so that it moves a few
// elements instead of whole collections. Such a command finds all its errors before its first write.
type Remote interface {
	// Partition returns the partition of a key.
	Partition(key []byte) int
	// Run runs a valid command on keys of one partition. Unless the reply is needed, it may be a placeholder that is
	// not an error. The command is run again when the true reply is known.
	Run(args [][]byte, needed bool) RemoteReply
	// ReplyNeeded reports whether a script will look at the reply of the whole command.
	ReplyNeeded() bool
}

// A RemoteReply is the outcome of [Remote.Run].
type RemoteReply struct {
	Encoded  []byte   // never changes
	Resolved [][]byte // see [Env.Resolved]
}

// remote runs a smaller command, and fails with its error. It returns the reply and the reply's first value.
func (c *call) remote(needed bool, args ...[]byte) (reply.Value, RemoteReply) {
	c.charge(lookupSteps)
	r := c.env.Remote.Run(args, needed)
	v, _, _ := reply.First(r.Encoded) // a store writes only valid replies
	if v.IsError() {
		c.failWith("%s", string(v.Text))
	}
	return v, r
}

// ask runs a smaller command whose reply decides what follows.
func (c *call) ask(name string, args ...[]byte) reply.Value {
	v, _ := c.remote(true, append([][]byte{[]byte(name)}, args...)...)
	return v
}

// tell runs a smaller command whose reply matters only if it is an error.
func (c *call) tell(name string, args ...[]byte) {
	c.remote(false, append([][]byte{[]byte(name)}, args...)...)
}

func isZero(v reply.Value) bool { return string(v.Text) == "0" }

// pairsByPartition groups the keys and values of MSET or a similar command by their partitions.
func (c *call) pairsByPartition(pairs iter.Seq[[][]byte]) (groups [][][]byte) {
	groupOf := map[int]int{}
	for pair := range pairs {
		c.charge(filterSteps)
		partition := c.env.Remote.Partition(pair[0])
		if _, known := groupOf[partition]; !known {
			groupOf[partition], groups = len(groups), append(groups, nil)
		}
		groups[groupOf[partition]] = append(groups[groupOf[partition]], pair...)
	}
	return groups
}

func remoteMset(c *call) {
	for _, pairs := range c.pairsByPartition(c.pairs()) {
		c.tell("mset", pairs...)
	}
	c.out.OK()
}

func remoteMsetnx(c *call) {
	groups := c.pairsByPartition(c.pairs())
	for _, pairs := range groups {
		if c.countPresent(pairs) > 0 {
			c.out.Boolean(false)
			return
		}
	}
	for _, pairs := range groups {
		c.tell("mset", pairs...)
	}
	c.out.Boolean(true)
}

func remoteMsetex(c *call) {
	m := parseMsetex(c)
	groups := c.pairsByPartition(slices.Chunk(m.pairs, 2))
	for _, pairs := range groups {
		if (m.nx && c.countPresent(pairs) > 0) || (m.xx && c.countPresent(pairs) < len(pairs)/2) {
			c.out.Boolean(false)
			return
		}
	}
	var expiry [][]byte
	if m.keepTTL {
		expiry = [][]byte{[]byte("keepttl")}
	} else if m.at != 0 {
		expiry = [][]byte{[]byte("pxat"), strconv.AppendInt(nil, m.at, 10)}
	}
	for _, pairs := range groups {
		count := strconv.AppendInt(nil, int64(len(pairs)/2), 10)
		c.tell("msetex", slices.Concat([][]byte{count}, pairs, expiry)...)
	}
	c.out.Boolean(true)
}

// countPresent returns how many of the keys in some pairs of one partition exist.
func (c *call) countPresent(pairs [][]byte) int {
	var keys [][]byte
	for pair := range slices.Chunk(pairs, 2) {
		keys = append(keys, pair[0])
	}
	count, _ := ParseInt(c.ask("exists", keys...).Text)
	return int(count)
}

func remoteSmove(c *call) {
	source, destination, member := c.args[1], c.args[2], c.args[3]
	c.checkDestination("scard", source, destination)
	found := !isZero(c.ask("srem", source, member))
	if found {
		c.tell("sadd", destination, member)
	}
	c.out.Boolean(found)
}

// checkDestination fails if a move has a source with elements, and a destination of the wrong type. It uses the command that
// counts the elements of that type. The move can then begin with the removal, so that a long element passes only twice.
func (c *call) checkDestination(count string, source, destination []byte) {
	probe := c.env.Remote.Run([][]byte{[]byte(count), destination}, false)
	if probe.Encoded[0] == '-' && !isZero(c.ask(count, source)) {
		c.tell(count, destination) // fails with the right error
	}
}

func remoteLmove(c *call) {
	from, to, _ := parseMove(c)
	source, destination := c.args[1], c.args[2]
	c.checkDestination("llen", source, destination)
	element := c.ask(from.choose("lpop", "rpop"), source)
	if element.Null {
		c.wouldBlock = c.command.Is(Blocking)
		c.out.Null()
		return
	}
	c.tell(to.choose("lpush", "rpush"), destination, element.Text)
	c.out.Text(compact.StringOf(element.Text))
}

// remotePop implements BLPOP and similar commands.
func remotePop(c *call) {
	c.popFirstRemote(c.command.wait(c).Keys, c.args[:1], c.args[len(c.args)-1:])
}

func remoteMultiPop(parse func(*call) multiPop) func(*call) {
	return func(c *call) {
		keys, at := parse(c).Keys, c.command.Keys.CountAt
		c.popFirstRemote(keys, append(slices.Clone(c.args[:at]), []byte("1")), c.args[at+1+len(keys):])
	}
}

// popFirstRemote runs the command on each key in turn, until it has popped something.
func (c *call) popFirstRemote(keys, before, after [][]byte) {
	for _, key := range keys {
		if v, r := c.remote(true, slices.Concat(before, [][]byte{key}, after)...); !v.Null {
			c.out.Buf = append(c.out.Buf, r.Encoded...)
			return
		}
	}
	c.wouldBlock = c.command.Is(Blocking)
	c.out.NullArray()
}

// remoteXread reads one stream after the other, and joins their replies.
func remoteXread(c *call) {
	r := c.streamRead()
	read := func(i int) (reply.Value, RemoteReply) {
		return c.remote(c.env.Remote.ReplyNeeded(), slices.Concat(c.args[:len(c.args)-2*len(r.keys)], r.keys[i:i+1], r.ids[i:i+1])...)
	}
	for i := 0; i < len(r.keys) && r.grouped; i++ {
		none := []byte("0-1")
		if probe := c.env.Remote.Run([][]byte{[]byte("xpending"), r.keys[i], r.group, none, none, []byte("1")}, false); probe.Encoded[0] == '-' {
			read(i) // fails with the right error
		}
		c.checkGroupID(r.ids[i])
	}
	start, served, resolved := len(c.out.Buf), 0, slices.Clone(r.ids)
	for i := range r.keys {
		v, one := read(i)
		if len(one.Resolved) == 1 {
			resolved[i] = one.Resolved[0]
		}
		_, entries, _ := reply.First(one.Encoded)
		if !v.Null {
			c.out.Buf = append(c.out.Buf, entries...)
			served++
		}
	}
	if c.endStreamRead(&r, start, served) && !r.grouped && len(resolved) <= MaxBlockingStreams {
		c.env.Resolved = resolved
	}
}

// checkGroupID fails unless XREADGROUP accepts an ID.
func (c *call) checkGroupID(id []byte) {
	c.require(string(id) != "$", lastIDWithGroup)
	c.require(string(id) != "+", lastEntryWithGroup)
	if string(id) != ">" {
		c.streamID(id)
	}
}
