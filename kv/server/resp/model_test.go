package resp

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

// The model test runs a server in virtual time, with a random mix of fast, slow, stalled and dead clients, and a store that
// stores nothing. The length of a value is in its key.

var modelSeeds = flag.Int("model-seeds", 10, "number of seeds of the model test")

// storeTime is how long the store of the model takes for a call.
const storeTime = time.Millisecond

// zeros is longer than every value of the model.
var zeros = sync.OnceValue(func() []byte { return make([]byte, 4<<20) })

// A modelStore answers calls as a router does: it keeps the order of each stream, and asks for memory if a reply is too long.
type modelStore struct {
	nodes wire.ClusterMap
	delay time.Duration

	mu      sync.Mutex
	last    map[uint64]chan struct{}             // by stream; closed when its latest calls are done
	resumed map[*router.Call]chan []*router.Call // the calls that wait for their caller; a series receives its earlier calls
}

func newModelStore() *modelStore {
	return &modelStore{nodes: newFake().nodes, delay: storeTime, last: map[uint64]chan struct{}{}, resumed: map[*router.Call]chan []*router.Call{}}
}

func (m *modelStore) Map() wire.ClusterMap { return m.nodes }

func (m *modelStore) Unblock(*router.Call) {}

func (m *modelStore) Submit(calls []*router.Call) {
	calls, done := slices.Clone(calls), make(chan struct{})
	m.mu.Lock()
	earlier := m.last[calls[0].Stream]
	m.last[calls[0].Stream] = done
	m.mu.Unlock()
	go func() {
		defer close(done)
		time.Sleep(m.delay)
		if earlier != nil {
			<-earlier
		}
		for _, c := range calls {
			m.run(c)
		}
	}()
}

func (m *modelStore) run(c *router.Call) {
	results, bytes := make([]store.Result, len(c.Ops)), 0
	for i, op := range c.Ops {
		if op.Kind == store.Get {
			var size int
			_, _ = fmt.Sscan(string(op.Key), &size)
			results[i], bytes = store.Result{Value: zeros()[:size], Version: 1}, bytes+size
		}
		results[i].Code = store.OK
	}
	outgrowsSeries := c.Series && bytes > max(c.ReplyBytes, store.MaxValueBytes)
	if c.NeedsRoom != nil && (c.Unreserved || outgrowsSeries || bytes > c.ReplyBytes+c.SpareBytes()/16) {
		resumed := make(chan []*router.Call, 1)
		m.mu.Lock()
		m.resumed[c] = resumed
		m.mu.Unlock()
		if c.Series && !c.Ops[0].IsWrite() {
			c.NeedsDivision()
		} else {
			c.NeedsRoom(max(bytes, c.ReplyBytes))
		}
		if earlier := <-resumed; earlier != nil {
			m.runDivided(c, earlier)
			return
		}
	}
	if c.Err == nil {
		c.Results = results
	}
	c.Done(c)
}

func (m *modelStore) runDivided(c *router.Call, earlier []*router.Call) {
	c.Series, c.ReplyBytes, c.Ops = false, c.ReplyBytes/len(c.Ops), c.Ops[len(earlier):]
	for _, single := range earlier {
		single.SpareBytes, single.ReplyBytes = c.SpareBytes, c.ReplyBytes
		m.run(single)
	}
	m.run(c)
}

func (m *modelStore) divide(c *router.Call, earlier []*router.Call) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.resumed[c] <- earlier
	delete(m.resumed, c)
}

func (m *modelStore) resume(c *router.Call, replyBytes int, err *router.Error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c.ReplyBytes = replyBytes
	if err != nil {
		c.Err = err
	}
	close(m.resumed[c])
	delete(m.resumed, c)
}

// A modelSocket is the server's end of a connection without buffers, which knows whether its client is trying to send.
type modelSocket struct {
	net.Conn
	client *modelClient
}

func (s modelSocket) HasInput() bool {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	return s.client.sending
}

type modelClient struct {
	net.Conn
	replies *bufio.Reader

	mu      sync.Mutex
	sending bool
}

func (c *modelClient) send(b []byte) error {
	set := func(sending bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.sending = sending
	}
	set(true)
	defer set(false)
	const pieceBytes, pieceTime = 64 << 10, 100 * time.Microsecond // so that long commands arrive side by side
	for piece := range slices.Chunk(b, pieceBytes) {
		if _, err := c.Write(piece); err != nil {
			return err
		}
		time.Sleep(pieceTime)
	}
	return nil
}

// A job is what a client sends at once.
type job struct {
	name       string
	commands   []byte
	replyBytes int // of all replies
	bytes      int // about the most memory that it can hold
}

func setJob(size int) job {
	return job{fmt.Sprint("SET of ", size), []byte(servertest.Encode("SET", "k", string(zeros()[:size]))), len("+OK\r\n"), size}
}

func getsJob(count, size int) job {
	replyBytes := count * (len(fmt.Sprintf("$%d\r\n\r\n", size)) + size)
	return job{fmt.Sprint(count, " GETs of ", size), []byte(strings.Repeat(servertest.Encode("GET", fmt.Sprint(size)), count)),
		replyBytes, replyBytes + 2*count*requestBytes}
}

func multiJob(count, size int) job {
	commands := "MULTI\r\n" + strings.Repeat(string(setJob(size).commands), count) + "EXEC\r\n"
	replyBytes := len(fmt.Sprintf("+OK\r\n*%d\r\n", count)) + count*len("+QUEUED\r\n+OK\r\n")
	return job{fmt.Sprint("MULTI of ", count, " SETs of ", size), []byte(commands), replyBytes, count * (size + 2*requestBytes)}
}

// then returns a pipeline of two jobs.
func (j job) then(next job) job {
	return job{j.name + ", then " + next.name, slices.Concat(j.commands, next.commands), j.replyBytes + next.replyBytes, j.bytes + next.bytes}
}

// drawJob returns a job with commands of at most some bytes, and with replies that may be half as long again.
func drawJob(r *rand.Rand, most int) job {
	size := most>>r.IntN(4) - r.IntN(most/16)
	count := 2 + r.IntN(30)
	switch r.IntN(6) {
	case 0:
		return setJob(size)
	case 1:
		return getsJob(1, size*3/2) // an element from a node with a larger budget
	case 2:
		return getsJob(count, size/count)
	case 3:
		return multiJob(count, max(size/count-requestBytes, 1))
	case 4:
		return getsJob(1, size/2).then(setJob(size / 2))
	}
	return getsJob(2, size/4).then(multiJob(count, size/2/count))
}

// A model is one run.
type model struct {
	*testing.T
	server  *Server
	clients []*modelClient
	running sync.WaitGroup
}

func newModel(t *testing.T) *model {
	backend := newModelStore()
	return &model{T: t, server: New(Config{Store: backend, MemoryBudget: tinyBudget, resume: backend.resume, divide: backend.divide})}
}

func (m *model) connect() *modelClient {
	near, far := net.Pipe()
	c := &modelClient{Conn: near, replies: bufio.NewReader(near)}
	m.server.accept(modelSocket{far, c}, redisPort)
	m.clients = append(m.clients, c)
	return c
}

// finish ends all clients, and checks that all memory returns.
func (m *model) finish() {
	for _, c := range m.clients {
		_ = c.Close()
	}
	m.running.Wait()
	mustRestore(m.T, m.server)
	for _, tally := range m.server.Waits() {
		if tally.Waiting != 0 {
			m.Errorf("the waits are %+v", m.server.Waits())
		}
	}
}

// do runs a job as fast as the server allows, and returns how long that has taken.
func (m *model) do(c *modelClient, j job) time.Duration {
	began, sent := time.Now(), make(chan error, 1)
	go func() { sent <- c.send(j.commands) }()
	_ = c.SetDeadline(began.Add(time.Minute))
	if first, _ := c.replies.Peek(1); string(first) == "-" {
		line, _ := c.replies.ReadString('\n')
		m.Errorf("%s gets %s", j.name, line)
	}
	if _, err := c.replies.Discard(j.replyBytes); err != nil || <-sent != nil || c.replies.Buffered() > 0 {
		m.Errorf("%s fails after %v: %v", j.name, time.Since(began), err)
	}
	return time.Since(began)
}

// A conduct is how a bad client sends or reads: at once up to a point, and then a piece at a time.
type conduct struct {
	promptBytes, pieceBytes int
	pause                   time.Duration
}

// conductKinds is the number of ways to be bad.
const conductKinds = 3

// drawConduct returns a conduct of a kind that needs well over the memory timeout for some bytes.
func drawConduct(r *rand.Rand, kind, bytes int) conduct {
	c := conduct{promptBytes: r.IntN(bytes) * r.IntN(2), pause: 100 * time.Millisecond}
	switch kind {
	case 0: // slow
		c.pieceBytes = (bytes-c.promptBytes)/100 + 1
	case 1: // it trickles
		c.pieceBytes, c.pause = 1, time.Second
	} // or else it has stalled, or its host is dead
	return c
}

// follow moves some bytes with a function, until that fails.
func (c conduct) follow(bytes int, move func(from, to int) error) {
	err := move(0, c.promptBytes)
	for at := c.promptBytes; err == nil && at < bytes && c.pieceBytes > 0; at += c.pieceBytes {
		time.Sleep(c.pause)
		err = move(at, min(at+c.pieceBytes, bytes))
	}
}

// misbehave starts a client that either sends or reads a job badly.
func (m *model) misbehave(r *rand.Rand, kind int, j job) {
	c, delay := m.connect(), time.Duration(r.IntN(2)*r.IntN(1000))*time.Millisecond
	sending, reading := conduct{promptBytes: len(j.commands)}, conduct{promptBytes: j.replyBytes}
	if r.IntN(len(j.commands)+j.replyBytes) < len(j.commands) {
		sending = drawConduct(r, kind, len(j.commands))
	} else {
		reading = drawConduct(r, kind, j.replyBytes)
	}
	m.running.Go(func() {
		time.Sleep(delay)
		sending.follow(len(j.commands), func(from, to int) error { return c.send(j.commands[from:to]) })
	})
	m.running.Go(func() {
		reading.follow(j.replyBytes, func(from, to int) error {
			_, err := io.CopyN(io.Discard, c, int64(to-from))
			return err
		})
	})
}

// work runs fast clients for a while, and returns the longest time that a job has taken.
func (m *model) work(r *rand.Rand, clients, most int) (longest time.Duration) {
	var all sync.WaitGroup
	var mu sync.Mutex
	for range clients {
		c, r := m.connect(), rand.New(rand.NewPCG(r.Uint64(), 0))
		all.Go(func() {
			for range 4 {
				time.Sleep(time.Duration(r.IntN(3)) * time.Second)
				took := m.do(c, drawJob(r, most))
				mu.Lock()
				longest = max(longest, took)
				mu.Unlock()
			}
		})
	}
	all.Wait()
	return longest
}

func runModel(t *testing.T, run func(m *model, r *rand.Rand)) {
	for seed := range uint64(*modelSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newModel(t)
				defer m.finish()
				run(m, rand.New(rand.NewPCG(seed, 0)))
			})
		})
	}
}

// promptTime is more than any job of the model takes by itself.
const promptTime = 100 * storeTime

func TestBadClientsDelayNobodyWhileMemoryIsFree(t *testing.T) {
	runModel(t, func(m *model, r *rand.Rand) {
		limit := int(m.server.memory.pool.pendingLimit())
		for bytesLeft := limit / 2; bytesLeft > limit/16; {
			j := drawJob(r, bytesLeft/2)
			m.misbehave(r, r.IntN(conductKinds), j)
			bytesLeft -= j.bytes
		}
		for range 3 { // what is only announced takes no memory
			c := m.connect()
			_ = c.send(setJob(m.server.memory.Command).commands[:1000])
		}
		if took, closed := m.work(r, 3, limit/8), m.server.Stats().ClosedStalled; took > promptTime || closed > 0 {
			m.Errorf("a job has taken %v, and %d connections were closed", took, closed)
		}
	})
}

func TestBadClientsAreClosedWhenMemoryIsShort(t *testing.T) {
	runModel(t, func(m *model, r *rand.Rand) {
		memory := &m.server.memory
		kinds := r.Perm(conductKinds)[:1+r.IntN(2)] // closing the clients of one kind must not make up for another kind
		for bytesLeft := 2 * memory.Pool; bytesLeft > 0; {
			j := drawJob(r, memory.Command>>r.IntN(2))
			m.misbehave(r, kinds[r.IntN(len(kinds))], j)
			bytesLeft -= j.bytes
		}
		if took := m.work(r, 3, memory.Command*9/10); took > 5*m.server.config.MemoryTimeout {
			m.Errorf("a job has taken %v", took)
		}
	})
}

func TestFastClientsAreNeverClosedAndAlwaysFinish(t *testing.T) {
	runModel(t, func(m *model, r *rand.Rand) {
		const writes = 20
		most := m.server.memory.Command * 9 / 10
		var together sync.WaitGroup
		for range 4 {
			c, j := m.connect(), multiJob(writes, (most-r.IntN(most/2))/writes)
			together.Go(func() { m.do(c, j) })
		}
		began := time.Now()
		together.Wait()
		took := time.Since(began)
		took = max(took, m.work(r, 2+r.IntN(6), most))
		if closed := m.server.Stats().ClosedStalled; took > 10*promptTime || closed > 0 {
			m.Errorf("a job has taken %v, and %d connections were closed", took, closed)
		}
	})
}

// Each client is in the middle of a command or transaction, and waits for memory or for the reply to an earlier command.
func TestClientsThatWaitForASlowClusterAreNotClosed(t *testing.T) {
	runModel(t, func(m *model, r *rand.Rand) {
		m.server.config.Store.(*modelStore).delay = 2 * m.server.config.MemoryTimeout
		patient, multi := m.connect(), multiJob(4, 100_000)
		exec := len(multi.commands) - len("EXEC\r\n")
		var others sync.WaitGroup
		for range 4 {
			c, j := m.connect(), setJob(m.server.memory.Command/2+r.IntN(m.server.memory.Command/2))
			others.Go(func() {
				time.Sleep(time.Millisecond)
				m.do(c, j)
			})
		}
		m.do(patient, setJob(1).then(job{"an open MULTI", multi.commands[:exec], len("+OK\r\n") + 4*len("+QUEUED\r\n"), 0}))
		m.do(patient, job{"EXEC", multi.commands[exec:], len("*4\r\n") + 4*len("+OK\r\n"), 0})
		others.Wait()
		if closed := m.server.Stats().ClosedStalled; closed > 0 {
			m.Errorf("%d connections were closed", closed)
		}
	})
}

// The calls behind a read that waits for its client to take an earlier reply must not hold the node's window.
func TestStalledReaderHoldsNoWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t)
		defer m.finish()
		write := setJob(int(m.server.memory.window.size) / 3)
		for range 6 {
			c, j := m.connect(), getsJob(2, 200_000).then(write).then(write)
			m.running.Go(func() { _ = c.send(j.commands) })
		}
		time.Sleep(time.Second)
		window := &m.server.memory.window
		if took := m.do(m.connect(), write.then(write).then(write)); took > promptTime || window.free.Load() != window.size {
			t.Errorf("the writes have taken %v, and %d bytes of the window are free", took, window.free.Load())
		}
	})
}

func TestServerHoldsCommandsInsteadOfLongerReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t)
		defer m.finish()
		c, j := m.connect(), getsJob(3*m.server.memory.Pool/1000, 1000)
		if err := c.send(j.commands); err != nil {
			t.Fatal(err)
		}
		if held := m.server.Stats().HeldBytes; held > int64(m.server.memory.Pool/3) {
			t.Errorf("%d bytes are held for %d bytes of commands", held, len(j.commands))
		}
		j.commands = []byte("\r\n")
		m.do(c, j)
	})
}

// The transaction exceeds the pending limit, so the other clients wait for it.
func TestLongTransactionMayBeSentBeforeReadingWhileOthersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t)
		defer m.finish()
		c, j := m.connect(), multiJob(m.server.memory.Command*9/10/(requestBytes+100), 90)
		most := len(j.commands) * 9 / 10
		if err := c.send(j.commands[:most]); err != nil {
			t.Fatal(err)
		}
		other, waited := m.connect(), make(chan time.Duration)
		go func() { waited <- m.do(other, multiJob(4, 100_000)) }()
		synctest.Wait()
		if m.server.memory.pool.waiters.Load() == 0 {
			t.Error("nobody waits")
		}
		if err := c.send(j.commands[most:]); err != nil {
			t.Fatal(err)
		}
		j.commands = []byte("\r\n")
		m.do(c, j)
		<-waited
	})
}
