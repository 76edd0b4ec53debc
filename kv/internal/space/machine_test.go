package space

import (
	"encoding/binary"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A kind is what a leader can tell about a command before the command has run.
type kind uint8

const (
	write    kind = iota // may add data, like SET or SETRANGE
	script               // may add or delete data
	piece                // a part of an upload, which is stored until the upload is complete
	neutral              // adds no data, like PUBLISH or LPOP
	deletion             // does nothing but delete
	refusal              // the marker that replaces a write on a full disk
)

// A command is reduced to its length, and to the number of bytes by which it changes the state.
type command struct {
	kind          kind
	bytes, growth int
	ceiling       int
	final         bool
}

// zeros backs all commands and all pieces of snapshots. Nothing writes to it.
var zeros = make([]byte, peer.MaxBodyBytes+1<<20)

// A commandTable encodes a command as a slice of zeros, whose offset is the command's index in the table.
type commandTable []command

func (t *commandTable) encode(c command) []byte {
	*t = append(*t, c)
	return zeros[len(*t)-1:][:c.bytes]
}

func (t *commandTable) decode(b []byte) command { return (*t)[cap(zeros)-cap(b)] }

// The first byte of a command's result.
const (
	resultDone = iota
	resultRefused
	resultExcess // followed by the number of bytes
)

// A machine is a state machine that consists of nothing but its size. It treats ceilings as the store does.
type machine struct {
	bytes    int
	commands *commandTable
	onApply  func(i raft.Index, bytes int)
}

var _ interface {
	peer.Stored
	peer.Capped
} = (*machine)(nil)

func (m *machine) Apply(e raft.Entry) (result []byte) {
	if e.Kind == raft.Command {
		result = m.run(m.commands.decode(e.Data))
	}
	m.onApply(e.Index, m.bytes)
	return result
}

func (m *machine) run(c command) []byte {
	exceeds := c.growth > 0 && c.ceiling > 0 && m.bytes+c.growth > c.ceiling
	switch {
	case c.kind == refusal, exceeds && c.final && c.kind != piece:
		return []byte{resultRefused}
	case exceeds:
		return binary.AppendUvarint([]byte{resultExcess}, uint64(c.growth))
	}
	m.bytes = max(m.bytes+c.growth, 0)
	return []byte{resultDone}
}

func (m *machine) Excess(result []byte) int {
	excess, _ := binary.Uvarint(result[1:])
	return int(excess)
}

func (m *machine) WithCeiling(b []byte, bytes int, final bool) []byte {
	c := m.commands.decode(b)
	c.ceiling, c.final = max(bytes, 1), final
	return m.commands.encode(c)
}

func (m *machine) WithoutDiskGrowth(b []byte) (reduced []byte, onlyGrowth bool) {
	if m.Grows(b) {
		return m.commands.encode(command{kind: refusal, bytes: 20}), true
	}
	return b, m.commands.decode(b).kind == script
}

func (m *machine) Grows(b []byte) bool                  { return m.commands.decode(b).kind == write }
func (m *machine) Deletes(b []byte) bool                { return m.commands.decode(b).kind == deletion }
func (m *machine) WithoutExcess(b []byte, _ int) []byte { return b }
func (m *machine) SnapshotBytes() int                   { return m.bytes }
func (m *machine) ReplyBytes() int                      { return 0 }
func (m *machine) Read([]byte, raft.Stamp) []byte       { return nil }
func (m *machine) Summary() message.Summary             { return message.Summary{Hash: uint64(m.bytes)} }
func (m *machine) Capture() peer.Capture                { return &capture{left: m.bytes} }

func (m *machine) Restore() peer.Restorer {
	return restorer{&machine{commands: m.commands, onApply: m.onApply}}
}

type capture struct{ left int }

func (c *capture) Next(limit int) (piece []byte, more bool) {
	piece = zeros[:min(limit, c.left)]
	c.left -= len(piece)
	return piece, c.left > 0
}

func (c *capture) Close() {}

type restorer struct{ machine *machine }

func (r restorer) Add(piece []byte) error {
	r.machine.bytes += len(piece)
	return nil
}

func (r restorer) Machine() (peer.StateMachine, error) { return r.machine, nil }
