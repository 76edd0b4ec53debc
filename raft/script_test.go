package raft

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var rewrite = flag.Bool("rewrite", false, "record the traces in testdata; read the diff")

// TestScripts runs the scripts in testdata, and the scripts in testdata/literature, which reproduce cases from
// publications on Raft. Each file is named after the behavior that it shows. A step of a script consists of comments,
// commands, a line of dashes and the expected output, and ends with an empty line. [scriptRun.commands] lists the
// commands.
func TestScripts(t *testing.T) {
	for _, pattern := range []string{"testdata/*.txt", "testdata/literature/*.txt"} {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("no scripts %s: %v", pattern, err)
		}
		for _, file := range files {
			name := strings.TrimSuffix(filepath.Base(file), ".txt")
			t.Run(name, func(t *testing.T) { runScript(t, file) })
		}
	}
}

func runScript(t *testing.T, file string) {
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	got := trace(string(want))
	if *rewrite {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if got != string(want) {
		t.Errorf("%s\n%s", file, firstDifference(got, string(want)))
	}
}

// trace runs a script and returns it with the actual output of each step.
func trace(script string) string {
	text, _ := traceWithMarks(script)
	return text
}

// traceWithMarks is like trace, but also returns the marks that the script reached.
func traceWithMarks(script string) (string, Marks) {
	var out strings.Builder
	s := &scriptRun{hosts: map[ID]*host{}, rands: map[ID]time.Duration{}, marks: map[ID]Snapshot{}, walls: map[ID]wallClock{}}
	for step := range strings.SplitSeq(strings.TrimSpace(script), "\n\n") {
		head, _, _ := strings.Cut(step, "\n---")
		s.seen.Reset()
		for line := range strings.SplitSeq(head, "\n") {
			if !strings.HasPrefix(line, "#") {
				s.run(line)
			}
		}
		if s.seen.Len() == 0 {
			s.say("ok")
		}
		fmt.Fprintf(&out, "%s\n---\n%s\n", head, s.seen.String())
	}
	return strings.TrimSuffix(out.String(), "\n"), s.reached
}

func firstDifference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(g), len(w)) {
		if g[i] != w[i] {
			return fmt.Sprintf("line %d:\n got %s\nwant %s", i+1, g[i], w[i])
		}
	}
	return fmt.Sprintf("got %d lines, want %d", len(g), len(w))
}

// TestScriptsReachEveryMark checks that each mark is reached by at least one script. The scripts' output shows where.
func TestScriptsReachEveryMark(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	var reached Marks
	for _, file := range files {
		script, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		_, marks := traceWithMarks(string(script))
		reached |= marks
	}
	for _, m := range EveryMark() {
		if reached>>m&1 == 0 {
			t.Errorf("no script reaches %v", m)
		}
	}
}

// A scriptRun is a Raft group in which a script controls every event.
type scriptRun struct {
	now     time.Duration
	walls   map[ID]wallClock // wall clocks by host; None holds the default
	config  Config
	hosts   map[ID]*host
	rands   map[ID]time.Duration
	marks   map[ID]Snapshot
	oldDisk State // the disk that backup has copied
	network []Message
	cut     map[ID]bool // the hosts on one side of a network partition
	seen    bytes.Buffer
	mute    bool
	closing bool  // Input.Closing
	reached Marks // includes the marks of muted commands

	snapshotBytes int // Input.CapturedBytes
}

func (s *scriptRun) say(format string, args ...any) {
	if !s.mute {
		fmt.Fprintf(&s.seen, format+"\n", args...)
	}
}

// run runs one command. A panic becomes part of the output.
func (s *scriptRun) run(line string) {
	words := strings.Fields(line)
	defer func() {
		s.mute = false
		if p := recover(); p != nil {
			s.say("panic: %v", p)
		}
	}()
	if words[0] == "quietly" {
		s.mute, words = true, words[1:]
	}
	command, known := s.commands()[words[0]]
	if !known {
		panic("unknown command " + words[0])
	}
	command(arguments(words[1:]))
}

func (s *scriptRun) commands() map[string]func(args) {
	return map[string]func(args){
		"group":    s.group,    // voters=N spare=M fast=1,2 and limits: start N voters, and M replicas without a group
		"state":    s.state,    // N term= vote= snapshot= of= entries=1,1,2x3 damaged=1 floor=2@1: restart N from this state
		"wait":     s.wait,     // MS: advance time by MS milliseconds
		"wall":     s.setWall,  // STAMP [N]: set the wall clock of N, or the default wall clock
		"rand":     s.setRand,  // N MS: set the random part of the election timeout of N
		"tick":     s.tick,     // N...: step without input, unless the replica was removed
		"propose":  s.propose,  // N DATA... [after=STAMP]
		"noop":     s.noOp,     // N: request a no-op entry
		"read":     s.read,     // N NUMBER...
		"close":    s.close,    // N STAMP: ask N to close that stamp
		"closed":   s.closed,   // [N]: print the closed stamp
		"due":      s.due,      // [N]: print the time until the next deadline
		"change":   s.change,   // N VOTER... [learners=4,5] [epoch=7]: request a membership change
		"transfer": s.transfer, // N TO, or N anyone: request a leadership transfer
		"liveness": s.liveness, // N ABOUT [silent=1]: tell N whether ABOUT is reachable
		"ended":    s.ended,    // N ABOUT: give N a hint that the process of ABOUT has exited
		"members":  s.members,  // [N]: print the current configuration
		"capture":  s.capture,  // N: take a snapshot, which is durable immediately
		"mark":     s.mark,     // N: start a snapshot
		"marked":   s.marked,   // N: make the started snapshot durable
		"install":  s.install,  // N FROM, or N index= term= stamp=: install the newest snapshot of FROM, or the given one
		"saved":    s.saved,    // N [COUNT]: make the oldest COUNT Saves durable, or all
		"deliver":  s.deliver,  // MESSAGES: deliver each in its own step
		"copy":     s.copy,     // MESSAGES: deliver them, but also leave them in the network
		"drop":     s.drop,     // MESSAGES: discard them
		"cut":      s.cutOff,   // N...: partition these hosts from the others; without arguments, heal the partition
		"network":  s.list,     // MESSAGES: print them
		"send":     s.send,     // FROM TO KIND FIELD=...: deliver a forged message
		"crash":    s.crash,    // N [COUNT]: crash N; COUNT of its pending Saves survive
		"restart":  s.restart,  // N
		"backup":   s.backup,   // N: copy the disk of N
		"revert":   s.revert,   // N: restart N on that copy
		"settle":   s.settle,   // deliver all messages and complete all Saves, until none is left
		"elect":    s.elect,    // N: let N time out and campaign, then settle
		"status":   s.status,   // [N]
		"stamps":   s.stamps,   // N: print the stamps of all entries
		"log":      s.log,      // N
	}
}

// args are the arguments of a command: positional words and name=value pairs. Messages are selected by #NUMBER, by FROM
// TO, or by KIND. The default is all messages.
type args struct {
	words []string
	named map[string]string
}

func arguments(words []string) args {
	a := args{named: map[string]string{}}
	for _, w := range words {
		if name, value, ok := strings.Cut(w, "="); ok {
			a.named[name] = value
		} else {
			a.words = append(a.words, w)
		}
	}
	return a
}

func number(word string) int {
	n, err := strconv.Atoi(word)
	if err != nil {
		panic(err)
	}
	return n
}

func (a args) number(i int) int { return number(a.words[i]) }

func (a args) id(i int) ID { return ID(a.number(i)) }

// set stores the named argument in n, if it is present.
func (a args) set(name string, n *int) {
	if v, ok := a.named[name]; ok {
		*n = number(v)
	}
}

func (a args) get(name string) uint64 {
	n := 0
	a.set(name, &n)
	return uint64(n)
}

// entries parses a list of terms, such as 1,1,2x3, into entries that follow the index before. A term with a
// configuration, such as 2:2.3.4/1.2.3, becomes a configuration entry.
func entries(text string, before Index) (list []Entry) {
	for run := range strings.SplitSeq(text, ",") {
		if run == "" {
			continue
		}
		run, members, changes := strings.Cut(run, ":")
		term, count, _ := strings.Cut(run, "x")
		for range number("0"+count) + 1 - min(1, len(count)) {
			i := before + Index(len(list)) + 1
			list = append(list, Entry{
				Index: i, Term: Term(number(term)), Kind: Command,
				Stamp: (Stamp(1000*number(term)) + Stamp(i)) * TermStampGap, Data: fmt.Appendf(nil, "%d@%s", i, term),
			})
		}
		if changes {
			e := &list[len(list)-1]
			e.Kind, e.Data = Membership, configurationOf(members).AppendTo(nil)
		}
	}
	return list
}

// configurationOf parses VOTERS/OUTGOING/LEARNERS/TARGET, where each list has the form 1.2.3.
func configurationOf(text string) (c Configuration) {
	lists := []*[]ID{&c.Voters, &c.Outgoing, &c.Learners, &c.Target}
	for i, part := range strings.Split(text, "/") {
		*lists[i] = ids(part, ".")
	}
	return c
}

func ids(text, separator string) (list []ID) {
	for word := range strings.SplitSeq(text, separator) {
		if word != "" {
			list = append(list, ID(number(word)))
		}
	}
	return list
}

func (s *scriptRun) group(a args) {
	s.config = Config{
		ElectionTimeout: testElection, HeartbeatInterval: testHeartbeat, ClockDrift: 0.1,
		BatchBytes: 1 << 20, InflightMessages: 100, InflightBytes: 1 << 20, UncommittedBytes: 1 << 20,
		Leases: a.get("leases") == 1, QuiesceAfter: int(a.get("quiesce")),
	}
	s.config.SpareInterval = time.Duration(a.get("spare-interval")) * time.Millisecond
	s.closing = a.get("closing") == 1
	a.set("batch", &s.config.BatchBytes)
	a.set("inflight", &s.config.InflightMessages)
	a.set("inflight-bytes", &s.config.InflightBytes)
	a.set("uncommitted", &s.config.UncommittedBytes)
	a.set("lagging", &s.config.LaggingBytes)
	a.set("trailing", &s.config.TrailingBytes)
	a.set("catch-up", &s.config.CatchUpBytes)
	a.set("small-lane", &s.config.SmallLaneBytes)
	a.set("snapshot-bytes", &s.snapshotBytes)
	for id := range ID(a.get("voters")) {
		s.config.Voters = append(s.config.Voters, id+1)
	}
	for i := range a.get("voters") + a.get("spare") {
		id := ID(i + 1)
		s.rands[id] = time.Duration(i) * testHeartbeat
		c := s.configOf(id, a.get("preferred") == uint64(id))
		c.FastFailover = slices.Contains(ids(a.named["fast"], ","), id)
		s.hosts[id] = newHost(c, s.now, s.rand(id))
	}
}

func (s *scriptRun) configOf(id ID, eager bool) Config {
	c := s.config
	c.ID, c.Preferred = id, eager
	if !slices.Contains(c.Voters, id) {
		c.Voters = nil
	}
	return c
}

func (s *scriptRun) rand(id ID) func(int) int {
	return func(n int) int { return int(s.rands[id]) }
}

func (s *scriptRun) state(a args) {
	h := s.hosts[a.id(0)]
	h.disk = State{
		Vote:    Vote{Term(a.get("term")), ID(a.get("vote"))},
		Entries: entries(a.named["entries"], Index(a.get("snapshot"))),
	}
	h.disk.Damaged = a.get("damaged") == 1
	if index, of, ok := strings.Cut(a.named["floor"], "@"); ok {
		h.disk.Floor = Floor{Index(number(index)), Term(number(of))}
	}
	if i := Index(a.get("snapshot")); i > 0 {
		h.disk.Snapshot = s.snapshot(i, Term(a.get("of")))
	}
	h.start(s.now)
}

func (s *scriptRun) backup(a args) { s.oldDisk = s.hosts[a.id(0)].disk }

func (s *scriptRun) revert(a args) {
	h := s.hosts[a.id(0)]
	h.disk = s.oldDisk
	h.start(s.now)
}

func (s *scriptRun) wait(a args) { s.now += time.Duration(a.number(0)) * time.Millisecond }

// A wallClock is a clock that was set to wall at the monotonic time set.
type wallClock struct {
	wall Stamp
	set  time.Duration
}

func (s *scriptRun) setWall(a args) {
	id := None
	if len(a.words) > 1 {
		id = a.id(1)
	}
	s.walls[id] = wallClock{Stamp(a.number(0)), s.now}
}

func (s *scriptRun) wall(id ID) Stamp {
	d, off := s.walls[id]
	if !off {
		d = s.walls[None]
	}
	return d.wall + Stamp(s.now-d.set)
}

func (s *scriptRun) setRand(a args) {
	s.rands[a.id(0)] = time.Duration(a.number(1)) * time.Millisecond
}

func (s *scriptRun) tick(a args) {
	for i := range a.words {
		if s.hosts[a.id(i)].tombstone == nil {
			s.step(a.id(i), Input{})
		}
	}
}

func (s *scriptRun) propose(a args) {
	in := Input{}
	for _, w := range a.words[1:] {
		p := Proposal{After: Stamp(a.get("after")), Data: []byte(w)}
		if letter, count, ok := strings.Cut(w, "*"); ok {
			p.Data = bytes.Repeat([]byte(letter), number(count))
		}
		in.Proposals = append(in.Proposals, p)
	}
	s.step(a.id(0), in)
}

func (s *scriptRun) noOp(a args) { s.step(a.id(0), Input{NoOp: true}) }

func (s *scriptRun) close(a args) { s.step(a.id(0), Input{Close: Stamp(a.number(1))}) }

func (s *scriptRun) due(a args) {
	for _, id := range s.chosenHosts(a) {
		s.say("%d due in %v", id, s.hosts[id].replica.Deadline()-s.now)
	}
}

func (s *scriptRun) closed(a args) {
	for _, id := range s.chosenHosts(a) {
		s.say("%d closed=%d", id, s.hosts[id].replica.out.Closed)
	}
}

func (s *scriptRun) read(a args) {
	in := Input{}
	for i := range a.words[1:] {
		in.Reads = append(in.Reads, uint64(a.number(i+1)))
	}
	s.step(a.id(0), in)
}

func (s *scriptRun) change(a args) {
	c := &Change{Learners: ids(a.named["learners"], ","), Epoch: a.get("epoch")}
	for i := range a.words[1:] {
		c.Voters = append(c.Voters, a.id(i+1))
	}
	s.step(a.id(0), Input{Change: c})
}

func (s *scriptRun) transfer(a args) {
	to := Anyone
	if a.words[1] != "anyone" {
		to = a.id(1)
	}
	s.step(a.id(0), Input{Transfer: to})
}

func (s *scriptRun) liveness(a args) {
	s.step(a.id(0), Input{Liveness: []Liveness{{ID: a.id(1), Silent: a.get("silent") == 1}}})
}

func (s *scriptRun) ended(a args) { s.step(a.id(0), Input{Ended: []ID{a.id(1)}}) }

func (s *scriptRun) members(a args) {
	for _, id := range s.chosenHosts(a) {
		if r := s.hosts[id].replica; r != nil {
			s.say("%d is in %v since %d", id, r.Status().Configuration, r.Status().Configured)
		}
	}
}

func (s *scriptRun) saved(a args) {
	h := s.hosts[a.id(0)]
	count := len(h.queue)
	if len(a.words) > 1 {
		count = a.number(1)
	}
	h.sync(count)
	s.step(a.id(0), Input{})
}

func (s *scriptRun) crash(a args) {
	count := 0
	if len(a.words) > 1 {
		count = a.number(1)
	}
	s.hosts[a.id(0)].crash(count)
}

func (s *scriptRun) capture(a args) {
	s.mark(a)
	s.marked(a)
}

func (s *scriptRun) mark(a args) {
	s.marks[a.id(0)] = s.hosts[a.id(0)].replica.NextSnapshot()
	s.say("%d captures %v", a.id(0), s.marks[a.id(0)])
}

func (s *scriptRun) marked(a args) {
	s.step(a.id(0), Input{Captured: s.marks[a.id(0)], CapturedBytes: s.snapshotBytes})
}

// snapshot returns a snapshot that matches the entry that [entries] creates for index i and term.
func (s *scriptRun) snapshot(i Index, term Term) Snapshot {
	return Snapshot{Index: i, Term: term, Stamp: (Stamp(1000*term) + Stamp(i)) * TermStampGap,
		Configuration: Configuration{Voters: s.config.Voters}}
}

func (s *scriptRun) install(a args) {
	installed := s.snapshot(Index(a.get("index")), Term(a.get("term")))
	if len(a.words) > 1 {
		installed = s.hosts[a.id(1)].replica.snapshot
	}
	if stamp := a.get("stamp"); stamp > 0 {
		installed.Stamp = Stamp(stamp) * TermStampGap
	}
	s.step(a.id(0), Input{Installed: installed})
}

func (s *scriptRun) restart(a args) { s.hosts[a.id(0)].start(s.now) }

// chosen returns a predicate for the messages in the network that a selects.
func (s *scriptRun) chosen(a args) func(i int, m Message) bool {
	return func(i int, m Message) bool {
		switch {
		case len(a.words) == 0:
			return true
		case strings.HasPrefix(a.words[0], "#"):
			return slices.Contains(a.words, fmt.Sprintf("#%d", i+1))
		case len(a.words) >= 2:
			return m.From == a.id(0) && m.To == a.id(1) &&
				(len(a.words) == 2 || a.words[2] == m.Kind.String())
		}
		return a.words[0] == m.Kind.String()
	}
}

// take returns the selected messages, and removes them from the network unless stay is true.
func (s *scriptRun) take(a args, stay bool) (taken []Message) {
	var left []Message
	chosen := s.chosen(a)
	for i, m := range s.network {
		if chosen(i, m) {
			taken = append(taken, m)
		}
		if stay || !chosen(i, m) {
			left = append(left, m)
		}
	}
	s.network = left
	return taken
}

func (s *scriptRun) deliver(a args) { s.deliverAll(s.take(a, false)) }

func (s *scriptRun) copy(a args) { s.deliverAll(s.take(a, true)) }

func (s *scriptRun) deliverAll(messages []Message) {
	for _, m := range messages {
		switch h := s.hosts[m.To]; {
		case h.replica != nil:
			s.step(m.To, Input{Messages: []Message{m}})
		case h.tombstone != nil:
			s.answerFromTombstone(h, m)
		}
	}
}

// answerFromTombstone lets the tombstone of h handle m, and prints the result.
func (s *scriptRun) answerFromTombstone(h *host, m Message) {
	id := h.config.ID
	if state, ok := h.tombstone.Rejoin(id, m); ok {
		h.disk = state
		s.say("%d comes back", id)
		h.start(s.now)
		return
	}
	if answer, ok := h.tombstone.Answer(id, m); ok {
		s.say("%v", answer)
		if !s.isLost(answer) {
			s.network = append(s.network, answer)
		}
	}
}

func (s *scriptRun) drop(a args) {
	for _, m := range s.take(a, false) {
		s.say("lost %v", m)
	}
}

func (s *scriptRun) cutOff(a args) {
	s.cut = map[ID]bool{}
	for i := range a.words {
		s.cut[a.id(i)] = true
	}
}

// isLost reports whether m would cross the network partition.
func (s *scriptRun) isLost(m Message) bool { return s.cut[m.From] != s.cut[m.To] }

func (s *scriptRun) list(a args) {
	chosen := s.chosen(a)
	for i, m := range s.network {
		if chosen(i, m) {
			s.say("#%d %v", i+1, m)
		}
	}
}

func (s *scriptRun) send(a args) {
	m := Message{From: a.id(0), To: a.id(1), Term: Term(a.get("term")), Index: Index(a.get("index")),
		LogTerm: Term(a.get("logterm")), Hint: Index(a.get("hint")), Commit: Index(a.get("commit")),
		Round: a.get("round"), Entries: entries(a.named["entries"], Index(a.get("first")+a.get("index")))}
	m.Forced, m.Abstains = a.get("forced") == 1, a.get("abstains") == 1
	m.Kind = MessageKind(max(0, slices.Index(kindNames[:], a.words[2])))
	s.step(m.To, Input{Messages: []Message{m}})
}

func (s *scriptRun) settle(args) {
	for range 1000 {
		moved := len(s.network) > 0
		s.deliver(args{})
		for _, id := range s.chosenHosts(args{}) {
			if h := s.hosts[id]; h.replica != nil && len(h.queue) > 0 {
				moved = true
				s.saved(args{words: []string{fmt.Sprint(id)}})
			}
		}
		if !moved {
			return
		}
	}
	panic("the group never settles")
}

func (s *scriptRun) elect(a args) {
	s.now += 2 * testElection
	s.tick(a)
	s.settle(a)
}

// chosenHosts returns the host that a names, or all hosts.
func (s *scriptRun) chosenHosts(a args) []ID {
	if len(a.words) > 0 {
		return []ID{a.id(0)}
	}
	return slices.Sorted(maps.Keys(s.hosts))
}

func (s *scriptRun) status(a args) {
	for _, id := range s.chosenHosts(a) {
		if h := s.hosts[id]; h.tombstone != nil {
			s.say("%d left: term=%d vote=%d floor=%d@%d %v", id, h.tombstone.Vote.Term, h.tombstone.Vote.For,
				h.tombstone.Floor.Index, h.tombstone.Floor.Term, h.tombstone.Configuration)
			continue
		}
		if s.hosts[id].replica == nil {
			s.say("%d crashed", id)
			continue
		}
		v := s.hosts[id].replica.Status()
		s.say("%d %v term=%d vote=%d leader=%d last=%d durable=%d commit=%d delivered=%d refused=%d",
			id, v.Role, v.Vote.Term, v.Vote.For, v.Leader, v.Last, v.Durable, v.Commit, v.Delivered, v.Refused)
	}
}

func (s *scriptRun) log(a args) {
	l := s.hosts[a.id(0)].replica.log
	s.say("%d holds %v", a.id(0), l.entries)
	if l.base.Index > 0 {
		s.say("%d compacted up to %d@%d", a.id(0), l.base.Index, l.base.Term)
	}
}

func (s *scriptRun) stamps(a args) {
	for _, e := range s.hosts[a.id(0)].replica.log.entries {
		s.say("%v %s stamp=%d", e, e.Data, e.Stamp)
	}
}

// step runs one step of a replica and prints its effects.
func (s *scriptRun) step(id ID, in Input) {
	h := s.hosts[id]
	before := h.replica.Status()
	in.Now, in.Wall, in.Closing = s.now, s.wall(id), s.closing
	out := h.step(in)
	s.reached |= out.Marks
	s.network = append(s.network, slices.DeleteFunc(slices.Clone(out.Messages), s.isLost)...)
	s.printRole(before, h.replica.Status())
	s.printOutput(id, in, out)
}

func (s *scriptRun) printRole(before, after Status) {
	if before.Role != after.Role || before.Vote.Term != after.Vote.Term {
		s.say("%d is %v in term %d", after.ID, after.Role, after.Vote.Term)
	}
	if before.Refused != after.Refused {
		s.say("%d refuses that", after.ID)
	}
	if before.Damaged && !after.Damaged {
		s.say("%d is healthy", after.ID)
	}
	if !before.Configuration.Equal(after.Configuration) {
		s.say("%d is in %v", after.ID, after.Configuration)
	}
	if !before.Quiesced && after.Quiesced {
		s.say("%d quiesces", after.ID)
	}
	if before.Quiesced && !after.Quiesced {
		s.say("%d wakes", after.ID)
	}
	if before.TransferTarget != after.TransferTarget && after.TransferTarget != None {
		s.say("%d hands over to %d", after.ID, after.TransferTarget)
	}
	if before.TransferTarget != None && after.TransferTarget == None && after.Role == Leader {
		s.say("%d gives up handing over", after.ID)
	}
}

func (s *scriptRun) printOutput(id ID, in Input, out Output) {
	if out.Conflict != 0 {
		s.say("%d defends its committed entry %d", id, out.Conflict)
	}
	if out.Save.Number != 0 {
		s.say("%d save %d: term=%d vote=%d %s%s", id, out.Save.Number,
			out.Save.Vote.Term, out.Save.Vote.For, snapshotOf(out.Save), positions(out.Save.Entries))
	}
	for _, m := range out.Messages {
		s.say("%v", m)
	}
	if in.Installed.Index > 0 && out.Restored.Index == 0 {
		s.say("%d does not want %v", id, in.Installed)
	} else if in.Installed.Index > 0 {
		s.say("%d restore %v", id, out.Restored)
	}
	if len(out.Committed) > 0 {
		s.say("%d apply %s", id, positions(out.Committed))
	}
	if len(in.Proposals) > 0 {
		s.say("%d accepted %d of %d", id, out.Accepted.Count, len(in.Proposals))
	}
	if len(out.Reads) > 0 {
		s.say("%d serve reads %d", id, out.Reads)
	}
	if in.Change != nil && out.Change.Refusal != 0 {
		s.say("%d refuses to change: %v", id, out.Change.Refusal)
	}
	if in.Change != nil && out.Change.Refusal == 0 {
		s.say("%d changes from entry %d on", id, out.Change.Index)
	}
	if len(out.Refused) > 0 {
		s.say("%d refuse reads %d", id, out.Refused)
	}
	for m := range out.Marks.All() {
		s.say("%d mark %s", id, marksTable[m].name)
	}
	if out.Removed != nil {
		s.say("%d leaves: %v decides without it from %d@%d on", id, out.Removed.Configuration,
			out.Removed.Floor.Index, out.Removed.Floor.Term)
		s.hosts[id].remove(*out.Removed)
	}
	if out.Fetch != (SnapshotOffer{}) {
		s.say("%d fetch snapshot %d@%d from %d", id, out.Fetch.Index, out.Fetch.Term, out.Fetch.From)
	}
}

func snapshotOf(s Save) string {
	if s.Snapshot.Index == 0 {
		return ""
	}
	return s.Snapshot.String() + " "
}

// A host is a replica and its disk. A crash loses the Saves that were not synced, except for as many of the oldest as
// the test chooses.
type host struct {
	config    Config
	rand      func(n int) int
	replica   *Replica // nil while crashed
	disk      State
	tombstone *Tombstone
	damagedAt time.Duration // when the disk last lost data, in real time
	queue     []Save        // Saves that are not synced yet
	saved     uint64
	snapshots snapshots
}

func newHost(c Config, now time.Duration, rand func(int) int) *host {
	h := &host{config: c, rand: rand}
	h.start(now)
	return h
}

func (h *host) start(now time.Duration) {
	state := h.disk
	state.Entries = slices.Clone(h.disk.Entries)
	h.replica = New(h.config, state, now, h.rand)
	h.queue, h.saved, h.snapshots, h.tombstone = nil, 0, snapshots{}, nil
}

// remove replaces the replica and its data with the tombstone t.
func (h *host) remove(t Tombstone) {
	h.replica, h.queue, h.tombstone = nil, nil, &t
	h.disk = State{Vote: t.Vote, Floor: t.Floor, Damaged: t.Damaged}
}

// step runs one step of the replica, and queues its Save for the disk.
func (h *host) step(in Input) Output {
	in.Saved = h.saved
	out := h.replica.Step(&in)
	if out.Save.Number != 0 {
		h.queue = append(h.queue, out.Save)
	}
	return *out
}

// sync makes the n oldest Saves durable.
func (h *host) sync(n int) {
	for _, s := range h.queue[:n] {
		fold(&h.disk, s)
		h.saved = s.Number
	}
	h.queue = h.queue[n:]
}

// fold applies the Save s to a disk.
func fold(disk *State, s Save) {
	disk.Vote, disk.Commit, disk.Damaged, disk.Floor = s.Vote, s.Commit, s.Damaged, s.Floor
	if i := s.Snapshot.Index; i > 0 {
		kept := []Entry(nil)
		if term(*disk, i) == s.Snapshot.Term {
			kept = disk.Entries[i-disk.Snapshot.Index:]
		}
		disk.Snapshot, disk.Entries = s.Snapshot, kept
	}
	if len(s.Entries) > 0 {
		n := s.Entries[0].Index - disk.Snapshot.Index - 1
		disk.Entries = append(slices.Clip(disk.Entries[:n]), s.Entries...)
	}
}

// last returns the last index of the log on a disk.
func last(disk State) Index { return disk.Snapshot.Index + Index(len(disk.Entries)) }

// term returns the term of entry i on a disk, or zero if it is unknown.
func term(disk State, i Index) Term {
	switch {
	case i == disk.Snapshot.Index:
		return disk.Snapshot.Term
	case i < disk.Snapshot.Index || i > last(disk):
		return 0
	}
	return disk.Entries[i-disk.Snapshot.Index-1].Term
}

// crash makes the n oldest Saves durable, and then discards everything but the disk.
func (h *host) crash(n int) {
	h.sync(n)
	h.replica, h.queue = nil, nil
}

func TestMarksHaveNamesAndMeanings(t *testing.T) {
	form := regexp.MustCompile(`^raft/[a-z]+(-[a-z]+)*$`)
	seen := map[string]bool{}
	for _, m := range EveryMark() {
		if !form.MatchString(m.String()) || m.Meaning() == "" || seen[m.String()] {
			t.Errorf("mark %d is called %q and means %q", m, m, m.Meaning())
		}
		seen[m.String()] = true
	}
}

func TestMarks(t *testing.T) {
	var got []Mark
	for m := range (Marks(1<<forcedVote | 1<<wokenByOtherReplica)).All() {
		got = append(got, m)
	}
	if len(got) != 2 || got[0] != forcedVote || got[1] != wokenByOtherReplica {
		t.Errorf("the set of two marks has %v", got)
	}
}
