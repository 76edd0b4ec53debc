package rdb

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/understudy-kv/understudy/kv/collection"
)

// A fixture lists the keys in one RDB file of a real server, as that server has described them. testdata/record.sh
// records the fixtures.
type fixture []fixtureKey

type fixtureKey struct {
	db          int
	name        string
	payload     []byte
	description string
}

func (f fixture) encode() (b []byte) {
	for _, k := range f {
		b = fmt.Appendf(b, "%d\t%q\t%s\t%s\n", k.db, k.name, base64.StdEncoding.EncodeToString(k.payload), k.description)
	}
	return b
}

func readFixture(path string) (f fixture) {
	for line := range strings.Lines(string(must(os.ReadFile(path)))) {
		parts := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		f = append(f, fixtureKey{
			must(strconv.Atoi(parts[0])), must(strconv.Unquote(parts[1])), must(base64.StdEncoding.DecodeString(parts[2])), parts[3],
		})
	}
	return f
}

func shorten(description string) string {
	if len(description) <= 200 {
		return description
	}
	return fmt.Sprintf("%.60s... %.12x", description, sha256.Sum256([]byte(description)))
}

// describe returns the complete content of a key as text.
func describe(it *Item) string { return describeAs(it, NewestVersion, true) }

// describeAs is like describe, but omits the stream details that a server of the given RDB version cannot report.
func describeAs(it *Item, version int, fullInfo bool) string {
	typ, lines := "string", []string(nil)
	switch c := it.Value.Collection.(type) {
	case nil:
		lines = []string{strconv.Quote(string(bytes.Join(it.Value.Chunks, nil)))}
	case *collection.Stream:
		typ, lines = "stream", describeStream(c, version, fullInfo)
	default:
		typ = c.Type().String()
		for name, value := range c.Elements(0) {
			switch c := c.(type) {
			case *collection.SortedSet:
				lines = append(lines, fmt.Sprintf("%q %v", name, collection.Score(value)))
			case *collection.Hash:
				lines = append(lines, fmt.Sprintf("%q %q %d", name, value, c.Deadline([]byte(name))))
			default:
				lines = append(lines, strconv.Quote(name))
			}
		}
		if typ == "set" || typ == "hash" {
			slices.Sort(lines)
		}
	}
	return fmt.Sprintf("%s until %d: %s", typ, it.ExpiresAt, strings.Join(lines, ", "))
}

func describeStream(s *collection.Stream, version int, fullInfo bool) (lines []string) {
	for e := range s.Entries(collection.StreamID{}) {
		var fields []string
		for name, value := range e.Fields() {
			fields = append(fields, strconv.Quote(name), strconv.Quote(value))
		}
		lines = append(lines, fmt.Sprintf("%v %s", e.ID, fields))
	}
	if !fullInfo {
		return lines
	}
	h := s.Header()
	lines = append(lines, fmt.Sprint("last ", h.LastID))
	if version >= streamVersion {
		lines = append(lines, fmt.Sprintf("deleted %v added %d", h.MaxDeletedID, h.Added))
	}
	for g := range s.Groups() {
		lines = append(lines, fmt.Sprintf("group %q at %v", g.Name, g.LastID))
		if version >= streamVersion {
			lines = append(lines, fmt.Sprint("read ", g.Read))
		}
		for p := range s.PendingEntries(g, collection.StreamID{}) {
			lines = append(lines, fmt.Sprintf("pending %v %q %d %d", p.ID, s.Owner(g, p), p.DeliveredAt, p.Deliveries))
		}
		for c := range s.Consumers(g) {
			lines = append(lines, fmt.Sprintf("consumer %q owns %d seen %d", c.Name, s.OwnedCount(g, c), c.SeenAt))
			if version > streamVersion {
				lines = append(lines, fmt.Sprint("active ", c.ActiveAt))
			}
		}
	}
	return lines
}

var activeTime = regexp.MustCompile(`, active -?\d+`)

// withoutActiveTimes removes the one detail that the writer leaves out.
func withoutActiveTimes(description string) string {
	return activeTime.ReplaceAllString(description, "")
}

// readAll returns the items of a file.
func readAll(r *Reader) (items []Item, err error) {
	for {
		it, err := r.Next()
		if err == io.EOF {
			return items, nil
		} else if err != nil {
			return items, err
		}
		kept := *it
		kept.Key = bytes.Clone(it.Key)
		if it.Value.Chunks != nil {
			kept.Value.Chunks = [][]byte{bytes.Clone(it.Value.Chunks[0])}
		}
		items = append(items, kept)
	}
}

func onlyKeys(items []Item) []Item {
	return slices.DeleteFunc(items, func(it Item) bool { return it.Kind != Key })
}

func writeFile(keys []Item) []byte {
	var file bytes.Buffer
	w := NewWriter(&file)
	w.Aux("ctime", "1800000000")
	for _, it := range keys {
		w.Key(uint8(it.DB), string(it.Key), it.ExpiresAt, it.Value)
	}
	header := must(w.Close())
	copy(file.Bytes(), header)
	return file.Bytes()
}

// checkFixture compares a file and the payloads of its keys with the server's descriptions. It returns the keys.
func checkFixture(t *testing.T, file []byte, want fixture) []Item {
	r := NewReader(bytes.NewReader(file))
	items, err := readAll(r)
	if err != nil || !r.Checksummed() {
		t.Fatalf("checksummed: %v; error: %v", r.Checksummed(), err)
	}
	fullInfo := !bytes.HasPrefix(items[0].Value.Chunks[0], []byte("5.")) // the first field is the server's version
	keys := onlyKeys(items)
	if len(keys) != len(want) {
		t.Errorf("the file has %d keys instead of %d", len(keys), len(want))
	}
	for _, k := range want {
		i := slices.IndexFunc(keys, func(it Item) bool { return it.DB == k.db && string(it.Key) == k.name })
		if i < 0 {
			t.Fatalf("the key %q is missing", k.name)
		}
		if got := describeAs(&keys[i], r.Version(), fullInfo); shorten(got) != k.description {
			t.Errorf("%q is\n%.1000s\nwant\n%s", k.name, got, k.description)
		}
		restored, err := ReadPayload(k.payload, Meter{})
		restored.ExpiresAt = keys[i].ExpiresAt
		if err != nil || describe(&restored) != describe(&keys[i]) {
			t.Errorf("the payload of %q is %.1000s, %v", k.name, describe(&restored), err)
		}
	}
	return keys
}

func fixtureFiles() []string { return must(filepath.Glob("testdata/*.rdb")) }

func fixtureOf(file string) fixture { return readFixture(strings.TrimSuffix(file, ".rdb") + ".txt") }

func TestFixtures(t *testing.T) {
	var types []byte
	for _, path := range fixtureFiles() {
		file, want := must(os.ReadFile(path)), fixtureOf(path)
		for _, k := range want {
			types = append(types, k.payload[0])
		}
		t.Run(filepath.Base(path), func(t *testing.T) {
			keys := checkFixture(t, file, want)

			// A file from our writer must hold the same data. It is read through a tiny buffer, and a command follows
			// it, as in a replication stream.
			const following = "*1\r\n$4\r\nPING\r\n"
			stream := bufio.NewReaderSize(iotest.HalfReader(bytes.NewReader(append(writeFile(keys), following...))), 16)
			again := onlyKeys(must(readAll(NewReader(stream))))
			if rest := must(io.ReadAll(stream)); string(rest) != following {
				t.Errorf("%q follows the file", rest)
			}
			if !slices.EqualFunc(keys, again, func(a, b Item) bool {
				return a.DB == b.DB && bytes.Equal(a.Key, b.Key) && withoutActiveTimes(describe(&a)) == withoutActiveTimes(describe(&b))
			}) {
				t.Error("the keys differ after they were written and read again")
			}
		})
	}
	slices.Sort(types)
	// TestRareEncodings covers the types that these servers no longer write.
	want := []byte{0, 2, 4, 5, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 24, 25, 26, 27}
	if types = slices.Compact(types); !bytes.Equal(types, want) {
		t.Errorf("the fixtures have the types %d, want %d", types, want)
	}
}
