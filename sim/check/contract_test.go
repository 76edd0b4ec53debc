package check_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
)

// A contractTest reports a client's requests to one group, the replies, and the committed entries to the checks.
type contractTest struct {
	*check.Contract
	last  raft.Index
	found []check.Violation
}

func newContractTest() *contractTest {
	d := &contractTest{}
	d.Contract = check.NewContract(
		func() time.Duration { return time.Second },
		func(v check.Violation) { d.found = append(d.found, v) })
	return d
}

func written(at uint64) []store.Result { return []store.Result{{Code: store.OK, Version: at}} }

// numbered returns an encoded command of session 7.
func numbered(serial, acked uint64, op store.Op) []byte {
	return store.Command{Session: store.Session{ID: 7, Serial: serial, Acked: acked}, Ops: []store.Op{op}}.AppendTo(nil)
}

// ask makes client 1 send a put with the given serial.
func (d *contractTest) ask(value string, serial uint64) *check.Operation {
	o := d.Begin(1, []store.Op{put(value)})
	d.CommandSent(1, 1, numbered(serial, 0, put(value)))
	return o
}

// apply commits a command at the next index, with the given verdict and results.
func (d *contractTest) apply(command []byte, v store.Verdict, results ...store.Result) {
	d.last++
	d.EntryApplied(1, raft.Entry{Index: d.last, Kind: raft.Command, Stamp: raft.Stamp(10 * d.last), Data: command},
		store.Reply{Verdict: v, Results: results}.AppendTo(nil))
}

func TestContractChecksCanFail(t *testing.T) {
	a, b := numbered(1, 0, put("a")), numbered(1, 0, put("b"))
	cases := map[string]struct {
		check string
		tell  func(d *contractTest)
	}{
		"a command runs twice": {check.ExactlyOnce, func(d *contractTest) {
			d.apply(a, store.Applied, written(10)...)
			d.apply(a, store.Applied, written(20)...)
		}},
		"one of two identical writes is acknowledged, and neither has run": {check.AcknowledgedDecided, func(d *contractTest) {
			o := d.ask("a", 1)
			d.ask("a", 2)
			o.Answered(written(10))
		}},
		"two commands have one number": {check.ExactlyOnce, func(d *contractTest) {
			d.apply(a, store.Applied, written(10)...)
			d.apply(b, store.Applied, written(10)...)
		}},
		"a command is remembered that never ran": {check.ExactlyOnce, func(d *contractTest) { d.apply(a, store.Forgotten) }},
		"a command runs after it was refused for good": {check.ExactlyOnce, func(d *contractTest) {
			d.apply(a, store.SessionExpired)
			d.apply(a, store.Applied, written(20)...)
		}},
		"a command runs that its client thinks done with": {check.SessionOrder, func(d *contractTest) {
			d.apply(numbered(2, 1, put("b")), store.Applied, written(10)...)
			d.apply(a, store.Applied, written(20)...)
		}},
		"a write is older than what its client knew": {check.SessionOrder, func(d *contractTest) {
			d.Begin(1, []store.Op{{Kind: store.Get, Key: []byte("x")}}).Answered(written(11))
			o := d.ask("a", 1)
			d.apply(a, store.Applied, written(10)...)
			o.Answered(written(10))
		}},
		"a write that failed for certain runs": {check.DefiniteFailure, func(d *contractTest) {
			d.ask("a", 1).Failed()
			d.apply(a, store.Applied, written(10)...)
		}},
		"a write that ran failed for certain": {check.DefiniteFailure, func(d *contractTest) {
			o := d.ask("a", 1)
			d.apply(a, store.Applied, written(10)...)
			o.Failed()
		}},
		"a write is acknowledged that was never committed": {check.AcknowledgedDecided, func(d *contractTest) {
			d.ask("a", 1).Answered(written(10))
		}},
		"a write is acknowledged that was refused": {check.AcknowledgedDecided, func(d *contractTest) {
			o := d.ask("a", 1)
			d.apply(a, store.StaleSerial)
			o.Answered(written(10))
		}},
		"an operation is answered before the one that it follows": {check.StreamOrder, func(d *contractTest) {
			first := d.Begin(1, []store.Op{get})
			next := d.Begin(1, []store.Op{part(0, 1)})
			next.WaitFor(first)
			next.Answered(written(10))
			first.Answered(written(10))
		}},
		"an operation is sent before the one that it follows": {check.StreamOrder, func(d *contractTest) {
			first, next := d.ask("a", 1), d.ask("b", 2)
			next.WaitFor(first)
			next.OutcomeUnknown()
		}},
		"an operation is given up while there is time": {check.TriedToTheEnd, func(d *contractTest) {
			o := d.Begin(1, []store.Op{get})
			o.SetDeadline(2 * time.Second)
			o.Failed()
		}},
		"a client is told of another outcome": {check.AcknowledgedDecided, func(d *contractTest) {
			o := d.ask("a", 1)
			d.apply(a, store.Applied, store.Result{Code: store.Mismatch, Version: 3})
			o.Answered(written(10))
		}},
	}
	for name, c := range cases {
		d := newContractTest()
		c.tell(d)
		if len(d.found) != 1 || d.found[0].Check != c.check {
			t.Errorf("%s: %v, want one violation of %s", name, d.found, c.check)
		}
	}
}

func TestContractAllows(t *testing.T) {
	a := numbered(1, 0, put("a"))
	cases := map[string]func(d *contractTest){
		"a repeated command is answered as before": func(d *contractTest) {
			o := d.ask("a", 1)
			d.apply(a, store.Applied, written(10)...)
			d.apply(a, store.Applied, written(10)...)
			d.apply(a, store.Forgotten)
			d.apply(a, store.StaleSerial)
			o.Answered(written(10))
		},
		"a write of unknown outcome runs late": func(d *contractTest) {
			d.ask("a", 1).OutcomeUnknown()
			d.apply(a, store.Applied, written(10)...)
		},
		"a write that was never sent fails for certain": func(d *contractTest) {
			d.Begin(1, []store.Op{put("a")}).Failed()
		},
		"a write whose session had expired runs under another name": func(d *contractTest) {
			o := d.ask("a", 1)
			d.apply(a, store.SessionExpired)
			d.CommandSent(1, 1, numbered(2, 1, put("a")))
			d.apply(numbered(2, 1, put("a")), store.Applied, written(20)...)
			o.Answered(written(20))
		},
		"two that ask for the same are not told apart": func(d *contractTest) {
			first, second := d.ask("a", 1), d.ask("a", 2)
			d.apply(numbered(2, 0, put("a")), store.Applied, written(10)...)
			first.Failed()
			second.Answered(written(10))
		},
		"an operation follows one that is over, whatever came of it": func(d *contractTest) {
			lost, failed, next := d.Begin(1, []store.Op{put("a")}), d.Begin(1, []store.Op{put("b")}), d.Begin(1, []store.Op{get})
			next.WaitFor(lost)
			next.WaitFor(failed)
			lost.OutcomeUnknown()
			failed.Failed()
			next.Answered(written(10))
		},
		"an operation that never begins is over before the one that it follows": func(d *contractTest) {
			first, next := d.Begin(1, []store.Op{put("a")}), d.Begin(1, []store.Op{put("b")})
			next.WaitFor(first)
			next.Failed()
		},
		"an operation is given up when its time is over": func(d *contractTest) {
			o := d.ask("a", 1)
			o.SetDeadline(time.Second)
			o.OutcomeUnknown()
		},
		"an operation is given up that its caller has cancelled": func(d *contractTest) {
			o := d.Begin(1, []store.Op{get})
			o.SetDeadline(2 * time.Second)
			o.Cancelled()
			o.Failed()
		},
		"an operation is given up because its session had expired": func(d *contractTest) {
			o := d.ask("a", 1)
			o.SetDeadline(2 * time.Second)
			d.apply(a, store.SessionExpired)
			o.OutcomeUnknown()
		},
		"an operation is given up because its answer is forgotten": func(d *contractTest) {
			o := d.ask("a", 1)
			o.SetDeadline(2 * time.Second)
			d.apply(a, store.Applied, written(10)...)
			d.apply(a, store.Forgotten)
			o.OutcomeUnknown()
		},
		"a client that restarted knows nothing": func(d *contractTest) {
			d.Begin(1, []store.Op{{Kind: store.Get, Key: []byte("x")}}).Answered(written(11))
			d.ClientRestarted(1)
			o := d.ask("a", 1)
			d.apply(a, store.Applied, written(10)...)
			o.Answered(written(10))
		},
		"what is not a command is left to others": func(d *contractTest) {
			d.apply([]byte("nonsense"), store.Invalid)
			d.EntryApplied(1, raft.Entry{Index: 2, Kind: raft.NoOp}, nil)
		},
	}
	for name, tell := range cases {
		d := newContractTest()
		tell(d)
		if len(d.found) > 0 {
			t.Errorf("%s: %v", name, d.found)
		}
	}
}

// A pipeline may send a read twice in one command, with a write between the two.
func TestRanAtFindsEachOccurrenceOfARead(t *testing.T) {
	d := newContractTest()
	before, after := store.Result{Code: store.Absent}, store.Result{Code: store.OK, Value: []byte("a"), Version: 10}
	d.Begin(1, []store.Op{get, put("a")})
	read := d.Begin(1, []store.Op{get})
	command := store.Command{Session: store.Session{ID: 7, Serial: 1}, Ops: []store.Op{get, put("a"), get}}.AppendTo(nil)
	d.CommandSent(1, 1, command)
	d.apply(command, store.Applied, before, written(10)[0], after)
	for _, test := range []struct {
		result store.Result
		want   raft.Stamp
	}{{before, 10}, {after, 10}, {store.Result{Code: store.OK, Value: []byte("b"), Version: 10}, 0}} {
		if stamp, certain := read.RanAt([]store.Result{test.result}); stamp != test.want || certain {
			t.Errorf("RanAt(%v) = %d, %t; want %d, false", test.result, stamp, certain, test.want)
		}
	}
}
