package store

import (
	"bytes"
	"slices"
	"testing"
)

func TestSegmentsEncodeACommandWithoutCopyingLongValues(t *testing.T) {
	long := bytes.Repeat([]byte("v"), 1<<20)
	push := [][]byte{[]byte("rpush"), []byte("list"), long, {}, long[:sharedBytes-1], long[:sharedBytes]}
	c := Command{Large: true, Session: Session{ID: 1, Serial: 2}, Assumes: 3, Ops: []Op{
		{Kind: Put, Key: []byte("k"), Value: long, If: IfValue, Expected: long[:300], TTL: 5},
		{Kind: Do, DB: 2, Key: push[1], Args: push, RESP3: true},
		{Kind: Get, Key: long[:1000]},
	}}
	c.Ops = append(c.Ops, slices.Repeat([]Op{{Kind: Put, Key: []byte("short"), Value: long[:100]}}, 2000)...)
	segments := c.Segments()
	decoded, err := DecodeCommand(slices.Concat(segments...))
	if err != nil || !bytes.Equal(decoded.AppendTo(nil), c.AppendTo(nil)) {
		t.Errorf("the segments encode another command; error %v", err)
	}
	shared := 0
	for _, s := range segments {
		if len(s) == len(long) && &s[0] == &long[0] {
			shared++
		}
	}
	if shared != 2 {
		t.Errorf("%d segments share the long value, want 2", shared)
	}
}
