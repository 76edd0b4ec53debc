package appends

import (
	"fmt"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// watchMissingKeys watches new keys while other keys come and go, as the producer of a job queue does. Its watches last long
// enough to meet snapshots, elections and moves.
func watchMissingKeys(c *driver.Client) {
	other := c.NewClient(driver.Options{})
	defer other.Disconnect()
	for n := 0; c.TakePause(); n++ {
		if !watchMissing(c, other, fmt.Sprintf("%s:missing:%d:", c.Workload.Name, n)) {
			c.Disconnect()
		}
	}
}

// watchMissing runs one transaction. It reports false if the connection may still watch keys.
func watchMissing(c, other *driver.Client, prefix string) (ended bool) {
	keys := 32
	if watchesExactly(c.Conditions) {
		keys = 128 // so that some watched key shares its bucket with an unrelated key
	}
	watched := numberedKeys(prefix+"watched", driver.Pick(c.Rand, []int{1, keys, keys}))
	key, spoils := driver.Pick(c.Rand, watched), c.Rand.IntN(2) == 0
	if !createAndDelete(other, key) || !c.Pipeline(driver.Read("WATCH", watched))[0].OK() {
		return false
	}
	pause := func() { c.SleepAbout(driver.Pick(c.Rand, []time.Duration{10 * time.Millisecond, time.Second})) }
	if spoils {
		created := other.Do(driver.Write("SET", key, "x")).OK()
		pause()
		if !other.Do(driver.Write("DEL", key)).OK() || !created {
			return false
		}
	}
	unrelated := prefix + "unrelated"
	if spoils && !c.SavesSpace() { // with small thresholds, these keys make the partition forget the removal
		unrelated += "{" + key + "}" + strings.Repeat("x", 100)
	}
	createAndDelete(other, numberedKeys(unrelated, keys)...)
	pause()
	exec := c.Transact(driver.Pick(c.Rand, []driver.Command{driver.Write("DEL", key), driver.Read("EXISTS", key)}))[0]
	aborted := exec.Outcome == driver.Refused && exec.Null
	switch {
	case spoils && exec.OK():
		c.Failf(WatchSeesChange, "a transaction took effect, although the watched key %s was created and deleted", key)
	case !spoils && aborted && !c.Excuses(exempt.ForgottenRemovals, !watchesExactly(c.Conditions)):
		c.Failf(WatchNeedsChange, "EXEC returned null, although the %d watched keys %swatched* stayed missing", len(watched), prefix)
	}
	return aborted || exec.OK()
}

func numberedKeys(prefix string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprint(prefix, i))
	}
	return keys
}

// createAndDelete reports whether it has certainly created and deleted the keys.
func createAndDelete(c *driver.Client, keys ...string) bool {
	var pairs []string
	for _, key := range keys {
		pairs = append(pairs, key, "x")
	}
	results := c.Pipeline(driver.Write("MSET", pairs), driver.Write("DEL", keys))
	return results[0].OK() && results[1].OK()
}

// watchesExactly reports whether the cluster remembers enough removals that no WATCH of a missing key fails needlessly.
func watchesExactly(c driver.Conditions) bool {
	return c.AtNewestLevel() && !c.HasSmallThresholds()
}
