package laggards

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// PausedClientsKept requires that a client which pauses for minutes gets all its replies and messages, unless other clients need
// its memory. It never gets a wrong reply, or a message after a missed message. A client that has disconnected takes no job
// (docs/reference/limits.md).
const PausedClientsKept = "paused-clients-kept"

// A pause is what a client has seen when it continues.
type pause struct {
	name          string
	length        time.Duration
	underPressure bool     // it has lasted until the hogs had exhausted the memory
	want, got     []string // the replies and messages; got is shorter if the connection has ended
}

// judge checks the outcome of a client's pause.
func (p pause) judge(client string, now time.Duration, tally *exempt.Tally) []check.Violation {
	violation := func(format string, args ...any) []check.Violation {
		return []check.Violation{driver.NewViolation(PausedClientsKept, now, "client %s has paused for %v %s, and %s",
			client, p.length.Round(time.Second), p.name, fmt.Sprintf(format, args...))}
	}
	for i, got := range p.got {
		if got != p.want[i] {
			return violation("reply %d is %s instead of %s", i+1, driver.Shorten(got), driver.Shorten(p.want[i]))
		}
	}
	if len(p.got) < len(p.want) && !tally.Excuses(exempt.MemoryHogs, p.underPressure) {
		return violation("only %d of %d replies have arrived, although nobody needed memory", len(p.got), len(p.want))
	}
	return nil
}

// startPausers starts clients that pause in every way.
func (w *workload) startPausers() {
	options := w.options
	options.Protocol = 2
	for _, pauser := range []func(*driver.Client){w.pauseInCommand, w.pauseInTransaction, w.pauseInPipeline, w.pauseSubscribed,
		w.pauseBlocked, w.leaveBlocked, w.pauseBlocked} {
		w.Spawn(options, func(c *driver.Client) {
			if c.Connect() {
				pauser(c)
			}
		})
	}
}

// pauseAndContinue sleeps until shortly before the hogs begin, or until they have gone. It then calls resume, and checks the replies.
func (w *workload) pauseAndContinue(c *driver.Client, name string, resume func(), want ...string) {
	const readingTime = 10 * time.Second
	p := pause{name: name, length: w.hogsAt - readingTime - c.Now(), want: want}
	if c.Rand.IntN(3) == 0 {
		p.underPressure = w.hogsFillMemory()
		p.length += readingTime + crowdedTime + 2*slowTime
	}
	c.Sleep(p.length)
	if c.Conn != nil {
		resume()
	}
	c.Listen(readingTime, func(v reply.Value) bool {
		p.got = append(p.got, textOf(v))
		return len(p.got) == len(p.want)
	})
	w.Fail(p.judge(c.Name, c.Now(), w.Tally)...)
}

// textOf returns the strings or the number of a reply.
func textOf(v reply.Value) string {
	if v.Kind == ':' {
		return fmt.Sprint(driver.Number(v))
	}
	return strings.Join(driver.LeafTexts(v), " ")
}

func send(c *driver.Client, commands ...driver.Command) { c.Transmit(driver.Encode(commands)) }

func (w *workload) pauseInCommand(c *driver.Client) {
	set := driver.Encode([]driver.Command{driver.Write("SET", c.Name, w.value)})
	split := len(set) * 9 / 10
	c.Transmit(set[:split])
	w.pauseAndContinue(c, "in a command", func() { c.Transmit(set[split:]) }, "OK")
}

func (w *workload) pauseInTransaction(c *driver.Client) {
	send(c, driver.Read("MULTI"), driver.Write("SET", c.Name, w.value))
	w.pauseAndContinue(c, "in a transaction", func() { send(c, driver.Write("EXEC")) }, "OK", "QUEUED", "OK")
}

// pauseInPipeline has writes behind the replies that it does not read.
func (w *workload) pauseInPipeline(c *driver.Client) {
	const rounds = 3
	var commands []driver.Command
	var want []string
	for i := range rounds {
		value := fmt.Sprint(i + 1)
		commands = append(commands, driver.Read("GET", w.valueKey), driver.Write("INCR", c.Name), driver.Read("GET", c.Name))
		want = append(want, w.value, value, value)
	}
	send(c, commands...)
	w.pauseAndContinue(c, "before the replies to a pipeline", func() {}, want...)
}

func (w *workload) pauseSubscribed(c *driver.Client) {
	const messages = 4
	publisher := c.SecondConnection(w.options, 0)
	defer publisher.Disconnect()
	c.Do(driver.Read("SUBSCRIBE", c.Name))
	var want []string
	for i := range messages {
		message := fmt.Sprint(i, w.value[:len(w.value)/messages])
		if !publisher.Do(driver.Write("PUBLISH", c.Name, message)).OK() {
			w.Failf(LaggardsHarmNobody, "PUBLISH to a paused subscriber has failed")
		}
		want = append(want, "message "+c.Name+" "+message)
	}
	w.pauseAndContinue(c, "as a subscriber", func() {}, want...)
}

// blockWithInput sends a blocking pop, and more input behind it than a node parses meanwhile. Empty lines get no replies.
func blockWithInput(c *driver.Client) {
	const inputBytes = 256 << 10
	pop, ping := driver.Encode([]driver.Command{driver.Write("BLPOP", c.Name, 0)}), driver.Encode([]driver.Command{driver.Read("PING")})
	c.Transmit(slices.Concat(pop, []byte(strings.Repeat("\r\n", inputBytes/2)), ping))
}

func (w *workload) pauseBlocked(c *driver.Client) {
	producer := c.SecondConnection(w.options, 0)
	defer producer.Disconnect()
	blockWithInput(c)
	w.pauseAndContinue(c, "in BLPOP", func() { producer.Do(driver.Write("RPUSH", c.Name, "job")) }, c.Name+" job", "PONG")
}

func (w *workload) leaveBlocked(c *driver.Client) {
	blockWithInput(c)
	c.SleepAbout(usualTime)
	c.Disconnect()
	c.Sleep(usualTime)
	c.Do(driver.Write("RPUSH", c.Name, "job"))
	c.Sleep(usualTime)
	if length := c.Do(driver.Read("LLEN", c.Name)); driver.Number(length.Value) != 1 {
		w.Failf(PausedClientsKept, "client %s has left during BLPOP, and the queue of a later job has the length %s", c.Name, driver.Show(length.Value))
	}
}
