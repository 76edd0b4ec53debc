package store

import (
	"fmt"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/redis"
)

// newFilledClient returns a client of a single partition, which has run some Lua code for each i from 1 to n.
func newFilledClient(t *testing.T, level uint64, n int, fill string) *client {
	c := newClient(t)
	c.stamp = 1e18
	c.store.Apply(c.stamp, RaisePartition(level, 0, 1))
	c.says(c.eval(script(fmt.Sprintf("for i = 1, %d do %s end", n, fill))), OK, "")
	return c
}

// work takes about 500,000 steps, and very little time. It is the estimated cost of matching one key with a long pattern.
const work = ` redis.call('keys', 'w*' .. ('x'):rep(990)) `

func TestRemovalsEarnSteps(t *testing.T) {
	const fill = `redis.call('set', ('w'):rep(16000), 1) redis.call('set', i, ('v'):rep(5000)) redis.call('rpush', 'l', ('v'):rep(5000))`
	const keys, extra = 2500, 1 << 20
	for _, row := range []struct {
		name        string
		level       uint64
		text        string
		code        Code
		least, most int32 // the steps used
	}{
		{"keys", LimitsLevel, `for i = 1, 600 do redis.call('del', i)` + work + `end`, OK, 2 * MaxScriptSteps, 3 * MaxScriptSteps},
		{"elements", LimitsLevel, `for i = 1, 600 do redis.call('lpop', 'l')` + work + `end`, OK, 2 * MaxScriptSteps, 3 * MaxScriptSteps},
		{"released level", FidelityLevel, `for i = 1, 600 do redis.call('del', i)` + work + `end`, TooLarge, MaxScriptSteps, MaxScriptSteps},
		{"beyond the limit", LimitsLevel, `for i = 1, 2500 do redis.call('del', i)` + work + `end`, TooLarge, redis.MaxLargeSteps, redis.MaxLargeSteps},
		{"missing keys", LimitsLevel, `while true do redis.call('del', 'none')` + work + `end`, TooLarge, MaxScriptSteps, MaxScriptSteps},
		{"own keys", LimitsLevel, `while true do redis.call('set', 'k', ('v'):rep(5000)) redis.call('del', 'k')` + work + `end`,
			TooLarge, MaxScriptSteps, MaxScriptSteps},
		{"restored keys", LimitsLevel, `while true do redis.call('del', 1) redis.call('set', 1, ('v'):rep(5000))` + work + `end`,
			TooLarge, MaxScriptSteps, MaxScriptSteps + extra},
		{"loop after a removal", LimitsLevel, `redis.call('del', 'l') while true do` + work + `end`, TooLarge, MaxScriptSteps, MaxScriptSteps + extra},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newFilledClient(t, row.level, keys, fill)
			before := c.store.MemoryBytes()
			r := c.eval(script(row.text))
			if r.Code != row.code || r.Steps < row.least || r.Steps > row.most {
				t.Errorf("got %v after %d steps, want %v after %d to %d", r.Code, r.Steps, row.code, row.least, row.most)
			}
			if row.code == TooLarge {
				c.says(r, TooLarge, "-"+lua.ErrSteps.Error())
			}
			if hasChanged := c.store.MemoryBytes() != before; hasChanged != (row.code == OK) {
				t.Errorf("the data had %d bytes, and now has %d", before, c.store.MemoryBytes())
			}
		})
	}
}

// A job library names all keys that a job may have, although most of them do not exist.
func TestRemovalsDoNotCountTheirArguments(t *testing.T) {
	const remove = `local absent = ('a'):rep(15000) for i = 1, 20000 do redis.call('del', i, absent) end return redis.call('dbsize')`
	released := newFilledClient(t, FidelityLevel, 20_000, `redis.call('set', i, 1)`)
	released.says(released.eval(script(remove)), TooLarge, "-"+scriptWroteTooMuch)
	c := newFilledClient(t, LimitsLevel, 20_000, `redis.call('set', i, 1)`)
	c.says(c.eval(script(remove)), OK, ":0 ")

	const publish = `local message = ('m'):rep(1e6) while true do redis.call('publish', 'news', message) end`
	c.says(c.eval(script(publish)), TooLarge, "-"+scriptWroteTooMuch)
}

// Each script holds more than 64 MiB, because it must name everything that it removes.
func TestScriptsHoldLongArrays(t *testing.T) {
	const fill = `local key = ('k'):rep(16000) .. i redis.call('set', key, 1) redis.call('sadd', 'tag', key)`
	const hoard = `local t = {} for i = 1, 140 do t[i] = ('x'):rep(1e6) end `
	for _, names := range []string{`redis.call('smembers', 'tag')`, `redis.call('keys', 'k*')`} {
		list := `local names = ` + names + ` `
		remove := `local kept = ('x'):rep(2e7) for _, key in ipairs(names) do redis.call('del', key) end return redis.call('dbsize')`
		c := newFilledClient(t, FidelityLevel, 4_200, fill)
		c.says(c.eval(script(list+remove)), TooLarge, "-ERR")
		c.raiseTo(LimitsLevel)
		c.says(c.eval(script(list+hoard)), TooLarge, "-"+lua.ErrMemory.Error())
		c.says(c.eval(script(list+remove)), OK, ":1 ")
	}
}
