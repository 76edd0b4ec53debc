package cluster

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/plan"
)

// leaderCrashes is a small scenario in which leaders crash.
var leaderCrashes = plan.Scenario{
	Name:     "planted",
	Duration: 10 * time.Second,
	Cluster:  plan.ClusterSize{Nodes: plan.Range{Min: 3, Max: 3}, Partitions: plan.Range{Min: 1, Max: 1}, Replication: plan.Range{Min: 3, Max: 3}},
	Workload: plan.Workload{Clients: plan.Range{Min: 3, Max: 3}, Keys: plan.Range{Min: 3, Max: 3}, Pause: 10 * time.Millisecond, Reads: 0.5},
	Network:  plan.Network{Latency: time.Millisecond},
	Disk:     plan.Disks{Sync: time.Millisecond},
	Faults:   []plan.Fault{{Kind: plan.Crash, Target: plan.Leader, Every: 2 * time.Second, For: time.Second}},
}

func TestNoPlantedBug(t *testing.T) {
	skipIfShort(t)
	for seed := range sim.Seed(5) {
		if report := Run(plan.Draw(leaderCrashes, seed)); report.Verdict != check.Pass {
			t.Errorf("%v", report)
		}
	}
}

func TestPlantedBugs(t *testing.T) {
	skipIfShort(t)
	cases := []struct {
		bug   string
		plant func(*parts)
		rule  string
	}{
		{"the disk says synced before it is", func(p *parts) {
			p.disk = func(d *disk.Disk) sim.Disk { return lyingDisk{d} }
		}, check.DurablePromise},
		{"a follower acknowledges one entry too many", func(p *parts) {
			p.codec = tamperRaft(func(m raft.Message) raft.Message {
				if m.Kind == raft.AcceptEntries {
					m.Index++
				}
				return m
			})
		}, check.DurableCommit},
		{"votes reach every candidate as granted", func(p *parts) {
			p.codec = tamperRaft(func(m raft.Message) raft.Message {
				if m.Kind == raft.RefuseVote {
					m.Kind = raft.GrantVote
				}
				if m.Kind == raft.RefusePreVote {
					m.Kind, m.Term = raft.GrantPreVote, m.Term+1
				}
				return m
			})
		}, check.LeaderCompleteness},
		{"a store forgets what it was told", func(p *parts) {
			sound := p.machine
			p.machine = func() peer.StateMachine { return &forgetful{StateMachine: sound()} }
		}, check.Linearizability},
		{"a part of a value is read from the wrong place", func(p *parts) {
			sound := p.machine
			p.machine = func() peer.StateMachine { return shifted{sound()} }
		}, check.Linearizability},
		{"replicas apply differently", func(p *parts) {
			sound, made := p.machine, 0
			p.machine = func() peer.StateMachine {
				made++
				return skewed{sound(), uint64(made)}
			}
		}, check.StateEquality},
		{"replicas answer alike and hold something else", func(p *parts) {
			sound, made := p.machine, 0
			p.machine = func() peer.StateMachine {
				made++
				return secretive{sound(), uint64(made)}
			}
		}, check.StateEquality},
		{"a store keeps the bytes of a command", func(p *parts) {
			sound := p.machine
			p.machine = func() peer.StateMachine { return &clinging{StateMachine: sound()} }
		}, check.Linearizability},
		{"a client is told another number than came of its write", func(p *parts) {
			p.codec = tamper(func(m actors.Message) actors.Message {
				if r, ok := m.(message.Response); ok {
					return exaggerate(r)
				}
				return m
			})
		}, check.AcknowledgedDecided},
		{"a node breaks an invariant", func(p *parts) {
			sound := p.machine
			p.machine = func() peer.StateMachine { return fragile{sound()} }
		}, check.NoPanic},
	}
	for _, c := range cases {
		t.Run(c.bug, func(t *testing.T) {
			for seed := range sim.Seed(200) {
				r := newRun(plan.Draw(leaderCrashes, seed))
				c.plant(&r.parts)
				if found := r.execute(nil).Violations; slices.ContainsFunc(found, func(v check.Violation) bool {
					return v.Check == c.rule
				}) {
					return
				}
			}
			t.Errorf("%s did not notice in 200 seeds", c.rule)
		})
	}
}

// Some bugs are detected only in plans with particular features.
func TestPlantedBugsInOtherWorlds(t *testing.T) {
	skipIfShort(t)
	repeating, wide, drifting, packed := leaderCrashes, leaderCrashes, leaderCrashes, leaderCrashes
	packed.Workload.Together = 0.5
	compacting := leaderCrashes
	compacting.Sizes.Snapshot = plan.Range{Min: 2000, Max: 2000}
	repeating.Network.Duplicate = 0.2
	wide.Cluster.Partitions = plan.Range{Min: 3, Max: 3}
	wide.Clock.Offset = 5 * time.Second
	drifting.Faults = []plan.Fault{{Kind: plan.Isolate, Target: plan.Leader, Every: 3 * time.Second, For: 3 * time.Second}}
	cases := []struct {
		bug   string
		world plan.Scenario
		plant func(*run)
		rule  string
	}{
		{"a store runs what it has run before", repeating, func(r *run) {
			sound := r.parts.machine
			r.parts.machine = func() peer.StateMachine { return renaming{sound()} }
		}, check.ExactlyOnce},
		{"a deposed leader says that nothing happened", drifting, func(r *run) {
			r.parts.codec = tamper(func(m actors.Message) actors.Message {
				if a, ok := m.(message.Response); ok && a.Outcome == message.Unknown {
					a.Outcome = message.NotLeader
					return a
				}
				return m
			})
		}, check.DefiniteFailure},
		{"the stamps that a client has seen are not passed on", wide, func(r *run) {
			r.parts.codec = tamper(func(m actors.Message) actors.Message {
				if q, ok := m.(message.Request); ok {
					q.Seen = 0
					return q
				}
				return m
			})
		}, check.SessionOrder},
		{"clocks run as no node was told that they may", drifting, func(r *run) {
			r.plan.Cluster.Leases = true
			r.plan.Clocks = []plan.ClockSkew{{Node: 1, Drift: -600_000}, {Node: 2, Drift: 600_000}, {Node: 3, Drift: 600_000}}
		}, check.LeaseDisjointness},
		{"the last operation of a command comes later than the others", packed, func(r *run) {
			sound := r.parts.machine
			r.parts.machine = func() peer.StateMachine { return &tearing{StateMachine: sound()} }
		}, check.Linearizability},
		{"operations of one command read at different times", packed, func(r *run) {
			sound := r.parts.machine
			r.parts.machine = func() peer.StateMachine { return &squinting{StateMachine: sound()} }
		}, check.Linearizability},
		{"a store cannot read its own snapshot", compacting, func(r *run) {
			sound := r.parts.machine
			r.parts.machine = func() peer.StateMachine { return truncating{sound()} }
		}, check.Recovery},
		{"a scan leaves out a key", packed, func(r *run) {
			sound := r.parts.machine
			r.parts.machine = func() peer.StateMachine { return skipping{sound()} }
		}, check.Linearizability},
	}
	for _, c := range cases {
		t.Run(c.bug, func(t *testing.T) {
			for seed := range sim.Seed(50) {
				p := plan.Draw(c.world, seed)
				if seed < 2 {
					if report := Run(p); report.Verdict != check.Pass {
						t.Fatalf("sound parts: %v", report)
					}
				}
				r := newRun(p)
				c.plant(r)
				if found := r.execute(nil).Violations; slices.ContainsFunc(found, func(v check.Violation) bool {
					return v.Check == c.rule
				}) {
					return
				}
			}
			t.Errorf("%s did not notice in 50 seeds", c.rule)
		})
	}
}

// The checks detect a client that sends the calls of one stream concurrently instead of in order.
func TestStreamOrder(t *testing.T) {
	skipIfShort(t)
	hasty := leaderCrashes
	hasty.Workload.Ahead = 4
	disorder := func(e *sim.Event) {
		if asked, is := e.Message.(router.Submit); is && e.Kind == sim.Received {
			for _, c := range asked.Calls {
				c.Stream = 0
			}
		}
	}
	for seed := range sim.Seed(50) {
		p := plan.Draw(hasty, seed)
		if report := Run(p); seed < 3 && report.Verdict != check.Pass {
			t.Errorf("sound parts: %v", report)
		}
		if slices.ContainsFunc(Run(p, disorder).Violations, func(v check.Violation) bool { return v.Check == check.StreamOrder }) {
			return
		}
	}
	t.Errorf("%s did not notice in 50 seeds", check.StreamOrder)
}

// The checks detect a client that gives up before its timeout.
func TestGivenUpTooEarly(t *testing.T) {
	hasty := func(e *sim.Event) {
		if asked, is := e.Message.(router.Submit); is && e.Kind == sim.Received {
			for _, c := range asked.Calls {
				c.Timeout /= 8
			}
		}
	}
	for seed := range sim.Seed(50) {
		found := Run(plan.Draw(leaderCrashes, seed), hasty).Violations
		if slices.ContainsFunc(found, func(v check.Violation) bool { return v.Check == check.TriedToTheEnd }) {
			return
		}
	}
	t.Errorf("%s did not notice in 50 seeds", check.TriedToTheEnd)
}

// A node that is absent when it is removed must learn of its removal later.
func TestRemovedMemberNotTold(t *testing.T) {
	skipIfShort(t)
	moving := leaderCrashes
	moving.Cluster.Nodes = plan.Range{Min: 5, Max: 5}
	moving.Faults = []plan.Fault{
		{Kind: plan.ChangeMembers, Target: plan.Any, Every: time.Second, For: time.Second},
		{Kind: plan.CutLink, Target: plan.Any, Every: time.Second, For: 3 * time.Second},
		{Kind: plan.Crash, Target: plan.Any, Every: 2 * time.Second, For: 3 * time.Second},
	}
	for seed := range sim.Seed(100) {
		if report := Run(plan.Draw(moving, seed)); seed < 3 && report.Verdict != check.Pass {
			t.Errorf("sound parts: %v", report)
		}
		r := newRun(plan.Draw(moving, seed))
		r.parts.codec = tamperRaft(func(m raft.Message) raft.Message {
			if m.Kind == raft.TellTerm || m.Kind == raft.TellDamage {
				m.Data = nil
			}
			return m
		})
		if slices.ContainsFunc(r.execute(nil).Violations, func(v check.Violation) bool { return v.Check == check.NothingLeft }) {
			return
		}
	}
	t.Errorf("%s did not notice in 100 seeds", check.NothingLeft)
}

// A lyingDisk acknowledges a sync at once, and performs it later.
type lyingDisk struct{ *disk.Disk }

func (d lyingDisk) For(owner actors.Ref, post func(actors.Message)) actors.Disk {
	return lyingHandle{d.Disk.For(owner, func(m actors.Message) {
		if _, late := m.(actors.LogSynced); !late {
			post(m)
		}
	}), post}
}

type lyingHandle struct {
	actors.Disk
	post func(actors.Message)
}

func (h lyingHandle) SyncLog(log string, mark uint64) {
	h.Disk.SyncLog(log, mark)
	h.post(actors.LogSynced{Log: log, Mark: mark})
}

// tamperRaft returns a codec that modifies Raft messages in transit.
func tamperRaft(change func(raft.Message) raft.Message) tamper {
	return func(m actors.Message) actors.Message {
		if r, ok := m.(raft.Message); ok {
			return change(r)
		}
		return m
	}
}

// tamper is a codec that modifies messages in transit.
type tamper func(actors.Message) actors.Message

func (t tamper) Append(b []byte, m actors.Message) ([]byte, error) { return node.Codec{}.Append(b, m) }

func (t tamper) Decode(b []byte) (actors.Message, error) {
	m, err := node.Codec{}.Decode(b)
	if err != nil {
		return nil, err
	}
	return t(m), nil
}

// exaggerate adds one to every number in a response to a client.
func exaggerate(r message.Response) message.Response {
	reply, err := store.DecodeReply(r.Body)
	if err != nil {
		return r
	}
	for i := range reply.Results {
		reply.Results[i].Number++
	}
	r.Body = reply.AppendTo(nil)
	return r
}

// A forgetful machine answers every tenth query as if nothing had been written.
type forgetful struct {
	peer.StateMachine
	queries int
}

func (f *forgetful) Read(query []byte, at raft.Stamp) []byte {
	if f.queries++; f.queries%10 == 0 {
		return realParts(plan.Plan{}).machine().Read(query, at)
	}
	return f.StateMachine.Read(query, at)
}

// A shifted machine returns ranges of values that begin one byte too late.
type shifted struct{ peer.StateMachine }

func (s shifted) Read(query []byte, at raft.Stamp) []byte {
	if c, err := store.DecodeCommand(query); err == nil && len(c.Ops) == 1 && c.Ops[0].Kind == store.Range {
		c.Ops[0].Offset++
		query = c.AppendTo(nil)
	}
	return s.StateMachine.Read(query, at)
}

// A skewed machine has a different state from the other replicas.
type skewed struct {
	peer.StateMachine
	skew uint64
}

func (s skewed) Summary() message.Summary {
	sum := s.StateMachine.Summary()
	sum.Hash += s.skew
	return sum
}

// A secretive machine has extra state that no reply reveals.
type secretive struct {
	peer.StateMachine
	secret uint64
}

func (s secretive) Digest() uint64 { return s.secret }

// A clinging machine retains the bytes of the last put, although it does not own them, and answers from those bytes.
type clinging struct {
	peer.StateMachine
	command, key []byte
}

func (c *clinging) Apply(e raft.Entry) []byte {
	if run, err := store.DecodeCommand(e.Data); err == nil && len(run.Ops) == 1 && run.Ops[0].Kind == store.Put {
		c.command, c.key = run.Ops[0].Value, bytes.Clone(run.Ops[0].Key)
	}
	return c.StateMachine.Apply(e)
}

func (c *clinging) Read(query []byte, at raft.Stamp) []byte {
	answer := c.StateMachine.Read(query, at)
	q, err := store.DecodeCommand(query)
	reply, unreadable := store.DecodeReply(answer)
	if err != nil || unreadable != nil || len(q.Ops) != 1 || q.Ops[0].Kind != store.Get || !bytes.Equal(q.Ops[0].Key, c.key) ||
		reply.Results[0].Code != store.OK {
		return answer
	}
	reply.Results[0].Value = c.command
	return reply.AppendTo(nil)
}

// A renaming machine assigns every command to a new session, so it never recognizes a duplicate.
type renaming struct{ peer.StateMachine }

func (r renaming) Apply(e raft.Entry) []byte {
	if c, err := store.DecodeCommand(e.Data); err == nil && e.Kind == raft.Command && c.Session.ID != 0 {
		c.Session = store.Session{ID: uint64(e.Index), Born: c.Session.Born, Serial: 1}
		e.Data = c.AppendTo(nil)
	}
	return r.StateMachine.Apply(e)
}

// A fragile machine panics at the hundredth entry.
type fragile struct{ peer.StateMachine }

func (f fragile) Apply(e raft.Entry) []byte {
	if e.Index == 100 {
		panic("planted")
	}
	return f.StateMachine.Apply(e)
}

// A tearing machine postpones the last operation of a command that puts several keys, but reports it as done.
type tearing struct {
	peer.StateMachine
	late raft.Entry
}

func (t *tearing) Apply(e raft.Entry) []byte {
	if t.late.Index != 0 && t.late.Stamp+1 < e.Stamp { // a store needs a new stamp for each command
		t.late.Stamp = e.Stamp - 1
		t.StateMachine.Apply(t.late)
	}
	t.late = raft.Entry{}
	c, err := store.DecodeCommand(e.Data)
	last := len(c.Ops) - 1
	if err != nil || last < 1 || c.Ops[last].Kind != store.Put || c.Ops[last].If != store.Always || c.Ops[last].ReturnOld {
		return t.StateMachine.Apply(e)
	}
	rest := store.Command{Session: store.Session{ID: uint64(e.Index), Born: c.Session.Born, Serial: 1}, Ops: c.Ops[last:]}
	t.late = e
	t.late.Data = rest.AppendTo(nil)
	c.Ops = c.Ops[:last]
	e.Data = c.AppendTo(nil)
	reply, err := store.DecodeReply(t.StateMachine.Apply(e))
	if err != nil {
		panic(err)
	}
	reply.Results = append(reply.Results, store.Result{Code: store.OK, Version: uint64(e.Stamp)})
	return reply.AppendTo(nil)
}

// A squinting machine reads the first key of a command from the state before the last entry.
type squinting struct {
	peer.StateMachine
	entries []raft.Entry // all entries so far
}

func (s *squinting) Apply(e raft.Entry) []byte {
	e.Data = bytes.Clone(e.Data)
	s.entries = append(s.entries, e)
	return s.StateMachine.Apply(e)
}

func (s *squinting) Read(query []byte, at raft.Stamp) []byte {
	answer := s.StateMachine.Read(query, at)
	c, err := store.DecodeCommand(query)
	reply, unreadable := store.DecodeReply(answer)
	if err != nil || unreadable != nil || len(c.Ops) < 2 || len(s.entries) == 0 || s.entries[0].Index != 1 {
		return answer
	}
	before := realParts(plan.Plan{}).machine()
	for _, e := range s.entries[:len(s.entries)-1] {
		before.Apply(e)
	}
	old, err := store.DecodeReply(before.Read(query, at))
	if err != nil {
		panic(err)
	}
	reply.Results[0] = old.Results[0]
	return reply.AppendTo(nil)
}

// A skipping machine omits the last key from every scan that found several keys.
type skipping struct{ peer.StateMachine }

func (s skipping) Read(query []byte, at raft.Stamp) []byte {
	answer := s.StateMachine.Read(query, at)
	c, err := store.DecodeCommand(query)
	reply, unreadable := store.DecodeReply(answer)
	if err != nil || unreadable != nil || len(c.Ops) == 0 || c.Ops[0].Kind != store.Scan || len(reply.Results[0].Keys) < 2 {
		return answer
	}
	found := &reply.Results[0]
	found.Keys = found.Keys[:len(found.Keys)-1]
	if len(found.Values) > len(found.Keys) {
		found.Values = found.Values[:len(found.Keys)]
	}
	return reply.AppendTo(nil)
}

// A truncating machine drops the end of each piece of a snapshot that it restores.
type truncating struct{ peer.StateMachine }

func (m truncating) Restore() peer.Restorer { return truncatingRestorer{m.StateMachine.Restore()} }

type truncatingRestorer struct{ peer.Restorer }

func (r truncatingRestorer) Add(piece []byte) error { return r.Restorer.Add(piece[:len(piece)/2]) }
