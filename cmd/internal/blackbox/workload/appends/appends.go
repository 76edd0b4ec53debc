// Package appends is the workload of transactions that append unique numbers to lists and read whole lists. Package
// listappend checks that the history is strictly serializable, and watch.go checks WATCH.
package appends

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Lists is the state of the list-append workload, whose transactions append unique numbers to lists and read whole
// lists. The replicas and slots workloads also use it.
type Lists struct {
	Active  []*Key
	all     []*Key
	element int // the newest element
	History []listappend.Transaction
	nulls   []nullExec
}

// A Key holds a list, or a string to which elements of a fixed width are appended.
type Key struct {
	Name     string
	isString bool
	appends  int
}

// appendsPerKey keeps the lists short. A key that has reached it is replaced by a new one.
const appendsPerKey = 24

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	a := &Lists{}
	for _, name := range w.Keys(2 + w.Rand.IntN(5)) {
		a.Active = append(a.Active, a.NewKey(name, w.Rand.IntN(2) == 0))
	}
	for range 3 + w.Rand.IntN(3) {
		w.Spawn(driver.Options{}, func(c *driver.Client) {
			for c.TakePause() {
				a.Operate(c)
			}
		})
	}
	w.Spawn(driver.Options{}, func(c *driver.Client) { a.race(c, true) })
	w.Spawn(driver.Options{}, func(c *driver.Client) { a.race(c, false) })
	w.Spawn(driver.Options{}, spoilWatches)
	w.Spawn(driver.Options{}, watchMissingKeys)
	w.Join()
	w.Spawn(driver.Options{}, a.ReadAll)
	w.Join()
	w.Fail(listappend.Check(a.History)...)
	w.Fail(checkNullExecs(a.nulls, a.History, w.Tally)...)
	committed := func(t listappend.Transaction) bool { return t.Outcome == listappend.Committed && t.Writes() }
	w.Require(slices.ContainsFunc(a.History, committed), "no append was acknowledged")
}

// NewKey adds a key to those that ReadAll reads. It does not make the key active.
func (a *Lists) NewKey(name string, isString bool) *Key {
	k := &Key{Name: name, isString: isString}
	a.all = append(a.all, k)
	return k
}

// A Step is a command, together with the operations that it performs.
type Step struct {
	driver.Command
	Keys    []*Key
	Element int // zero for a read
}

// DrawAppend returns an append of a new element to a random active key.
func (a *Lists) DrawAppend(c *driver.Client) Step { return a.appendTo(c.Rand.IntN(len(a.Active))) }

// appendTo returns an append to the active key with an index.
func (a *Lists) appendTo(i int) Step {
	if old := a.Active[i]; old.appends == appendsPerKey {
		base, _, _ := strings.Cut(old.Name, ".")
		a.Active[i] = a.NewKey(fmt.Sprintf("%s.%d", base, len(a.all)), old.isString)
	}
	k := a.Active[i]
	k.appends++
	a.element++
	step := Step{Command: driver.Write("RPUSH", k.Name, a.element), Keys: []*Key{k}, Element: a.element}
	if k.isString {
		step.Command = driver.Write("APPEND", k.Name, fmt.Sprintf("%0*d", elementDigits, a.element))
	}
	return step
}

// elementDigits is the width of an element in a string.
const elementDigits = 8

// ReadOf returns a read of all elements of a key.
func ReadOf(k *Key) Step {
	if k.isString {
		return Step{Command: driver.Read("GET", k.Name), Keys: []*Key{k}}
	}
	return Step{Command: driver.Read("LRANGE", k.Name, 0, -1), Keys: []*Key{k}}
}

// DrawRead returns a read of one key, or an MGET of all strings.
func (a *Lists) DrawRead(c *driver.Client) Step {
	k := driver.Pick(c.Rand, a.Active)
	if !k.isString || c.Rand.IntN(2) == 0 {
		return ReadOf(k)
	}
	step := Step{Command: driver.Read("MGET")}
	for _, k := range a.Active {
		if k.isString {
			step.Keys, step.Words = append(step.Keys, k), append(step.Words, k.Name)
		}
	}
	return step
}

func (a *Lists) drawSteps(c *driver.Client, most int, readShare float64) []Step {
	steps := make([]Step, 1+c.Rand.IntN(most))
	for i := range steps {
		if c.Rand.Float64() < readShare {
			steps[i] = a.DrawRead(c)
		} else {
			steps[i] = a.DrawAppend(c)
		}
	}
	return steps
}

// Operate runs one random group of commands, and records it.
func (a *Lists) Operate(c *driver.Client) {
	readShare := driver.Pick(c.Rand, []float64{0, 0.5, 0.5, 1})
	if c.Rand.IntN(5) == 0 {
		a.mixInPipeline(c, readShare)
		return
	}
	steps := a.drawSteps(c, driver.Pick(c.Rand, []int{1, 1, 4, 4, 4, 4, 12, 40}), readShare)
	switch w := c.DrawWay(); {
	case c.Rand.IntN(5) == 0:
		a.watch(c, steps)
	case c.Rand.IntN(20) == 0:
		a.abandon(c, steps)
	case w == driver.Scripted && readShare == 0:
		a.appendBlindly(c, steps)
	case w == driver.Large && c.Rand.IntN(2) == 0:
		a.Record(c, "transaction with a long reply", steps, c.TransactWithLongReply(CommandsOf(steps)))
	case w.Atomic():
		results := c.Send(w, CommandsOf(steps)...)
		a.Record(c, string(w), steps, results)
		if w != driver.Scripted {
			a.noteNull(nil, results[0].Began, results[0], false)
		}
	default:
		a.RecordEach(c, string(w), steps, c.Send(w, CommandsOf(steps)...))
	}
}

// race runs one of two racing clients, neither of which pauses. The writer appends to the keys in turn, while the
// reader reads them backwards in pipelines. A pipeline that sees an append must also see the previous append, even if
// another replica answers that read.
func (a *Lists) race(c *driver.Client, writes bool) {
	const turns = 40
	for i := 0; i < turns && c.Working(); i++ {
		var steps []Step
		if writes {
			steps = append(steps, a.appendTo(i%len(a.Active)))
		} else {
			for _, k := range slices.Backward(slices.Repeat(a.Active, 2)) {
				steps = append(steps, ReadOf(k))
			}
		}
		a.RecordEach(c, "race", steps, c.Pipeline(CommandsOf(steps)...))
	}
}

// mixInPipeline sends single commands, transactions and scripts in one pipeline. They must take effect in order.
// Reordering is visible only between parts that share a key, so most parts begin with the same hot key.
func (a *Lists) mixInPipeline(c *driver.Client, readShare float64) {
	type part struct {
		way   driver.Way
		steps []Step
		sent  []driver.Command
	}
	ways := []driver.Way{driver.Plain, driver.Plain, driver.Transaction, driver.Scripted}
	// A script ends a batch of writes, so some pipelines have no scripts. With key order there are never any, because
	// it ignores the keys that a script has not declared.
	if c.Excuses(exempt.ModeSkip, c.Conditions.KeyOrder) || c.Rand.IntN(2) == 0 {
		ways = ways[:3]
	}
	var parts []part
	var all []driver.Command
	hot := c.Rand.IntN(len(a.Active))
	for range 2 + c.Rand.IntN(12) {
		p := part{way: driver.Pick(c.Rand, ways), steps: a.drawSteps(c, 3, readShare)}
		switch {
		case c.Rand.IntN(6) == 0:
		case p.steps[0].ReadOnly:
			p.steps[0] = ReadOf(a.Active[hot])
		default:
			p.steps[0] = a.appendTo(hot)
		}
		switch p.way {
		case driver.Plain:
			p.steps = p.steps[:1]
			p.sent = CommandsOf(p.steps)
		case driver.Transaction:
			p.sent = driver.InTransaction(CommandsOf(p.steps))
		case driver.Scripted:
			call := c.GroupArguments(CommandsOf(p.steps))
			p.sent = []driver.Command{driver.Write("EVAL", driver.GroupScript, call.Words)}
		}
		parts, all = append(parts, p), append(all, p.sent...)
	}
	replies := c.Pipeline(all...)
	for i, p := range parts {
		results := replies[:len(p.sent)]
		replies = replies[len(p.sent):]
		switch p.way {
		case driver.Transaction:
			results = c.UnpackTransaction(p.sent, results)
		case driver.Scripted:
			results = c.Unpack(CommandsOf(p.steps), results[0])
		}
		a.Record(c, string(p.way)+" in a pipeline", p.steps, results)
		a.History[len(a.History)-1].Follows = i > 0
	}
}

// abandon queues commands in a transaction that must not run, because it is discarded or has an invalid command.
func (a *Lists) abandon(c *driver.Client, steps []Step) {
	all := driver.InTransaction(CommandsOf(steps))
	last := len(all) - 1
	if c.Rand.IntN(2) == 0 {
		all[last] = driver.Read("DISCARD")
	} else {
		all[last] = driver.Read("EXEC").MayFail()
		all = slices.Insert(all, 1+c.Rand.IntN(last), driver.Pick(c.Rand, []driver.Command{driver.Read("GET"), driver.Read("NOSUCHCOMMAND")}).MayFail())
	}
	if c.Rand.IntN(2) == 0 { // both DISCARD and a failed EXEC also end a watch
		all = slices.Insert(all, 0, driver.Read("WATCH", driver.Pick(c.Rand, a.Active).Name))
	}
	replies := c.Pipeline(all...)
	end := replies[len(replies)-1]
	if !end.OK() && end.Outcome != driver.Rejected { // the connection may still be in the transaction
		c.Disconnect()
	}
	end.Outcome = driver.Refused
	a.Record(c, "abandoned transaction", steps, slices.Repeat([]driver.Result{end}, len(steps)))
}

// CommandsOf returns the commands of some steps.
func CommandsOf(steps []Step) (commands []driver.Command) {
	for _, s := range steps {
		commands = append(commands, s.Command)
	}
	return commands
}

// blindScript discards the replies of its commands, which lets the coordinator send them without waiting for each
// reply.
const blindScript = `for i, key in ipairs(KEYS) do redis.call(ARGV[2 * i - 1], key, ARGV[2 * i]) end return 1`

func (a *Lists) appendBlindly(c *driver.Client, steps []Step) {
	var keys, arguments []string
	for _, s := range steps {
		keys, arguments = append(keys, s.Words[1]), append(arguments, s.Words[0], s.Words[2])
	}
	c.Connect()
	r := c.Eval(blindScript, driver.Write(len(keys), keys, arguments))
	r.Value = reply.Value{}
	a.Record(c, "script", steps, slices.Repeat([]driver.Result{r}, len(steps)))
}

// RecordEach records commands that are not atomic together, but take effect in order.
func (a *Lists) RecordEach(c *driver.Client, how string, steps []Step, results []driver.Result) {
	for i := range steps {
		a.Record(c, how, steps[i:i+1], results[i:i+1])
		a.History[len(a.History)-1].Follows = i > 0
	}
}

// Record adds one transaction to the history.
func (a *Lists) Record(c *driver.Client, how string, steps []Step, results []driver.Result) {
	t := listappend.Transaction{Name: c.Name + " " + how, Began: results[0].Began, Ended: results[0].Ended}
	t.ByKey = c.Conditions.KeyOrder
	switch results[0].Outcome {
	case driver.Succeeded:
		t.Outcome = listappend.Committed
	case driver.Unknown:
		t.Outcome = listappend.Unknown
	default:
		t.Outcome = listappend.Aborted
	}
	for i, s := range steps {
		t.Ops = append(t.Ops, s.operations(c, results[i])...)
	}
	a.History = append(a.History, t)
}

// operations returns what a step did, according to its result.
func (s Step) operations(c *driver.Client, r driver.Result) (ops []listappend.Op) {
	if s.Element > 0 {
		op := listappend.Op{Key: s.Keys[0].Name, Append: s.Element}
		if r.OK() {
			op.Length = int(driver.Number(r.Value))
		}
		if s.Keys[0].isString {
			op.Length /= elementDigits
		}
		return []listappend.Op{op}
	}
	if !r.OK() {
		return nil
	}
	values := []reply.Value{r.Value}
	if s.Name() == "MGET" {
		values = r.Items
	}
	if len(values) != len(s.Keys) {
		c.Failf(driver.RepliesWellFormed, "%s returned %s", s.Command, driver.Show(r.Value))
		return nil
	}
	for i, k := range s.Keys {
		ops = append(ops, listappend.Op{Key: k.Name, Read: k.elements(values[i])})
	}
	return ops
}

// elements decodes the value of a key. An element that is not a number becomes zero, which nobody has appended.
func (k *Key) elements(v reply.Value) (list []int) {
	words := driver.Texts(v)
	if k.isString {
		words = nil
		for digits := range slices.Chunk(v.Text, elementDigits) {
			words = append(words, string(digits))
		}
	}
	for _, word := range words {
		n, _ := strconv.Atoi(word)
		list = append(list, n)
	}
	return list
}

// ReadAll reads every key from the healed cluster, so that a lost append is noticed.
func (a *Lists) ReadAll(c *driver.Client) {
	const keysPerPipeline = 64
	for keys := range slices.Chunk(a.all, keysPerPipeline) {
		var steps []Step
		for _, k := range keys {
			steps = append(steps, ReadOf(k))
		}
		results, ok := c.Insist(CommandsOf(steps)...)
		if !ok {
			return
		}
		a.RecordEach(c, "final read", steps, results)
	}
}
