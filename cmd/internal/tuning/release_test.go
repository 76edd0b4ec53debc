package tuning

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/server/setup"
)

func TestForcedCollectionYieldsToClients(t *testing.T) {
	for _, c := range []struct {
		name                    string
		commands, scanned, data uint64
		want                    bool
	}{
		{"serving a large heap", 2000, 300 * mib, 900 * mib, false},
		{"idle", 10, 300 * mib, 900 * mib, true},
		{"few pointers", 2000, 4 * mib, 900 * mib, true},
		{"most data was deleted", 2000, 300 * mib, 100 * mib, true},
	} {
		before, now := nodeSample{activity: 5000}, nodeSample{5000 + c.commands, c.data}
		if got := mayForceCollection(before, now, heapSample{liveBytes: 1000 * mib, scanBytes: c.scanned}); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}

func TestNodesAreSampledWithoutARuntimeLimit(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "off")
	seven := func() uint64 { return 7 }
	LimitMemory(Budget{Bytes: 512 * mib}).AddNode(setup.NodeMemory{DataBytes: seven, Activity: seven})
	if got, want := sampleNodes(), (nodeSample{activity: 7, dataBytes: 7}); got != want {
		t.Errorf("the sample is %+v, want %+v", got, want)
	}
}
