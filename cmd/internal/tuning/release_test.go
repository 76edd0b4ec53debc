package tuning

import "testing"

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
