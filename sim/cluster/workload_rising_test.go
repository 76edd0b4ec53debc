package cluster

import (
	"bytes"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestTimestampsOfTheRisingWriterAreChecked(t *testing.T) {
	scenario, err := library.Find("rising-keys")
	if err != nil {
		t.Fatal(err)
	}
	r := newRun(plan.Draw(scenario, 1))
	r.parts.codec = tamper(func(m actors.Message) actors.Message {
		if q, is := m.(message.Request); is && bytes.Contains(q.Body, []byte("rising-")) {
			q.Seen = 0
			return q
		}
		return m
	})
	if violations := r.execute(nil).Violations; len(violations) == 0 || violations[0].Check != check.SessionOrder {
		t.Errorf("the violations are %v, want %s", violations, check.SessionOrder)
	}
}
