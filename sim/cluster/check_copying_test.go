package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestSlowCopies(t *testing.T) {
	skipIfShort(t)
	for _, c := range []struct {
		name   string
		change func(*snapshot.Piece)
		rule   string
	}{
		{"the copy ends", func(*snapshot.Piece) {}, ""},
		{"the copy stalls", func(p *snapshot.Piece) {
			if p.Number > 2 {
				p.Answer, p.Data = snapshot.Wait, nil
			}
		}, check.Convergence},
		{"the copy starts over", func(p *snapshot.Piece) {
			if p.Number == p.Pieces-1 {
				p.Answer, p.Data = snapshot.Gone, nil
			}
		}, check.Convergence},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := plan.Draw(leaderCrashes, 1)
			p.Duration, p.Work.Keys, p.Work.Long, p.Work.Pause = 4*time.Second, 12, 0.9, 100*time.Millisecond
			p.Limits = plan.Limits{Snapshot: 500, Trailing: 1, Piece: 2_000, Pace: 2_000}
			p.Strikes = []plan.Strike{{At: time.Millisecond, For: p.Duration, Kind: plan.Crash, Target: plan.On(3)}}
			r, first := newRun(p), ""
			r.goal.firstOnly = true
			r.parts.codec = tamper(func(m actors.Message) actors.Message {
				if piece, is := m.(snapshot.Piece); is {
					c.change(&piece)
					return piece
				}
				return m
			})
			report := r.execute(nil)
			if len(report.Violations) > 0 {
				first = report.Violations[0].Check
			}
			if first != c.rule || report.Simulated < p.Duration+healLimit {
				t.Errorf("after %v: %v, want %q", report.Simulated, report, c.rule)
			}
		})
	}
}
