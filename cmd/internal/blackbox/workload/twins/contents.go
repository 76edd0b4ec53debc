package twins

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// twinContents has one line for each key of a family, in order. The lines of equal keys are equal in both families.
type twinContents []string

// audit reads both families of a retired pair. The reference is audited too, in case both have lost the same data. It reports false
// if faults have kept it from reading them.
func (t *twins) audit(f *twinFamily) bool {
	record := func(prefix string, allowed []twinContents) bool {
		audit := twinAudit{prefix: prefix, allowed: allowed}
		// A write whose outcome is unknown may take effect during one reading, but not during two.
		for range len(allowed) {
			contents, ok := t.readContents(prefix)
			if !ok {
				return false
			}
			audit.seen = append(audit.seen, contents)
		}
		audit.at = t.reference.Now()
		t.history.audits = append(t.history.audits, audit)
		return true
	}
	return record(f.subjectPrefix, f.allowed) && record(f.referencePrefix, f.allowed[len(f.allowed)-1:])
}

// remove tries to delete the keys of a pair of families.
func (t *twins) remove(f *twinFamily) {
	c := t.reference
	for _, db := range twinDatabases {
		c.Use(db)
		name, _, _ := strings.Cut(f.referencePrefix, "{")
		if keys := driver.Texts(c.Do(driver.Read("KEYS", name+"*")).Value); len(keys) > 0 {
			c.Do(driver.Write("DEL", keys))
		}
	}
}

// readContents reads all keys of a family. It reports false if the cluster has refused for too long.
func (t *twins) readContents(prefix string) (contents twinContents, ok bool) {
	speak(t.reference.Client, 2)
	for _, db := range twinDatabases {
		t.reference.Use(db)
		listed, ok := t.persist(driver.Read("KEYS", strings.TrimRight(prefix, driver.PaddingLetter)+"*"))
		if !ok {
			return nil, false
		}
		for _, key := range slices.Sorted(slices.Values(driver.Texts(listed.Value))) {
			value, ok := t.readKey(key)
			if !ok {
				return nil, false
			}
			contents = append(contents, db+" "+strings.TrimPrefix(key, prefix)+" "+value)
		}
	}
	return contents, true
}

// readKey returns the deadline and the value of a key. It also keeps the key's payload for later RESTORE commands.
func (t *twins) readKey(key string) (value string, ok bool) {
	const maxPayloads, maxPayloadBytes = 16, 4 << 10
	results, ok := t.persistAll(driver.Read("PEXPIRETIME", key), driver.Read("DUMP", key), driver.Read("TYPE", key))
	if !ok {
		return "", false
	}
	deadline, payload := driver.Spell(roughDeadline(results[0].Value, 1000)), results[1].Text
	if len(payload) <= maxPayloadBytes {
		t.payloads = append(t.payloads[max(len(t.payloads)-maxPayloads, 0):], string(payload))
	}
	switch {
	case !payloadHasTimes(payload):
		return deadline + " " + string(payload), true
	case string(results[2].Text) == "stream":
		info, ok := t.persist(driver.Read("XINFO", "STREAM", key, "FULL", "COUNT", 0).MayFail())
		return deadline + " " + driver.Spell(withoutStreamTimes(info.Value)), ok
	}
	all, ok := t.persist(driver.Read("HGETALL", key).MayFail())
	var fields []string
	for pair := range slices.Chunk(driver.Texts(all.Value), 2) {
		fields = append(fields, pair[0])
	}
	if !ok {
		return "", false
	}
	deadlines, ok := t.persist(driver.Read("HPEXPIRETIME", key, "FIELDS", len(fields), fields).MayFail())
	return deadline + " " + driver.Spell(all.Value) + driver.Spell(roughDeadline(deadlines.Value, 1000)), ok
}
