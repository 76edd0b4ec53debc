package cluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
)

// extendedTemplates are the commands on each kind of tag in [plan.Work.Extended]. Only two fields of a hash expire,
// because each doubles the states of the model. Hashes are listed twice, so that they get half of the commands.
var extendedTemplates = []struct{ reads, writes []string }{
	{fieldReads, fieldWrites},
	{[]string{"PFCOUNT key"}, []string{"PFADD key name", "PFADD key name name", "PFMERGE key other", "DEL key"}},
	{fieldReads, fieldWrites},
	{
		[]string{"GEOSEARCH key FROMLONLAT 0 0 BYRADIUS 5600 KM ASC"},
		[]string{"GEOADD key number 0 name", "GEOADD key number 0 name", "GEOSEARCHSTORE key other FROMLONLAT 0 0 BYRADIUS 7830 KM"},
	},
}

var (
	fieldReads  = []string{"HGETALL key", "HGETALL key", "HLEN key", "HPTTL key FIELDS 1 n0"}
	fieldWrites = []string{
		"HSET key n0 number n1 number", "HINCRBY key n0 number", "HINCRBY key n1 number", "HINCRBY key name number", "HDEL key name name",
		"HPEXPIRE key ttl FIELDS 1 n0", "HPEXPIRE key ttl FIELDS 1 n0", "HPEXPIRE key ttl FIELDS 1 n1", "HPEXPIRE key ttl FIELDS 1 n1",
		"HPERSIST key FIELDS 1 n0", "COPY key other REPLACE", "DEL key",
	}
)

// drawExtended generates a command or a transaction on hashes whose fields expire, HyperLogLogs or geospatial indexes.
func (t *thread) drawExtended() *operation {
	e, commands := drawTag(t.keys.extended, t.chance), 1
	if t.chance.Chance(0.2) {
		e.ops, commands = []store.Op{t.drawCommand(e, "MULTI key")}, 2
	}
	for range commands {
		templates := extendedTemplates[e.key%len(extendedTemplates)]
		if t.chance.Chance(t.plan.Work.Reads) {
			e.ops = append(e.ops, t.drawCommand(e, pick(t, templates.reads)))
		} else {
			e.ops = append(e.ops, t.drawCommand(e, pick(t, templates.writes)))
		}
	}
	e.pipelined = true
	return e
}

// These drills expire more fields at once than one entry removes, which the random commands never do.
var fieldDrills = []step{
	{"commands meet expired fields", (*drill).meetExpiredFields},
	{"a transaction meets expired fields", (*drill).watchExpiredFields},
	{"fields expire in an idle partition", (*drill).expireFieldsIdly},
	{"clocks return after fields expired", (*drill).returnAfterFieldsExpired},
}

// manyFields is more expired fields than one entry removes, and veryManyFields is more than two empty entries remove.
const manyFields, veryManyFields = 200, 2200

// checkFieldDrills runs the drills for field expiry, if all clocks have been exact.
func (r *run) checkFieldDrills() {
	if r.plan.Work.Extended > 0 && r.runsClockDrills() {
		r.play(fieldDrills)
	}
}

// putExpiringFields stores a hash with one permanent field and n expiring fields, which are numbered from 1000. It
// returns the operation with which a transaction checks a WATCH of the hash.
func (d *drill) putExpiringFields(key string, n int, ttl time.Duration) (require store.Op) {
	for from := 0; from < n; from += manyFields {
		var names []string
		for i := range manyFields {
			names = append(names, fmt.Sprint(1000+from+i))
		}
		d.do(d.op("HSET $"+key+" "+strings.Join(names, " 5 ")+" 5 lasting 5"),
			d.op(fmt.Sprintf("HPEXPIRE $%s %d FIELDS %d %s", key, ttl.Milliseconds(), manyFields, strings.Join(names, " "))))
	}
	d.cleanup = append(d.cleanup, func() { d.do(store.Op{Kind: store.Delete, Key: d.key(key)}) })
	return store.Op{Kind: store.Require, Key: d.key(key), Version: d.do(store.Op{Kind: store.Exists, Key: d.key(key)})[0].Version}
}

// numbers returns the integers in the replies of Redis commands.
func numbers(results ...store.Result) (text string) {
	for _, r := range results {
		for _, line := range strings.Fields(string(r.Value)) {
			if n, ok := strings.CutPrefix(line, ":"); ok {
				text += " " + n
			}
		}
	}
	return strings.TrimSpace(text)
}

// meetExpiredFields runs commands on expired fields that are still stored. It puts them all into one entry, because the
// leader follows that entry with another that removes the remaining fields.
func (d *drill) meetExpiredFields() {
	d.putExpiringFields("a", manyFields, promptly)
	d.sleep(promptly + 2*time.Millisecond)
	results := d.do(d.op("HLEN $a"), d.op("HPERSIST $a FIELDS 1 1199"), d.op("HINCRBY $a 1198 1"), d.op("HDEL $a 1197"), d.op("HLEN $a"))
	d.require(numbers(results...) == "1 -2 1 0 2", check.ExpiredFieldsStayAbsent, "commands found expired fields: %v", results)
}

// watchExpiredFields tries to replace one hash in a transaction that watches a second hash. The transaction's entry removes
// expired fields only from the first hash.
func (d *drill) watchExpiredFields() {
	d.putExpiringFields("a", manyFields, promptly)
	require := d.putExpiringFields("b", manyFields, promptly)
	d.sleep(promptly + 2*time.Millisecond)
	results := d.do(store.Op{Kind: store.Begin, Key: d.key("a")}, store.Op{Kind: store.Put, Key: d.key("a"), Value: []byte("undone")}, require)
	d.require(results[2].Code == store.Mismatch, check.ExpiredFieldsStayAbsent, "WATCH missed that fields expired: %v", results)
	results = d.do(d.op("HLEN $a"))
	d.require(numbers(results...) == "1", check.Linearizability, "a failed transaction has replaced a hash: %v", results)
}

func (d *drill) expireFieldsIdly() {
	d.do(d.op("HSET $b lasting 5"))
	require := d.putExpiringFields("a", manyFields, promptly)
	d.sleep(promptly + expiryLag + promptly)
	got, want := numbers(d.run.peek(d.partition, d.op("MEMORY USAGE $a"))), numbers(d.run.peek(d.partition, d.op("MEMORY USAGE $b")))
	d.require(got == want, check.ExpiredRemoved, "a hash takes %s bytes instead of %s, %v after its fields expired", got, want, expiryLag+promptly)
	results := d.do(store.Op{Kind: store.Begin, Key: d.key("a")}, require)
	d.require(results[1].Code == store.Mismatch, check.ExpiredFieldsStayAbsent, "WATCH missed that fields were removed: %v", results)
	d.do(store.Op{Kind: store.Delete, Key: d.key("b")})
}

// returnAfterFieldsExpired sets the clocks back while most expired fields are still stored.
func (d *drill) returnAfterFieldsExpired() {
	d.putExpiringFields("a", veryManyFields, 30*time.Second)
	d.sleep(promptly) // waits for an upload's acknowledgement to commit, which would be mistaken for the next entry
	undo, entries := d.shiftClocks(40*time.Second, d.run.servers...), d.run.monitor.consensus.Committed(d.group())
	d.submit(d.run.clients[0], d.newRequest(store.Op{Kind: store.Delete, Key: d.key("other")}))
	d.run.waitFor(func() bool { return d.run.monitor.consensus.Committed(d.group()) > entries }, healLimit)
	count := numbers(d.run.peek(d.partition, d.op("HLEN $a")))
	d.require(count == "1", check.ExpiryOnTime, "a hash has %s fields after all but one expired", count)
	undo()
	d.sleep(promptly)
	count = numbers(d.do(d.op("HLEN $a"))...)
	d.require(count == "1", check.ExpiredFieldsStayAbsent, "expired fields reappeared: the hash has %s instead of 1", count)
}
