package fills

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestFillHistories(t *testing.T) {
	at := func(second time.Duration, outcome driver.Outcome, text string) driver.Result {
		return driver.Result{Value: drivertest.ParseReply(t, text), Outcome: outcome, Began: second * time.Second, Ended: second*time.Second + 1}
	}
	key := func(write driver.Result, visits ...fillVisit) *fillKey {
		return &fillKey{bytes: 101, write: write, visits: visits}
	}
	exists := func(text string) fillVisit { return fillVisit{Result: at(5, driver.Succeeded, text)} }
	deletes := func(outcome driver.Outcome, text string) fillVisit {
		return fillVisit{deletes: true, Result: at(2, outcome, text)}
	}
	accepted, refused, unknown := at(1, driver.Succeeded, "+OK;"), at(1, driver.Refused, "-OOM full;"), at(1, driver.Unknown, "-UNKNOWN;")
	for _, test := range []struct {
		name string
		keys []*fillKey
		want string
	}{
		{"refused", []*fillKey{key(refused, exists(":0;"))}, ""},
		{"refused write takes effect", []*fillKey{key(refused, exists(":1;"))}, RefusalsHaveNoEffect},
		{"accepted write is dropped", []*fillKey{key(accepted, deletes(driver.Succeeded, "$-1;"))}, RefusalsHaveNoEffect},
		{"deleted key returns", []*fillKey{key(accepted, deletes(driver.Succeeded, ":1;"), exists(":1;"))}, RefusalsHaveNoEffect},
		{"late write", []*fillKey{key(unknown, deletes(driver.Succeeded, ":0;"), exists(":1;"))}, ""},
		{"refused deletion", []*fillKey{key(accepted, deletes(driver.Refused, "-MISCONF full;"))}, FullStoreServes},
		{"deletion without a leader", []*fillKey{key(accepted, deletes(driver.Refused, "-CLUSTERDOWN;"), exists(":1;"))}, ""},
		{"brief excess", []*fillKey{key(accepted), key(accepted)}, ""},
		{"lasting excess", []*fillKey{key(accepted), key(at(3, driver.Succeeded, "+OK;"))}, MemoryLimitHolds},
		{"possibly freed", []*fillKey{key(accepted, deletes(driver.Unknown, "-UNKNOWN;")), key(at(3, driver.Succeeded, "+OK;"))}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			drivertest.ExpectOnly(t, test.want, (&fillHistory{memoryBytes: 100, keys: test.keys}).check())
		})
	}
}

func TestLimitOfLargeNodes(t *testing.T) {
	written := func(second time.Duration, bytes int) *fillKey {
		at := second * time.Second
		return &fillKey{bytes: bytes, write: driver.Result{Outcome: driver.Succeeded, Began: at, Ended: at + 1}}
	}
	untilFifthSecond := func(_ string, from, _ time.Duration) bool { return from <= 5*time.Second }
	for _, test := range []struct {
		name string
		keys []*fillKey
		want string
	}{
		{"within the large limit", []*fillKey{written(1, 200), written(3, 1)}, ""},
		{"above the large limit", []*fillKey{written(1, 201), written(3, 1)}, MemoryLimitHolds},
		{"just after a move to a usual node", []*fillKey{written(1, 101), written(6, 1)}, ""},
		{"long after that move", []*fillKey{written(1, 101), written(7, 1)}, MemoryLimitHolds},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := fillHistory{memoryBytes: 100, onLargeNodes: untilFifthSecond, keys: test.keys}
			drivertest.ExpectOnly(t, test.want, h.check())
		})
	}
}
