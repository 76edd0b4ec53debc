// Package twins is the workload that draws from the whole table of data commands. Each client owns two families of
// keys, and sends every command to both. The subject family usually spans the partitions, and gets the commands first,
// in any way. The reference family has one hash tag, and gets the commands that have run, one by one. The replies and
// the contents of the two families must be equal (check.go).
//
// Plain commands in one partition can serve as the reference because the differential tests compare them with Redis.
package twins

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// twins is one client of the workload. It owns two families of keys at a time, the subject and the reference.
type twins struct {
	subject, reference *driver.Selector
	// watcher watches one key of the subject while a group of commands runs.
	watcher *driver.Client
	table   []tableRow
	history *twinHistory

	*twinFamily
	families int
	groups   int
	retired  []*twinFamily
	payloads []string // for RESTORE
}

// A twinFamily describes one pair of a subject family and a reference family.
type twinFamily struct {
	// The two prefixes have the same length. Drawn commands have twinPlaceholder instead.
	subjectPrefix, referencePrefix string
	generator                      *draw.Generator
	rows                           []tableRow
	// allowed are the contents that the subject may have after its last command. There are two after an unknown outcome.
	allowed []twinContents
}

const (
	twinPlaceholder = "twin/"
	// maxRetiredTwins is how many families wait for their audit, so that they live through crashes, snapshots and moves.
	maxRetiredTwins = 3
	twinClients     = 3
	// minTwinGroups is how many groups of commands a client sends. If faults hold it up, it continues after they have ended.
	minTwinGroups = 50
)

var twinDatabases = []string{"0", "1"}

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	history := twinHistory{Tally: w.Tally}
	for range twinClients {
		w.Spawn(driver.Options{Protocol: 2}, func(c *driver.Client) {
			t := &twins{
				subject:   driver.NewSelector(c, "0"),
				reference: driver.NewSelector(w.NewClient(driver.Options{Steady: true, Protocol: 2}), "0"),
				watcher:   w.NewClient(driver.Options{Steady: true}),
				history:   &history,
				payloads:  []string{"\x00\xc0\n\n\x00n\x9fWE\x0e\xaec\xbb", "damaged"},
			}
			defer t.reference.Disconnect()
			defer t.watcher.Disconnect()
			t.table = readTable(t.reference.Client)
			t.run()
		})
	}
	w.Join()
	w.Fail(history.check()...)
	w.Require(len(history.replies) > 0, "no reply was compared")
}

func (t *twins) run() {
	for t.table != nil && t.continues() {
		t.beginFamily()
		if t.exercise() {
			t.retired = append(t.retired, t.twinFamily)
		} else {
			t.history.Note(exempt.MixedOutcomes)
			t.remove(t.twinFamily)
		}
		if len(t.retired) > maxRetiredTwins && t.audit(t.retired[0]) {
			t.remove(t.retired[0])
			t.retired = t.retired[1:]
		}
	}
	for _, f := range t.retired {
		t.audit(f)
	}
}

func (t *twins) continues() bool {
	return t.subject.Working() || (t.groups < minTwinGroups && !t.subject.Canceled())
}

// beginFamily chooses new keys. It limits them to a few data types, so that commands often operate on each other's
// data.
func (t *twins) beginFamily() {
	c := t.subject
	t.families++
	g := draw.New(c.Rand)
	g.Groups = []string{"string", "list", "set", "hash", "sorted-set", "stream", "hyperloglog", "geo"}
	g.Shuffle(len(g.Groups), func(i, j int) { g.Groups[i], g.Groups[j] = g.Groups[j], g.Groups[i] })
	g.Groups = g.Groups[:2]
	g.Size, g.Prefix, g.Databases = draw.OneOf(g, 3, 3, 8, 8, 30), twinPlaceholder, twinDatabases
	if !c.SavesSpace() && g.OneIn(10) {
		g.Size = 700
	}
	g.Lifetime = func() int64 { return twinLifetime * (1 + g.Int64N(2)) }
	g.Payload = func() string { return driver.Pick(c.Rand, t.payloads) }
	if c.Excuses(exempt.ClockSkip, c.Conditions.WrongClocks) {
		g.Streams.MinIdle = 2 * twinLifetime * 1000
	}

	name := fmt.Sprintf("%s:%d:", c.Name, t.families)
	t.twinFamily = &twinFamily{
		subjectPrefix:   name + draw.OneOf(g, "(spread)", "(spread)", "(spread)", fmt.Sprintf("{%05ds}", g.IntN(1000))),
		referencePrefix: name + fmt.Sprintf("{%05dr}", g.IntN(1000)),
		generator:       g,
	}
	t.subjectPrefix += c.Padding(name)
	t.referencePrefix += c.Padding(name)
	// Commands with several keys have the most special code for running across partitions, much of it for errors. Half
	// of the families concentrate on them.
	emphasis := 3
	if g.OneIn(2) {
		emphasis, g.StrayOdds = 24, 2
	}
	for _, row := range t.table {
		weight := twinWeight(row, g.Groups)
		if row.severalKeys {
			weight *= emphasis
		}
		t.rows = append(t.rows, slices.Repeat([]tableRow{row}, weight)...)
	}
}

// twinWeight returns how often a row is drawn for keys of some groups.
func twinWeight(row tableRow, groups []string) int {
	anyType := row.Group == "generic" || row.Name == "memory|usage" || row.Name == "restore-asking"
	switch {
	case row.Name == "select" || row.Name == "ping" || row.Name == "echo":
		return 1
	case !strings.Contains(row.Usage, "key") && !row.severalKeys:
		return 0
	case anyType:
		return 1
	case !slices.Contains(groups, strings.Replace(row.Group, "bitmap", "string", 1)):
		return 0
	}
	return 3
}

// A twinCommand is a drawn command, whose keys begin with twinPlaceholder.
type twinCommand struct {
	row   tableRow
	words []string
	// call is how a script calls the command, if that script is twinScript.
	call scriptCall
}

// on returns the command for one family.
func (c twinCommand) on(prefix string) driver.Command {
	one := driver.Command{ReadOnly: !c.row.is("write"), ExpectsErrors: true}
	for _, word := range c.words {
		one.Words = append(one.Words, strings.Replace(word, twinPlaceholder, prefix, 1))
	}
	if c.row.is("blocking") {
		one.Blocks = 2 * time.Millisecond
	}
	return one
}

func (c twinCommand) has(option string) bool {
	return slices.ContainsFunc(c.words, func(word string) bool { return strings.EqualFold(word, option) })
}

// The commands in widened sometimes repeat their arguments, because a command with more than wideKeys keys takes
// another path.
var widened = []string{"mget", "mset", "del", "unlink", "exists", "touch"}

const wideKeys = 4096

// drawCommands returns a few commands, or the commands that fill some keys.
func (t *twins) drawCommands(fills int) (commands []twinCommand) {
	g := t.generator
	for range fills {
		for _, c := range g.Fill(draw.OneOf(g, g.Groups...)) {
			i := slices.IndexFunc(t.table, func(row tableRow) bool { return row.Name == c.Row })
			commands = append(commands, twinCommand{row: t.table[i], words: c.Args})
		}
	}
	onlyReads := g.OneIn(6)
	for n := 1 + g.IntN(draw.OneOf(g, 1, 4, 8, 12)); len(commands) < n; {
		row := draw.OneOf(g, t.rows...)
		drawn := g.Command(row.Row)
		c := twinCommand{row: row, words: drawn.Args}
		if slices.Contains(widened, row.Name) && row.accepts(c.words) && g.OneIn(400) {
			c.words = append(c.words, slices.Repeat(c.words[1:], (1+g.IntN(2))*wideKeys/(len(c.words)-1))...)
		}
		sharesKey := row.Name == "msetex" && slices.Contains(c.words, "junk") // it may create a key of that name
		comparesTTLs := strings.HasSuffix(row.Name, "expire") && (c.has("GT") || c.has("LT"))
		isOmitted := t.history.Excuses(exempt.UnrepeatableCommands, sharesKey || drawn.Expires || comparesTTLs)
		if !isOmitted && !(onlyReads && row.is("write")) {
			commands = append(commands, c)
		}
	}
	return commands
}

// exercise sends groups of commands to the current family. It reports whether the family's contents are known afterwards.
func (t *twins) exercise() bool {
	g, fills := t.generator, 5
	for range 5 + g.IntN(30) {
		if g.OneIn(4) {
			t.subject.TakePause()
		}
		if !t.continues() {
			break
		}
		t.groups++
		if g.OneIn(5) {
			fills++
		}
		if !t.runGroup(t.drawCommands(fills)) {
			return t.allowed != nil
		}
		fills = 0
	}
	return t.allowContents()
}

// allowContents adds the contents of the reference to those that the subject may have.
func (t *twins) allowContents() bool {
	contents, ok := t.readContents(t.referencePrefix)
	t.allowed = append(t.allowed, contents)
	if !ok {
		t.allowed = nil
	}
	return ok
}

// runGroup sends commands to both families. It reports false if the families may differ afterwards.
func (t *twins) runGroup(commands []twinCommand) bool {
	c, g := t.subject, t.generator
	w := c.DrawWay()
	if g.OneIn(4) {
		w = guessing
	}
	inScript := w == driver.Scripted || w == guessing
	commands = slices.DeleteFunc(commands, func(one twinCommand) bool { return t.history.Excuses(exempt.UnrepeatableCommands, !one.mayBeSent(w)) })
	if len(commands) == 0 {
		return true
	}
	c.Use(draw.OneOf(g, c.DB, c.DB, "0", "0", "0", "0", "0", "1"))
	speak(c.Client, draw.OneOf(g, c.Protocol, c.Protocol, c.Protocol, 2, 3))
	t.reference.Use(c.DB)
	if inScript {
		speak(t.reference.Client, 2)
	} else {
		speak(t.reference.Client, c.Protocol)
	}

	finishWatch := t.watch(commands)
	var results []driver.Result
	switch {
	case w == guessing:
		results = t.sendGuessing(commands)
	case w == driver.Transaction && g.OneIn(8):
		results = t.sendDoomed(commands)
	default:
		results = c.Send(w, twinCommandsOn(commands, t.subjectPrefix)...)
	}
	if w.Atomic() && t.history.Excuses(exempt.OversizedTransaction, exceedsBudget(twinCommandsOn(commands, t.subjectPrefix), results[0])) {
		for i := range results {
			results[i].Outcome = driver.Refused
		}
	}
	for i := 0; i < len(commands) && !inScript; i++ {
		c.Follow(commands[i].on(""), results[i])
	}
	finishWatch()
	return t.replay(w, commands, results)
}

// exceedsBudget reports whether a node has rejected commands as too large for its memory budget, and they are indeed larger than
// the smallest budget allows. That happens if a command has thousands of long keys.
func exceedsBudget(commands []driver.Command, first driver.Result) bool {
	const allowedBytes = 40 << 20
	bytes := 0
	for _, command := range commands {
		for _, word := range command.Words {
			bytes += len(word)
		}
	}
	return bytes > allowedBytes && driver.Mentions(first.Value, "this node's budget allows")
}

// mayBeSent reports whether sending a command in the way w gives the same reply as sending it plainly, apart from the
// reply's types.
func (c twinCommand) mayBeSent(w driver.Way) bool {
	const maxUnpacked = 8000 // docs/use/scripts.md
	switch {
	case w == guessing && c.row.Name == "spop": // the reference needs to know the popped members, and a script error would hide them
		return false
	case w == driver.Scripted || w == guessing:
		return c.row.accepts(c.words) && !c.row.is("noscript") && !c.has("BLOCK") && len(c.words) < maxUnpacked
	}
	return true
}

func twinCommandsOn(commands []twinCommand, prefix string) (list []driver.Command) {
	for _, c := range commands {
		list = append(list, c.on(prefix))
	}
	return list
}

// speak switches a client to RESP2 or RESP3.
func speak(c *driver.Client, protocol int) {
	if c.Protocol == protocol {
		return
	}
	c.Protocol, c.RESP3 = protocol, protocol == 3
	if c.Conn != nil && !c.Exchange(driver.Read("HELLO", protocol))[0].OK() {
		c.Disconnect()
	}
}

// replay repeats on the reference the commands that have run on the subject, and records both replies.
func (t *twins) replay(w driver.Way, commands []twinCommand, results []driver.Result) bool {
	malformed := func(c twinCommand) bool { return !c.row.accepts(c.words) }
	if w.Atomic() && slices.ContainsFunc(commands, malformed) {
		if results[0].Outcome == driver.Succeeded {
			t.subject.Failf(driver.RepliesWellFormed, "a transaction ran although one of its commands had the wrong number of arguments")
		}
		return true
	}
	if w == guessing && results[0].Outcome == driver.Rejected {
		return t.replayUntilError(commands, results[0])
	}
	for i, c := range commands {
		switch results[i].Outcome {
		case driver.Refused:
			if c.row.Name == "select" && !w.Atomic() { // its reply was lost, so the database of later commands is unknown
				return false
			}
		case driver.Unknown:
			t.allowBothOutcomes(w, commands[i:], results[i:])
			return false
		default:
			record, ok := t.askReference(c, results[i].Value)
			if !ok {
				return false
			}
			if c.call == usedCall {
				t.record(record, w, results[i])
			} else if c.call == raisingCall && record.reference.IsError() {
				record.subject = reply.Value{Kind: '+', Text: []byte("(no error)")}
				t.record(record, w, results[i])
			}
		}
	}
	return true
}

func (t *twins) record(r twinReply, w driver.Way, subject driver.Result) {
	r.way, r.at, r.subjectPrefix, r.referencePrefix = w, subject.Ended, t.subjectPrefix, t.referencePrefix
	t.history.replies = append(t.history.replies, r)
}

// allowBothOutcomes handles an unknown outcome. If the commands are atomic, the subject may have the contents from
// before or after them, and both are recorded as allowed.
func (t *twins) allowBothOutcomes(w driver.Way, commands []twinCommand, results []driver.Result) {
	t.subject.Disconnect() // its database is unknown
	if !w.Atomic() {
		if slices.ContainsFunc(results[1:], func(r driver.Result) bool { return r.Outcome != driver.Refused }) {
			return
		}
		commands = commands[:1]
	}
	db := t.reference.DB
	random := func(c twinCommand) bool { return c.row.Name == "spop" }
	if slices.ContainsFunc(commands, random) || !t.allowContents() {
		return
	}
	t.reference.Use(db)
	for _, c := range commands {
		r, ok := t.persist(c.on(t.referencePrefix))
		if !ok {
			t.allowed = nil
			return
		}
		if c.call == raisingCall && r.IsError() {
			break
		}
	}
	t.allowContents()
}

// askReference runs a command on the reference. It reports false if that has failed.
func (t *twins) askReference(c twinCommand, subject reply.Value) (record twinReply, ok bool) {
	record = twinReply{command: c, subject: subject}
	if list := c.population(); list != nil {
		population, ok := t.persist(list.on(t.referencePrefix))
		if !ok {
			return record, false
		}
		record.population = population.Value
	}
	one := c.on(t.referencePrefix)
	if c.row.Name != "spop" || subject.IsError() {
		r, ok := t.persist(one)
		record.reference = r.Value
		return record, ok
	}
	// The reference must lose the members that the subject has lost, and must offer as many.
	r, ok := t.persist(driver.Read("SRANDMEMBER", one.Words[1:]).MayFail())
	record.reference = r.Value
	if members := driver.LeafTexts(subject); ok && len(members) > 0 {
		_, ok = t.persist(driver.Write("SREM", one.Words[1], members).MayFail())
	}
	return record, ok
}

// persist repeats a command on the reference's connection while it is refused. It gives up after a while, and reports
// whether the command has run.
func (t *twins) persist(one driver.Command) (driver.Result, bool) {
	results, ok := t.persistAll(one)
	return results[0], ok
}

// persistAll is like persist for several reads.
func (t *twins) persistAll(commands ...driver.Command) (results []driver.Result, ok bool) {
	const attempts, retryPause = 8, 100 * time.Millisecond
	c := t.reference
	if !c.Working() && commands[0].ReadOnly && commands[0].Name() != "SELECT" {
		if results, ok = c.Insist(commands...); !ok {
			results = make([]driver.Result, len(commands))
		}
		return results, ok
	}
	for range attempts {
		results = c.Pipeline(commands...)
		c.Follow(commands[0], results[0])
		if !slices.ContainsFunc(results, func(r driver.Result) bool { return r.Outcome == driver.Refused }) {
			return results, results[0].Outcome != driver.Unknown
		}
		c.Sleep(retryPause)
	}
	return results, false
}
