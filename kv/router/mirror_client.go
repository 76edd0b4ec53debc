package router

import (
	"context"
	"time"
)

// OpenMirror returns a mirror once its keys are loaded. It sets KeepsTrying, Now and Opened itself. If ctx has no deadline, it gives up
// when a partition has not answered for the client's timeout.
func (c *Client) OpenMirror(ctx context.Context, config MirrorConfig) (*Mirror, error) {
	began, opened := time.Now(), make(chan error, 1)
	_, config.KeepsTrying = ctx.Deadline()
	config.Now = func() time.Duration { return time.Since(began) }
	config.Opened = func(err error) { c.wake(func() { opened <- err }) }
	m := NewMirror(config)
	if err := context.Cause(ctx); err != nil {
		return nil, m.newError(Unavailable, err)
	}
	if !c.queue.sendNow(OpenMirror{m}) {
		return nil, m.newError(Unavailable, ErrClosed)
	}
	var err error
	select {
	case err = <-opened:
	case <-ctx.Done():
		c.queue.sendNow(CloseMirror{m, context.Cause(ctx)})
		if err = <-opened; err == nil {
			err = m.newError(Unavailable, context.Cause(ctx))
		}
	}
	if err != nil {
		return nil, err
	}
	return m, nil
}

// CloseMirror ends a mirror, and does not wait for that.
func (c *Client) CloseMirror(m *Mirror) { c.queue.sendNow(CloseMirror{Mirror: m}) }

// WatchMirror is [Mirror.Watch], but reports changes on a channel.
func (c *Client) WatchMirror(m *Mirror) (*MirrorWatcher, <-chan struct{}) {
	changed := make(chan struct{}, 1)
	signal := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	return m.Watch(func() { c.wake(signal) }), changed
}

// AwaitMirror runs a [MirrorRead], and returns its values, or nil if the read has to go to the cluster. It keeps the keys.
func (c *Client) AwaitMirror(ctx context.Context, m *Mirror, s *Session, keys []string) []MirrorValue {
	done := make(chan bool, 1)
	r := &MirrorRead{Mirror: m, Session: s, Keys: keys, Values: make([]MirrorValue, len(keys))}
	r.Done = func(answered bool) { c.wake(func() { done <- answered }) }
	isAlone, isSent := c.callers.Add(1) == 1, false
	defer c.callers.Add(-1)
	if isAlone && c.visit != nil { // as in RunAll
		c.visit(func() { isSent = c.queue.sendNow(r) })
	} else {
		isSent = c.queue.sendNow(r)
	}
	if !isSent {
		return nil
	}
	select {
	case answered := <-done:
		if answered {
			return r.Values
		}
	case <-ctx.Done():
	}
	return nil
}
