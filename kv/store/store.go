package store

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/longstring"
	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/scale"
)

// A Store is the state of one partition. It is not safe for concurrent use.
type Store struct {
	keyspace
	sessions    sessions
	scans       *scanMemory // of this replica
	loggedScans scanMemory  // of the scripts in the log; this field is replicated
	duplicates  uint64      // commands answered with a remembered reply
	work        uint64      // operations of all commands applied
	calls       uint64      // see Calls
	steps       uint64      // the work of all Redis commands, reads included
	reads       uint64      // the number of reads, which seeds their random numbers
	bug         error       // see Bug
	hash        uint64
	halfApplied bool // a job is suspended, or was cancelled
	scripts     *scriptState
	staged      staging
	drafts      drafts
	throttle    throttle
	prefixes    prefixStats
	participant participant
	decisions   decisions
	masterEpoch uint64   // see master.go
	trial       *trial   // or nil
	program     *Program // nil unless this is the store of a program

	readAllowance allowance // see AllowReads

	// Buffers for the current command, which the next command reuses.
	command       entry
	settling      entry // the pending step that the current command runs
	env           redis.Env
	replies       reply.Writer     // the replies to its Dos
	longStrings   longstring.Table // what those replies refer to
	results       []Result
	buffer        []byte
	running       commandScripts
	ceiling       ceiling
	memoryLimit   memoryLimit
	allowance     allowance
	excess        int            // what it would have added, if it was undone for its ceiling
	metLock       bool           // one of its scripts has met a lock, and was undone
	scriptBuffers *scriptBuffers // nil until the first script
	listedReads   *readList      // nil unless a script with [Op.ListReads] is running
	listedCalls   *callList      // likewise for [Op.ListCalls]

	inspected entry // a buffer for a request that is only inspected, perhaps while a job is suspended
}

// New returns an empty store with the production settings: sessions live for [SessionTTL].
func New() *Store { return NewWithTTL(SessionTTL) }

// NewWithTTL returns an empty store in which a session lives for ttl, in stamps, after its last command. All replicas
// of a store and all its clients must use the same TTL, because replies depend on it. It is meant for simulations,
// which are too short for the default TTL.
func NewWithTTL(ttl uint64) *Store {
	s := &Store{keyspace: keyspace{level: FirstLevel}, sessions: newSessions(ttl), scripts: new(scriptState), scans: new(scanMemory)}
	s.use(0)
	return s
}

// SetScale reduces the store's page sizes and budgets, for simulations. Replies depend on them, so all replicas must set
// the same value before their first entry.
func (s *Store) SetScale(p scale.Percent) { s.scale = p }

// Len returns how many keys the store holds in all databases.
func (s *Store) Len() (keys int) {
	for _, t := range s.visibleTables() {
		if t != nil {
			keys += t.Len()
		}
	}
	return keys
}

// RoomAfter returns zero if the store accepts new sessions, and otherwise a stamp that the next command must exceed to
// expire some sessions. This is needed when stamps stand still, or when clients arrive faster than sessions expire.
func (s *Store) RoomAfter() uint64 { return s.sessions.expiryStamp() }

// Hash returns a running hash of everything applied: stamps, commands and their results.
// It is equal in all replicas that have applied the same entries.
func (s *Store) Hash() uint64 { return s.hash }

// Duplicates returns how many repeated commands were answered with a remembered reply since the store was created or
// loaded.
func (s *Store) Duplicates() uint64 { return s.duplicates }

// Work returns the number of operations applied since the store was created or loaded. A long Redis command counts as
// several.
func (s *Store) Work() uint64 { return s.work }

// stepsPerOperation is about what a typed operation costs.
const stepsPerOperation = 32

// workOf returns what a command adds to [Store.Work]. A restart runs a whole script again, where Redis replays only its effects.
// A script's steps therefore count twice, which keeps a log of scripts as quick to replay as Redis's.
func workOf(ops []Op, steps uint64) uint64 {
	if HasScript(ops) {
		steps *= 2
	}
	return uint64(len(ops)) + steps/stepsPerOperation
}

// Steps returns the work of all Redis commands since the store was created or loaded, including reads: see
// [redis.MaxSteps].
func (s *Store) Steps() uint64 { return s.steps }

// Bug describes the last operation that was [Internal] since the last call, or returns nil.
func (s *Store) Bug() (err error) {
	err, s.bug = s.bug, nil
	return err
}

// Digest returns a hash of all that the store holds: keys, values, versions and
// sessions. It is equal in all replicas at the same position of the log. It looks at
// everything, so it is for tests and the simulator.
func (s *Store) Digest() uint64 {
	h := mix.Word(s.level-FirstLevel, s.stamp)
	if s.level >= TypesLevel {
		h = mix.Bytes(mix.Word(h, uint64(s.clock)), s.removals.AppendBuckets(nil))
	}
	if s.events.lastPublished != 0 {
		h = mix.Word(h, s.events.lastPublished)
	}
	if s.events.lastOrdered != s.events.lastPublished {
		h = mix.Word(h, s.events.lastOrdered)
	}
	if s.events.flags != 0 {
		h = mix.Word(h, uint64(s.events.flags))
	}
	if len(s.eviction.encoded) > 0 {
		h = mix.Bytes(h, s.eviction.encoded)
	}
	if len(s.redelivery.encoded) > 0 {
		h = mix.Bytes(mix.Word(h, redeliverySection), s.redelivery.encoded)
	}
	if s.libraries.Version() != 0 {
		h = mix.Bytes(h, s.libraries.Encode())
	}
	if s.masterEpoch != 0 {
		h = mix.Word(h, s.masterEpoch)
	}
	if s.level >= ApplicationLevel {
		h = s.scripts.digest(mix.Word(h, s.place.number()))
	}
	for _, part := range slices.Concat(s.roundState(), s.layoutParts(), s.removalParts(), s.cutoffParts(), s.drafts.snapshotParts()) {
		h = mix.Bytes(h, part)
	}
	return s.sessions.digest(s.databases.digest(h))
}

// Apply runs an encoded [Command] under the stamp of its entry, which must be higher than all earlier stamps, and
// returns an encoded [Reply]. It never fails: a command that cannot run gets a verdict other than [Applied], and
// changes no key.
//
// The store does not retain command. It may retain the reply, so the caller must not change it.
func (s *Store) Apply(stamp uint64, command []byte) []byte {
	s.mustBeWhole()
	if stamp <= s.stamp {
		panic(fmt.Sprintf("kv: stamp %d after %d", stamp, s.stamp))
	}
	s.stamp = stamp
	s.events.reset()
	s.sessions.expire(stamp)
	steps := s.steps
	s.results, s.env.Sum = s.results[:0], 0
	// Hashing comes first, because it loads the command into the CPU's cache faster than decoding does.
	hash := mix.Bytes(mix.Word(s.hash, stamp), command)
	reply := s.execute(command)
	s.work += workOf(s.command.Ops, s.steps-steps)
	s.hash = hash
	if s.level < LargeLevel {
		s.hash = mix.Bytes(s.hash, reply)
	} else {
		s.hashResults()
	}
	s.release()
	s.compact()
	return reply
}

// hashResults folds the results of the current command into the hash, without the spelling of Redis replies.
func (s *Store) hashResults() {
	h := mix.Word(mix.Word(s.hash, s.env.Sum), uint64(s.sessions.lru.Len()))
	for i := range s.results {
		r := &s.results[i]
		h = mix.Word(mix.Word(mix.Word(h, uint64(r.Code)), uint64(r.Number)), r.Version)
		if s.command.Ops[i].Kind != Do {
			for chunk := range slices.Chunk(r.Value, table.ChunkBytes) {
				s.copied(len(chunk))
				h = mix.Bytes(h, chunk)
			}
		}
	}
	s.hash = h
}

// valid reports whether this store runs c at its present level.
func (s *Store) valid(c *Command) bool {
	return c.validate(s.pacer) == nil && s.hasLevelFor(c)
}

func (s *Store) hasLevelFor(c *Command) bool { return s.level == Level || c.Level() <= s.level }

// mayLog reports whether c is valid as an entry of the log.
func (s *Store) mayLog(c *Command) bool {
	return s.valid(c) && !hasFlag(c.Ops, notLogged)
}

func (s *Store) limitsOf(c *Command) *limits {
	if s.level < LargeLevel {
		return &usualLimits
	}
	return c.limits()
}

// Read answers an encoded [Command] that only reads with an encoded [Reply], from
// the state as it is. A command that writes is [Invalid]; a session is ignored.
func (s *Store) Read(query []byte) []byte {
	reply, _ := s.ReadAt(query, 0)
	return reply
}

// ReadAt is Read at a wall-clock time, in nanoseconds. It reports false if the query meets a key that has expired by
// that time, but not yet by the log's clock. The query can be answered once an entry with that time or a later one has
// been applied.
func (s *Store) ReadAt(query []byte, now uint64) (reply []byte, ok bool) {
	s.mustBeWhole()
	defer s.release()
	c := &s.command
	err := c.decodePaced(query, s.pacer)
	c.Session = Session{}
	if err != nil || c.IsWrite() || !s.valid(&c.Command) {
		return s.encode(Reply{Verdict: Invalid}), true
	}
	s.beginRead(now)
	s.setAllowance(s.readAllowance, &c.Command, len(query))
	s.referToLongStrings()
	results := s.run(&c.Command, MaxLargeReplyBytes)
	if !s.endRead() {
		return nil, false
	}
	results.ChangedAt = s.changedAt(results.Verdict)
	reply, _ = s.encodeResults(results, c.Ops)
	return reply, true
}

func (s *Store) beginRead(now uint64) {
	s.reads++
	s.observed, s.reading = observation{}, reading{active: true, now: milliseconds(now)}
	s.env.Now, s.env.Random, s.env.Summing = max(s.reading.now, s.clock), mix.Word(s.stamp, s.reads), false
	if t := s.eviction.tracker; t != nil { // the clock stands still without writes
		t.Now = s.env.Now
	}
}

// endRead reports false if the read has to wait for the log to expire a key.
func (s *Store) endRead() bool {
	early := s.reading.early
	s.reading = reading{}
	return !early
}

// Quick reports whether the work of a query does not depend on the size of a collection.
func (s *Store) Quick(query []byte) bool {
	c := &s.inspected
	defer c.release()
	slow := func(o Op) bool { return !o.Quick() }
	return !isLarge(query) && (c.decode(query) != nil || !slices.ContainsFunc(c.Ops, slow))
}

// The buffers for a command and its reply are reused up to these sizes, so that one long batch does not hold its memory
// forever.
const (
	keptOps   = 64
	keptArgs  = 256
	keptBytes = 4 << 10
	// The buffers of a long batch survive this many short commands, because the batches of a busy store vary in length.
	keptCommands = 64
)

// recycle clears a slice for the next command, or drops it if its capacity exceeds kept elements. A longer one is
// kept, up to a bound, while commands fill a good part of it, because a busy store gets one long batch after another.
func recycle[T any](s []T, kept int) []T { return recycleBusy(s, kept, false) }

// recycleBusy is recycle, but keeps a slice within the bound in any case if the store is busy.
func recycleBusy[T any](s []T, kept int, busy bool) []T {
	if cap(s) > 8*kept || (!busy && cap(s) > max(kept, 4*len(s))) {
		return nil
	}
	clear(s)
	return s
}

// release drops the references that the current command and its results hold.
func (s *Store) release() {
	s.command.release()
	s.ceiling, s.allowance, s.memoryLimit = ceiling{}, allowance{}, memoryLimit{}
	s.releaseLongStrings()
	s.results = recycleBusy(s.results, 2*keptOps, s.command.busyFor > 0)
	s.replies.Buf = s.replies.Buf[:0]
	if cap(s.replies.Buf) > 8*keptBytes || (cap(s.replies.Buf) > keptBytes && s.command.busyFor == 0) {
		s.replies.Buf = nil
	}
}

func (c *entry) release() {
	if len(c.Ops) > keptOps/2 {
		c.busyFor = keptCommands
	} else if c.busyFor > 0 {
		c.busyFor--
	}
	busy := c.busyFor > 0
	c.Ops, c.args, c.Parts, c.Scripts = recycleBusy(c.Ops, keptOps, busy), recycleBusy(c.args, keptArgs, busy), nil, nil
	c.victims, c.abandoned = nil, nil
}

// encode returns the encoding of r in newly allocated memory.
func (s *Store) encode(r Reply) []byte {
	if size := r.bytes(); size > keptBytes {
		// The bound is far too high for a batch of short results. If the guess is too low, a short reply is cheap to grow.
		const usualResultBytes = 24
		if size <= table.ChunkBytes {
			size -= len(r.Results) * (maxResultBytes - usualResultBytes)
		}
		return r.appendPaced(field.MakeLong(size), s.pacer)
	}
	s.buffer = r.AppendTo(s.buffer[:0])
	return append(make([]byte, 0, len(s.buffer)), s.buffer...)
}
