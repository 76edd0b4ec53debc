package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
)

// Idle keys are strings that no load touches. A server must still write them whenever it replaces its log, so they show what
// a write costs in a store that holds real data. They are in their own database, so that they outlast [target.flush].
const (
	idleDatabase   = 1
	idleValueBytes = 100
)

// idleCompactionDelay is a little longer than a node waits after a load before it compacts its log. A turn beside idle keys
// includes that time, because the compaction would otherwise go uncounted, and slow down the next server's turn.
const idleCompactionDelay = 2500 * time.Millisecond

// addIdleKeys writes n idle keys to each target.
func (b *benchRun) addIdleKeys(ctx context.Context, n int) error {
	if n == 0 {
		return nil
	}
	bar := terminal.NewCountBar(b.progress, len(b.targets)*n, "writing idle keys")
	defer bar.Finish()
	for _, t := range b.targets {
		writer := keyWriter{
			addresses: t.addresses, keys: n, valueBytes: idleValueBytes, tls: t.tls, password: t.password, database: idleDatabase,
		}
		t.hasIdleKeys = true
		err := writer.write(ctx, n, func(n int) { _ = bar.Add(n) })
		if err == nil {
			_, _, err = t.awaitIdle(ctx, time.Minute)
		}
		if err != nil {
			return fmt.Errorf("writing idle keys to %s: %w", t.Name, err)
		}
	}
	return nil
}
