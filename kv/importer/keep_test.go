package importer_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/store"
)

const farDeadline = 4_000_000_000_000

func listOf(elements, length int) rdb.Value {
	list := new(collection.List)
	for i := range elements {
		list.Insert(i, fmt.Appendf(nil, "%*d", length, i))
	}
	return rdb.Value{Collection: list}
}

func setOf(members, length int) rdb.Value {
	set := new(collection.Set)
	for i := range members {
		set.Add(fmt.Appendf(nil, "%*d", length, i))
	}
	return rdb.Value{Collection: set}
}

func mustKeep(t *testing.T, data []byte, cluster importer.Cluster) importer.Outcomes {
	t.Helper()
	r := mustImport(t, data, importer.Options{Cluster: cluster, KeepExisting: true})
	o := *r.KeepExisting
	if o.Restored+o.Kept+o.TooLarge != r.Keys || o.Restored != r.Written {
		t.Fatalf("the outcomes %+v do not match %d keys, of which %d were written", o, r.Keys, r.Written)
	}
	return o
}

// A clusterWithoutLargeValues rejects a large key in one operation, as a real cluster does from 64 MiB on.
type clusterWithoutLargeValues struct{ importer.Cluster }

func (c clusterWithoutLargeValues) Submit(calls []*router.Call) {
	if call := calls[0]; len(call.Ops) == 1 && call.Ops[0].IsWrite() && bytes.HasPrefix(call.Ops[0].Key, []byte("large:")) {
		call.Err = router.NewError(call, router.Invalid, errors.New("the value is too long"))
		call.Done(call)
		return
	}
	c.Cluster.Submit(calls)
}

func TestKeepExistingRestoresOnlyAbsentKeys(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	fillWithLargeKeys(from)
	databases := []int{0, 15}
	for _, db := range databases {
		for _, command := range []string{
			"SET string old PXAT 4000000000000", "RPUSH list a b", "PEXPIREAT list 4000000000000", "HSET hash f v", "ZADD zset 1 m",
			"XADD stream 1-1 f v", "XGROUP CREATE stream g 0", "XREADGROUP GROUP g c STREAMS stream >", "SET newer old", "SADD retyped old",
		} {
			if err := from.db(db).Do(t.Context(), fields(command)...).Err(); err != nil {
				t.Fatal(err)
			}
		}
	}
	data, saved := from.save(), contents(t, databases, from.endpoint)
	for _, partitions := range []int{1, 4} {
		to := startTarget(t, server.LocalConfig{Partitions: partitions})
		var cluster importer.Cluster = to.client
		if partitions > 1 {
			cluster = clusterWithoutLargeValues{cluster}
		}
		to.do("SET newer new")
		to.do("SET retyped new")
		to.do("SET other new")
		want := maps.Clone(saved)
		maps.Copy(want, contents(t, databases, to.endpoint))
		if o := mustKeep(t, data, cluster); o.Kept != 2 || o.TooLarge != 0 {
			t.Errorf("with %d partitions, got %+v", partitions, o)
		}
		if o := mustKeep(t, data, cluster); o.Kept != int64(len(saved)) {
			t.Errorf("with %d partitions, a second import gave %+v", partitions, o)
		}
		requireSame(t, contents(t, databases, to.endpoint), want)
	}
}

func TestKeepExistingYieldsToAWriteAtTheLastMoment(t *testing.T) {
	t.Parallel()
	to := startTarget(t, server.LocalConfig{})
	data := makeRDB(t, func(w *rdb.Writer) {
		w.Key(0, "string", farDeadline, text("old"))
		w.Key(0, "list", farDeadline, listOf(2, 1))
		w.Key(0, "long string", farDeadline, text(strings.Repeat("x", 2<<20)))
		w.Key(0, "long list", farDeadline, listOf(2000, 1000))
		w.Key(0, "large:list", farDeadline, listOf(2000, 1000))
	})
	overtaken := hookedCluster{to.client, func(calls []*router.Call) {
		if ops := calls[0].Ops; ops[0].Kind != store.Exists {
			for _, op := range ops {
				to.db(0).SetNX(t.Context(), string(op.Key), "new", 0)
			}
		}
	}}
	if o := mustKeep(t, data, clusterWithoutLargeValues{overtaken}); o.Kept != 5 {
		t.Errorf("got %+v", o)
	}
	for key, value := range contents(t, []int{0}, to.endpoint) {
		if value != "string until -1 new" {
			t.Errorf("%s is %.100s", key, value)
		}
	}
}

func TestKeepExistingWithinASmallBudget(t *testing.T) {
	t.Parallel()
	to := startTarget(t, server.LocalConfig{Partitions: 1, MemoryBudget: 64 << 20}) // a command may use 5 MiB
	const sets, members = 40, 5000                                                  // a batch of these sets needs more
	set, huge := setOf(members, 4), listOf(6000, 1000)
	data := makeRDB(t, func(w *rdb.Writer) {
		for i := range sets {
			w.Key(0, fmt.Sprint("set", i), 0, set)
		}
		w.Key(0, "exists", 0, huge)
		w.Key(0, "fits", 0, listOf(4500, 1000))
		w.Key(3, "list\x1b", 0, huge)
		w.Key(0, "fits a transaction", 0, setOf(70_000, 40)) // RESTORE needs more memory for each member
		w.Key(3, "set", 0, setOf(100_000, 40))
		w.Key(4, "last", 0, text("v"))
	})
	to.do("SET exists new")
	o := mustKeep(t, data, to.client)
	want := []string{`"list\x1b" in database 3`, `"set" in database 3`}
	if o.Restored != sets+3 || o.Kept != 1 || !slices.Equal(o.TooLargeNames, want) {
		t.Errorf("got %+v", o)
	}
	for i := range sets {
		if got := to.do("SCARD set%d", i); got != fmt.Sprint(members) {
			t.Errorf("set%d has %s members", i, got)
		}
	}
	if n := to.db(3).DBSize(t.Context()).Val(); n != 0 {
		t.Errorf("%d keys that are too large were begun", n)
	}
}

func TestKeepExistingRestoresAStringBeyondTheValueLimit(t *testing.T) {
	servertest.SkipIfShort(t, "writes 64 MiB")
	t.Parallel()
	to := startTarget(t, server.LocalConfig{Partitions: 1})
	data := makeRDB(t, func(w *rdb.Writer) {
		w.Key(0, "long", farDeadline, text(strings.Repeat("x", store.MaxLargeValueBytes)+"end"))
	})
	o := mustKeep(t, data, to.client)
	got := to.do("GETRANGE long %d -1", store.MaxLargeValueBytes-1) + " " + to.do("PEXPIRETIME long")
	if o.Restored != 1 || got != fmt.Sprint("xend ", farDeadline) {
		t.Errorf("got %+v and %q", o, got)
	}
}

// Writers append to lists while the import restores them and their leader stops. Readers must see each list as absent, as
// created by a writer, or as restored with all elements and its deadline.
func TestKeepExistingRacesWithClientsAndAFailover(t *testing.T) {
	servertest.SkipIfShort(t, "waits for a failover")
	t.Parallel()
	to := startTarget(t, server.LocalConfig{Nodes: 3, Partitions: 1})
	const lists, elements = 24, 1100
	name := func(i int) string { return fmt.Sprint([]string{"small:", "long:", "large:"}[i%3], i) }
	short, long := listOf(elements, 4), listOf(elements, 1000)
	data := makeRDB(t, func(w *rdb.Writer) {
		for i := range lists {
			w.Key(0, name(i), farDeadline, []rdb.Value{short, long, long}[i%3])
		}
	})
	leader := int(to.client.Map().Owners[0][0])
	survivor := (&endpoint{t: t, address: to.nodes.RedisAddrs()[leader%3]}).db(0)
	inspect := func(key string) (length int64, isRestored bool, err error) {
		results, err := survivor.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
			p.LLen(t.Context(), key)
			p.PTTL(t.Context(), key)
			return nil
		})
		if err != nil {
			return 0, false, err
		}
		length, isRestored = results[0].(*redis.IntCmd).Val(), results[1].(*redis.DurationCmd).Val() > 0
		if (isRestored && length < elements) || (!isRestored && length > 1) {
			t.Errorf("%s has %d elements, with a deadline: %v", key, length, isRestored)
		}
		return length, isRestored, nil
	}

	var current atomic.Value // the key that is being written
	var done atomic.Bool
	var clients sync.WaitGroup
	current.Store(name(0))
	clients.Go(func() {
		for !done.Load() {
			_, _, _ = inspect(current.Load().(string)) // a read may fail during the failover
		}
	})
	var pushes sync.Map // the error of the push to each key
	submitted := 0
	cluster := hookedCluster{to.client, func(calls []*router.Call) {
		op := calls[0].Ops[0]
		if op.Kind == store.Exists {
			return
		}
		key := string(op.Key)
		current.Store(key)
		if submitted++; submitted == lists/2 {
			clients.Go(func() { _ = to.nodes.StopNode(leader) })
		}
		if submitted%2 == 0 {
			delay := time.Duration(submitted/2%3) * 20 * time.Millisecond
			clients.Go(func() {
				time.Sleep(delay)
				pushes.Store(key, survivor.RPush(t.Context(), key, "new").Err())
			})
		}
	}}
	r, err := importFrom(t.Context(), onDisk(t, data), importer.Options{Cluster: clusterWithoutLargeValues{cluster}, KeepExisting: true})
	done.Store(true)
	clients.Wait()
	if err != nil {
		t.Fatal(err)
	}

	var restored int64
	for i := range lists {
		length, isRestored, err := inspect(name(i))
		if isRestored {
			restored, length = restored+1, length-elements
		}
		failure, pushed := pushes.Load(name(i))
		if err != nil || length > 1 || (failure == nil && pushed != (length == 1)) {
			t.Errorf("%s has %d new elements (%v), pushed: %v", name(i), length, err, pushed)
		}
	}
	if o := r.KeepExisting; o.Restored != restored || o.Kept != lists-restored {
		t.Errorf("%d lists were restored, but the report has %+v", restored, o)
	}
}

func TestKeepExistingRefusesWhatItCannotGuarantee(t *testing.T) {
	t.Parallel()
	to := startTarget(t, server.LocalConfig{})
	options := importer.Options{Cluster: to.client, KeepExisting: true}
	_, err := importer.New(options).Redis(t.Context(), importer.Source{Address: to.address}, importer.Once)
	requireError(t, err, "applies only to files")
	requireError(t, importer.New(options).SetUsers(t.Context(), nil), "applies only to keys")

	const key, end = "\x00\x01a\x01b", "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	const aof = "REDIS0010\xfa\x08aof-base\x011" + key + end + "*2\r\n$3\r\nDEL\r\n$1\r\na\r\n"
	_, err = importFrom(t.Context(), strings.NewReader(aof), options)
	requireError(t, err, "append-only file")
	if _, err = importFrom(t.Context(), onDisk(t, []byte(aof)), options); !errors.Is(err, importer.ErrBadFile) {
		t.Errorf("an append-only file gave %v", err)
	}

	options.Replace = true
	_, err = importFrom(t.Context(), strings.NewReader("REDIS0010"+key+end), options)
	requireError(t, err, "excludes Replace")
	if to.do("DBSIZE") != "0" {
		t.Error("a refused import has written keys")
	}
}
