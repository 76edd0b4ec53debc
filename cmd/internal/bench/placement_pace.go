package bench

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/reply"
)

// runConcurrently waits for all tasks. The first error cancels the other tasks, and is returned.
func runConcurrently(ctx context.Context, tasks ...func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	for _, task := range tasks {
		running.Go(func() {
			if err := task(ctx); err != nil {
				cancel(err)
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}

// repeatPaced calls step perSecond times per second, until it fails or ctx ends. It makes up for at most a second of
// delay, so that a stall causes no large burst.
func repeatPaced(ctx context.Context, perSecond int, step func() error) error {
	for next := time.Now(); ctx.Err() == nil; sleep(ctx, time.Until(next)) {
		if err := step(); err != nil {
			return err
		}
		next = next.Add(time.Second / time.Duration(perSecond))
		if earliest := time.Now().Add(-time.Second); next.Before(earliest) {
			next = earliest
		}
	}
	return context.Cause(ctx)
}

// sendPaced sends perSecond pipelines per second, until it gets OOM or ctx ends. It uses as many connections, so that
// slow replies do not lower the pace. They call next concurrently.
func (g *growthCluster) sendPaced(ctx context.Context, perSecond int, next func() [][]string) error {
	const phases = 5 // the pipelines of one phase can share syncs
	var senders []func(context.Context) error
	for i := range perSecond {
		senders = append(senders, func(ctx context.Context) error {
			sleep(ctx, time.Duration(i%phases)*time.Second/phases)
			return g.sendEverySecond(ctx, next)
		})
	}
	return runConcurrently(ctx, senders...)
}

// sendEverySecond sends pipelines on one connection to the first node, until it gets OOM or ctx ends. It reconnects
// after the first few other errors, because commands can time out on a busy machine.
func (g *growthCluster) sendEverySecond(ctx context.Context, next func() [][]string) error {
	const maxConnections = 5
	for connections := 1; ; connections++ {
		c, err := processes.DialAs(ctx, g.Redis[0], g.TLS, nil)
		if err != nil {
			return err
		}
		err = repeatPaced(ctx, 1, func() error { return sendPipeline(c, next()) })
		if errors.Is(err, errFull) || ctx.Err() != nil || connections == maxConnections {
			return err
		}
	}
}

var errFull = errors.New("a write got the reply OOM")

// sendPipeline sends commands and checks their replies, including the replies within a transaction.
func sendPipeline(c *processes.Conn, commands [][]string) error {
	var encoded []byte
	for _, words := range commands {
		encoded = append(encoded, commandOf(words...)...)
	}
	_ = c.SetDeadline(time.Now().Add(processes.ReplyTimeout)) // after an error, the write fails too
	if _, err := c.Write(encoded); err != nil {
		return err
	}
	for range commands {
		whole, err := reply.Read(c.Replies)
		if err != nil {
			return c.Refusal(whole, err)
		}
		for _, v := range append(whole.Items, whole) {
			switch {
			case v.IsError() && bytes.Contains(v.Text, []byte("OOM ")): // EXECABORT quotes its cause
				return errFull
			case v.IsError():
				return c.Refusal(v, nil)
			}
		}
	}
	return nil
}
