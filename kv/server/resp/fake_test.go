package resp

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A fake is an in-memory cluster. It has a real store for each partition, and runs calls in the order of their
// submission.
type fake struct {
	mu     sync.Mutex
	nodes  wire.ClusterMap
	stores []*store.Store
	stamp  uint64
	parked []*router.Call // blocked calls, which never time out

	// verdict, if set, is called before each call runs. If it returns an error, the call fails with that error.
	verdict func(*router.Call) error
	// late, if set, receives the calls that have run. It must call their Done functions, and may delay or reorder them.
	late func(done []*router.Call)
	// batches counts the operations of each Submit.
	batches []int
}

func newFake() *fake { return newFakeAt(store.Level) }

func newFakeAt(level uint64) *fake {
	f := &fake{nodes: testMap(), stamp: 1}
	f.nodes.Level = level
	for range f.nodes.Owners {
		state := store.New()
		state.Apply(f.stamp, store.RaiseCommand(level))
		f.stores = append(f.stores, state)
	}
	return f
}

// testMap has three nodes and four partitions; node 1 leads the first two.
func testMap() wire.ClusterMap {
	return wire.ClusterMap{
		Map: ring.Map{
			Cluster: 7,
			Epoch:   3,
			Members: []ring.Member{
				{ID: 1, Address: "10.0.0.1:17000", Redis: "10.0.0.1:7000"},
				{ID: 2, Address: "10.0.0.2:17000", Redis: "10.0.0.2:7000"},
				{ID: 3, Address: "10.0.0.3:17000", Redis: "10.0.0.3:7000"},
			},
			Owners: [][]ring.NodeID{{1, 2, 3}, {1, 2, 3}, {2, 3, 1}, {3, 1, 2}},
		},
		Leaders: []ring.NodeID{1, 1, 2, 3},
	}
}

func (f *fake) Map() wire.ClusterMap {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.nodes
}

func (f *fake) Submit(calls []*router.Call) {
	f.mu.Lock()
	ops := 0
	for _, c := range calls {
		f.run(c)
		ops += len(c.Ops)
	}
	f.batches = append(f.batches, ops)
	late := f.late
	calls = f.park(calls)
	f.mu.Unlock()
	if late != nil {
		late(calls)
		return
	}
	finish(calls)
}

// park retries the blocked calls, adds the new calls that have to block, and returns all calls that have finished.
func (f *fake) park(calls []*router.Call) (done []*router.Call) {
	waits := func(c *router.Call) bool { return c.Block && c.Err == nil && c.Results[0].Code == store.Absent }
	f.parked = slices.DeleteFunc(f.parked, func(c *router.Call) bool {
		f.run(c)
		if !waits(c) {
			done = append(done, c)
		}
		return !waits(c)
	})
	for _, c := range calls {
		if waits(c) {
			f.parked = append(f.parked, c)
			c.Parked()
		} else {
			done = append(done, c)
		}
	}
	return done
}

func (f *fake) Unblock(c *router.Call) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := slices.Index(f.parked, c); i >= 0 {
		f.parked = slices.Delete(f.parked, i, i+1)
		c.Done(c)
	}
}

func finish(calls []*router.Call) {
	for _, c := range calls {
		c.Done(c)
	}
}

// run executes a call as a cluster would, and sets its results or its error.
func (f *fake) run(c *router.Call) {
	c.Results, c.Err = nil, nil
	if f.verdict != nil {
		if c.Err = f.verdict(c); c.Err != nil {
			return
		}
	}
	command := store.Command{Ops: c.Ops, Large: true, Scripts: store.ScriptTexts(c.Ops, true)}
	if command.Level() > f.nodes.Level {
		c.Err = &router.Error{Code: router.Unavailable, Err: router.ErrNotUpgraded}
		return
	}
	var reply []byte
	if p := f.partitionOf(c); p != router.Everywhere {
		reply = f.apply(p, command)
	} else if kvRefusal(command) == nil {
		program := store.NewProgram(len(f.stores), f, func(int) {})
		program.BeginCall(&command, f.stamp)
		program.RunPart(c.Ops)
		reply = program.EndCall(len(c.Ops), true)
	}
	decoded, err := store.DecodeReply(reply)
	if err != nil || decoded.Verdict != store.Applied {
		c.Err = &router.Error{Code: router.Invalid, Op: "call", Err: kvRefusal(command)}
		return
	}
	c.Results = decoded.Results
}

func kvRefusal(c store.Command) error {
	c.Session = store.Session{ID: 1, Serial: 1}
	return c.Validate()
}

func (f *fake) partitionOf(c *router.Call) int {
	if c.Ops[0].Keyless() || c.Partition == router.Everywhere {
		return c.Partition
	}
	p := f.nodes.Locate(c.Ops[0].Key)
	for i := range c.Ops {
		for key := range c.Ops[i].Keys() {
			if f.nodes.Locate(key) != p {
				return router.Everywhere
			}
		}
	}
	return p
}

func (f *fake) apply(partition int, command store.Command) (reply []byte) {
	f.stamp++
	if !command.IsWrite() {
		return f.stores[partition].Read(command.AppendTo(nil))
	}
	command.Session = store.Session{ID: 1, Serial: f.stamp, Acked: f.stamp - 1}
	return f.stores[partition].Apply(f.stamp, command.AppendTo(nil))
}

// Run implements [store.Participants]. Without rounds, nothing is undone and no value moves between partitions.
func (f *fake) Run(partition int, o *store.Op, _ store.Need) store.Result {
	reply, err := store.DecodeReply(f.apply(partition, store.Command{Ops: []store.Op{*o}, Large: true}))
	if err != nil || reply.Verdict != store.Applied {
		return store.Result{Code: store.Internal}
	}
	return reply.Results[0]
}

// shuffled finishes calls in random order, on another goroutine.
func shuffled(calls []*router.Call) {
	go func() {
		for _, i := range rand.Perm(len(calls)) {
			calls[i].Done(calls[i])
		}
	}()
}

// start serves a fake on loopback as node 1 and returns the address.
func start(t testing.TB, c Config) (*Server, string) {
	t.Helper()
	c.Self = 1
	if c.Store == nil {
		c.Store = newFake()
	}
	l, err := socket.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(c)
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(l) }()
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if err := <-ended; err != ErrClosed {
			t.Errorf("Serve returned %v", err)
		}
	})
	return s, l.Addr().String()
}

func (f *fake) batchesSoFar() []int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]int(nil), f.batches...)
}

func (f *fake) opsSoFar() (total int) {
	for _, calls := range f.batchesSoFar() {
		total += calls
	}
	return total
}

// waitForBatches waits until count batches have been submitted.
func (f *fake) waitForBatches(t *testing.T, count int) {
	t.Helper()
	for range 10_000 {
		if len(f.batchesSoFar()) >= count {
			return
		}
		time.Sleep(time.Millisecond)
	}
	t.Fatalf("only %d batches", len(f.batchesSoFar()))
}

// holding returns a function for fake.late that delays all calls until release is closed.
func holding(release chan struct{}) func([]*router.Call) {
	return func(calls []*router.Call) {
		go func() {
			<-release
			finish(calls)
		}()
	}
}
