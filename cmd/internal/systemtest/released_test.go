package systemtest

import (
	"archive/tar"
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
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// The archive holds the data of a cluster that the release fdaae1f ran with
//
//	understudy dev --partitions 4 --snapshot-every 1 --journal-generation 4
//
// until it was killed. Some values are in snapshots, and others only in the journal. Every later
// release must open this data, so never regenerate the archive.
func TestOpenReleasedData(t *testing.T) {
	data := t.TempDir()
	unpack(t, filepath.Join("testdata", "released-fdaae1f.tar.gz"), data)
	want := releasedValues()
	for _, start := range []string{"first", "second"} { // the second start reads the files that the first has written
		err := devCluster(t, data, func(c *client.Client) {
			members := c.Map().Members // each start uses new ports, which the directory group learns one by one
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			for key, value := range want {
				got, found, err := c.Get(ctx, key)
				if err != nil {
					t.Errorf("%s start: %q: %v", start, key, err)
					return
				}
				if now := c.Map().Members; !slices.EqualFunc(now, members, sameAddress) {
					t.Errorf("%s start: the members were %v and are %v", start, members, now)
					return
				}
				if !found || !bytes.Equal(got, value) {
					t.Errorf("%s start: %q has %d bytes, want %d: %.40q", start, key, len(got), len(value), got)
				}
			}
			for e, err := range c.Scan(ctx, client.Range{}) {
				if _, known := want[e.Key]; !known || err != nil {
					t.Errorf("%s start: found %q, which was not stored or was deleted (%v)", start, e.Key, err)
				}
			}
			for _, m := range c.Map().Members { // replication must not hide that one node cannot read its files
				if s := waitForReplicas(ctx, c, actors.NodeID(m.ID)); !allSound(s) {
					t.Errorf("%s start: node %d has not opened all it had: %+v", start, m.ID, s)
				}
			}
		})
		if err != nil {
			t.Fatalf("%s start: %v", start, err)
		}
	}
}

func sameAddress(a, b ring.Member) bool { return a.Address == b.Address }

// waitForReplicas returns the status of a node once all its replicas are sound, or when ctx ends.
func waitForReplicas(ctx context.Context, c *client.Client, id actors.NodeID) (s wire.NodeStatus) {
	for ; !allSound(s) && ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		s, _ = c.Status(ctx, id)
	}
	return s
}

// allSound reports whether a node has read its journal and its four replicas without damage.
func allSound(s wire.NodeStatus) bool {
	return s.Recovered && !s.Damaged && len(s.Replicas) == 4 && !slices.ContainsFunc(s.Replicas, func(r message.Status) bool {
		return r.Stopped != "" || r.Raft.Damaged
	})
}

// releasedValues returns all keys and values in the archive.
func releasedValues() map[string][]byte {
	values := map[string][]byte{
		"odd\x00key\xff": []byte("\x00\xff\r\n"),
		"sparse":         append(make([]byte, 300_000), "end"...),
		"long":           bytes.Repeat([]byte("0123456789abcdef"), 3<<16), // 3 MiB
	}
	for i := range 700 {
		if i%7 != 0 { // the others were deleted
			values[fmt.Sprint("user:", i)] = []byte(strings.Repeat(fmt.Sprintf("value %d, ", i), 5))
		}
	}
	for i := range 10 {
		values[fmt.Sprint("counter:", i)] = fmt.Append(nil, 450+10*i) // the sum of i, i+10, ... i+90
	}
	for i := range 20 {
		values["list"] = fmt.Appendf(values["list"], "%d ", i)
	}
	for i := range 8 {
		values[fmt.Sprint("churn:", i)] = []byte("last") // was overwritten many times
	}
	return values
}

// unpack writes the directories and files of a compressed archive to a directory.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	file, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	plain, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(plain); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, filepath.FromSlash(h.Name))
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else {
			var content []byte
			if content, err = io.ReadAll(r); err == nil {
				err = os.WriteFile(path, content, 0o600)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
