package blackbox

import (
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
)

// ScriptTimeRises requires that the results of TIME rise among the scripts that share a key (docs/scripts.md).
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

func hasRightClocks(c Conditions) bool { return !c.WrongClocks }

// runTimes is the workload for TIME in scripts. They run in one partition or in several, alone or in groups.
func runTimes(w *workload) {
	const leadOdds, leadMicroseconds = 100, 20_000 // longer than a round, and rare because it is expensive
	keys := w.keys(3)
	for range 2 {
		w.spawn(options{}, func(c *client) {
			for c.pause() {
				var scripts []command
				for range 1 + c.rand.IntN(3) {
					used := []string{pick(c.rand, keys), pick(c.rand, keys)}[:1+c.rand.IntN(2)]
					lead := 0
					if c.rand.IntN(leadOdds) == 0 {
						lead = leadMicroseconds
					}
					scripts = append(scripts, write("EVAL", timesScript, len(used), used, lead))
				}
				// In a transaction, a full store refuses each script separately.
				ways := []way{plain, pipelined, transaction}
				if limitsSpace(c.Conditions) {
					ways = ways[:2]
				}
				c.send(pick(c.rand, ways), scripts...)
			}
		})
	}
	w.join()
	w.spawn(options{}, func(c *client) {
		recorded := 0
		for _, key := range keys {
			if results, ok := c.insist(read("LRANGE", key, 0, -1)); ok && !c.Conditions.WrongClocks {
				recorded += len(results[0].Items)
				w.fail(checkTimes(key, texts(results[0].Value), c.now())...)
			}
		}
		w.require(recorded > 0, "no time was recorded")
	})
	w.join()
}

func checkTimes(key string, list []string, at time.Duration) []check.Violation {
	previous := int64(0)
	for _, text := range list {
		n, _ := strconv.ParseInt(text, 10, 64)
		if n <= previous {
			return []check.Violation{violation(ScriptTimeRises, at, "scripts have appended the time %d and then %s to %s", previous, text, key)}
		}
		previous = n
	}
	return nil
}
