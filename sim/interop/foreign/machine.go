package foreign

import (
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// A command is a client's operation on the map. A client has one command at a time, and numbers its commands.
type command struct {
	client, serial uint64
	op             store.Op
}

func (c command) appendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, c.client)
	b = binary.AppendUvarint(b, c.serial)
	b = binary.AppendUvarint(b, uint64(c.op.Kind))
	b = appendBytes(b, c.op.Key)
	b = appendBytes(b, c.op.Value)
	return binary.AppendUvarint(b, uint64(c.op.Delta))
}

func decodeCommand(b []byte) (command, error) {
	d := decoder{rest: b}
	c := command{client: d.number(), serial: d.number()}
	c.op = store.Op{Kind: store.Kind(d.number()), Key: d.bytes(), Value: d.bytes(), Delta: int64(d.number())}
	return c, d.end()
}

// A machine is the replicated state machine: a map of registers and counters. It remembers each client's last command,
// so that a command that reaches the log twice is applied only once.
type machine struct {
	applied raft.Index
	hash    uint64 // the hash of all applied entries
	values  map[string]string
	serials map[uint64]uint64 // the last serial of each client
}

func newMachine() *machine {
	return &machine{values: map[string]string{}, serials: map[uint64]uint64{}}
}

// apply applies e. If e holds a command that was not applied before, apply returns the command and its result.
func (m *machine) apply(e raft.Entry) (command, store.Result, bool) {
	h := fnv.New64a()
	h.Write(binary.LittleEndian.AppendUint64(nil, m.hash))
	h.Write(e.Data)
	m.applied, m.hash = e.Index, h.Sum64()
	c, err := decodeCommand(e.Data)
	if err != nil || c.serial <= m.serials[c.client] {
		return command{}, store.Result{}, false // a leader's empty entry, or a duplicate
	}
	m.serials[c.client] = c.serial
	return c, m.change(c.op), true
}

func (m *machine) change(op store.Op) store.Result {
	key := string(op.Key)
	if op.Kind == store.Put {
		m.values[key] = string(op.Value)
		return store.Result{Code: store.OK}
	}
	old, _ := strconv.ParseInt(m.values[key], 10, 64) // an absent key counts as 0
	m.values[key] = strconv.FormatInt(old+op.Delta, 10)
	return store.Result{Code: store.OK, Number: old + op.Delta}
}

func (m *machine) read(key []byte) store.Result {
	value, there := m.values[string(key)]
	if !there {
		return store.Result{Code: store.Absent}
	}
	return store.Result{Code: store.OK, Value: []byte(value)}
}

// encode returns the encoded state, with keys and clients in sorted order.
func (m *machine) encode() []byte {
	b := binary.AppendUvarint(nil, uint64(m.applied))
	b = binary.AppendUvarint(b, m.hash)
	b = binary.AppendUvarint(b, uint64(len(m.values)))
	for _, key := range slices.Sorted(maps.Keys(m.values)) {
		b = appendBytes(appendBytes(b, []byte(key)), []byte(m.values[key]))
	}
	b = binary.AppendUvarint(b, uint64(len(m.serials)))
	for _, client := range slices.Sorted(maps.Keys(m.serials)) {
		b = binary.AppendUvarint(binary.AppendUvarint(b, client), m.serials[client])
	}
	return b
}

// decodeMachine is the inverse of encode.
func decodeMachine(b []byte) (*machine, error) {
	d := decoder{rest: b}
	m := newMachine()
	m.applied, m.hash = raft.Index(d.number()), d.number()
	for count := d.number(); count > 0 && !d.failed; count-- {
		key := string(d.bytes())
		m.values[key] = string(d.bytes())
	}
	for count := d.number(); count > 0 && !d.failed; count-- {
		client := d.number()
		m.serials[client] = d.number()
	}
	return m, d.end()
}
