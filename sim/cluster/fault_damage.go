package cluster

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim/check"
)

// A damage changes some bytes of a partition's state on one replica, while that replica loads its snapshot. No command or
// result shows the change. Whoever later loads a snapshot with the wrong bytes is damaged too.
type damage struct {
	group        check.Group
	sound, wrong []byte
	victim       actors.NodeID // the next to load its snapshot wrongly, or zero
	// holders says for each node whether its replica was damaged when it last applied an entry.
	holders map[actors.NodeID]bool
	// installs counts the snapshots that replicas have fetched since they were last found equal.
	installs int
}

// The damage of each kind of state changes the last byte of one of these values.
const (
	damagedText     = "undamaged-1"
	damagedDeadline = 4_102_444_800_123 // in the year 2100
	damagedScore    = 1234.56789
)

// A stateKind creates one kind of state, and returns bytes of that state as a snapshot has them.
type stateKind struct {
	name   string
	create func(*drill) []byte
}

// stateKinds has the state whose damage stays hidden throughout a drill. Locks, pending steps, staged pieces, scans and the
// clock change too soon. Replies, events or routing would show damage to the master epoch, notifications and the layout. The
// model test of the store requires that the digest covers all of these.
var stateKinds = []stateKind{
	{"a string", putting("damaged", damagedText)},
	{"a long string", putting("damaged", strings.Repeat(".", 70_000)+damagedText)},
	{"a key", putting(damagedText, "v")},
	{"a version", func(d *drill) []byte {
		put := d.do(store.Op{Kind: store.Put, Key: d.key("damaged"), Value: []byte("v")})[0]
		return binary.LittleEndian.AppendUint64(d.key("damaged"), put.Version)[:len(d.key("damaged"))+2]
	}},
	{"a TTL", running(binary.AppendUvarint(nil, damagedDeadline), "SADD $damaged m", "PEXPIREAT $damaged 4102444800123")},
	{"a list element", running([]byte(damagedText), "RPUSH $damaged a "+damagedText+" b")},
	{"a set member", running([]byte(damagedText), "SADD $damaged "+damagedText)},
	{"a hash value", running([]byte(damagedText), "HSET $damaged f "+damagedText)},
	{"a field's TTL", running(binary.BigEndian.AppendUint64(nil, damagedDeadline), "HSET $damaged f v", "HPEXPIREAT $damaged 4102444800123 FIELDS 1 f")},
	{"a score", running(binary.BigEndian.AppendUint64(nil, math.Float64bits(damagedScore)), "ZADD $damaged 1234.56789 m")},
	{"a stream entry", running([]byte(damagedText), "XADD $damaged 1-1 f "+damagedText)},
	{"a consumer group", running([]byte(damagedText), "XGROUP CREATE $damaged "+damagedText+" 0 MKSTREAM")},
	{"a pending entry", running([]byte(damagedText), "XADD $damaged 1-1 f v", "XGROUP CREATE $damaged g 0",
		"XREADGROUP GROUP g "+damagedText+" STREAMS $damaged >")},
	{"another database", func(d *drill) []byte {
		d.do(store.Op{Kind: store.Put, DB: store.Databases - 1, Key: d.key("damaged"), Value: []byte(damagedText)})
		return []byte(damagedText)
	}},
	{"a removal", running([]byte(damagedText), "SADD $"+damagedText+" m", "DEL $"+damagedText)},
	{"an unconfirmed element", (*drill).keepUnconfirmed},
	{"a session", (*drill).openIdleSession},
	{"a script's time", func(d *drill) []byte {
		reply := d.do(evalOp("local t = redis.call('time') redis.call('del', KEYS[1]) return t[1] * 1e6 + t[2]", string(d.key("damaged"))))
		micros, _ := strconv.ParseUint(numbers(reply...), 10, 64)
		return binary.AppendUvarint([]byte{2, 0}, micros)[:7] // the section, the item and the low bits
	}},
	{"a function library", everywhere(store.Op{
		Kind: store.ChangeLibraries, Limit: 1, // FUNCTION LOAD
		Value: []byte("#!lua name=damaged\nredis.register_function('damaged', function() return '" + damagedText + "' end)"),
	})},
	{"a script", func(d *drill) []byte {
		d.do(evalOp("return redis.call('del', KEYS[1]) -- "+damagedText, string(d.key("damaged"))))
		return []byte(damagedText)
	}},
	{"the setting of eviction", everywhere(store.SetEvictionOp(eviction.Setting{Prefixes: []string{damagedText}}, eviction.AllParts))},
	{"the setting of redelivery", everywhere(store.SetRedeliveryOp(store.Redelivery{Scope: scope.Scope{Prefixes: []string{damagedText}}}, scope.AllParts))},
}

func everywhere(op store.Op) func(*drill) []byte {
	return func(d *drill) []byte {
		d.run.insist(check.Progress, router.Everywhere, op, store.OK)
		return []byte(damagedText)
	}
}

// keepUnconfirmed pops an element, and keeps it from returning to its list until the drill ends.
func (d *drill) keepUnconfirmed() []byte {
	everywhere(store.SetRedeliveryOp(store.Redelivery{On: true}, scope.AllParts))(d)
	d.do(d.op("RPUSH $damaged " + damagedText))
	pop := d.op("LPOP $damaged")
	pop.Redeliver = true
	receipt, isKept := d.do(pop)[0].Receipt(&pop)
	d.require(isKept, check.JobsKept, "a pop has no receipt")
	d.cleanup = append(d.cleanup, func() { isKept = false })
	var renew func()
	renew = func() {
		if isKept {
			d.submit(d.run.clients[1], d.newRequest(store.ReplyMoving.Op(receipt)))
			d.run.world.After(store.ConfirmationTime/4, renew)
		}
	}
	renew()
	return []byte(damagedText)
}

// openIdleSession begins a write session that is never used again, and returns its ID.
func (d *drill) openIdleSession() []byte {
	id, first := []byte("session1"), d.newRequest(store.Op{Kind: store.Delete, Key: d.key("damaged")})
	d.submit(d.run.clients[0], first)
	d.await(first)
	command := store.Command{Session: store.Session{ID: binary.LittleEndian.Uint64(id), Born: first.Stamp, Serial: 1}, Ops: first.Ops}
	d.run.eventually(healLimit, func() bool {
		response, _ := d.call(peerOf(d.leader(), d.partition), message.Request{Body: command.AppendTo(nil)}).(message.Response)
		return response.Outcome == message.Done
	})
	return id
}

func putting(key, value string) func(*drill) []byte {
	return func(d *drill) []byte {
		d.do(store.Op{Kind: store.Put, Key: d.key(key), Value: []byte(value)})
		return []byte(damagedText)
	}
}

func running(encoded []byte, commands ...string) func(*drill) []byte {
	return func(d *drill) []byte {
		for _, command := range commands {
			d.do(d.op(command))
		}
		return encoded
	}
}

func newDamage(group check.Group, sound []byte) *damage {
	wrong := bytes.Clone(sound)
	wrong[len(wrong)-1] ^= 2
	return &damage{group: group, sound: sound, wrong: wrong, holders: map[actors.NodeID]bool{}}
}

// affects reports whether a replica is damaged. The damage may be nil.
func (g *damage) affects(id replicaID) bool {
	return g != nil && g.group == id.group && g.holders[id.node]
}

// load returns the state that a node loads from a snapshot, and whether it is damaged.
func (g *damage) load(n actors.NodeID, state []byte) (_ []byte, isDamaged bool) {
	if n == g.victim && bytes.Contains(state, g.sound) {
		g.victim = 0
		content := bytes.ReplaceAll(state[:len(state)-crc32.Size], g.sound, g.wrong)
		state = binary.LittleEndian.AppendUint32(content, crc32.Checksum(content, crc32.MakeTable(crc32.Castagnoli)))
	}
	return state, bytes.Contains(state, g.wrong)
}
