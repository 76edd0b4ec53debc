package router

import "testing"

type runsAtOnce struct{}

func (runsAtOnce) RunInline(post func()) { post() }

func TestOnlyFewConnectionsRunActorsInline(t *testing.T) {
	for connections, want := range map[uint64]int{1: 11, 2: 10, 3: 0} {
		l, inline := loneCalls{host: runsAtOnce{}}, 0
		for i := range uint64(12) {
			if l.admits([]*Call{{Ops: put("a").Ops, Stream: 1 + i%connections, Pipelined: true}}) {
				inline++
			}
		}
		if inline != want {
			t.Errorf("with %d connections, %d of 12 commands run inline, want %d", connections, inline, want)
		}
	}
}
