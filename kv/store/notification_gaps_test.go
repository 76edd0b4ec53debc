package store

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/kv/notify"
)

// A message changes [Store.LastPublished], so released logs must have no gaps.
func TestGapsNeedTheirLevel(t *testing.T) {
	for _, level := range []uint64{FidelityLevel, LimitsLevel} {
		c := newOrderedParticipant(t, level)
		flush := Op{Kind: Clear, DB: 2, OnlyDB: true}
		expect := func(what string, want []string, ops ...Op) {
			t.Helper()
			c.do(ops...)
			var got []string
			for _, m := range takeEvents(c.store).Messages {
				got = append(got, m.Name)
			}
			if level < LimitsLevel {
				want = nil
			}
			if !slices.Equal(got, want) {
				t.Errorf("level %d: %s has published %q, want %q", level, what, got, want)
			}
		}
		expect("a flush without notifications", nil, flush)
		expect("turning them on", nil, SetNotificationsOp(notify.All))
		expect("a flush", []string{notify.GapChannel(2)}, flush)
		expect("a swap", []string{notify.GapChannel(0), notify.GapChannel(3)}, Op{Kind: Swap, OtherDB: 3})
	}
}
