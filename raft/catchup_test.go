package raft

import (
	"slices"
	"testing"
)

// Replicas 4 and 5 fetch different snapshots, while each entry is followed by a compaction.
func TestBacklogsOfTwoFollowers(t *testing.T) {
	h := lead(1, 2, 3, 4, 5)
	r := h.replica
	r.config.CatchUpBytes, r.config.TrailingBytes = 1<<20, 0
	write := func(lean bool) Index {
		h.step(Input{Now: r.now, Proposals: []Proposal{{Data: []byte("x")}}})
		h.sync(len(h.queue))
		for _, id := range []ID{2, 3} {
			h.step(Input{Now: r.now, Messages: []Message{{Kind: AcceptEntries, From: id, To: 1, Term: 1, Index: r.log.last()}}})
		}
		h.step(Input{Now: r.now, Captured: r.NextSnapshot(), Lean: lean})
		return r.snapshot.Index
	}
	report := func(id ID, report FetchReport) {
		r.receiveFetchReport(r.role.(*leader).progress(id), report)
	}
	expect := func(when string, base Index, outrun ...ID) {
		t.Helper()
		if r.log.base.Index != base || !slices.Equal(r.Outrun(), outrun) {
			t.Fatalf("%s, the log follows %d and has outrun %v, want %d and %v", when, r.log.base.Index, r.Outrun(), base, outrun)
		}
	}
	first := write(false)
	for _, id := range []ID{4, 5} { // the entry was lost
		h.step(Input{Now: r.now, Messages: []Message{{Kind: RejectEntries, From: id, To: 1, Term: 1, Index: first, Hint: 1, LogTerm: 1}}})
	}
	report(4, FetchReport{Index: first})
	second := write(false)
	report(5, FetchReport{Index: second})
	write(true)
	expect("with two transfers", first)
	r.DropBacklog()
	expect("without the longest backlog", second, 4)
	report(4, FetchReport{Paused: true})
	report(5, FetchReport{Index: second, Paused: true})
	expect("while both wait", write(false), 4)
}

func TestRebuiltFollowerKeepsItsBacklogAfterALongFetch(t *testing.T) {
	r := lead(1, 2, 3).replica
	p := r.role.(*leader).progress(3)
	p.acknowledged, p.match, p.recovery.stage = r.log.last(), 0, fetchesSnapshot
	r.now += 2 * entryPatience * r.config.ElectionTimeout
	r.receiveAcceptEntries(Message{Kind: AcceptEntries, From: 3, To: 1, Term: 1, Index: r.log.last()})
	if _, inTransfer := r.backlogAfter(p); !inTransfer {
		t.Error("the follower counts as stalled, although it has just installed its snapshot")
	}
}
