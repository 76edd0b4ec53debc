// Package laggards is the workload for clients that send or read slowly, or stop, beside a job queue on the same node. At first they
// hold little memory, in most runs for minutes. Then two of them fill the memory for unfinished commands, if the run has small thresholds.
package laggards

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// LaggardsHarmNobody requires that slow clients delay nobody and stay connected while memory is free. When memory is short, they
// delay others only until they are disconnected. A fast client is never disconnected (docs/reference/limits.md).
const LaggardsHarmNobody = "laggards-harm-nobody"

const (
	// slowTime is how long a node waits for a client before it may close it.
	slowTime = 2 * time.Second
	// usualTime is more than a step of a job takes in a run without faults.
	usualTime = 1500 * time.Millisecond
	// startTime is more than the first leaders hold back pops.
	startTime = 3 * time.Second
	// calmTime is the shortest time for which the laggards hold little.
	calmTime = 2 * slowTime
	// shortestPause and longestPause limit how much longer that time is in a run with long pauses.
	shortestPause, longestPause = time.Minute, 3 * time.Minute
	// hogs is how many laggards then hold much. A node may have to close one before it reads enough of the next.
	hogs = 2
	// crowdedTime is how long the jobs continue after that.
	crowdedTime = (hogs + 1) * slowTime
)

// A step is what a fast client has seen of one pipeline.
type step struct {
	name   string
	period driver.Period
	lost   bool // its connection has ended
	ok     bool
}

type workload struct {
	*driver.Workload
	options  driver.Options
	value    string
	hogsAt   time.Duration // when the hogs begin
	steps    []step
	valueKey string
}

// Run runs the workload and checks its history.
func Run(base *driver.Workload) {
	address := driver.Pick(base.Rand, base.NewClient(driver.Options{}).Nodes()).Address
	w := &workload{Workload: base, options: driver.Options{Steady: true, Address: func() string { return address }}}
	w.value, w.valueKey = strings.Repeat("v", min(w.Conditions.LargeBytes/4, 128<<10)), w.Name+":value"
	first := w.NewClient(w.options)
	_, ok := first.Insist(driver.Write("SET", w.valueKey, w.value))
	first.Disconnect()
	if !ok {
		return
	}
	w.Note(exempt.LateStart)
	w.Sleep(startTime)
	longPause := shortestPause + time.Duration(w.Rand.Int64N(int64(longestPause-shortestPause)))
	w.hogsAt = w.Now() + calmTime
	earlyHogs := 0
	switch w.Rand.IntN(4) {
	case 0: // the pauses are short
	case 1:
		w.hogsAt += longPause
		w.Spawn(w.options, w.hogEarly)
		w.Sleep(longPause + calmTime)
		earlyHogs = 1
	default:
		w.hogsAt += longPause
		w.startPausers()
	}
	if earlyHogs == 0 {
		w.startLaggards()
	}
	for range hogs - earlyHogs {
		w.Spawn(w.options, w.hog)
	}
	for range 2 {
		w.Spawn(w.options, w.work)
	}
	w.Join()
	w.Fail(w.judge()...)
	w.Require(len(w.steps) > 0, "no job has run")
}

// startLaggards starts the clients that hold almost no memory.
func (w *workload) startLaggards() {
	for range 3 {
		w.Spawn(w.options, w.announce)
	}
	w.Spawn(w.options, w.readLate)
}

// announce begins a command that would take much of the node's memory, and later sends a byte now and then.
func (w *workload) announce(c *driver.Client) {
	const bytes = 30 << 20
	if c.Connect() && c.Transmit(fmt.Appendf(nil, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n", bytes)) {
		w.Sleep(w.hogsAt - calmTime - w.Now()) // the bytes of minutes would fill the smallest memory
		w.trickle(c, w.hogsAt)
		if !staysOpen(c) {
			w.Failf(LaggardsHarmNobody, "client %s was closed although it had sent only a few bytes of its command", c.Name)
		}
	}
}

// staysOpen reports whether a connection that expects no reply is still open.
func staysOpen(c *driver.Client) bool {
	const listenTime = 10 * time.Millisecond
	if c.Conn == nil {
		return false
	}
	conn, in := c.Conn, c.In
	var err error
	c.Wait(func() {
		_ = conn.SetReadDeadline(time.Now().Add(listenTime)) // a closed connection fails the read as well
		_, err = in.Peek(1)
	})
	return errors.Is(err, os.ErrDeadlineExceeded)
}

// trickle sends single bytes of a value until a moment.
func (w *workload) trickle(c *driver.Client, until time.Duration) {
	for w.Now() < until && !w.Canceled() && c.Transmit([]byte("v")) {
		c.SleepAbout(min(time.Second, until-w.Now()+time.Millisecond))
	}
}

// readLate asks for a value, and reads it only when the hogs begin.
func (w *workload) readLate(c *driver.Client) {
	get := driver.Read("GET", w.valueKey)
	if !c.Connect() || !c.Transmit(driver.Encode([]driver.Command{get})) {
		return
	}
	w.Sleep(w.hogsAt - w.Now())
	if got, arrived := c.AwaitReply(get); !arrived || string(got.Text) != w.value {
		w.Failf(LaggardsHarmNobody, "client %s has read one reply late, and got %s", c.Name, driver.Show(got))
	}
}

// hog queues a long transaction, and then either stalls or trickles.
func (w *workload) hog(c *driver.Client) {
	w.Sleep(w.hogsAt - w.Now())
	if !w.queueLongTransaction(c) {
		return
	}
	if c.Rand.IntN(2) == 0 {
		w.trickle(c, w.hogsAt+crowdedTime)
	}
	w.Sleep(w.hogsAt + crowdedTime + slowTime - w.Now())
}

// hogEarly queues a long transaction while it is the only client, and then stalls for the rest of the run.
func (w *workload) hogEarly(c *driver.Client) {
	if !w.queueLongTransaction(c) {
		return
	}
	c.Listen(w.hogsAt-slowTime-w.Now(), func(reply.Value) bool { return false })
	if c.Conn == nil {
		w.Failf(PausedClientsKept, "client %s was closed in a long transaction, although it was the only client", c.Name)
	}
	w.Sleep(w.hogsAt + crowdedTime + slowTime - w.Now())
}

// queueLongTransaction stops in the middle of the transaction's last command. It reports false if the connection fails.
func (w *workload) queueLongTransaction(c *driver.Client) bool {
	const writes = 64
	commands := []driver.Command{driver.Read("MULTI")}
	for range writes {
		commands = append(commands, driver.Write("SET", w.Name+":never", w.value[:min(len(w.value), 16<<10)]))
	}
	return c.Connect() && c.Transmit(append(driver.Encode(commands), "*2\r\n$4\r\nECHO\r\n$100\r\n"...))
}

// work passes jobs through a queue of its own.
func (w *workload) work(c *driver.Client) {
	const pause = 400 * time.Millisecond
	queue := c.Name + ":jobs"
	push := driver.Write("LPUSH", queue, w.value)
	pushes := [][]driver.Command{
		{push},
		{driver.Read("MULTI"), push, driver.Write("INCR", c.Name+":count"), driver.Write("EXEC")},
		{driver.Write("EVAL", "return redis.call('LPUSH', KEYS[1], ARGV[1])", 1, queue, w.value, "last")},
	}
	for w.Now() < w.hogsAt+crowdedTime && !w.Canceled() {
		w.do(c, driver.Pick(c.Rand, pushes)...)
		w.do(c, driver.Write("BRPOP", queue, 1).Blocking(time.Second))
		c.SleepAbout(max(pause, (w.hogsAt-w.Now())/8))
	}
}

func (w *workload) do(c *driver.Client, commands ...driver.Command) {
	results := c.Pipeline(commands...)
	last := results[len(results)-1]
	w.steps = append(w.steps, step{
		name: commands[0].Name(), period: driver.Period{From: last.Began, To: last.Ended}, lost: c.Conn == nil, ok: last.OK() && !last.Null,
	})
}

// hogsFillMemory reports whether the memory for commands is so small that the hogs exhaust it.
func (w *workload) hogsFillMemory() bool { return w.Conditions.HasSmallThresholds() }

// judge checks the steps of the fast clients.
func (w *workload) judge() []check.Violation {
	if !w.hogsFillMemory() {
		return judge(w.steps, driver.Endless, w.Tally)
	}
	return judge(w.steps, w.hogsAt, w.Tally)
}

// judge checks steps, given from when the memory may be exhausted.
func judge(steps []step, hogsAt time.Duration, tally *exempt.Tally) (violations []check.Violation) {
	for _, s := range steps {
		limit := usualTime
		meetsHogs := s.period.To > hogsAt && s.period.From > hogsAt-usualTime
		if s.period.Length() > limit && tally.Excuses(exempt.MemoryHogs, meetsHogs) {
			limit += hogs * (slowTime + slowTime/4)
		}
		problem := ""
		switch {
		case s.lost:
			problem = "has lost its connection"
		case !s.ok:
			problem = "has failed"
		case s.period.Length() > limit:
			problem = fmt.Sprintf("has taken %v, and the limit is %v", s.period.Length(), limit)
		default:
			continue
		}
		violations = append(violations, driver.NewViolation(LaggardsHarmNobody, s.period.To, "%s of a fast client %s", s.name, problem))
	}
	return violations
}
