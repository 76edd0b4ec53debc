package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/store"
)

// long returns bytes without a repeating pattern, so that a misplaced piece is detected.
func long(size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(i>>16) ^ byte(i>>8)*3 ^ byte(i)
	}
	return b
}

func TestUploadAndDownload(t *testing.T) {
	if testing.Short() {
		t.Skip("short: transfers very long values")
	}
	c, _ := user(t, 1)
	ctx := soon(t)
	for _, size := range []int{0, 1, 4 << 20, 4<<20 + 1, store.MaxLargeValueBytes + 1} {
		want := long(size)
		if n, err := c.Upload(ctx, "k", bytes.NewReader(want)); n != int64(size) || err != nil {
			t.Fatalf("uploaded %d bytes of %d: %v", n, size, err)
		}
		var got bytes.Buffer
		if n, found, err := c.Download(ctx, "k", &got); n != int64(size) || !found || err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Errorf("downloaded %d bytes of %d: %v, %v", n, size, found, err)
		}
	}
	if _, _, err := c.Get(ctx, "k"); !errors.Is(err, client.ErrLong) || !errors.Is(err, client.ErrInvalid) {
		t.Errorf("Get of a long value: %v", err)
	}
	if _, found, err := c.Download(ctx, "none", io.Discard); found || err != nil {
		t.Errorf("Download of nothing: %v, %v", found, err)
	}
	for e, err := range c.Scan(ctx, client.Range{Values: true}) {
		if e.Key != "k" || e.Value != nil || e.Long != store.MaxLargeValueBytes+1 || err != nil {
			t.Errorf("Scan found %q with %d bytes, long %d: %v", e.Key, len(e.Value), e.Long, err)
		}
	}
}

// A meddler is a writer that calls meddle between two pieces of a download.
type meddler struct {
	calls  int
	meddle func()
}

func (m *meddler) Write(b []byte) (int, error) {
	if m.calls++; m.calls == 2 {
		m.meddle()
	}
	return len(b), nil
}

func TestTransferOfChangedValue(t *testing.T) {
	if testing.Short() {
		t.Skip("short: transfers very long values")
	}
	c, _ := user(t, 1)
	ctx := soon(t)
	value := long(10 << 20)
	put := func() { c.Put(ctx, "k", []byte("mine")) }
	remove := func() { c.Delete(ctx, "k") }
	for _, meddle := range []func(){put, remove} {
		if _, err := c.Upload(ctx, "k", bytes.NewReader(value)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := c.Download(ctx, "k", &meddler{meddle: meddle}); !errors.Is(err, client.ErrChanged) || !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("downloaded: %v", err)
		}
	}
}

func TestTransferWithFailingStream(t *testing.T) {
	c, ctx := connect(), soon(t)
	must(0, c.Put(ctx, "k", []byte("old")))
	broken := errors.New("broken")
	for _, failure := range []error{broken, io.ErrUnexpectedEOF, fmt.Errorf("read body: %w", io.EOF)} {
		for _, size := range []int{0, 1000, 4 << 20, 9 << 20} {
			source := io.MultiReader(bytes.NewReader(make([]byte, size)), failing{failure})
			if n, err := c.Upload(ctx, "k", source); err != failure || n != 0 {
				t.Errorf("%v after %d bytes: uploaded %d bytes: %v", failure, size, n, err)
			}
			if value, _, err := c.GetString(ctx, "k"); value != "old" {
				t.Fatalf("%v after %d bytes: the value has %d bytes: %v", failure, size, len(value), err)
			}
		}
	}
	reader, writer := io.Pipe()
	reader.CloseWithError(broken)
	if _, _, err := c.Download(ctx, "k", writer); err != broken {
		t.Errorf("downloaded: %v", err)
	}
}

func TestUploadOfStream(t *testing.T) {
	if testing.Short() {
		t.Skip("short: transfers very long values")
	}
	c, _ := user(t, 1)
	ctx, usable := soon(t), t.TempDir()
	for _, directory := range []string{usable, filepath.Join(usable, "missing")} {
		t.Setenv("TMPDIR", directory)
		for _, size := range []int{0, 4 << 20, 8 << 20, 12<<20 + 1} {
			want := long(size)
			if n, err := c.Upload(ctx, "k", iotest.DataErrReader(bytes.NewReader(want))); n != int64(size) || err != nil {
				t.Fatalf("uploaded %d bytes of %d: %v", n, size, err)
			}
			if got, _, err := c.Get(ctx, "k"); !bytes.Equal(got, want) {
				t.Errorf("read %d bytes of %d: %v", len(got), size, err)
			}
		}
	}
	if left := must(os.ReadDir(usable)); len(left) > 0 {
		t.Errorf("the uploads have left %v behind", left)
	}
}

func TestUploadBeyondTheLimitChangesNothing(t *testing.T) {
	c, ctx := connect(), soon(t)
	file := must(os.Create(filepath.Join(t.TempDir(), "sparse")))
	defer file.Close()
	must(0, file.Truncate(store.MaxLongBytes+1))
	sources := []io.Reader{file}
	if !testing.Short() {
		sources = append(sources, endless{})
	}
	for _, source := range sources {
		if n, err := c.Upload(ctx, "k", source); n != 0 || !errors.Is(err, client.ErrValueTooLarge) || must(c.Exists(ctx, "k")) {
			t.Errorf("%T: uploaded %d bytes: %v", source, n, err)
		}
	}
}

type endless struct{}

func (endless) Read(b []byte) (int, error) { return len(b), nil }

func TestShortUploadAllocatesLittle(t *testing.T) {
	const uploads = 50
	c, ctx := connect(), soon(t)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range uploads {
		must(c.Upload(ctx, "k", iotest.HalfReader(strings.NewReader("short"))))
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / uploads; each > 1<<20 { // the nodes are in this process too
		t.Errorf("each upload has allocated %d bytes", each)
	}
}

type failing struct{ error }

func (e failing) Read([]byte) (int, error) { return 0, e.error }
