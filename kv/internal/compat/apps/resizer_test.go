package apps_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// changing can be given instead of a partition count. The count then goes up and down during the whole run.
const changing = "changing"

// counts are requested in turn. The highest comes first, because groups cannot be added after a node has been killed.
var counts = []string{"16", "1", "5", "2", "16", "3", "1"}

// An application has so little data that all of it would move in one batch. Ballast keys, each as large as a batch,
// spread the application's keys over many batches. They are in a database that no application uses.
const (
	ballastDatabase = 15
	ballastBytes    = 2 << 20
)

// A resizer requests the next partition count as soon as a change is complete.
type resizer struct {
	node    servertest.Node
	ballast []string
	changes atomic.Int64
	cancel  func()
	running sync.WaitGroup
}

// startResizer starts a resizer that sends its requests to a node. That node must not be killed.
func startResizer(t *testing.T, node servertest.Node) *resizer {
	ctx, cancel := context.WithCancel(t.Context())
	r := &resizer{node: node, cancel: cancel}
	r.running.Go(func() {
		err := r.run(ctx)
		if ctx.Err() == nil {
			t.Error(err)
		}
	})
	return r
}

func (r *resizer) stop() {
	r.cancel()
	r.running.Wait()
}

// completed returns the number of completed changes, which is zero for a nil resizer.
func (r *resizer) completed() int {
	if r == nil {
		return 0
	}
	return int(r.changes.Load())
}

func (r *resizer) run(ctx context.Context) error {
	for {
		if err := r.placeBallast(ctx); err != nil {
			return fmt.Errorf("cannot place the ballast: %w", err)
		}
		count := counts[r.completed()%len(counts)]
		change := exec.CommandContext(ctx, built("understudy"), "partitions", count, "--addr", r.node.Peer, "--wait", "1m")
		if output, err := change.CombinedOutput(); err != nil {
			return fmt.Errorf("partitions %s: %w\n%s", count, err, output)
		}
		r.changes.Add(1)
	}
}

// placeBallast replaces the ballast by keys that sort right after random keys of the application.
func (r *resizer) placeBallast(ctx context.Context) error {
	client := redis.NewClient(&redis.Options{Addr: r.node.Address, ReadTimeout: patience, MaxRetries: -1})
	defer client.Close()
	var samples []*redis.StringCmd
	conn := client.Conn()
	defer conn.Close()
	_, err := conn.Pipelined(ctx, func(p redis.Pipeliner) error {
		for _, database := range []int{0, 0, 0, 1, 1, 1} {
			p.Select(ctx, database)
			samples = append(samples, p.RandomKey(ctx))
		}
		p.Select(ctx, ballastDatabase)
		for _, key := range r.ballast {
			p.Del(ctx, key)
		}
		return nil
	})
	if err != nil && !errors.Is(err, redis.Nil) {
		return err
	}
	r.ballast = nil
	for _, sample := range samples {
		if sample.Err() != nil {
			continue
		}
		key := sample.Val() + " "
		r.ballast = append(r.ballast, key)
		if err := conn.SetRange(ctx, key, ballastBytes, "x").Err(); err != nil {
			return err
		}
	}
	return nil
}
