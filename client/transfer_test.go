package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/store"
)

// dataBytes returns what the keys and drafts of the node count toward its memory limit.
func (s *securedCluster) dataBytes() (bytes int) {
	for _, r := range must(s.operator.Status(soon(s.t), s.operator.First())).Replicas {
		bytes += int(r.Summary.MemoryBytes)
	}
	return bytes
}

// The sizes fit into one command, exceed the memory budget for a command, and exceed any command.
func TestUploadIsAtomic(t *testing.T) {
	if testing.Short() {
		t.Skip("short: transfers very long values")
	}
	s := startSecured(t, server.LocalConfig{MemoryBudget: 512 << 20, MaxMemory: 200 << 20})
	c := s.allow("+set %W~k").connect()
	for _, size := range []int{12 << 20, 48 << 20, store.MaxLargeValueBytes + 1} {
		ctx, value, uploaded := soon(t), long(size), make(chan error, 1)
		must(0, s.operator.Put(ctx, "k", []byte("old")))
		go func() { uploaded <- errOf(c.Upload(ctx, "k", bytes.NewReader(value))) }()
		for len(uploaded) == 0 {
			if n := must(s.redis.StrLen(ctx, "k").Result()); n != 3 && n != int64(size) {
				t.Fatalf("a reader has seen %d of %d bytes", n, size)
			}
			time.Sleep(time.Millisecond)
		}
		must(0, <-uploaded)
		var got bytes.Buffer
		if _, _, err := s.operator.Download(ctx, "k", &got); err != nil || !bytes.Equal(got.Bytes(), value) {
			t.Errorf("downloaded %d of %d bytes: %v", got.Len(), size, err)
		}
	}
}

func TestFailedUploadLeavesTheOldValue(t *testing.T) {
	if testing.Short() {
		t.Skip("short: transfers very long values")
	}
	s := startSecured(t, server.LocalConfig{MaxMemory: 100 << 20})
	c, ctx, value := s.allow("+set ~k").connect(), soon(t), make([]byte, 80<<20)
	must(0, c.Put(ctx, "k", []byte("old")))
	uploading, interrupt := context.WithCancel(ctx)
	go func() {
		defer interrupt()
		for s.dataBytes() < 4<<20 {
			time.Sleep(time.Millisecond)
		}
	}()
	if n, err := c.Upload(uploading, "k", bytes.NewReader(value)); n != 0 || !errors.Is(err, client.ErrUnavailable) {
		t.Fatalf("the interrupted upload has stored %d bytes: %v", n, err)
	}
	if got, _, err := s.operator.GetString(ctx, "k"); got != "old" {
		t.Fatalf("the value has %d bytes: %v", len(got), err)
	}
	for end := time.Now().Add(15 * time.Second); s.dataBytes() > 1<<20; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the interrupted upload still takes memory")
		}
	}

	must(0, c.Put(ctx, "k", value[:30<<20]))
	_, err := c.Upload(ctx, "k", bytes.NewReader(value))
	if !errors.Is(err, client.ErrOutOfMemory) || !strings.Contains(err.Error(), "does not fit beside the old value") {
		t.Errorf("an upload that does not fit: %v", err)
	}
	if size, _, err := s.operator.Download(ctx, "k", io.Discard); size != 30<<20 {
		t.Errorf("the old value has %d bytes: %v", size, err)
	}
}
