package check_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
)

// A roundsTest writes the logs of two partitions.
type roundsTest struct {
	*contractTest
	rounds *check.Rounds
	stamp  raft.Stamp
}

const testEpoch = 5

func newRoundsTest() *roundsTest {
	d := &roundsTest{contractTest: newContractTest(), stamp: 100}
	d.rounds = check.NewRounds(d.Contract, 2, func(partition int) check.Store {
		s := node.NewMachine(time.Hour)
		s.Apply(raft.Entry{Kind: raft.Command, Stamp: 1, Data: store.RaisePartition(store.KeyspaceLevel, partition, 2)})
		return s.(check.Store)
	})
	d.log(0, store.OpenEpochOp(2))
	return d
}

// log commits a command, and claims that all its operations have succeeded.
func (d *roundsTest) log(partition int, ops ...store.Op) {
	d.last++
	d.stamp++
	c := store.Command{Session: store.Session{ID: 7, Born: 1, Serial: uint64(d.last)}, Ops: ops, Large: true}
	reply := store.Reply{Verdict: store.Applied}
	for range ops {
		reply.Results = append(reply.Results, store.Result{Code: store.OK, Version: testEpoch})
	}
	g, e := check.Group(partition+1), raft.Entry{Index: d.last, Kind: raft.Command, Stamp: d.stamp, Data: c.AppendTo(nil)}
	d.EntryApplied(g, e, reply.AppendTo(nil))
	d.rounds.EntryCommitted(g, e, reply.AppendTo(nil))
}

var firstStep = store.StepID{Epoch: testEpoch, Round: 1, Attempt: 1}

func (d *roundsTest) step() { d.log(1, store.StepHeader{ID: firstStep}.Op(store.Step), put("a")) }

func (d *roundsTest) decide(epoch uint64) {
	d.log(0, store.Decision{Epoch: epoch, Steps: []store.CommittedStep{{Partition: 1, ID: firstStep}}}.Op())
}

func (d *roundsTest) release(committed store.StepID) {
	d.log(1, store.StepHeader{ID: store.StepID{Epoch: testEpoch, Round: 2}, Committed: committed}.Op(store.Step))
}

func TestRoundChecksCanFail(t *testing.T) {
	for _, c := range []struct {
		name, want string
		afterStep  func(*roundsTest)
	}{
		{"an abort", "", func(d *roundsTest) { d.release(store.StepID{}); d.log(1, put("b")) }},
		{"a commit", "", func(d *roundsTest) {
			d.decide(testEpoch)
			d.rounds.CoordinatorAnswered(1, store.Reply{Verdict: store.Applied}.AppendTo(nil), d.stamp)
			d.release(firstStep)
		}},
		{"a run without a decision", check.StepsAtomic, func(d *roundsTest) { d.release(firstStep) }},
		{"a committed step is dropped", check.StepsAtomic, func(d *roundsTest) { d.decide(testEpoch); d.release(store.StepID{}) }},
		{"a decision after the release", check.StepsAtomic, func(d *roundsTest) { d.release(store.StepID{}); d.decide(testEpoch) }},
		{"a write under a lock", check.LocksKept, func(d *roundsTest) { d.log(1, put("b")) }},
		{"a step after its release", check.CoordinatorsFenced, func(d *roundsTest) { d.release(store.StepID{}); d.step() }},
		{"a decision of an old epoch", check.CoordinatorsFenced, func(d *roundsTest) { d.decide(testEpoch - 1) }},
		{"an epoch of an old term", check.CoordinatorsFenced, func(d *roundsTest) { d.log(0, store.OpenEpochOp(1)) }},
		{"a decision below its step", check.RoundStampsAscend, func(d *roundsTest) { d.stamp--; d.decide(testEpoch) }},
		{"a run below its decision", check.RoundStampsAscend, func(d *roundsTest) { d.decide(testEpoch); d.stamp--; d.release(firstStep) }},
		{"a result before the decision", check.ResultsDecided, func(d *roundsTest) {
			d.rounds.CoordinatorAnswered(1, store.Reply{Verdict: store.Applied}.AppendTo(nil), d.stamp)
		}},
	} {
		d := newRoundsTest()
		d.step()
		got := ""
		c.afterStep(d)
		if len(d.found) > 0 {
			got = d.found[0].Check
		}
		if got != c.want {
			t.Errorf("%s: found %v, want %q", c.name, d.found, c.want)
		}
	}
}
