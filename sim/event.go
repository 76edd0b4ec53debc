package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// An Event is something that happened in a world. The event, and all data that it points to, is valid only during the
// call that delivers it. Observers must copy what they keep.
type Event struct {
	Seq     uint64        // the position in the trace, from 1
	At      time.Duration // simulated time
	Kind    Kind
	Node    actors.NodeID
	From    actors.Ref
	To      actors.Ref
	Message actors.Message
	Packet  uint64 // the packet's number, which links Sent to Delivered and Lost
	Size    int    // bytes of the encoded message
	Copies  int    // how many copies will arrive; zero means that the packet is lost
	Log     string // the name of a log or a file
	Record  []byte
	Mark    uint64
	Err     error
	Text    string
	Stack   []byte // the stack of a panic, one call per line; not part of the hash
	Hash    uint64 // the hash of the trace up to and including this event
}

// String prints e in one line, without its hash.
func (e *Event) String() string {
	head := fmt.Sprintf("%d %v %v %v", e.Seq, e.At, e.Node, e.Kind)
	switch e.Kind {
	case Sent, Delivered, Lost:
		return head + e.packetText()
	case Received, Fired:
		return fmt.Sprintf("%s %v→%v %v", head, e.From, e.To, messageText(e.Message))
	case Flushed, Spawned, Stopped:
		return fmt.Sprintf("%s %s", head, e.To.Name)
	case Appended:
		return fmt.Sprintf("%s %s %d bytes", head, e.Log, len(e.Record))
	case OpenDone:
		opened, _ := e.Message.(actors.LogOpened)
		return fmt.Sprintf("%s %s records=%d repaired=%d%s", head, e.Log, len(opened.Records)+opened.Scanned,
			opened.Repaired, errorText(e.Err))
	case OpenAsked:
		return head + " " + e.Log
	case SyncAsked, SyncDone:
		return fmt.Sprintf("%s %s mark=%d%s", head, e.Log, e.Mark, errorText(e.Err))
	case DiskAsked:
		return strings.TrimRight(fmt.Sprintf("%s %s %s", head, e.Text, e.Log), " ")
	case DiskDone:
		return head + " " + answerText(e.Message) + errorText(e.Err)
	case Halted:
		return fmt.Sprintf("%s %s%s", head, e.From.Name, errorText(e.Err))
	case Panicked:
		return fmt.Sprintf("%s %s: %s", head, e.From.Name, e.Text)
	case Marked:
		return fmt.Sprintf("%s %s %s", head, e.From.Name, e.Text)
	case Drifted:
		return fmt.Sprintf("%s %d ppm", head, int64(e.Mark))
	case WallShifted:
		return fmt.Sprintf("%s %v", head, time.Duration(e.Mark))
	case Noted:
		return head + " " + e.Text
	case Shown:
		return head + " " + messageText(e.Message)
	}
	return head
}

func (e *Event) packetText() string {
	s := fmt.Sprintf(" %v→%v", e.From, e.To)
	if e.Packet != 0 {
		s += fmt.Sprintf(" packet=%d size=%d", e.Packet, e.Size)
	}
	if e.Kind == Sent && e.Packet != 0 && e.Copies != 1 {
		s += fmt.Sprintf(" copies=%d", e.Copies)
	}
	if e.Text != "" {
		s += " by " + e.Text
	}
	if e.Message != nil {
		s += " " + messageText(e.Message)
	}
	return s
}

// answerText prints the answer of a disk without the data in it.
func answerText(m actors.Message) string {
	switch m := m.(type) {
	case actors.LogsListed:
		return fmt.Sprintf("logs=%v", m.Logs)
	case actors.LogRemoved:
		return "removed log " + m.Log
	case actors.LogReread:
		return fmt.Sprintf("reread log %s extents=%d", m.Log, len(m.Data))
	case actors.FilesListed:
		return fmt.Sprintf("files=%v", m.Files)
	case actors.FileWritten:
		return fmt.Sprintf("wrote %s pieces=%d", m.File, m.Pieces)
	case actors.FileSealed:
		return fmt.Sprintf("sealed %s pieces=%d", m.File, m.Pieces)
	case actors.FileRead:
		return fmt.Sprintf("read %s piece=%d/%d %d bytes", m.File, m.Piece, m.Pieces, len(m.Data))
	case actors.FileRemoved:
		return "removed file " + m.File
	}
	panic(fmt.Sprintf("sim: a disk answers %T", m))
}

// messageText prints a message with its String method if it has one, and otherwise with its type.
func messageText(m actors.Message) string {
	if s, ok := m.(fmt.Stringer); ok {
		return s.String()
	}
	return fmt.Sprintf("%T%+v", m, m)
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return " error: " + err.Error()
}

// A Kind says what an [Event] is.
type Kind uint8

var kindNames = [kinds]string{
	Sent: "send", Delivered: "deliver", Lost: "lose", Received: "receive", Flushed: "flush",
	Fired: "fire", Spawned: "spawn", Stopped: "stop", Appended: "append", SyncAsked: "sync",
	OpenAsked: "open", SyncDone: "synced", OpenDone: "opened", Crashed: "crash",
	Restarted: "restart", Paused: "pause", Resumed: "resume", Halted: "halt",
	Panicked: "panic", Drifted: "drift", WallShifted: "shift-wall", Noted: "note",
	DiskAsked: "ask-disk", DiskDone: "disk-answer", Marked: "mark", Shown: "show",
}

// String returns the kind as one lower-case word.
func (k Kind) String() string {
	if k > 0 && k < kinds {
		return kindNames[k]
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// KindNames returns the words for all kinds.
func KindNames() []string { return slices.Clone(kindNames[1:]) }

// ParseKind returns the kind that a word stands for, and whether there is one.
func ParseKind(word string) (Kind, bool) {
	i := slices.Index(kindNames[1:], word)
	return Kind(i + 1), i >= 0
}

// Kinds is a set of event kinds.
type Kinds uint64

// KindsOf returns the set of the kinds given.
func KindsOf(kinds ...Kind) Kinds {
	var s Kinds
	for _, k := range kinds {
		s |= 1 << k
	}
	return s
}

// AllKinds is the set of all kinds.
const AllKinds Kinds = 1<<kinds - 1

// Has reports whether k is in s.
func (s Kinds) Has(k Kind) bool { return s>>k&1 != 0 }

// A trace is the running hash of everything that happened, and its observers. Event values are created only for kinds
// that have observers.
type trace struct {
	hidden    actors.NodeID // see [World.Hide]
	hash      uint64
	seq       uint64
	observers [kinds][]observer
	events    []*Event // the events that are being delivered, outermost first
	notifying int
}

type observer struct {
	f          func(*Event)
	seesHidden bool
}

// Hash returns the running hash of the trace. Equal hashes mean equal runs.
func (w *World) Hash() uint64 { return w.trace.hash }

// Observe calls f at every event of the given kinds from now on, in the order observers were added. The function may
// act on the world, and its actions take effect after the event.
func (w *World) Observe(kinds Kinds, f func(*Event)) {
	for k := range w.trace.observers {
		if kinds.Has(Kind(k)) {
			w.trace.observers[k] = append(w.trace.observers[k], observer{f, kinds == AllKinds})
		}
	}
}

// Hide keeps the events of one node from all observers except those of [AllKinds]. Zero hides none.
func (w *World) Hide(n actors.NodeID) { w.trace.hidden = n }

// Note puts an annotation of the harness into the trace, such as a fault that it
// injects.
func (w *World) Note(text string) {
	w.record(Noted, 0, mixString(0, text), 0)
	if w.observed(Noted) {
		e := w.event(Noted, 0)
		e.Text = text
		w.notify(e)
	}
}

// Show passes something that the harness observed on a node, such as an actor's state, to the observers of [Shown]. It
// is not part of the trace.
func (w *World) Show(n actors.NodeID, seen actors.Message) {
	if w.observed(Shown) {
		e := w.event(Shown, n)
		e.Message = seen
		w.notify(e)
	}
}

// recordMark records that an actor reached the branch of a mark.
func (w *World) recordMark(a *actor, name string) {
	w.marks[name]++
	w.record(Marked, a.node.id, a.hash, mixString(0, name))
	if w.observed(Marked) {
		e := w.event(Marked, a.node.id)
		e.From, e.Text = a.context.self, name
		w.notify(e)
	}
}

// recordNode records an event of a node whose only detail is a number.
func (w *World) recordNode(kind Kind, n *node, x uint64) {
	w.record(kind, n.id, x, 0)
	if w.observed(kind) {
		e := w.event(kind, n.id)
		e.Mark = x
		w.notify(e)
	}
	switch kind {
	case Drifted, WallShifted:
		w.stats.ClockFaults++
	}
}

// record folds an event into the hash.
func (w *World) record(kind Kind, node actors.NodeID, x, y uint64) {
	t := &w.trace
	t.seq++
	h := mix(t.hash, uint64(w.now)<<5^uint64(kind))
	h = mix(h, uint64(node))
	t.hash = mix(h, x^mix(y, uint64(kind)))
}

// observed reports whether events of a kind have observers.
func (w *World) observed(k Kind) bool { return len(w.trace.observers[k]) > 0 }

// event returns the Event for what was just recorded. The caller must fill it in and pass it to notify at once.
func (w *World) event(kind Kind, node actors.NodeID) *Event {
	t := &w.trace
	if t.notifying == len(t.events) {
		t.events = append(t.events, new(Event))
	}
	e := t.events[t.notifying]
	e.Seq, e.At, e.Kind, e.Node, e.Hash = t.seq, w.now, kind, node, t.hash
	return e
}

// notify hands e to the observers of its kind.
func (w *World) notify(e *Event) {
	t := &w.trace
	t.notifying++
	for _, o := range t.observers[e.Kind] {
		if t.hidden == 0 || e.Node != t.hidden || o.seesHidden {
			o.f(e)
		}
	}
	t.notifying--
	*e = Event{}
}

// hashRef hashes an address.
func hashRef(r actors.Ref) uint64 { return mixString(uint64(r.Node), r.Name) }

// The kinds of events. The brackets list the fields of the [Event] that are set in addition to At, Node and Kind. Node
// is where the event happened. For a message in transit, that is the sender.
const (
	// Sent: an actor, or the harness, sent a message [From To Message; to another
	// node also Packet Size Copies].
	Sent Kind = iota + 1
	// Delivered: a packet reached the mailbox of its receiver [From To Message Packet Size]. Node is the receiving
	// node.
	Delivered
	// Lost: a packet, or one of its copies, will not arrive [From To Packet Size Text: the network rule or other
	// reason].
	Lost
	// Received: an actor handles a message [From To Message]. A timer's message comes from the actor itself, and a
	// disk's message has no sender.
	Received
	// Flushed: an actor's Flush was called [To].
	Flushed
	// Fired: a timer put its message into the mailbox [To Message].
	Fired
	// Spawned and Stopped: an actor started or stopped [To].
	Spawned
	Stopped
	// Appended: an actor appended to a log [From Log Record].
	Appended
	// SyncAsked and OpenAsked: an actor asked to sync or open a log [From Log; Mark].
	SyncAsked
	OpenAsked
	// SyncDone and OpenDone: a disk answered [To Log Err; Mark or Message].
	SyncDone
	OpenDone
	// Crashed: a node lost everything but its disk.
	Crashed
	// Restarted: a node started, including its first start [Mark: incarnation].
	Restarted
	// Paused and Resumed: a node was suspended, or continued.
	Paused
	Resumed
	// Halted: an actor ended its node because of a failure [From Err].
	Halted
	// Panicked: an actor broke an invariant and ended its node [From Text Stack].
	Panicked
	// Drifted and WallShifted: a node's clock changed its rate or jumped [Mark: signed ppm or nanoseconds].
	Drifted
	WallShifted
	// Noted: the harness annotates the run [Text].
	Noted
	// DiskAsked: an actor made any other disk request [From; Text: the request; Log: the log or file; Record: the piece
	// to write; Mark: the piece to read].
	DiskAsked
	// DiskDone: the disk answered such a request [To Message Err; Log: the log or file].
	DiskDone
	// Marked: an actor reached the branch of a mark [From; Text: its name].
	Marked
	// Shown: the harness observed something inside an actor [Message]; see [World.Show]. The event has the same number
	// as the previous event, and is not part of the hash.
	Shown

	kinds
)
