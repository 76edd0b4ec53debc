package router

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

func TestWhenAReadNeedsItsSecondPass(t *testing.T) {
	const known = 100 // the stamp that both partitions have shown before the read
	for name, test := range map[string]struct {
		version, changedAt uint64 // in the reply of one partition
		stamp              raft.Stamp
		readsTwice         bool
	}{
		"old values":                 {known, known, known + 5, false},
		"a new value":                {known + 1, 1, known + 5, true},
		"a recent removal or move":   {0, known + 1, known + 5, true},
		"an earlier release":         {1, 0, known + 5, true},
		"a log that has lost a part": {1, 1, known - 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newNewestHarness(t, 2)
			answer := func(q sentRequest, stamp raft.Stamp, version, changedAt uint64) {
				s.verdict(q, stamp, store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.OK, Version: version}}, ChangedAt: changedAt})
			}
			for _, key := range []string{"a", "b"} {
				s.submit(get(key))
				answer(s.request(), known, 1, 1)
			}
			c := s.submit(&Call{Ops: append(get("a").Ops, get("b").Ops...)})[0]
			parts := s.requests()
			answer(parts[0], known+9, 1, 1)
			answer(parts[1], test.stamp, test.version, test.changedAt)
			if checks := s.requests(); (len(checks) == 2) != test.readsTwice || done(c) == test.readsTwice {
				t.Errorf("sent %d checks, and the call is done: %v", len(checks), done(c))
			}
		})
	}
}
