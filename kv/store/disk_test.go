package store

import (
	"fmt"
	"strings"
	"testing"
)

func TestWithoutDiskGrowth(t *testing.T) {
	put, remove := Op{Kind: Put, Key: []byte("a"), Value: []byte("1")}, Op{Kind: Delete, Key: []byte("b")}
	for _, c := range []struct {
		level      uint64
		ops        []Op
		want       string
		onlyGrowth bool
	}{
		{LargeLevel, []Op{put}, "[disk-full]", true},
		{LargeLevel, []Op{put, remove}, "[disk-full ok]", false},
		{LargeLevel, []Op{remove}, "[ok]", false},
		{LargeLevel, []Op{{Kind: Begin, Key: put.Key}, remove, put}, "[aborted aborted disk-full]", false},
		{TypesLevel, []Op{put}, "[out-of-memory]", true}, // replicas of the earlier release must answer the same
		{FirstLevel, []Op{put}, "[ok]", true},            // the first level has no marker, so the leader has to refuse the command itself
	} {
		s := New()
		s.Apply(1, RaiseCommand(c.level))
		reduced, onlyGrowth := s.WithoutDiskGrowth(Command{Session: Session{1, 1, 1, 0}, Ops: c.ops}.AppendTo(nil))
		reply, err := DecodeReply(s.Apply(2, reduced))
		var codes []Code
		for _, r := range reply.Results {
			codes = append(codes, r.Code)
		}
		if err != nil || fmt.Sprint(codes) != c.want || onlyGrowth != c.onlyGrowth || MayGrow(reduced) != (c.level == FirstLevel) {
			t.Errorf("level %d, %v: %v, only growth: %v, %v; want %s", c.level, c.ops, codes, onlyGrowth, err, c.want)
		}
	}
}

func TestSnapshotFreesTheSpaceOfDeletedKeys(t *testing.T) {
	c := newClient(t)
	c.store.Apply(1, RaiseCommand(Level))
	const keys = 3000
	for i := range keys {
		c.do(Op{Kind: PutExpiring, Key: fmt.Append(nil, i), Value: fmt.Append(nil, i), TTL: int64(1000 + i)})
	}
	for i := range keys {
		if i%50 != 0 {
			c.do(Op{Kind: Delete, Key: fmt.Append(nil, i)})
		}
	}
	s := c.store
	digest, memory, due := s.Digest(), s.MemoryBytes(), s.Due()
	large := s.records
	s.Snapshot().Close()
	if s.records == large || s.Digest() != digest || s.MemoryBytes() != memory || s.Due() != due {
		t.Errorf("the table of %d keys was not replaced, or the state has changed", s.Len())
	}
	if got := c.read(Op{Kind: Get, Key: []byte("100")}); !strings.Contains(got, `"100"`) {
		t.Errorf("a key that was kept reads as %s", got)
	}
}
