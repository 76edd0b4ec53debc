package resp_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// risingJobs are a constant number of keys whose names rise. The key lastKey follows them in the same partition.
type risingJobs struct {
	conn        *servertest.Conn
	count, next int
}

const lastKey = "{jobs}last"

func newRisingJobs(conn *servertest.Conn, count int) *risingJobs {
	conn.Expect("FLUSHALL", "+OK\r\n")
	conn.Expect("SET "+lastKey+" 1", "+OK\r\n")
	j := &risingJobs{conn: conn, count: count}
	j.advance(count)
	return j
}

// advance adds n jobs and removes the n oldest.
func (j *risingJobs) advance(n int) {
	added, removed := []string{"MSET"}, []string{"DEL"}
	for range n {
		added = append(added, fmt.Sprintf("{jobs}%08d", j.next), "1")
		removed = append(removed, fmt.Sprintf("{jobs}%08d", j.next-j.count))
		j.next++
	}
	j.conn.Do(added...)
	j.conn.Do(removed...)
}

// A writer that is as fast as the scan never deletes the cursor's key, and a faster writer always does.
func TestSimulatedScansPassRisingKeys(t *testing.T) {
	const jobs = 120
	inCalmClusters(t, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(3 * time.Second)
		conn := dialSimulatedConn(t, c, c.Addresses()[0])
		inTurns := func(addresses ...string) func(string) reply.Value {
			var conns []*servertest.Conn
			for _, address := range addresses {
				conns = append(conns, dialSimulatedConn(t, c, address))
			}
			return func(cursor string) reply.Value {
				conns = append(conns[1:], conns[0])
				return conns[0].Do("SCAN", cursor)
			}
		}
		inScript := func(command, text string) func(string) reply.Value {
			return func(cursor string) reply.Value { return conn.Do(command, text, "1", lastKey, cursor) }
		}
		const scan, write = "return redis.call('SCAN', ARGV[1])", "redis.call('INCR', KEYS[1]) "
		merged := strconv.FormatUint(store.LayoutCursor(ring.Layout{Count: 1}, store.AllPartitions, nil), 10)
		for _, way := range []struct {
			name string
			page func(cursor string) reply.Value
		}{
			{"at one node", inTurns(c.Addresses()[0])},
			{"at all nodes in turn", inTurns(c.Addresses()...)},
			{"at all replicas in turn", inTurns(c.ReplicaAddresses()...)},
			{"in a read-only script", inScript("EVAL_RO", scan)},
			{"in a script that writes", inScript("EVAL", write+scan)},
			{"in one partition's script", inScript("EVAL", write+"return redis.call('SCAN', ARGV[1], 'MATCH', '{jobs}*')")},
		} {
			for _, start := range []string{"0", merged} {
				for speed := 1; speed <= 2; speed++ {
					writer, cursor, returned, foundLast := newRisingJobs(conn, jobs), start, 0, false
					for first := true; first || (cursor != "0" && returned < 10*jobs); first = false {
						page := way.page(cursor)
						if page.IsError() {
							t.Fatalf("SCAN %s: %s", way.name, page.Text)
						}
						keys := page.Items[1].Items
						cursor, returned = string(page.Items[0].Text), returned+max(len(keys), 1)
						foundLast = foundLast || slices.ContainsFunc(keys, func(k reply.Value) bool { return string(k.Text) == lastKey })
						writer.advance(speed * len(keys))
					}
					if cursor != "0" || !foundLast {
						t.Errorf("SCAN %s %s with a writer at speed %d: cursor %s after %d keys; found the last key: %t",
							start, way.name, speed, cursor, returned, foundLast)
					}
				}
			}
		}
	})
}

func TestSimulatedGoScanPassesRisingKeys(t *testing.T) {
	const jobs, batch = store.MaxScanKeys + 500, 512
	inCalmClusters(t, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(3 * time.Second)
		writer, returned, last := newRisingJobs(dialSimulatedConn(t, c, c.Addresses()[0]), jobs), 0, ""
		for e, err := range c.Client().Scan(t.Context(), client.Range{}) {
			if err != nil || e.Key <= last || returned > 10*jobs {
				t.Fatalf("key %d is %q after %q: %v", returned, e.Key, last, err)
			}
			returned, last = returned+1, e.Key
			if returned%batch == 0 {
				writer.advance(batch)
			}
		}
		if last != lastKey {
			t.Errorf("the scan ended with %q", last)
		}
	})
}

// Beside rules, a scan reads one partition after the other, so its pages are full. It misses no key if the rules change.
func TestSimulatedScansBesideRules(t *testing.T) {
	const keys = 300
	inCalmClusters(t, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(3 * time.Second)
		conn, admin := dialSimulatedConn(t, c, c.Addresses()[0]), c.Client()
		change := func(kind directory.Kind, prefix string) {
			rules := must(ring.NewRules(ring.Rule{Prefix: prefix}))(t)
			must(admin.Admin(t.Context(), directory.Command{Kind: kind, Rules: rules}))(t)
			time.Sleep(5 * time.Second)
		}
		for i := range keys {
			conn.Do("SET", fmt.Sprintf("%c:%d", 'a'+i%3, i), "v")
		}
		change(directory.AddRules, "b:")
		for _, command := range [][]string{{"SCAN"}, {"EVAL_RO", "return redis.call('SCAN', tostring(tonumber(ARGV[1])))", "0"}} {
			scan := func(midway func()) (pages int) {
				found := map[string]bool{}
				for cursor := "0"; pages == 0 || cursor != "0"; pages++ {
					if pages == keys/10*2/3 {
						midway()
					}
					page := conn.Do(append(command, cursor)...)
					cursor = string(page.Items[0].Text)
					for _, key := range page.Items[1].Items {
						found[string(key.Text)] = true
					}
				}
				if len(found) != keys {
					t.Errorf("%s found %d of %d keys", command[0], len(found), keys)
				}
				return pages
			}
			if pages := scan(func() {}); pages != keys/10 {
				t.Errorf("%s took %d pages for %d keys", command[0], pages, keys)
			}
			scan(func() { change(directory.AddRules, "c:") })
			scan(func() { change(directory.RemoveRules, "c:") })
		}
	}, "elastic: {start: members, grace: 1m}")
}
