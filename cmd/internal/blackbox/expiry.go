package blackbox

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// expiry is the state of the expiry workload. Owners create keys and hash fields with TTLs. Close to the deadline they
// extend the TTL, or end a WATCH. Observers look at them in all ways, on all nodes. The check is in expiry_check.go.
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
	expiringOnlyField // the key goes with it
	expiringField     // beside a permanent field
)

func (s *expirySubject) isField() bool { return s.kind >= expiringOnlyField }

func runExpiry(w *workload) {
	e := &expiry{}
	for range 2 {
		w.spawn(options{}, func(c *client) {
			for c.pause() {
				e.own(c)
			}
		})
	}
	for _, replicaPort := range []bool{false, false, true} {
		w.spawn(options{replicaPort: replicaPort}, func(c *client) {
			for c.pause() {
				e.observe(c)
			}
		})
	}
	w.join()
	w.spawn(options{}, e.checkAll)
	w.join()
}

// A ttl is a time to live, which a command gives in milliseconds from now or in milliseconds of Unix time.
type ttl struct {
	length time.Duration
	at     time.Time // zero unless it is given in Unix time
}

func drawTTL(c *client, atLeast time.Duration) ttl {
	t := ttl{length: atLeast + pick(c.rand, []time.Duration{3, 20, 50, 200, 700, 2000})*time.Millisecond}
	if c.rand.IntN(3) == 0 {
		t.at = time.Now().Add(t.length).Truncate(time.Millisecond)
	}
	return t
}

// words returns the word for the form of the TTL, and the number.
func (t ttl) words(relative, absolute string) (string, int64) {
	if t.at.IsZero() {
		return relative, t.length.Milliseconds()
	}
	return absolute, t.at.UnixMilli()
}

// deadline returns when something expires to which a command has given the TTL.
func (t ttl) deadline(c *client, r result) expiryDeadline {
	if t.at.IsZero() {
		return expiryDeadline{r.began + t.length, r.ended + t.length}
	}
	return expiryDeadline{t.at.Sub(c.start), t.at.Sub(c.start)}
}

// expire returns the command that gives the subject a TTL.
func (s *expirySubject) expire(key string, t ttl) command {
	if s.isField() {
		name, n := t.words("HPEXPIRE", "HPEXPIREAT")
		return write(name, key, n, "FIELDS", 1, "field")
	}
	name, n := t.words("PEXPIRE", "PEXPIREAT")
	return write(name, key, n)
}

// creation returns commands that create the subject under a key. The last one sets the TTL.
func (s *expirySubject) creation(c *client, key string, t ttl) []command {
	switch s.kind {
	case expiringList:
		return []command{write("RPUSH", key, "value"), s.expire(key, t)}
	case expiringOnlyField:
		return []command{write("HSET", key, "field", "value"), s.expire(key, t)}
	case expiringField:
		return []command{write("HSET", key, "field", "value", "permanent", "value"), s.expire(key, t)}
	}
	option, n := t.words("PX", "PXAT")
	return pick(c.rand, [][]command{
		{write("SET", key, "value", option, n)},
		{write("SET", key, "value"), write("GETEX", key, option, n)},
		{write("SET", key, "value"), s.expire(key, t)},
	})
}

// own creates a subject, and does something with it around its deadline.
func (e *expiry) own(c *client) {
	e.created++
	keys := c.keys(4)
	s := &expirySubject{kind: pick(c.rand, []expiryKind{expiringString, expiringString, expiringList, expiringOnlyField, expiringField})}
	s.key, s.watched = fmt.Sprint(pick(c.rand, keys), ".", e.created), c.rand.IntN(3) == 0
	other := fmt.Sprint(pick(c.rand, keys), ".other", e.created)
	w, t := c.drawWay(), drawTTL(c, 0)
	commands := s.creation(c, s.key, t)
	if w.atomic() && t.at.IsZero() && c.rand.IntN(2) == 0 { // the TTL travels with the value
		commands = append(s.creation(c, other, t), write(pick(c.rand, []string{"RENAME", "COPY"}), other, s.key))
	}
	results := c.send(w, commands...)
	if slices.ContainsFunc(results, func(r result) bool { return !r.ok() }) {
		return
	}
	s.deadline, s.createdInSteps = t.deadline(c, results[len(results)-1]), !w.atomic() && len(commands) > 1
	e.subjects = append(e.subjects, s)
	switch {
	case s.watched:
		s.watch(c, other)
	case c.rand.IntN(2) == 0:
		s.approach(c)
		s.extend(c, t)
	}
	s.approach(c)
	probeExpiry(c, s, s)
}

// approach sleeps until shortly before or after the first deadline of the subject, unless that has passed.
func (s *expirySubject) approach(c *client) {
	radius := 200 * time.Microsecond << c.rand.IntN(8)
	target := (s.deadline.earliest+s.deadline.latest)/2 - radius + time.Duration(c.rand.Int64N(int64(2*radius)))
	if now := c.now(); target > now {
		c.sleep(target - now)
	}
}

// extend gives the subject a later deadline, or none.
func (s *expirySubject) extend(c *client, old ttl) {
	t, persists := drawTTL(c, old.length), c.rand.IntN(3) == 0
	one := s.expire(s.key, t)
	switch {
	case persists && s.isField():
		one = write("HPERSIST", s.key, "FIELDS", 1, "field")
	case persists:
		one = write("PERSIST", s.key)
	}
	r := c.send(c.drawWay(), one)[0]
	s.extension, s.extended = timingOf(r, 0), t.deadline(c, r)
	if persists {
		s.extended = expiryDeadline{never, never}
	}
	// A field's reply is 2 if the new deadline has passed already, and negative if the field is absent.
	present := r.ok() && numbersIn(leafTexts(r.Value))[0] > 0
	if r.ok() {
		s.sightings = append(s.sightings, expirySighting{timing: s.extension, text: one.String(), present: present})
	}
	if r.ok() && !present {
		s.extension.outcome = Rejected
	}
}

// watch runs a transaction close to the deadline. It must commit exactly if the watched subject is still there.
func (s *expirySubject) watch(c *client, other string) {
	probe := s.drawProbe(c)
	before := c.pipeline(read("WATCH", s.key), probe.command)
	if !before[0].ok() || !probe.record(c, before[1], 1) {
		c.disconnect()
		return
	}
	s.approach(c)
	commands := []command{probe.command, write("SET", other+".marker", "", "PX", 1000)}
	r := c.transact(commands[:1+c.rand.IntN(2)]...)[0]
	probe.record(c, r, 0)
	aborted := r.outcome == Refused && r.Null
	if r.ok() || aborted {
		r.outcome = Succeeded
		s.sightings = append(s.sightings, expirySighting{timing: timingOf(r, 1), text: "EXEC after WATCH", present: !aborted})
	}
}

// An expiryProbe is a command that shows whether a subject is present, and does not change its deadline.
type expiryProbe struct {
	command
	subject   *expirySubject
	isPresent func(reply.Value) bool
}

func (s *expirySubject) drawProbe(c *client) expiryProbe {
	atLeast := func(n int) func(reply.Value) bool {
		return func(v reply.Value) bool { return slices.Max(append(numbersIn(leafTexts(v)), n-1)) >= n }
	}
	hasValue := func(v reply.Value) bool { return slices.Contains(leafTexts(v), "value") }
	probes := []expiryProbe{{read("EXISTS", s.key), s, atLeast(1)}, {read("PTTL", s.key), s, atLeast(-1)}}
	var writing expiryProbe
	switch s.kind {
	case expiringString:
		probes = append(probes, expiryProbe{read("GET", s.key), s, hasValue}, expiryProbe{read("MGET", s.key+".absent", s.key), s, hasValue})
		writing = expiryProbe{write("SET", s.key, "value", "XX", "KEEPTTL"), s, func(v reply.Value) bool { return !v.Null }}
	case expiringList:
		probes = append(probes, expiryProbe{read("LINDEX", s.key, 0), s, hasValue})
		writing = expiryProbe{write("RPUSHX", s.key, "value"), s, atLeast(1)}
		if !s.watched {
			rotation := write("BLMOVE", s.key, s.key, "LEFT", "RIGHT", "0.002").blocking(2 * time.Millisecond)
			probes = append(probes, expiryProbe{rotation, s, hasValue})
		}
	default:
		probes = []expiryProbe{
			{read("HGET", s.key, "field"), s, hasValue},
			{read("HPTTL", s.key, "FIELDS", 1, "field"), s, atLeast(-1)},
			{read("HKEYS", s.key), s, func(v reply.Value) bool { return slices.Contains(leafTexts(v), "field") }},
			{read("HLEN", s.key), s, atLeast(2)},
		}
		if s.kind == expiringOnlyField {
			probes[3] = expiryProbe{read("EXISTS", s.key), s, atLeast(1)}
		}
		writing = expiryProbe{write("HPEXPIREAT", s.key, 1, "GT", "FIELDS", 1, "field"), s, atLeast(0)}
	}
	if !s.watched {
		probes = append(probes, writing)
	}
	return pick(c.rand, probes)
}

// record adds the result of a probe to the history, and reports whether it has found the subject.
func (p expiryProbe) record(c *client, r result, position int) bool {
	if !r.ok() {
		return false
	}
	sighting := expirySighting{timing: timingOf(r, position), text: p.String(), present: p.isPresent(r.Value), inSession: c.replicaPort}
	if sighting.present && (p.name() == "PTTL" || p.name() == "HPTTL") {
		sighting.hasTTL, sighting.ttl = true, time.Duration(numbersIn(leafTexts(r.Value))[0])*time.Millisecond
	}
	p.subject.sightings = append(p.subject.sightings, sighting)
	return sighting.present
}

// probeExpiry looks at subjects in some way.
func probeExpiry(c *client, subjects ...*expirySubject) {
	var probes []expiryProbe
	var commands []command
	w := c.drawWay()
	for _, s := range subjects {
		probe := s.drawProbe(c)
		probes, commands = append(probes, probe), append(commands, probe.command)
		if probe.blocks > 0 && w == scripted { // a script cannot call a blocking command
			w = plain
		}
	}
	for i, r := range c.send(w, commands...) {
		probes[i].record(c, r, i)
	}
}

// observe looks at some of the newest subjects, at the deadline of the first.
func (e *expiry) observe(c *client) {
	recent := e.subjects[max(len(e.subjects)-4, 0):]
	if len(recent) == 0 {
		return
	}
	subjects := make([]*expirySubject, 1+c.rand.IntN(3))
	for i := range subjects {
		subjects[i] = pick(c.rand, recent)
	}
	subjects[0].approach(c)
	probeExpiry(c, subjects...)
}

// checkAll looks at every subject once more, and checks its history.
func (e *expiry) checkAll(c *client) {
	const subjectsPerPipeline = 64
	seenBoth := false
	for subjects := range slices.Chunk(e.subjects, subjectsPerPipeline) {
		var probes []expiryProbe
		var commands []command
		for _, s := range subjects {
			s.watched = true // so that the probes only read
			probe := s.drawProbe(c)
			probes, commands = append(probes, probe), append(commands, probe.command)
		}
		results, ok := c.insist(commands...)
		if !ok {
			return
		}
		for i, s := range subjects {
			present := probes[i].record(c, results[i], i)
			seenBoth = seenBoth || (!present && s.sightings[0].present)
			c.fail(s.check(c.Conditions.WrongClocks)...)
		}
	}
	c.require(seenBoth, "nothing was seen both before and after its deadline")
}
