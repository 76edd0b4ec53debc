package actorstest

import (
	"log/slog"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A Context is a fake [actors.Context] for testing a single actor. It records the messages that the actor sends, and
// fires its timers when the test advances time. A test that needs another method embeds the Context and adds the
// method.
type Context struct {
	actors.Context

	Ref    actors.Ref
	Time   time.Duration // the result of Now; Wall returns the Unix epoch plus Time
	Sent   []Sent
	Set    int // the total number of timers set so far
	timers []*timer
}

// Sent is a message that an actor has sent.
type Sent struct {
	To      actors.Ref
	Message actors.Message
}

type timer struct {
	at      time.Duration
	message actors.Message
}

// Self implements [actors.Context].
func (c *Context) Self() actors.Ref { return c.Ref }

// Now implements [actors.Context].
func (c *Context) Now() time.Duration { return c.Time }

// Wall implements [actors.Context].
func (c *Context) Wall() time.Time { return time.Unix(0, 0).Add(c.Time) }

// Log implements [actors.Context].
func (c *Context) Log() *slog.Logger { return slog.New(slog.DiscardHandler) }

// Mark implements [actors.Context].
func (c *Context) Mark(string) {}

// Send implements [actors.Context].
func (c *Context) Send(to actors.Ref, m actors.Message) { c.Sent = append(c.Sent, Sent{to, m}) }

// After implements [actors.Context].
func (c *Context) After(d time.Duration, m actors.Message) (cancel func()) {
	t := &timer{c.Time + d, m}
	c.timers = append(c.timers, t)
	c.Set++
	return func() { c.timers = slices.DeleteFunc(c.timers, func(other *timer) bool { return other == t }) }
}

// Timers returns the number of pending timers, and the earliest deadline.
func (c *Context) Timers() (running int, first time.Duration) {
	if t := c.next(); t != nil {
		first = t.at
	}
	return len(c.timers), first
}

func (c *Context) next() (first *timer) {
	for _, t := range c.timers {
		if first == nil || t.at < first.at {
			first = t
		}
	}
	return first
}

// Pass advances time by d, and calls ring with the message of each timer that fires.
func (c *Context) Pass(d time.Duration, ring func(actors.Message)) {
	end := c.Time + d
	for t := c.next(); t != nil && t.at <= end; t = c.next() {
		c.timers = slices.DeleteFunc(c.timers, func(other *timer) bool { return other == t })
		c.Time = max(c.Time, t.at)
		ring(t.message)
	}
	c.Time = end
}
