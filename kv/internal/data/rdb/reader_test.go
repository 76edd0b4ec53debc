package rdb

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/understudy-kv/understudy/kv/collection"
)

const unsupportedFixture = "testdata/unsupported/redis-8.8.rdb"

// summarize returns one line for each item of a file, except for auxiliary fields. The lines are sorted.
func summarize(file []byte, checkOnly bool) (lines []string, err error) {
	r := NewReader(bufio.NewReaderSize(bytes.NewReader(file), 64))
	r.CheckOnly = checkOnly
	items, err := readAll(r)
	for _, it := range items {
		if it.Kind != Aux {
			lines = append(lines, strings.TrimSpace(fmt.Sprintf("%d %s: %s%s", it.DB, it.Key, it.What, strings.Join(it.Lost, " and "))))
		}
	}
	slices.Sort(lines)
	return lines, err
}

func TestUnsupportedDataIsNamed(t *testing.T) {
	file := must(os.ReadFile(unsupportedFixture))
	want := []string{
		"0 array: array", "0 idempotent: idempotency records of a stream (XADD IDMP)", "0 plain:",
		`0 released: the released state of pending entries (XNACK); they now belong to the consumer ""`,
		"0 ring: array", "0 tools:", "16 high: key in a database above 15",
	}
	if got := must(summarize(file, false)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, it := range must(readAll(NewReader(bytes.NewReader(file)))) {
		if string(it.Key) == "released" && !strings.Contains(describe(&it), `pending 1-1 "" 0 1, pending 2-1 "c"`) {
			t.Error(describe(&it))
		}
	}
}

// fileOf returns a file without a checksum.
func fileOf(header string, body ...string) []byte {
	return []byte(header + strings.Join(body, "") + "\xff\x00\x00\x00\x00\x00\x00\x00\x00")
}

func sized(s string) string {
	var e encoder
	e.string(s)
	return string(e.buf)
}

// listpackOf returns a listpack of strings and integers, with its length before it.
func listpackOf(items ...any) string {
	p := newListpackWriter(nil, nil)
	for _, it := range items {
		if n, ok := it.(int); ok {
			p.integer(int64(n))
		} else {
			p.string(it.(string))
		}
	}
	return sized(string(p.end()))
}

const (
	key        = "\x01k"
	ziplistA7  = "\x10\x10\x00\x00\x00\x0d\x00\x00\x00\x02\x00\x00\x01a\x03\xf8\xff"
	jsonModule = "\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03"
	moduleData = "\x01\x05\x02\x06\x03fl32\x04double64\x05\x02hi\x00"

	templateNames = "\x02\xc0\x07\x02bb"
	templates     = "\xf2\x00\x01\x01z" + "\xf2\x41\x2c" + templateNames // with the IDs 0 and 300
	fromTemplate  = `hash until 0: "7" "x" 0, "bb" "5" 0`
)

func rawID(time byte) string {
	return string(append(make([]byte, 7, idBytes), time, 0, 0, 0, 0, 0, 0, 0, 0))
}

// This test covers the encodings that are missing from the fixtures, because current servers write them rarely or
// never.
func TestRareEncodings(t *testing.T) {
	for name, c := range map[string]struct{ header, body, want string }{
		"linked list":     {"REDIS0006", "\x01" + key + "\x02\x01a\xc0\x07", `list until 0: "a", "7"`},
		"ziplist":         {"REDIS0006", "\x0a" + key + ziplistA7, `list until 0: "a", "7"`},
		"scores as text":  {"REDIS0006", "\x03" + key + "\x03\x01a\x031.5\x01b\xfe\x01c\xff", `zset until 0: "c" -Inf, "a" 1.5, "b" +Inf`},
		"zipmap":          {"REDIS0003", "\x09" + key + sized("\x02\x01a\x01\x02x..\x01b\xfe\x01\x00\x00\x00\x00y\xff"), `hash until 0: "a" "x" 0, "b" "y" 0`},
		"seconds":         {"REDIS0001", "\xfd\x02\x00\x00\x00\x00" + key + "\x01v", `string until 2000: "v"`},
		"long ago":        {"REDIS0009", "\xfc\x00\x00\x00\x00\x00\x00\x00\x00\x00" + key + "\x01v", `string until 1: "v"`},
		"slot sizes":      {"REDIS0012", "\xf4\x40\x64\x01\x00\x00" + key + "\x01v", `string until 0: "v"`},
		"early deadlines": {"REDIS0012", "\x16" + key + "\x02\x09\x01a\x01x\x00\x01b\x01y", `hash until 0: "a" "x" 9, "b" "y" 0`},
		"early listpack":  {"REDIS0012", "\x17" + key + listpackOf("a", "x", 9, "b", 5, 0), `hash until 0: "a" "x" 9, "b" "5" 0`},
		"Valkey's latest deadline": {"VALKEY080", "\x16" + key + "\x01\x01a\x01x\xff\xff\xff\xff\xff\xff\xff\x7f",
			fmt.Sprintf(`hash until 0: "a" "x" %d`, maxFieldDeadline)},
		"a string of Redis 8.10": {"REDIS0015", "\x00" + key + "\x01v", `string until 0: "v"`},
		"a later Redis":          {"REDIS0017", "\x00" + key + "\x01v", `string until 0: "v"`},
		"template and listpack":  {"REDIS0015", templates + "\x1e" + key + listpackOf(300, "x", 5), fromTemplate},
		"template and array":     {"REDIS0015", templates + "\x20" + key + "\x41\x2c\x01x\xc0\x05", fromTemplate},
		"packed names, listpack": {"REDIS0015", "\x1d" + key + "\x00" + listpackOf(7, "bb") + listpackOf(9, "x", 5), fromTemplate},
		"plain names, listpack":  {"REDIS0015", "\x1d" + key + "\x01" + templateNames + listpackOf(9, "x", 5), fromTemplate},
		"packed names, array":    {"REDIS0015", "\x1f" + key + "\x00" + listpackOf(7, "bb") + "\x01x\xc0\x05", fromTemplate},
		"plain names, array":     {"REDIS0015", "\x1f" + key + "\x01" + templateNames + "\x01x\xc0\x05", fromTemplate},
		"Redis Enterprise":       {"REDIS0012", "\x79\x05\x6b\x07\x00" + key + "\x01v", `string until 0: "v"`},
		"a wrong length": {"REDIS0009", "\x0f" + key + "\x01" + sized(rawID(1)) + listpackOf(1, 0, 1, "f", 0, 2, 0, 0, "x", 4) + "\x03\x01\x00\x00",
			`stream until 0: 1-0 ["f" "x"], last 1-0, deleted 0-0 added 1`},
		"groups without counters": {"REDIS0009", "\x0f" + key + "\x01" + sized(rawID(1)) +
			listpackOf(3, 0, 1, "f", 0, 2, 0, 0, "x", 4, 2, 1, 0, "y", 4, 2, 2, 0, "z", 4) + "\x03\x03\x00" +
			"\x04\x01a\x00\x00\x00\x00\x01b\x01\x00\x00\x00\x01c\x02\x00\x00\x00\x01d\x03\x00\x00\x00",
			`stream until 0: 1-0 ["f" "x"], 2-0 ["f" "y"], 3-0 ["f" "z"], last 3-0, deleted 0-0 added 3, ` +
				`group "a" at 0-0, read 0, group "b" at 1-0, read 1, group "c" at 2-0, read -1, group "d" at 3-0, read 3`},
	} {
		// Reading byte by byte reuses the buffers, which shows any name or value that was not copied in time.
		items, err := readAll(NewReader(iotest.OneByteReader(bytes.NewReader(fileOf(c.header, c.body)))))
		if err != nil || len(items) != 1 || describe(&items[0]) != c.want {
			t.Errorf("%s: %d items, %v", name, len(items), err)
			for _, it := range items {
				t.Log(describe(&it))
			}
		}
	}
}

func TestSkippedItems(t *testing.T) {
	for _, c := range []struct{ header, body, want string }{
		{"REDIS0009", "\x07" + key + jsonModule + moduleData, "0 k: module type ReJSON-RL"},
		{"REDIS0009", "\xf7" + jsonModule + moduleData, "0 ReJSON-RL: auxiliary module data"},
		{"REDIS0013", "\xf3\x01name" + moduleData + "\x00" + key + "\x01v", "0 k: metadata that a module attached to the key"},
		{"VALKEY080", "\xf3" + key + "\x01\x05\x06", "0 k: unfinished slot import"},
		{"REDIS0010", "\xf6" + key + "\x03lua\x01\x01d\x01c", "0 k: function library of a release candidate of Redis 7.0"},
		{"REDIS0009", "\x02" + key + "\x00", "0 k: empty collection"},
		{"REDIS0010", "\x12" + key + "\x01\x02" + listpackOf(), "0 k: empty collection"},
		{"REDIS0009", "\x0f" + key + "\x00\x00\x00\x00\x01" + sized(strings.Repeat("g", maxGroupNameBytes+1)) + "\x00\x00\x00\x00",
			"0 k: stream with a group or consumer name above 16 KiB"},
	} {
		got, err := summarize(fileOf(c.header, c.body, "\x00\x01z\x01v"), false)
		if want := []string{c.want, "0 z:"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestLibrariesAreWrittenAndRead(t *testing.T) {
	for text, name := range map[string]string{
		"#!lua name=tools\nreturn":       "tools",
		"#!lua  NAME=\"Tools\"\r\nx":     "Tools",
		"#!lua\n-- name=other":           "#!lua",
		strings.Repeat("x", bufferBytes): strings.Repeat("x", bufferBytes),
	} {
		var file bytes.Buffer
		w := NewWriter(&file)
		w.Library([]byte(text))
		header := must(w.Close())
		copy(file.Bytes(), header)
		items := must(readAll(NewReader(&file)))
		if string(header) != "REDIS0010" || len(items) != 1 {
			t.Fatalf("%.40q: the header is %s, and there are %d items", text, header, len(items))
		}
		if it := items[0]; it.Kind != Library || string(it.Key) != name || string(it.Value.Chunks[0]) != text {
			t.Errorf("%.40q: got kind %d, the name %.40q and the text %.40q", text, it.Kind, it.Key, it.Value.Chunks[0])
		}
	}
}

func TestMalformedFiles(t *testing.T) {
	node := func(items ...any) string { return "\x0f" + key + "\x01" + sized(rawID(1)) + listpackOf(items...) }
	oneEntry, pending := node(1, 0, 1, "f", 0, 2, 0, 0, "x", 4), rawID(1)+"delivery\x01"
	group := oneEntry + "\x01\x01\x00\x01\x01g\x00\x00"
	for _, c := range []struct{ header, body, want string }{
		{"REDIS0080", "", "RDB version 80 is not supported"},
		{"REDIS0016", "\x21", "the type or opcode 33 of RDB version 16 is not supported"},
		{"REDIS0015", "\x21", "unknown type or opcode 33"},
		{"REDIS0014", "\x1d", "unknown type or opcode 29"},
		{"REDIS0014", templates, "unknown type or opcode 242"},
		{"REDIS0015", templates + templates, "hash template 0 occurs twice"},
		{"REDIS0015", "\xf2\x00\x00", "hash template 0 has no fields"},
		{"REDIS0015", "\xf2\x00\x80\x3f\xff\xff\xff", "unknown encoding"},
		{"REDIS0015", templates + "\x20" + key + "\x01", "hash template 1 is not defined"},
		{"REDIS0015", templates + "\x1e" + key + listpackOf(300, "x"), "in the middle of an element"},
		{"REDIS0015", templates + "\x1e" + key + listpackOf(0, "x", "y"), "more values than its template has fields"},
		{"REDIS0015", "\x1f" + key + "\x02", "unknown format 2"},
		{"REDIS0015", "\x1f" + key + "\x00" + listpackOf("a", "a") + "\x01x\x01y", "occurs twice in a hash"},
		{"VALKEY081", "", "Valkey's RDB version 81 is not supported"},
		{"*2\r\n$6\r\nS", "", "at offset 9: this is not an RDB file"},
		{"", "\x08", "at offset 10: unknown type or opcode 8"},
		{"VALKEY080", "\x18", "unknown type or opcode 24"},
		{"", "\x06", "release candidates of Redis 4.0"},
		{"", "\xfe\x00\x00" + key + "\x82", `at offset 15, in key "k" that begins at offset 11: a length has the unknown encoding 0x82`},
		{"", "\x00" + key + "\x81\x01\x00\x00\x00\x00\x00\x00\x00", "exceeds the limit of 1 GiB"},
		{"", "\x00" + key + "\x80\x3f\xff\xff\xff", "ends too early"},
		{"", "\x00" + key + "\xc3\x02\x80\x3f\xff\xff\xff\x00a", "compressed string: its size is wrong"},
		{"", "\x00" + key + "\xc3\x02\x03\x20\x00", "refers to bytes before its start"},
		{"", "\x00" + key + "\xc3\x04\x03\x00a\x20\x00", "longer than it claims"},
		{"", "\x00" + key + "\xc3\x02\x03\x00a", "shorter than it claims"},
		{"", "\x02" + key + "\x02\x017\xc0\x07", "occurs twice in a set"},
		{"", "\x10" + key + listpackOf("a", 1, "a", 2), "occurs twice in a hash"},
		{"", "\x11" + key + listpackOf("a", 1, "a", 2), "occurs twice in a zset"},
		{"", "\x10" + key + listpackOf("a", 1, "b"), "in the middle of an element"},
		{"", "\x11" + key + listpackOf("a", "nan"), "score is not a number"},
		{"", "\x03" + key + "\x01\x01a\xfd", "score is not a number"},
		{"", "\x17" + key + listpackOf("a", 1, -5), "deadline of a hash field is out of range"},
		{"", "\x17" + key + listpackOf("a", 1, "5"), "a string where an integer belongs"},
		{"", "\x14" + key + sized("\x09\x00\x00\x00\x02\x00\x01\x01\xff"), "number of its items is wrong"},
		{"", "\x14" + key + sized("\x09\x00\x00\x00\x01\x00\x01\x02\xff"), "size after an item is wrong"},
		{"", "\x14" + key + sized("\x0a\x00\x00\x00\x01\x00\x01\x01\xff\xff"), "bytes follow its end"},
		{"", "\x0a" + key + strings.Replace(ziplistA7, "a\x03", "a\x02", 1), "size before an item is wrong"},
		{"", "\x0a" + key + strings.Replace(ziplistA7, "\x0d", "\x0a", 1), "offset of its last item is wrong"},
		{"", "\x0b" + key + sized("\x02\x00\x00\x00\x02\x00\x00\x00\x05\x00\x05\x00"), "out of order"},
		{"", "\x12" + key + "\x01\x03", "unknown format 3"},
		{"", node(2, 0, 1, "f", 0, 2, 0, 0, "x", 4), "number of its stream entries is wrong"},
		{"", node(1, 0, 1, "f", 0, 2, 0, 0, "x", 5), "size of a stream entry is wrong"},
		{"", node(1, 0, 0, 0, 2, 0, 0, 3), "has no fields"},
		{"", node(2, 0, 1, "f", 0, 2, 0, 0, "x", 4, 2, 0, 0, "y", 4), "1-0 is not after 1-0"},
		{"", "\x0f" + key + "\x00\x02", "claims 2 entries but has none"},
		{"", "\x12" + key + "\x01\x01\x00", "node of a list is empty"},
		{"", oneEntry + "\x01\x00\x05", "is before its entry"},
		{"", oneEntry + "\x01\x01\x00\x02\x01g\x00\x00\x00\x00\x01g\x00\x00", `group "g" occurs twice`},
		{"", group + "\x02" + pending + pending, "pending entry 1-0 occurs twice"},
		{"", group + "\x01" + pending + "\x00", "without a consumer"},
		{"", group + "\x00\x02\x01cseentime\x00\x01cseentime\x00", `consumer "c" occurs twice`},
		{"", group + "\x01" + pending + "\x02\x01cseentime\x01" + rawID(1) + "\x01dseentime\x01" + rawID(1), "has another owner"},
	} {
		if c.header == "" {
			c.header = "REDIS0012"
		}
		for _, checkOnly := range []bool{false, true} {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := summarize(fileOf(c.header, c.body), checkOnly)
			runtime.ReadMemStats(&after)
			if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), c.want) || allocated > 1<<20 {
				t.Errorf("%q: %v, with %d bytes allocated; want %s", c.body, err, allocated, c.want)
			}
		}
	}
}

func TestDamageIsFound(t *testing.T) {
	file := must(os.ReadFile(unsupportedFixture))
	for i := range file {
		_, err := summarize(file[:i], true)
		if e, ok := errors.AsType[*Error](err); !ok || !errors.Is(err, ErrTruncated) || e.Offset != int64(i) {
			t.Fatalf("cut at %d: %v", i, err)
		}
		damaged := bytes.Clone(file)
		damaged[i] ^= 0x10
		if _, err := summarize(damaged, true); err == nil {
			t.Fatalf("a changed bit at %d is not noticed", i)
		}
	}
	if _, err := readAll(NewReader(io.MultiReader(bytes.NewReader(file[:100]), iotest.ErrReader(os.ErrClosed)))); !errors.Is(err, os.ErrClosed) {
		t.Errorf("after a failed read: %v", err)
	}
	r := NewReader(bytes.NewReader(fileOf("REDIS0009")))
	if _, err := readAll(r); err != nil || r.Checksummed() {
		t.Errorf("a file without a checksum: %v", err)
	}
}

// FuzzReader checks that the reader agrees with itself with and without CheckOnly, and that the data survives a round
// trip through the writer and through a snapshot.
func FuzzReader(f *testing.F) {
	f.Add(must(os.ReadFile(unsupportedFixture)))
	f.Add(fileOf("REDIS0013", "\xf3\x01name", moduleData, "\x0a", key, ziplistA7))
	f.Add(fileOf("REDIS0015", templates, "\x1e", key, listpackOf(300, "x", 5), "\x1f\x01l\x01", templateNames, "\x01x\x01y"))
	forEachSeed(func(payload []byte) {
		end := len(payload) - footerBytes
		header := string(header(NewestVersion))
		if payload[end] == valkeyVersion {
			header = "VALKEY080"
		}
		f.Add(fileOf(header, string(payload[:1]), key, string(payload[1:end])))
	})
	f.Fuzz(func(t *testing.T, file []byte) {
		checked, checkErr := summarize(file, true)
		if built, err := summarize(file, false); !slices.Equal(checked, built) || fmt.Sprint(err) != fmt.Sprint(checkErr) {
			t.Fatalf("checking finds %q, %v; reading finds %q, %v", checked, checkErr, built, err)
		}
		items, _ := readAll(NewReader(bufio.NewReader(bytes.NewReader(file))))
		for _, it := range onlyKeys(items) {
			checkValue(t, it.Value)
		}
	})
}

// FuzzPayload gives each input a correct checksum, so that it reaches the decoder.
func FuzzPayload(f *testing.F) {
	forEachSeed(func(payload []byte) { f.Add(payload[:len(payload)-checksumBytes]) })
	f.Fuzz(func(t *testing.T, b []byte) {
		if it, err := ReadPayload(binary.LittleEndian.AppendUint64(bytes.Clone(b), checksum(0, b)), Meter{}); err == nil {
			checkValue(t, it.Value)
		}
	})
}

// forEachSeed visits the short payloads among the fixtures, one for each key and type.
func forEachSeed(visit func(payload []byte)) {
	var keys fixture
	for _, path := range fixtureFiles() {
		keys = append(keys, fixtureOf(path)...)
	}
	slices.SortStableFunc(keys, func(a, b fixtureKey) int { return len(a.payload) - len(b.payload) })
	seen := map[string]bool{}
	for _, k := range keys {
		if id := fmt.Sprint(k.payload[0], k.name); !seen[id] && len(k.payload) < 2000 {
			seen[id] = true
			visit(k.payload)
		}
	}
}

func checkValue(t *testing.T, v Value) {
	again, err := ReadPayload(Payload(v), Meter{})
	if want := withoutActiveTimes(describe(&Item{Value: v})); err != nil || withoutActiveTimes(describe(&again)) != want {
		t.Fatalf("%s\nbecomes\n%s\n%v", want, describe(&again), err)
	}
	if v.Collection == nil {
		return
	}
	var l collection.Loader
	encoded := collection.Encoded(v.Collection)
	l.Begin(encoded.Type())
	for name, value := range encoded.Elements(0) {
		if !l.Add([]byte(name), []byte(value)) {
			t.Fatalf("a snapshot cannot hold the element %q %q", name, value)
		}
	}
	if loaded := l.End(); loaded == nil || loaded.Bytes() != v.Collection.Bytes() {
		t.Fatal("the collection has another size after a snapshot")
	}
}

func BenchmarkReadStrings(b *testing.B) {
	var file bytes.Buffer
	writeStrings(&file, 100_000)
	b.SetBytes(int64(file.Len()))
	for b.Loop() {
		r := NewReader(bytes.NewReader(file.Bytes()))
		for _, err := r.Next(); err != io.EOF; _, err = r.Next() {
			must(0, err)
		}
	}
}
