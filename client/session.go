package client

import (
	"context"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// A SessionConfig holds the options of a [Session].
//
// The zero value starts a session that has seen nothing. Its reads may miss even a write that the same client has just
// made. Set AfterOwnWrites to prevent that.
type SessionConfig struct {
	// MaxStaleness, if positive, limits how old a read may be: it returns every write that was acknowledged to any
	// client more than this long before the call. The price is that reads fail once their partition has had no leader
	// for this long. The limit does not depend on the nodes' clocks.
	MaxStaleness time.Duration
	// After is the [Session.Token] of a session to continue, or empty. It may come from an untrusted source such as a
	// cookie. If it is not a token of this cluster, every command of the session fails with [ErrToken].
	After string
	// AfterOwnWrites makes the session see every write that was acknowledged to its client, or to any session of that
	// client, before the session was created. The session's token covers those writes too. It can be combined with After.
	//
	// As after a write in the session itself, a read needs its partition's leader until the replicas have caught up.
	AfterOwnWrites bool
}

// A Session has all methods of [Client], but any replica may answer its reads. It prefers the quickest replicas, or
// those in [Config.Zone], and can continue to read while a partition has no leader.
//
// Its commands are sequentially consistent instead of linearizable. A session reads its own writes and never goes back
// in time, across all partitions. Once it has seen a write, it also sees everything that the writer had written or read
// before. But it may miss recent writes from outside the session, even from its own client. Use [Session.Sync] or the
// options of [SessionConfig] where that matters.
//
// A session is cheap and safe for concurrent use. Commands that overlap in time are not ordered. Use one session for
// each user or task: a session that has just written often has to read from leaders.
type Session struct {
	// Client runs commands in the session. Its Close does nothing, because the connections belong to the parent.
	*Client
}

// Session returns a new session that shares the connections of c. It needs no closing. Until the cluster has reached
// feature level 5, its reads are linearizable and go to leaders.
func (c *Client) Session(config SessionConfig) *Session {
	if config.AfterOwnWrites {
		config.After = c.router.TokenAfterWrites(config.After)
	}
	view := *c
	view.session = router.NewSession(router.SessionConfig{MaxStaleness: config.MaxStaleness, After: config.After})
	return &Session{&view}
}

// Token returns a short URL-safe string that stands for everything the session has written and read. A session that
// starts with it in [SessionConfig.After], in any process, sees nothing older. Tokens do not expire and hold no secret.
func (s *Session) Token() string { return s.session.Token() }

// Sync makes the session see every write that was acknowledged before the call, in the partitions of the given keys, or
// in all partitions if there are no keys. It needs the leaders of those partitions.
func (s *Session) Sync(ctx context.Context, keys ...string) error {
	c, t := s.startTrace(ctx, "SYNC")
	return t.end(c.sync(ctx, keys))
}

func (c *Client) sync(ctx context.Context, keys []string) error {
	for moved := true; moved; {
		layout := c.Map().Placement()
		var partitions []int
		for _, key := range keys {
			partitions = append(partitions, layout.Locate([]byte(key)))
		}
		for p := 0; len(keys) == 0 && p < layout.Span(); p++ {
			partitions = append(partitions, p)
		}
		slices.Sort(partitions)
		var calls []*Call
		for _, p := range slices.Compact(partitions) {
			calls = append(calls, &Call{Ops: []store.Op{c.probeOp()}, Partition: p, Assumes: layout.Number + 1, Linearizable: true})
		}
		c.runAll(ctx, calls)
		moved = false
		for _, call := range calls {
			if call.Err != nil {
				return renamed(call.Err, "sync", "")
			}
			moved = moved || call.Results[0].Code == store.Elsewhere
		}
	}
	return nil
}

// run runs a call, in the session of c if it has one.
func (c *Client) run(ctx context.Context, call *Call) ([]store.Result, error) {
	results, err := c.router.Run(ctx, c.inSession(call))
	convertDenial(err)
	c.tracer.noteCalls(call)
	return results, err
}

func (c *Client) runAll(ctx context.Context, calls []*Call) {
	for _, call := range calls {
		c.inSession(call)
	}
	c.router.RunAll(ctx, calls)
	for _, call := range calls {
		convertDenial(call.Err)
	}
	c.tracer.noteCalls(calls...)
}

// inSession directs a call to the session and the database of c.
func (c *Client) inSession(call *Call) *Call {
	if c.database != 0 {
		call.Ops = slices.Clone(call.Ops) // the caller's operations must not be modified
		store.SetDB(call.Ops, c.database)
	}
	if c.session != nil {
		call.Session, call.Linearizable = c.session, call.Linearizable || c.linearizable
	}
	return call
}
