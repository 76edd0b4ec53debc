package resp

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// reload replaces each store by one that was loaded from its snapshot, as after a restart or a change of leader.
func (f *fake) reload(t *testing.T) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, state := range f.stores {
		snapshot, loader := state.Snapshot(), state.Loader()
		for more := true; more; {
			var piece []byte
			piece, more = snapshot.Next(1 << 20)
			if err := loader.Add(piece); err != nil {
				t.Fatal(err)
			}
		}
		snapshot.Close()
		var err error
		if f.stores[i], err = loader.Store(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestScanContinuesAnywhere(t *testing.T) {
	const keys = 300
	for _, c := range []struct {
		name             string
		reloads, deletes bool // after each page, reload the stores or delete the key at the cursor
	}{{"other nodes", false, false}, {"restarts", true, false}, {"deletions", false, true}, {"both", true, true}} {
		t.Run(c.name, func(t *testing.T) {
			f := newFake()
			var nodes [2]*servertest.Conn
			for i := range nodes {
				_, address := start(t, Config{Store: f})
				nodes[i] = servertest.Dial(t, address)
			}
			seen := map[string]int{}
			for i := range keys {
				nodes[0].DoInline(fmt.Sprintf("SET key%d x", i))
				seen[fmt.Sprint("key", i)] = 0
			}
			for page, cursor := 0, "0"; page == 0 || cursor != "0"; page++ {
				parts := strings.Split(nodes[page%2].DoInline("SCAN "+cursor), "\r\n")
				cursor = parts[2]
				n, err := strconv.ParseUint(cursor, 10, 53)
				if err != nil || page > keys {
					t.Fatalf("page %d: %q, %v", page, parts, err)
				}
				for i := 5; i < len(parts); i += 2 {
					seen[parts[i]]++
				}
				for key := range seen {
					p := ring.Partition(ring.Slot([]byte(key)), len(f.stores))
					if c.deletes && page%8 == 0 && store.ScanCursor(p, len(f.stores), []byte(key)) == n {
						nodes[0].Expect("DEL "+key, ":1\r\n")
						delete(seen, key)
					}
				}
				if c.reloads {
					f.reload(t)
				}
			}
			for key, times := range seen {
				if times == 0 || (times > 1 && !(c.reloads && c.deletes)) {
					t.Errorf("%s was returned %d times", key, times)
				}
			}
			if c.deletes && len(seen) == keys {
				t.Error("no key was deleted")
			}
		})
	}
}

func TestScanWithLeadersOfOlderRelease(t *testing.T) {
	f := newFake()
	f.nodes.Level = store.TypesLevel
	f.verdict = func(c *router.Call) error { c.Ops[0].Cursor = 0; return nil }
	_, address := start(t, Config{Store: f})
	c := servertest.Dial(t, address)
	for i := range 100 {
		c.DoInline(fmt.Sprintf("SET key%d x", i))
	}
	if seen := walk(t, c, ""); len(seen) != 100 {
		t.Errorf("found %d keys", len(seen))
	}
}

func TestCursorKeysAreBounded(t *testing.T) {
	var c cursorKeys
	for i := range uint64(maxCursors + 1) {
		c.put(i, []byte("key"))
	}
	if c.get(0) != nil || c.get(1) == nil {
		t.Error("it must forget the oldest cursor, and no other")
	}
	for i := range uint64(2 * maxCursorBytes / store.MaxKeyBytes) {
		c.put(2*maxCursors+i, make([]byte, store.MaxKeyBytes))
	}
	if len(c.keys) > maxCursorBytes/store.MaxKeyBytes {
		t.Errorf("%d long keys are kept", len(c.keys))
	}
}

func TestKeysPagesThroughPartitions(t *testing.T) {
	const keys = 5 * store.MaxScanKeys
	_, address := start(t, Config{})
	var many strings.Builder
	for i := range keys {
		fmt.Fprintf(&many, "SET key%d x\r\n", i)
	}
	_, got, _ := strings.Cut(servertest.Exchange(t, address, many.String()+"KEYS *\r\n"), fmt.Sprintf("*%d\r\n", keys))
	seen := map[string]bool{}
	for word := range strings.FieldsSeq(got) {
		if word[0] != '$' {
			seen[word] = true
		}
	}
	if len(seen) != keys {
		t.Errorf("KEYS returned %d distinct keys, want %d", len(seen), keys)
	}
}

func TestAScanOfManyPartitionsStopsAtItsMemory(t *testing.T) {
	const keysPerPage = 48 // stands for the short pages of many partitions
	f, key := newFake(), make([]byte, store.MaxKeyBytes)
	f.late = func(calls []*router.Call) {
		for _, c := range calls {
			c.Results[0].Keys = slices.Repeat([][]byte{key}, keysPerPage)
		}
		finish(calls)
	}
	_, address := start(t, Config{Store: f, MemoryBudget: 512 << 20})
	page := servertest.Dial(t, address).Do("SCAN", "0", "COUNT", "1000")
	if len(page.Items) != 2 || string(page.Items[0].Text) == "0" || len(page.Items[1].Items) != keysPerPage {
		t.Errorf("got %.100v", fmt.Sprint(page))
	}
}

func TestKeysLimit(t *testing.T) {
	f, key := newFake(), make([]byte, store.MaxKeyBytes)
	f.late = func(calls []*router.Call) { // makes each partition return keys forever
		for _, c := range calls {
			c.Results[0].Next = key
			for range 64 {
				c.Results[0].Keys = append(c.Results[0].Keys, key)
			}
		}
		finish(calls)
	}
	_, address := start(t, Config{Store: f})
	c := servertest.Dial(t, address)
	for range 2 { // the first KEYS must release its memory
		c.Expect("KEYS *", "-ERR the reply of KEYS exceeds the limit of 512 MiB: use SCAN, or a narrower pattern\r\n")
	}
	c.Expect("PING", "+PONG\r\n")
}
