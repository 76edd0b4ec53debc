package redis_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"hash/crc64"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

const footerBytes = 10

type realPayload struct {
	server, key string
	payload     []byte
}

// realPayloads returns the DUMP payloads that were recorded from real servers.
var realPayloads = sync.OnceValue(func() (all []realPayload) {
	files, _ := filepath.Glob("../internal/data/rdb/testdata/*.txt")
	for _, file := range files {
		table, _ := os.ReadFile(file)
		for line := range strings.Lines(string(table)) {
			columns := strings.Split(line, "\t")
			payload, _ := base64.StdEncoding.DecodeString(columns[2])
			all = append(all, realPayload{filepath.Base(file), columns[1], payload})
		}
	}
	return all
})

var jones = crc64.MakeTable(0x95ac9329ac4bc9b5)

func withChecksum(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(b, ^crc64.Update(^uint64(0), jones, b))
}

// payloadOf returns a payload: the value, RDB version 12 and a checksum.
func payloadOf(value ...[]byte) []byte { return withChecksum(append(slices.Concat(value...), 12, 0)) }

func restoreOp(key string, payload []byte, options ...[]byte) store.Op {
	return store.DoOp(append(split("RESTORE "+key+" 0"), append([][]byte{payload}, options...)...))
}

func (r *replica) dump(key string) []byte {
	encoded := r.run(store.DoOp(split("DUMP " + key))).Value
	return encoded[bytes.IndexByte(encoded, '\n')+1 : len(encoded)-2]
}

// applyLarge runs operations as a large command, as a router sends RESTORE.
func (r *replica) applyLarge(ops ...store.Op) []store.Result {
	r.stamp, r.serial = r.stamp+1, r.serial+1
	session := store.Session{ID: 1, Born: startTime, Serial: r.serial, Acked: r.serial - 1}
	return r.results(ops, r.store.Apply(r.stamp, store.Command{Session: session, Ops: ops, Large: true}.AppendTo(nil)))
}

func TestRestoreAcceptsRealPayloads(t *testing.T) {
	r := newReplica(t)
	if len(realPayloads()) < 300 {
		t.Fatalf("there are only %d payloads", len(realPayloads()))
	}
	for i, p := range realPayloads() {
		key := strconv.Itoa(i)
		if result := r.run(restoreOp(key, p.payload)); result.Code != store.OK {
			t.Fatalf("%s of %s: %s", p.key, p.server, result.Value)
		}
		if item, _ := rdb.ReadPayload(p.payload, rdb.Meter{}); !bytes.Equal(r.dump(key), rdb.Payload(item.Value)) {
			t.Errorf("%s of %s has changed", p.key, p.server)
		}
	}
	restore(t, r.store, 4096) // checks that all values survive a snapshot
}

// The payloads and step counts of feature level 8 are part of the log format.
func TestLevel8ReplaysAsReleased(t *testing.T) {
	r := newReplicaAt(t, store.MigrationLevel)
	for _, command := range []string{
		"MSET string value", "RPUSH list a b", "SADD set a b c", "ZADD zset 1.5 a -inf b", "HSET hash a 1 b 2", "HSET fields a 1 b 2",
		"HEXPIRE fields 100 FIELDS 1 a", "XADD stream 1-1 a b", "XADD stream 2-1 c d", "XGROUP CREATE stream g 0",
		"XREADGROUP GROUP g c STREAMS stream >",
	} {
		r.do(command)
	}
	var all []byte
	for key := range strings.FieldsSeq("string list set zset hash fields stream") {
		dumped, restored := r.apply(store.DoOp(split("DUMP " + key)))[0], r.run(restoreOp(key+"2", r.dump(key)))
		all = fmt.Appendln(all, dumped.Value, dumped.Steps, restored.Value, restored.Steps)
	}
	if sum := crc32.ChecksumIEEE(all); sum != 0x5c530372 {
		t.Errorf("the payloads and steps have the checksum %#x", sum)
	}
}

// A payload that an earlier release has refused must still be refused when its entry is replayed.
func TestPayloadsOfRedis810NeedTheirLevel(t *testing.T) {
	const text, hashWithTemplate = "\x00\x01v", "\x1f\x01\x02\x01a\x02bb\x01x\x01y"
	for _, c := range []struct {
		level   uint64
		value   string
		version byte
		want    string
	}{
		{store.StandaloneLevel, text, 14, "+OK"},
		{store.StandaloneLevel, text, 15, "version or checksum"},
		{store.StandaloneLevel, hashWithTemplate, 14, "Bad data format"},
		{store.AvailabilityLevel, text, 15, "+OK"},
		{store.AvailabilityLevel, hashWithTemplate, 15, "+OK"},
		{store.AvailabilityLevel, text, 16, "version or checksum"},
	} {
		r := newReplicaAt(t, c.level)
		got := r.run(restoreOp("k", withChecksum(append([]byte(c.value), c.version, 0))))
		if !strings.Contains(string(got.Value), c.want) {
			t.Errorf("%q of version %d at level %d: %q, want %s", c.value, c.version, c.level, got.Value, c.want)
		}
		if c.value == hashWithTemplate && got.Code == store.OK && r.do("HGETALL k") != "[a x bb y]" {
			t.Errorf("the hash is %s", r.do("HGETALL k"))
		}
	}
}

func TestDumpAndRestoreLeaveOutExpiredFields(t *testing.T) {
	r := newReplica(t)
	fields, names := "", ""
	for i := range 5000 { // more fields than one log entry removes in the background
		fields, names = fields+fmt.Sprint(" ", i, " v"), names+fmt.Sprint(" ", i)
	}
	r.do("HSET h stays v later v" + fields)
	r.do("HPEXPIRE h 10 FIELDS 5000" + names)
	r.do("HSET all a v")
	r.do("HPEXPIRE all 10 FIELDS 1 a")
	r.do("HPEXPIRE h 5000 FIELDS 1 later")
	before, allExpire := r.dump("h"), r.dump("all")
	r.stamp += 20e6
	r.run(restoreOp("old", before))
	if got := r.do("HPTTL old FIELDS 3 stays later 7"); got != "[:-1 :4980 :-2]" || !bytes.Equal(r.dump("old"), r.dump("h")) {
		t.Errorf("the restored hash has the TTLs %s, and the payload %q instead of %q", got, r.dump("old"), r.dump("h"))
	}
	r.do("HPERSIST h FIELDS 1 later")
	if payload := r.dump("h"); len(payload) > 40 || payload[len(payload)-footerBytes] != 9 {
		t.Errorf("a hash whose only deadlines have passed has the payload %.100q", payload)
	}
	if got := r.watch(append(split("RESTORE old 1000"), allExpire, []byte("REPLACE"))); got != "+OK ; changes old" || r.do("EXISTS old") != ":0" {
		t.Errorf("restoring a hash whose fields have all expired: %s, and EXISTS is %s", got, r.do("EXISTS old"))
	}
}

func length32(n int) []byte { return binary.BigEndian.AppendUint32([]byte{0x80}, uint32(n)) }

// compressedZeros returns about n zeros as an RDB string, with the highest compression ratio that LZF allows.
func compressedZeros(n int) []byte {
	data := append([]byte{0, 0}, bytes.Repeat([]byte{0xe0, 0xff, 0}, n/264)...)
	return slices.Concat([]byte{0xc3}, length32(len(data)), length32(1+n/264*264), data)
}

func TestHostilePayloadsAreRefusedCheaply(t *testing.T) {
	// Each entry of this stream repeats a field name of 100 KB that the payload holds once.
	stream := new(collection.Stream)
	for i := range uint64(100) {
		stream.Add(collection.StreamID{Time: i + 1}, split("name v"))
	}
	plain := rdb.Payload(rdb.Value{Collection: stream})
	_, rest, _ := bytes.Cut(plain[:len(plain)-footerBytes], []byte("\x84name\x05"))
	node, trailer, _ := bytes.Cut(rest, []byte{0xff})
	node = slices.Concat([]byte{100, 1, 0, 1, 1, 1, 0xf0, 0xa0, 0x86, 1, 0}, make([]byte, 100_000), []byte{0x06, 0x8d, 0xa5}, node, []byte{0xff})
	node = append(binary.LittleEndian.AppendUint32(nil, uint32(6+len(node))), append([]byte{0xff, 0xff}, node...)...)

	r := newReplica(t)
	r.do("MSET k kept")
	for name, c := range map[string]struct {
		payload []byte
		want    string
	}{
		"a compressed string":   {payloadOf([]byte{0}, compressedZeros(20<<20)), redis.TooMuchWork},
		"a false size":          {payloadOf([]byte{0, 0xc3, 2}, length32(1<<30), []byte{0, 0}), "ERR Bad data format"},
		"a false length":        {payloadOf([]byte{0}, length32(1<<30)), "ERR Bad data format"},
		"a false count":         {payloadOf([]byte{2, 0x81, 0x7f, 0, 0, 0, 0, 0, 0, 0, 1, 'a'}), "ERR Bad data format"},
		"a repeated field name": {payloadOf(plain[:19], length32(len(node)), node, trailer), redis.TooMuchWork},
		"a module's value":      {payloadOf([]byte("\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x00")), "ERR Bad data format: the payload holds an unsupported value: module type ReJSON-RL"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := format(t, r.run(restoreOp("k", c.payload, []byte("REPLACE"))).Value)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; got != "-"+c.want || allocated > 16<<20 || r.do("GETEX k") != "kept" {
			t.Errorf("%s: %s, with %d bytes allocated", name, got, allocated)
		}
	}
}

func TestRestoreKeepsTheLimitsOfALargeCommand(t *testing.T) {
	r := newReplica(t)
	for _, c := range []struct {
		payload []byte
		want    string
	}{
		{payloadOf([]byte{0}, compressedZeros(10<<20)), "+OK"},
		// A snapshot with such an element could not be loaded.
		{payloadOf([]byte{1, 1}, compressedZeros(65<<20)), "collection with an element above 64 MiB"},
	} {
		if got := r.applyLarge(restoreOp("k", c.payload, []byte("REPLACE")))[0].Value; !strings.Contains(string(got), c.want) {
			t.Errorf("%s, want %s", got, c.want)
		}
	}
	r.do("COPY k other")
	if results := r.apply(store.DoOp(split("DUMP k")), store.DoOp(split("DUMP other"))); results[0].Code != store.OK || results[1].Code != store.TooLarge {
		t.Errorf("two payloads of 10 MiB in a reply of 18 MiB: %v and %v", results[0].Code, results[1].Code)
	}
}

func TestRestoreWaitsForItsLevel(t *testing.T) {
	s := store.New()
	s.Apply(startTime, store.RaiseCommand(store.MigrationLevel-1))
	for _, op := range []store.Op{restoreOp("k", nil), store.DoOp(split("DUMP k"))} {
		command := store.Command{Session: store.Session{ID: 1, Born: startTime, Serial: 1}, Ops: []store.Op{op}}
		if command.Level() != store.MigrationLevel || !s.Premature(command.AppendTo(nil)) {
			t.Errorf("%s needs level %d", op.Args[0], command.Level())
		}
	}
}
