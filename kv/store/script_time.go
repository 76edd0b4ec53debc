package store

// The results of TIME rise within a partition, whether its scripts run in its log or in rounds. A round whose scripts
// call TIME adds a [ReserveTime] to each of its steps. If a partition turns out to have returned a later time, the
// round's next attempt continues from there. A move gives all its partitions the last result of any of them.

// timeLock is the key of a [ReserveTime]. While it is locked, no other script advances the partition's TIME.
var timeLock = []byte("\x00lock of time")

// MaxTimeLead is how far TIME can be ahead of the clock, in microseconds. Beyond that, the clock has been set back,
// and TIME follows it.
const MaxTimeLead = 1_000_000

// ReserveTimeOp returns the [ReserveTime] of a round whose last TIME result was last, in microseconds of Unix time.
func ReserveTimeOp(last int64) Op { return Op{Kind: ReserveTime, Key: timeLock, Offset: last} }

// reservedTime is the inverse of [ReserveTimeOp].
func (o *Op) reservedTime() int64 { return o.Offset }

// lastTimeResult returns the result of a [ReserveTime].
func lastTimeResult(last int64) Result { return Result{Code: OK, Number: last} }

// LastTime decodes the result of a [ReserveTime]: the partition's last result of TIME before the reservation.
func (r *Result) LastTime() int64 { return r.Number }

// reserveTime runs a [ReserveTime].
func (s *Store) reserveTime(o *Op) Result {
	result := lastTimeResult(s.scripts.lastTime)
	if !s.dry {
		s.scripts.lastTime = o.reservedTime()
	}
	return result
}

// nextTime returns the result of TIME in microseconds. It is the time of the log, unless that has been used before.
func (r *scriptRun) nextTime() int64 {
	s := r.store
	if !s.reading.active && s.level >= CorrectionLevel && s.locks.holds(timeLock) {
		r.awaitRelease()
	}
	now, last := s.env.Now*1000, s.scripts.lastTime
	if now <= last && (last-now < MaxTimeLead || s.program != nil) { // a program has made that check in ContinueTime
		now = last + 1
	}
	if !s.reading.active {
		s.scripts.lastTime = now
	}
	return now
}

// ContinueTime makes the scripts of the attempt that has just begun get later results of TIME than floor.
func (p *Program) ContinueTime(floor int64) {
	s := p.store
	if s.scripts.lastTime-s.env.Now*1000 >= MaxTimeLead {
		s.scripts.lastTime = 0
	}
	s.scripts.lastTime = max(s.scripts.lastTime, floor)
}

// LastTime returns a number that the next result of TIME exceeds. After a call of TIME, it is that call's result.
func (p *Program) LastTime() int64 { return p.store.scripts.lastTime }
