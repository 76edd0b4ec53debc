package blackbox

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/listappend"
	"github.com/understudy-kv/understudy/kv/reply"
)

// appends is the state of the list-append workload, whose transactions append unique numbers to lists and read whole
// lists. Package listappend checks the history.
type appends struct {
	active  []*appendKey
	all     []*appendKey
	element int // the newest element
	history []listappend.Transaction
	nulls   []nullExec
}

// An appendKey holds a list, or a string that is used as one.
type appendKey struct {
	name     string
	isString bool
	appends  int
}

// appendsPerKey keeps the lists short. A key that has reached it is replaced by a new one.
const appendsPerKey = 24

func runAppends(w *workload) {
	a := &appends{}
	for _, name := range w.keys(2 + w.rand.IntN(5)) {
		a.active = append(a.active, a.newKey(name, w.rand.IntN(2) == 0))
	}
	for range 3 + w.rand.IntN(3) {
		w.spawn(options{}, func(c *client) {
			for c.pause() {
				a.operate(c)
			}
		})
	}
	w.spawn(options{}, func(c *client) { a.race(c, true) })
	w.spawn(options{}, func(c *client) { a.race(c, false) })
	w.spawn(options{}, spoilWatches)
	w.join()
	w.spawn(options{}, a.readAll)
	w.join()
	w.fail(listappend.Check(a.history)...)
	w.fail(checkNullExecs(a.nulls, a.history)...)
	committed := func(t listappend.Transaction) bool { return t.Outcome == listappend.Committed && t.Writes() }
	w.require(slices.ContainsFunc(a.history, committed), "no append was acknowledged")
}

func (a *appends) newKey(name string, isString bool) *appendKey {
	k := &appendKey{name: name, isString: isString}
	a.all = append(a.all, k)
	return k
}

// An appendStep is a command, together with the operations that it performs.
type appendStep struct {
	command
	keys    []*appendKey
	element int // zero for a read
}

func (a *appends) drawAppend(c *client) appendStep { return a.appendTo(c.rand.IntN(len(a.active))) }

// appendTo returns an append to the active key with an index.
func (a *appends) appendTo(i int) appendStep {
	if old := a.active[i]; old.appends == appendsPerKey {
		base, _, _ := strings.Cut(old.name, ".")
		a.active[i] = a.newKey(fmt.Sprintf("%s.%d", base, len(a.all)), old.isString)
	}
	k := a.active[i]
	k.appends++
	a.element++
	step := appendStep{command: write("RPUSH", k.name, a.element), keys: []*appendKey{k}, element: a.element}
	if k.isString {
		step.command = write("APPEND", k.name, fmt.Sprintf("%0*d", elementDigits, a.element))
	}
	return step
}

// elementDigits is the width of an element in a string.
const elementDigits = 8

func readOf(k *appendKey) appendStep {
	if k.isString {
		return appendStep{command: read("GET", k.name), keys: []*appendKey{k}}
	}
	return appendStep{command: read("LRANGE", k.name, 0, -1), keys: []*appendKey{k}}
}

// drawRead returns a read of one key, or an MGET of all strings.
func (a *appends) drawRead(c *client) appendStep {
	k := pick(c.rand, a.active)
	if !k.isString || c.rand.IntN(2) == 0 {
		return readOf(k)
	}
	step := appendStep{command: read("MGET")}
	for _, k := range a.active {
		if k.isString {
			step.keys, step.words = append(step.keys, k), append(step.words, k.name)
		}
	}
	return step
}

func (a *appends) drawSteps(c *client, most int, readShare float64) []appendStep {
	steps := make([]appendStep, 1+c.rand.IntN(most))
	for i := range steps {
		if c.rand.Float64() < readShare {
			steps[i] = a.drawRead(c)
		} else {
			steps[i] = a.drawAppend(c)
		}
	}
	return steps
}

// operate runs one group of commands.
func (a *appends) operate(c *client) {
	readShare := pick(c.rand, []float64{0, 0.5, 0.5, 1})
	if c.rand.IntN(5) == 0 {
		a.mixInPipeline(c, readShare)
		return
	}
	steps := a.drawSteps(c, pick(c.rand, []int{1, 1, 4, 4, 4, 4, 12, 40}), readShare)
	switch w := c.drawWay(); {
	case c.rand.IntN(5) == 0:
		a.watch(c, steps)
	case c.rand.IntN(20) == 0:
		a.abandon(c, steps)
	case w == scripted && readShare == 0:
		a.appendBlindly(c, steps)
	case w == large && c.rand.IntN(2) == 0:
		a.record(c, "transaction with a long reply", steps, c.transactWithLongReply(commandsOf(steps)))
	case w.atomic():
		results := c.send(w, commandsOf(steps)...)
		a.record(c, string(w), steps, results)
		if w != scripted {
			a.noteNull(nil, results[0].began, results[0])
		}
	default:
		a.recordEach(c, string(w), steps, c.send(w, commandsOf(steps)...))
	}
}

// race has one client append to the keys in turn, while another reads them backwards in pipelines. Neither pauses. A
// pipeline that sees an append must also see the append before it, although another replica answers that read.
func (a *appends) race(c *client, writes bool) {
	const turns = 40
	for i := 0; i < turns && c.working(); i++ {
		var steps []appendStep
		if writes {
			steps = append(steps, a.appendTo(i%len(a.active)))
		} else {
			for _, k := range slices.Backward(slices.Repeat(a.active, 2)) {
				steps = append(steps, readOf(k))
			}
		}
		a.recordEach(c, "race", steps, c.pipeline(commandsOf(steps)...))
	}
}

// mixInPipeline sends single commands, transactions and scripts at once. They must take effect in that order.
// Only parts that conflict can show another order, so most begin with one hot key.
func (a *appends) mixInPipeline(c *client, readShare float64) {
	type part struct {
		way   way
		steps []appendStep
		sent  []command
	}
	ways := []way{plain, plain, transaction, scripted}
	// Scripts end write batches, so some pipelines have none. Key order ignores the keys that a script has not declared.
	if c.Conditions.KeyOrder || c.rand.IntN(2) == 0 {
		ways = ways[:3]
	}
	var parts []part
	var all []command
	hot := c.rand.IntN(len(a.active))
	for range 2 + c.rand.IntN(12) {
		p := part{way: pick(c.rand, ways), steps: a.drawSteps(c, 3, readShare)}
		switch {
		case c.rand.IntN(6) == 0:
		case p.steps[0].readOnly:
			p.steps[0] = readOf(a.active[hot])
		default:
			p.steps[0] = a.appendTo(hot)
		}
		switch p.way {
		case plain:
			p.steps = p.steps[:1]
			p.sent = commandsOf(p.steps)
		case transaction:
			p.sent = inTransaction(commandsOf(p.steps))
		case scripted:
			call := c.groupArguments(commandsOf(p.steps))
			p.sent = []command{write("EVAL", groupScript, call.words)}
		}
		parts, all = append(parts, p), append(all, p.sent...)
	}
	replies := c.pipeline(all...)
	for i, p := range parts {
		results := replies[:len(p.sent)]
		replies = replies[len(p.sent):]
		switch p.way {
		case transaction:
			results = c.unpackTransaction(p.sent, results)
		case scripted:
			results = c.unpack(commandsOf(p.steps), results[0])
		}
		a.record(c, string(p.way)+" in a pipeline", p.steps, results)
		a.history[len(a.history)-1].Follows = i > 0
	}
}

// abandon queues commands in a transaction that must not run, because it is discarded or has an invalid command.
func (a *appends) abandon(c *client, steps []appendStep) {
	all := inTransaction(commandsOf(steps))
	last := len(all) - 1
	if c.rand.IntN(2) == 0 {
		all[last] = read("DISCARD")
	} else {
		all[last] = read("EXEC").mayFail()
		all = slices.Insert(all, 1+c.rand.IntN(last), pick(c.rand, []command{read("GET"), read("NOSUCHCOMMAND")}).mayFail())
	}
	if c.rand.IntN(2) == 0 { // either ending also ends a watch
		all = slices.Insert(all, 0, read("WATCH", pick(c.rand, a.active).name))
	}
	replies := c.pipeline(all...)
	end := replies[len(replies)-1]
	if !end.ok() && end.outcome != Rejected { // the connection may still be in the transaction
		c.disconnect()
	}
	end.outcome = Refused
	a.record(c, "abandoned transaction", steps, slices.Repeat([]result{end}, len(steps)))
}

func commandsOf(steps []appendStep) (commands []command) {
	for _, s := range steps {
		commands = append(commands, s.command)
	}
	return commands
}

// blindScript discards the replies of its commands, which lets the coordinator send them without waiting.
const blindScript = `for i, key in ipairs(KEYS) do redis.call(ARGV[2 * i - 1], key, ARGV[2 * i]) end return 1`

func (a *appends) appendBlindly(c *client, steps []appendStep) {
	var keys, arguments []string
	for _, s := range steps {
		keys, arguments = append(keys, s.words[1]), append(arguments, s.words[0], s.words[2])
	}
	c.connect()
	r := c.eval(blindScript, write(len(keys), keys, arguments))
	r.Value = reply.Value{}
	a.record(c, "script", steps, slices.Repeat([]result{r}, len(steps)))
}

// recordEach records commands that are not atomic together, but take effect in order.
func (a *appends) recordEach(c *client, how string, steps []appendStep, results []result) {
	for i := range steps {
		a.record(c, how, steps[i:i+1], results[i:i+1])
		a.history[len(a.history)-1].Follows = i > 0
	}
}

// record adds one transaction to the history.
func (a *appends) record(c *client, how string, steps []appendStep, results []result) {
	t := listappend.Transaction{Name: c.name + " " + how, Began: results[0].began, Ended: results[0].ended}
	t.ByKey = c.Conditions.KeyOrder
	switch results[0].outcome {
	case Succeeded:
		t.Outcome = listappend.Committed
	case Unknown:
		t.Outcome = listappend.Unknown
	default:
		t.Outcome = listappend.Aborted
	}
	for i, s := range steps {
		t.Ops = append(t.Ops, s.operations(c, results[i])...)
	}
	a.history = append(a.history, t)
}

// operations returns what a step did, according to its result.
func (s appendStep) operations(c *client, r result) (ops []listappend.Op) {
	if s.element > 0 {
		op := listappend.Op{Key: s.keys[0].name, Append: s.element}
		if r.ok() {
			op.Length = int(number(r.Value))
		}
		if s.keys[0].isString {
			op.Length /= elementDigits
		}
		return []listappend.Op{op}
	}
	if !r.ok() {
		return nil
	}
	values := []reply.Value{r.Value}
	if s.name() == "MGET" {
		values = r.Items
	}
	if len(values) != len(s.keys) {
		c.failf(RepliesWellFormed, "%s returned %s", s.command, show(r.Value))
		return nil
	}
	for i, k := range s.keys {
		ops = append(ops, listappend.Op{Key: k.name, Read: k.elements(values[i])})
	}
	return ops
}

// elements decodes the value of a key. An element that is not a number becomes zero, which nobody has appended.
func (k *appendKey) elements(v reply.Value) (list []int) {
	words := texts(v)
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

// readAll reads every key from the healed cluster, so that a lost append is noticed.
func (a *appends) readAll(c *client) {
	const keysPerPipeline = 64
	for keys := range slices.Chunk(a.all, keysPerPipeline) {
		var steps []appendStep
		for _, k := range keys {
			steps = append(steps, readOf(k))
		}
		results, ok := c.insist(commandsOf(steps)...)
		if !ok {
			return
		}
		a.recordEach(c, "final read", steps, results)
	}
}
