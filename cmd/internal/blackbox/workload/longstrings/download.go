package longstrings

import (
	"bytes"
	"context"
	"errors"
	"math"
	"time"

	goclient "github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// A downloader reads the long strings with the Go client, which also fetches them in parts. It uses sessions only where
// they guarantee fresh reads (docs/use/go.md), so the same check applies to all its reads.
type downloader struct {
	// The Go clients are separate, because a router remembers the newest write that any of its sessions has seen.
	reader, tokenSource *goclient.Client
}

// connect returns when both Go clients have reached the cluster.
func (d *downloader) connect(c *driver.Client) {
	var connected downloader
	c.Wait(func() { connected = downloader{c.GoClient(), c.GoClient()} })
	*d = connected
}

func (d *downloader) isConnected() bool { return d.reader != nil }

func (d *downloader) read(c *driver.Client, s *longString) {
	ctx, cancel := context.WithTimeout(c.Ctx, driver.RecoveryTime)
	defer cancel()
	got := stringRead{end: math.MaxInt32, began: c.Now()}
	reader, err := d.drawReader(ctx, c, s.key, &got)
	var value bytes.Buffer
	if err == nil {
		c.Wait(func() { _, _, err = reader.Download(ctx, s.key, &value) })
	}
	if err == nil {
		got.value, got.ended = value.Bytes(), c.Now()
		s.reads = append(s.reads, got)
	} else if !errors.Is(err, goclient.ErrUnavailable) {
		c.Failf(driver.ErrorsDocumented, "%s of %s failed with an error that a valid read cannot have: %v", got.how, s.key, err)
	}
}

// drawReader returns a Go client or session, which must see every write to a key that was acknowledged before got.began.
func (d *downloader) drawReader(ctx context.Context, c *driver.Client, key string, got *stringRead) (reader *goclient.Client, err error) {
	keys := []string{key}[:c.Rand.IntN(2)] // without keys, Sync covers all partitions
	synced := func(parent *goclient.Client) *goclient.Session {
		s := parent.Session(goclient.SessionConfig{})
		c.Wait(func() { err = s.Sync(ctx, keys...) })
		return s
	}
	switch c.Rand.IntN(4) {
	case 0:
		got.how, reader = "a download", d.reader
	case 1:
		got.how, reader = "a download after Sync", synced(d.reader).Client
	case 2:
		config := goclient.SessionConfig{After: synced(d.tokenSource).Token()}
		got.how, reader = "a download with the token of a session after Sync", d.reader.Session(config).Client
	case 3:
		config := goclient.SessionConfig{MaxStaleness: time.Millisecond + c.DrawRaceDelay()}
		c.Sleep(config.MaxStaleness)
		got.how, reader = "a download with MaxStaleness", d.reader.Session(config).Client
	}
	return reader, err
}
