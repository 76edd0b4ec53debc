package importer_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// library returns a library with one function, which returns a text.
func library(name, function, result string) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%s', function() return '%s' end)", name, function, result)
}

// padded returns a library of the given length.
func padded(text string, length int) string { return text + strings.Repeat(" ", length-len(text)) }

func (e *endpoint) load(texts ...string) {
	e.t.Helper()
	for _, text := range texts {
		if err := e.db(0).FunctionLoadReplace(context.Background(), text).Err(); err != nil {
			e.t.Fatal(err)
		}
	}
}

// libraries returns the name of each library, with the result of its function.
func (e *endpoint) libraries() string {
	e.t.Helper()
	listed, err := e.db(0).FunctionList(context.Background(), redis.FunctionListQuery{}).Result()
	if err != nil {
		e.t.Fatal(err)
	}
	var all []string
	for _, l := range listed {
		all = append(all, fmt.Sprint(l.Name, ":", e.db(0).FCall(context.Background(), l.Functions[0].Name, []string{l.Name}).Val()))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func (e *endpoint) requireLibraries(want string) {
	e.t.Helper()
	if got := e.libraries(); got != want {
		e.t.Fatalf("the libraries are %q instead of %q", got, want)
	}
}

func fileWithLibraries(t *testing.T, texts ...string) []byte {
	return makeRDB(t, func(w *rdb.Writer) {
		for _, text := range texts {
			w.Library([]byte(text))
		}
	})
}

func startRedisWithFunctions(t *testing.T, options ...string) *redisServer {
	if beforeRedis7(t) {
		t.Skip("functions need Redis 7")
	}
	return startRedis(t, options...)
}

// requireLeftOut takes, for each omission, a part of its description followed by its names.
func requireLeftOut(t *testing.T, r importer.Report, libraries int, want ...string) {
	t.Helper()
	var got []string
	for _, o := range r.LeftOut {
		got = append(got, fmt.Sprint(o.What, " ", o.Names))
	}
	isMissing := func(part string) bool { return !strings.Contains(strings.Join(got, "\n"), part) }
	if r.Libraries != libraries || len(got) != len(want) || slices.ContainsFunc(want, isMissing) {
		t.Errorf("got %d libraries and left out %q, want %d and %q", r.Libraries, got, libraries, want)
	}
}

func TestLibrariesThatCannotBeLoadedAreSkipped(t *testing.T) {
	t.Parallel()
	to := startTarget(t, server.LocalConfig{})
	texts := []string{
		library("good", "f", "1"), library("same_function", "F", "2"), "#!js name=engine\n", "#!lua name=syntax\n(", "no metadata",
		"#!lua name=endless\nwhile true do end", padded(library("long", "long", "3"), functions.MaxLibraryBytes+1),
	}
	for i := range functions.MaxBytes / functions.MaxLibraryBytes {
		texts = append(texts, padded(library(fmt.Sprint("wide", i), fmt.Sprint("w", i), "4"), functions.MaxLibraryBytes))
	}
	const fitting = functions.MaxBytes/functions.MaxLibraryBytes - 1
	for _, options := range []importer.Options{{}, {Cluster: to.client}} {
		requireLeftOut(t, mustImport(t, fileWithLibraries(t, texts...), options), 1+fitting,
			`function library: Function F already exists ["same_function"]`, `Engine 'js' not found ["engine"]`, `Error compiling function`,
			`Missing library metadata ["no metadata"]`, `must only define functions ["endless"]`, `exceeds the limit`,
			fmt.Sprintf(`delete a library first ["wide%d"]`, fitting))
	}
	if got := to.libraries(); !strings.HasPrefix(got, "good:1 wide0:4") || len(strings.Fields(got)) != 1+fitting {
		t.Errorf("the cluster has %q", got)
	}
}

func TestALibraryThatDoesNotFitStopsTheImport(t *testing.T) {
	t.Parallel()
	to := startTarget(t, server.LocalConfig{MaxMemory: 8 << 20})
	file := fileWithLibraries(t, padded(library("a", "f", "1"), 150_000), padded(library("b", "g", "2"), 150_000))
	_, err := importFrom(t.Context(), onDisk(t, file), importer.Options{Cluster: to.client})
	requireError(t, err, "raise --max-memory")
	to.requireLibraries("a:1")
}

// An olderCluster reports the feature level before functions.
type olderCluster struct{ importer.Cluster }

func (c olderCluster) Map() wire.ClusterMap {
	m := c.Cluster.Map()
	m.Level = store.FidelityLevel - 1
	return m
}

func (c olderCluster) Admin(context.Context, directory.Command) (ring.Map, error) {
	return c.Map().Map, nil
}

func TestLibrariesOfFiles(t *testing.T) {
	t.Parallel()
	to := startTarget(t, server.LocalConfig{})
	// The function g moves to a library that is loaded earlier.
	data := fileWithLibraries(t, library("a", "g", "file"), library("b", "h", "file"), library("c", "c", "file"))
	damaged := bytes.Replace(data, []byte("'file'"), []byte("'fill'"), 1)
	if _, err := importFrom(t.Context(), bytes.NewReader(damaged), importer.Options{Cluster: to.client}); err == nil {
		t.Error("a damaged stream was imported")
	}
	requireLeftOut(t, mustImport(t, data, importer.Options{Cluster: olderCluster{to.client}}), 0, `functions need feature level 18, but the cluster is at level 17 ["a" "b" "c"]`)
	requireLeftOut(t, mustImport(t, data, importer.Options{Cluster: to.client, Selection: importer.Selection{Databases: []int{0}}}), 0)
	to.requireLibraries("")

	to.load(library("b", "g", "old"), library("own", "own", "old"))
	r := mustImport(t, data, importer.Options{Cluster: to.client, KeepExisting: true})
	requireLeftOut(t, r, 2, `Function g already exists ["a"]`)
	to.requireLibraries("b:old c:file own:old")
	if got := fmt.Sprint(r.Warnings); got != `[The cluster keeps its own version of the function library "b".]` {
		t.Error(got)
	}
	for _, warnings := range []string{`[The cluster's function library "b" was replaced by the source's version.]`, "[]"} {
		r = mustImport(t, data, importer.Options{Cluster: to.client})
		requireLeftOut(t, r, 3)
		to.requireLibraries("a:file b:file c:file own:old")
		if got := fmt.Sprint(r.Warnings); got != warnings {
			t.Errorf("got %s, want %s", got, warnings)
		}
	}
}

func TestAUserImportsNoLibraries(t *testing.T) {
	t.Parallel()
	const secret = "a secret that is long enough for a cluster"
	security := server.Security{SecretFile: onDisk(t, []byte(secret)).Name()}
	nodes, err := server.StartLocal(t.Context(), server.LocalConfig{Nodes: 1, Partitions: 2, Security: security})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Shutdown(context.Background())
	admin := servertest.Dial(t, nodes.RedisAddrs()[0])
	admin.Do("AUTH", secret)
	admin.DoInline("ACL SETUSER bob on >password ~* +@all")
	user, err := client.New(t.Context(), client.Config{Addresses: nodes.Addrs(), User: "bob", Password: "password"})
	if err != nil {
		t.Fatal(err)
	}
	defer user.Close()
	r := mustImport(t, fileWithLibraries(t, library("a", "f", "1")), importer.Options{Cluster: user})
	requireLeftOut(t, r, 0, `is logged in as a user ["a"]`)
}

func TestFollowingLibraries(t *testing.T) {
	t.Parallel()
	from, to := startRedisWithFunctions(t, "repl-backlog-size 16kb"), startTarget(t, server.LocalConfig{})
	to.load(library("own", "own", "0"))
	from.load(library("a", "f", "1"), library("b", "g", "1"))
	dump := from.db(0).FunctionDump(t.Context()).Val()
	l := follow(t, from.source(), to)
	expect := func(want string) {
		t.Helper()
		want = strings.TrimSpace(want + " own:0")
		l.await(want, func(importer.Lag) bool { return to.libraries() == want })
	}
	expect("a:1 b:1")
	from.load(library("a", "f", "2"), library("c", "h", "2"))
	from.do("FUNCTION DELETE b")
	expect("a:2 c:2")
	from.db(0).Do(t.Context(), "FUNCTION", "RESTORE", dump, "REPLACE")
	expect("a:1 b:1 c:2")
	from.db(0).Do(t.Context(), "FUNCTION", "RESTORE", dump, "FLUSH")
	expect("a:1 b:1")
	swapped := rdb.FunctionsPayload([][]byte{[]byte(library("a", "g", "3")), []byte(library("b", "f", "3"))})
	from.db(0).Do(t.Context(), "FUNCTION", "RESTORE", swapped, "REPLACE")
	expect("a:3 b:3")

	from.load(padded(library("a", "g", "4"), functions.MaxLibraryBytes+1))
	expect("b:3")
	l.await("the notice", func(importer.Lag) bool { return l.hasSaid(`such as "a"`) })
	from.do("FUNCTION FLUSH")
	expect("")

	// A deletion that the import has missed shows in the next snapshot.
	from.load(library("a", "f", "5"), library("b", "g", "5"))
	expect("a:5 b:5")
	_, err := from.db(0).TxPipelined(t.Context(), func(p redis.Pipeliner) error {
		p.ClientKillByFilter(t.Context(), "TYPE", "replica")
		p.FunctionDelete(t.Context(), "a")
		for range 100 {
			p.Set(t.Context(), "filler", strings.Repeat("x", 20_000), 0)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	l.await("a new snapshot", func(importer.Lag) bool { return l.hasSaid("starting over") })
	l.switchOver()
	to.requireLibraries("b:5 own:0")
	requireLeftOut(t, l.report, 1)
}

func TestScanningLibraries(t *testing.T) {
	t.Parallel()
	from, to := startRedisWithFunctions(t), startTarget(t, server.LocalConfig{Partitions: 1})
	from.load(library("a", "f", "1"), library("b", "g", "1"))
	scan := func() importer.Report {
		r, err := importer.New(importer.Options{Cluster: to.client}).Redis(t.Context(), from.source(), importer.Scan)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	requireLeftOut(t, scan(), 2)
	to.requireLibraries("a:1 b:1")
	from.do("ACL SETUSER default -function")
	if r := scan(); !strings.Contains(fmt.Sprint(r.Missing), "refused FUNCTION LIST") {
		t.Errorf("the report has %q as missing", r.Missing)
	}
}

func TestLibrariesOfARedisCluster(t *testing.T) {
	servertest.SkipIfShort(t, "starts a Redis Cluster")
	t.Parallel()
	if beforeRedis7(t) {
		t.Skip("functions need Redis 7")
	}
	masters, to := startRedisCluster(t)[:3], startTarget(t, server.LocalConfig{})
	for _, m := range masters {
		m.load(library("deleted", "f", "1"), library("partly", "g", "1"), library("replaced", "h", "1"))
	}
	l := follow(t, masters[0].source(), to)
	l.awaitSnapshot()
	to.requireLibraries("deleted:1 partly:1 replaced:1")
	for i, m := range masters {
		m.do("FUNCTION DELETE deleted")
		m.load(library("replaced", "h", "2"), library("uneven", "u", "same")+strings.Repeat(" ", i))
	}
	masters[0].do("FUNCTION DELETE partly")
	masters[2].do("FUNCTION DELETE partly")
	l.switchOver()
	to.requireLibraries("partly:1 replaced:2 uneven:same")
	requireLeftOut(t, l.report, 3, `the shards have different versions, and the cluster can hold only one ["uneven"]`)
}
