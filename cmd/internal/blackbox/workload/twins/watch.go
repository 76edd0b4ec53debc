package twins

import (
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/sim/exempt"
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
	reads := []driver.Command{
		driver.Read("DUMP", key), driver.Read("PEXPIRETIME", key), driver.Read("TYPE", key), driver.Read("XRANGE", key, "-", "+").MayFail(),
	}
	before := t.watcher.Pipeline(append([]driver.Command{driver.Read("SELECT", t.subject.DB), driver.Read("WATCH", key)}, reads...)...)
	state, known := watchedState(before[2:])
	if !before[0].OK() || !before[1].OK() || !known {
		t.watcher.Disconnect()
		return func() {}
	}
	return func() {
		after := t.watcher.Transact(reads...)
		later, known := watchedState(after)
		if !known {
			return
		}
		if later == state && driver.Spell(after[0].Value) != driver.Spell(before[2].Value) { // only the payloads of DUMP differ
			t.history.Note(exempt.UnwatchedGroups)
		}
		t.history.watches = append(t.history.watches, twinWatch{
			key: key, commands: twinCommandsOn(commands, t.subjectPrefix), at: after[0].Ended,
			before: state, after: later,
		})
	}
}

// watchedState describes what WATCH protects. As in Redis, that includes the entries of a stream, but not its consumer groups.
func watchedState(reads []driver.Result) (state string, known bool) {
	content, deadline, kind, entries := reads[0], reads[1], reads[2], reads[3]
	if string(kind.Text) == "stream" {
		content = entries
	}
	return driver.Spell(content.Value) + driver.Spell(deadline.Value), content.OK() && deadline.OK() && kind.OK()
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
