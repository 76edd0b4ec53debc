package blackbox

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis/draw"
)

// watch sometimes watches a key of the subject. The returned function checks that the watch has noticed any change.
func (t *twins) watch(commands []twinCommand) (finish func()) {
	var keys []string
	for _, c := range twinCommandsOn(commands, t.subjectPrefix) {
		for _, word := range c.words {
			if !c.readOnly && strings.HasPrefix(word, t.subjectPrefix) {
				keys = append(keys, word)
			}
		}
	}
	if len(keys) == 0 || !t.generator.OneIn(4) {
		return func() {}
	}
	key := draw.OneOf(t.generator, keys...)
	reads := []command{read("DUMP", key), read("PEXPIRETIME", key)}
	before := t.watcher.pipeline(append([]command{read("SELECT", t.subject.db), read("WATCH", key)}, reads...)...)
	if slices.ContainsFunc(before, func(r result) bool { return !r.ok() }) {
		t.watcher.disconnect()
		return func() {}
	}
	return func() {
		after := t.watcher.transact(reads...)
		if !after[0].ok() {
			return
		}
		t.history.watches = append(t.history.watches, twinWatch{
			key: key, commands: twinCommandsOn(commands, t.subjectPrefix), at: after[0].ended,
			before: spell(before[2].Value) + spell(before[3].Value),
			after:  spell(after[0].Value) + spell(after[1].Value),
		})
	}
}

// sendDoomed sends a transaction whose watched key has changed. None of its commands may run, not even SELECT.
func (t *twins) sendDoomed(commands []twinCommand) []result {
	c, key := t.subject, t.subject.name+":watched"
	change := []command{read("WATCH", key), write("SET", key, 1), write("DEL", key)}
	changed := c.pipeline(change...)
	if !changed[0].ok() || !changed[1].ok() {
		c.disconnect()
	}
	elsewhere := read("SELECT", len(twinDatabases))
	results := c.transact(append(twinCommandsOn(commands, t.subjectPrefix), elsewhere)...)[:len(commands)]
	if results[0].ok() {
		t.history.watches = append(t.history.watches, twinWatch{
			key: key, commands: change[1:], at: results[0].ended, before: "absent", after: "written",
		})
	}
	return results
}
