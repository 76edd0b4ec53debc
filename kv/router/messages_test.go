package router_test

import (
	"errors"
	"testing"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// Traces of two processes are compared, so that no address of memory may be in them.
func TestMessagesPrintTheirContent(t *testing.T) {
	call := &router.Call{Ops: []store.Op{{Kind: store.Get, Key: []byte("a")}, {Kind: store.Delete, Key: []byte("b")}}}
	for _, c := range []struct {
		message interface{ String() string }
		want    string
	}{
		{router.Submit{Calls: []*router.Call{call, call}}, `Submit get "a", delete "b"; get "a", delete "b"`},
		{router.Cancel{Call: call, Err: errors.New("enough")}, `Cancel get "a", delete "b": enough`},
	} {
		if got := c.message.String(); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
