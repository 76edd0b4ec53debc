package evictions

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

var conditions = driver.Conditions{MemoryBytes: MinMemoryBytes}

func TestObservations(t *testing.T) {
	for _, test := range []struct {
		key          key
		exists, want string
	}{
		{key{name: "kept"}, ":1", ""},
		{key{name: "evicted", hasTTL: true}, ":0", ""},
		{key{name: "lost"}, ":0", OnlyCacheIsEvicted},
		{key{name: "returned", hasTTL: true, evicted: true}, ":1", OnlyCacheIsEvicted},
	} {
		failed := drivertest.AgainstCanned(t, drivertest.CannedCluster{"EXISTS": test.exists}, conditions, func(c *driver.Client) {
			(&writer{Client: c}).observe(&test.key, c.Do(driver.Read("EXISTS", test.key.name)))
		})
		if failed != test.want {
			t.Errorf("%s: the check %q failed, want %q", test.key.name, failed, test.want)
		}
	}
}

func TestRefusalAfterHealing(t *testing.T) {
	full := drivertest.CannedCluster{"SET": "-OOM command not allowed when used memory > 'maxmemory'."}
	failed := drivertest.AgainstCanned(t, full, conditions, func(c *driver.Client) {
		(&writer{Client: c}).expectWrites(c.Pipeline(driver.Write("SET", "k", 1)))
	})
	if failed != CacheMakesRoom {
		t.Errorf("the check %q failed", failed)
	}
}
