package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

// Errors of a [Lock], for [errors.Is].
var (
	ErrLocked   = errors.New("the lock is held by another owner")
	ErrLockLost = errors.New("the lock was lost")
	ErrUnlocked = errors.New("the lock was released")
)

var (
	errNotRenewed = fmt.Errorf("%w: it could not be renewed in time", ErrLockLost)
	errLockGone   = fmt.Errorf("%w: its key expired, or was deleted or overwritten", ErrLockLost)
	errSlowLock   = errors.New("the cluster takes more than a third of the lock's TTL to respond; use a longer TTL")
)

const (
	defaultLockTTL = 15 * time.Second
	minLockTTL     = 100 * time.Millisecond
)

// A Lock is a distributed lock that this client has acquired with [Client.Lock] or [Client.TryLock]. It is stored as a
// key with a TTL, which the client renews in the background until [Lock.Unlock]. It is safe for concurrent use.
//
// If no renewal succeeds for two thirds of the TTL, [Lock.Lost] closes. That happens before another client can acquire
// the lock, provided that clock rates differ by at most 20%, the nodes' wall clocks agree within a fifth of the TTL,
// and nobody deletes or overwrites the key. It closes at once if a renewal is denied to the client's user.
//
// No lock can stop a holder that is paused between checking the lock and writing. So protect the writes themselves:
// use [Lock.Transaction] for keys in the cluster, and send [Lock.Token] to any other system. Neither depends on clocks.
type Lock struct {
	client *Client
	name   string
	owner  []byte // the key's value, unique to this acquisition
	ttl    time.Duration
	token  uint64

	held context.Context
	end  context.CancelCauseFunc

	mu         sync.Mutex
	validUntil time.Time
	released   bool // Unlock has been called before
}

// Lock waits until it has acquired the lock with the given key, or until ctx ends. It also waits while the cluster is
// unavailable. The context does not limit how long the lock is held. The lock is not reentrant.
//
// Waiters get the lock in the order of their arrival, and a waiter that has died delays the next by up to a second.
// [Client.TryLock] and clients of earlier releases may overtake them. So may a client that has seen no waiters lately, but only
// once. Below feature level 19, there is no order.
//
// The option [TTL] sets how long the lock stays blocked after its holder has crashed. The default is 15 seconds, and
// the minimum is 100 ms. A holder keeps the lock through an outage of almost half the TTL. The option [LockValue] shows
// others who holds the lock.
//
// After an error the caller does not hold the lock, and may simply try again.
func (c *Client) Lock(ctx context.Context, key string, opts ...Option) (*Lock, error) {
	traced, t := c.startTrace(ctx, "LOCK")
	l, err := traced.lock(ctx, c, key, opts)
	return l, t.end(err)
}

// lock waits for a lock, which afterwards runs its commands on holder.
func (c *Client) lock(ctx context.Context, holder *Client, key string, opts []Option) (*Lock, error) {
	queue := c.contention.isLikely()
	for attempts := 1; ; attempts++ {
		c.tracer.noteRestart()
		l, err := c.tryLock(ctx, *holder, key, opts, queue)
		if attempts == 1 && !queue && errors.Is(err, ErrLocked) && ctx.Err() == nil && c.canQueue() {
			queue = true
			continue
		}
		queue = !errors.Is(err, ErrOverloaded) // a leader whose queues are full can still grant the lock
		// The attempt has not queued, so wait with reads, which cost no disk write.
		for taken := errors.Is(err, ErrLocked); taken && sleep(ctx, backoff(attempts)); attempts++ {
			found, _ := c.one(ctx, store.Op{Kind: store.Exists, Key: []byte(key)}) // it needs no permission for EXISTS
			taken = found.Number == 1
		}
		switch {
		case err == nil || errors.Is(err, ErrInvalid) || errors.Is(err, ErrClosed):
			return l, err
		case ctx.Err() == nil && (errors.Is(err, ErrLocked) || sleep(ctx, backoff(attempts))):
		case errors.Is(err, context.Cause(ctx)):
			return nil, err
		default:
			return nil, lockError(key, Unavailable, fmt.Errorf("%w: %w", context.Cause(ctx), errors.Unwrap(err)))
		}
	}
}

// TryLock is like [Client.Lock], but does not wait for another owner. If there is one, the error wraps [ErrLocked].
func (c *Client) TryLock(ctx context.Context, key string, opts ...Option) (*Lock, error) {
	traced, t := c.startTrace(ctx, "TRYLOCK")
	l, err := traced.tryLock(ctx, *c, key, opts, false)
	return l, t.end(err)
}

// tryLock makes one attempt. With queue, the attempt waits for its turn if the cluster supports that.
func (c *Client) tryLock(ctx context.Context, holder Client, key string, opts []Option, queue bool) (*Lock, error) {
	if err := options(opts).check("TTL", "LockValue"); err != nil {
		return nil, lockError(key, Invalid, err)
	}
	holder.linearizable = true // a replica may not know yet that the lock is lost
	carried, _ := options(opts).find("LockValue")
	l := &Lock{client: &holder, name: key, owner: newLockOwner(carried.value), ttl: defaultLockTTL}
	if o, given := options(opts).find("TTL"); given {
		l.ttl = o.ttl
	}
	if l.ttl < minLockTTL {
		return nil, lockError(key, Invalid, fmt.Errorf("the TTL is %v; the minimum for a lock is %v", l.ttl, minLockTTL))
	}
	sent, err := l.acquire(ctx, c, queue)
	if err != nil {
		return nil, err
	}
	l.held, l.end = context.WithCancelCause(c.open)
	l.validUntil = sent.Add(l.validity())
	go l.keep(sent)
	return l, nil
}

func lockError(key string, code Code, cause error) error {
	return &Error{Code: code, Op: "lock", Key: key, Err: cause}
}

// validity is how long the holder trusts the lock, counted from when it sent the write that set the TTL. The key's TTL
// starts later than that, and the remaining third allows for differences between clocks.
func (l *Lock) validity() time.Duration { return l.ttl / 3 * 2 }

// writeLock runs a write of a lock, and reports whether it has waited in the queue behind another owner.
func (c *Client) writeLock(ctx context.Context, op store.Op, queue bool) (result store.Result, hasWaited bool, err error) {
	if !queue || !c.canQueue() {
		result, err = c.one(ctx, op)
		return result, false, err
	}
	var parked atomic.Bool
	result, err = c.runOne(ctx, &Call{Ops: []store.Op{op}, Block: true, Parked: func() { parked.Store(true) }})
	return result, parked.Load(), err
}

// acquire creates the key and returns when its last write was submitted. If that was so long ago that the lock may be about
// to be lost, it renews the key first.
func (l *Lock) acquire(ctx context.Context, c *Client, queue bool) (time.Time, error) {
	condition := store.IfAbsent
	for range 4 {
		sent := time.Now()
		result, hasWaited, err := c.writeLock(ctx, l.put(condition), queue)
		switch {
		case err != nil:
			code := err.(*Error).Code
			if code == Unknown || condition == store.IfValue {
				l.abandon()
				code = Unavailable // even if the write takes effect, nobody will act as the lock's owner
			}
			if hasWaited && ctx.Err() != nil {
				return sent, lockError(l.name, code, ErrLocked)
			}
			return sent, lockError(l.name, code, errors.Unwrap(err))
		case result.Code == store.Mismatch && condition == store.IfAbsent:
			return sent, lockError(l.name, Unavailable, ErrLocked)
		case result.Code == store.Mismatch: // it has expired meanwhile
			condition = store.IfAbsent
			continue
		case condition == store.IfAbsent:
			// The version is the timestamp of the write's log entry. Timestamps only grow within a partition, even if
			// the key is deleted, and this write shares its entry with no other write.
			l.token = result.Version
		}
		if time.Since(sent) < l.validity()/2 {
			return sent, nil
		}
		condition = store.IfValue
	}
	l.abandon()
	return time.Time{}, lockError(l.name, Unavailable, errSlowLock)
}

// put writes the key with a full TTL, if it is absent or if it still belongs to this acquisition.
func (l *Lock) put(condition store.Condition) store.Op {
	return store.Op{
		Kind: store.PutExpiring, Key: []byte(l.name), Value: l.owner, TTL: roundUp(l.ttl), If: condition, Expected: l.owner,
	}
}

// deletion removes the key only if it still belongs to this acquisition.
func (l *Lock) deletion() store.Op {
	return store.Op{Kind: store.Delete, Key: []byte(l.name), If: store.IfValue, Expected: l.owner}
}

// abandon deletes the key in the background. If that fails, the key expires.
func (l *Lock) abandon() {
	l.client.releases.begin()
	call := l.client.inSession(&Call{Ops: []store.Op{l.deletion()}, Done: func(*Call) { l.client.releases.end() }})
	l.client.router.Submit([]*Call{call})
}

// keep renews the lock until it is lost or released. The expiry timer fires even if a renewal hangs.
func (l *Lock) keep(sent time.Time) {
	expiry := time.AfterFunc(time.Until(sent.Add(l.validity())), l.checkExpiry)
	defer expiry.Stop()
	begin := store.Op{Kind: store.Begin} // it needs no permission for MULTI
	renew := func(tx *Batch) error {
		tx.Expire(l.name, l.ttl)
		return nil
	}
	for sleep(l.held, time.Until(sent.Add(l.ttl/6))) {
		sent = time.Now()
		ctx, cancel := context.WithTimeout(l.held, l.ttl)
		err := l.transaction(ctx, l.client, begin, renew) // unlike a put, this works while memory or disks are full
		cancel()
		if isDenial(err) {
			l.end(fmt.Errorf("%w: its renewal was denied: %w", ErrLockLost, errors.Unwrap(err)))
		}
		if err == nil { // after an error, even an Unknown one, the old deadline stands
			l.checkExpiry()
			l.mu.Lock()
			l.validUntil = sent.Add(l.validity())
			l.mu.Unlock()
			expiry.Reset(time.Until(sent.Add(l.validity())))
		}
	}
}

// checkExpiry ends the lock if its time has passed. After a pause of the process, the holder may run before the timer.
func (l *Lock) checkExpiry() {
	l.mu.Lock()
	expired := !time.Now().Before(l.validUntil)
	l.mu.Unlock()
	if expired {
		l.end(errNotRenewed)
	}
}

// Token returns the fencing token. It is greater than the token of every earlier holder of this lock, even after the
// key has expired or was deleted, after FLUSHALL, and after failovers and restarts. Tokens are not consecutive, and
// they exceed 2^53, so do not store them as floating-point numbers.
//
// Send the token with each write to another system. That system must remember the highest token it has seen and reject
// lower ones.
func (l *Lock) Token() uint64 { return l.token }

// Lost returns a channel that is closed when the lock is no longer held, because it was lost or released.
func (l *Lock) Lost() <-chan struct{} { return l.Context().Done() }

// Context returns a context that is canceled when [Lock.Lost] closes. Use it for the work that needs the lock.
func (l *Lock) Context() context.Context {
	l.checkExpiry()
	return l.held
}

// Err returns nil while the lock is held. Afterwards it returns [ErrUnlocked], or an error that wraps [ErrLockLost] and
// gives the reason.
func (l *Lock) Err() error { return context.Cause(l.Context()) }

// Unlock stops renewing the lock and releases it. It never releases another owner's lock, and may be called again.
// If ctx has already ended, as it usually has during a shutdown, Unlock still tries for two seconds.
//
// The error wraps [ErrLockLost] if the lock was lost before. After any other error the client continues to release the
// lock in the background, unless that was denied. The lock is free at the latest when its TTL has passed.
func (l *Lock) Unlock(ctx context.Context) error {
	c, t := l.client.startTrace(ctx, "UNLOCK")
	return t.end(l.unlock(ctx, c))
}

func (l *Lock) unlock(ctx context.Context, c *Client) error {
	c.releases.begin()
	defer c.releases.end()
	l.checkExpiry()
	l.end(ErrUnlocked) // the holder must stop before anyone else can acquire the lock
	l.mu.Lock()
	again := l.released
	l.released = true
	l.mu.Unlock()

	ctx, cancel := releaseContext(ctx)
	defer cancel()
	result, err := c.one(ctx, l.deletion())
	c.contention.isKnown.Store(true)
	gone := result.Code == store.Mismatch || errors.Is(err, ErrWrongType)
	if err != nil && !gone && !isDenial(err) {
		l.abandon()
	}
	switch cause := context.Cause(l.held); {
	case cause != ErrUnlocked:
		return &Error{Code: Invalid, Op: "unlock", Key: l.name, Err: cause}
	case gone && !again:
		return &Error{Code: Invalid, Op: "unlock", Key: l.name, Err: errLockGone}
	case err != nil && !gone:
		return renamed(err, "unlock", l.name)
	}
	return nil
}

// Transaction is like [Client.Transaction], but the cluster runs the commands only if this lock is still held at that
// moment. Otherwise nothing runs, and the error wraps [ErrLockLost] or [ErrUnlocked].
func (l *Lock) Transaction(ctx context.Context, queue func(tx *Batch) error) error {
	c, t := l.client.startTrace(ctx, "TRANSACTION")
	return t.end(l.transaction(ctx, c, c.multi(), queue))
}

func (l *Lock) transaction(ctx context.Context, c *Client, begin store.Op, queue func(tx *Batch) error) error {
	commands, err := c.collect(queue)
	if err != nil {
		return err
	}
	err = c.retryConflicts(ctx, func() error { // a renewal changes the key's version
		guard, err := l.guard(ctx, c)
		if err != nil {
			return err
		}
		return c.commit(ctx, begin, commands, []store.Op{guard})
	})
	if failure, failed := err.(*Error); failed {
		failAll(commands, failure.Code, failure.Err)
	}
	return err
}

// guard returns an operation that aborts a transaction unless the key still belongs to this acquisition.
func (l *Lock) guard(ctx context.Context, c *Client) (store.Op, error) {
	if l.Err() == nil {
		switch found, err := c.one(ctx, store.Op{Kind: store.Get, Key: []byte(l.name)}); {
		case isDenial(err), err != nil && !errors.Is(err, ErrInvalid):
			return store.Op{}, renamed(err, "transaction", l.name)
		case bytes.Equal(found.Value, l.owner):
			return store.Op{Kind: store.Require, Key: []byte(l.name), Version: found.Version}, nil
		}
		l.end(errLockGone)
	}
	return store.Op{}, &Error{Code: Invalid, Op: "transaction", Key: l.name, Err: l.Err()}
}
