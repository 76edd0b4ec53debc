// Package plan describes the runs of the simulator.
//
// A [Scenario] is written by hand, and describes many possible runs. A seed turns it into a [Plan], which describes
// exactly one run, with every number fixed. The simulator executes plans. A plan can be saved as a file, so it stays
// valid when the code that generated it changes, and the shrinker can edit it.
package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim"
)

// Format is the version of the files that hold plans.
const Format = 1

// A Plan describes one run. It fixes every choice except the random choices that the world makes while it runs. Those
// come from Seed, with a separate stream for each purpose and object, so that removing something from a plan changes
// nothing else.
type Plan struct {
	Format    int           `yaml:"plan"`
	Scenario  string        `yaml:"scenario"` // the scenario that the plan was drawn from
	Seed      sim.Seed      `yaml:"seed"`
	Duration  time.Duration `yaml:"duration"` // how long clients work and faults strike
	Cluster   Cluster       `yaml:"cluster"`
	Elastic   Elastic       `yaml:"elastic"`
	Work      Work          `yaml:"workload"`
	Network   Network       `yaml:"network"`
	Disk      Disk          `yaml:"disk"`
	Clocks    []ClockSkew   `yaml:"clocks"` // servers that are not listed have exact clocks
	SlowLinks []SlowLink    `yaml:"pairs"`  // pairs of servers that are far from each other
	Machines  []Machine     `yaml:"machines"`
	Limits    Limits        `yaml:"sizes"`
	Absent    []Absence     `yaml:"absent"`
	Lasting   Period        `yaml:"lasting"` // when the absences are in force instead of strikes; zero means after healing
	Strikes   []Strike      `yaml:"faults"`  // sorted by time
	Drill     Drill         `yaml:"drill"`   // runs at the end, unless empty
	Planned   bool          `yaml:"planned"` // the strikes are planned work, which must not harm applications
}

// NeedsTypes reports whether p uses commands that need the feature level of typed keys.
func (p Plan) NeedsTypes() bool {
	w := &p.Work
	return w.Typed()+w.Extended+w.Streams+w.Databases+w.Publishing+w.Tracking+w.Notifications+w.Rising+w.Evicting+w.Jobs+w.Families()+w.Ordered > 0 ||
		w.Users+w.LongKeys+w.Mirrors > 0 || p.Limits.Memory > 0 || p.Volume() > 0 || p.Drill.needsTypes()
}

// Volume returns the size of the volume of each server, or zero if no volume ever fills up.
func (p Plan) Volume() int {
	crowds := func(s Strike) bool { return s.Kind == CrowdDisk }
	fills := func(a Absence) bool { return a.Kind == FullDisk }
	if p.Limits.Volume == 0 && (slices.ContainsFunc(p.Strikes, crowds) || slices.ContainsFunc(p.Absent, fills)) {
		return maxVolume / 4
	}
	return p.Limits.Volume
}

// A Cluster says how large the cluster is.
type Cluster struct {
	Nodes       int  `yaml:"nodes"` // numbered from 1
	Partitions  int  `yaml:"partitions"`
	Replication int  `yaml:"replication"`
	Leases      bool `yaml:"leases"` // whether leaders may answer reads by lease
	// Auto lets the cluster choose its partition count and its prefix rules, as after `understudy init`.
	Auto bool `yaml:"auto,omitempty"`
	// Zones, unless zero, is the number of zones. The seed divides the servers among them, usually unequally.
	Zones int `yaml:"zones,omitempty"`
	// Fill is the percentage of its memory limit, or else of its disk space, that the fullest server gets as data at the start.
	// Partitions get unequal amounts.
	Fill int `yaml:"fill,omitempty"`
	// Large is how many of the first servers have twice the memory limit.
	Large int `yaml:"large,omitempty"`
}

// LanesPerClient is the number of a client's threads, which run operations concurrently. They share the client's
// sessions, so commands of one session can overtake each other.
const LanesPerClient = 2

// Work says what the clients do.
type Work struct {
	Clients int           `yaml:"clients"` // numbered from 1
	Keys    int           `yaml:"keys"`
	Pause   time.Duration `yaml:"pause"` // mean time between two operations of a thread
	Reads   float64       `yaml:"reads"` // the share of operations that only read
	// Together is the share of commands that use several keys, and of scans.
	Together float64 `yaml:"together,omitempty"`
	// Ahead is the maximum number of commands that a thread submits at once. Zero means one.
	Ahead int `yaml:"ahead,omitempty"`
	// Cancel is the share of commands that their client cancels before they time out.
	Cancel float64 `yaml:"cancel,omitempty"`
	// Long is the share of writes whose values are too long for a store to keep in one chunk.
	Long float64 `yaml:"long,omitempty"`
	// Types is the share of commands on keys of all types, and of transactions.
	Types float64 `yaml:"types,omitempty"`
	// Expiring is the share of commands on keys of all types that also expire.
	Expiring float64 `yaml:"expiring,omitempty"`
	// Blocking is the share of commands on queues, whose consumers wait for elements.
	Blocking float64 `yaml:"blocking,omitempty"`
	// Scripts is the share of Lua scripts, and of other commands on their keys.
	Scripts float64 `yaml:"scripts,omitempty"`
	// Streams is the share of commands on streams, with consumer groups and blocking reads.
	Streams float64 `yaml:"streams,omitempty"`
	// Sessions is the share of commands that are made in sessions, whose reads any replica may answer.
	Sessions float64 `yaml:"sessions,omitempty"`
	// Extended is the share of commands on hashes whose fields expire, HyperLogLogs and geospatial indexes.
	Extended float64 `yaml:"extended,omitempty"`
	// Dumps is the share of DUMP and RESTORE among the commands of Types, Expiring and Blocking.
	Dumps float64 `yaml:"dumps,omitempty"`
	// Databases is the share of commands on keys that have one name in several databases.
	Databases float64 `yaml:"databases,omitempty"`
	// Publishing is how often messages are published, as a share of the other commands. Subscribers then come and go on all servers.
	Publishing float64 `yaml:"publishing,omitempty"`
	// Tracking is the rate of writes to keys that connections on all servers cache, as a share of the other commands.
	Tracking float64 `yaml:"tracking,omitempty"`
	// Notifications is the rate of writes to keys whose events connections on all servers watch, as a share of the
	// other commands.
	Notifications float64 `yaml:"notifications,omitempty"`
	// LongKeys is the share of keys whose names exceed 16 KiB.
	LongKeys float64 `yaml:"longKeys,omitempty"`
	// Rising is how fast new keys are written in ascending order, as a share of 2,000 keys per second. It needs an
	// elastic cluster.
	Rising float64 `yaml:"rising,omitempty"`
	// Evicting is the rate of commands on a cache that overfills the memory limit, as a share of the other commands. The
	// setting of eviction then changes about once a second.
	Evicting float64 `yaml:"evicting,omitempty"`
	// Jobs is the rate of pushes and pops on queues with redelivery, as a share of the other commands.
	Jobs float64 `yaml:"jobs,omitempty"`
	// Skewed is the rate of additional reads of one leader's partitions, as a share of 100 per second. In a third of the plans,
	// they turn to another leader every few seconds.
	Skewed float64 `yaml:"skewed,omitempty"`
	// Spanning is the share of pipelines on families of keys in several partitions, with commands on several keys.
	Spanning float64 `yaml:"spanning,omitempty"`
	// Transfers is the share of pipelines on accounts in several partitions, with transactions and scripts.
	Transfers float64 `yaml:"transfers,omitempty"`
	// Queues is the share of pipelines on lists in several partitions, with moves and blocking pops.
	Queues float64 `yaml:"queues,omitempty"`
	// Ordered is the share of all pipelines that keep their order across keys and partitions.
	Ordered float64 `yaml:"ordered,omitempty"`
	// Backups is how many backups begin per second. Only one runs at a time.
	Backups float64 `yaml:"backups,omitempty"`
	// Restores is how many moments per second are restored from an archive, which one client then writes.
	Restores float64 `yaml:"restores,omitempty"`
	// Users is the share of clients that log in as users, whose rules change about once a second.
	Users float64 `yaml:"users,omitempty"`
	// Mirrors is the share of clients that open and close mirrors of the other keys, and read them in sessions.
	Mirrors float64 `yaml:"mirrors,omitempty"`
	// Only, unless empty, lists the operations to run. Each thread numbers its operations from 1. An omitted operation
	// still takes its turn.
	Only []Selection `yaml:"only,omitempty"`
}

// shares yields the name that each optional kind of work has in files, and a pointer to its share.
func (w *Work) shares(yield func(string, *float64) bool) {
	_ = yield("together", &w.Together) && yield("cancel", &w.Cancel) && yield("long", &w.Long) && yield("extended", &w.Extended) &&
		yield("types", &w.Types) && yield("expiring", &w.Expiring) && yield("blocking", &w.Blocking) &&
		yield("streams", &w.Streams) && yield("dumps", &w.Dumps) &&
		yield("scripts", &w.Scripts) && yield("sessions", &w.Sessions) && yield("databases", &w.Databases) &&
		yield("publishing", &w.Publishing) && yield("tracking", &w.Tracking) && yield("notifications", &w.Notifications) &&
		yield("spanning", &w.Spanning) && yield("transfers", &w.Transfers) && yield("queues", &w.Queues) && yield("ordered", &w.Ordered) &&
		yield("backups", &w.Backups) && yield("rising", &w.Rising) && yield("evicting", &w.Evicting) && yield("restores", &w.Restores) &&
		yield("jobs", &w.Jobs) && yield("skewed", &w.Skewed) && yield("users", &w.Users) && yield("longKeys", &w.LongKeys) &&
		yield("mirrors", &w.Mirrors)
}

// Typed returns the sum of the shares of commands that need more than strings.
func (w Work) Typed() float64 { return w.Types + w.Expiring + w.Blocking + w.Scripts }

// Families returns the sum of the shares of pipelines on families of keys.
func (w Work) Families() float64 { return w.Spanning + w.Transfers + w.Queues }

// A Selection lists some operations of one thread.
type Selection struct {
	Client     int     `yaml:"client"`
	Lane       int     `yaml:"lane"` // the thread, numbered from 0
	Operations []Range `yaml:"operations"`
}

// Selects reports whether a thread runs the operation with the given number.
func (w Work) Selects(client, thread, operation int) bool {
	if len(w.Only) == 0 {
		return true
	}
	for _, s := range w.Only {
		if s.Client != client || s.Lane != thread {
			continue
		}
		for _, r := range s.Operations {
			if r.Min <= operation && operation <= r.Max {
				return true
			}
		}
	}
	return false
}

// A Disk describes how the disks behave throughout a run.
type Disk struct {
	Sync  time.Duration `yaml:"sync"`            // the mean time of a sync
	Open  time.Duration `yaml:"open,omitempty"`  // as in [Disks]
	Torn  float64       `yaml:"torn"`            // as in [Disks]
	Files Files         `yaml:"files,omitempty"` // where the servers store their data
}

// Files selects what backs the simulated disks.
type Files string

// The kinds of [Files].
const (
	// ModelFiles are kept in memory by the simulator, which models what a crash may leave.
	ModelFiles Files = ""
	// RealFiles are written by the production storage code. A crash damages them at the byte level, and the production
	// recovery code determines what they hold afterwards.
	RealFiles Files = "real"
)

// A ClockSkew is the error of a server's clocks.
type ClockSkew struct {
	Node   int           `yaml:"node"`
	Drift  int           `yaml:"drift"`  // the rate error, in parts per million; negative is slow
	Offset time.Duration `yaml:"offset"` // the error of the wall clock
}

// A SlowLink is a pair of servers between which every packet takes longer, in both directions.
type SlowLink struct {
	A    int           `yaml:"a"`
	B    int           `yaml:"b"`
	Wait time.Duration `yaml:"wait"`
}

// A Machine sets the speed of a server. Servers without a Machine have [sim.DefaultCost].
type Machine struct {
	Node int           `yaml:"node"`
	Cost time.Duration `yaml:"cost"` // the average time of a call of an actor
}

// Conditions lists the adverse conditions that hold throughout a plan, each as the name of a field and its value.
func (p Plan) Conditions() (list []string) {
	for _, c := range []struct {
		field    string
		value    any
		harmless any
	}{
		{"network.loss", p.Network.Loss, 0.0},
		{"network.duplicate", p.Network.Duplicate, 0.0},
		{"network.reorder", p.Network.Reorder, 0.0},
		{"network.tail", p.Network.Tail, 0.0},
		{"network.lanes", p.Network.Lanes, 0.0},
		{"network.late", p.Network.Late.String(), "0s"},
		{"disk.open", p.Disk.Open.String(), "0s"},
		{"disk.torn", p.Disk.Torn, 0.0},
		{"disk.files", p.Disk.Files, ModelFiles},
		{"workload.ahead", p.Work.Ahead, 0},
	} {
		if c.value != c.harmless {
			list = append(list, fmt.Sprintf("%s %v", c.field, c.value))
		}
	}
	for name, share := range p.Work.shares {
		if *share != 0 {
			list = append(list, fmt.Sprintf("workload.%s %v", name, *share))
		}
	}
	for l, n := range p.Limits.each {
		if *n != 0 && l.name != "queue" { // the queue is listed as part of the bandwidth
			list = append(list, fmt.Sprintf("sizes.%s %d", l.name, *n))
		}
	}
	return append(list, p.perNodeConditions()...)
}

// perNodeConditions lists the conditions that differ between the servers of a plan.
func (p Plan) perNodeConditions() (list []string) {
	for _, c := range p.Clocks {
		list = append(list, fmt.Sprintf("clock of node %d: drift %d ppm, offset %v", c.Node, c.Drift, c.Offset))
	}
	for _, m := range p.Machines {
		list = append(list, fmt.Sprintf("node %d takes %v per actor call", m.Node, m.Cost))
	}
	for _, l := range p.SlowLinks {
		list = append(list, fmt.Sprintf("nodes %d and %d have %v of extra latency", l.A, l.B, l.Wait))
	}
	for _, a := range p.Absent {
		list = append(list, fmt.Sprintf("%s stays unavailable: %s", a.who(), a.How()))
	}
	return list
}
