package report

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/internal/plural"
)

// maxLines is the maximum number of lines in a story.
const maxLines = 40

// fewCalls is the maximum number of operations that a story lists individually.
const fewCalls = 12

// lastWords is how many messages a story lists before a violation.
const lastWords = 12

// A Story collects the notable events of one run. Pass its Observe method to [cluster.Run].
type Story struct {
	lines     []*line
	crashes   map[actors.NodeID]*line // the line for each node's last crash
	written   map[logName]int         // the number of records in each log
	replicas  replicas
	calls     calls
	elections map[leadershipID]*election
	decided   map[raft.GroupID][]decision // the committed entries, by index from one
	messages  []said
	elastic   bool // the directory group has committed a map
}

// A logName identifies a log on a node.
type logName struct {
	node actors.NodeID
	log  string
}

// A leadershipID is a term of a group, and the candidate or leader in it.
type leadershipID struct {
	group raft.GroupID
	term  raft.Term
	node  raft.ID
}

// An election holds the observations of one candidate.
type election struct {
	votes []raft.ID // the other replicas whose votes reached it
	won   bool      // it has sent a message as the leader
}

// A decision is a committed entry, with the first node that applied it.
type decision struct {
	at    time.Duration
	node  actors.NodeID
	entry raft.Entry
}

// A said is a recorded message between replicas.
type said struct {
	at      time.Duration
	group   raft.GroupID
	message raft.Message
}

// A weight is the importance of a line. If a story is too long, the lightest lines are dropped first.
type weight uint8

const (
	always weight = iota
	leadership
	faultSeen
	clientCall
	detail
)

// A line is one event of a story.
type line struct {
	at     time.Duration
	weight weight
	text   string
}

// NewStory returns a story that has seen nothing.
func NewStory() *Story {
	t := &Story{
		crashes: map[actors.NodeID]*line{}, written: map[logName]int{},
		elections: map[leadershipID]*election{}, decided: map[raft.GroupID][]decision{},
	}
	t.replicas.init()
	t.calls.init()
	return t
}

// Observe records the next event of the run.
func (t *Story) Observe(e *sim.Event) {
	if e.Node.IsClient() {
		t.calls.observe(e, none)
		t.clientLived(e)
		return
	}
	t.replicas.observe(e)
	switch e.Kind {
	case sim.Sent:
		t.sent(e)
	case sim.Delivered:
		t.delivered(e)
	case sim.Appended:
		t.appended(e)
	case sim.OpenDone:
		t.opened(e)
	case sim.Shown:
		t.applied(e)
		t.mapChanged(e)
	case sim.Noted:
		t.noted(e)
	default:
		t.lived(e)
	}
}

// clientLived adds a line for a client that crashes.
func (t *Story) clientLived(e *sim.Event) {
	switch e.Kind {
	case sim.Crashed:
		t.say(e.At, faultSeen, "client %d crashed", e.Node&^actors.ClientBit)
	case sim.Restarted:
		if e.Mark > 1 {
			t.say(e.At, faultSeen, "client %d restarted", e.Node&^actors.ClientBit)
		}
	}
}

// lived adds a line for an event that affects a whole node.
func (t *Story) lived(e *sim.Event) {
	switch e.Kind {
	case sim.Crashed:
		t.crashes[e.Node] = t.say(e.At, faultSeen, "node %v crashed", e.Node)
	case sim.Restarted:
		if e.Mark > 1 {
			t.say(e.At, faultSeen, "node %v restarted", e.Node)
		}
	case sim.Paused:
		t.say(e.At, faultSeen, "node %v was paused", e.Node)
	case sim.Resumed:
		t.say(e.At, faultSeen, "node %v resumed", e.Node)
	case sim.Halted:
		t.say(e.At, always, "%v halted its node: %v", e.From, e.Err)
	case sim.Panicked:
		t.say(e.At, always, "%v panicked: %s", e.From, e.Text)
	}
}

// noted adds a line for an annotation by the harness. It skips the notes about faults, whose effects get their own
// lines.
func (t *Story) noted(e *sim.Event) {
	if e.Text == "healed" {
		t.say(e.At, faultSeen, "all faults ended")
	} else if strings.Contains(e.Text, " stays away: ") || strings.HasSuffix(e.Text, " is back") {
		t.say(e.At, faultSeen, "%s", e.Text)
	}
}

// sent records a message between replicas, and adds a line for a leader's first message.
func (t *Story) sent(e *sim.Event) {
	m, ok := e.Message.(raft.Message)
	if !ok {
		return
	}
	g := groupOf(e.To.Name)
	t.messages = append(t.messages, said{e.At, g, m})
	switch m.Kind {
	case raft.AppendEntries, raft.Heartbeat:
		if of := t.election(leadershipID{g, m.Term, m.From}); !of.won {
			of.won = true
			t.say(e.At, leadership, "node %d became leader of %s in term %d%s", m.From, partition(g), m.Term, of.voters())
		}
	}
}

// delivered counts the votes that reach a candidate.
func (t *Story) delivered(e *sim.Event) {
	if m, ok := e.Message.(raft.Message); ok && m.Kind == raft.GrantVote {
		of := t.election(leadershipID{groupOf(e.To.Name), m.Term, m.To})
		if !slices.Contains(of.votes, m.From) {
			of.votes = append(of.votes, m.From)
		}
	}
}

func (t *Story) election(id leadershipID) *election {
	of := t.elections[id]
	if of == nil {
		of = &election{}
		t.elections[id] = of
	}
	return of
}

// voters lists the replicas whose votes reached a leader before its first message.
func (of *election) voters() string {
	if len(of.votes) == 0 {
		return ", with only its own vote"
	}
	names := make([]string, len(of.votes))
	for i, v := range of.votes {
		names[i] = strconv.FormatUint(uint64(v), 10)
	}
	return ", with votes from itself and node " + strings.Join(names, ", node ")
}

// appended adds lines for the saves in a record that install a fetched snapshot, or that record a loss of data.
func (t *Story) appended(e *sim.Event) {
	t.written[logName{e.Node, e.Log}]++
	for _, c := range changes(e) {
		t.saved(e, c)
	}
}

func (t *Story) saved(e *sim.Event, c journal.Change) {
	at := place{e.Node, c.Group}
	p := t.replicas.at(at)
	before := p.damaged
	t.replicas.saved(e, c)
	if c.Tombstone != nil {
		t.say(e.At, t.memberWeight(), "node %v left %s", at.node, partition(at.group))
		return
	}
	if i := c.Save.Snapshot.Index; i > p.applied {
		t.say(e.At, detail, "node %v installed a snapshot of %s at index %d from another node", at.node, partition(at.group), i)
	}
	if p.damaged != before {
		if p.damaged {
			t.say(e.At, faultSeen, "node %v detected that its replica of %s is damaged", at.node, partition(at.group))
		} else {
			t.say(e.At, faultSeen, "node %v repaired its replica of %s", at.node, partition(at.group))
		}
	}
}

// opened determines which records a crash has cost a log.
func (t *Story) opened(e *sim.Event) {
	name := logName{e.Node, e.Log}
	found, ok := e.Message.(actors.LogOpened)
	if !ok {
		return
	}
	records := len(found.Records) + found.Scanned
	if gone, crash := t.written[name]-records, t.crashes[e.Node]; gone > 0 && crash != nil {
		crash.text += fmt.Sprintf("; after the crash, %s was missing %s", e.Log, plural.Count(gone, "record"))
	}
	t.written[name] = records
}

// applied records committed entries, and adds a line for each configuration.
func (t *Story) applied(e *sim.Event) {
	a, ok := e.Message.(cluster.Applied)
	if !ok {
		return
	}
	decided := t.decided[a.Group]
	if int(a.Entry.Index) != len(decided)+1 {
		return
	}
	d := decision{e.At, e.Node, a.Entry}
	d.entry.Data = bytes.Clone(a.Entry.Data)
	t.decided[a.Group] = append(decided, d)
	if a.Entry.Kind != raft.Membership {
		return
	}
	if c, err := raft.DecodeConfiguration(a.Entry.Data); err == nil {
		t.say(e.At, t.memberWeight(), "the members of %s became %v", partition(a.Group), c)
	}
}

// mapChanged adds lines for the changes in a new map.
func (t *Story) mapChanged(e *sim.Event) {
	if c, ok := e.Message.(cluster.MapChange); ok {
		if news := tellMap(c); len(news) > 0 {
			t.elastic = true
			t.say(e.At, leadership, "%v recorded: %s", c, strings.Join(news, "; "))
		}
	}
}

// memberWeight returns the weight of a membership change. It is lower in an elastic cluster, where the map's changes
// say the same more briefly.
func (t *Story) memberWeight() weight {
	if t.elastic {
		return detail
	}
	return leadership
}

func (t *Story) say(at time.Duration, w weight, format string, args ...any) *line {
	l := &line{at, w, fmt.Sprintf(format, args...)}
	t.lines = append(t.lines, l)
	return l
}

// partition names a group as clients do.
func partition(g raft.GroupID) string { return check.Group(g).String() }

// Tell describes the run up to its first violation, one event per line. It combines the story's observations with the
// run's report.
func (t *Story) Tell(r cluster.Report) string {
	p := r.Plan
	var b strings.Builder
	fmt.Fprintf(&b, "Seed %d of %s: %s, %s with %s, %s.\n", p.Seed, p.Scenario, plural.Count(p.Cluster.Nodes, "node"),
		plural.Count(p.Cluster.Partitions, "partition"), plural.Count(p.Cluster.Replication, "replica"), plural.Count(p.Work.Clients, "client"))
	if p.Elastic.Enabled() {
		fmt.Fprintf(&b, "The cluster is %s.\n", tellElastic(p.Elastic))
	}
	if list := p.Conditions(); len(list) > 0 {
		fmt.Fprintf(&b, "Conditions for the whole run: %s.\n", strings.Join(list, "; "))
	}
	lines, left := shorten(t.told(r))
	if left > 0 {
		fmt.Fprintf(&b, "Omitted: %s of lower importance.\n", plural.Count(left, "event"))
	}
	for _, l := range lines {
		text, more, _ := strings.Cut(l.text, "\n")
		fmt.Fprintf(&b, "At %.3f s %s.\n", l.at.Seconds(), strings.TrimRight(text, "."))
		for extra := range strings.Lines(more) {
			fmt.Fprintf(&b, "  %s\n", strings.TrimRight(extra, "\n"))
		}
	}
	if n := len(r.Violations); n > 1 {
		fmt.Fprintf(&b, "The run had %s after that.\n", plural.Count(n-1, "more violation"))
	} else if n == 0 {
		fmt.Fprintf(&b, "The verdict is %v.\n", r.Verdict)
	}
	return b.String()
}

// told returns the lines of the story in order of time, causes before their effects.
func (t *Story) told(r cluster.Report) []*line {
	end, why := r.Simulated, whyNoOrder(r)
	if len(r.Violations) > 0 {
		end = r.Violations[0].At
	}
	lines := slices.Concat(faultLines(r.Plan), t.lines, t.callLines(end, why))
	if len(r.Violations) > 0 {
		v := r.Violations[0]
		lines = append(lines, t.decision(v.About)...)
		lines = append(lines, t.leadingTo(v)...)
		text := fmt.Sprintf("check %s FAILED: %s", v.Check, v.Text)
		if why != nil && why.found {
			text += "\n" + why.misfit.String()
		}
		lines = append(lines, &line{v.At, always, text})
	}
	lines = slices.DeleteFunc(lines, func(l *line) bool { return l.at > end })
	slices.SortStableFunc(lines, func(a, b *line) int { return int(a.at - b.at) })
	return lines
}

// A noOrder explains why a history has no linearization, or why a session has no sequential order.
type noOrder struct {
	domain string // the affected keys; see [check.Domain]
	misfit check.UnexplainedAnswer
	found  bool // the call that does not fit was identified
}

// whyNoOrder returns the explanation if a run's first violation is that the calls on some keys have no valid order.
// Otherwise it returns nil.
func whyNoOrder(r cluster.Report) *noOrder {
	if len(r.Violations) > 0 && r.Violations[0].About.Key != "" { // the violation's text names the call
		return &noOrder{domain: r.Violations[0].About.Key}
	}
	if len(r.Violations) == 0 || r.Violations[0].Check != r.Judgement.Check {
		return nil
	}
	m, found := r.Judgement.Unexplained()
	return &noOrder{r.Judgement.Key, m, found}
}

// concerns reports whether a call may be relevant to the violation.
func (n *noOrder) concerns(c call) bool {
	inDomain := check.Domain(c.key) == n.domain || check.Domain(c.lastKey) == n.domain
	return inDomain && !(n.found && c.begun > n.misfit.Called+callDelay)
}

// callLines returns lines for the relevant operations up to the time end. If some keys have no valid order, these are
// the operations on those keys, up to the operation that does not fit. Otherwise they are all operations.
func (t *Story) callLines(end time.Duration, why *noOrder) (lines []*line) {
	t.calls.finish()
	w, told := detail, slices.DeleteFunc(slices.Clone(t.calls.list), func(c call) bool {
		return c.begun > end || (why != nil && !why.concerns(c))
	})
	if len(told) <= fewCalls {
		w = clientCall
	}
	for _, c := range told {
		lines = append(lines, &line{c.begun, w, tellCall(c)})
	}
	return lines
}

// tellCall describes a call and its reply, even if that reply arrived after the violation. If the run was stopped at
// the violation, a pending call may still get its reply in a full replay.
func tellCall(c call) string {
	text := fmt.Sprintf("client %d sent %s", c.node&^actors.ClientBit, c.said)
	if c.outcome == Pending {
		return text + "; it had no reply by the end of this story"
	}
	told := c.results
	switch c.outcome {
	case Failed:
		told = "a definite failure"
	case Unknown:
		told = "an unknown outcome"
	}
	return text + fmt.Sprintf("; at %.3f s it got %s", c.ended.Seconds(), told)
}

// decision returns a line for the commit of the entry that a violation is about, if that commit was observed.
func (t *Story) decision(about check.About) []*line {
	g := raft.GroupID(about.Group)
	decided := t.decided[g]
	if about.Index == 0 || int(about.Index) > len(decided) {
		return nil
	}
	d := decided[about.Index-1]
	text := fmt.Sprintf("entry %d of term %d was committed in %s, and node %v was the first to apply it",
		d.entry.Index, d.entry.Term, partition(g), d.node)
	if c, err := store.DecodeCommand(d.entry.Data); err == nil && d.entry.Kind == raft.Command && about.Group != check.DirectoryGroup {
		text += ", " + (&router.Call{Ops: c.Ops}).String()
	}
	return []*line{{d.at, always, text}}
}

// leadingTo returns lines for the last messages before a violation that names a partition or a node.
func (t *Story) leadingTo(v check.Violation) (lines []*line) {
	concerns := subject(v.About)
	if concerns == nil || v.About.Key != "" { // the calls on the key explain more
		return nil
	}
	for _, s := range slices.Backward(t.messages) {
		if s.at > v.At || !concerns(s) {
			continue
		}
		if lines = append(lines, &line{s.at, always, "a message was sent in " + partition(s.group) + ": " + s.message.String()}); len(lines) == lastWords {
			break
		}
	}
	slices.Reverse(lines)
	return lines
}

// subject returns a filter for the messages that a violation concerns: the messages of its partition, or else of its
// node. It returns nil if the violation names neither.
func subject(about check.About) func(said) bool {
	switch {
	case about.Group != 0:
		return func(s said) bool { return s.group == raft.GroupID(about.Group) }
	case about.Node != 0:
		return func(s said) bool { return s.message.From == about.Node || s.message.To == about.Node }
	}
	return nil
}

// shorten drops the lightest lines, earliest first, until few enough are left. It also returns how many it dropped.
func shorten(lines []*line) (told []*line, left int) {
	surplus := max(len(lines)-maxLines, 0)
	for w := detail; w > always && left < surplus; w-- {
		lines = slices.DeleteFunc(lines, func(l *line) bool {
			if l.weight != w || left == surplus {
				return false
			}
			left++
			return true
		})
	}
	return lines, left
}
