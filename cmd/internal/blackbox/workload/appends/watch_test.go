package appends

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
)

func TestNullExecNeedsCause(t *testing.T) {
	appendToX := []listappend.Op{{Key: "x", Append: 1}}
	for _, test := range []struct {
		name    string
		watched []string
		other   listappend.Transaction
		fails   bool
	}{
		{"concurrent append", []string{"y", "x"}, listappend.Transaction{Began: 5, Ended: 15, Ops: appendToX}, false},
		{"earlier unknown append", []string{"x"}, listappend.Transaction{Began: 1, Ended: 2, Outcome: listappend.Unknown, Ops: appendToX}, false},
		{"earlier append", []string{"x"}, listappend.Transaction{Began: 1, Ended: 2, Ops: appendToX}, true},
		{"later append", []string{"x"}, listappend.Transaction{Began: 21, Ended: 22, Ops: appendToX}, true},
		{"refused append", []string{"x"}, listappend.Transaction{Began: 5, Ended: 15, Outcome: listappend.Aborted, Ops: appendToX}, true},
		{"concurrent read", []string{"x"}, listappend.Transaction{Began: 5, Ended: 15, Ops: []listappend.Op{{Key: "x"}}}, true},
		{"nothing is watched", nil, listappend.Transaction{Began: 5, Ended: 15, Ops: appendToX}, true},
	} {
		violations := checkNullExecs([]nullExec{{test.watched, 10, 20, false}}, []listappend.Transaction{test.other}, nil)
		if failed := len(violations) == 1 && violations[0].Check == WatchNeedsChange; failed != test.fails {
			t.Errorf("%s: got the violations %v", test.name, violations)
		}
	}
}

func TestTransactionAfterSpoiledWatch(t *testing.T) {
	for _, test := range []struct{ name, exec, clientName, want string }{
		{"EXEC returns null", "*-1", "$-1", ""},
		{"EXEC runs", "*1\n+OK", "$-1", WatchSeesChange},
		{"EXEC returns null but names the client", "*-1", "+key", WatchSeesChange},
	} {
		replies := drivertest.CannedCluster{"EXEC": test.exec, "CLIENT": test.clientName, "MULTI": "+OK", "SET": "+QUEUED"}
		got := drivertest.AgainstCanned(t, replies, driver.Conditions{}, func(c *driver.Client) {
			c.Connect()
			runSpoiled(c, "key", "the key had changed", driver.Write("SET", "guarded", "x"))
		})
		if got != test.want {
			t.Errorf("%s: got the violation %q, want %q", test.name, got, test.want)
		}
	}
}
