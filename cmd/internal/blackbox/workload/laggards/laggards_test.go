package laggards

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

func TestJudge(t *testing.T) {
	const hogsAt = 10 * time.Second
	taking := func(from, length time.Duration) driver.Period { return driver.Period{From: from, To: from + length} }
	for _, test := range []struct {
		name string
		step step
		want string
	}{
		{"a prompt step", step{period: taking(0, time.Millisecond), ok: true}, ""},
		{"a wait until the hogs are closed", step{period: taking(hogsAt, hogs*slowTime), ok: true}, ""},
		{"a wait while memory is free", step{period: taking(0, slowTime), ok: true}, LaggardsHarmNobody},
		{"a wait for hogs that stay", step{period: taking(hogsAt, crowdedTime+slowTime), ok: true}, LaggardsHarmNobody},
		{"an error", step{period: taking(hogsAt, 0)}, LaggardsHarmNobody},
		{"a closed connection", step{period: taking(hogsAt, 0), lost: true}, LaggardsHarmNobody},
	} {
		got := ""
		for _, v := range judge([]step{test.step}, hogsAt, nil) {
			got = v.Check
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestJudgePause(t *testing.T) {
	for _, test := range []struct {
		name          string
		got           []string
		underPressure bool
		want          string
	}{
		{"all replies", []string{"a", "b"}, false, ""},
		{"a close without need", []string{"a"}, false, PausedClientsKept},
		{"a close under pressure", []string{"a"}, true, ""},
		{"a gap under pressure", []string{"b"}, true, PausedClientsKept},
	} {
		p, got := pause{want: []string{"a", "b"}, got: test.got, underPressure: test.underPressure}, ""
		for _, v := range p.judge("client", 0, nil) {
			got = v.Check
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
