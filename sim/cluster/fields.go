package cluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/sim/check"
)

// extendedTemplates are the commands on each kind of tag in [plan.Work.Extended]. Only two fields of a hash expire,
// because each doubles the states of the model. Hashes come twice, so that they get half of the commands.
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

// drawExtended makes up a command or a transaction on hashes whose fields expire, HyperLogLogs or geospatial indexes.
func (l *lane) drawExtended() *operation {
	e, commands := drawTag(l.keys.extended, l.chance), 1
	if l.chance.Chance(0.2) {
		e.ops, commands = []kv.Op{l.drawCommand(e, "MULTI key")}, 2
	}
	for range commands {
		templates := extendedTemplates[e.key%len(extendedTemplates)]
		if l.chance.Chance(l.plan.Work.Reads) {
			e.ops = append(e.ops, l.drawCommand(e, pick(l, templates.reads)))
		} else {
			e.ops = append(e.ops, l.drawCommand(e, pick(l, templates.writes)))
		}
	}
	e.pipelined = true
	return e
}

// These scripts let more fields expire at once than an entry removes, which the random commands never do.
var fieldScripts = []step{
	{"commands meet expired fields", (*script).meetExpiredFields},
	{"a transaction meets expired fields", (*script).watchExpiredFields},
	{"fields expire in an idle partition", (*script).expireFieldsIdly},
	{"clocks return after fields expired", (*script).returnAfterFieldsExpired},
}

// manyFields is more than one entry removes, and veryManyFields is more than two empty entries remove.
const manyFields, veryManyFields = 200, 2200

// checkFieldScripts plays the scripts of field expiry, if all clocks have been exact.
func (r *run) checkFieldScripts() {
	if r.plan.Work.Extended > 0 && r.runsScripts() && r.clockError() == time.Millisecond {
		r.play(fieldScripts)
	}
}

// putExpiringFields stores a hash with one lasting field, and n that expire. They are named by numbers from 1000.
// It returns the operation with which a transaction checks a WATCH of the hash.
func (s *script) putExpiringFields(key string, n int, ttl time.Duration) (require kv.Op) {
	for from := 0; from < n; from += manyFields {
		var names []string
		for i := range manyFields {
			names = append(names, fmt.Sprint(1000+from+i))
		}
		s.do(s.op("HSET $"+key+" "+strings.Join(names, " 5 ")+" 5 lasting 5"),
			s.op(fmt.Sprintf("HPEXPIRE $%s %d FIELDS %d %s", key, ttl.Milliseconds(), manyFields, strings.Join(names, " "))))
	}
	s.cleanup = append(s.cleanup, func() { s.do(kv.Op{Kind: kv.Delete, Key: s.key(key)}) })
	return kv.Op{Kind: kv.Require, Key: s.key(key), Version: s.do(kv.Op{Kind: kv.Exists, Key: s.key(key)})[0].Version}
}

// numbers returns the integers in the replies of Redis commands.
func numbers(results ...kv.Result) (text string) {
	for _, r := range results {
		for _, line := range strings.Fields(string(r.Value)) {
			if n, ok := strings.CutPrefix(line, ":"); ok {
				text += " " + n
			}
		}
	}
	return strings.TrimSpace(text)
}

// meetExpiredFields uses one entry, because the leader follows it with an entry that removes the remaining fields.
func (s *script) meetExpiredFields() {
	s.putExpiringFields("a", manyFields, promptly)
	s.sleep(promptly + 2*time.Millisecond)
	results := s.do(s.op("HLEN $a"), s.op("HPERSIST $a FIELDS 1 1199"), s.op("HINCRBY $a 1198 1"), s.op("HDEL $a 1197"), s.op("HLEN $a"))
	s.expect(numbers(results...) == "1 -2 1 0 2", check.ExpiredFieldsStayAbsent, "commands found expired fields: %v", results)
}

// watchExpiredFields replaces one hash in a transaction that watches another. Its entry removes fields only from the first.
func (s *script) watchExpiredFields() {
	s.putExpiringFields("a", manyFields, promptly)
	require := s.putExpiringFields("b", manyFields, promptly)
	s.sleep(promptly + 2*time.Millisecond)
	results := s.do(kv.Op{Kind: kv.Begin, Key: s.key("a")}, kv.Op{Kind: kv.Put, Key: s.key("a"), Value: []byte("undone")}, require)
	s.expect(results[2].Code == kv.Mismatch, check.ExpiredFieldsStayAbsent, "WATCH missed that fields expired: %v", results)
	results = s.do(s.op("HLEN $a"))
	s.expect(numbers(results...) == "1", check.Linearizability, "a failed transaction has replaced a hash: %v", results)
}

func (s *script) expireFieldsIdly() {
	s.do(s.op("HSET $b lasting 5"))
	require := s.putExpiringFields("a", manyFields, promptly)
	s.sleep(promptly + expiryLag + promptly)
	got, want := numbers(s.peek(s.partition, s.op("MEMORY USAGE $a"))), numbers(s.peek(s.partition, s.op("MEMORY USAGE $b")))
	s.expect(got == want, check.ExpiredRemoved, "a hash takes %s bytes instead of %s, %v after its fields expired", got, want, expiryLag+promptly)
	results := s.do(kv.Op{Kind: kv.Begin, Key: s.key("a")}, require)
	s.expect(results[1].Code == kv.Mismatch, check.ExpiredFieldsStayAbsent, "WATCH missed that fields were removed: %v", results)
	s.do(kv.Op{Kind: kv.Delete, Key: s.key("b")})
}

// returnAfterFieldsExpired sets the clocks back while most expired fields are still stored.
func (s *script) returnAfterFieldsExpired() {
	s.putExpiringFields("a", veryManyFields, 30*time.Second)
	s.sleep(promptly) // until the acknowledgement of an upload is committed, which would be mistaken for the next entry
	undo, entries := s.shiftClocks(40*time.Second, s.servers...), s.monitor.consensus.Committed(s.group())
	s.submit(s.clients[0], s.newRequest(kv.Op{Kind: kv.Delete, Key: s.key("other")}))
	s.waitFor(func() bool { return s.monitor.consensus.Committed(s.group()) > entries }, healLimit)
	count := numbers(s.peek(s.partition, s.op("HLEN $a")))
	s.expect(count == "1", check.ExpiryOnTime, "a hash has %s fields after all but one expired", count)
	undo()
	s.sleep(promptly)
	count = numbers(s.do(s.op("HLEN $a"))...)
	s.expect(count == "1", check.ExpiredFieldsStayAbsent, "expired fields reappeared: the hash has %s instead of 1", count)
}
