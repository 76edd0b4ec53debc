package bench

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A soakStep is a sequence of commands that a client sends one at a time. In a command, #N stands for a random number
// below N at the end of a word. The words in capitals that [soakLoad.encode] knows stand for values.
type soakStep struct {
	weight   int
	commands []string
	// increments is true if the last command increments the client's counter, and its reply ends with the new value.
	increments bool
}

// soakSteps keep the data bounded: each key expires, is overwritten or is trimmed. Sessions and rate limits always have
// new names, so that anything that a node keeps for a deleted key adds up.
var soakSteps = []soakStep{
	{weight: 80, commands: []string{"SET session:#1000000000 VALUE EX 10"}},
	{weight: 80, commands: []string{"SET cache:#5000 VALUE EX 60"}},
	{weight: 200, commands: []string{"GET cache:#5000"}},
	{weight: 80, commands: []string{"INCR COUNTER"}, increments: true},
	{weight: 80, commands: []string{"HSET hash:#1000 field:#8 VALUE tries #100"}},
	{weight: 50, commands: []string{"HGETALL hash:#1000"}},
	{weight: 10, commands: []string{"DEL hash:#1000"}},
	{weight: 60, commands: []string{"LPUSH list:#8 VALUE"}},
	{weight: 30, commands: []string{"RPOP list:#8"}},
	{weight: 10, commands: []string{"LTRIM list:#8 0 299"}},
	{weight: 60, commands: []string{"ZADD scores:#8 #100000 member:#500"}},
	{weight: 20, commands: []string{"ZPOPMIN scores:#8"}},
	{weight: 20, commands: []string{"ZRANGE scores:#8 0 9 WITHSCORES"}},
	{weight: 60, commands: []string{"XADD events:#8 MAXLEN ~ 300 * data VALUE"}},
	{weight: 10, commands: []string{"XREVRANGE events:#8 + - COUNT 10"}},
	{weight: 50, commands: []string{"EVAL LIMITER 1 limit:#1000000000 5000 100"}},
	{weight: 20, commands: []string{"MULTI", "HSET hash:#1000 state done", "INCR COUNTER", "EXEC"}, increments: true},
	{weight: 30, commands: []string{"PUBLISH news:#8 VALUE"}},
	{weight: 1, commands: []string{"SET large:#16 LARGE"}},
	{weight: 1, commands: []string{"GET large:#16"}},
}

const (
	// soakClients is high enough to keep the default rate while each reply takes 200 ms, as it may on a busy machine.
	soakClients = 400
	// maxBacklog is how far a client may fall behind its schedule before it skips commands. Otherwise a period of
	// overload would raise the rate and the latency of later windows.
	maxBacklog = 2 * time.Second
	// stepsPerConnection is the mean number of steps after which a client reconnects, to any node.
	stepsPerConnection = 200
	reconnectPause     = 100 * time.Millisecond
)

// A soakLoad sends soakSteps at a fixed rate. As in an [openLoop], latency is measured from the time when a step is due.
type soakLoad struct {
	target   *target
	interval time.Duration // between two commands of a client
	steps    []*soakStep   // each step, as many times as its weight
	values   map[string][]byte
	counters [soakClients]counter
	errors   tally
	stop     func() // waits for the commands in flight

	mu     sync.Mutex
	counts soakCounts
	wrong  error // the first wrong value of a counter
}

// soakCounts are what the clients have seen during one window.
type soakCounts struct {
	latencies        []time.Duration // of the commands that have succeeded
	errors, messages int
}

// A counter is a key that only one client increments.
type counter struct {
	key          string
	attempts     int // increments that were begun; those that failed may take effect at any time
	acknowledged int
	value        int // the result of the last acknowledged increment
}

// check returns an error unless a reply is possible, given that the counter has grown by at least increase.
func (c *counter) check(text string, increase int) error {
	value, err := strconv.Atoi(text)
	switch {
	case err != nil:
		return fmt.Errorf("%s is %.100q instead of a number", c.key, text)
	case value < c.value+increase:
		return fmt.Errorf("an acknowledged increment was lost: %s is %d, but must be at least %d", c.key, value, c.value+increase)
	case value > c.attempts:
		return fmt.Errorf("an increment was repeated: %s is %d after %d attempts", c.key, value, c.attempts)
	}
	c.value = value
	return nil
}

func startSoakLoad(ctx context.Context, t *target, rate int) *soakLoad {
	l := &soakLoad{
		target:   t,
		interval: soakClients * time.Second / time.Duration(rate),
		values:   map[string][]byte{"VALUE": randomValue(100), "LARGE": randomValue(128 << 10), "LIMITER": []byte(limiterScript)},
	}
	for i, step := range soakSteps {
		for range step.weight {
			l.steps = append(l.steps, &soakSteps[i])
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var wait sync.WaitGroup
	for i := range l.counters {
		l.counters[i].key = fmt.Sprint("counter:", i)
		wait.Go(func() { l.drive(ctx, &l.counters[i]) })
	}
	for _, address := range t.addresses {
		wait.Go(func() {
			for ; ctx.Err() == nil; sleep(ctx, reconnectPause) {
				l.subscribe(ctx, address)
			}
		})
	}
	l.stop = func() {
		cancel()
		wait.Wait()
	}
	return l
}

// drive runs one client until ctx ends. The client reconnects after an error, and now and then without one.
func (l *soakLoad) drive(ctx context.Context, own *counter) {
	due := time.Now().Add(rand.N(l.interval))
	for ctx.Err() == nil {
		c, err := processes.Dial(ctx, l.target.addresses[rand.N(soakNodes)], l.target.tls)
		if err != nil { // the node is down, which delays the next command
			sleep(ctx, reconnectPause/10)
			continue
		}
		for range rand.N(2 * stepsPerConnection) {
			sleep(ctx, time.Until(due))
			step := l.steps[rand.N(len(l.steps))]
			succeeded := ctx.Err() == nil && l.send(c, step, own, due)
			due = due.Add(l.interval * time.Duration(len(step.commands)))
			if time.Since(due) > maxBacklog {
				due = time.Now()
			}
			if !succeeded {
				break
			}
		}
		c.Close()
	}
}

// send sends the commands of a step, and reports whether all have succeeded.
func (l *soakLoad) send(c *processes.Conn, step *soakStep, own *counter, due time.Time) bool {
	if step.increments {
		own.attempts++
	}
	_ = c.SetDeadline(time.Now().Add(processes.ReplyTimeout)) // after an error, the write fails too
	var last reply.Value
	for _, command := range step.commands {
		_, err := c.Write(l.encode(command, own))
		if err == nil {
			last, err = reply.Read(c.Replies)
		}
		if err != nil {
			l.fail("connection", err.Error())
			return false
		}
		for _, v := range append(last.Items, last) {
			if v.IsError() {
				kind, _, _ := strings.Cut(string(v.Text), " ")
				l.fail(kind, string(v.Text))
				return false
			}
		}
		l.record(func() { l.counts.latencies = append(l.counts.latencies, time.Since(due)) })
	}
	if step.increments {
		if n := len(last.Items); n > 0 {
			last = last.Items[n-1]
		}
		own.acknowledged++
		if err := own.check(string(last.Text), 1); err != nil {
			l.record(func() { l.wrong = cmp.Or(l.wrong, err) })
		}
	}
	return true
}

func (l *soakLoad) encode(command string, own *counter) []byte {
	var words [][]byte
	for word := range strings.FieldsSeq(command) {
		prefix, digits, random := strings.Cut(word, "#")
		switch {
		case random:
			limit, _ := strconv.Atoi(digits) // soakSteps has only valid numbers
			words = append(words, strconv.AppendInt([]byte(prefix), int64(rand.N(limit)), 10))
		case word == "COUNTER":
			words = append(words, []byte(own.key))
		case l.values[word] != nil:
			words = append(words, l.values[word])
		default:
			words = append(words, []byte(word))
		}
	}
	return processes.AppendCommand(nil, words...)
}

// subscribe counts the messages at one node, until the connection fails or ctx ends.
func (l *soakLoad) subscribe(ctx context.Context, address string) {
	ctx, cancel := context.WithCancel(ctx) // closes the connection
	defer cancel()
	c, err := processes.DialAs(ctx, address, l.target.tls, nil)
	if err == nil {
		_, err = c.Ask("PSUBSCRIBE news:*")
	}
	for err == nil {
		_ = c.SetDeadline(time.Now().Add(processes.ReplyTimeout)) // after an error, the read fails too
		if _, err = reply.Skip(c.Replies); err == nil {
			l.record(func() { l.counts.messages++ })
		}
	}
}

// record calls change under the lock.
func (l *soakLoad) record(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

func (l *soakLoad) fail(kind, text string) {
	l.errors.fail(kind, text)
	l.record(func() { l.counts.errors++ })
}

// take returns what was counted since the previous call.
func (l *soakLoad) take() (counts soakCounts) {
	l.record(func() { counts, l.counts = l.counts, soakCounts{} })
	return counts
}

// failure returns an error if a client has seen a wrong value of its counter.
func (l *soakLoad) failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.wrong
}

// checkCounters reads every counter at every node. The load must have stopped.
func (l *soakLoad) checkCounters(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx) // closes the connections
	defer cancel()
	for _, address := range l.target.addresses {
		c, err := processes.DialAs(ctx, address, l.target.tls, nil)
		if err != nil {
			return err
		}
		for _, own := range l.counters {
			if own.acknowledged == 0 {
				continue
			}
			text, err := c.Ask("GET " + own.key)
			if err != nil {
				return fmt.Errorf("reading %s: %w", own.key, err)
			}
			if err := own.check(text, 0); err != nil {
				return err
			}
		}
	}
	return l.failure()
}

// increments returns the number of acknowledged increments. The load must have stopped.
func (l *soakLoad) increments() (n int) {
	for _, c := range l.counters {
		n += c.acknowledged
	}
	return n
}
