// Package plan says what a run of the simulator shall be.
//
// A [Scenario] is a family of runs, written by people. A seed makes a [Plan] of it:
// one run, with every number in it. The plan is what runs, and it is a file: it
// outlives the code that drew it, and it is what a shrinker edits.
package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim"
)

// Format is the version of the files that hold plans.
const Format = 1

// A Plan is one run: every choice that is not left to the streams of the running
// world. Those are drawn from Seed, each for one purpose and thing, so that leaving
// something out of a plan changes nothing else.
type Plan struct {
	Format    int           `yaml:"plan"`
	Scenario  string        `yaml:"scenario"` // that it was drawn from
	Seed      sim.Seed      `yaml:"seed"`
	Duration  time.Duration `yaml:"duration"` // how long clients work and faults strike
	Cluster   Cluster       `yaml:"cluster"`
	Elastic   Elastic       `yaml:"elastic"`
	Work      Work          `yaml:"workload"`
	Network   Network       `yaml:"network"`
	Disk      Disk          `yaml:"disk"`
	Clocks    []ClockSkew   `yaml:"clocks"` // of servers; others are exact
	SlowLinks []SlowLink    `yaml:"pairs"`  // of servers that are far from each other
	Machines  []Machine     `yaml:"machines"`
	Limits    Limits        `yaml:"sizes"`
	Absent    []Absence     `yaml:"absent"`
	Lasting   Period        `yaml:"lasting"` // when the absences are in force, and no strike is; zero: after healing
	Strikes   []Strike      `yaml:"faults"`  // in order of time
	Drill     Drill         `yaml:"drill"`   // at the end of the run, unless empty
}

// NeedsTypes reports whether p uses what stores know only from the level on that has types.
func (p Plan) NeedsTypes() bool {
	w := &p.Work
	return w.Typed()+w.Extended+w.Streams+w.Databases+w.Publishing+w.Tracking+w.Notifications+w.Rising+w.Families()+w.Ordered > 0 ||
		p.Limits.Memory > 0 || p.Volume() > 0 || p.Drill.needsTypes()
}

// Volume returns the size of the volume of each server, or zero if no volume ever fills up.
func (p Plan) Volume() int {
	if p.Limits.Volume == 0 && slices.ContainsFunc(p.Strikes, func(s Strike) bool { return s.Kind == CrowdDisk }) {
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
	// Auto lets the cluster choose its partition count as it grows or shrinks, as after `understudy init`.
	Auto bool `yaml:"auto,omitempty"`
}

// LanesPerClient is how many operations one client has in flight: they share its
// sessions, so that commands of one session overtake one another.
const LanesPerClient = 2

// Work says what the clients do.
type Work struct {
	Clients int           `yaml:"clients"` // numbered from 1
	Keys    int           `yaml:"keys"`
	Pause   time.Duration `yaml:"pause"` // mean time between two operations of a lane
	Reads   float64       `yaml:"reads"` // share of operations that only read
	// Together is the share of commands that concern several keys, and of scans.
	Together float64 `yaml:"together,omitempty"`
	// Ahead is how many commands a lane hands over at once, at most. Zero: one.
	Ahead int `yaml:"ahead,omitempty"`
	// Cancel is the share of commands that their client gives up before their time is over.
	Cancel float64 `yaml:"cancel,omitempty"`
	// Long is the share of writes to values that are longer than a store keeps in one piece.
	Long float64 `yaml:"long,omitempty"`
	// Types is the share of commands on keys of all types, and of transactions.
	Types float64 `yaml:"types,omitempty"`
	// Expiring is the share of commands on such keys that also expire.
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
	// Tracking is how often keys are written that connections on all servers cache, as a share of the other commands.
	Tracking float64 `yaml:"tracking,omitempty"`
	// Notifications is how often keys are written whose events connections on all servers watch, as a share of the other commands.
	Notifications float64 `yaml:"notifications,omitempty"`
	// Rising is how fast new keys are written in rising order, as a share of 2,000 keys per second. It needs an elastic cluster.
	Rising float64 `yaml:"rising,omitempty"`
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
	// Only lists the operations that are done, if it is not empty. Each lane counts
	// its operations from 1; one that is not done still takes its turn.
	Only []Selection `yaml:"only,omitempty"`
}

// shares hands out the share of each optional kind of work, which may be changed, with its name in files.
func (w *Work) shares(yield func(string, *float64) bool) {
	_ = yield("together", &w.Together) && yield("cancel", &w.Cancel) && yield("long", &w.Long) && yield("extended", &w.Extended) &&
		yield("types", &w.Types) && yield("expiring", &w.Expiring) && yield("blocking", &w.Blocking) &&
		yield("streams", &w.Streams) && yield("dumps", &w.Dumps) &&
		yield("scripts", &w.Scripts) && yield("sessions", &w.Sessions) && yield("databases", &w.Databases) &&
		yield("publishing", &w.Publishing) && yield("tracking", &w.Tracking) && yield("notifications", &w.Notifications) &&
		yield("spanning", &w.Spanning) && yield("transfers", &w.Transfers) && yield("queues", &w.Queues) && yield("ordered", &w.Ordered) &&
		yield("backups", &w.Backups) && yield("rising", &w.Rising)
}

// Typed returns the sum of the shares of commands that need more than strings.
func (w Work) Typed() float64 { return w.Types + w.Expiring + w.Blocking + w.Scripts }

// Families returns the sum of the shares of pipelines on families of keys.
func (w Work) Families() float64 { return w.Spanning + w.Transfers + w.Queues }

// A Selection is some operations of one lane.
type Selection struct {
	Client     int     `yaml:"client"`
	Lane       int     `yaml:"lane"` // from 0
	Operations []Range `yaml:"operations"`
}

// Selects reports whether a lane does its operation of that number.
func (w Work) Selects(client, lane, operation int) bool {
	if len(w.Only) == 0 {
		return true
	}
	for _, s := range w.Only {
		if s.Client != client || s.Lane != lane {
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

// A Disk says how the disks fare at all times.
type Disk struct {
	Sync  time.Duration `yaml:"sync"`            // the mean time of a sync
	Open  time.Duration `yaml:"open,omitempty"`  // as in [Disks]
	Torn  float64       `yaml:"torn"`            // as in [Disks]
	Files Files         `yaml:"files,omitempty"` // where servers keep what they keep
}

// Files say what a disk is made of.
type Files string

// The kinds of [Files].
const (
	// ModelFiles are in the memory of the simulator, which knows what a crash may leave.
	ModelFiles Files = ""
	// RealFiles are those of the real implementation of disks. A crash damages them, byte by
	// byte, and the real recovery says what they hold then.
	RealFiles Files = "real"
)

// A ClockSkew says how far the clocks of a server are from the truth.
type ClockSkew struct {
	Node   int           `yaml:"node"`
	Drift  int           `yaml:"drift"`  // of the rate, in millionths; negative is slow
	Offset time.Duration `yaml:"offset"` // of the time of day
}

// A SlowLink is two servers between which every packet takes longer, both ways.
type SlowLink struct {
	A    int           `yaml:"a"`
	B    int           `yaml:"b"`
	Wait time.Duration `yaml:"wait"`
}

// A Machine says how slow a server is. Others take [sim.DefaultCost].
type Machine struct {
	Node int           `yaml:"node"`
	Cost time.Duration `yaml:"cost"` // of a call of an actor, on average
}

// Conditions tells what holds in a plan all the time and is not harmless, each as the field
// of the plan and its value.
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
		if *n != 0 && l.name != "queue" { // which belongs to the bandwidth
			list = append(list, fmt.Sprintf("sizes.%s %d", l.name, *n))
		}
	}
	return append(list, p.perNodeConditions()...)
}

// perNodeConditions tells in what the servers of a plan are not alike.
func (p Plan) perNodeConditions() (list []string) {
	for _, c := range p.Clocks {
		list = append(list, fmt.Sprintf("clock of node %d: drift %d, offset %v", c.Node, c.Drift, c.Offset))
	}
	for _, m := range p.Machines {
		list = append(list, fmt.Sprintf("node %d takes %v per actor call", m.Node, m.Cost))
	}
	for _, l := range p.SlowLinks {
		list = append(list, fmt.Sprintf("nodes %d and %d have %v of extra latency", l.A, l.B, l.Wait))
	}
	for _, a := range p.Absent {
		list = append(list, fmt.Sprintf("node %d stays unavailable: %s", a.Node, a.How()))
	}
	return list
}
