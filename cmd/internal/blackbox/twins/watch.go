package twins

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/redis/draw"
)

// watch sometimes watches a key of the subject. The returned function checks that the watch has noticed any change.
func (t *twins) watch(commands []twinCommand) (finish func()) {
	var keys []string
	for _, c := range twinCommandsOn(commands, t.subjectPrefix) {
		for _, word := range c.Words {
			if !c.ReadOnly && strings.HasPrefix(word, t.subjectPrefix) {
				keys = append(keys, word)
			}
		}
	}
	if len(keys) == 0 || !t.generator.OneIn(4) {
		return func() {}
	}
	key := draw.OneOf(t.generator, keys...)
	reads := []driver.Command{driver.Read("DUMP", key), driver.Read("PEXPIRETIME", key)}
	before := t.watcher.Pipeline(append([]driver.Command{driver.Read("SELECT", t.subject.DB), driver.Read("WATCH", key)}, reads...)...)
	if slices.ContainsFunc(before, func(r driver.Result) bool { return !r.OK() }) {
		t.watcher.Disconnect()
		return func() {}
	}
	return func() {
		after := t.watcher.Transact(reads...)
		if !after[0].OK() {
			return
		}
		t.history.watches = append(t.history.watches, twinWatch{
			key: key, commands: twinCommandsOn(commands, t.subjectPrefix), at: after[0].Ended,
			before: driver.Spell(before[2].Value) + driver.Spell(before[3].Value),
			after:  driver.Spell(after[0].Value) + driver.Spell(after[1].Value),
		})
	}
}

// sendDoomed sends a transaction whose watched key has changed. None of its commands may run, not even SELECT.
func (t *twins) sendDoomed(commands []twinCommand) []driver.Result {
	c, key := t.subject, t.subject.Name+":watched"
	change := []driver.Command{driver.Read("WATCH", key), driver.Write("SET", key, 1), driver.Write("DEL", key)}
	changed := c.Pipeline(change...)
	if !changed[0].OK() || !changed[1].OK() {
		c.Disconnect()
	}
	elsewhere := driver.Read("SELECT", len(twinDatabases))
	results := c.Transact(append(twinCommandsOn(commands, t.subjectPrefix), elsewhere)...)[:len(commands)]
	if results[0].OK() {
		t.history.watches = append(t.history.watches, twinWatch{
			key: key, commands: change[1:], at: results[0].Ended, before: "absent", after: "written",
		})
	}
	return results
}
