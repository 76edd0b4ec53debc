package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/replicas/session"
	"github.com/understudy-kv/understudy/sim/check"
)

// goWorkloadName names the workload at the peer ports, which the Redis clients of package blackbox do not use.
const goWorkloadName = "go-clients"

// A goWorkload runs list-append transactions with package client, with and without sessions, and takes backups of
// the lists with 'understudy backup'.
type goWorkload struct {
	Config
	ctx       context.Context // ends with the run
	faults    context.Context // ends when the cluster is healed
	addresses []string
	began     time.Time
	observe   func(driver.Call)
	logf      func(format string, args ...any)

	mu      sync.Mutex
	history goHistory
}

const (
	// maxStaleness is the [client.SessionConfig.MaxStaleness] of one of the sessions.
	maxStaleness = 200 * time.Millisecond
	// minGoPause keeps the Go clients from using so much CPU that the nodes starve.
	minGoPause = 20 * time.Millisecond
)

// run works until the cluster is healed, and then checks what the clients saw.
func (w *goWorkload) run() blackbox.Report {
	copying, stopCopying := context.WithCancel(w.ctx)
	defer stopCopying()
	var workers, copier sync.WaitGroup
	for i, config := range []*client.SessionConfig{nil, nil, {}, {MaxStaleness: maxStaleness}} {
		workers.Go(func() { w.work(i, config) })
	}
	copier.Go(func() { w.takeBackups(copying) })
	workers.Wait()
	w.readAll()
	defer time.AfterFunc(backupLimit, stopCopying).Stop()
	copier.Wait()
	if w.ctx.Err() != nil {
		return blackbox.Report{Violations: w.history.violations}
	}
	return w.history.check()
}

func (w *goWorkload) now() time.Duration { return time.Since(w.began) }

// update gives f exclusive access to the history.
func (w *goWorkload) update(f func(h *goHistory)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(&w.history)
}

// violate reports a violation, unless the run was canceled, which may have caused it.
func (w *goWorkload) violate(rule, format string, args ...any) {
	if w.ctx.Err() == nil {
		v := check.Violation{Check: rule, At: w.now(), Text: fmt.Sprintf(format, args...)}
		w.update(func(h *goHistory) { h.add(v) })
	}
}

// work runs one user, with a session unless config is nil. Each user has its own client, because a client that has seen
// a write may send the reads of all its sessions to the leader.
func (w *goWorkload) work(number int, config *client.SessionConfig) {
	c := dial(w.faults, w.addresses)
	if c == nil {
		return
	}
	defer c.Close()
	random := rand.New(rand.NewPCG(blackbox.SeedOf(w.Plan), uint64(number)))
	user := &session.Connection{Node: fmt.Sprint("Go client ", number+1), Session: config != nil}
	var s *client.Session
	if user.Session {
		s = c.Session(*config)
	}
	for w.faults.Err() == nil {
		var ops []listappend.Op
		w.update(func(h *goHistory) { ops = h.drawOps(random) })
		// Short timeouts let calls end in the middle of a failover.
		timeout := 50 * time.Millisecond << random.IntN(7)
		switch choice := random.IntN(10); {
		case !user.Session:
			user.Transactions = append(user.Transactions, w.transact(c, user.Node, timeout, ops))
		case choice == 0:
			s = c.Session(client.SessionConfig{MaxStaleness: config.MaxStaleness, After: s.Token()})
		case choice == 1:
			w.readFresh(s, user, config.MaxStaleness, timeout, ops[0].Key)
		default:
			user.Transactions = append(user.Transactions, w.transact(s.Client, user.Node, timeout, ops))
		}
		sleep(w.faults, time.Duration(random.Int64N(int64(2*max(w.Plan.Work.Pause, minGoPause)))))
	}
	w.update(func(h *goHistory) { h.users = append(h.users, user) })
}

// readFresh reads a list after the session's staleness limit has passed, or after Sync if the session has no limit.
func (w *goWorkload) readFresh(s *client.Session, user *session.Connection, limit, timeout time.Duration, key string) {
	var acknowledged map[string]int
	w.update(func(h *goHistory) { acknowledged = h.acknowledgedLengths() })
	ctx, cancel := context.WithTimeout(w.ctx, timeout)
	defer cancel()
	if limit > 0 {
		sleep(w.ctx, limit)
	} else if s.Sync(ctx, key) != nil {
		return
	}
	t := w.transact(s.Client, user.Node, timeout, []listappend.Op{{Key: key}})
	user.Transactions = append(user.Transactions, t)
	if problem := findMissing(t, acknowledged); problem != "" {
		w.violate(check.StalenessBounded, "despite Sync or MaxStaleness, a session's read %s\n  %v", problem, t)
	}
}

// transact sends one operation as a plain command, or several as a transaction.
func (w *goWorkload) transact(c *client.Client, name string, timeout time.Duration, ops []listappend.Op) listappend.Transaction {
	ctx, cancel := context.WithTimeout(w.ctx, timeout)
	defer cancel()
	lengths, lists := make([]*client.Result[int64], len(ops)), make([]*client.Result[[]string], len(ops))
	queue := func(b *client.Batch) error {
		for i, op := range ops {
			if op.Append != 0 {
				lengths[i] = b.RPush(op.Key, strconv.Itoa(op.Append))
			} else {
				lists[i] = b.LRange(op.Key, 0, -1)
			}
		}
		return nil
	}
	t := listappend.Transaction{Name: name, Began: w.now(), Ops: ops}
	var err error
	if len(ops) > 1 {
		err = c.Transaction(ctx, queue)
	} else {
		b := c.NewBatch()
		err = errors.Join(queue(b), b.Exec(ctx))
	}
	t.Ended = w.now()
	t.Outcome = w.record(t, err)

	t.Ops = nil
	for i, op := range ops {
		switch {
		case err != nil && op.Append == 0:
			continue
		case err != nil:
		case op.Append != 0:
			length, _ := lengths[i].Value() // its error would also be the error of the batch
			op.Length = int(length)
		default:
			words, _ := lists[i].Value()
			op.Read = elementsOf(words)
		}
		t.Ops = append(t.Ops, op)
	}
	w.update(func(h *goHistory) { h.acknowledge(t) })
	return t
}

// record adds a call to the timeline, and returns what its error means according to docs/start/guarantees.md.
func (w *goWorkload) record(t listappend.Transaction, err error) listappend.Outcome {
	call := driver.Call{Workload: goWorkloadName, Client: t.Name, Began: t.Began, Ended: t.Ended, Outcome: driver.Succeeded}
	outcome := listappend.Committed
	switch {
	case err == nil:
	case errors.Is(err, client.ErrUnavailable):
		outcome, call.Outcome, call.Error = listappend.Aborted, driver.Refused, "ErrUnavailable (Go)"
	case errors.Is(err, client.ErrUnknown) && t.Writes():
		outcome, call.Outcome, call.Error = listappend.Unknown, driver.Unknown, "ErrUnknown (Go)"
	default:
		outcome, call.Outcome = listappend.Unknown, driver.Rejected
		w.violate(driver.ErrorsDocumented, "a valid call of a Go client failed with an error that it cannot have: %v", err)
	}
	w.observe(call)
	return outcome
}

// readAll reads every list from the healed cluster.
func (w *goWorkload) readAll() {
	ctx, cancel := context.WithTimeout(w.ctx, healLimit)
	defer cancel()
	c := dial(ctx, w.addresses)
	if c != nil {
		defer c.Close()
	}
	var reads []listappend.Op
	w.update(func(h *goHistory) { reads = h.readsOfAll() })
	for ; ctx.Err() == nil; sleep(ctx, observeEvery) {
		if t := w.transact(c, "the last Go client", healLimit, reads); t.Outcome == listappend.Committed {
			w.update(func(h *goHistory) { h.final = []listappend.Transaction{t} })
			return
		}
	}
	w.violate(driver.ServiceResumes, "a Go client could not read its lists after %v without faults", healLimit)
}
