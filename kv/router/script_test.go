package router

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// runScripts sends a pipeline of scripts to a real store, and returns its requests. Each script must return its position.
func runScripts(t *testing.T, count int, text func(i int) string, readOnly bool) (requests []sentRequest) {
	s, m := newHarnessWithoutMap(t, ActorConfig{Once: true}), testMap()
	m.Level = store.Level
	s.deliver(1, m)
	s.Sent = nil
	state, stamp := store.New(), m.Stamp
	state.Apply(uint64(stamp), store.RaisePartition(store.Level, 0, 1))

	calls := pipelined("rpush list x")
	for i := range count {
		op := store.NewScript([]byte(text(i))).Op(nil, 0, readOnly)
		calls = append(calls, &Call{Stream: 1, Pipelined: true, Ops: []store.Op{op}})
	}
	s.submit(calls...)
	for !done(calls[count]) {
		q := s.request()
		stamp++
		reply, err := store.DecodeReply(state.Apply(uint64(stamp), q.Body))
		if err != nil {
			t.Fatal(err)
		}
		s.verdict(q, raft.Stamp(stamp), reply)
		requests = append(requests, q)
	}
	for i, c := range calls[1:] {
		if want := fmt.Sprintf(":%d\r\n", i+1); c.Err != nil || (!readOnly && string(c.Results[0].Value) != want) {
			t.Fatalf("script %d: got %v and %v, want %q", i, c.Results, c.Err, want)
		}
	}
	return requests
}

func TestPipelineOfNewScripts(t *testing.T) {
	const increment = "return redis.call('incr', 'n') -- "
	padding := strings.Repeat(" ", 40<<10)
	for name, test := range map[string]struct {
		count    int
		text     func(i int) string
		readOnly bool
		requests int
		texts    int // in all requests
	}{
		"distinct":       {1000, func(i int) string { return fmt.Sprint(increment, i) }, false, 3, 1000},
		"repeated":       {100, func(int) string { return increment + padding }, false, 2, 1},
		"long":           {9, func(i int) string { return fmt.Sprint(increment, i, padding) }, false, 4, 9},
		"long read-only": {9, func(i int) string { return fmt.Sprint("return ", i, padding) }, true, 0, 9},
	} {
		requests, texts := runScripts(t, test.count, test.text, test.readOnly), 0
		for _, q := range requests {
			texts += len(q.Scripts)
			if bytes := len(slices.Concat(q.Scripts...)); bytes > maxBatchScriptBytes {
				t.Errorf("%s: a batch carries %d bytes of scripts", name, bytes)
			}
		}
		if (test.requests > 0 && len(requests) != test.requests) || texts != test.texts {
			t.Errorf("%s: sent %d requests with %d texts, want %d with %d", name, len(requests), texts, test.requests, test.texts)
		}
	}
}
