package router

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

func TestALongKeyWaitsOnlyForAFreshMap(t *testing.T) {
	for _, level := range []uint64{store.FidelityLevel, store.LimitsLevel} {
		s := newTypedHarness(t, 1)
		c := &Call{Ops: []store.Op{{Kind: store.Get, Key: []byte(strings.Repeat("k", 20_000))}}, Timeout: time.Minute}
		s.submit(c)
		if !slices.ContainsFunc(s.Sent, func(m actorstest.Sent) bool { return m.Message == wire.MapRequest{} }) {
			t.Fatal("it does not ask for the map at once")
		}
		m := s.actor.maps.current
		m.Level = level
		s.deliver(1, m)
		if level == store.LimitsLevel {
			s.request()
		} else if !errors.Is(c.Err, ErrInvalid) || !errors.Is(c.Err, ErrNotUpgraded) {
			t.Errorf("below its level, the call has the error %v", c.Err)
		}
	}
}
