package importer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A follower copies one shard: its snapshot first, and then its stream of commands.
type follower struct {
	*Importer
	shard     *shard
	number    int // of the shard
	libraries libraryTexts
	link      *link
	control   control
	writer    *writer
	deadlines *deadlineTable
	repairs   repairs
	// lacksKeepTTL is set for a server before Redis 6.
	lacksKeepTTL bool
	// firstRole is the role of the source before the follower connected.
	firstRole role

	position           int64 // the offset up to which the stream has been applied
	commands, recopied int64
	lastWrite          time.Time
	lastWriteEnd       int64 // the offset after the last write that is not an expiry
	stillWritten       bool
	switchingOver      atomic.Bool
	// After a switch-over, master is the server whose data the cluster has. rival, unless nil, explains why another
	// server may have replaced it.
	master role
	rival  error

	// The monitor and Progress share these. See monitor.go.
	mu                   sync.Mutex
	ahead                []sample // the samples whose offsets are beyond position
	sampledAt, settledAt time.Time
	monitorErr           error
	masterLinkDown       bool
	shown                Lag
	shownWrite           time.Time
	following            bool
}

func (im *Importer) newFollower(s *shard, number, shards int) *follower {
	return &follower{
		Importer: im, shard: s, number: number, control: control{shard: s}, writer: im.newWriter(shards), deadlines: newDeadlineTable(),
		repairs: repairs{waiting: map[dbKey]struct{}{}, fetched: map[dbKey]struct{}{}},
	}
}

// connect checks that the shard's offset can be measured, and asks for a snapshot.
func (f *follower) connect(ctx context.Context) error {
	f.settledAt = time.Now()
	timeout := min(f.options.Timeout, dialTimeout)
	err := persist(ctx, timeout, func() error {
		return f.control.use(ctx, func(c *conn) (err error) {
			if f.firstRole, err = askRole(c); err == nil && f.firstRole.offset < 0 {
				return &refusal{"INFO", "no replication offset"}
			}
			return err
		})
	})
	if err != nil {
		return err
	}
	if f.options.Cluster != nil {
		f.reportEarlyDoubts(ctx)
	}
	return persist(ctx, timeout, func() (err error) {
		f.link, err = openLink(ctx, f.shard, f.firstRole.offset)
		return err
	})
}

// reportEarlyDoubts warns at the start about problems that would make the import fail at its end, so that the operator
// does not learn of them only after the switch-over.
func (f *follower) reportEarlyDoubts(ctx context.Context) {
	master, err := f.shard.currentMaster(ctx, f.firstRole)
	if err == nil {
		err = f.shard.findRival(ctx, master)
	}
	switch {
	case ctx.Err() != nil:
	case err != nil:
		f.notify("Unless this changes, the import will fail at its end: %v. Consider importing from the master.", err)
	case master.hasBacklog && len(master.replicas) == 0 && f.shard.slots == nil:
		f.notify("%v has no replica, but has taken part in replication before, perhaps only with an earlier import or --check. "+
			"If another server has replaced it as the master, import from that server instead.", master.server)
	}
}

func (f *follower) loadSnapshot(ctx context.Context, onlyShard bool) error {
	r, size, err := f.link.snapshot()
	if err != nil {
		return err
	}
	if !onlyShard {
		size = -1
	}
	f.enter(Loading, size)
	in := bufio.NewReaderSize(countingReader{r, &f.read}, readBufferBytes)
	l := f.newLoader(f.writer)
	l.visit = func(it *rdb.Item) bool {
		if !f.shard.owns(it.Key) {
			f.tally.omit("key in a slot that its master does not serve", it.DB, it.Key)
			return false
		}
		if fields := fieldDeadlines(it.Value.Collection); f.writer != nil && (it.ExpiresAt != 0 || fields != span{}) {
			f.deadlines.set(dbKey{it.DB, string(it.Key)}, it.ExpiresAt, fields)
		}
		return true
	}
	if _, err = l.readRDB(ctx, in); err == nil {
		_, err = io.Copy(io.Discard, in) // up to the end of the transfer
	}
	if _, broken := errors.AsType[*rdb.Error](err); broken {
		return fmt.Errorf("cannot read the snapshot of %v %w; if Redis has closed the connection, its log names the cause, "+
			"which is often its client-output-buffer-limit for replicas", f.shard.source, err)
	}
	f.link.db, _ = strconv.Atoi(l.aux["repl-stream-db"]) // a replica does not begin its stream with SELECT
	f.link.db = max(f.link.db, 0)
	major, _, _ := strings.Cut(l.aux["redis-ver"], ".")
	f.lacksKeepTTL = major == "4" || major == "5"
	if err != nil {
		return err
	}
	f.libraries = l.libraries
	return f.copyLibraries(ctx)
}

func (f *follower) copyLibraries(ctx context.Context) error {
	f.copier.note(f.number, f.libraries)
	return f.copier.update(ctx)
}

// applyFunctionCommands copies the libraries that some units have changed.
func (f *follower) applyFunctionCommands(ctx context.Context, units []unit) error {
	hasChanged := false
	for c := range commandsOf(units) {
		if !c.is("function") {
			continue
		}
		hasChanged = true
		if err := f.libraries.apply(c); err != nil {
			f.tally.omit("replicated change of function libraries: "+err.Error(), 0, c.args[0])
		}
	}
	if !hasChanged {
		return nil
	}
	return f.copyLibraries(ctx)
}

const pollInterval = 20 * time.Millisecond

// follow applies the stream until drain is closed, and then switches over.
func (f *follower) follow(ctx, interrupt context.Context, drain <-chan struct{}) error {
	f.tally.update(func(r *Report) { r.Started = true })
	f.writer.written = new(atomic.Int64) // keys that are copied again do not count as written
	f.position, f.lastWrite = f.link.received, time.Now()
	f.link.applied.Store(f.position)
	go f.link.receive(ctx, f.options.Timeout, f.notify)
	_, _ = f.sample(ctx, false) // so that the first lag is known; the monitor reports a failure
	err := f.applyUntil(ctx, func() bool {
		select {
		case <-drain:
			return true
		default:
			return false
		}
	})
	if err != nil {
		return err
	}
	return f.switchOver(ctx, interrupt)
}

// applyUntil applies the stream until done, which it calls after each step, reports true.
func (f *follower) applyUntil(ctx context.Context, done func() bool) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		if err := f.step(ctx); err != nil || done() {
			return err
		}
		select {
		case <-f.link.ready:
		case <-tick.C:
		case <-ctx.Done():
			return ErrInterrupted
		}
	}
}

// step applies the commands that have arrived, and copies stale keys again.
func (f *follower) step(ctx context.Context) error {
	units, last := f.link.take()
	for len(units) > 0 {
		// A fetched key must be written exactly where the stream reaches the offset of its copy.
		n := len(units)
		if len(f.repairs.copies) > 0 {
			if i := slices.IndexFunc(units, func(u unit) bool { return u.end >= f.repairs.copies[0].offset }); i >= 0 {
				n = i + 1
			}
		}
		if err := f.applyAndRecord(ctx, units[:n]); err != nil {
			return err
		}
		units = units[n:]
	}
	if last != nil {
		return fmt.Errorf("cannot follow %v any further: %w", f.shard.source, last)
	}
	if err := f.fetchStale(ctx); err != nil {
		return err
	}
	if err := f.writeCopies(); err != nil {
		return err
	}
	f.deadlines.settle(f.tally.clusterTime(f.publish()))
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.monitorErr
}

func (f *follower) applyAndRecord(ctx context.Context, units []unit) error {
	if err := f.findKeys(ctx, units); err != nil {
		return err
	}
	if err := f.options.Selection.narrow(units); err != nil {
		return err
	}
	for c := range commandsOf(units) {
		if slices.ContainsFunc(c.keys, func(k dbKey) bool { return f.tally.isTooLong(len(k.name)) }) {
			c.failed, c.ops = true, nil
		}
		f.deadlines.probeFields(c)
	}
	if err := f.apply(units); err != nil {
		return err
	}
	now := time.Now()
	if err := f.applyFunctionCommands(ctx, units); err != nil {
		return err
	}
	for _, u := range units {
		for i := range u.commands {
			c := &u.commands[i]
			if c.failed && c.isKeyless() {
				return errors.New("the source has swapped one of its databases with a database above 15, which the cluster does not have")
			}
			if !f.deadlines.isExpiry(c, f.tally.clusterTime(now)) || slices.ContainsFunc(c.keys, f.repairs.isStale) {
				f.lastWrite, f.lastWriteEnd = now, u.end
			}
			f.record(c, f.tally.clusterTime(now))
		}
		f.position = u.end
		f.commands += int64(len(u.commands))
	}
	if err := f.writeCopies(); err != nil {
		return err
	}
	f.link.applied.Store(f.position)
	return nil
}

// apply runs units in the cluster, each of them atomically, and marks the commands that fail. If every unit stays
// within a partition, the partitions work in parallel. Otherwise all units form one transaction across partitions.
//
// The partition count may be outdated or changing. That costs only speed: groups share no key under any count, and the
// router sends each group to wherever its keys are.
func (f *follower) apply(units []unit) error {
	layout := f.options.Cluster.Map().Placement()
	groups := map[int][]unit{}
	ownsAllKeys := f.shard.slots == nil && f.options.Selection.isEverything()
	for i, u := range units {
		if !ownsAllKeys && slices.ContainsFunc(u.commands, func(c command) bool { return c.isKeyless() }) {
			return f.applyAroundFlush(units[:i], u, units[i+1:])
		}
		if p, some := u.partition(&layout); some {
			groups[p] = append(groups[p], u)
		}
	}
	if groups[router.Everywhere] != nil {
		groups = map[int][]unit{router.Everywhere: units}
	}
	return f.transact(groups)
}

// partition returns the partition of all operations of u, or [router.Everywhere]. It reports false if there are none.
func (u unit) partition(layout *ring.Layout) (p int, some bool) {
	for i := range u.commands {
		c := &u.commands[i]
		if c.ops == nil {
			continue
		}
		if c.isKeyless() {
			return router.Everywhere, true
		}
		for _, k := range c.keys {
			of := layout.Locate([]byte(k.name))
			if some && of != p {
				return router.Everywhere, true
			}
			p, some = of, true
		}
	}
	return p, some
}

// transact runs each group of units as a transaction in its partition. A group that exceeds a limit is halved.
func (f *follower) transact(groups map[int][]unit) error {
	var calls []*router.Call
	for p, units := range groups {
		ops := []store.Op{{Kind: store.Begin}}
		for c := range commandsOf(units) {
			ops = append(ops, c.ops...)
		}
		if len(ops) == 1 {
			continue
		}
		ops[0].Key = ops[1].Key
		call := &router.Call{Ops: ops, Partition: p}
		if command := (store.Command{Ops: ops, Large: true, Session: store.Session{ID: 1, Serial: 1}}); command.Validate() == nil {
			calls = append(calls, call)
		} else if err := f.halve(p, units); err != nil {
			return err
		}
	}
	if err := f.run(calls...); err != nil {
		return err
	}
	for _, call := range calls {
		for _, r := range call.Results {
			if err := lackOfSpace(r); err != nil {
				return err
			}
		}
		if call.Results[0].Code != store.OK {
			if err := f.halve(call.Partition, groups[call.Partition]); err != nil {
				return err
			}
			continue
		}
		results := call.Results[1:]
		for c := range commandsOf(groups[call.Partition]) {
			c.results, results = results[:len(c.ops)], results[len(c.ops):]
			c.failed = c.failed || slices.ContainsFunc(c.results, c.isFailure)
		}
	}
	return nil
}

// halve splits units that were too large for one transaction, and runs each half as a transaction. If a single unit is
// too large, its commands fail, so that their keys are copied again.
func (f *follower) halve(partition int, units []unit) error {
	if half := len(units) / 2; half > 0 {
		if err := f.transact(map[int][]unit{partition: units[:half]}); err != nil {
			return err
		}
		return f.transact(map[int][]unit{partition: units[half:]})
	}
	for c := range commandsOf(units) {
		if c.isKeyless() {
			return errors.New("the source has flushed or swapped databases in a transaction that exceeds the cluster's limits")
		}
		c.failed = true
	}
	return nil
}

func commandsOf(units []unit) iter.Seq[*command] {
	return func(yield func(*command) bool) {
		for _, u := range units {
			for i := range u.commands {
				if !yield(&u.commands[i]) {
					return
				}
			}
		}
	}
}

// applyAroundFlush handles a command on whole databases that must leave some keys unchanged: the keys of the other
// masters of a Redis Cluster, and the keys that are not selected.
func (f *follower) applyAroundFlush(before []unit, u unit, after []unit) error {
	i := slices.IndexFunc(u.commands, func(c command) bool { return c.isKeyless() })
	if err := f.apply(append(slices.Clip(before), unit{commands: u.commands[:i]})); err != nil {
		return err
	}
	for _, op := range u.commands[i].ops {
		var err error
		switch {
		case op.Kind == store.Clear && op.OnlyDB:
			err = f.deleteSelected(f.shard.slots, []int{int(op.DB)})
		case op.Kind == store.Clear:
			err = f.deleteSelected(f.shard.slots, allDatabases())
		case f.shard.slots != nil:
			err = errors.New("one master of the cluster has swapped two databases, which cannot be repeated for its keys alone")
		default: // a swap of two databases that are both selected completely
			err = f.transact(map[int][]unit{router.Everywhere: {{commands: u.commands[i : i+1]}}})
		}
		if err != nil {
			return err
		}
	}
	return f.apply(append([]unit{{commands: u.commands[i+1:]}}, after...))
}
