package importer_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/server"
)

// selected returns the keys and values that match a selection.
func selected(all map[string]string, s importer.Selection) map[string]string {
	part := map[string]string{}
	for name, value := range all {
		number, quoted, _ := strings.Cut(name, "/")
		key, _ := strconv.Unquote(quoted)
		hasDatabase, hasKey := len(s.Databases) == 0, len(s.Patterns) == 0
		for _, db := range s.Databases {
			hasDatabase = hasDatabase || number == strconv.Itoa(db)
		}
		for _, pattern := range s.Patterns {
			matched, _ := path.Match(pattern, key)
			hasKey = hasKey || matched
		}
		if hasDatabase && hasKey {
			part[name] = value
		}
	}
	return part
}

func TestSelectionDoesNotTouchOtherKeys(t *testing.T) {
	servertest.SkipIfShort(t, "follows thousands of random writes")
	check := func(s importer.Selection) func(*testing.T, *target) {
		return func(t *testing.T, to *target) {
			from, w := startRedis(t), newWorkload(t, 4)
			to.do("MSET s0 other l0 other") // these keys match neither selection
			others := contents(t, testDatabases, to.endpoint)
			requireSelected := func() {
				t.Helper()
				want := selected(contents(t, testDatabases, from.endpoint), s)
				maps.Copy(want, others)
				requireSame(t, contents(t, testDatabases, to.endpoint), want)
			}
			w.run(from.endpoint, 500)
			l := followSelection(t, from.source(), to, s)
			l.awaitSnapshot()
			await(t, "the stream", func() bool { return strings.Contains(from.info("slave0"), "state=online") })
			for _, command := range []string{"FLUSHALL", "FLUSHDB"} {
				from.do("%s", command)
				w.run(from.endpoint, 1000)
			}
			l.switchOver()
			requireSelected()

			options := importer.Options{Cluster: to.client, Selection: s}
			_, err := importFrom(t.Context(), onDisk(t, from.save()), options)
			keys := len(contents(t, testDatabases, to.endpoint)) - len(others)
			if refusal, is := errors.AsType[*importer.NotEmptyError](err); !is || refusal.Keys != int64(keys) || strings.Contains(err.Error(), "FLUSHALL") {
				t.Fatalf("a cluster with %d selected keys gave %v", keys, err)
			}
			reset := func() {
				to.do("FLUSHALL")
				to.do("MSET s0 other l0 other")
			}
			reset()
			if r := mustImport(t, from.save(), options); r.Keys != int64(keys) || r.NotSelected == 0 {
				t.Errorf("got %+v", r)
			}
			requireSelected()
			reset()
			if _, err := importer.New(options).Redis(t.Context(), from.source(), importer.Scan); err != nil {
				t.Fatal(err)
			}
			requireSelected()
		}
	}
	runTogether(t, map[string]func(*testing.T, *target){
		"databases": check(importer.Selection{Databases: []int{1, 15}}),
		"patterns":  check(importer.Selection{Patterns: []string{"*1", "[hz]*"}}),
		"SWAPDB": func(t *testing.T, to *target) {
			from := startRedis(t)
			from.do("SET a 1")
			l := followSelection(t, from.source(), to, importer.Selection{Databases: []int{0, 1}})
			l.awaitSnapshot()
			from.do("SWAPDB 2 3")
			from.do("SWAPDB 0 1")
			await(t, "the swap", func() bool { return to.db(1).Get(t.Context(), "a").Val() == "1" })
			from.do("SWAPDB 1 2")
			<-l.done
			requireError(t, l.err, "swapped the databases 1 and 2")
		},
	})
}

func TestTheFilesOfSeveralShards(t *testing.T) {
	t.Parallel()
	to := startTarget(t, server.LocalConfig{})
	shard := func(db uint8, key string) []byte {
		return makeRDB(t, func(w *rdb.Writer) { w.Key(db, key, 0, text("v")) })
	}
	importAll := func(readers ...io.Reader) (importer.Report, error) {
		var files []*importer.File
		for i, r := range readers {
			file, err := importer.OpenFile(t.Context(), fmt.Sprint("file ", i), r)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		}
		return importer.New(importer.Options{Cluster: to.client}).Files(t.Context(), files...)
	}
	a, b := shard(0, "a"), shard(0, "b")
	for want, last := range map[string][]byte{`"a" of database 0 is in both file 0 and file 2`: a, "cannot read file 2": shard(0, "c")[:20]} {
		r, err := importAll(onDisk(t, a), onDisk(t, b), onDisk(t, last))
		requireError(t, err, want)
		if r.Started || to.do("DBSIZE") != "0" {
			t.Fatalf("something was written: %+v", r)
		}
	}
	_, err := importAll(bytes.NewReader(a), onDisk(t, a))
	requireError(t, err, "is in both")

	r, err := importAll(onDisk(t, a), bytes.NewReader(zipped(b)), onDisk(t, shard(1, "a")))
	if err != nil || r.Keys != 3 || r.Written != 3 || len(contents(t, testDatabases, to.endpoint)) != 3 {
		t.Errorf("got %v and %+v", err, r)
	}
}

func TestTheMemoryEstimateMatchesTheStore(t *testing.T) {
	servertest.SkipIfShort(t, "imports many keys")
	t.Parallel()
	from, to := startRedis(t), startTarget(t, server.LocalConfig{})
	newWorkload(t, 50).run(from.endpoint, 3000)
	data := from.save()
	estimate := mustImport(t, data, importer.Options{}).DataBytes
	mustImport(t, data, importer.Options{Cluster: to.client})
	await(t, fmt.Sprintf("the node to count about %d bytes", estimate), func() bool {
		counted, _ := strconv.ParseFloat(to.info("used_memory_dataset"), 64)
		return 0.95*counted < float64(estimate) && float64(estimate) < 1.05*counted
	})
}
