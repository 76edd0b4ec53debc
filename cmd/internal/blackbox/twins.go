package blackbox

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/kv/reply"
)

// twins is one client of the workload that draws from the whole table of data commands. It owns two families of keys,
// and sends every command to both. The subject family gets the commands first, in any way, and usually spans the
// partitions. The reference family has one hash tag, and gets the commands that have run, one by one. The replies and
// the contents of the two families must be equal.
//
// Plain commands in one partition can serve as the reference because the differential tests compare them with Redis.
type twins struct {
	subject, reference *selector
	// watcher watches one key of the subject while a group of commands runs.
	watcher *client
	table   []tableRow
	history *twinHistory

	*twinFamily
	families int
	groups   int
	retired  []*twinFamily
	payloads []string // for RESTORE
}

// A twinFamily describes one pair of families.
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

func runTwins(w *workload) {
	var history twinHistory
	for range twinClients {
		w.spawn(options{protocol: 2}, func(c *client) {
			t := &twins{
				subject:   newSelector(c, "0"),
				reference: newSelector(w.newClient(options{steady: true, protocol: 2}), "0"),
				watcher:   w.newClient(options{steady: true}),
				history:   &history,
				payloads:  []string{"\x00\xc0\n\n\x00n\x9fWE\x0e\xaec\xbb", "damaged"},
			}
			defer t.reference.disconnect()
			defer t.watcher.disconnect()
			t.table = t.reference.readTable()
			t.run()
		})
	}
	w.join()
	w.fail(history.check()...)
	w.require(len(history.replies) > 0, "no reply was compared")
}

func (t *twins) run() {
	for t.table != nil && t.continues() {
		t.beginFamily()
		if t.exercise() {
			t.retired = append(t.retired, t.twinFamily)
		} else {
			t.remove(t.twinFamily)
		}
		if len(t.retired) > maxRetiredTwins {
			t.audit(t.retired[0])
			t.remove(t.retired[0])
			t.retired = t.retired[1:]
		}
	}
	for _, f := range t.retired {
		t.audit(f)
	}
}

func (t *twins) continues() bool {
	return t.subject.working() || (t.groups < minTwinGroups && !t.subject.canceled())
}

// beginFamily chooses new keys, and a few types for them so that the commands meet each other's data.
func (t *twins) beginFamily() {
	c := t.subject
	t.families++
	g := draw.New(c.rand)
	g.Groups = []string{"string", "list", "set", "hash", "sorted-set", "stream", "hyperloglog", "geo"}
	g.Shuffle(len(g.Groups), func(i, j int) { g.Groups[i], g.Groups[j] = g.Groups[j], g.Groups[i] })
	g.Groups = g.Groups[:2]
	g.Size, g.Prefix, g.Databases = draw.OneOf(g, 3, 3, 8, 8, 30), twinPlaceholder, twinDatabases
	if roomy := c.Conditions.MemoryBytes == 0 && c.Conditions.VolumeBytes == 0; roomy && g.OneIn(10) {
		g.Size = 700
	}
	g.Lifetime = func() int64 { return twinLifetime * (1 + g.Int64N(2)) }
	g.Payload = func() string { return pick(c.rand, t.payloads) }
	if c.Conditions.WrongClocks {
		g.Streams.MinIdle = 2 * twinLifetime * 1000
	}

	name := fmt.Sprintf("%s:%d:", c.name, t.families)
	t.twinFamily = &twinFamily{
		subjectPrefix:   name + draw.OneOf(g, "(spread)", "(spread)", "(spread)", fmt.Sprintf("{%05ds}", g.IntN(1000))),
		referencePrefix: name + fmt.Sprintf("{%05dr}", g.IntN(1000)),
		generator:       g,
	}
	// Commands with several keys have the most code of their own across partitions, much of it for errors. Half of the
	// families concentrate on them.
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
func (c twinCommand) on(prefix string) command {
	one := command{readOnly: !c.row.is("write"), expectsErrors: true}
	for _, word := range c.words {
		one.words = append(one.words, strings.Replace(word, twinPlaceholder, prefix, 1))
	}
	if c.row.is("blocking") {
		one.blocks = 2 * time.Millisecond
	}
	return one
}

func (c twinCommand) has(option string) bool {
	return slices.ContainsFunc(c.words, func(word string) bool { return strings.EqualFold(word, option) })
}

// The widened commands sometimes repeat their arguments, because a command with more than wideKeys keys takes another path.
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
		if row.Name == "msetex" && slices.Contains(c.words, "junk") {
			continue // it may create a key of that name, which all families would share
		}
		comparesTTLs := strings.HasSuffix(row.Name, "expire") && (c.has("GT") || c.has("LT"))
		if dependsOnTiming := drawn.Expires || comparesTTLs; !dependsOnTiming && !(onlyReads && row.is("write")) {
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
			t.subject.pause()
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
	w := c.drawWay()
	if g.OneIn(4) {
		w = guessing
	}
	inScript := w == scripted || w == guessing
	commands = slices.DeleteFunc(commands, func(one twinCommand) bool { return !one.mayBeSent(w) })
	if len(commands) == 0 {
		return true
	}
	c.use(draw.OneOf(g, c.db, c.db, "0", "0", "0", "0", "0", "1"))
	speak(c.client, draw.OneOf(g, c.protocol, c.protocol, c.protocol, 2, 3))
	t.reference.use(c.db)
	if inScript {
		speak(t.reference.client, 2)
	} else {
		speak(t.reference.client, c.protocol)
	}

	finishWatch := t.watch(commands)
	var results []result
	switch {
	case w == guessing:
		results = t.sendGuessing(commands)
	case w == transaction && g.OneIn(8):
		results = t.sendDoomed(commands)
	default:
		results = c.send(w, twinCommandsOn(commands, t.subjectPrefix)...)
	}
	for i := 0; i < len(commands) && !inScript; i++ {
		c.follow(commands[i].on(""), results[i])
	}
	finishWatch()
	return t.replay(w, commands, results)
}

// mayBeSent reports whether a command has the same reply in a way as it has plainly, apart from the types of the reply.
func (c twinCommand) mayBeSent(w way) bool {
	const maxUnpacked = 8000 // docs/scripts.md
	switch {
	case w == guessing && c.row.Name == "spop": // the reference needs its reply, which an error of the script would hide
		return false
	case w == scripted || w == guessing:
		return c.row.accepts(c.words) && !c.row.is("noscript") && !c.has("BLOCK") && len(c.words) < maxUnpacked
	}
	return true
}

func twinCommandsOn(commands []twinCommand, prefix string) (list []command) {
	for _, c := range commands {
		list = append(list, c.on(prefix))
	}
	return list
}

// speak switches a client to a version of the protocol.
func speak(c *client, protocol int) {
	if c.protocol == protocol {
		return
	}
	c.protocol, c.resp3 = protocol, protocol == 3
	if c.conn != nil && !c.exchange(read("HELLO", protocol))[0].ok() {
		c.disconnect()
	}
}

// replay sends the reference those commands that have run on the subject, and records both replies.
func (t *twins) replay(w way, commands []twinCommand, results []result) bool {
	malformed := func(c twinCommand) bool { return !c.row.accepts(c.words) }
	if w.atomic() && slices.ContainsFunc(commands, malformed) {
		if results[0].outcome == Succeeded {
			t.subject.failf(RepliesWellFormed, "a transaction ran although one of its commands had the wrong number of arguments")
		}
		return true
	}
	if w == guessing && results[0].outcome == Rejected {
		return t.replayUntilError(commands, results[0])
	}
	for i, c := range commands {
		switch results[i].outcome {
		case Refused:
			if c.row.Name == "select" && !w.atomic() { // its reply was lost, so the database of later commands is unknown
				return false
			}
		case Unknown:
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

func (t *twins) record(r twinReply, w way, subject result) {
	r.way, r.at, r.subjectPrefix, r.referencePrefix = w, subject.ended, t.subjectPrefix, t.referencePrefix
	t.history.replies = append(t.history.replies, r)
}

// allowBothOutcomes allows the contents before and after commands whose outcome is unknown, if they are atomic together.
func (t *twins) allowBothOutcomes(w way, commands []twinCommand, results []result) {
	t.subject.disconnect() // its database is unknown
	if !w.atomic() {
		if slices.ContainsFunc(results[1:], func(r result) bool { return r.outcome != Refused }) {
			return
		}
		commands = commands[:1]
	}
	db := t.reference.db
	random := func(c twinCommand) bool { return c.row.Name == "spop" }
	if slices.ContainsFunc(commands, random) || !t.allowContents() {
		return
	}
	t.reference.use(db)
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
	r, ok := t.persist(read("SRANDMEMBER", one.words[1:]).mayFail())
	record.reference = r.Value
	if members := leafTexts(subject); ok && len(members) > 0 {
		_, ok = t.persist(write("SREM", one.words[1], members).mayFail())
	}
	return record, ok
}

// persist repeats a command on the reference's connection while it is refused. It gives up after a while, and reports
// whether the command has run.
func (t *twins) persist(one command) (result, bool) {
	results, ok := t.persistAll(one)
	return results[0], ok
}

// persistAll is like persist for several reads.
func (t *twins) persistAll(commands ...command) (results []result, ok bool) {
	const attempts, retryPause = 8, 100 * time.Millisecond
	c := t.reference
	if !c.working() && commands[0].readOnly && commands[0].name() != "SELECT" {
		if results, ok = c.insist(commands...); !ok {
			results = make([]result, len(commands))
		}
		return results, ok
	}
	for range attempts {
		results = c.pipeline(commands...)
		c.follow(commands[0], results[0])
		if !slices.ContainsFunc(results, func(r result) bool { return r.outcome == Refused }) {
			return results, results[0].outcome != Unknown
		}
		c.sleep(retryPause)
	}
	return results, false
}
