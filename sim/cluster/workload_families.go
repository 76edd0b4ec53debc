package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// This file generates the work across partitions. It uses families of keys without a hash tag, which are checked
// together: see [check.Domain]. In its templates $1 to $4 are the keys of a family in a random order, $n is an amount,
// and a semicolon separates the commands of one call. [thread.expand] fills in the rest.

// A familyRepertoire lists the commands that clients run on the keys of a family.
type familyRepertoire struct {
	reads, writes []string
	large         []string // rare writes of many elements
}

var spanningRepertoires = []familyRepertoire{
	{
		reads: []string{"GET $1", "GET $1", "GET $1", "GET $1; GET $2", "GET $1; GET $2; GET $3; GET $4"},
		writes: []string{
			"SET $1 unique", "SET $1 unique", "SET $1 unique", "SET $1 unique", "APPEND $1 unique",
			"SET $1 unique; SET $2 unique", "SET $1 unique; SET $2 unique; SET $3 unique; SET $4 unique", "MSET $1 unique $2 unique",
			"MSETNX $1 unique $2 unique", "DEL $1; DEL $2; DEL $3",
		},
	},
	{
		reads:  []string{"GET $1", "GET $1", "GET $1; GET $2; GET $3"},
		writes: []string{"INCR $1", "INCR $1", "INCR $1", "INCR $1; INCR $2", "INCR $1; GET $2", "SET $1 number"},
	},
	{
		reads: []string{"SMEMBERS $1", "SMEMBERS $1; SMEMBERS $2", "SUNION $1 $2 $3 $4", "SINTER $1 $2", "SDIFF $1 $2 $3"},
		writes: []string{
			"SADD $1 name name", "SADD $1 name name", "SADD $1 name name", "SREM $1 name", "SMOVE $1 $2 name", "SMOVE $1 $2 name",
			"SUNIONSTORE $1 $2 $3", "SUNIONSTORE $1 $1 $2", "SINTERSTORE $1 $2 $3", "SDIFFSTORE $1 $2 $3",
		},
		large: []string{"SADD $1 names", "SREM $1 names; SREM $2 names"},
	},
	{
		reads: []string{"LRANGE $1 0 -1", "LRANGE $1 0 -1; LRANGE $2 0 -1"},
		writes: []string{
			"RPUSH $1 job", "RPUSH $1 job", "RPUSH $1 job; RPUSH $2 job", "LPOP $1 2", "LMOVE $1 $2 LEFT RIGHT", "LMOVE $1 $2 LEFT RIGHT",
			"LMPOP 3 $1 $2 $3 LEFT",
		},
		large: []string{"RPUSH $1 names; RPUSH $2 names", "LPOP $1 300; LPOP $2 300"},
	},
}

// Commands on families of any type.
var (
	familyKeyWrites = []string{
		"DEL $1; DEL $2", "DEL $1; DEL $2; DEL $3; DEL $4", "RENAME $1 $2", "RENAME $1 $2", "RENAMENX $1 $2", "COPY $1 $2 REPLACE",
	}
	familyExpiryWrites = []string{"PEXPIRE $1 ttl", "PEXPIRE $1 ttl; PEXPIRE $2 ttl", "PERSIST $1; PERSIST $2"}
	familyExpiryReads  = []string{"PTTL $1", "PTTL $1; PTTL $2"}
	// familyMistakes are commands that give a key the wrong type, or exceed a limit.
	familyMistakes = []string{"SET $1 unique", "SETRANGE $1 unique"}
)

// Accounts are hashes with one balance each.
var (
	balanceReads = []string{
		"HGETALL $1", "HGETALL $1; HGETALL $2", "HGETALL $1; HGETALL $2; HGETALL $3; HGETALL $4", "HGETALL $1; HGETALL $2; HGETALL $3; HGETALL $4",
	}
	accountUpkeep = []string{"HINCRBY $1 balance $n", "HINCRBY $1 balance $n", "DEL $1"}
)

const plainTransfer = "HINCRBY $1 balance -$n; HINCRBY $2 balance $n"

// Jobs move through the lists of a family.
var (
	jobWrites = []string{
		"RPUSH $1 job", "RPUSH $1 job", "RPUSH $1 job job", "RPUSH $1 job; RPUSH $2 job",
		"LMOVE $1 $2 LEFT RIGHT", "LMOVE $1 $2 LEFT RIGHT", "LMPOP 2 $1 $2 LEFT", "LPOP $1 100",
	}
	jobReads = []string{"LRANGE $1 0 -1; LRANGE $2 0 -1; LRANGE $3 0 -1; LRANGE $4 0 -1"}
	jobWaits = []string{
		"BLPOP $1 timeout", "BLMOVE $1 $2 LEFT RIGHT timeout", "BLMOVE $1 $2 LEFT RIGHT timeout",
		"BLPOP $1 $2 timeout", "BLPOP $1 $2 $3 $4 timeout",
	}
)

// One family at a time has two databases to itself, so that their sizes are known.
var (
	databaseFamilyReads  = []string{"DBSIZE", "DBSIZE", "GET $1", "GET $1; GET $2; GET $3; GET $4"}
	databaseFamilyWrites = []string{
		"SET $1 unique", "SET $1 unique", "DEL $1", "SET $1 unique; SET $2 unique; SET $3 unique", "DEL $1; DEL $2", "RENAME $1 $2",
		"SWAPDB", "SWAPDB", "FLUSHDB",
	}
)

const (
	// maxOverlap is how many writes may be in flight or have an unknown outcome on a family when a pipeline begins to
	// use it. Porcupine tries their orders.
	maxOverlap = 4
	// flushAllShare is the fraction of spanning commands that are FLUSHALL.
	flushAllShare = 0.002
)

// familyPools are the families of a run.
type familyPools struct{ spanning, accounts, queues, databases keyPool }

func newFamilyPools(w plan.Work) familyPools {
	sets := 1 + w.Clients*max(w.Ahead, 1)/12
	return familyPools{
		spanning:  newFamilyPool("family", sets*len(spanningRepertoires)),
		accounts:  newFamilyPool("bank", sets+1),
		queues:    newFamilyPool("jobs", sets),
		databases: newFamilyPool("whole", 1),
	}
}

// newFamilyPool returns a pool of families. A key's name is the family's name plus one letter.
func newFamilyPool(stem string, size int) keyPool {
	return keyPool{make([]slot, size), func(family, generation int) []byte { return fmt.Appendf(nil, "<%s-%d-%d>", stem, family, generation) }}
}

// A familyChoice is the family that most commands of one pipeline use.
type familyChoice struct {
	pool  keyPool
	key   int
	draw  func(*thread, *operation) // nil if the pipeline uses no family
	reads float64                   // the fraction of its commands that only read
}

// chooseFamily decides whether the next pipeline is ordered, and which family it uses.
func (t *thread) chooseFamily() {
	w, pools := &t.plan.Work, &t.keys.families
	t.family, t.ordered = (familyChoice{}), false
	if t.plan.MostPartitions() == 1 || w.Families()+w.Ordered == 0 {
		return
	}
	chance := t.world.Stream("family", uint64(t.client.Node), uint64(t.number), uint64(t.pipeline))
	t.ordered = chance.Chance(w.Ordered) && w.Ahead > 1
	switch at := float64(chance.IntN(1000)) / 1000 * max(w.Families(), 1); {
	case at >= w.Families():
		return
	case at < w.Transfers:
		t.family = familyChoice{pool: pools.accounts, draw: (*thread).drawOnAccounts}
	case at < w.Transfers+w.Queues:
		t.family = familyChoice{pool: pools.queues, draw: (*thread).drawOnJobs}
	case w.Databases > 0 && chance.Chance(0.2) && t.databasesAreFree():
		t.family = familyChoice{pool: pools.databases, draw: (*thread).drawOnDatabases}
	default:
		t.family = familyChoice{pool: pools.spanning, draw: (*thread).drawSpanning}
	}
	t.family.key = t.quietFamily(t.family.pool, chance)
	t.family.reads = w.Reads
	if w.Ahead > 1 && chance.Chance(0.4) { // pipelines of only reads or only writes take separate code paths
		t.family.reads = float64(chance.IntN(2))
	}
}

// quietFamily returns a family with few open writes. If there is none, it replaces a family with a fresh one.
func (t *thread) quietFamily(pool keyPool, chance *sim.Stream) int {
	first := chance.IntN(len(pool.slots))
	for i := range pool.slots {
		if key := (first + i) % len(pool.slots); t.openWrites(pool, key) <= maxOverlap {
			return key
		}
	}
	t.monitor.exemptions.Note(exempt.BoundedSearch)
	pool.slots[first].renew()
	return first
}

// openWrites counts the writes on a family that are in flight or have an unknown outcome, except blocking pops.
func (t *thread) openWrites(pool keyPool, key int) int {
	n, name := pool.slots[key].open, pool.current(key)
	for _, other := range t.threads() {
		for _, e := range other.running {
			if slices.Equal(e.name, name) && !e.blocks && !e.onlyReads() {
				n++
			}
		}
	}
	return n
}

// databasesAreFree reports whether the family that has its own databases can be used by another pipeline. Each
// replacement needs two unused databases, so this family is not replaced merely because it is busy.
func (t *thread) databasesAreFree() bool {
	pool := t.keys.families.databases
	return pool.slots[0].generation < privatePairs(t.plan)-1 && t.openWrites(pool, 0) <= maxOverlap
}

// privatePairs returns how many of the [check.PrivateDatabases] no other workload of a plan writes to.
func privatePairs(p *plan.Plan) int {
	firstTaken := uint8(jobsDB)
	switch {
	case p.Work.Tracking > 0:
		firstTaken = firstCachedDB
	case p.Work.Publishing > 0:
		firstTaken = counterDB
	case p.Work.Evicting > 0:
		firstTaken = firstEvictedDB
	case p.Limits.Memory+p.Volume() > 0:
		firstTaken = ballastDB
	}
	isTaken := func(pair [2]uint8) bool { return pair[1] >= firstTaken }
	return len(slices.DeleteFunc(slices.Clone(check.PrivateDatabases), isTaken))
}

// drawOnFamily generates an operation on the family of the pipeline.
func (t *thread) drawOnFamily() *operation {
	f := &t.family
	e := &operation{pool: f.pool, key: f.key, name: f.pool.use(f.key), onFamily: true}
	f.draw(t, e)
	e.pipelined = !e.watches && !e.blocks
	return e
}

// drawSpanning generates a command or a transaction on keys that mostly have the type of their family.
func (t *thread) drawSpanning(e *operation) {
	w := &t.plan.Work
	mayFlush := w.Databases > 0 && !t.monitor.exemptions.Excuses(exempt.NoFlushes, w.Streams+w.Jobs > 0)
	if mayFlush && t.outcomes.lostSwaps < maxLostSwaps && t.chance.Chance(flushAllShare) {
		e.ops = []store.Op{{Kind: store.Clear, Key: e.name}}
		return
	}
	r := spanningRepertoires[e.key%len(spanningRepertoires)]
	switch reads := t.chance.Chance(t.family.reads); {
	case reads && t.chance.Chance(0.1):
		t.addCommands(e, "WATCH $1")
	case !reads && t.chance.Chance(0.15):
		t.addCommands(e, pick(t, []string{"MULTI $1", "MULTI $1; REQUIRE $1", "MULTI $1; REQUIRE $1; REQUIRE $2"}))
		t.addCommands(e, pick(t, r.writes))
		t.addCommands(e, pick(t, t.familyTemplates(r, t.chance.Chance(0.5))))
	default:
		t.addCommands(e, pick(t, t.familyTemplates(r, reads)))
	}
}

// familyTemplates draws the set of templates from which the next call is chosen.
func (t *thread) familyTemplates(r familyRepertoire, reads bool) []string {
	switch ofExpiry := t.plan.Work.Expiring > 0 && t.chance.Chance(0.12); {
	case reads && ofExpiry:
		return familyExpiryReads
	case reads:
		return r.reads
	case ofExpiry:
		return familyExpiryWrites
	case t.chance.Chance(0.15):
		return familyKeyWrites
	case t.chance.Chance(0.03):
		return familyMistakes
	case r.large != nil && t.chance.Chance(0.04):
		return r.large
	}
	return r.writes
}

// drawOnAccounts generates a transfer, a read of balances, or a WATCH that the thread's next transfer relies on.
func (t *thread) drawOnAccounts(e *operation) {
	reads := t.chance.Chance(t.family.reads)
	switch {
	case reads && t.chance.Chance(0.15):
		e.ops = []store.Op{t.drawFamilyScript(e, "read")}
	case reads:
		t.addCommands(e, pick(t, []string{"", "", "MULTI $1; "})+pick(t, balanceReads))
	case t.watching != "" && strings.HasPrefix(t.watching, string(e.name)):
		t.addCommands(e, "MULTI $1; REQUIRE "+t.watching+pick(t, []string{"; ", "; ", "; REQUIRE $1; "})+plainTransfer)
		t.watching = ""
	case t.chance.Chance(0.25):
		t.addCommands(e, "WATCH $1")
		t.watching = string(e.ops[0].Key)
	case t.chance.Chance(0.4):
		e.ops = []store.Op{t.drawFamilyScript(e, pick(t, familyEndings))}
	case t.chance.Chance(0.2):
		t.addCommands(e, "MULTI $1; "+plainTransfer)
		e.ops = append(e.ops, t.drawFamilyScript(e, pick(t, familyEndings)))
	case t.chance.Chance(0.02):
		t.addCommands(e, familyMistakes[0]) // a key of the wrong type makes a script fail halfway
	case t.chance.Chance(0.4):
		t.addCommands(e, pick(t, accountUpkeep))
	default:
		t.addCommands(e, pick(t, []string{"", "MULTI $1; "})+plainTransfer)
	}
}

// familyEndings lists the endings of [check.TransferScript] that are used in a family.
var familyEndings = []string{"return", "return", "return", "return", "return", "return", "raise", "exhaust"}

// drawFamilyScript generates a transfer by a script that declares both accounts, only the first, or none.
func (t *thread) drawFamilyScript(e *operation, ending string) store.Op {
	keys, declared := t.shuffledKeys(e)[:2], pick(t, []int{2, 2, 1, 1, 0})
	words := slices.Concat(keys[:declared], t.expand(e, ending+" balance number none unique"), keys)
	op := t.drawScriptText(check.UndeclaredTransferScript).Op(doOp(words...).Args, declared, ending == "read")
	op.RESP3 = t.clientNumber()%2 == 0
	return op
}

// drawOnJobs generates a command on the queues of a family. The first thread of each client is a producer, so that not
// all threads wait.
func (t *thread) drawOnJobs(e *operation) {
	templates := jobWrites
	switch e.blocks = t.number > 0 && t.chance.Chance(0.8); {
	case e.blocks:
		templates = jobWaits
		if !t.chance.Chance(0.02) {
			e.wait = t.drawTime(longestWait)
		}
		if t.monitor.exemptions.Excuses(exempt.BelowFeatureLevel, !t.hasKeyspace) { // without the coordinator, a pop over several partitions may skip an earlier key
			templates = jobWaits[:3]
		}
	case t.chance.Chance(t.family.reads):
		templates = jobReads
	case t.chance.Chance(0.08):
		templates = familyKeyWrites
	case t.chance.Chance(t.plan.Work.Expiring / 2):
		templates = familyExpiryWrites
	case t.chance.Chance(0.005):
		templates = familyMistakes
	}
	t.addCommands(e, pick(t, templates))
}

// drawOnDatabases generates a command or a transaction in the two databases of a family.
func (t *thread) drawOnDatabases(e *operation) {
	pair := check.PrivateDatabases[e.pool.slots[e.key].generation]
	template := pick(t, databaseFamilyWrites)
	if t.chance.Chance(t.family.reads) {
		template = pick(t, databaseFamilyReads)
	} else if t.chance.Chance(0.25) {
		template = fmt.Sprintf("MULTI $1; DBSIZE; %s; %s; DBSIZE", template, pick(t, databaseFamilyWrites))
	}
	t.addCommands(e, template)
	first := t.chance.IntN(2)
	for i := range e.ops {
		e.ops[i].DB = pair[first]
		if e.ops[i].Kind == store.Swap {
			e.ops[i].OtherDB = pair[1-first]
		}
	}
}

// keylessOps are the operations of the commands on whole databases.
var keylessOps = map[string]store.Op{"DBSIZE": {Kind: store.Size}, "SWAPDB": {Kind: store.Swap}, "FLUSHDB": {Kind: store.Clear, OnlyDB: true}}

// addCommands appends the commands of a template to the operations of e.
func (t *thread) addCommands(e *operation, template string) {
	keys := t.shuffledKeys(e)
	filler := strings.NewReplacer("$1", keys[0], "$2", keys[1], "$3", keys[2], "$4", keys[3], "$n", fmt.Sprint(1+t.chance.IntN(99)))
	for command := range strings.SplitSeq(filler.Replace(template), "; ") {
		op, keyless := keylessOps[command]
		op.Key = e.name
		if !keyless {
			op = t.drawCommand(e, command)
		}
		e.ops = append(e.ops, op)
	}
}

// shuffledKeys returns the keys of a family. Their last letters put them into four different quarters of the slots.
func (t *thread) shuffledKeys(e *operation) (keys []string) {
	for i, letter := range "abcd" {
		keys = slices.Insert(keys, t.chance.IntN(i+1), string(e.name)+string(letter))
	}
	return keys
}

// partitionsOf returns the sorted partitions of the declared keys of an operation. A keyless operation on a family uses
// all partitions.
func (t *thread) partitionsOf(e *operation) (list []int) {
	switch {
	case e.everywhere():
		for p := range t.layout().Span() {
			list = append(list, p)
		}
		return list
	case !e.onFamily && (!t.keysMove || len(e.keys) == 0): // while keys move, a hash tag may lie in two partitions
		return []int{t.locate(e.name)}
	case len(e.keys) == 0:
		return []int{0}
	}
	for _, key := range e.keys {
		list = append(list, t.locate([]byte(key)))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// everywhere reports whether e affects whole databases in all partitions.
func (e *operation) everywhere() bool {
	return e.inAll || (e.onFamily && slices.ContainsFunc(e.ops, func(op store.Op) bool { return op.Keyless() }))
}

// spans reports whether the declared keys of e lie in several partitions.
func (e *operation) spans() bool { return len(e.partitions) > 1 }

// maySpan reports whether the declared keys of e may lie in several partitions when e runs, or in the layout that its
// client knows.
func (t *thread) maySpan(e *operation) bool {
	isOther := func(key string) bool { return key != e.keys[0] }
	return e.spans() || (t.keysMove && (e.everywhere() || slices.ContainsFunc(e.keys, isOther)))
}

// mayRunInRound reports whether the coordinator may run e.
func (t *thread) mayRunInRound(e *operation) bool {
	mayLeavePartition := t.maySpan(e) || e.twin != nil || store.HasScript(e.ops)
	return t.plan.MostPartitions() > 1 && (e.ordered || mayLeavePartition)
}

// follows reports whether two ordered calls of one pipeline must take effect in their order.
func (t *thread) follows(first, second *operation) bool {
	return first.ordered && second.ordered && !t.monitor.exemptions.Excuses(exempt.BelowFeatureLevel, second.confined && !second.sharesKey(first))
}
