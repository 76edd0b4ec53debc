package applications

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestEventsMustLeadFromMasterToMaster(t *testing.T) {
	var trail eventTrail
	for _, event := range [][3]string{
		{"+sdown", "master mymaster a 1", ""},
		{"+odown", "master mymaster a 1 #quorum 2/2", ""},
		{"+new-epoch", "7", ""},
		{"+switch-master", "mymaster a 1 b 1", ""},
		{"+slave", "slave a:1 a 1 @ mymaster b 1", ""},
		{"news", "hello", EventsConsistent},
		{"+switch-master", "mymaster a 1 c 1", EventsConsistent},
		{"-sdown", "sentinel id a 2 @ mymaster b 1", EventsConsistent},
	} {
		drivertest.ExpectOnly(t, event[2], trail.add(0, event[0], event[1]))
	}
	drivertest.ExpectOnly(t, "", trail.checkAnswer(0, "b:1"))
	drivertest.ExpectOnly(t, EventsConsistent, trail.checkAnswer(0, "d:1"))
}

func TestCutOffSentinelsMustLoseTheirSubscribers(t *testing.T) {
	for at, want := range map[float64]string{12: "", 20: SentinelsLeft, 45: ""} {
		h := historyWith(faultOn("a", driver.CutOff, 10, 40))
		h.visits = []sentinelVisit{{"b", seconds(20)}, {"a", seconds(at)}}
		drivertest.ExpectOnly(t, want, h.check())
	}
}

func TestOnlyAnotherOrderExcusesAnIgnoredFailover(t *testing.T) {
	for want, order := range map[string]driver.Period{FailoversObeyed: between(10, 11), "": between(20.5, 20.6)} {
		h := historyWith(faultOn("b", driver.Down, 19, 25))
		h.faults.Handovers = []driver.Handover{{Period: order, Former: "c"}}
		h.failovers = []failover{{Period: between(20, 21), sentinel: "a", ignored: true}}
		drivertest.ExpectOnly(t, want, h.check())
	}
}
