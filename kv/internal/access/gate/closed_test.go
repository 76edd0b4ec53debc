package gate

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
)

// The tests in this file fail for a new message type, field or kind of operation. Decide whether a user needs it, and whether a
// user could harm others with it. Then add it to one of the lists, and to the gate if it is open.

// A classification lists names, separated by spaces. A user can choose what is open, subject to the gate's checks.
type classification struct{ open, closed string }

func (c classification) check(t *testing.T, name string, passes bool) {
	t.Helper()
	switch isOpen := slices.Contains(strings.Fields(c.open), name); {
	case isOpen == slices.Contains(strings.Fields(c.closed), name):
		t.Errorf("%s must be classified as either open or closed", name)
	case isOpen != passes:
		t.Errorf("%s is classified as open: %v; but it passes the gate: %v", name, isOpen, passes)
	}
}

// The messages that only nodes exchange are unknown to [wire.Codec]. They must stay closed, and need no entry.
func TestEveryMessageIsClassified(t *testing.T) {
	tags := classification{
		open:   "2 6 40",
		closed: "3 4 5 7 8 9 13 14 41 42 43 52 53",
	}
	for tag := range 1 << 8 {
		_, err := wire.Codec{}.Decode([]byte{byte(tag)})
		_, refusal := new(Conn).Decode([]byte{byte(tag)})
		if passes := refusal != errMessage; passes || !errors.Is(err, wire.ErrUnknown) {
			tags.check(t, strconv.Itoa(tag), passes)
		}
	}
}

// validOps returns a valid operation of each kind that users may send, and a plain operation of each other kind.
func validOps() (ops []store.Op) {
	for n := 1; n < 1<<8; n++ {
		o := store.Op{Kind: store.Kind(n)}
		switch o.Kind {
		case store.PutExpiring:
			o.ExpiresAt = 5
			ops = append(ops, store.Op{Kind: o.Kind, TTL: 5})
		case store.Do:
			o = store.DoOp([][]byte{[]byte("lpop"), []byte("k")})
		case store.Eval, store.EvalReadOnly:
			o = store.NewScript([]byte("return 1")).Op(nil, 0, o.Kind == store.EvalReadOnly)
		}
		if o.Kind.String() != strconv.Itoa(n) {
			ops = append(ops, o)
		}
	}
	return ops
}

func TestEveryKindIsClassified(t *testing.T) {
	kinds := classification{
		open: `get exists length size scan put delete add append range overwrite put-expiring do begin require clear random-key
			withheld piece join eval eval-read-only get-notifications follow write-draft drop-draft`,
		closed: `swap load-script flush-scripts find-script open-epoch decide step try export import order-messages reserve-time
			export-range import-keys set-layout measure-range export-piece keep-piece set-notifications set-eviction get-eviction
			set-redelivery get-redelivery confirm-pops export-removals import-removals change-libraries get-libraries set-libraries
			import-libraries`,
	}
	b := newBench(t, "+@all ~* &*")
	for _, o := range validOps() {
		_, denied := store.Command{Ops: []store.Op{o}}.Restricted(b.conn.account.user.rules)
		kinds.check(t, o.Kind.String(), denied == nil)
	}
}

func TestPermissionForScriptsCallsNoFunction(t *testing.T) {
	b := newBench(t, "+eval ~* &*")
	if _, denied := (store.Command{Ops: []store.Op{store.FunctionOp([]byte("f"), nil, 0, false)}}).Restricted(b.conn.account.user.rules); denied == nil {
		t.Error("the call was permitted")
	}
}

// setToOne makes a value differ from zero, with 1 in each of its numbers.
func setToOne(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("1")
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setToOne(v.Index(0))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setToOne(v.Elem())
	default:
		for i := range v.NumField() {
			setToOne(v.Field(i))
		}
	}
}

// checkFields sets each field of each example, unless the example has set it. A field passes if its value ever arrives.
func checkFields[T any](t *testing.T, c classification, examples []T, pass func(T) T) {
	t.Run(fmt.Sprintf("%T", examples[0]), func(t *testing.T) {
		for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
			c.check(t, f.Name, slices.ContainsFunc(examples, func(example T) bool {
				sent := reflect.ValueOf(&example).Elem().FieldByIndex(f.Index)
				if sent.IsZero() {
					setToOne(sent)
				}
				return reflect.DeepEqual(sent.Interface(), reflect.ValueOf(pass(example)).FieldByIndex(f.Index).Interface())
			}))
		}
	})
}

func TestEveryFieldIsClassified(t *testing.T) {
	b := newBench(t, "+@all ~* &*")
	b.published[1] = 1
	passRequest := func(q message.Request) message.Request {
		b.send(replica, q)
		b.send(replica, q) // the gate answers the first renewal itself
		passed, _ := b.passed.(message.Request)
		return passed
	}
	passCommand := func(c store.Command) store.Command {
		passed, _ := store.DecodeCommand(passRequest(message.Request{Read: c.Session.ID == 0, Body: c.AppendTo(nil)}).Body)
		return passed
	}

	checkFields(t, classification{
		open:   "ID Read Seen Body Relay Wait PieceBytes ReplyBytes Download Offset Reached Close Hold ByUser Notify",
		closed: "Client AtFollower LogFrom SnapshotFrom Archived Target", // Target is open only on a detour
	}, []message.Request{
		requestFor(put("k")), requestFor(store.Op{Kind: store.Get}), {Read: true}, {Download: 1}, {Wait: &message.Wait{Step: message.Leave}},
		requestFor(store.FollowOp(0, "k", nil)),
	}, passRequest)

	checkFields(t, classification{open: "Step Waiter Keys Type Conditions Place Rank Waiters"}, []message.Wait{
		{Step: message.Renew}, {Step: message.Join, Keys: []string{"k"}, Conditions: []string{"c"}, Type: uint8(collection.StreamType)},
	}, func(w message.Wait) message.Wait {
		if passed := passRequest(message.Request{Wait: &w}).Wait; passed != nil {
			return *passed
		}
		return message.Wait{}
	})

	session := store.Session{ID: 1, Serial: 2}
	checkFields(t, classification{open: "Born Serial Acked", closed: "ID"}, []store.Session{session},
		func(s store.Session) store.Session { return passCommand(store.Command{Session: s}).Session })

	checkFields(t, classification{open: "Ops Parts Large Scripts After Assumes", closed: "Session MasterEpoch Quota"}, []store.Command{
		{Session: session, Ops: []store.Op{put("k")}}, {Session: session, Ops: []store.Op{store.NewScript(nil).Op(nil, 0, false)}},
	}, passCommand)

	checkFields(t, classification{
		open: `Kind If DB OnlyDB ReturnOld Long KeepTTL WithValues RESP3 Key Value Args Delta Offset Until TTL ExpiresAt Expected
			Version Since Limit End Match Type Cursor`,
		closed: "OtherDB Grows ListReads ListCalls Redeliver Forced Refusal Script Rules Writer",
	}, validOps(), func(o store.Op) store.Op {
		c, _ := store.Command{Ops: []store.Op{o}}.Restricted(b.conn.account.user.rules)
		return append(c.Ops, store.Op{})[0]
	})
}

func TestEveryFieldOfFollowIsClassified(t *testing.T) {
	b, exact := newBench(t, "+@all ~* &*"), wire.Selection{Base: 1}
	pass := func(q wire.Follow) wire.Follow {
		b.send(wire.FeedName, q)
		passed, _ := b.passed.(wire.Follow)
		return passed
	}
	checkFields(t, classification{
		open:   "Feed ID Cursor Renew Eager Leave Receivers Positions RelayTo Selection",
		closed: "Counted User Probe",
	}, []wire.Follow{{Feed: wire.FeedID{Partition: 1}, Selection: exact}}, pass)

	checkFields(t, classification{open: "Partition", closed: "Changes"}, []wire.FeedID{{}},
		func(id wire.FeedID) wire.FeedID { return pass(wire.Follow{Feed: id, Selection: exact}).Feed })

	checkFields(t, classification{open: "Stamp Ordinal"}, []wire.Cursor{{}},
		func(at wire.Cursor) wire.Cursor { return pass(wire.Follow{Cursor: at, Selection: exact}).Cursor })

	checkFields(t, classification{open: "Version Base Required After Changes", closed: "Patterns"}, []wire.Selection{exact},
		func(s wire.Selection) wire.Selection { return pass(wire.Follow{Selection: s}).Selection })

	checkFields(t, classification{open: "Topic Kind Name Removed"}, []wire.TopicChange{{}}, func(c wire.TopicChange) wire.TopicChange {
		return pass(wire.Follow{Selection: wire.Selection{Base: 1, Changes: []wire.TopicChange{c}}}).Selection.Changes[0]
	})
}
