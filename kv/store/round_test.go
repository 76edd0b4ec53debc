package store

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/ring"
)

// roundTime is the time of the entries and steps of these tests, unless they name another.
const roundTime = 100

func newParticipant(t *testing.T) *client {
	c := newClient(t)
	c.raise(KeyspaceLevel)
	return c
}

func stepID(round, attempt uint64) StepID { return StepID{1, round, attempt} }

// lineOp returns the first operation of a Redis command.
func lineOp(line string) Op {
	var t Translation
	args := bytes.Fields([]byte(line))
	t.Translate(redis.Find(args), args, false)
	return t.Ops[0]
}

// stepOps returns a step of Redis commands, or a release if there are none.
func stepOps(id, committed StepID, lines ...string) []Op {
	ops := []Op{StepHeader{ID: id, Committed: committed, Time: roundTime, Seed: 7}.Op(Step)}
	for _, line := range lines {
		ops = append(ops, lineOp(line))
	}
	return ops
}

// logAt applies operations as a large command at a millisecond.
func (c *client) logAt(now uint64, ops ...Op) Reply {
	c.stamp++
	c.serial++
	command := Command{Session: Session{1, 1, c.serial, c.serial - 1}, Ops: ops, Large: true, Scripts: ScriptTexts(ops, true)}
	return c.decode(c.store.Apply(c.stamp, WithTime(command.AppendTo(nil), c.stamp, now*millisecond)))
}

// brief returns the verdict of a refused command. Otherwise it returns the value, number or code of each result.
func brief(r Reply) string {
	if r.Verdict != Applied {
		return r.Verdict.String()
	}
	var words []string
	for _, result := range r.Results {
		switch {
		case len(result.Value) > 0:
			words = append(words, strings.Fields(string(result.Value))...)
		case result.Number != 0:
			words = append(words, fmt.Sprint(":", result.Number))
		default:
			words = append(words, result.Code.String())
		}
	}
	return strings.Join(words, " ")
}

func (c *client) logs(want string, ops ...Op) {
	c.t.Helper()
	if got := brief(c.logAt(roundTime, ops...)); got != want {
		c.t.Errorf("%v gave %s, want %s", ops, got, want)
	}
}

func (c *client) reads(want, line string) {
	c.t.Helper()
	if got := brief(c.decode(c.store.Read(Command{Ops: []Op{lineOp(line)}}.AppendTo(nil)))); got != want {
		c.t.Errorf("%s gave %s, want %s", line, got, want)
	}
}

func TestStepRunsOnlyIfCommitted(t *testing.T) {
	for _, test := range []struct {
		name      string
		committed StepID
		want      string
	}{
		{"the last attempt", stepID(1, 2), "5"},
		{"an earlier attempt", stepID(1, 1), "absent"},
		{"no attempt", StepID{}, "absent"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newParticipant(t)
			c.logs("ok :1", stepOps(stepID(1, 1), StepID{}, "incr n")...)
			c.logs("ok :5 5", stepOps(stepID(1, 2), StepID{}, "incrby n 5", "get n")...)
			for round := range uint64(2) { // the second release must not run it again
				c.logs("ok", stepOps(stepID(2+round, 0), test.committed)...)
				c.reads(test.want, "get n")
			}
		})
	}
}

func TestStepThatOvertakesAReleaseTakesItsPlace(t *testing.T) {
	c := newParticipant(t)
	c.logs("ok :1", stepOps(stepID(1, 1), StepID{}, "incr n")...)
	c.logs("aborted aborted", stepOps(stepID(2, 1), stepID(1, 1), "incr n")...)
	c.reads("1", "get n")
	c.logs("ok :2", stepOps(stepID(2, 2), stepID(1, 1), "incr n")...)
	c.logs("mismatch", stepOps(stepID(2, 0), stepID(1, 1))...)
	c.reads("locked", "get n")
}

func TestFenceRefusesOldSteps(t *testing.T) {
	c := newParticipant(t)
	c.logs("ok", stepOps(StepID{2, 2, 2}, StepID{})...)
	for _, id := range []StepID{{2, 2, 2}, {2, 2, 1}, {2, 1, 9}, {1, 9, 9}} {
		c.logs("mismatch aborted", stepOps(id, StepID{}, "set k 1")...)
		c.reads("absent", "get k")
	}
	c.logs("ok ok", stepOps(StepID{3, 1, 1}, StepID{}, "set k 1")...)
}

func TestLocks(t *testing.T) {
	c := newParticipant(t)
	c.logs("ok absent", stepOps(stepID(1, 1), StepID{}, "get read")...)
	c.logs("ok ok", stepOps(stepID(1, 2), StepID{}, "set written 1")...)
	for _, key := range []string{"read", "written"} {
		c.reads("locked", "get "+key)
		c.logs("locked", lineOp("set free 1"), lineOp("del "+key))
		c.logs("locked", Op{Kind: Require, Key: []byte(key), DB: 3})
		c.logs("locked", script("redis.call('set', 'free', 1) return redis.pcall('get', ARGV[1])", key))
		c.logs("locked", op(Begin, "free", ""), lineOp("set free 1"), script("return redis.call('get', ARGV[1])", key), lineOp("set free 2"))
		if c.store.ReadShort(&ShortRead{Ops: []Op{op(Get, key, "")}}, 0) {
			t.Errorf("a short read got past the lock of %s", key)
		}
	}
	c.logs("locked", Op{Kind: Clear})
	c.reads("absent", "get free")

	c.logs("ok ok", append(stepOps(stepID(1, 3), StepID{}), Op{Kind: Size})...)
	c.reads("locked", "get free")
	c.logs("ok", stepOps(stepID(2, 0), StepID{})...)
	c.logs("absent absent absent", lineOp("get read"), lineOp("get written"), lineOp("get free"))
}

func TestCommandThatMetALockRunsOnceLater(t *testing.T) {
	c := newParticipant(t)
	waiting := Command{Session: Session{ID: 2, Born: 1, Serial: 1}, Ops: []Op{lineOp("incr n")}}
	c.logs("ok :10", stepOps(stepID(1, 1), StepID{}, "incrby n 10")...)
	got := []string{brief(c.apply(waiting))}
	c.logs("ok", stepOps(stepID(2, 0), stepID(1, 1))...)
	got = append(got, brief(c.apply(waiting)))
	c.logs("ok :12", stepOps(stepID(2, 1), stepID(1, 1), "incr n")...)
	got = append(got, brief(c.apply(waiting))) // a duplicate needs no key
	if want := []string{"locked", ":11", ":11"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRefusalDoesNotWaitForLocks(t *testing.T) {
	for level, want := range map[uint64]string{MigrationLevel: "locked", CorrectionLevel: "disk-full"} {
		c := newParticipant(t)
		c.raise(level)
		c.logs("ok ok", append(stepOps(stepID(1, 1), StepID{}), Op{Kind: Size})...)
		c.logs(want, markFor(DiskFull))
		c.logs("locked", markFor(DiskFull), lineOp("del k"))
	}
}

func TestLockedKeysDoNotExpire(t *testing.T) {
	c := newParticipant(t)
	c.logAt(roundTime, lineOp("set k 1 px 10"), lineOp("set other 1 px 20"), lineOp("hset h f 1"), lineOp("hpexpire h 15 fields 1 f"))
	c.logs("ok :2 :1 :2", stepOps(stepID(1, 1), StepID{}, "incr k", "pexpire k 1000", "hincrby h f 1")...)
	c.logAt(500, lineOp("del unrelated"))
	c.reads("absent", "get other")
	if due := c.store.Due(); due <= 500*millisecond {
		t.Errorf("an entry is due at %d, although it could not remove the locked key", due)
	}
	c.logAt(500, stepOps(stepID(2, 0), stepID(1, 1))...)
	c.reads("2", "get k")
	c.reads(":600", "pttl k")
	c.reads(":0", "hlen h")
}

func TestLockingRemovesExpiredKeys(t *testing.T) {
	for _, test := range []struct {
		name        string
		entry, step int64
		want        string
	}{
		{"by neither time", 110, 110, "ok 1"},
		{"by the time of the step", 100, 111, "ok absent"},
		{"by the store's clock", 111, 100, "ok absent"},
	} {
		c := newParticipant(t)
		for i := range 2 * hurriedPerEntry { // so that the entry of the step does not get as far as k
			c.logAt(roundTime, expiring(strings.Repeat("x", i+1), 5))
		}
		c.logAt(roundTime, expiring("k", 10))
		got := brief(c.logAt(uint64(test.entry), StepHeader{ID: stepID(1, 1), Time: test.step}.Op(Step), lineOp("get k")))
		if got != test.want {
			t.Errorf("expired %s: got %s, want %s", test.name, got, test.want)
		}
	}
}

func TestSnapshotKeepsAPendingStep(t *testing.T) {
	c := newParticipant(t)
	epoch := c.logAt(roundTime, OpenEpochOp(5)).Results[0].Epoch()
	c.logs(":8", lineOp("sadd s a b c d e f g h"))
	c.logs("ok absent", stepOps(stepID(1, 1), StepID{}, "get earlier")...)
	dry := c.logAt(roundTime, stepOps(stepID(1, 2), StepID{}, "srandmember s", "spop s 7")...)
	c.logs("ok", Decision{Epoch: epoch, Steps: []CommittedStep{{1, stepID(1, 2)}}}.Op())
	c.store = loaded(t, c.store, all(c.store.Snapshot(), 7))

	c.reads("locked", "get earlier")
	c.logs("mismatch", stepOps(stepID(1, 1), StepID{})...)
	c.logs("mismatch", OpenEpochOp(4))
	opened := c.logAt(roundTime, OpenEpochOp(5)).Results[0]
	if got := opened.CommittedSteps(); !slices.Equal(got, []StepID{{}, stepID(1, 2)}) {
		t.Errorf("the committed steps are %v", got)
	}
	c.logs("ok", stepOps(stepID(2, 0), stepID(1, 2))...)
	for _, member := range strings.Fields("a b c d e f g h") {
		want := ":1"
		if bytes.Contains(dry.Results[2].Value, []byte(member)) {
			want = ":0"
		}
		c.reads(want, "sismember s "+member)
	}
}

func TestPendingStepRunsAtTheLevelOfItsDryRun(t *testing.T) {
	const before, inOrder = "*2 $1 b $1 a", "*2 $1 a $1 b"
	c := newParticipant(t)
	c.logs("ok :2 "+before, stepOps(stepID(1, 1), StepID{}, "hset h a 1 b 1", "hkeys h")...)
	c.raise(StandaloneLevel)
	c.store = loaded(t, c.store, all(c.store.Snapshot(), 7))
	c.logs("ok", stepOps(stepID(2, 0), stepID(1, 1))...)
	c.reads(before, "hkeys h")
	c.logs("ok :2", stepOps(stepID(2, 1), stepID(1, 1), "hset later a 1 b 1")...)
	c.logs("ok", stepOps(stepID(3, 0), stepID(2, 1))...)
	c.reads(inOrder, "hkeys later")
}

func TestPartitionZeroKeepsThePositionsOfCommittedRounds(t *testing.T) {
	c := newParticipant(t)
	open := func() *Result { return &c.logAt(roundTime, OpenEpochOp(1)).Results[0] }
	c.logs("ok", Decision{Epoch: open().Epoch(), Published: []MessagePosition{{1, 10}}}.Op())
	if got := open().Published(); got != nil {
		t.Errorf("below level %d, the store has kept %v", LimitsLevel, got)
	}

	c.raise(LimitsLevel)
	old, epoch, want := open().Epoch(), open().Epoch(), []MessagePosition{{3, 30}, {2, 20}}
	c.logs("ok", Decision{Epoch: epoch, Published: want}.Op())
	c.logs("ok", Decision{Epoch: epoch}.Op())
	c.logs("mismatch", Decision{Epoch: old, Published: want[:1]}.Op())
	c.logs("failed", Decision{Epoch: epoch, Published: []MessagePosition{{ring.Slots, 40}}}.Op())
	c.store = loaded(t, c.store, all(c.store.Snapshot(), 7))
	if got := open().Published(); !slices.Equal(got, want) {
		t.Errorf("a new coordinator gets %v, want %v", got, want)
	}
}

func TestDecide(t *testing.T) {
	c := newParticipant(t)
	open := func(term uint64) *Result { return &c.logAt(roundTime, OpenEpochOp(term)).Results[0] }
	answer := func(serial uint64, value string) Answer {
		reply := Reply{Verdict: Applied, Results: []Result{{Code: OK, Value: []byte(value)}}}
		return Answer{Session: Session{ID: 2, Born: 1, Serial: serial}, Reply: reply.AppendTo(nil)}
	}
	decide := func(epoch, round uint64, answers ...Answer) Op {
		return Decision{Epoch: epoch, Steps: []CommittedStep{{0, stepID(round, 1)}}, Answers: answers}.Op()
	}
	c.logs("mismatch", decide(0, 1))
	old, epoch := open(1).Epoch(), open(2).Epoch()
	c.logs("mismatch", decide(old, 1, answer(1, "old")))
	c.logs("ok", decide(epoch, 2, answer(1, "first")))

	refusal := c.logAt(roundTime, decide(epoch, 3, answer(2, "new"), answer(1, "again"))).Results[0]
	if want := [][]byte{nil, answer(1, "first").Reply}; refusal.Code != Aborted || !slices.EqualFunc(refusal.Objections(), want, bytes.Equal) {
		t.Errorf("a decision with a repeated call gave %v with %q", refusal, refusal.Objections())
	}
	if opened := open(2); !slices.Equal(opened.CommittedSteps(), []StepID{stepID(2, 1)}) {
		t.Errorf("the committed steps are %v", opened.CommittedSteps())
	}
	for i, want := range []string{"first", ":1"} {
		if got := brief(c.apply(Command{Session: answer(uint64(i+1), "").Session, Ops: []Op{lineOp("incr n")}})); got != want {
			t.Errorf("serial %d gave %s, want %s", i+1, got, want)
		}
	}
}

func TestTryChangesNothing(t *testing.T) {
	c := newParticipant(t)
	c.logAt(roundTime, lineOp("append k abc"), lineOp("rpush l a"))
	c.logs("ok :2", stepOps(stepID(1, 1), StepID{}, "rpush l b")...)
	before := c.store.Digest()
	try := func(want string, committed StepID, tried int, line string) {
		t.Helper()
		header := StepHeader{ID: stepID(2, 1), Committed: committed, Time: roundTime}.TryOp(tried)
		if got := brief(c.decode(c.store.Read(Command{Ops: []Op{header, lineOp(line)}, Large: true}.AppendTo(nil)))); got != want {
			t.Errorf("%s after %d operations gave %s, want %s", line, tried, got, want)
		}
	}
	try(":100 :2", StepID{}, 0, "rpush l c")
	try(":100 :3", stepID(1, 1), 0, "rpush l c")
	try(":100 :4", stepID(1, 1), 1, "append k d")
	try(":100 abcd", stepID(1, 1), 2, "get k")
	try("mismatch aborted", stepID(1, 1), 2, "get k")
	if c.store.Digest() != before {
		t.Error("the store has changed")
	}
}

// valuesOfAllTypes has for each type the commands that create k, and a command that shows all of it.
var valuesOfAllTypes = [][]string{
	{"set k text px 500", "get k"},
	{"setrange k 200000 end", "getrange k 199999 -1"},
	{"rpush k a b a", "lrange k 0 -1"},
	{"sadd k 1 b", "smembers k"},
	{"zadd k 1 a -2.5 b", "pexpire k 7", "zrange k 0 -1 withscores"},
	{"hset k f 1 g 2", "hgetall k"},
	{"hset k f 1 g 2", "hpexpire k 50 fields 1 g", "hpttl k fields 2 f g"},
	{"xadd k 1-1 f v", "xgroup create k g 0", "xreadgroup group g me streams k >", "xinfo stream k full"},
}

func TestImportRestoresAnExport(t *testing.T) {
	for _, lines := range valuesOfAllTypes {
		from, to := newParticipant(t), newParticipant(t)
		for _, line := range lines {
			from.logAt(roundTime, lineOp(line))
		}
		exported := from.logAt(roundTime, append(stepOps(stepID(1, 1), StepID{}), op(Export, "k", ""))...).Results[1].Value
		to.logs(":1", lineOp("sadd k replaced"))
		to.logs("ok ok", append(stepOps(stepID(1, 1), StepID{}), importOp(0, []byte("k"), exported))...)
		for _, c := range []*client{from, to} {
			c.logs("ok", stepOps(stepID(2, 0), stepID(1, 1))...)
		}
		for _, line := range []string{lines[len(lines)-1], "pttl k"} {
			to.reads(brief(from.logAt(roundTime, lineOp(line))), line)
		}
	}
}

func TestEqualComparesEveryField(t *testing.T) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Op]()) {
		var changed Op
		switch v := reflect.ValueOf(&changed).Elem().FieldByIndex(field.Index); {
		case field.Name == "Script": // a store never sees it
			continue
		case v.CanInt():
			v.SetInt(1)
		case v.CanUint():
			v.SetUint(1)
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.Kind() == reflect.String:
			v.SetString("x")
		default:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		if changed.Equal(&Op{}) || !changed.Equal(&changed) {
			t.Errorf("Equal does not compare %s", field.Name)
		}
	}
}

func TestMalformedCommandsOfRounds(t *testing.T) {
	header, get := stepOps(stepID(1, 1), StepID{})[0], op(Get, "k", "")
	for name, ops := range map[string][]Op{
		"a short header":           {{Kind: Step, Value: header.Value[1:]}},
		"a header that is second":  {get, header},
		"two headers":              {header, header},
		"a script in a step":       {header, script("return 1")},
		"a transaction in a step":  {header, op(Begin, "k", "")},
		"a random key in a step":   {header, {Kind: RandomKey}},
		"a logged try":             {StepHeader{}.Op(Try), get},
		"an export outside a step": {op(Export, "k", "")},
		"a forced write":           {{Kind: Put, Key: get.Key, Forced: true}},
		"more than a decision":     {Decision{}.Op(), get},
	} {
		if got := newParticipant(t).logAt(roundTime, ops...); got.Verdict != Invalid {
			t.Errorf("%s gave %v", name, got)
		}
	}
	c := newClient(t)
	c.raise(KeyspaceLevel - 1)
	c.logs("invalid", header)
}

// FuzzRound checks that no decision and no imported value makes a store panic or write a snapshot that it cannot load.
func FuzzRound(f *testing.F) {
	d := Decision{Steps: []CommittedStep{{2, stepID(1, 1)}}, Answers: []Answer{{Session: Session{ID: 2, Born: 1, Serial: 1}, Reply: lockedReply}}}.Op()
	for _, lines := range slices.Delete(slices.Clone(valuesOfAllTypes), 1, 2) { // without the long one
		s := newScratch(roundTime)
		s.setBudget(&Command{}, trySteps, MaxTryBytes)
		for _, line := range lines {
			s.runOne(new(lineOp(line)))
		}
		f.Add(d.Value, d.Args[0], d.Args[1], s.export(s.find([]byte("k"))).Value)
	}
	f.Add(d.Value, d.Args[0], d.Args[1], []byte{0, byte(collection.StreamType)}) // without elements
	f.Fuzz(func(t *testing.T, steps, header, reply, value []byte) {
		c := newParticipant(t)
		epoch := c.logAt(roundTime, OpenEpochOp(1)).Results[0].Epoch()
		decide := Op{Kind: Decide, Version: epoch, Value: steps, Args: [][]byte{header, reply}}
		if d, ok := decide.Decision(); ok {
			if again := d.Op(); !again.Equal(&decide) {
				t.Errorf("%+v is encoded as %v, and was decoded from %v", d, again, decide)
			}
		}
		c.logAt(roundTime, decide)
		c.logAt(roundTime, append(stepOps(stepID(1, 1), StepID{}), importOp(0, []byte("k"), value))...)
		c.store = loaded(t, c.store, all(c.store.Snapshot(), 100))
		c.logAt(roundTime, stepOps(stepID(2, 0), stepID(1, 1))...)
		loaded(t, c.store, all(c.store.Snapshot(), 100))
	})
}
