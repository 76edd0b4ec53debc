package router

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// limited makes a call part of a pipeline whose caller has reserved 100 bytes for its reply, and records what it lacks.
func limited(c *Call, lacks *[]int) *Call {
	c.Stream, c.Pipelined, c.ReplyBytes = 1, true, 100
	c.SpareBytes = func() int { return 1000 * spareShare }
	c.NeedsRoom = func(bytes int) { *lacks = append(*lacks, bytes) }
	return c
}

// tooLong answers a read as a replica does whose result exceeds the limit.
func (s *harness) tooLong(q sentRequest, length int) {
	s.Helper()
	if q.ReplyBytes == 0 || q.ReplyBytes >= length {
		s.Fatalf("the limit is %d bytes, so a reply of %d bytes would be sent", q.ReplyBytes, length)
	}
	s.deliver(q.to, message.Response{ID: q.ID, Outcome: message.Done, Length: length})
}

func TestLongReplyWaitsForMemoryAndKeepsItsPlace(t *testing.T) {
	s := newLargeHarness(t)
	var lacks []int
	read := s.submit(limited(get("k"), &lacks))[0]
	write := s.submit(limited(put("k"), &lacks))[0]
	s.tooLong(s.request(), 50_000)
	s.pass(time.Minute)
	s.quiet()
	if len(lacks) != 1 || lacks[0] != 50_000 || done(read) || done(write) {
		t.Fatalf("the calls lack %v bytes, and have ended with %v and %v", lacks, read.Err, write.Err)
	}
	s.deliver(self.Node, Resume{Call: read, ReplyBytes: 50_000})
	q := s.request()
	if !q.Read || q.ReplyBytes < 50_000 {
		t.Fatalf("%v was sent with a limit of %d bytes", q.Command, q.ReplyBytes)
	}
	s.apply(q)
	s.apply(s.request())
	if codeOf(t, read) != 0 || codeOf(t, write) != 0 {
		t.Errorf("the calls end with %v and %v", read.Err, write.Err)
	}
	s.holdsNothing()
}

func TestBatchWithALongReplyIsSplitUntilTheLongReadIsKnown(t *testing.T) {
	s := newLargeHarness(t)
	var lacks []int
	short, long := limited(get("short"), &lacks), limited(get("long"), &lacks)
	long.Stream = 2
	s.submit(short, long)
	for open := s.requests(); len(open) > 0; open = append(open[1:], s.requests()...) {
		if q := open[0]; len(q.Ops) > 1 || string(q.Ops[0].Key) == "long" {
			s.tooLong(q, 50_000)
		} else {
			s.apply(q)
		}
	}
	if codeOf(t, short) != 0 || len(lacks) != 1 {
		t.Fatalf("the short read ends with %v, and the calls lack %v bytes", short.Err, lacks)
	}
	s.deliver(self.Node, Resume{Call: long, Err: &Error{Code: Invalid, Err: errTooLarge}})
	if codeOf(t, long) != Invalid {
		t.Errorf("the long read ends with %v", long.Err)
	}
	s.holdsNothing()
}

func TestLongReplyOfADividedPartReachesTheCaller(t *testing.T) {
	s := newNewestHarness(t, 4)
	s.actor.layout = ring.Layout{Count: 2}
	var lacks []int
	c := limited(&Call{}, &lacks)
	for _, key := range "abcdefgh" {
		c.Ops = append(c.Ops, get(string(key)).Ops...)
	}
	s.submit(c)
	grown := store.Reply{Verdict: store.Misplaced, Layout: &ring.Layout{Number: 1, Count: 4}}
	for _, q := range s.requests() {
		s.verdict(q, q.Seen+1, grown)
	}
	for open := s.requests(); len(open) > 0; open = append(open[1:], s.requests()...) {
		s.tooLong(open[0], 50_000)
	}
	if len(lacks) != 1 || lacks[0] < 50_000 || done(c) {
		t.Errorf("the read lacks %v bytes, and has ended with %v", lacks, c.Err)
	}
}

func TestUnreservedWriteIsNotSentBeforeItHasMemory(t *testing.T) {
	s := newLargeHarness(t)
	var lacks []int
	pop := limited(&Call{Ops: []store.Op{{Kind: store.Delete, Key: []byte("k"), ReturnOld: true}}, Unreserved: true}, &lacks)
	s.submit(limited(put("other"), &lacks), pop)
	first := s.request()
	s.apply(first)
	s.quiet()
	if len(first.Ops) != 1 || len(lacks) != 1 {
		t.Fatalf("%v was sent, and the calls lack %v bytes", first.Command, lacks)
	}
	s.deliver(self.Node, Resume{Call: pop, ReplyBytes: 100})
	s.apply(s.request())
	if codeOf(t, pop) != 0 {
		t.Error(pop.Err)
	}
}

// refuseAsOverloaded refuses the writes of a key for 20 seconds. Meanwhile other writes to its partition may complete.
func (s *harness) refuseAsOverloaded(key string, othersWrite bool) {
	for range 200 {
		if othersWrite {
			s.submit(put("{" + key + "}other"))
		}
		for _, q := range s.requests() {
			if len(q.Ops) > 0 && string(q.Ops[0].Key) == key {
				s.turnDown(q, message.Overloaded, 1)
			} else {
				s.apply(q)
			}
		}
		s.pass(100 * time.Millisecond)
	}
}

func TestLimitedCallOutlastsOverloadWhileOthersComplete(t *testing.T) {
	s := newLargeHarness(t)
	var lacks []int
	c := s.submit(limited(put("a"), &lacks))[0]
	s.refuseAsOverloaded("a", true)
	if done(c) {
		t.Fatalf("the call has ended with %v", c.Err)
	}
	s.refuseAsOverloaded("a", false)
	if codeOf(t, c) != Overloaded {
		t.Errorf("the call ends with %v", c.Err)
	}
}

func TestDividedSeriesOutlastsOverloadWhileOthersComplete(t *testing.T) {
	s := newNewestHarness(t, 2)
	var lacks []int
	c := s.submit(limited(putEach("aab"), &lacks))[0]
	s.refuseAsOverloaded("a", true)
	if done(c) {
		t.Fatalf("the series has ended with %v", c.Errs)
	}
}

func TestReadOutlastsABurstOfLongReplies(t *testing.T) {
	s := newLargeHarness(t)
	var lacks []int
	c := s.submit(limited(get("late"), &lacks))[0]
	late := s.request()
	for stream := range uint64(100) {
		other := limited(get("long"), &lacks)
		other.Stream = 2 + stream
		s.submit(other)
		for _, q := range s.requests() {
			if q.ID != late.ID {
				s.tooLong(q, 50_000)
			}
		}
		s.pass(100 * time.Millisecond)
	}
	s.apply(late)
	if codeOf(t, c) != 0 {
		t.Errorf("the read ends with %v", c.Err)
	}
}
