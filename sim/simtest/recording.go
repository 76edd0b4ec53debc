package simtest

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/internal/plural"
	"github.com/understudy-kv/understudy/sim/report"
)

// A recording collects the data for a run's replay page. It does not affect the run, but costs time, so it is nil
// unless go test has the flag -artifacts. The methods of a nil recording do nothing. They must be called on the
// driver's goroutine.
type recording struct {
	test     *testing.T // the test outside the bubble
	recorder *report.Recorder
	world    *sim.World
	over     bool
	packets  uint64 // how many packets connections have sent
	segments map[*segment]*passage
	talks    map[uint64]*talk // by connection number
}

// A passage is the decoded content of a segment.
type passage struct {
	packet uint64 // the packet of the segment's latest transmission
	text   fmt.Stringer
	values []value // the RESP values that this segment completes
}

// These types describe the traffic on connections in words. The page identifies each kind by its type name.
type (
	command string
	reply   string
	ending  string // the end of the connection
)

func (s command) String() string { return string(s) }
func (s reply) String() string   { return string(s) }
func (s ending) String() string  { return string(s) }

// A talk is the state of the conversation on one connection.
type talk struct {
	asked, answered []byte // the bytes of an incomplete value, in each direction
	foreign         bool   // the connection does not use the Redis protocol
	closed          bool
	open            []*question
}

// A question is a batch of commands that a program wrote at once.
type question struct {
	operation int     // its number in the recorder
	commands  int     // how many of its commands are unanswered
	answers   []value // the replies so far
	outcome   report.Outcome
}

// startRecording returns a recording if the flag -artifacts is set, and otherwise nil.
func startRecording(t *testing.T) *recording {
	if !recordingWanted() {
		return nil
	}
	return &recording{test: t, recorder: report.NewRecorder(), segments: map[*segment]*passage{}, talks: map[uint64]*talk{}}
}

func recordingWanted() bool {
	f := flag.Lookup("test.artifacts")
	return f != nil && f.Value.String() == "true"
}

// follow sets the world whose clock the recording uses.
func (r *recording) follow(w *sim.World) {
	if r != nil {
		r.world = w
	}
}

// off reports whether nothing is to be recorded.
func (r *recording) off() bool { return r == nil || r.over }

// observe records an event of the world.
func (r *recording) observe(e *sim.Event) {
	if !r.off() {
		r.recorder.Observe(e)
	}
}

// tell records activity on a connection as if it were an event of the world.
func (r *recording) tell(kind sim.Kind, n actors.NodeID, from *conn, text fmt.Stringer, packet uint64, lostBy string) {
	r.recorder.Observe(&sim.Event{
		Seq: r.world.Events(), At: r.world.Now(), Kind: kind, Node: n, From: from.ref(), To: from.peer.ref(),
		Message: text, Packet: packet, Copies: 1, Text: lostBy,
	})
}

// ref names an end of a connection.
func (c *conn) ref() actors.Ref { return report.Connection(c.node, c.id/2) }

func (r *recording) talk(c *conn) *talk {
	t := r.talks[c.id/2]
	if t == nil {
		t = &talk{}
		r.talks[c.id/2] = t
	}
	return t
}

// sent records that a segment is sent, and which rule drops it, if any. It is called again for each retransmission.
func (r *recording) sent(from *conn, s *segment, lostBy string) {
	if r.off() {
		return
	}
	p := r.segments[s]
	first := p == nil
	if first {
		p = r.read(from, s)
		r.segments[s] = p
	}
	p.packet = r.send(from, p.text, lostBy)
	if first && from.node.IsClient() {
		r.ask(from, p, s.last)
	}
}

func (r *recording) send(from *conn, text fmt.Stringer, lostBy string) (packet uint64) {
	r.packets++
	packet = r.packets | 1<<63 // the high bit keeps it distinct from the world's packet numbers
	r.tell(sim.Sent, from.node, from, text, packet, "")
	if lostBy != "" {
		r.tell(sim.Lost, from.node, from, text, packet, lostBy)
	}
	return packet
}

// ask begins an operation for the commands in a segment from the program. If the program closes the connection, ask
// ends all its open operations.
func (r *recording) ask(from *conn, p *passage, last bool) {
	t := r.talk(from)
	if last {
		r.giveUp(t, "the program closed the connection")
		return
	}
	if len(p.values) == 0 {
		return
	}
	text := p.text.String()
	if n := len(p.values); n > 1 {
		text = fmt.Sprintf("%d commands: %s", n, text)
	}
	t.open = append(t.open, &question{
		operation: r.recorder.Begin(from.node, r.world.Now(), p.values[0].key(), text), commands: len(p.values),
	})
}

// read decodes the content of a segment.
func (r *recording) read(from *conn, s *segment) *passage {
	if s.last {
		return &passage{text: ending("end of stream")}
	}
	t, program := r.talk(from), from.node.IsClient()
	rest := &t.answered
	if program {
		rest = &t.asked
	}
	p := &passage{}
	if !t.foreign {
		*rest = append(*rest, s.bytes...)
	}
	for len(*rest) > 0 && !t.foreign {
		v, behind, err := readValue(*rest)
		if err != nil {
			t.foreign = err != errPartial
			break
		}
		*rest = behind
		p.values = append(p.values, v)
	}
	text := plural.Count(len(s.bytes), "byte")
	switch {
	case program && len(p.values) > 0:
		text = join(p.values, len(p.values), "; ", value.command)
	case len(p.values) > 0:
		text = join(p.values, len(p.values), "; ", value.String)
	}
	p.text = reply(text)
	if program {
		p.text = command(text)
	}
	return p
}

// arrived records that a segment reaches the peer's machine. The method received records that the peer reads it.
func (r *recording) arrived(from *conn, s *segment) {
	if p := r.passage(s); p != nil {
		r.tell(sim.Delivered, from.peer.node, from, p.text, p.packet, "")
	}
}

func (r *recording) received(from *conn, s *segment) {
	p := r.passage(s)
	if p == nil {
		return
	}
	delete(r.segments, s)
	r.tell(sim.Received, from.peer.node, from, p.text, p.packet, "")
	t := r.talk(from)
	switch {
	case from.node.IsClient():
	case s.last:
		r.giveUp(t, "the server closed the connection")
	default:
		for _, v := range p.values {
			r.answer(t, v)
		}
	}
}

// passage returns the content of a segment, or nil if the segment is not recorded.
func (r *recording) passage(s *segment) *passage {
	if r.off() {
		return nil
	}
	return r.segments[s]
}

// answer assigns a reply to the oldest unanswered command.
func (r *recording) answer(t *talk, v value) {
	if len(t.open) == 0 || v.kind == '>' { // an unsolicited message
		return
	}
	q := t.open[0]
	q.commands--
	q.answers = append(q.answers, v)
	q.outcome = max(q.outcome, v.outcome())
	if q.commands == 0 {
		t.open = t.open[1:]
		r.recorder.End(q.operation, r.world.Now(), q.outcome, join(q.answers, len(q.answers), "; ", value.String))
	}
}

// giveUp ends the unanswered operations of a connection on which no more replies will arrive.
func (r *recording) giveUp(t *talk, why string) {
	for _, q := range t.open {
		r.recorder.End(q.operation, r.world.Now(), report.Unknown, why)
	}
	t.open, t.closed = nil, true
}

// crashed records that a server has crashed with its end of a connection. Call the returned function when the other end
// learns of the crash.
func (r *recording) crashed(far *conn) (learned func()) {
	if r.off() || r.talk(far).closed {
		return func() {}
	}
	text := ending("connection reset")
	packet := r.send(far, text, "")
	return func() {
		if r.off() {
			return
		}
		r.tell(sim.Delivered, far.peer.node, far, text, packet, "")
		r.tell(sim.Received, far.peer.node, far, text, packet, "")
		r.giveUp(r.talk(far), "the connection was reset")
	}
}

// dialed records that the program dials a connection. Call the returned function with the program's end of the
// connection, or with nil if dialing failed.
func (r *recording) dialed(n actors.NodeID, address string) (connected func(*conn)) {
	if r.off() {
		return func(*conn) {}
	}
	operation := r.recorder.Begin(n, r.world.Now(), nil, "connect to "+address)
	return func(near *conn) {
		switch {
		case r.off():
		case near == nil:
			r.recorder.End(operation, r.world.Now(), report.Failed, "connection refused")
		default:
			r.recorder.End(operation, r.world.Now(), report.Answered, fmt.Sprintf("%s to node %v", near.ref().Name, near.peer.node))
		}
	}
}

// stop ends the recording, so that the shutdown of the cluster is not recorded.
func (r *recording) stop() {
	if r != nil {
		r.over = true
	}
}

// The names of the files that a failed run leaves.
const (
	pageFile = "run.html"
	planFile = "plan.yaml"
	// The labels that precede their paths in the output.
	pageLabel = "replay page:"
	planLabel = "plan file:"
)

// save writes the page and the plan of a failed run, and prints their paths.
func (r *recording) save(out io.Writer, test string, result cluster.Report) {
	if r == nil {
		return
	}
	result.Plan = withoutClients(result.Plan)
	dir := r.test.ArtifactDir()
	page, plan := filepath.Join(dir, pageFile), filepath.Join(dir, planFile)
	err := cmp.Or(writeFile(page, func(w io.Writer) error {
		return report.WriteTest(w, r.recorder, result, test, testCommand(test))
	}), os.WriteFile(plan, result.Plan.Encode(), 0o644))
	if err != nil {
		fmt.Fprintf(out, "cannot save the run:     %v\n", err)
		return
	}
	fmt.Fprintf(out, "%s             %s\n%s               %s\n", pageLabel, page, planLabel, plan)
}

func writeFile(name string, write func(io.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	return cmp.Or(write(f), f.Close())
}
