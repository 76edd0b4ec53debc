package resp_test

import (
	"fmt"
	"slices"
	"strings"

	kvredis "github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/kv/store"
)

// applicationPrefixes holds the prefix of each application's keys.
var applicationPrefixes = []string{"a:", "b:", "{c}:"}

const (
	connsPerApplication = 2
	turnsPerApplication = 12
)

// notInApplications are the commands that involve the keys of other applications, and LCS, whose work is limited.
var notInApplications = strings.Fields("dbsize flushall flushdb keys randomkey scan swapdb lcs")

// oddKeys replaces two keys by the shortest and the longest valid key.
var oddKeys = map[string]string{"b:string2": "", "b:list2": "b:" + strings.Repeat("k", store.MaxKeyBytes-2)}

// ownKeys is the row of a KEYS that matches the keys of one application. It needs no observer.
const ownKeys = "own keys"

// An application draws the commands of one group of connections.
type application struct {
	*generator
	rows, shortWrites, reads []draw.Row
	longBytes                int // what is left for long values
}

// drawApplications returns a sequence in which the applications take turns to add a pipeline.
func drawApplications(seed uint64, rows []draw.Row) sequence {
	s := sequence{protocol: 2 + int(seed%2), concurrent: true, withoutEvents: seed%3 != 0}
	var applications []*application
	for i := range applicationPrefixes {
		applications = append(applications, newApplication(seed, i, rows))
	}
	for range turnsPerApplication {
		for i, a := range applications {
			a.drawTurn()
			for _, step := range a.steps {
				step.conn += i * connsPerApplication
				s.steps = append(s.steps, step)
			}
			a.steps = nil
		}
	}
	return s
}

func newApplication(seed uint64, number int, rows []draw.Row) *application {
	a := &application{generator: newGenerator(seed*uint64(len(applicationPrefixes)) + uint64(number))}
	a.Prefix, a.Size = applicationPrefixes[number], draw.OneOf(a.Generator, 3, 8, 30)
	a.Vary, a.longBytes = a.varyLength, draw.OneOf(a.Generator, 16<<10, 256<<10, 1<<20)
	if seed%11 == 0 && number == 1 {
		a.longBytes = 2 * store.MaxValueBytes
	}
	for _, r := range rows {
		isExcluded := !isDrawn(r) || slices.Contains(notInApplications, r.Name) || r.Group == "transactions"
		if isExcluded || slices.Contains(drawnApart, r.Group) {
			continue
		}
		a.rows = append(a.rows, r)
		switch c := kvredis.Find([][]byte{[]byte(r.Name)}); {
		case c.Is(kvredis.ReadOnly):
			a.reads = append(a.reads, r)
		case c.Is(kvredis.Typed | kvredis.Short):
			a.shortWrites = append(a.shortWrites, r)
		}
	}
	for _, group := range a.Groups {
		a.fill(group)
	}
	return a
}

// varyLength sometimes replaces a value by an empty one, or by one whose length is near a power of two. Nearly all thresholds of
// the front end, the router and the store are such powers, and many of them also count a key or a header.
func (a *application) varyLength(value string) string {
	if a.OneIn(6) {
		return ""
	}
	length := store.MaxValueBytes>>a.IntN(17) + draw.OneOf(a.Generator, -1, 0, 1, -a.IntN(128))
	if !a.OneIn(8) || length > a.longBytes {
		return value
	}
	a.longBytes -= length
	pattern := fmt.Sprintf("<%05d>", a.IntN(a.Size)) // its length is odd, so that misplaced chunks show
	return strings.Repeat(pattern, length/len(pattern)+1)[:length]
}

func (a *application) drawTurn() {
	conn := a.IntN(connsPerApplication)
	switch a.IntN(8) {
	case 0:
		a.fill(draw.OneOf(a.Generator, a.Groups...))
		a.drawWaiters(conn)
	case 1:
		a.command(conn, draw.Row{Name: "watch", Usage: "key [key ...]"})
		a.drawCommands(a.IntN(connsPerApplication), a.IntN(6), a.rows)
		a.drawTransaction(conn)
	case 2:
		for range 1 + a.IntN(6) {
			draw.OneOf(a.Generator, a.drawTransaction, a.drawScript)(conn)
			a.drawCommands(conn, a.IntN(3), a.rows)
		}
	case 3:
		a.drawCommands(conn, a.runLength(), a.rows)
	case 4: // copies of one command
		step := a.drawStep(conn, a.rows)
		a.steps = append(a.steps, slices.Repeat([]drawnStep{step}, 2+a.IntN(3))...)
	default:
		a.drawCommands(conn, a.runLength(), a.shortWrites)
		a.drawCommands(conn, a.runLength()/2, a.reads)
	}
}

// runLength returns a number of commands, which may exceed what fits into a series or a batch.
func (a *application) runLength() int { return 2 + a.IntN(draw.OneOf(a.Generator, 8, 40, 40, 300)) }

func (a *application) drawCommands(conn, n int, rows []draw.Row) {
	for range n {
		a.steps = append(a.steps, a.drawStep(conn, rows))
	}
}

// drawStep returns a command that needs no observer, which would end the pipeline.
func (a *application) drawStep(conn int, rows []draw.Row) drawnStep {
	for {
		c := a.Command(draw.OneOf(a.Generator, rows...))
		if a.OneIn(20) {
			c = a.Template(draw.OneOf(a.Generator, "xadd key next-id fields", "xrange key - +", "xdel key id",
				"pfadd "+a.Prefix+"sketch id", "spublish key id"))
		}
		if a.OneIn(100) {
			c = draw.Command{Row: ownKeys, Args: []string{"keys", a.Prefix + "*"}}
		}
		for i, arg := range c.Args {
			if key, isOdd := oddKeys[arg]; isOdd {
				c.Args[i] = key
			}
		}
		if step := (drawnStep{conn: conn, row: c.Row, args: c.Args, expires: c.Expires}); observerOf(step) == nil {
			return step
		}
	}
}

func (a *application) drawTransaction(conn int) {
	a.steps = append(a.steps, plainStep(conn, "multi"))
	a.drawCommands(conn, a.runLength()/2, draw.OneOf(a.Generator, a.rows, a.shortWrites, a.reads))
	if a.OneIn(4) {
		a.drawScript(conn)
	}
	a.steps = append(a.steps, plainStep(conn, a.Mostly("exec", "discard")))
}

func (a *application) drawScript(conn int) {
	calls := make([]drawnStep, 1+a.IntN(6))
	for i := range calls {
		for calls[i].row == "" || slices.Contains(neverScripted, calls[i].row) {
			calls[i] = a.drawStep(conn, draw.OneOf(a.Generator, a.rows, a.shortWrites))
		}
	}
	a.steps = append(a.steps, a.scriptOf(conn, calls...))
}

// scriptOf returns a script that makes some calls, and returns the replies to most of them. A round does not wait for a reply that
// the script discards.
func (a *application) scriptOf(conn int, calls ...drawnStep) drawnStep {
	step := plainStep(conn, "eval", "local replies = {}", "1", a.Prefix+"list0")
	fixed := len(step.args)
	for _, call := range calls {
		if !a.OneIn(3) {
			step.args[1] += " replies[#replies+1] ="
			step.calls = append(step.calls, call)
		}
		first := len(step.args) - fixed + 1
		step.args = append(step.args, call.args...)
		step.args[1] += fmt.Sprintf(" redis.%s(unpack(ARGV, %d, %d))", a.Mostly("pcall", "call"), first, len(step.args)-fixed)
	}
	step.args[1] += " return replies"
	return step
}

// drawWaiters adds a step for [observeWaiters]. Its push serves all waiters, and is the end of its pipeline.
func (a *application) drawWaiters(conn int) {
	key, other := a.Prefix+"list0", a.Prefix+draw.OneOf(a.Generator, "list1", "set0")
	push := plainStep(conn, "rpush", key, a.Element(), a.Element(), a.Element(), a.Element())
	// Only a single waiter may span partitions, because several may receive their elements in any order.
	pops := []string{"blpop KEY 0", "brpop KEY OTHER 0", "blmpop 0 1 KEY LEFT COUNT 2"}
	spanning := []string{"blmove KEY OTHER RIGHT LEFT 0", "blpop OTHER KEY 0"}
	if a.OneIn(3) {
		key = a.Prefix + "sorted-set0"
		push = plainStep(conn, "zadd", key, "1", a.Element(), "2", "x", "3", "y", "4", "z")
		pops, spanning = []string{"bzpopmin KEY 0", "bzmpop 0 1 KEY MAX COUNT 2"}, []string{"bzpopmax OTHER KEY 0"}
	}
	commands := []string{draw.OneOf(a.Generator, pops...), draw.OneOf(a.Generator, pops...)}
	if a.OneIn(3) {
		commands = []string{draw.OneOf(a.Generator, spanning...)}
	}
	step, names := plainStep(conn, "del", key, other), strings.NewReplacer("KEY", key, "OTHER", other)
	for _, command := range commands {
		step.waiters = append(step.waiters, plainStep(conn, strings.Fields(names.Replace(command))...))
	}
	write := plainStep(conn, "set", a.Prefix+"string0", a.Value())
	step.calls = draw.OneOf(a.Generator,
		[]drawnStep{write, push},
		[]drawnStep{plainStep(conn, "multi"), push, write, plainStep(conn, "exec")},
		[]drawnStep{a.scriptOf(conn, push, write)})
	a.steps = append(a.steps, step)
}

func plainStep(conn int, args ...string) drawnStep {
	return drawnStep{conn: conn, row: args[0], args: args}
}
