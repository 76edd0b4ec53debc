package client_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/store"
)

func TestLongKeys(t *testing.T) {
	c, ctx := connect(), soon(t)
	prefix := "long:" + strings.Repeat("k", store.MaxKeyBytes-len("long:00"))
	var keys []string
	for i := range 24 {
		keys = append(keys, fmt.Sprintf("%s%02d", prefix, i))
		must(c.RPush(ctx, keys[i], "job"))
	}

	var scanned []string
	for e, err := range c.Scan(ctx, client.Range{From: keys[3] + "\x00", To: keys[22]}) {
		scanned = append(scanned, must(e, err).Key)
	}
	if !slices.Equal(scanned, keys[4:22]) {
		t.Errorf("the scan has returned %d keys", len(scanned))
	}

	if key, job, err := c.BLPop(ctx, prefix, keys[0], keys[1]); key != keys[0] || job != "job" || err != nil {
		t.Errorf("the pop has returned %q from a key of %d bytes: %v", job, len(key), err)
	}

	var downloaded bytes.Buffer
	value := strings.Repeat("v", 9<<20)
	must(c.Upload(ctx, keys[0], strings.NewReader(value)))
	if _, _, err := c.Download(ctx, keys[0], &downloaded); err != nil || downloaded.String() != value {
		t.Errorf("the download has %d bytes: %v", downloaded.Len(), err)
	}

	must(0, must(c.Lock(ctx, prefix)).Unlock(ctx))
}
