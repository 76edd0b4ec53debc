// Package purges is the workload in which most keys of a database expire at once. Faults then meet stores that have a backlog of
// expired keys, that hide such keys from a count across partitions, and that move the remaining records into the freed slots.
package purges

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// PurgesExact requires that exactly the unexpired keys remain after most keys have expired at once.
const PurgesExact = "purges-exact"

const (
	clients, databases = 2, 16
	// manyKeys is more than one entry removes. A table moves records only after it has lost about veryManyKeys.
	manyKeys, veryManyKeys = 300, 9000
	survivors              = 8
	// margin covers the rounding of deadlines, and the differences between correct clocks.
	margin = 20 * time.Millisecond
)

// fill creates ARGV[1] keys with the deadline ARGV[2], and then the survivors. Half of those have a distant deadline. A late copy
// of the script changes nothing, because the deadline is absolute.
const fill = `
for i = 1, tonumber(ARGV[1]) do
	redis.call('SET', KEYS[1] .. ':' .. i, i, 'PXAT', ARGV[2])
end
for i, key in ipairs(KEYS) do
	redis.call('SET', key, key)
	if i % 2 == 0 then
		redis.call('EXPIRE', key, 1000000)
	end
end`

// Run runs the workload and checks its replies.
func Run(w *driver.Workload) {
	checked := 0
	for i, db := range w.Rand.Perm(databases)[:clients] {
		count := manyKeys
		if i == 0 && !w.Excuses(exempt.SlowSnapshots, w.Conditions.SnapshotPieceBytes+w.Conditions.SnapshotRate > 0) {
			count = veryManyKeys
		}
		var keys []string
		for n := range survivors {
			keys = append(keys, fmt.Sprintf("%s:{%d}%d", w.Name, db, n))
		}
		setup := func() []driver.Command { return []driver.Command{driver.Read("SELECT", db)} }
		w.Spawn(driver.Options{Steady: true, Setup: setup}, func(c *driver.Client) {
			for isFilled := false; c.TakePause(); {
				if purge(c, keys, count) {
					isFilled, count = true, manyKeys
				}
				if isFilled && checkSurvivors(c, keys) {
					checked++
				}
			}
		})
	}
	w.Join()
	w.Require(checked > 0, "no database was counted after its keys had expired")
}

// purge creates keys and waits until they have expired. It reports whether they were certainly created.
func purge(c *driver.Client, keys []string, count int) bool {
	deadline := time.Now().Add(max(c.Duration/20, 200*time.Millisecond))
	r := c.Do(driver.Write("EVAL", fill, len(keys), keys, count, deadline.UnixMilli()))
	c.Sleep(max(time.Until(deadline), 0) + margin + c.DrawRaceDelay())
	return r.OK()
}

// checkSurvivors requires that the database holds only the given keys, and reports whether it could count them.
func checkSurvivors(c *driver.Client, keys []string) bool {
	way := driver.Pick(c.Rand, []driver.Way{driver.Plain, driver.Pipelined, driver.Transaction})
	results := c.Send(way, driver.Read("DBSIZE"), driver.Read("MGET", keys), driver.Read("KEYS", "*"))
	checkResults(c, keys, results[0], results[1], results[2])
	return results[0].OK()
}

func checkResults(c *driver.Client, keys []string, size, values, names driver.Result) {
	extra := int(driver.Number(size.Value)) - len(keys)
	if size.OK() && (extra < 0 || (extra > 0 && !c.Excuses(exempt.UnremovedKeys, !c.Conditions.Sharded))) {
		c.Failf(PurgesExact, "DBSIZE returned %s, but all except %d keys have expired", driver.Show(size.Value), len(keys))
	}
	if values.OK() && !slices.Equal(driver.Texts(values.Value), keys) {
		c.Failf(PurgesExact, "the remaining keys have the values %s instead of their names", driver.Show(values.Value))
	}
	if names.OK() && !slices.Equal(slices.Sorted(slices.Values(driver.Texts(names.Value))), keys) {
		c.Failf(PurgesExact, "KEYS returned %s instead of %v", driver.Show(names.Value), keys)
	}
}
