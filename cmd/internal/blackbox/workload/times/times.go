// Package times is the workload for TIME in scripts. Its scripts append the time to lists in one or several partitions,
// and the times in each list must rise.
package times

import (
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// ScriptTimeRises requires that the results of TIME rise among the scripts that share a key (docs/use/scripts.md).
const ScriptTimeRises = "script-time-rises"

// timesScript appends the time in microseconds to each of its keys. It first calls TIME as often as its argument says.
// Each call advances the time by a microsecond, so many calls put the time of a partition ahead of the clocks.
const timesScript = `
for _ = 1, ARGV[1] do
	redis.call('TIME')
end
for _, key in ipairs(KEYS) do
	local time = redis.call('TIME')
	redis.call('RPUSH', key, time[1] .. string.format('%06d', time[2]))
end
return 1`

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	const leadOdds, leadMicroseconds = 100, 20_000 // the lead outlasts a coordinator round, and is rare because it is expensive
	keys := w.Keys(3)
	for range 2 {
		w.Spawn(driver.Options{}, func(c *driver.Client) {
			for c.TakePause() {
				var scripts []driver.Command
				for range 1 + c.Rand.IntN(3) {
					used := []string{driver.Pick(c.Rand, keys), driver.Pick(c.Rand, keys)}[:1+c.Rand.IntN(2)]
					lead := 0
					if c.Rand.IntN(leadOdds) == 0 {
						lead = leadMicroseconds
					}
					scripts = append(scripts, driver.Write("EVAL", timesScript, len(used), used, lead))
				}
				// In a transaction, a full store refuses each script separately.
				ways := []driver.Way{driver.Plain, driver.Pipelined, driver.Transaction}
				if c.AvoidsPartialRefusals() {
					ways = ways[:2]
				}
				c.Send(driver.Pick(c.Rand, ways), scripts...)
			}
		})
	}
	w.Join()
	w.Spawn(driver.Options{}, func(c *driver.Client) {
		recorded, clockError := 0, c.ClockFaults().ClockError(driver.Period{To: driver.Endless})
		for _, key := range keys {
			if results, ok := c.Insist(driver.Read("LRANGE", key, 0, -1)); ok {
				recorded += len(results[0].Items)
				w.Fail(checkTimes(key, driver.Texts(results[0].Value), c.Now(), clockError, c.Tally)...)
			}
		}
		w.Require(recorded > 0, "no time was recorded")
	})
	w.Join()
}

func checkTimes(key string, list []string, at, clockError time.Duration, tally *exempt.Tally) []check.Violation {
	previous := int64(0)
	for _, text := range list {
		n, _ := strconv.ParseInt(text, 10, 64)
		mayGoBack := clockError > time.Second && previous-n <= clockError.Microseconds() // see docs/use/scripts.md
		if n <= previous && !tally.Excuses(exempt.WrongClocks, mayGoBack) {
			return []check.Violation{driver.NewViolation(ScriptTimeRises, at,
				"scripts have appended the time %d and then %s to %s", previous, text, key)}
		}
		previous = n
	}
	return nil
}
