package blackbox

import (
	"testing"
	"time"
)

func TestFillHistories(t *testing.T) {
	at := func(second time.Duration, outcome Outcome, text string) result {
		return result{Value: parsedReply(t, text), outcome: outcome, began: second * time.Second, ended: second*time.Second + 1}
	}
	key := func(write result, visits ...fillVisit) *fillKey {
		return &fillKey{bytes: 101, write: write, visits: visits}
	}
	exists := func(text string) fillVisit { return fillVisit{result: at(5, Succeeded, text)} }
	deletes := func(outcome Outcome, text string) fillVisit {
		return fillVisit{deletes: true, result: at(2, outcome, text)}
	}
	accepted, refused, unknown := at(1, Succeeded, "+OK;"), at(1, Refused, "-OOM full;"), at(1, Unknown, "-UNKNOWN;")
	for _, test := range []struct {
		name string
		keys []*fillKey
		want string
	}{
		{"refused", []*fillKey{key(refused, exists(":0;"))}, ""},
		{"refused write takes effect", []*fillKey{key(refused, exists(":1;"))}, RefusalsHaveNoEffect},
		{"accepted write is dropped", []*fillKey{key(accepted, deletes(Succeeded, "$-1;"))}, RefusalsHaveNoEffect},
		{"deleted key returns", []*fillKey{key(accepted, deletes(Succeeded, ":1;"), exists(":1;"))}, RefusalsHaveNoEffect},
		{"late write", []*fillKey{key(unknown, deletes(Succeeded, ":0;"), exists(":1;"))}, ""},
		{"refused deletion", []*fillKey{key(accepted, deletes(Refused, "-MISCONF full;"))}, FullStoreServes},
		{"deletion without a leader", []*fillKey{key(accepted, deletes(Refused, "-CLUSTERDOWN;"), exists(":1;"))}, ""},
		{"brief excess", []*fillKey{key(accepted), key(accepted)}, ""},
		{"lasting excess", []*fillKey{key(accepted), key(at(3, Succeeded, "+OK;"))}, MemoryLimitHolds},
		{"possibly freed", []*fillKey{key(accepted, deletes(Unknown, "-UNKNOWN;")), key(at(3, Succeeded, "+OK;"))}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			expectOnly(t, test.want, (&fillHistory{memoryBytes: 100, keys: test.keys}).check())
		})
	}
}
