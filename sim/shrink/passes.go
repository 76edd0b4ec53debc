package shrink

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
)

// time removes everything after the failure, and then as much as possible from the end and the beginning of the run.
func (s *shrinker) time() {
	s.end()
	const unit = time.Millisecond
	s.least(1, int((s.plan.Duration+unit-1)/unit), func(p *plan.Plan, n int) {
		*p = until(*p, time.Duration(n)*unit)
	})
	s.least(1, int((s.plan.Duration+unit-1)/unit), func(p *plan.Plan, n int) {
		*p = since(*p, p.Duration-time.Duration(n)*unit)
	})
}

// end removes everything after the failure.
func (s *shrinker) end() {
	if end := s.last.At + time.Millisecond; end < s.plan.Duration {
		s.edit(func(p *plan.Plan) { *p = until(*p, end) })
	}
}

// until returns p shortened to end at the given time. Later faults are removed.
func until(p plan.Plan, end time.Duration) plan.Plan {
	p.Duration, p.Lasting.To = end, min(p.Lasting.To, end)
	if p.Lasting.From >= end {
		p.Lasting, p.Absent = plan.Period{}, nil
	}
	if after := slices.IndexFunc(p.Strikes, func(f plan.Strike) bool { return f.At >= end }); after >= 0 {
		p.Strikes = p.Strikes[:after]
	}
	return p
}

// since returns p shortened to begin at the given time. Earlier faults are removed.
func since(p plan.Plan, begin time.Duration) plan.Plan {
	p.Duration, p.Lasting = p.Duration-begin, periodSooner(p.Lasting, 0, begin)
	var strikes []plan.Strike
	for _, f := range p.Strikes {
		if f.At -= begin; f.At >= 0 {
			strikes = append(strikes, f)
		}
	}
	p.Strikes = strikes
	return p
}

func (s *shrinker) strikes() {
	remove(s, s.plan.Strikes, func(p *plan.Plan, rest []plan.Strike) { p.Strikes = rest })
}

// gaps shortens the gaps between faults, once few faults are left.
func (s *shrinker) gaps() {
	if s.grain != finest {
		return
	}
	const unit = time.Millisecond
	for i := range s.plan.Strikes {
		before := time.Duration(0)
		if i > 0 {
			before = s.plan.Strikes[i-1].At
		}
		s.least(0, int((s.plan.Strikes[i].At-before)/unit), func(p *plan.Plan, n int) {
			*p = sooner(*p, i, p.Strikes[i].At-before-time.Duration(n)*unit)
		})
	}
}

// sooner moves a fault and everything after it earlier by the given duration.
func sooner(p plan.Plan, first int, by time.Duration) plan.Plan {
	p.Duration, p.Lasting = p.Duration-by, periodSooner(p.Lasting, p.Strikes[first].At, by)
	p.Strikes = slices.Clone(p.Strikes)
	for i := first; i < len(p.Strikes); i++ {
		p.Strikes[i].At -= by
	}
	return p
}

// periodSooner moves a lasting period earlier, if it begins after the given time.
func periodSooner(p plan.Period, after, by time.Duration) plan.Period {
	if p.From <= after {
		return p
	}
	return plan.Period{From: p.From - by, To: p.To - by}
}

// clients removes the operations of whole threads, and then the clients after the last client that still has work.
func (s *shrinker) clients() {
	remove(s, s.plan.Work.Only, func(p *plan.Plan, rest []plan.Selection) { p.Work.Only = orNone(rest) })
	used := 1
	for _, thread := range s.plan.Work.Only {
		used = max(used, thread.Client)
	}
	s.least(used, s.plan.Work.Clients, func(p *plan.Plan, n int) {
		p.Work.Clients = n
		p.Strikes = slices.DeleteFunc(slices.Clone(p.Strikes), func(f plan.Strike) bool { return f.Target.Client > n })
	})
}

// orNone replaces an empty selection, which would mean all operations, with an operation that no thread reaches.
func orNone(only []plan.Selection) []plan.Selection {
	if len(only) == 0 {
		return []plan.Selection{{Client: 1, Operations: []plan.Range{{Min: 0, Max: 0}}}}
	}
	return only
}

// cluster makes the cluster smaller. It also removes the strikes on the servers and partitions that it removes.
func (s *shrinker) cluster() {
	s.least(1, s.plan.Cluster.Partitions, func(p *plan.Plan, n int) {
		p.Cluster.Partitions = n
		p.Strikes = slices.DeleteFunc(slices.Clone(p.Strikes), func(f plan.Strike) bool {
			return f.Target.Dynamic() && f.Target.LeaderOf >= n
		})
	})
	s.least(1, s.plan.Cluster.Nodes, withNodes)
	s.least(0, s.plan.Elastic.Spare, func(p *plan.Plan, n int) { p.Elastic.Spare = n })
	s.least(1, s.plan.Cluster.Replication, func(p *plan.Plan, n int) { p.Cluster.Replication = n })
}

// withNodes removes the servers above n from a plan. In an elastic plan, their numbers are mapped to other servers.
func withNodes(p *plan.Plan, n int) {
	p.Cluster.Nodes, p.Cluster.Replication = n, min(p.Cluster.Replication, n)
	gone := func(server int) bool { return server > n && !p.Elastic.Enabled() }
	p.Clocks = slices.DeleteFunc(slices.Clone(p.Clocks), func(c plan.ClockSkew) bool { return gone(c.Node) })
	p.Machines = slices.DeleteFunc(slices.Clone(p.Machines), func(m plan.Machine) bool { return gone(m.Node) })
	p.Absent = slices.DeleteFunc(slices.Clone(p.Absent), func(a plan.Absence) bool { return gone(a.Node) || gone(a.Peer) })
	p.SlowLinks = slices.DeleteFunc(slices.Clone(p.SlowLinks), func(q plan.SlowLink) bool { return gone(q.A) || gone(q.B) })
	var strikes []plan.Strike
	for _, f := range p.Strikes {
		f.Voters = slices.DeleteFunc(slices.Clone(f.Voters), gone)
		f.Learners = slices.DeleteFunc(slices.Clone(f.Learners), gone)
		f.Sides = slices.Clone(f.Sides)
		for i, side := range f.Sides {
			f.Sides[i] = slices.DeleteFunc(slices.Clone(side), gone)
		}
		f.Sides = slices.DeleteFunc(f.Sides, func(side []int) bool { return len(side) == 0 })
		if !gone(f.Target.Node) && !gone(f.To) &&
			((f.Kind != plan.Split && f.Kind != plan.Swizzle) || len(f.Sides) > 1) && (f.Kind != plan.ChangeMembers || len(f.Voters) > 0) {
			strikes = append(strikes, f)
		}
	}
	p.Strikes = strikes
}

// simplifications lists changes that each disable one adverse trait of the network, the disks, the servers or the
// workload.
var simplifications = []func(*plan.Plan){
	func(p *plan.Plan) { p.Network.Loss = 0 },
	func(p *plan.Plan) { p.Network.Duplicate = 0 },
	func(p *plan.Plan) { p.Network.Reorder = 0 },
	func(p *plan.Plan) { p.Network.Tail = 0 },
	func(p *plan.Plan) { p.Network.Lanes = 0 },
	func(p *plan.Plan) { p.Disk.Files = plan.ModelFiles },
	func(p *plan.Plan) { p.Disk.Open = 0 },
	func(p *plan.Plan) { p.Disk.Torn = 0 },
	func(p *plan.Plan) { p.Limits.Session = 0 },
	func(p *plan.Plan) { p.Limits.Segment = 0 },
	func(p *plan.Plan) { p.Limits.Snapshot = 0 },
	func(p *plan.Plan) { p.Limits.Trailing = 0 },
	func(p *plan.Plan) { p.Limits.Generation = 0 },
	func(p *plan.Plan) { p.Limits.Batch = 0 },
	func(p *plan.Plan) { p.Limits.Inflight = 0 },
	func(p *plan.Plan) { p.Limits.Piece = 0 },
	func(p *plan.Plan) { p.Limits.Uncommitted = 0 },
	func(p *plan.Plan) { p.Limits.Flight = 0 },
	func(p *plan.Plan) { p.Limits.FetchTimeout = 0 },
	func(p *plan.Plan) { p.Limits.Pace = 0 },
	func(p *plan.Plan) { p.Limits.Turn = 0 },
	func(p *plan.Plan) { p.Limits.Apply = 0 },
	func(p *plan.Plan) { p.Limits.Memory = 0 },
	func(p *plan.Plan) { p.Limits.Volume = 0 },
	func(p *plan.Plan) { p.Limits.Effort = 0 },
	func(p *plan.Plan) { p.Limits.Slice = 0 },
	func(p *plan.Plan) { p.Limits.Message = 0 },
	func(p *plan.Plan) { p.Limits.Scale = 0 },
	func(p *plan.Plan) { p.Limits.Headroom = 0 },
	func(p *plan.Plan) { p.Limits.Load = 0 },
	func(p *plan.Plan) { p.Limits.Bandwidth, p.Limits.Queue = 0, 0 },
	func(p *plan.Plan) { p.Limits.Run = 0 },
	func(p *plan.Plan) { p.Limits.Mailbox = 0 },
	func(p *plan.Plan) { p.Network.Late = 0 },
	func(p *plan.Plan) { p.Work.Together = 0 },
	func(p *plan.Plan) { p.Work.Ahead = 0 },
	func(p *plan.Plan) { p.Work.Cancel = 0 },
	func(p *plan.Plan) { p.Work.Long = 0 },
	func(p *plan.Plan) { p.Work.Types = 0 },
	func(p *plan.Plan) { p.Work.Expiring = 0 },
	func(p *plan.Plan) { p.Work.Extended = 0 },
	func(p *plan.Plan) { p.Work.Dumps = 0 },
	func(p *plan.Plan) { p.Work.Blocking = 0 },
	func(p *plan.Plan) { p.Work.Scripts = 0 },
	func(p *plan.Plan) { p.Work.Streams = 0 },
	func(p *plan.Plan) { p.Work.Sessions = 0 },
	func(p *plan.Plan) { p.Work.Databases = 0 },
	func(p *plan.Plan) { p.Work.Publishing = 0 },
	func(p *plan.Plan) { p.Work.Tracking = 0 },
	func(p *plan.Plan) { p.Work.Notifications = 0 },
	func(p *plan.Plan) { p.Work.LongKeys = 0 },
	func(p *plan.Plan) { p.Work.Rising = 0 },
	func(p *plan.Plan) { p.Work.Evicting = 0 },
	func(p *plan.Plan) { p.Work.Jobs = 0 },
	func(p *plan.Plan) { p.Work.Skewed = 0 },
	func(p *plan.Plan) { p.Work.Users = 0 },
	func(p *plan.Plan) { p.Work.Mirrors = 0 },
	func(p *plan.Plan) { p.Cluster.Large = 0 },
	func(p *plan.Plan) { p.Work.Spanning = 0 },
	func(p *plan.Plan) { p.Work.Transfers = 0 },
	func(p *plan.Plan) { p.Work.Queues = 0 },
	func(p *plan.Plan) { p.Work.Ordered = 0 },
	func(p *plan.Plan) { p.Work.Backups = 0 },
	func(p *plan.Plan) { p.Work.Restores = 0 },
	func(p *plan.Plan) { p.Limits.Feed, p.Limits.Tracked = 0, 0 },
	func(p *plan.Plan) { p.Cluster.Leases = false },
	func(p *plan.Plan) {
		if p.Elastic.Enabled() {
			p.Elastic.Start = plan.FromMembers
		}
	},
}

// conditions disables as many adverse conditions of the network, the disks, the clocks and the sizes as possible.
func (s *shrinker) conditions() {
	var harmful []int // the indexes of the changes that affect the plan
	for i, change := range simplifications {
		if !unchanged(s.plan, change) {
			harmful = append(harmful, i)
		}
	}
	remove(s, harmful, func(p *plan.Plan, rest []int) {
		for _, i := range harmful {
			if !slices.Contains(rest, i) {
				simplifications[i](p)
			}
		}
	})
	remove(s, s.plan.Clocks, func(p *plan.Plan, rest []plan.ClockSkew) { p.Clocks = rest })
	remove(s, s.plan.Machines, func(p *plan.Plan, rest []plan.Machine) { p.Machines = rest })
	remove(s, s.plan.Absent, func(p *plan.Plan, rest []plan.Absence) { p.Absent = rest })
	remove(s, s.plan.SlowLinks, func(p *plan.Plan, rest []plan.SlowLink) { p.SlowLinks = rest })
	s.least(1, s.plan.Work.Keys, func(p *plan.Plan, n int) { p.Work.Keys = n })
}

// unchanged reports whether a change leaves a plan as it is.
func unchanged(p plan.Plan, change func(*plan.Plan)) bool {
	before := traits(p)
	change(&p)
	return before == traits(p)
}

// traits returns the settings of a plan that simplifications can change.
func traits(p plan.Plan) [34]any {
	w := p.Work
	return [...]any{p.Network, p.Disk, p.Limits, p.Cluster, p.Elastic, w.Together, w.Ahead, w.Cancel, w.Long, w.Types, w.Expiring, w.Blocking, w.Scripts, w.Streams, w.Sessions,
		w.Databases, w.Publishing, w.Tracking, w.Extended, w.Spanning, w.Transfers, w.Queues, w.Ordered, w.Backups, w.Dumps,
		w.Notifications, w.Rising, w.Evicting, w.Jobs, w.Restores, w.Skewed, w.Users, w.LongKeys, w.Mirrors}
}

// An operation identifies one operation of a thread.
type operation struct{ client, thread, number int }

func (s *shrinker) operations() {
	remove(s, operationsOf(s.plan.Work.Only), func(p *plan.Plan, rest []operation) { p.Work.Only = orNone(selections(rest)) })
}

func operationsOf(only []plan.Selection) (list []operation) {
	for _, thread := range only {
		for _, r := range thread.Operations {
			for n := max(r.Min, 1); n <= r.Max; n++ {
				list = append(list, operation{thread.Client, thread.Lane, n})
			}
		}
	}
	return list
}

// selections is the inverse of operationsOf.
func selections(list []operation) (only []plan.Selection) {
	for i, o := range list {
		if i == 0 || o.client != list[i-1].client || o.thread != list[i-1].thread {
			only = append(only, plan.Selection{Client: o.client, Lane: o.thread})
		}
		ranges := &only[len(only)-1].Operations
		if last := len(*ranges) - 1; last >= 0 && (*ranges)[last].Max == o.number-1 {
			(*ranges)[last].Max = o.number
		} else {
			*ranges = append(*ranges, plan.Range{Min: o.number, Max: o.number})
		}
	}
	return only
}

// done returns the selected operations that their threads actually reached.
func done(only, turns []plan.Selection) []plan.Selection {
	came := plan.Work{Only: orNone(turns)}
	list := slices.DeleteFunc(operationsOf(only), func(o operation) bool { return !came.Selects(o.client, o.thread, o.number) })
	return orNone(selections(list))
}

// details makes each fault as simple and as short as possible, once most faults are gone.
func (s *shrinker) details() {
	if s.grain != finest {
		return
	}
	s.seedBudget = 0 // a simpler fault is not worth a search for another seed
	for i := range s.plan.Strikes {
		edit := func(change func(*plan.Strike)) {
			s.edit(func(p *plan.Plan) {
				p.Strikes = slices.Clone(p.Strikes)
				change(&p.Strikes[i])
			})
		}
		f := s.plan.Strikes[i]
		if f.Target.Dynamic() && f.Struck != 0 && !f.Kind.OfPartition() {
			edit(func(f *plan.Strike) { f.Target = plan.On(f.Struck) })
		}
		if f.AfterAppend {
			edit(func(f *plan.Strike) { f.AfterAppend = false })
		}
		if f.After != 0 {
			edit(func(f *plan.Strike) { f.After = 0 })
		}
		if f.Then != "" {
			edit(func(f *plan.Strike) { f.Then = "" })
		}
		if f.Clients {
			edit(func(f *plan.Strike) { f.Clients = false })
		}
		for _, unit := range []time.Duration{time.Second, 100 * time.Millisecond, time.Millisecond} {
			if f.At.Truncate(unit) != f.At {
				edit(func(f *plan.Strike) { f.At = f.At.Truncate(unit) })
			}
		}
		s.least(1, int(f.For/time.Millisecond)+1, func(p *plan.Plan, n int) {
			p.Strikes = slices.Clone(p.Strikes)
			p.Strikes[i].For = time.Duration(n) * time.Millisecond
		})
	}
}
