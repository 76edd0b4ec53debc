// Package expiry is the workload for TTLs. Owners create keys and hash fields with TTLs. Close to the deadline, they
// extend the TTL or run a transaction that watches the key. Observers probe the keys with many commands, on all nodes.
// The checks are in check.go.
package expiry

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
)

// expiry is the state of the workload.
type expiry struct {
	subjects []*expirySubject
	created  int
}

// An expirySubject is a key, or the field of a hash, that is created once.
type expirySubject struct {
	expiryHistory
	kind    expiryKind
	watched bool // nobody may write the key
}

// An expiryKind is what expires.
type expiryKind uint8

const (
	expiringString expiryKind = iota
	expiringList
	expiringOnlyField // the only field of a hash, so the key expires with it
	expiringField     // a field of a hash that also has a permanent field
)

func (s *expirySubject) isField() bool { return s.kind >= expiringOnlyField }

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	e := &expiry{}
	for range 2 {
		w.Spawn(driver.Options{}, func(c *driver.Client) {
			for c.TakePause() {
				e.own(c)
			}
		})
	}
	for _, replicaPort := range []bool{false, false, true} {
		w.Spawn(driver.Options{ReplicaPort: replicaPort}, func(c *driver.Client) {
			for c.TakePause() {
				e.observe(c)
			}
		})
	}
	w.Join()
	w.Spawn(driver.Options{}, e.checkAll)
	w.Join()
}

// A ttl is a time to live, which a command gives in milliseconds from now or in milliseconds of Unix time.
type ttl struct {
	length time.Duration
	at     time.Time // zero unless it is given in Unix time
}

func drawTTL(c *driver.Client, atLeast time.Duration) ttl {
	t := ttl{length: atLeast + driver.Pick(c.Rand, []time.Duration{3, 20, 50, 200, 700, 2000})*time.Millisecond}
	if c.Rand.IntN(3) == 0 {
		t.at = time.Now().Add(t.length).Truncate(time.Millisecond)
	}
	return t
}

// words returns the command or option that fits the form of the TTL, and its argument.
func (t ttl) words(relative, absolute string) (string, int64) {
	if t.at.IsZero() {
		return relative, t.length.Milliseconds()
	}
	return absolute, t.at.UnixMilli()
}

// deadline returns the bounds of the deadline that a command with this TTL and this result has set.
func (t ttl) deadline(c *driver.Client, r driver.Result) expiryDeadline {
	if t.at.IsZero() {
		return expiryDeadline{r.Began + t.length, r.Ended + t.length}
	}
	return expiryDeadline{t.at.Sub(c.Start), t.at.Sub(c.Start)}
}

// expire returns the command that gives the subject a TTL.
func (s *expirySubject) expire(key string, t ttl) driver.Command {
	if s.isField() {
		name, n := t.words("HPEXPIRE", "HPEXPIREAT")
		return driver.Write(name, key, n, "FIELDS", 1, "field")
	}
	name, n := t.words("PEXPIRE", "PEXPIREAT")
	return driver.Write(name, key, n)
}

// creation returns commands that create the subject under a key. The last one sets the TTL.
func (s *expirySubject) creation(c *driver.Client, key string, t ttl) []driver.Command {
	switch s.kind {
	case expiringList:
		return []driver.Command{driver.Write("RPUSH", key, "value"), s.expire(key, t)}
	case expiringOnlyField:
		return []driver.Command{driver.Write("HSET", key, "field", "value"), s.expire(key, t)}
	case expiringField:
		return []driver.Command{driver.Write("HSET", key, "field", "value", "permanent", "value"), s.expire(key, t)}
	}
	option, n := t.words("PX", "PXAT")
	return driver.Pick(c.Rand, [][]driver.Command{
		{driver.Write("SET", key, "value", option, n)},
		{driver.Write("SET", key, "value"), driver.Write("GETEX", key, option, n)},
		{driver.Write("SET", key, "value"), s.expire(key, t)},
	})
}

// own creates a subject. Close to its deadline, it may extend the TTL or run a watched transaction, and it always
// probes the subject.
func (e *expiry) own(c *driver.Client) {
	e.created++
	keys := c.Keys(4)
	s := &expirySubject{kind: driver.Pick(c.Rand, []expiryKind{expiringString, expiringString, expiringList, expiringOnlyField, expiringField})}
	s.key, s.watched = fmt.Sprint(driver.Pick(c.Rand, keys), ".", e.created), c.Rand.IntN(3) == 0
	other := fmt.Sprint(driver.Pick(c.Rand, keys), ".other", e.created)
	w, t := c.DrawWay(), drawTTL(c, 0)
	commands := s.creation(c, s.key, t)
	if w.Atomic() && t.at.IsZero() && c.Rand.IntN(2) == 0 { // the TTL travels with the value
		commands = append(s.creation(c, other, t), driver.Write(driver.Pick(c.Rand, []string{"RENAME", "COPY"}), other, s.key))
	}
	results := c.Send(w, commands...)
	if slices.ContainsFunc(results, func(r driver.Result) bool { return !r.OK() }) {
		return
	}
	s.deadline, s.createdInSteps = t.deadline(c, results[len(results)-1]), !w.Atomic() && len(commands) > 1
	s.createdAt, e.subjects = results[0].Began, append(e.subjects, s)
	switch {
	case s.watched:
		s.watch(c, other)
	case c.Rand.IntN(2) == 0:
		s.approach(c)
		s.extend(c, t)
	}
	s.approach(c)
	probeExpiry(c, s, s)
}

// approach sleeps until shortly before or after the first deadline of the subject, unless that has passed.
func (s *expirySubject) approach(c *driver.Client) {
	radius := 200 * time.Microsecond << c.Rand.IntN(8)
	target := (s.deadline.earliest+s.deadline.latest)/2 - radius + time.Duration(c.Rand.Int64N(int64(2*radius)))
	if now := c.Now(); target > now {
		c.Sleep(target - now)
	}
}

// extend gives the subject a later deadline, or none.
func (s *expirySubject) extend(c *driver.Client, old ttl) {
	t, persists := drawTTL(c, old.length), c.Rand.IntN(3) == 0
	one := s.expire(s.key, t)
	switch {
	case persists && s.isField():
		one = driver.Write("HPERSIST", s.key, "FIELDS", 1, "field")
	case persists:
		one = driver.Write("PERSIST", s.key)
	}
	r := c.Send(c.DrawWay(), one)[0]
	s.extension, s.extended = driver.TimingOf(r, 0), t.deadline(c, r)
	if persists {
		s.extended = expiryDeadline{never, never}
	}
	// A field's reply is 2 if the new deadline has passed already, and negative if the field is absent.
	present := r.OK() && driver.NumbersIn(driver.LeafTexts(r.Value))[0] > 0
	if r.OK() {
		s.sightings = append(s.sightings, expirySighting{Timing: s.extension, text: one.String(), present: present})
	}
	if r.OK() && !present {
		s.extension.Outcome = driver.Rejected
	}
}

// watch runs a transaction close to the deadline. It must commit exactly if the watched subject is still there.
func (s *expirySubject) watch(c *driver.Client, other string) {
	probe := s.drawProbe(c)
	before := c.Pipeline(driver.Read("WATCH", s.key), probe.Command)
	if !before[0].OK() || !probe.record(c, before[1], 1) {
		c.Disconnect()
		return
	}
	s.approach(c)
	commands := []driver.Command{probe.Command, driver.Write("SET", other+".marker", "", "PX", 1000)}
	r := c.Transact(commands[:1+c.Rand.IntN(2)]...)[0]
	probe.record(c, r, 0)
	aborted := r.Outcome == driver.Refused && r.Null
	if r.OK() || aborted {
		r.Outcome = driver.Succeeded
		s.sightings = append(s.sightings, expirySighting{Timing: driver.TimingOf(r, 1), text: "EXEC after WATCH", present: !aborted})
	}
}

// An expiryProbe is a command that shows whether a subject is present, and does not change its deadline.
type expiryProbe struct {
	driver.Command
	subject   *expirySubject
	isPresent func(reply.Value) bool
}

func (s *expirySubject) drawProbe(c *driver.Client) expiryProbe {
	atLeast := func(n int) func(reply.Value) bool {
		return func(v reply.Value) bool { return slices.Max(append(driver.NumbersIn(driver.LeafTexts(v)), n-1)) >= n }
	}
	hasValue := func(v reply.Value) bool { return slices.Contains(driver.LeafTexts(v), "value") }
	probes := []expiryProbe{{driver.Read("EXISTS", s.key), s, atLeast(1)}, {driver.Read("PTTL", s.key), s, atLeast(-1)}}
	var writing expiryProbe
	switch s.kind {
	case expiringString:
		probes = append(probes, expiryProbe{driver.Read("GET", s.key), s, hasValue}, expiryProbe{driver.Read("MGET", s.key+".absent", s.key), s, hasValue})
		writing = expiryProbe{driver.Write("SET", s.key, "value", "XX", "KEEPTTL"), s, func(v reply.Value) bool { return !v.Null }}
	case expiringList:
		probes = append(probes, expiryProbe{driver.Read("LINDEX", s.key, 0), s, hasValue})
		writing = expiryProbe{driver.Write("RPUSHX", s.key, "value"), s, atLeast(1)}
		if !s.watched {
			rotation := driver.Write("BLMOVE", s.key, s.key, "LEFT", "RIGHT", "0.002").Blocking(2 * time.Millisecond)
			probes = append(probes, expiryProbe{rotation, s, hasValue})
		}
	default:
		probes = []expiryProbe{
			{driver.Read("HGET", s.key, "field"), s, hasValue},
			{driver.Read("HPTTL", s.key, "FIELDS", 1, "field"), s, atLeast(-1)},
			{driver.Read("HKEYS", s.key), s, func(v reply.Value) bool { return slices.Contains(driver.LeafTexts(v), "field") }},
			{driver.Read("HLEN", s.key), s, atLeast(2)},
		}
		if s.kind == expiringOnlyField {
			probes[3] = expiryProbe{driver.Read("EXISTS", s.key), s, atLeast(1)}
		}
		writing = expiryProbe{driver.Write("HPEXPIREAT", s.key, 1, "GT", "FIELDS", 1, "field"), s, atLeast(0)}
	}
	if !s.watched {
		probes = append(probes, writing)
	}
	return driver.Pick(c.Rand, probes)
}

// record adds the result of a probe to the history, and reports whether it has found the subject.
func (p expiryProbe) record(c *driver.Client, r driver.Result, position int) bool {
	if !r.OK() {
		return false
	}
	sighting := expirySighting{Timing: driver.TimingOf(r, position), text: p.String(), present: p.isPresent(r.Value), inSession: c.ReplicaPort}
	if sighting.present && (p.Name() == "PTTL" || p.Name() == "HPTTL") {
		sighting.hasTTL, sighting.ttl = true, time.Duration(driver.NumbersIn(driver.LeafTexts(r.Value))[0])*time.Millisecond
	}
	p.subject.sightings = append(p.subject.sightings, sighting)
	return sighting.present
}

// probeExpiry probes some subjects in a random way, and records what it finds.
func probeExpiry(c *driver.Client, subjects ...*expirySubject) {
	var probes []expiryProbe
	var commands []driver.Command
	w := c.DrawWay()
	for _, s := range subjects {
		probe := s.drawProbe(c)
		probes, commands = append(probes, probe), append(commands, probe.Command)
		if probe.Blocks > 0 && w == driver.Scripted { // a script cannot call a blocking command
			w = driver.Plain
		}
	}
	for i, r := range c.Send(w, commands...) {
		probes[i].record(c, r, i)
	}
}

// observe probes some of the newest subjects, close to the deadline of the first.
func (e *expiry) observe(c *driver.Client) {
	recent := e.subjects[max(len(e.subjects)-4, 0):]
	if len(recent) == 0 {
		return
	}
	subjects := make([]*expirySubject, 1+c.Rand.IntN(3))
	for i := range subjects {
		subjects[i] = driver.Pick(c.Rand, recent)
	}
	subjects[0].approach(c)
	probeExpiry(c, subjects...)
}

// checkAll looks at every subject once more, and checks its history.
func (e *expiry) checkAll(c *driver.Client) {
	const subjectsPerPipeline = 64
	seenBoth, faults := false, c.ClockFaults()
	for subjects := range slices.Chunk(e.subjects, subjectsPerPipeline) {
		var probes []expiryProbe
		var commands []driver.Command
		for _, s := range subjects {
			s.watched = true // so that the probes only read
			probe := s.drawProbe(c)
			probes, commands = append(probes, probe), append(commands, probe.Command)
		}
		results, ok := c.Insist(commands...)
		if !ok {
			return
		}
		for i, s := range subjects {
			present := probes[i].record(c, results[i], i)
			seenBoth = seenBoth || (!present && s.sightings[0].present)
			c.Fail(s.check(faults, c.Tally)...)
		}
	}
	c.Require(seenBoth, "nothing was seen both before and after its deadline")
}
