package store

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/ring"
)

func applyNext(s *Store, ops ...Op) {
	c := Command{Session: Session{ID: 1, Born: 1, Serial: s.stamp, Acked: s.stamp - 1}, Ops: ops, Scripts: ScriptTexts(ops, true)}
	s.Apply(s.stamp+1, c.AppendTo(nil))
}

func TestWhichCallsRelateKeys(t *testing.T) {
	translate := func(line string) []Op {
		var translation Translation
		args := bytes.Fields([]byte(line))
		translation.Translate(redis.Lookup(args), args, false)
		return translation.Ops
	}
	for name, c := range map[string]struct {
		ops  []Op
		want string
	}{
		"undeclared keys": {[]Op{scriptOp("redis.call('incr', 'q:id') redis.call('lpush', 'q:wait', 1)")}, "q:"},
		"a transaction":   {append([]Op{{Kind: Begin}}, translate("DEL q:a q:b")...), "q:"},
		"a move":          {translate("RPOPLPUSH q:wait q:active"), "q:"},
		"a pipeline":      {append(translate("LPUSH q:a 1"), translate("LPUSH q:b 1")...), ""},
		"MSET":            {translate("MSET q:a 1 q:b 2"), ""},
		"DEL":             {translate("DEL q:a q:b"), ""},
	} {
		s := New()
		s.Apply(1, RaiseCommand(Level))
		for range 2 {
			applyNext(s, c.ops...)
		}
		got := ""
		for _, rate := range related.DecodeReport(s.ReportPrefixes("", related.Window)).Rates {
			got += rate.Prefix
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestPrefixSizes(t *testing.T) {
	s := New()
	s.Apply(1, RaiseCommand(Level))
	fill := func(format string, keys, valueBytes int) (size related.Size) {
		before := s.MemoryBytes()
		for i := range keys {
			put := Op{Kind: Put, DB: uint8(i % 2), Key: fmt.Appendf(nil, format, i), Value: make([]byte, valueBytes)}
			applyNext(s, put)
		}
		return related.Size{Keys: uint64(keys), Bytes: uint64(s.MemoryBytes() - before)}
	}
	want := []related.Size{fill("jobs:%d", 6000, 300), fill("list:%d", 1, 300_000), {}}
	fill("tagged:{%d}", 10_000, 100)
	digest := s.Digest()
	got := related.DecodeReport(s.ReportPrefixes(related.Query([]string{"jobs:", "list:", "tagged:"}), 0)).Sizes
	isClose := func(got, want uint64) bool { return 4*got >= 3*want && 4*got <= 5*want }
	for i := range want {
		if !isClose(got[i].Keys, want[i].Keys) || !isClose(got[i].Bytes, want[i].Bytes) {
			t.Errorf("got %+v, want about %+v", got[i], want[i])
		}
	}
	if s.Digest() != digest {
		t.Error("measuring has changed the store")
	}
}

func TestReportShowsWhatARuleWouldCapture(t *testing.T) {
	const users = 2000
	s := New()
	s.Apply(1, RaiseCommand(Level))
	for i := range users {
		applyNext(s, lineOp(fmt.Sprintf("HSET app:user:%d name ann", i)), Op{Kind: Put, Key: fmt.Appendf(nil, "app:cache:%d", i)})
	}
	sizes := related.DecodeReport(s.ReportPrefixes(related.Query([]string{"app:", "app:user:1"}), time.Minute)).Sizes
	app, user := sizes[0], sizes[1]
	if app.Plain != 2*users || app.Strays != 0 || len(app.Parts) != 2 {
		t.Fatalf("got %+v", app)
	}
	if 4*app.Parts[0].Strings < app.Bytes || 4*app.Parts[1].Collections < app.Bytes {
		t.Errorf("got %+v, want a part of strings and a part of hashes", app)
	}
	if user.Strays != user.Keys-1 {
		t.Errorf("got %+v, want all keys but one to be strays", user)
	}
}

// A rule may move keys into a partition that the scan has passed.
func TestScanStartsAgainWhenARuleArrives(t *testing.T) {
	rules, _ := ring.NewRules(ring.Rule{Prefix: "q:"})
	before, after := ring.Layout{Number: 1, Count: 4}, ring.Layout{Number: 2, Count: 4, Rules: rules}
	if partition, position := ParseLayoutCursor(LayoutCursor(before, 2, []byte("k")), after); partition != AllPartitions || position != 0 {
		t.Errorf("the scan continues in partition %d at %d", partition, position)
	}
	if partition, _ := ParseLayoutCursor(LayoutCursor(after, AllPartitions, []byte("k")), before); partition != AllPartitions {
		t.Errorf("without the rule, the scan continues in partition %d", partition)
	}
}
