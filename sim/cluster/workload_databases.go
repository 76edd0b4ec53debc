package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
)

// Each tag of this workload has one key name, which clients use in several databases. In the templates, "same" is that
// name and "elsewhere" is a database other than the command's.
var (
	databaseRepertoires = []repertoire{
		{read: "GET same", writes: []string{"SET same unique", "APPEND same unique", "PSETEX same ttl unique"}},
		{
			read:   "LRANGE same 0 -1",
			writes: []string{"RPUSH same unique", "RPUSH same unique unique", "LPOP same 2", "PEXPIRE same ttl"},
			large:  []string{"RPUSH same names", "LPOP same 150"},
		},
	}
	databaseWrites = []string{"DEL same", "MOVE same elsewhere", "MOVE same elsewhere", "SETRANGE same unique"}
)

const (
	// wholeDatabaseShare is the fraction of this workload's commands that swap or flush databases.
	wholeDatabaseShare = 0.02
	// maxLostSwaps is the number of swaps and flushes with an unknown outcome after which no more are made. Each of
	// them doubles the search for a linearization in all tags of its partition.
	maxLostSwaps = 2
)

// drawInDatabases generates a command or a transaction on one name in several databases, or a swap or a flush.
func (t *thread) drawInDatabases() *operation {
	e := drawTag(t.keys.databases, t.chance)
	switch r := databaseRepertoires[e.key%len(databaseRepertoires)]; {
	case t.chance.Chance(wholeDatabaseShare) && t.outcomes.lostSwaps < maxLostSwaps:
		e.ops = []store.Op{pick(t, []store.Op{
			{Kind: store.Swap, DB: check.Databases[1], OtherDB: check.Databases[2]},
			{Kind: store.Swap, DB: check.Databases[2], OtherDB: check.Databases[1]},
			{Kind: store.Clear, OnlyDB: true, DB: pick(t, check.Databases[1:])},
		})}
		e.ops[0].Key = e.name
		return e
	case r.large != nil && t.number > 0 && t.chance.Chance(0.1):
		e.blocks, e.wait = true, t.drawTime(longestWait/4)
		e.ops = []store.Op{t.drawInDatabase(e, pick(t, check.Databases), "BLPOP same timeout")}
		return e
	case t.chance.Chance(0.3):
		e.ops = []store.Op{t.drawInDatabase(e, 0, "MULTI same")}
		if t.chance.Chance(0.5) {
			e.ops = append(e.ops, t.drawInDatabase(e, t.watched[string(e.ops[0].Key)].db, "REQUIRE same"))
		}
		e.ops = append(e.ops, t.drawOnName(e, r), t.drawOnName(e, r))
	default:
		e.ops = []store.Op{t.drawOnName(e, r)}
	}
	e.pipelined = !e.watches
	return e
}

// drawOnName draws a database and a command in it.
func (t *thread) drawOnName(e *operation, r repertoire) store.Op {
	db, templates := pick(t, check.Databases), r.writes
	switch {
	case t.chance.Chance(t.plan.Work.Reads):
		templates = []string{r.read, r.read, "WATCH same"}
	case db != 0 && t.chance.Chance(0.1): // from database 0, this is an error until the cluster has reached the necessary feature level
		templates = []string{"COPY same same DB elsewhere REPLACE"}
	case t.chance.Chance(0.3):
		templates = databaseWrites
	case r.large != nil && t.chance.Chance(0.1):
		templates = r.large
	}
	return t.drawInDatabase(e, db, pick(t, templates))
}

func (t *thread) drawInDatabase(e *operation, db uint8, template string) store.Op {
	others := slices.DeleteFunc(slices.Clone(check.Databases), func(other uint8) bool { return other == db })
	words := strings.NewReplacer("same", string(e.name)+"a", "elsewhere", fmt.Sprint(pick(t, others)))
	op := t.drawCommand(e, words.Replace(template))
	op.DB = db
	return op
}

// databases returns the databases that the run's clients use.
func (r *run) databases() []uint8 {
	if r.plan.Work.Databases == 0 {
		return check.Databases[:1]
	}
	return check.Databases
}

// checkDatabaseDrills runs the drills for numbered databases.
func (r *run) checkDatabaseDrills() {
	if r.plan.Work.Databases > 0 && r.runsDrills() {
		r.play([]step{{"waiters in several databases", (*drill).waitInDatabases}})
	}
}

// waitInDatabases checks that a waiter gets the elements that any command adds to the waiter's database, and nothing
// else.
func (d *drill) waitInDatabases() {
	in := func(db uint8, command string) store.Op {
		op := d.op(command)
		op.DB = db
		return op
	}
	wait := func(db uint8) *request {
		q := d.newWaiter(d.run.clients[1], in(db, "BLPOP $a 0"))
		d.submit(d.run.clients[1], q)
		d.run.waitFor(func() bool { return q.parked || q.done }, healLimit)
		return q
	}
	earlier := wait(0)
	for i, bring := range [][]store.Op{
		{in(1, "RPUSH $a job-1")},
		{in(2, "RPUSH $a job-2"), in(2, "MOVE $a 1")},
		{in(2, "RPUSH $a job-3"), {Kind: store.Swap, DB: 2, OtherDB: 1}},
	} {
		waiter := wait(1)
		for _, op := range bring {
			d.do(op)
		}
		d.expectTaker(fmt.Sprint("job-", i+1), promptly, waiter, earlier)
	}
}
