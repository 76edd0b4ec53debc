package foreign

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// observe reports the events of the world to the checks.
func (r *run) observe(e *sim.Event) {
	switch e.Kind {
	case sim.Sent:
		if p, ok := e.Message.(Packet); ok {
			r.checkClaim(raft.ID(e.Node), p)
		}
	case sim.Restarted:
		r.consensus.Restarted(raft.ID(e.Node))
	case sim.Halted:
		r.violate(check.Violation{Check: check.Recovery, At: e.At, Text: fmt.Sprintf("%v halted: %v", e.From, e.Err)})
	case sim.Panicked:
		r.violate(check.Violation{Check: check.NoPanic, At: e.At, Text: fmt.Sprintf("%v: %s\n%s", e.From, e.Text, e.Stack)})
	}
}

// checkClaim reports the claim in a message from the replica from to the checks.
func (r *run) checkClaim(from raft.ID, p Packet) {
	c := p.Claim
	switch c.Kind {
	case Leads:
		r.leader = refOf(from).Node
		r.consensus.Led(theGroup, from, c.Term)
		r.report.Leaders[c.Term] = from
	case Campaigns:
		r.consensus.Voted(theGroup, from, c.Term, from)
	case Votes:
		r.consensus.Voted(theGroup, from, c.Term, p.To)
	case Acknowledges:
		r.consensus.Acknowledged(theGroup, from, c.Term, c.Index)
	}
}

// Applied implements [observer].
func (r *run) Applied(id raft.ID, e raft.Entry, state uint64) {
	r.consensus.Applied(theGroup, id, e, state)
	r.checkDurability(e)
	if e.Kind == raft.Membership && e.Index > r.changed {
		r.changed = e.Index
		r.report.Changes++
	}
}

// Configured implements [observer].
func (r *run) Configured(id raft.ID, i raft.Index) { r.configured[id] = max(r.configured[id], i) }

// Resumed implements [observer].
func (r *run) Resumed(id raft.ID, i raft.Index, state uint64) {
	r.consensus.Restored(theGroup, id, i, state)
}

// Restored implements [observer].
func (r *run) Restored(id raft.ID) { r.report.Restored[id]++ }

// Committed implements [observer].
func (r *run) Committed() raft.Index { return raft.Index(r.consensus.Committed(theGroup)) }

// Allowed implements [observer]. An entry that any replica applied before a read was requested was committed by then,
// so the read must see it.
func (r *run) Allowed(id raft.ID, decided, index raft.Index) {
	if index < decided {
		r.violate(check.Violation{Check: FreshRead, At: r.world.Now(), Text: fmt.Sprintf(
			"node %d may serve a read from index %d; %d was applied before it was asked for", id, index, decided)})
	}
}

// A diskObserver reports to the checks what is durable on one disk.
type diskObserver struct {
	*run
	id raft.ID
}

// Durable reports to the checks the saves that have become durable.
func (p diskObserver) Durable(_ string, _ int, records [][]byte) {
	for _, record := range records {
		r, err := decodeRecord(record)
		if err != nil {
			panic(err)
		}
		p.durability.durable(p.id, r.Entries)
		if r.image.snapshot.Index == 0 {
			p.consensus.Synced(theGroup, p.id, raft.Save{Vote: r.Vote, Snapshot: r.Snapshot, Entries: r.Entries})
		}
	}
}

// Appended, Cut, Damaged, Removed, Sealed and Discarded complete the [disk.Observer] interface and do nothing. Data
// that is not durable guarantees nothing, this harness neither damages nor removes logs, and it uses no files.
func (p diskObserver) Appended(string, int, []byte) {}

// Cut does nothing; see Appended.
func (p diskObserver) Cut(string, int) {}

// Damaged does nothing; see Appended.
func (p diskObserver) Damaged(string) {}

// Removed does nothing; see Appended.
func (p diskObserver) Removed(string) {}

// Sealed does nothing; see Appended.
func (p diskObserver) Sealed(string) {}

// Discarded does nothing; see Appended.
func (p diskObserver) Discarded(string, int) {}

// HeldByMembers is the durability check for runs with membership changes. When an entry is first applied, it must be
// durable on a majority of the voters of some configuration: the one in force at the entry, a later one on some disk,
// or the previous one. Package [check] does not accept the previous configuration. That is too strict for a library
// whose configurations take effect when they are applied, because the previous voters commit the entries that follow a
// change.
const HeldByMembers = "held-by-members"

// A durability tracks which disks hold the entries that are not applied yet, and which sets of voters may commit them.
type durability struct {
	terms map[raft.ID]map[raft.Index]raft.Term
	// last is the last entry that any replica applied.
	last           raft.Index
	voters, before []raft.ID
	later          []seenChange // configurations that were seen on disks, but are not applied yet
}

// A seenChange is an entry that holds a configuration.
type seenChange struct {
	index  raft.Index
	voters []raft.ID
}

func newDurability(voters []raft.ID) *durability {
	return &durability{terms: map[raft.ID]map[raft.Index]raft.Term{}, voters: voters, before: voters}
}

// durable records that entries have become durable on the disk of id.
func (h *durability) durable(id raft.ID, entries []raft.Entry) {
	if h.terms[id] == nil {
		h.terms[id] = map[raft.Index]raft.Term{}
	}
	for i, e := range entries {
		h.terms[id][e.Index] = e.Term
		if c, err := raft.DecodeConfiguration(e.Data); e.Kind == raft.Membership && err == nil {
			h.later = append(h.later, seenChange{e.Index, c.Voters})
		}
		if i == len(entries)-1 {
			h.cut(id, e.Index)
		}
	}
}

// cut forgets the entries after index i on the disk of id, which were overwritten.
func (h *durability) cut(id raft.ID, i raft.Index) {
	for i++; h.terms[id][i] != 0; i++ {
		delete(h.terms[id], i)
	}
}

// applied is called for every applied entry. It checks an entry only the first time.
func (h *durability) applied(e raft.Entry) error {
	if e.Index <= h.last {
		return nil
	}
	h.last = e.Index
	if e.Kind == raft.Membership {
		c, err := raft.DecodeConfiguration(e.Data)
		if err != nil {
			return err
		}
		if !slices.Equal(c.Voters, h.voters) {
			h.before, h.voters = h.voters, c.Voters
		}
	}
	later := func(c seenChange) bool { return c.index > e.Index && h.majority(c.voters, e) }
	if h.majority(h.voters, e) || h.majority(h.before, e) || slices.ContainsFunc(h.later, later) {
		return nil
	}
	return fmt.Errorf("index %d, term %d, was applied when no majority of %v nor of %v before held it on disk",
		e.Index, e.Term, h.voters, h.before)
}

func (h *durability) majority(voters []raft.ID, e raft.Entry) bool {
	count := 0
	for _, id := range voters {
		if h.terms[id][e.Index] == e.Term {
			count++
		}
	}
	return 2*count > len(voters)
}

// checkDurability checks an applied entry in a run with membership changes.
func (r *run) checkDurability(e raft.Entry) {
	if r.plan.ChangeEvery == 0 {
		return // without membership changes, package check has a stricter check
	}
	if err := r.durability.applied(e); err != nil {
		r.violate(check.Violation{Check: HeldByMembers, At: r.world.Now(), Text: err.Error()})
	}
}
