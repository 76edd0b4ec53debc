package redis_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
)

// hashModel holds hashes from which expired fields disappear at once.
type hashModel map[string]map[string]modelField

type modelField struct {
	value    int
	deadline uint64 // in milliseconds, or zero if the field does not expire
}

func (m hashModel) expire(now uint64) {
	for _, hash := range m {
		maps.DeleteFunc(hash, func(_ string, f modelField) bool { return f.deadline != 0 && f.deadline < now })
	}
}

// draw returns a random command with its expected reply, and applies the command to the model.
func (m hashModel) draw(g *rand.Rand, now uint64) (command, want string) {
	key, other := "a", "b"
	if g.IntN(2) == 0 {
		key, other = other, key
	}
	hash, first, n := m[key], g.IntN(400), []int{1, 3, 400}[g.IntN(3)]
	var names, pairs, replies []string
	for i := range n {
		names = append(names, fmt.Sprint("f", (first+i)%400))
		pairs = append(pairs, names[i], "1")
	}
	// each changes the fields that are present, and returns the replies for all.
	each := func(change func(f *modelField) int) string {
		for _, name := range names {
			result := -2
			if f, found := hash[name]; found {
				result = change(&f)
				hash[name] = f
			}
			replies = append(replies, fmt.Sprint(":", result))
		}
		return fmt.Sprint(replies)
	}
	fields, before := fmt.Sprintf(" FIELDS %d %s", n, strings.Join(names, " ")), len(hash)
	f, found := hash[names[0]]
	switch g.IntN(14) {
	case 0, 1:
		for _, name := range names {
			hash[name] = modelField{value: 1}
		}
		return fmt.Sprint("HSET ", key, " ", strings.Join(pairs, " ")), fmt.Sprint(":", len(hash)-before)
	case 2, 3, 4:
		ttl := 1 + g.Uint64N(4)
		return fmt.Sprint("HPEXPIRE ", key, " ", ttl, fields), each(func(f *modelField) int { f.deadline = now + ttl; return 1 })
	case 5:
		names = names[:1]
		return "HPERSIST " + key + " FIELDS 1 " + names[0], each(func(f *modelField) int {
			had := f.deadline
			f.deadline = 0
			if had == 0 {
				return -1
			}
			return 1
		})
	case 6:
		return "HPTTL " + key + fields, each(func(f *modelField) int { return max(int(f.deadline-now), -1) })
	case 7:
		hash[names[0]] = modelField{f.value + 1, f.deadline}
		return "HINCRBY " + key + " " + names[0] + " 1", fmt.Sprint(":", f.value+1)
	case 8:
		delete(hash, names[0])
		return "HDEL " + key + " " + names[0], fmt.Sprint(":", before-len(hash))
	case 9:
		if before > 0 {
			m[other] = maps.Clone(hash)
		}
		return "COPY " + key + " " + other + " REPLACE", fmt.Sprint(":", min(before, 1))
	case 10:
		return "HGET " + key + " " + names[0], map[bool]string{true: fmt.Sprint(f.value), false: "nil"}[found]
	case 11:
		return "HLEN " + key, fmt.Sprint(":", before)
	}
	listing := []string{"HKEYS %s", "HRANDFIELD %s 999", "HSCAN %s 0 COUNT 999 NOVALUES"}[g.IntN(3)]
	return fmt.Sprintf(listing, key), fmt.Sprint(slices.Sorted(maps.Keys(hash)))
}

// sortedReply formats a reply, with lists of fields in order and without a cursor.
func sortedReply(encoded []byte) string {
	v, _, _ := reply.Parse(encoded)
	if len(v.Items) == 2 && v.Items[1].Kind == '*' {
		v = v.Items[1]
	}
	if len(v.Items) > 0 && v.Items[0].Kind == '$' {
		slices.SortFunc(v.Items, func(a, b reply.Value) int { return bytes.Compare(a.Text, b.Text) })
	}
	return formatValue(v)
}

// More fields expire at once than one log entry removes, so most commands meet expired fields that are still stored.
// The test also undoes transactions and writes snapshots while such fields are being removed.
func TestFieldsExpireAsInAModel(t *testing.T) {
	if testing.Short() {
		t.Skip("short: runs 3,000 random steps")
	}
	g, m, r := rand.New(rand.NewPCG(1, 1)), hashModel{"a": {}, "b": {}}, newReplica(t)
	var snapshot *store.Snapshot
	var loader *store.Loader
	var digest uint64
	var memory, hidden, restored int
	for i := range 3000 {
		r.stamp += uint64(g.IntN(4) / 3 * int(time.Millisecond))
		now := r.stamp / uint64(time.Millisecond)
		m.expire(now)
		if g.IntN(5) == 0 {
			ops := []store.Op{{Kind: store.Begin, Key: []byte("a")}}
			for range 3 {
				command, _ := hashModel{"a": {}, "b": {}}.draw(g, now)
				ops = append(ops, store.DoOp(split(command)))
			}
			r.apply(append(ops, store.Op{Kind: store.Require, Key: []byte("absent"), Version: 1})...)
		}
		command, want := m.draw(g, now)
		if got := sortedReply(r.apply(store.DoOp(split(command)))[0].Value); got != want {
			t.Fatalf("step %d: %.100s\n got %.300s\nwant %.300s", i, command, got, want)
		}
		if r.store.Due() == 1 {
			hidden++
		}
		if snapshot == nil {
			snapshot, loader, digest, memory = r.store.Snapshot(), store.NewLoader(), r.store.Digest(), r.store.MemoryBytes()
		}
		piece, more := snapshot.Next(1000)
		if err := loader.Add(piece); err != nil {
			t.Fatal(err)
		}
		if !more {
			if s, err := loader.Store(); err != nil || s.Digest() != digest || s.MemoryBytes() != memory {
				t.Fatalf("step %d: the snapshot differs from the store that it was taken of: %v", i, err)
			}
			snapshot, restored = nil, restored+1
			if g.IntN(4) == 0 {
				r.store = restore(t, r.store, 4096)
			}
		}
	}
	if hidden < 100 || restored < 25 {
		t.Errorf("only %d commands left hidden fields, and %d snapshots were loaded", hidden, restored)
	}
}

// expiringHash returns a replica whose hash h has one field without a TTL, and n fields with a TTL of one second.
func expiringHash(t *testing.T, n int) *replica {
	r := newReplica(t)
	r.do("HSET h lasting 1")
	for from := 0; from < n; from += 100 {
		var names, pairs string
		for i := from; i < from+100; i++ {
			names, pairs = fmt.Sprint(names, " ", i), fmt.Sprint(pairs, " ", i, " 1")
		}
		r.do("HSET h" + pairs)
		r.do("HEXPIRE h 1 FIELDS 100" + names)
	}
	return r
}

func TestExpiredFieldsLeaveMemory(t *testing.T) {
	r, entries := expiringHash(t, 3000), 0
	if size := r.run(store.Op{Kind: store.Size}); size.Number != 1 || size.Expiring != 0 {
		t.Errorf("%d keys, of which %d expire", size.Number, size.Expiring)
	}
	for r.stamp += uint64(2 * time.Second); r.store.Due() != 0; entries++ {
		r.apply()
	}
	if got, want := r.store.MemoryBytes(), expiringHash(t, 0).store.MemoryBytes(); got != want || entries != 47 {
		t.Errorf("%d bytes are left after %d entries, want %d after 47", got, entries, want)
	}
}

func TestWatchNoticesAFieldThatIsOnlyHidden(t *testing.T) {
	r := expiringHash(t, 100)
	r.do("COPY h a") // log entries remove the expired fields of this key first
	watch := []store.Op{{Kind: store.Begin, Key: []byte("h")}, {Kind: store.Require, Key: []byte("h"), Version: r.version([]byte("h"))}}
	if code := r.apply(watch...)[1].Code; code != store.OK {
		t.Errorf("before the fields expire: %v", code)
	}
	r.stamp += uint64(2 * time.Second)
	if result := r.apply(watch...)[1]; result.Code != store.Mismatch || result.Version != watch[1].Version {
		t.Errorf("afterwards: %v", result)
	}
}

func TestReadsWaitForTheLogToExpireAField(t *testing.T) {
	r := expiringHash(t, 100)
	r.do("HEXPIRE h 3 FIELDS 1 0")
	query := store.Command{Ops: []store.Op{store.DoOp(split("HLEN h"))}}.AppendTo(nil)
	for _, c := range []struct {
		log, read time.Duration
		answered  bool
	}{{0, time.Second, true}, {0, 2 * time.Second, false}, {2 * time.Second, 3 * time.Second, true}, {2 * time.Second, 4 * time.Second, false}} {
		r.stamp = max(r.stamp, startTime+uint64(c.log))
		r.do("HSET other a 1")
		if _, answered := r.store.ReadAt(query, startTime+uint64(c.read)); answered != c.answered {
			t.Errorf("a read at %v, with the log at %v, is answered: %v", c.read, c.log, answered)
		}
	}
}

func TestNewOptionsWaitForTheirLevel(t *testing.T) {
	r := &replica{t: t, store: store.New(), stamp: startTime}
	r.store.Apply(r.stamp, store.RaiseCommand(store.ApplicationLevel-1))
	r.do("HSET h a 1")
	// Earlier releases logged the first command inside transactions, and refused the second.
	if got := format(t, r.apply(store.DoOp(split("HSCAN h 0 NOVALUES")))[0].Value); got != "-ERR syntax error" {
		t.Errorf("HSCAN NOVALUES is replayed as %s", got)
	}
	for command, want := range map[string]uint64{
		"ZRANK z a WITHSCORE": store.ApplicationLevel, "ZRANK z a": store.TypesLevel, "HTTL h FIELDS 1 a": store.ApplicationLevel,
	} {
		if got := (store.Command{Ops: []store.Op{store.DoOp(split(command))}}).Level(); got != want {
			t.Errorf("%s needs level %d, want %d", command, got, want)
		}
	}
}
