package check_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
)

// A transferTest follows a snapshot that node 1 sends to node 2.
type transferTest struct {
	*check.Transfers
	now   time.Duration
	found []check.Violation
}

func newTransferTest() *transferTest {
	e := &transferTest{now: time.Minute}
	e.Transfers = check.NewTransfers(func() time.Duration { return e.now },
		func(v check.Violation) { e.found = append(e.found, v) }, 30*time.Second, 5*time.Second, 1000)
	return e
}

const sent = "snapshot-1-7-3"

// askFor makes node 2 request a piece every two seconds for the duration d.
func (e *transferTest) askFor(d time.Duration) {
	for end := e.now + d; e.now < end; e.now += 2 * time.Second {
		e.PieceRequested(1, 2, sent)
	}
}

var transferCases = []struct {
	name  string
	check string // the check that must fail, or empty
	tell  func(e *transferTest)
}{
	{"asks for ever", check.SilentSenders, func(e *transferTest) { e.askFor(70 * time.Second) }},
	{"gives up", "", func(e *transferTest) {
		for range 4 {
			e.askFor(30 * time.Second)
			e.CancelSent(1, 2, sent)
		}
	}},
	{"is answered now and then", "", func(e *transferTest) {
		for range 4 {
			e.askFor(30 * time.Second)
			e.AnswerReceived(1, 2, sent)
		}
	}},
	{"begins anew as another process", "", func(e *transferTest) {
		for range 4 {
			e.askFor(30 * time.Second)
			e.ProcessEnded(2)
		}
	}},
	{"waits for its own disk", "", func(e *transferTest) {
		e.NodeSlow(2)
		e.askFor(70 * time.Second)
	}},
	{"keeps asking after its disk has recovered", check.SilentSenders, func(e *transferTest) {
		e.NodeSlow(2)
		e.NodeRecovered(2)
		e.askFor(70 * time.Second)
	}},
	{"removed while it is sent", check.SentIsKept, func(e *transferTest) {
		e.PieceSent(1, 3, sent)
		e.PieceSent(1, 2, sent)
		e.now += time.Second
		e.CancelReceived(1, 3, sent)
		e.FileRemoved(1, sent, 0)
	}},
	{"removed when no node asks any more", "", func(e *transferTest) {
		e.PieceSent(1, 2, sent)
		e.now += 5 * time.Second
		e.FileRemoved(1, sent, 0)
	}},
	{"removed when it was fetched", "", func(e *transferTest) {
		e.PieceSent(1, 2, sent)
		e.CancelReceived(1, 2, sent)
		e.FileRemoved(1, sent, 0)
	}},
	{"given a piece before the last word that had come was handled", "", func(e *transferTest) {
		e.CancelReceived(1, 2, sent)
		e.PieceRequested(1, 2, sent) // this request was still in flight
		e.PieceSent(1, 2, sent)
		e.FileRemoved(1, sent, 0)
	}},
	{"asked for anew after the last word", check.SentIsKept, func(e *transferTest) {
		e.CancelReceived(1, 2, sent)
		e.PieceRequested(1, 2, sent)
		e.RequestReceived(1, 2, sent)
		e.PieceSent(1, 2, sent)
		e.FileRemoved(1, sent, 0)
	}},
	{"removed when the other node was told", "", func(e *transferTest) {
		e.PieceSent(1, 2, sent)
		e.RefusalSent(1, 2, sent)
		e.FileRemoved(1, sent, 0)
	}},
	{"removed by another process", "", func(e *transferTest) {
		e.PieceSent(1, 2, sent)
		e.ProcessEnded(1)
		e.FileRemoved(1, sent, 0)
	}},
	{"removed because it is damaged", "", func(e *transferTest) {
		e.PieceSent(1, 2, sent)
		e.FileDamaged(1, sent)
		e.FileRemoved(1, sent, 0)
	}},
	{"saves up what it does not send", check.SnapshotsPaced, func(e *transferTest) {
		e.BytesSent(1, 500)
		e.now += time.Minute
		e.BytesSent(1, 500)
		e.BytesSent(1, 500)
	}},
	{"sends a bit earlier now and then", "", func(e *transferTest) {
		for range 10 {
			e.BytesSent(1, 500)
			e.now += 490 * time.Millisecond
			e.BytesSent(1, 500)
			e.now += 510 * time.Millisecond
		}
	}},
	{"sends as another process", "", func(e *transferTest) {
		e.BytesSent(1, 500)
		e.ProcessEnded(1)
		e.BytesSent(1, 500)
	}},
	{"removed while it is read", check.ReadIsKept, func(e *transferTest) { e.FileRemoved(1, sent, 1) }},
}

func TestTransferChecks(t *testing.T) {
	for _, c := range transferCases {
		e := newTransferTest()
		c.tell(e)
		if c.check == "" && len(e.found) > 0 {
			t.Errorf("%s: %v", c.name, e.found)
		}
		if c.check != "" && (len(e.found) != 1 || e.found[0].Check != c.check) {
			t.Errorf("%s: %v, want one of %s", c.name, e.found, c.check)
		}
	}
}
