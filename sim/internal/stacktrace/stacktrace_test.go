package stacktrace

import "testing"

func TestPanicStack(t *testing.T) {
	const whole = `goroutine 1 [running]:
runtime/debug.Stack()
	/go/src/runtime/debug/stack.go:26 +0x5e
github.com/understudy-kv/understudy/sim.(*node).recoverPanic(0xf0e, {0xc75062, 0x7})
	/src/sim/step.go:118 +0x67
panic({0xb52360?, 0xf0e736a4260?})
	/go/src/runtime/panic.go:860 +0x13a
runtime.goPanicIndex(0x1, 0x0)
	/go/src/runtime/panic.go:115 +0x74
github.com/understudy-kv/understudy/raft/journal.(*Journal).gather(0xf0e73660dc0, {0xcff7e8?}, {0x0?, {_, _}})
	/src/raft/journal/journal.go:101 +0x53e
slices.IndexFunc[...](...)
	/go/src/slices/slices.go:100
github.com/understudy-kv/understudy/sim.(*actor).handle(0xf0e7370ca08?, 0xf0e73670500?)
	/src/sim/step.go:103 +0x87
main.main()
	/src/cmd/understudy/main.go:14 +0xe6
`
	const want = "  in raft/journal.(*Journal).gather journal.go:101\n  in slices.IndexFunc[...] slices.go:100"
	if got := string(Trim([]byte(whole))); got != want {
		t.Errorf("of the stack is left\n%s\nwant\n%s", got, want)
	}
	if got := Trim([]byte("not a stack")); len(got) > 0 {
		t.Errorf("of no stack is left %q", got)
	}
}
