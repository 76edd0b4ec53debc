package store

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// newQueueStore returns a store whose keys each hold one element of the given length.
func newQueueStore(level uint64, length int) *cappedStore {
	s := newCappedStore(level)
	element := "<&0\r\n" + strings.Repeat("x", length) + ">" // it contains what a reference looks like
	for _, command := range []string{"RPUSH list X short X", "HSET hash f X", "ZADD zset 1 X", "XADD stream 1-1 f X g X", "SET string X"} {
		args := bytes.Fields([]byte(command))
		for i := range args {
			if string(args[i]) == "X" {
				args[i] = []byte(element)
			}
		}
		o := DoOp(args)
		if string(args[0]) == "SET" {
			o = op(Put, "string", element)
		}
		s.apply(s.encode(Command{Ops: []Op{o}, Large: true}))
	}
	s.do(wordsOp("XGROUP CREATE stream group 0"))
	return s
}

var longReplies = map[string][]Op{
	"LPOP":          {wordsOp("LPOP list 3")},
	"LMOVE":         {wordsOp("LMOVE list other LEFT LEFT")},
	"a rotation":    {wordsOp("LMOVE list list LEFT RIGHT")},
	"ZPOPMIN":       {wordsOp("ZPOPMIN zset")},
	"XREADGROUP":    {wordsOp("XREADGROUP GROUP group worker STREAMS stream >")},
	"a transaction": {{Kind: Begin}, wordsOp("HSCAN hash 0"), op(Get, "string", ""), wordsOp("LLEN hash"), wordsOp("RPOP list")},
	"a script": {{Kind: Begin}, wordsOp("RPOP list"), scriptOp("local x = redis.call('LPOP', 'list') redis.call('RPUSH', 'other', x) " +
		"return {x, 1, redis.call('GET', 'string'), x:sub(2), x .. 'y', redis.call('HGETALL', 'hash')}")},
}

// The level before MemoryLevel copies every element.
func TestReferencesChangeNoReply(t *testing.T) {
	for name, ops := range longReplies {
		s, copying := newQueueStore(Level, longStringBytes), newQueueStore(MemoryLevel-1, longStringBytes)
		command := s.encode(Command{Ops: ops, Large: true})
		encoded := s.apply(command)
		got, err := DecodeReply(encoded)
		want, _ := DecodeReply(copying.apply(command))
		stream := s.records.Get([]byte("stream"))
		s.records.Update(stream, withKeptVersion(stream.Value, 0), 0) // the older level keeps none
		if err != nil || len(got.Results) != len(ops) || s.contents() != copying.contents() {
			t.Fatalf("%s: got %v, %v, and the same keys: %v", name, got, err, s.contents() == copying.contents())
		}
		for i, r := range got.Results {
			if w := want.Results[i]; r.Code != w.Code || !bytes.Equal(r.Value, w.Value) || (ops[i].Kind == Do && r.Steps != w.Steps) {
				t.Errorf("%s: result %d is %v after %d steps, want %v after %d", name, i, r, r.Steps, w, w.Steps)
			}
		}
		restored := &cappedStore{Store: loaded(t, s.Store, all(s.Snapshot(), 10_000)), stamp: s.stamp}
		s.apply(Command{Session: Session{ID: 2, Born: 1, Serial: 1}, Ops: []Op{{Kind: Clear}}}.AppendTo(nil))
		if !bytes.Equal(s.apply(command), encoded) || !bytes.Equal(restored.apply(command), encoded) {
			t.Errorf("%s: a copy of the command gets another reply", name)
		}
		s.do()
		if s.sessions.bytes > 100 {
			t.Errorf("%s: %d bytes are remembered after the acknowledgement", name, s.sessions.bytes)
		}
	}
}

func TestRememberedReplySharesItsElement(t *testing.T) {
	const length = 2 << 20
	heap := func() (m runtime.MemStats) {
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m
	}
	for name, o := range map[string]Op{
		"LMOVE":               wordsOp("LMOVE list other LEFT LEFT"),
		"a script that reads": scriptOp("redis.call('INCR', 'n') return redis.call('HGET', 'hash', 'f')"),
		"a script that moves": scriptOp("local x = redis.call('RPOP', 'list') redis.call('LPUSH', 'other', x) return x"),
	} {
		s := newQueueStore(Level, length)
		command, before := s.encode(Command{Ops: []Op{o}, Large: true}), heap()
		replyBytes := len(s.apply(command))
		after := heap()
		allocated, kept := after.TotalAlloc-before.TotalAlloc, int64(after.HeapAlloc-before.HeapAlloc)
		if replyBytes < length || allocated > 3*length/2 || kept > length/2 {
			t.Errorf("%s: a reply of %d bytes has allocated %d, and keeps %d", name, replyBytes, allocated, kept)
		}
		runtime.KeepAlive(s)
	}
}

func TestOnlyOneElementMayExceedTheAllowance(t *testing.T) {
	const length = 2 * longStringBytes
	for _, c := range []struct {
		op   Op
		want Code
	}{
		{wordsOp("LPOP list 2"), OK},
		{wordsOp("LPOP list 3"), TooLarge},
		{scriptOp("return redis.call('LPOP', 'list')"), OK},
		{scriptOp("local x = redis.call('LPOP', 'list') return {x, x}"), TooLarge},
		{scriptOp("local x = redis.call('LPOP', 'list') redis.call('RPUSH', 'other', x, x, x)"), TooLarge},
		{scriptOp(fmt.Sprintf("return string.rep('x', %d)", length)), TooLarge},
	} {
		s := newQueueStore(Level, length)
		command, before := s.encode(Command{Ops: []Op{c.op}, Large: true}), s.contents()
		got, _ := DecodeReply(s.apply(s.WithAllowance(command, 0, 3*length/4)))
		if code := got.Results[0].Code; code != c.want || (code != OK && s.contents() != before) {
			t.Errorf("%v: got %v, want %v", c.op, got.Results[0], c.want)
		}
	}
}
