// Package report presents one run to people. [Story] describes it in words. [Write] produces a self-contained HTML page
// with a space-time diagram of the nodes, the clients and the messages between them.
//
// A [Recorder] observes the events of a world, and keeps what the page needs: rows of events, copies of packets, states
// of replicas and operations of clients. [Write] embeds them in the page as compressed columns of small numbers,
// together with the scripts from the folder page, which draw them.
//
// A page depends only on the run, so identical runs give identical pages. The exception is Porcupine's part for a
// history that is not linearizable, because Porcupine searches in parallel and shows how far it got.
package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/cluster"
)

// A Recorder keeps what the page of one run needs. Pass its Observe method to [cluster.Run].
type Recorder struct {
	timelines timelines
	rows      rows
	flights   flights
	mail      mail
	replicas  replicas
	calls     calls
	bands     bands
	relays    map[actors.NodeID]relay
	places    *wire.ClusterMap // the newest map that was seen in a message, or nil
	healed    time.Duration    // when every fault was lifted, or zero
	end       time.Duration    // the time of the newest event
	omitted   int              // heartbeats between nodes that were sent and not recorded
}

// maxServersWithHeartbeats is the size of the largest cluster whose page shows the heartbeats between nodes. Their
// number grows with the square of the size, and with 100 nodes they are nine tenths of a page of 50 MB.
const maxServersWithHeartbeats = 20

// NewRecorder returns a recorder that has seen nothing.
func NewRecorder() *Recorder {
	r := &Recorder{relays: map[actors.NodeID]relay{}}
	r.rows.init()
	r.timelines.init()
	r.flights.init()
	r.mail.init()
	r.replicas.init()
	r.calls.init()
	return r
}

// Observe records the next event of the run.
func (r *Recorder) Observe(e *sim.Event) {
	r.end = max(r.end, e.At)
	if r.omits(e) {
		return
	}
	r.replicas.observe(e)
	switch e.Kind {
	case sim.Sent:
		r.sent(e)
	case sim.Delivered:
		r.flights.delivered(e)
	case sim.Lost:
		r.flights.lost(e)
	case sim.Received:
		r.received(e)
	case sim.Flushed: // it gets no row, but calls may end in it
	case sim.Fired:
		r.mail.post(e.To, posted{from: e.From, kind: timer, message: e.Message})
	case sim.Appended, sim.SyncAsked, sim.OpenAsked, sim.DiskAsked:
		r.asked(e)
	case sim.SyncDone, sim.OpenDone, sim.DiskDone:
		r.mail.answered(e)
	case sim.Spawned:
		r.mail.spawned(e)
	case sim.Stopped: // it gets no row, but a replica's state may change
	case sim.Shown:
		r.shown(e)
	case sim.Noted:
		r.noted(e)
	case sim.Marked:
		r.rows.about(r.add(e, mark, e.From, r.mail.turn[e.From], e.Text), group(e), "mark")
	default:
		r.changed(e)
	}
	r.calls.observe(e, r.mail.turn[e.To])
}

// omits reports whether e sends or handles a heartbeat that the page leaves out.
func (r *Recorder) omits(e *sim.Event) bool {
	if _, is := e.Message.(node.Heartbeat); !is || e.Packet == 0 || r.timelines.servers <= maxServersWithHeartbeats {
		return false
	}
	switch {
	case e.Kind == sim.Sent:
		r.omitted++
	case r.flights.open[e.Packet] != nil: // it was sent before the cluster grew
		return false
	case e.Kind == sim.Received:
		r.mail.began(e.To, none) // what the actor does next has no recorded cause
	}
	return true
}

// sent records a message that an actor sends. A message within a node gets a row only when it is handled.
func (r *Recorder) sent(e *sim.Event) {
	if e.Packet == 0 {
		r.mail.post(e.To, posted{from: e.From, cause: r.causeOf(e), kind: local, message: e.Message})
		return
	}
	if m, ok := e.Message.(wire.ClusterMap); ok && (r.places == nil || m.Epoch >= r.places.Epoch) {
		r.places = &m
	}
	row := r.add(e, send, e.From, r.causeOf(e), describe(e.Message))
	r.rows.list[row].other = r.timelines.actor(e.To)
	r.rows.about(row, group(e), word(e.Message))
	r.flights.sent(e, row)
}

// received records that an actor begins to handle a message, which starts a turn.
func (r *Recorder) received(e *sim.Event) {
	p := posted{from: e.From, kind: receive}
	text := ""
	if e.Packet != 0 {
		p.cause = r.flights.received(e.Packet, len(r.rows.list))
	} else {
		p = r.mail.take(e)
		text = p.describe()
	}
	row := r.add(e, p.kind, e.To, p.cause, text)
	r.rows.list[row].other = r.timelines.actor(e.From)
	if p.word == "" {
		p.word = word(e.Message)
	}
	r.rows.about(row, group(e), p.word)
	r.mail.began(e.To, row)
	if isConnection(e.To) {
		r.relays[e.To.Node] = relay{asked: row, client: r.relays[e.To.Node].client}
	}
}

// asked records an actor's disk request.
func (r *Recorder) asked(e *sim.Event) {
	what, text := e.Kind.String(), e.Log
	switch e.Kind {
	case sim.Appended:
		text = r.appended(e)
	case sim.SyncAsked:
		text = fmt.Sprintf("%s mark=%d", e.Log, e.Mark)
	case sim.DiskAsked:
		what = e.Text
	}
	row := r.add(e, ask, e.From, r.mail.turn[e.From], text)
	r.rows.about(row, group(e), what)
	r.mail.ask(e, row)
}

// shown records an observation of the harness that is not part of the trace.
func (r *Recorder) shown(e *sim.Event) {
	switch seen := e.Message.(type) {
	case cluster.MapChange:
		if news := tellMap(seen); len(news) > 0 {
			who := actors.Ref{Node: e.Node, Name: message.PeerName(wire.DirectoryGroup)}
			row := r.add(e, note, who, r.mail.turn[who], fmt.Sprintf("%v: %s", seen, strings.Join(news, "; ")))
			r.rows.about(row, wire.DirectoryGroup, "map")
		}
	case cluster.Applied:
		who := actors.Ref{Node: e.Node, Name: message.PeerName(seen.Group)}
		row := r.add(e, apply, who, r.mail.turn[who], seen.Entry.String())
		r.rows.about(row, seen.Group, "apply")
		r.rows.list[row].applied, r.rows.list[row].stamp = uint64(seen.Entry.Index), seen.Entry.Stamp
	}
}

// noted records an annotation by the harness.
func (r *Recorder) noted(e *sim.Event) {
	row := r.add(e, note, actors.Ref{}, none, e.Text)
	r.rows.about(row, 0, "note")
	if e.Text == "healed" {
		r.healed = e.At
	}
}

// changed records an event that affects a whole node.
func (r *Recorder) changed(e *sim.Event) {
	kind, text := happening(e)
	row := r.add(e, kind, actors.Ref{Node: e.Node, Name: e.From.Name}, none, text)
	r.rows.about(row, 0, e.Kind.String())
	r.bands.changed(e, r.timelines.of(e.Node))
	switch e.Kind {
	case sim.Crashed:
		r.mail.crashed(e.Node)
		r.relays[e.Node] = relay{crash: row}
	case sim.Restarted:
		r.mail.running[e.Node] = row
		delete(r.relays, e.Node)
	}
}

// add appends a row and returns its number.
func (r *Recorder) add(e *sim.Event, kind rowKind, who actors.Ref, cause int, text string) int {
	if e.Node != 0 {
		r.timelines.of(e.Node)
	}
	return r.rows.add(row{at: e.At, seq: e.Seq, kind: kind, actor: r.timelines.actor(who), cause: cause}, text)
}

// A rowKind is the kind of event that a row records. The page relies on these numbers.
type rowKind uint8

const (
	send    rowKind = iota // a packet leaves for another node
	receive                // an actor handles a packet
	local                  // an actor handles a message from its own node, or from the harness
	timer                  // an actor handles its timer
	ask                    // an actor makes a disk request
	answer                 // an actor handles the answer of its disk
	apply                  // a replica applies an entry
	crash
	restart
	pause
	resume
	halt
	panicked
	clock
	note // the harness annotates the run
	mark // an actor reached a rare branch
	rowKinds
)

// rowKindNames are the names of the kinds on the page.
var rowKindNames = [rowKinds]string{
	"send", "receive", "local", "timer", "disk", "disk answer", "apply", "crash", "restart", "pause", "resume",
	"halt", "panic", "clock", "note", "mark",
}

// none is the row number that stands for no row.
const none = 0

// A row is one recorded event. Rows are in the order of the run. Row 0 is a placeholder for none.
type row struct {
	at      time.Duration
	seq     uint64 // the number of the trace event; a Shown event has the previous event's number
	kind    rowKind
	actor   int          // the acting actor, as numbered by timelines; 0 is none
	other   int          // the other end of a message
	group   raft.GroupID // the Raft group that it concerns; 0 is none
	word    int          // the kind of message or disk request, as an index into rows.words
	cause   int          // the row that caused this row: the send of a message, or the sender's turn
	text    int          // an index into rows.texts
	applied uint64       // the entry's index, in an apply row
	stamp   raft.Stamp   // the entry's stamp, in an apply row
}

// rows holds all recorded rows.
type rows struct {
	list  []row
	texts texts
	words names
}

func (r *rows) init() {
	r.texts.init()
	r.words.init()
	r.list = []row{{}}
	r.texts.add("")
}

// add appends a row with the given text, and returns its number.
func (r *rows) add(one row, text string) int {
	one.text = r.texts.add(text)
	r.list = append(r.list, one)
	return len(r.list) - 1
}

// about sets the group that a row concerns, and the word that names it.
func (r *rows) about(number int, group raft.GroupID, word string) {
	r.list[number].group = group
	r.list[number].word = r.words.number(word)
}

// names interns strings.
type names struct {
	list   []string
	byName map[string]int
}

func (n *names) init() {
	n.byName = map[string]int{}
	n.number("")
}

// number returns the number of a name, and assigns a number to a new name.
func (n *names) number(name string) int {
	i, known := n.byName[name]
	if !known {
		i = len(n.list)
		n.list = append(n.list, name)
		n.byName[name] = i
	}
	return i
}

// timelines numbers the nodes and the actors of a run in the order they appear. Actor 0 stands for a sender that is no
// actor: the harness or a disk.
type timelines struct {
	nodes   []actors.NodeID
	byNode  map[actors.NodeID]int
	actors  []actors.Ref
	byActor map[actors.Ref]int
	servers int // how many of the nodes are servers
}

func (l *timelines) init() {
	l.byNode = map[actors.NodeID]int{}
	l.byActor = map[actors.Ref]int{{}: 0}
	l.actors = []actors.Ref{{}}
}

// of returns the timeline of a node.
func (l *timelines) of(n actors.NodeID) int {
	i, known := l.byNode[n]
	if !known {
		i = len(l.nodes)
		l.nodes = append(l.nodes, n)
		l.byNode[n] = i
		if !n.IsClient() {
			l.servers++
		}
	}
	return i
}

// actor returns the number of an actor.
func (l *timelines) actor(r actors.Ref) int {
	i, known := l.byActor[r]
	if !known {
		i = len(l.actors)
		l.actors = append(l.actors, r)
		l.byActor[r] = i
	}
	return i
}

// timelineName returns the display name of a node.
func timelineName(n actors.NodeID) string {
	if n == cluster.Operator {
		return "operator"
	}
	if n.IsClient() {
		return "client " + strings.TrimPrefix(n.String(), "c")
	}
	return "node " + n.String()
}

// group returns the Raft group that an event concerns, judging by its actors and its message, or 0.
func group(e *sim.Event) raft.GroupID {
	switch m := e.Message.(type) {
	case snapshot.PieceRequest:
		return m.Group
	case snapshot.Piece:
		return m.Group
	case journal.Append:
		return m.Group
	}
	if g := groupOf(e.To.Name); g != 0 {
		return g
	}
	return groupOf(e.From.Name)
}

// groupOf parses the group from the name of a peer actor. It returns 0 for any other actor.
func groupOf(name string) raft.GroupID {
	if g, isPeer := message.GroupOf(name); isPeer {
		return g
	}
	return 0
}

// happening returns the row kind and the text for an event that affects a whole node.
func happening(e *sim.Event) (rowKind, string) {
	switch e.Kind {
	case sim.Crashed:
		return crash, "the node lost all state except its disk"
	case sim.Restarted:
		return restart, fmt.Sprintf("the node starts (start number %d)", e.Mark)
	case sim.Paused:
		return pause, "the process is paused"
	case sim.Resumed:
		return resume, "the process resumes"
	case sim.Halted:
		return halt, fmt.Sprint(e.Err)
	case sim.Panicked:
		return panicked, e.Text
	case sim.Drifted:
		return clock, fmt.Sprintf("the clock runs %d ppm fast", int64(e.Mark))
	}
	return clock, strings.SplitAfterN(e.String(), " ", 4)[3]
}

// describe prints a message in one line. A message without a description is shown by its type only, because its fields
// may hold pointers, which differ between runs.
func describe(m actors.Message) string {
	switch m := m.(type) {
	case nil:
		return ""
	case fmt.Stringer:
		return m.String()
	case peer.LeaderInfo:
		return fmt.Sprintf("Led %s leader=%d term=%d voters=%v", groupField(m.Group), m.Leader, m.Term, m.Voters)
	case journal.Append:
		return fmt.Sprintf("Append %s %s", groupField(m.Group), describeSave(m.Save))
	case journal.Saved:
		return fmt.Sprintf("Saved %s number=%d", groupField(m.Group), m.Number)
	case wire.ClusterMap:
		return fmt.Sprintf("ClusterMap epoch=%d leaders=%v", m.Epoch, m.Leaders)
	}
	return fmt.Sprintf("%T", m)
}

// groupField formats a group as a field in the description of a message.
func groupField(g raft.GroupID) string {
	if g == wire.DirectoryGroup {
		return "directory"
	}
	return fmt.Sprintf("partition=%d", wire.Partition(g))
}

// describeSave describes the data that a replica saves.
func describeSave(s raft.Save) string {
	text := fmt.Sprintf("term=%d vote=%d", s.Vote.Term, s.Vote.For)
	if s.Snapshot.Index > 0 {
		text += fmt.Sprintf(" snapshot=%d@%d", s.Snapshot.Index, s.Snapshot.Term)
	}
	if n := len(s.Entries); n > 0 {
		text += fmt.Sprintf(" entries=%d..%d", s.Entries[0].Index, s.Entries[n-1].Index)
	}
	if s.Damaged {
		text += " damaged"
	}
	return text
}

// word names the kind of a message, for filters.
func word(m actors.Message) string {
	if r, ok := m.(raft.Message); ok {
		return r.Kind.String()
	}
	name := fmt.Sprintf("%T", m)
	return name[strings.LastIndexByte(name, '.')+1:]
}

// appended describes an appended record by the saves in it, and passes them to r.replicas.
func (r *Recorder) appended(e *sim.Event) string {
	text := fmt.Sprintf("%s %d bytes", e.Log, len(e.Record))
	for _, a := range changes(e) {
		r.replicas.saved(e, a)
		text += fmt.Sprintf("; %s %s", groupField(a.Group), describeSave(a.Save))
	}
	return text
}
