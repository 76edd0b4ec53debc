package importer_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/ring"
)

// missingFrom checks files together, and returns what the report calls missing.
func missingFrom(t *testing.T, opened ...*os.File) string {
	t.Helper()
	var files []*importer.File
	for _, o := range opened {
		file, err := importer.OpenFile(t.Context(), o.Name(), o)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	r, err := importer.New(importer.Options{}).Files(t.Context(), files...)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(r.Missing, "\n")
}

func writeBeside(t *testing.T, file *os.File, name, content string, age time.Duration) {
	path, at := filepath.Join(filepath.Dir(file.Name()), name), time.Now().Add(-age)
	if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, []byte(content), 0o600) != nil || os.Chtimes(path, at, at) != nil {
		t.Fatal("cannot write", path)
	}
}

func TestNewerAppendOnlyFileIsMissing(t *testing.T) {
	const manifest = "file my.aof.2.base.rdb seq 2 type b\nfile my.aof.2.incr.aof seq 2 type i\n"
	data := makeRDB(t, func(w *rdb.Writer) { // the file is a copy, so only this time shows its age
		w.Aux("redis-ver", "7.0.15")
		w.Aux("ctime", fmt.Sprint(time.Now().Add(-time.Hour).Unix()))
	})
	for _, name := range []string{"appendonly.aof", "other.aof", "logs/my.aof.2.base.rdb", "logs/my.aof.2.incr.aof"} {
		for age, isNewer := range map[time.Duration]bool{time.Minute: true, 2 * time.Hour: false} {
			file := onDisk(t, data)
			writeBeside(t, file, "logs/my.aof.manifest", manifest, 0)
			writeBeside(t, file, name, "*1\r\n$8\r\nFLUSHALL\r\n", age)
			if got := missingFrom(t, file); strings.Contains(got, name+" is newer") != isNewer {
				t.Errorf("%s at the age of %v: got %q", name, age, got)
			}
		}
	}
}

func TestFileOfAShardIsMissing(t *testing.T) {
	shards := func(keys, count int, numbers ...int) (files []*os.File) {
		for _, shard := range numbers {
			files = append(files, onDisk(t, makeRDB(t, func(w *rdb.Writer) {
				for i := range keys {
					if key := fmt.Sprint("order:", i); ring.Partition(ring.Slot([]byte(key)), count) == shard {
						w.Key(0, key, 0, text("v"))
					}
				}
			})))
		}
		return files
	}
	for _, c := range []struct {
		files     []*os.File
		isMissing bool
	}{
		{shards(200, 3, 0, 2), true}, {shards(200, 3, 1, 2), true}, {shards(100, 3, 1), true}, {shards(9000, 8, 0, 1, 2, 3, 4, 6, 7), true},
		{shards(200, 3, 0, 1, 2), false}, {shards(0, 1, 0), false}, {shards(1, 1, 0), false}, {shards(10, 1, 0), false},
		{shards(1000, 1, 0), false}, {shards(200_000, 1, 0), false},
	} {
		if got := missingFrom(t, c.files...); strings.Contains(got, "No key lies in the slots") != c.isMissing {
			t.Errorf("%s and %d more: got %q", c.files[0].Name(), len(c.files)-1, got)
		}
	}

	id := strings.Repeat("0a", 20)
	config := fmt.Sprintf("%[1]s :1@2 myself,master - 0 0 1 connected 0-99\n%[1]s :3@4 master - 0 0 2 connected 100-16383\n"+
		"%[1]s :5@6 slave %[1]s 0 0 2 connected\n%[1]s :7@8 master - 0 0 0 connected\nvars currentEpoch 2 lastVoteEpoch 0\n", id)
	few := shards(3, 2, 0, 1)
	writeBeside(t, few[0], "nodes.conf", config, 0)
	if one, both := missingFrom(t, few[0]), missingFrom(t, few...); !strings.Contains(one, "lists 2 masters") || both != "" {
		t.Errorf("one file lacks %q, and both lack %q", one, both)
	}
}

func TestDeadlinesOfKeyDBMembersAreLeftOut(t *testing.T) {
	data := makeRDB(t, func(w *rdb.Writer) {
		w.Key(2, "set", 0, setOf(1, 1))
		w.Aux("keydb-subexpire-key", "0")
		w.Aux("keydb-subexpire-when", "4000000000000")
	})
	if r := mustImport(t, data, importer.Options{}); len(r.LeftOut) != 1 || r.LeftOut[0].Names[0] != `"set" in database 2` {
		t.Errorf("left out: %+v", r.LeftOut)
	}
	if r := mustImport(t, data, importer.Options{Selection: importer.Selection{Databases: []int{0}}}); len(r.LeftOut) > 0 {
		t.Errorf("left out of another database: %+v", r.LeftOut)
	}
}

func TestUnscannedDatabasesAreMissing(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	scan := func(databases ...int) []string {
		r, err := importer.New(importer.Options{Selection: importer.Selection{Databases: databases}}).Redis(t.Context(), from.source(), importer.Scan)
		if err != nil {
			t.Fatal(err)
		}
		return r.Missing
	}
	from.do("ACL SETUSER default -select")
	if missing := scan(); len(missing) > 0 {
		t.Errorf("INFO shows no keys, but the scan lacks %q", missing)
	}
	from.do("ACL SETUSER default -info")
	if all, first := scan(), scan(0); len(all) != 1 || len(first) > 0 {
		t.Errorf("a scan lacks %q, and a scan of database 0 lacks %q", all, first)
	}
}
