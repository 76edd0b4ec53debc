package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// This file generates the work across partitions. It uses families of keys without a hash tag, which are checked
// together: see [check.Domain]. In its templates $1 to $4 are the keys of a family in a random order, $n is an amount,
// and a semicolon separates the commands of one call. [lane.expand] fills in the rest.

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
	draw  func(*lane, *operation) // nil if the pipeline uses no family
	reads float64                 // the fraction of its commands that only read
}

// chooseFamily decides whether the next pipeline is ordered, and which family it uses.
func (l *lane) chooseFamily() {
	w, pools := &l.plan.Work, &l.keys.families
	l.family, l.ordered = (familyChoice{}), false
	if l.plan.MostPartitions() == 1 || w.Families()+w.Ordered == 0 {
		return
	}
	chance := l.world.Stream("family", uint64(l.client.Node), uint64(l.number), uint64(l.pipeline))
	l.ordered = chance.Chance(w.Ordered) && w.Ahead > 1
	switch at := float64(chance.IntN(1000)) / 1000 * max(w.Families(), 1); {
	case at >= w.Families():
		return
	case at < w.Transfers:
		l.family = familyChoice{pool: pools.accounts, draw: (*lane).drawOnAccounts}
	case at < w.Transfers+w.Queues:
		l.family = familyChoice{pool: pools.queues, draw: (*lane).drawOnJobs}
	case w.Databases > 0 && chance.Chance(0.2) && l.databasesAreFree():
		l.family = familyChoice{pool: pools.databases, draw: (*lane).drawOnDatabases}
	default:
		l.family = familyChoice{pool: pools.spanning, draw: (*lane).drawSpanning}
	}
	l.family.key = l.quietFamily(l.family.pool, chance)
	l.family.reads = w.Reads
	if w.Ahead > 1 && chance.Chance(0.4) { // pipelines of only reads or only writes take separate code paths
		l.family.reads = float64(chance.IntN(2))
	}
}

// quietFamily returns a family with few open writes. If there is none, it replaces a family with a fresh one.
func (l *lane) quietFamily(pool keyPool, chance *sim.Stream) int {
	first := chance.IntN(len(pool.slots))
	for i := range pool.slots {
		if key := (first + i) % len(pool.slots); l.openWrites(pool, key) <= maxOverlap {
			return key
		}
	}
	pool.slots[first].renew()
	return first
}

// openWrites counts the writes on a family that are in flight or have an unknown outcome, except blocking pops.
func (l *lane) openWrites(pool keyPool, key int) int {
	n, name := pool.slots[key].open, pool.current(key)
	for _, other := range l.lanes() {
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
func (l *lane) databasesAreFree() bool {
	pool := l.keys.families.databases
	return pool.slots[0].generation < privatePairs(l.plan)-1 && l.openWrites(pool, 0) <= maxOverlap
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
func (l *lane) drawOnFamily() *operation {
	f := &l.family
	e := &operation{pool: f.pool, key: f.key, name: f.pool.use(f.key), onFamily: true}
	f.draw(l, e)
	e.pipelined = !e.watches && !e.blocks
	return e
}

// drawSpanning generates a command or a transaction on keys that mostly have the type of their family.
func (l *lane) drawSpanning(e *operation) {
	// Stream readers rely on a stream that only grows, and no job may vanish. So plans with those do not flush.
	if w := &l.plan.Work; w.Databases > 0 && w.Streams+w.Jobs == 0 && l.outcomes.lostSwaps < maxLostSwaps && l.chance.Chance(flushAllShare) {
		e.ops = []store.Op{{Kind: store.Clear, Key: e.name}}
		return
	}
	r := spanningRepertoires[e.key%len(spanningRepertoires)]
	switch reads := l.chance.Chance(l.family.reads); {
	case reads && l.chance.Chance(0.1):
		l.addCommands(e, "WATCH $1")
	case !reads && l.chance.Chance(0.15):
		l.addCommands(e, pick(l, []string{"MULTI $1", "MULTI $1; REQUIRE $1", "MULTI $1; REQUIRE $1; REQUIRE $2"}))
		l.addCommands(e, pick(l, r.writes))
		l.addCommands(e, pick(l, l.familyTemplates(r, l.chance.Chance(0.5))))
	default:
		l.addCommands(e, pick(l, l.familyTemplates(r, reads)))
	}
}

// familyTemplates draws the set of templates from which the next call is chosen.
func (l *lane) familyTemplates(r familyRepertoire, reads bool) []string {
	switch ofExpiry := l.plan.Work.Expiring > 0 && l.chance.Chance(0.12); {
	case reads && ofExpiry:
		return familyExpiryReads
	case reads:
		return r.reads
	case ofExpiry:
		return familyExpiryWrites
	case l.chance.Chance(0.15):
		return familyKeyWrites
	case l.chance.Chance(0.03):
		return familyMistakes
	case r.large != nil && l.chance.Chance(0.04):
		return r.large
	}
	return r.writes
}

// drawOnAccounts generates a transfer, a read of balances, or a WATCH that the lane's next transfer relies on.
func (l *lane) drawOnAccounts(e *operation) {
	reads := l.chance.Chance(l.family.reads)
	switch {
	case reads && l.chance.Chance(0.15):
		e.ops = []store.Op{l.drawFamilyScript(e, "read")}
	case reads:
		l.addCommands(e, pick(l, []string{"", "", "MULTI $1; "})+pick(l, balanceReads))
	case l.watching != "" && strings.HasPrefix(l.watching, string(e.name)):
		l.addCommands(e, "MULTI $1; REQUIRE "+l.watching+pick(l, []string{"; ", "; ", "; REQUIRE $1; "})+plainTransfer)
		l.watching = ""
	case l.chance.Chance(0.25):
		l.addCommands(e, "WATCH $1")
		l.watching = string(e.ops[0].Key)
	case l.chance.Chance(0.4):
		e.ops = []store.Op{l.drawFamilyScript(e, pick(l, familyEndings))}
	case l.chance.Chance(0.2):
		l.addCommands(e, "MULTI $1; "+plainTransfer)
		e.ops = append(e.ops, l.drawFamilyScript(e, pick(l, familyEndings)))
	case l.chance.Chance(0.02):
		l.addCommands(e, familyMistakes[0]) // a key of the wrong type makes a script fail halfway
	case l.chance.Chance(0.4):
		l.addCommands(e, pick(l, accountUpkeep))
	default:
		l.addCommands(e, pick(l, []string{"", "MULTI $1; "})+plainTransfer)
	}
}

// familyEndings lists the endings of [check.TransferScript] that are used in a family.
var familyEndings = []string{"return", "return", "return", "return", "return", "return", "raise", "exhaust"}

// drawFamilyScript generates a transfer by a script that declares both accounts, only the first, or none.
func (l *lane) drawFamilyScript(e *operation, ending string) store.Op {
	keys, declared := l.shuffledKeys(e)[:2], pick(l, []int{2, 2, 1, 1, 0})
	words := slices.Concat(keys[:declared], l.expand(e, ending+" balance number none unique"), keys)
	op := l.drawScriptText(check.UndeclaredTransferScript).Op(doOp(words...).Args, declared, ending == "read")
	op.RESP3 = l.clientNumber()%2 == 0
	return op
}

// drawOnJobs generates a command on the queues of a family. The first lane of each client is a producer, so that not
// all lanes wait.
func (l *lane) drawOnJobs(e *operation) {
	templates := jobWrites
	switch e.blocks = l.number > 0 && l.chance.Chance(0.8); {
	case e.blocks:
		templates = jobWaits
		if !l.chance.Chance(0.02) {
			e.wait = l.drawTime(longestWait)
		}
		if !l.hasKeyspace { // without the coordinator, a pop over several partitions may skip an earlier key
			templates = jobWaits[:3]
		}
	case l.chance.Chance(l.family.reads):
		templates = jobReads
	case l.chance.Chance(0.08):
		templates = familyKeyWrites
	case l.chance.Chance(l.plan.Work.Expiring / 2):
		templates = familyExpiryWrites
	case l.chance.Chance(0.005):
		templates = familyMistakes
	}
	l.addCommands(e, pick(l, templates))
}

// drawOnDatabases generates a command or a transaction in the two databases of a family.
func (l *lane) drawOnDatabases(e *operation) {
	pair := check.PrivateDatabases[e.pool.slots[e.key].generation]
	template := pick(l, databaseFamilyWrites)
	if l.chance.Chance(l.family.reads) {
		template = pick(l, databaseFamilyReads)
	} else if l.chance.Chance(0.25) {
		template = fmt.Sprintf("MULTI $1; DBSIZE; %s; %s; DBSIZE", template, pick(l, databaseFamilyWrites))
	}
	l.addCommands(e, template)
	first := l.chance.IntN(2)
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
func (l *lane) addCommands(e *operation, template string) {
	keys := l.shuffledKeys(e)
	filler := strings.NewReplacer("$1", keys[0], "$2", keys[1], "$3", keys[2], "$4", keys[3], "$n", fmt.Sprint(1+l.chance.IntN(99)))
	for command := range strings.SplitSeq(filler.Replace(template), "; ") {
		op, keyless := keylessOps[command]
		op.Key = e.name
		if !keyless {
			op = l.drawCommand(e, command)
		}
		e.ops = append(e.ops, op)
	}
}

// shuffledKeys returns the keys of a family. Their last letters put them into four different quarters of the slots.
func (l *lane) shuffledKeys(e *operation) (keys []string) {
	for i, letter := range "abcd" {
		keys = slices.Insert(keys, l.chance.IntN(i+1), string(e.name)+string(letter))
	}
	return keys
}

// partitionsOf returns the sorted partitions of the declared keys of an operation. A keyless operation on a family uses
// all partitions.
func (l *lane) partitionsOf(e *operation) (list []int) {
	switch {
	case e.everywhere():
		for p := range l.layout().Span() {
			list = append(list, p)
		}
		return list
	case !e.onFamily && (!l.keysMove || len(e.keys) == 0): // while keys move, a hash tag may lie in two partitions
		return []int{l.locate(e.name)}
	case len(e.keys) == 0:
		return []int{0}
	}
	for _, key := range e.keys {
		list = append(list, l.locate([]byte(key)))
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
func (l *lane) maySpan(e *operation) bool {
	isOther := func(key string) bool { return key != e.keys[0] }
	return e.spans() || (l.keysMove && (e.everywhere() || slices.ContainsFunc(e.keys, isOther)))
}

// mayRunInRound reports whether the coordinator may run e.
func (l *lane) mayRunInRound(e *operation) bool {
	mayLeavePartition := l.maySpan(e) || e.twin != nil || store.HasScript(e.ops)
	return l.plan.MostPartitions() > 1 && (e.ordered || mayLeavePartition)
}

// follows reports whether two ordered calls of one pipeline must take effect in their order.
func (l *lane) follows(first, second *operation) bool {
	return first.ordered && second.ordered && (!second.confined || second.sharesKey(first))
}
