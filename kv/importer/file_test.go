package importer_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server"
)

func (r *redisServer) save() []byte {
	r.do("SAVE")
	data, err := os.ReadFile(filepath.Join(r.dir, "dump.rdb"))
	if err != nil {
		r.t.Fatal(err)
	}
	return data
}

// onDisk writes data to a temporary file, which can be read twice, unlike a pipe.
func onDisk(t *testing.T, data []byte) *os.File {
	path := filepath.Join(t.TempDir(), "data")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return file
}

func importFrom(ctx context.Context, r io.Reader, options importer.Options) (importer.Report, error) {
	file, err := importer.OpenFile(ctx, "the file", r)
	if err != nil {
		return importer.Report{}, err
	}
	return importer.New(options).File(ctx, file)
}

func mustImport(t *testing.T, data []byte, options importer.Options) importer.Report {
	t.Helper()
	report, err := importFrom(t.Context(), onDisk(t, data), options)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func requireError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got the error %v, want one with %q", err, want)
	}
}

func text(s string) rdb.Value { return rdb.Value{Chunks: [][]byte{[]byte(s)}} }

func makeRDB(t *testing.T, fill func(w *rdb.Writer)) []byte {
	var b bytes.Buffer
	w := rdb.NewWriter(&b)
	fill(w)
	header, err := w.Close()
	if err != nil {
		t.Fatal(err)
	}
	copy(b.Bytes(), header)
	return b.Bytes()
}

// manyStrings returns a file with n keys of 256 bytes.
func manyStrings(t *testing.T, n int) []byte {
	return makeRDB(t, func(w *rdb.Writer) {
		for i := range n {
			w.Key(0, fmt.Sprint("key:", i), 0, text(fmt.Sprintf("%256d", i)))
		}
	})
}

func zipped(data []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(data) // a buffer cannot fail
	w.Close()
	return b.Bytes()
}

// fillWithLargeKeys adds a key of each type that is too large for one operation.
func fillWithLargeKeys(r *redisServer) {
	r.do("SETRANGE large:string 3000000 end")
	script := `local pad = string.rep('x', 400)
		redis.call('XGROUP', 'CREATE', 'large:stream', 'idle', '0', 'MKSTREAM')
		redis.call('XGROUP', 'CREATE', 'large:stream', 'busy', '0')
		for i = 1, 3000 do
			redis.call('RPUSH', 'large:list', i % 7 .. pad)
			redis.call('SADD', 'large:set', i .. pad)
			redis.call('HSET', 'large:hash', i, pad)
			redis.pcall('HPEXPIREAT', 'large:hash', 4000000000000 + i, 'FIELDS', 1, i - i % 2)
			redis.call('ZADD', 'large:zset', i > 2 and i / 7 or i == 1 and 'inf' or '-inf', i .. pad)
			redis.call('XADD', 'large:stream', i .. '-1', 'n', i, 'pad', pad)
		end`
	if err := r.db(0).Eval(context.Background(), script+" return 1", nil).Err(); err != nil {
		r.t.Fatal(err)
	}
	for _, command := range []string{
		"XREADGROUP GROUP busy a COUNT 30 STREAMS large:stream >", "XREADGROUP GROUP busy b COUNT 30 STREAMS large:stream >",
		"XDEL large:stream 40-1 3000-1", "XTRIM large:stream MAXLEN 2990", // these entries stay pending
		"PEXPIREAT large:list 4000000000000", "PEXPIREAT large:string 4000000000000",
	} {
		r.do("%s", command)
	}
}

func TestOtherFileFormatsAreNamedInTheError(t *testing.T) {
	valid := manyStrings(t, 3)
	for want, data := range map[string][]byte{
		"is empty":                      nil,
		"append-only file (AOF) or":     []byte("*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n"),
		"commands follow its RDB":       append(slices.Clone(valid), "*1\r\n$5\r\nMULTI\r\n"...),
		"manifest":                      []byte("file appendonly.aof.1.base.rdb seq 1 type b\n"),
		"compressed with zstd":          []byte("\x28\xb5\x2f\xfd...."),
		"zstd -dc":                      []byte("\x50\x2a\x4d\x18\x04\x00\x00\x00"), // from pzstd
		"of the file is a tar archive":  zipped(append(make([]byte, 257), "ustar\x0000"...)),
		"second RDB file at offset":     slices.Concat(valid, valid),
		`at offset 0 it has "\x1b[2J{"`: []byte("\x1b[2J{"),
		"the gzip data is truncated":    zipped(valid)[:len(zipped(valid))-3],
		"opcode 33 of RDB version 16":   []byte("REDIS0016\x21"),
		"RDB version 99":                []byte("REDIS0099\xff"),
	} {
		_, err := importFrom(t.Context(), onDisk(t, data), importer.Options{})
		requireError(t, err, want)
	}
	file := onDisk(t, nil)
	if err := os.Rename(file.Name(), file.Name()+".aof.manifest"); err != nil {
		t.Fatal(err)
	}
	dir, err := os.Open(filepath.Dir(file.Name()))
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	_, err = importer.OpenFile(t.Context(), dir.Name(), dir)
	requireError(t, err, "is an append-only directory")

	mark := strings.Repeat("0f", 20) // the end mark that "redis-cli --rdb -" leaves in its output
	if r := mustImport(t, zipped(append(valid, mark...)), importer.Options{}); r.Keys != 3 || len(r.Warnings) > 0 {
		t.Errorf("a compressed file with a mark gave %+v", r)
	}
}

func TestDataOfNewerRedis(t *testing.T) {
	const body = "\xf2\x00\x01\x01f" + "\x20\x01h\x00\x01v" + "\x00\x01s\x01v" + "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	for header, warns := range map[string]bool{"REDIS0015": false, "REDIS0016": true} {
		r := mustImport(t, []byte(header+body), importer.Options{})
		if r.Keys != 2 || strings.Contains(fmt.Sprint(r.Warnings), "RDB version") != warns {
			t.Errorf("%s gave %+v", header, r)
		}
	}
}

func TestDamagedAndInterruptedImports(t *testing.T) {
	t.Parallel()
	to := startTarget(t, server.LocalConfig{})
	options := importer.Options{Cluster: to.client}
	list := new(collection.List)
	list.Insert(0, []byte("only"))
	data := makeRDB(t, func(w *rdb.Writer) {
		w.Key(0, "list", 0, rdb.Value{Collection: list})
		for i := range 5000 {
			w.Key(0, fmt.Sprint(i), 0, text(fmt.Sprintf("%256d", i)))
		}
	})
	half, flipped := data[:len(data)/2], slices.Clone(data)
	flipped[len(data)-20] ^= 1
	for want, damaged := range map[string][]byte{fmt.Sprint("at offset ", len(half)): half, "checksum": flipped} {
		report, err := importFrom(t.Context(), onDisk(t, damaged), options)
		requireError(t, err, want)
		if report.Started || to.do("DBSIZE") != "0" {
			t.Fatalf("a damaged file was written: %+v", report)
		}
	}

	report, err := importFrom(t.Context(), bytes.NewReader(half), options)
	requireError(t, err, "ends too early")
	if !report.Started || report.Written < 2000 || to.do("DBSIZE") != fmt.Sprint(report.Written) {
		t.Fatalf("a truncated stream gave %+v, and the cluster has %s keys", report, to.do("DBSIZE"))
	}
	_, err = importFrom(t.Context(), onDisk(t, data), options)
	if refusal, is := errors.AsType[*importer.NotEmptyError](err); !is || refusal.Keys != report.Written {
		t.Fatalf("a cluster with keys gave %v", err)
	}

	options.Replace = true
	ctx, interrupt := context.WithCancel(t.Context())
	blocked, _ := io.Pipe()
	defer blocked.Close()
	time.AfterFunc(100*time.Millisecond, interrupt)
	if _, err := importFrom(ctx, io.MultiReader(iotest.HalfReader(bytes.NewReader(half)), blocked), options); err != importer.ErrInterrupted {
		t.Fatalf("an interrupt gave %v", err)
	}

	to.do("SET other stays")
	to.do("HSET 4999 old type")
	if report := mustImport(t, data, options); report.Written != 5001 {
		t.Errorf("the repeated import gave %+v", report)
	}
	if got := to.do("DBSIZE") + to.do("LRANGE list 0 -1") + to.do("GET other") + to.do("TYPE 4999"); got != "5002[only]staysstring" {
		t.Errorf("after the repeated import: %s", got)
	}
}

func TestUnsupportedDataIsCountedAndNamed(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, "databases 32"), startTarget(t, server.LocalConfig{})
	from.do("SET kept yes")
	from.do("SET %s too-long", strings.Repeat("k", 300_000))
	from.do("SET brief soon PX 200")
	from.db(20).Set(t.Context(), "high\x1b", 1, 0)
	want := []string{`key in a database above 15 ["high\x1b" in database 20]`, `key whose name exceeds 256 KiB ["kkk`}
	data := from.save()
	time.Sleep(210 * time.Millisecond)
	for _, options := range []importer.Options{{}, {Cluster: to.client}} {
		r := mustImport(t, data, options)
		if r.Keys != 1 || r.Expired != 1 || len(r.LeftOut) != len(want) {
			t.Fatalf("got %+v", r)
		}
		for i, o := range r.LeftOut {
			if got := fmt.Sprint(o.What, " ", o.Names); o.Count != 1 || !strings.HasPrefix(got, want[i]) {
				t.Errorf("got %s, want %s", got, want[i])
			}
		}
	}
}

func TestFullMemoryIsReported(t *testing.T) {
	t.Parallel()
	to := startTarget(t, server.LocalConfig{MaxMemory: 1 << 20})
	options := importer.Options{Cluster: to.client, Replace: true}
	data := manyStrings(t, 10_000)
	var err error
	await(t, "the limit to apply", func() bool { // a node measures its memory at intervals
		_, err = importFrom(t.Context(), bytes.NewReader(data), options)
		return err != nil
	})
	requireError(t, err, "--max-memory")
}

// A hookedCluster calls a function before each submission.
type hookedCluster struct {
	importer.Cluster
	before func([]*router.Call)
}

func (c hookedCluster) Submit(calls []*router.Call) {
	c.before(calls)
	c.Cluster.Submit(calls)
}

func TestAListSurvivesTheLossOfItsLeader(t *testing.T) {
	servertest.SkipIfShort(t, "waits for a failover")
	t.Parallel()
	to := startTarget(t, server.LocalConfig{Nodes: 3, Partitions: 1})
	const elements = 40_000
	list := new(collection.List)
	for i := range elements {
		list.Insert(i, fmt.Appendf(nil, "%100d", i))
	}
	leader, submitted := int(to.client.Map().Owners[0][0]), 0
	var stopped sync.WaitGroup
	cluster := hookedCluster{to.client, func([]*router.Call) {
		if submitted++; submitted == 3 {
			stopped.Go(func() { _ = to.nodes.StopNode(leader) })
		}
	}}
	mustImport(t, makeRDB(t, func(w *rdb.Writer) { w.Key(0, "list", 0, rdb.Value{Collection: list}) }), importer.Options{Cluster: cluster})
	stopped.Wait()
	survivor := &endpoint{t: t, address: to.nodes.RedisAddrs()[leader%3]}
	got := survivor.db(0).LRange(t.Context(), "list", 0, -1).Val()
	if submitted < 4 || len(got) != elements || !slices.IsSorted(got) {
		t.Errorf("after %d submissions the list has %d elements, sorted: %v", submitted, len(got), slices.IsSorted(got))
	}
}

func TestUsers(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"\nalice on":                    `line 2: it must begin with "user"`,
		"user a on\nuser a off":         "occurs twice",
		"user a +@json":                 `unknown rule "+@json"`,
		"user a on >secret secret-typo": `the user "a" has an invalid rule at position 3`,
	} {
		_, err := importer.ReadUsers(strings.NewReader(file))
		requireError(t, err, want)
		if strings.Contains(err.Error(), "secret") {
			t.Errorf("the error reveals a password: %v", err)
		}
	}
	users, err := importer.ReadUsers(strings.NewReader("# users\r\nuser alice on >secret ~a:* +get +config|get (~b:* +set)\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	to := startTarget(t, server.LocalConfig{})
	to.do("ACL SETUSER bob on")
	if err := importer.New(importer.Options{Cluster: to.client}).SetUsers(t.Context(), users); err != nil {
		t.Fatal(err)
	}
	await(t, "the users", func() bool { return to.do("ACL USERS") == "[alice bob default]" })
	if got := to.do("ACL DRYRUN alice SET b:1 x") + " " + to.do("ACL DRYRUN alice SET a:1 x"); !strings.HasPrefix(got, "OK ") || got == "OK OK" {
		t.Errorf("the permissions are wrong: %s", got)
	}
}
