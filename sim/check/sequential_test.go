package check_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
)

// A sequentialTest has a real store for each of the keys x and y. A stamp is one nanosecond.
type sequentialTest struct {
	*check.Sequential
	now    time.Duration
	stores map[check.Group]*store.Store
	found  []check.Violation
}

func newSequentialTest() *sequentialTest {
	s := &sequentialTest{stores: map[check.Group]*store.Store{'x': store.New(), 'y': store.New()}}
	s.Sequential = check.NewSequential(func() time.Duration { return s.now }, func(v check.Violation) { s.found = append(s.found, v) })
	for _, partition := range s.stores {
		partition.Apply(1, store.RaiseCommand(store.Level))
	}
	return s
}

func commandOps(command string) []store.Op {
	var args [][]byte
	for word := range strings.FieldsSeq(command) {
		args = append(args, []byte(word))
	}
	return []store.Op{store.DoOp(args)}
}

// groupOf returns the partition of a key, which is named by its first letter.
func groupOf(ops []store.Op) check.Group { return check.Group(ops[0].Key[0]) }

// commit runs a command with a stamp, while the leader's clock shows the present time.
func (s *sequentialTest) commit(stamp time.Duration, command string) []store.Result {
	ops := commandOps(command)
	data := store.Command{Ops: ops, Session: store.Session{ID: uint64(stamp), Born: uint64(stamp - 1), Serial: 1}}.AppendTo(nil)
	e := raft.Entry{Stamp: raft.Stamp(stamp), Data: store.WithTime(data, uint64(stamp), uint64(s.now))}
	reply, _ := store.DecodeReply(s.stores[groupOf(ops)].Apply(uint64(stamp), e.Data))
	s.Track(ops)
	s.EntryApplied(groupOf(ops), e, ops, reply.Results)
	return reply.Results
}

func (s *sequentialTest) session() *check.Session {
	return s.NewSession("a session", check.SessionOptions{})
}

func begin(in *check.Session, command string) *check.SessionCall {
	return in.Begin(groupOf(commandOps(command)), commandOps(command))
}

func (s *sequentialTest) write(in *check.Session, stamp time.Duration, command string) {
	begin(in, command).Wrote(raft.Stamp(stamp), s.commit(stamp, command))
}

// told returns a reply that consists of the given words.
func told(words string) []store.Result {
	return []store.Result{{Code: store.OK, Value: []byte(strings.ReplaceAll(words, " ", "\r\n"))}}
}

func readSet(in *check.Session, key, members string) {
	begin(in, "SMEMBERS "+key).Read(told(members), 0)
}

func TestStaleSessionReadNamesMissedWrite(t *testing.T) {
	for members, missed := range map[string]raft.Stamp{"": 10, "a": 20, "never": 0} {
		s := newSequentialTest()
		in := s.session()
		s.commit(10, "SADD x a")
		s.commit(20, "SADD x b")
		s.write(in, 30, "SADD y c")
		s.commit(40, "SADD x d")
		s.now = 50
		readSet(in, "x", members)
		if len(s.found) != 1 {
			t.Fatalf("a read of %q has the violations %v", members, s.found)
		}
		if about := s.found[0].About; about.Missed != missed || about.Called != 50 || about.Asked != commandOps("SMEMBERS x")[0].String() {
			t.Errorf("a read of %q is about %+v, but it missed the write at %d", members, about, missed)
		}
	}
}

func TestSequentialChecksCanFail(t *testing.T) {
	// Each case breaks the rule if wrong is true, and otherwise comes as close as the rule allows.
	either := func(wrong bool, ifWrong, ifRight string) string {
		if wrong {
			return ifWrong
		}
		return ifRight
	}
	earlier := func(wrong bool, d time.Duration) time.Duration {
		if wrong {
			return d - 1
		}
		return d
	}
	for _, c := range []struct {
		name, check string
		tell        func(s *sequentialTest, wrong bool)
	}{
		{"two readers see independent writes in one order", check.SequentialConsistency, func(s *sequentialTest, wrong bool) {
			s.commit(10, "SADD x a")
			s.commit(20, "SADD y b")
			first, second := s.session(), s.session()
			readSet(first, "x", "a")
			readSet(first, "y", "")
			readSet(second, "y", "b")
			readSet(second, "x", either(wrong, "", "a"))
		}},
		{"a token continues a session", check.SequentialConsistency, func(s *sequentialTest, wrong bool) {
			first := s.session()
			s.write(first, 10, "SADD x a")
			readSet(s.NewSession("the next", check.SessionOptions{After: first}), "x", either(wrong, "", "a"))
		}},
		{"no write lands below a read", check.SequentialConsistency, func(s *sequentialTest, wrong bool) {
			in := s.session()
			s.write(in, 10, "SADD x a")
			readSet(in, "y", "")
			s.commit(earlier(wrong, 11), "SADD y b")
		}},
		{"a write follows the read before it in a pipeline", check.SequentialConsistency, func(s *sequentialTest, wrong bool) {
			in := s.session()
			read, write := begin(in, "SMEMBERS x"), begin(in, "SADD x a")
			write.Follow(read)
			results := s.commit(10, "SADD x a")
			read.Read(told(either(wrong, "a", "")), 0)
			write.Wrote(10, results)
		}},
		{"a read follows the write before it in a pipeline", check.SequentialConsistency, func(s *sequentialTest, wrong bool) {
			in := s.session()
			write, read := begin(in, "SADD x a"), begin(in, "SMEMBERS x")
			if wrong {
				read.Follow(write)
			}
			write.Wrote(10, s.commit(10, "SADD x a"))
			read.Read(told(""), 0)
		}},
		{"only a read in an entry sees a state within it", check.SequentialConsistency, func(s *sequentialTest, wrong bool) {
			s.commit(10, "SADD x a b")
			ranAt := raft.Stamp(10)
			if wrong {
				ranAt = 0
			}
			begin(s.session(), "SMEMBERS x").Read(told("a"), ranAt)
		}},
		{"writes agree with the model", check.SequentialConsistency, func(s *sequentialTest, wrong bool) {
			s.commit(10, "SADD x a")
			s.EntryApplied('x', raft.Entry{Stamp: 20}, commandOps("SADD x a"), told(either(wrong, ":1", ":0")))
		}},
		{"only the log expires a key", check.SequentialConsistency, func(s *sequentialTest, wrong bool) {
			in := s.session()
			s.commit(10, "SADD x a")
			s.write(in, 20, "PEXPIRE x 5")
			s.now = earlier(wrong, 6*time.Millisecond)
			s.commit(time.Hour, "SADD x2 b")
			s.now = time.Second
			readSet(in, "x", "")
		}},
		{"the time of the log stays while many keys expire", check.SequentialConsistency, func(s *sequentialTest, wrong bool) {
			for i := range 200 {
				s.commit(time.Duration(2*i+10), "SADD x"+strconv.Itoa(i)+" a")
				s.commit(time.Duration(2*i+11), "PEXPIRE x"+strconv.Itoa(i)+" 5")
			}
			s.now = time.Second
			s.commit(1000, "SADD x a")
			s.now = 0
			in := s.session()
			s.write(in, 1001, "PEXPIRE x 5") // at one second
			s.now = earlier(wrong, time.Second+6*time.Millisecond)
			s.commit(1002, "SADD x0 b")
			readSet(in, "x", "")
			s.commit(1003, "SADD x a") // this write's result shows whether the store agrees
		}},
		{"a replica shows no expired key", check.ExpiryOnTime, func(s *sequentialTest, wrong bool) {
			s.ClockError = time.Second
			in := s.session()
			s.commit(10, "SADD x a")
			s.write(in, 20, "PEXPIRE x 5")
			s.now = time.Second + 5*time.Millisecond
			if wrong {
				s.now++
			}
			readSet(in, "x", "a")
		}},
		{"Sync", check.SyncCatchesUp, func(s *sequentialTest, wrong bool) {
			in := s.session()
			s.commit(10, "SADD x a")
			s.commit(5, "SADD y b")
			sync := in.Begin('x', nil)
			s.commit(20, "SADD x c")
			sync.Synced()
			readSet(in, "x2", "")
			readSet(in, "y", "") // another partition
			readSet(in, "x", either(wrong, "", "a"))
		}},
		{"a pool", check.PoolsReadTheirWrites, func(s *sequentialTest, wrong bool) {
			s.commit(10, "SADD x a")
			s.Acknowledged(1, 'x', 10)
			if !wrong {
				s.ClientRestarted(1)
			}
			readSet(s.NewSession("a session", check.SessionOptions{Pool: 1}), "x", "")
		}},
		{"a pool, while other keys may move", check.PoolsReadTheirWrites, func(s *sequentialTest, wrong bool) {
			s.KeysMove = true
			s.commit(10, "SADD x a")
			s.commit(20, "SADD x2 b")
			s.Acknowledged(1, 'x', 20)
			s.WriteAcknowledged(1, commandOps("SADD x2 b"), 20)
			readSet(s.NewSession("a session", check.SessionOptions{Pool: 1}), "x", either(wrong, "", "a"))
		}},
		{"MaxStaleness", check.StalenessBounded, func(s *sequentialTest, wrong bool) {
			s.commit(10, "SADD x a")
			s.now = earlier(!wrong, time.Second+1)
			readSet(s.NewSession("a session", check.SessionOptions{MaxStaleness: time.Second}), "x", "")
		}},
	} {
		for _, wrong := range []bool{false, true} {
			s := newSequentialTest()
			c.tell(s, wrong)
			s.Finish()
			if (wrong && (len(s.found) != 1 || s.found[0].Check != c.check)) || (!wrong && len(s.found) > 0) {
				t.Errorf("%s, wrong: %v: found %v", c.name, wrong, s.found)
			}
		}
	}
}

func TestClosedStaysClosed(t *testing.T) {
	for name, claim := range map[string]func(*consensusTest, raft.Stamp){
		"a message": func(s *consensusTest, stamp raft.Stamp) { s.ClosedSent(1, 1, 0, stamp) },
		"an answer": func(s *consensusTest, stamp raft.Stamp) {
			read := check.ReadID{Client: 1, Number: uint64(stamp), Node: 2}
			s.SessionReadRequested(1, read, stamp)
			s.SessionReadRequested(1, read, stamp+5)
			s.SessionReadAnswered(1, read, 0)
		},
	} {
		for stamp := range raft.Stamp(2) { // the entry has stamp 1
			before, after := newConsensusTest(), newConsensusTest()
			claim(before, 0)
			claim(before, stamp)
			before.commitA()
			after.commitA()
			claim(after, stamp)
			for _, s := range []*consensusTest{before, after} {
				if len(s.found) != int(stamp) || (stamp > 0 && s.found[0].Check != check.ClosedStaysClosed) {
					t.Errorf("%s that closes %d: found %v", name, stamp, s.found)
				}
			}
		}
	}
}
