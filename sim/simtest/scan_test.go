package simtest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// storeItems writes keys that are their own values, and returns them in order. A hash tag keeps a run of them in one partition.
func storeItems(t *testing.T, ctx context.Context, db *client.Client, count int) (keys []string) {
	for i := range count {
		key := fmt.Sprintf("item:%04d", i)
		if i%3 == 0 {
			key = fmt.Sprintf("item:0050{run}%04d", i)
		}
		keys = append(keys, key)
	}
	for part := range slices.Chunk(keys, 50) {
		b := db.NewBatch()
		for _, key := range part {
			b.Set(key, key)
		}
		if err := b.Exec(ctx); err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(keys)
	return keys
}

// scanInPages reads a range with one scan for each page. It pauses after each key, and stops when it has more than most keys.
func scanInPages(t *testing.T, ctx context.Context, db *client.Client, r client.Range, pageKeys, most int, pause time.Duration) (keys []string) {
	for count := 1; count > 0 && len(keys) <= most; {
		count = 0
		for e, err := range db.Scan(ctx, r) {
			if err != nil || (r.Values && string(e.Value) != e.Key) {
				t.Fatalf("after %d keys: %.50q has the value %.50q: %v", len(keys), e.Key, e.Value, err)
			}
			keys, r.From = append(keys, e.Key), e.Key+"\x00"
			time.Sleep(pause)
			if count++; count == pageKeys {
				break
			}
		}
	}
	return keys
}

func TestScanPagesReturnEveryKeyWhileKeysMove(t *testing.T) {
	config := simtest.Config{Scenario: "changing-partitions", Seeds: 4, Duration: 30 * time.Second}
	simtest.Run(t, config, func(t *testing.T, c *simtest.Cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
		defer cancel()
		db := c.Client()
		want := storeItems(t, ctx, db, 600)
		for _, reader := range []*client.Client{db, db.Session(client.SessionConfig{AfterOwnWrites: true}).Client} {
			for _, pageKeys := range []int{len(want), 37} {
				r := client.Range{From: "item:", To: "item;", Values: true}
				if got := scanInPages(t, ctx, reader, r, pageKeys, len(want), 10*time.Millisecond); !slices.Equal(got, want) {
					t.Fatalf("pages of %d keys have returned %d of %d keys; sorted: %t", pageKeys, len(got), len(want), slices.IsSorted(got))
				}
			}
		}
	})
}

func TestScanContinuesAfterTheLongestKey(t *testing.T) {
	simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
		ctx, db := t.Context(), c.Client()
		want := []string{"", "a", strings.Repeat("b", store.MaxKeyBytes), "c"}
		for _, key := range want {
			if err := db.Put(ctx, key, nil); err != nil {
				t.Fatal(err)
			}
		}
		if got := scanInPages(t, ctx, db, client.Range{}, 1, len(want), 0); !slices.Equal(got, want) {
			t.Errorf("the pages have returned %.5q", got)
		}
	})
}
